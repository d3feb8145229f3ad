//! Units of bytes and bits, alone or for a time: `MB`, `MiB/s`, `Mb/s`, `Mbps`, `Kilobytes/Second`, `GB/h`.

use super::heading::Heading;

/// Prefixes in lower case, with their factors.
const PREFIXES: [(&[&str], f64); 11] = [
    (&[""], 1.0),
    (&["k", "kilo"], 1e3),
    (&["m", "mega"], 1e6),
    (&["g", "giga"], 1e9),
    (&["t", "tera"], 1e12),
    (&["p"], 1e15),
    (&["ki", "kibi"], (1_u64 << 10) as f64),
    (&["mi", "mebi"], (1_u64 << 20) as f64),
    (&["gi", "gibi"], (1_u64 << 30) as f64),
    (&["ti", "tebi"], (1_u64 << 40) as f64),
    (&["pi"], (1_u64 << 50) as f64),
];

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Unit {
    pub(super) name: String,
    /// Bytes, or bytes a second, in one of the unit.
    pub(super) factor: f64,
    /// Whether the unit names a time.
    pub(super) is_rate: bool,
}

impl Unit {
    /// Reads the value of `--unit`.
    pub(super) fn argument(text: &str) -> Result<Self, String> {
        Self::parse(text).ok_or_else(|| "write a unit such as B/s, MB/s, MiB/s or Mbit/s".to_owned())
    }

    /// Reads a unit. `Mb` and `mb/s` are none: people write them for bytes, and Grafana for bits.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (size, period) = match text.split_once('/') {
            Some((size, period)) => (size.trim(), Some(seconds(period.trim())?)),
            None => text.strip_suffix("ps").map_or((text, None), |size| (size, Some(1.0))),
        };
        let lower = size.to_lowercase();
        let base = ["bytes", "byte", "bits", "bit", "b"].into_iter().find(|base| lower.ends_with(base))?;
        let (_, prefix) = PREFIXES.iter().find(|(names, _)| names.contains(&&lower[..lower.len() - base.len()]))?;
        let has_small_b = base == "b" && size.ends_with('b');
        let bytes = match (size, period) {
            // Grafana writes a rate below one byte a second with the prefix milli.
            ("mB", Some(_)) => 1e-3,
            ("mb", _) if text.contains('/') => return None,
            (_, None) if has_small_b && size != lower => return None,
            _ if base.starts_with("bit") || (has_small_b && period.is_some()) => prefix / 8.0,
            _ => *prefix,
        };
        Some(Self { name: text.to_owned(), factor: bytes / period.unwrap_or(1.0), is_rate: period.is_some() })
    }

    /// The unit after a number. A size without a time is bytes in any case of its letters, as everywhere in `weir`.
    pub(super) fn of_cell(text: &str) -> Option<Self> {
        Self::parse(text).or_else(|| Self::parse(&format!("{}B", text.strip_suffix('b')?)))
    }

    /// The unit in a heading: `in (MB/s)`, `out_kib_per_minute`, `BytesInPerSec`. It is a byte if the heading has
    /// none, and `None` if it has one that is not clear.
    pub(super) fn of_heading(heading: &Heading<'_>) -> Option<Self> {
        let mut size: Option<Self> = None;
        for token in heading.measure.split(|it: char| !it.is_alphanumeric() && it != '/') {
            let before_slash = token.split('/').next().unwrap_or_default();
            // A single letter, as in `broker b` and `b-1`, is a name.
            let is_size = |text: &str| text.len() > 1 && Self::parse(&text.to_uppercase()).is_some();
            if is_size(before_slash) || Self::parse(token).is_some_and(|unit| unit.is_rate) {
                let unit = Self::parse(token)?;
                size = size.filter(|earlier| earlier.factor != 1.0 && unit.factor == 1.0).or(Some(unit));
            }
        }
        let size = size.or_else(|| heading.words.iter().filter(|word| word.len() > 1).find_map(|it| Self::parse(it)));
        let size = size.or_else(|| Self::parse("B"))?;
        let period = heading.words.iter().skip_while(|word| *word != "per").nth(1).filter(|_| !size.is_rate);
        let Some((period, seconds)) = period.and_then(|word| Some((word, seconds(word)?))) else { return Some(size) };
        // The words have no digits, so `per 5 minutes` would pass for `per minute`.
        let begins_with_digit =
            |it: &str| it.trim_start_matches([' ', '_']).starts_with(|it: char| it.is_ascii_digit());
        if heading.measure.to_lowercase().split("per").skip(1).any(begins_with_digit) {
            return None;
        }
        Some(Self { name: format!("{}/{period}", size.name), factor: size.factor / seconds, is_rate: true })
    }
}

/// The factor of a suffix that shortens a number without a unit, as Grafana's `12.5 Mil`.
pub(super) fn multiple(suffix: &str) -> Option<f64> {
    match suffix {
        "" => Some(1.0),
        "k" | "K" => Some(1e3),
        "M" | "Mil" => Some(1e6),
        "G" | "Bil" => Some(1e9),
        _ => None,
    }
}

fn seconds(period: &str) -> Option<f64> {
    match &*period.to_lowercase() {
        "s" | "sec" | "second" => Some(1.0),
        "m" | "min" | "minute" | "minutes" => Some(60.0),
        "h" | "hr" | "hour" | "hours" => Some(3600.0),
        "d" | "day" => Some(86_400.0),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_unit_is_bytes_or_bits_for_a_time() {
        let cases = [
            ("MB", 1e6),
            ("mb", 1e6),
            ("kB/s", 1e3),
            ("MiB/s", 1_048_576.0),
            ("Mb/s", 125_000.0),
            ("kb/s", 125.0),
            ("Kib/s", 128.0),
            ("Mbps", 125_000.0),
            ("MBps", 1e6),
            ("mB/s", 1e-3),
            ("Megabits/Second", 125_000.0),
            ("MB/min", 1e6 / 60.0),
        ];
        for (text, factor) in cases {
            assert_eq!(Unit::parse(text).map(|unit| unit.factor), Some(factor), "{text}");
        }
        for text in ["", "Mb", "mb/s", "msg/s", "ops", "MB/5m", "%"] {
            assert_eq!(Unit::parse(text), None, "{text}");
        }
    }

    #[test]
    fn a_heading_may_have_a_unit() {
        let factor = |text| Unit::of_heading(&Heading::new(text)).map(|unit| unit.factor);
        let cases = [
            ("Bytes in (MB/s)", 1e6),
            ("in [MiB/s]", 1_048_576.0),
            ("in_mbps", 125_000.0),
            ("in_mb_per_s", 1e6),
            ("inMB", 1e6),
            ("BitsInPerSec", 0.125),
            ("bytes_in_per_minute", 1.0 / 60.0),
            ("b-1 BytesInPerSec", 1.0),
        ];
        for (text, expected) in cases {
            assert_eq!(factor(text), Some(expected), "{text}");
        }
        assert_eq!(["in", "broker b", "{topic=\"gb\"}"].map(factor), [Some(1.0); 3]);
        assert_eq!(["in (mb/s)", "in (Mb)", "in (MB/5m)", "MB in per 5 minutes"].map(factor), [None; 4]);
    }
}
