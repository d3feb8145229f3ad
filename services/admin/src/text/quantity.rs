//! Durations and sizes as people write them: `7d`, `1h30m`, `64MiB`. Plain numbers stay what they are.
//!
//! Settings of Kafka name their unit last (`retention.ms`, `segment.bytes`), so [`value_of_setting`] knows what a value
//! with a unit means there, and any cluster understands the number that it returns.

use std::time::Duration;

use weir_controller::balance::Resource;

/// Units of sizes, with the bytes of each. As in IEC 80000-13, `MiB` counts in steps of 1024 and `MB` in steps of 1000.
const SIZE_UNITS: [(&str, u64); 10] = [
    ("b", 1),
    ("kib", 1 << 10),
    ("mib", 1 << 20),
    ("gib", 1 << 30),
    ("tib", 1 << 40),
    ("kb", 1000),
    ("mb", 1_000_000),
    ("gb", 1_000_000_000),
    ("tb", 1_000_000_000_000),
    ("pib", 1 << 50),
];

/// Smallest number in a setting that is shown with a readable form beside it.
const LEAST_UNREADABLE: u64 = 100;
/// The number with which settings of Kafka mean "no limit" (`Long.MAX_VALUE`).
const NO_LIMIT: u64 = i64::MAX as u64;

/// `15m`, `7d` or `1h30m`. A number without a unit is refused.
pub fn duration(text: &str) -> Result<Duration, String> {
    humantime::parse_duration(text).map_err(|_| "write a duration with its unit, such as 90s, 15m, 2h or 7d".to_owned())
}

/// A duration as its two greatest units: `7d`, `2h 3m`.
pub fn rough_duration(duration: Duration) -> String {
    const UNITS: [(&str, u64); 4] = [("d", 86_400), ("h", 3600), ("m", 60), ("s", 1)];
    let mut seconds = duration.as_secs();
    let mut parts = Vec::new();
    for (unit, length) in UNITS {
        parts.push((seconds / length, unit));
        seconds %= length;
    }
    let greatest = parts.into_iter().skip_while(|(count, _)| *count == 0).take(2).filter(|(count, _)| *count > 0);
    let text = greatest.map(|(count, unit)| format!("{count}{unit}")).collect::<Vec<_>>().join(" ");
    if text.is_empty() { "0s".to_owned() } else { text }
}

/// `64MiB`, `10GB` or a plain number of bytes.
pub fn size_bytes(text: &str) -> Result<u64, String> {
    let refused = || "write a size such as 64MiB, 10GB or 1048576".to_owned();
    let digits = text.find(|letter: char| !letter.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let number: u64 = number.parse().map_err(|_| refused())?;
    let unit = unit.trim().to_lowercase();
    let of_unit = match &*unit {
        "" => 1,
        _ => SIZE_UNITS.iter().find(|(name, _)| *name == unit).map(|(_, bytes)| *bytes).ok_or_else(refused)?,
    };
    number.checked_mul(of_unit).ok_or_else(refused)
}

/// The value that Kafka expects for the setting `name`. A duration or size with a unit becomes a number in the unit
/// that the name ends with; every other value is returned as it is, for the cluster to judge.
pub fn value_of_setting(name: &str, value: &str) -> String {
    let converted = match unit_ms(name) {
        Some(unit_ms) => in_units_of(value, unit_ms.into()),
        None if is_size(name) => size_bytes(value).ok().map(u128::from),
        None => None,
    };
    converted.map_or_else(|| value.to_owned(), |number| number.to_string())
}

/// The value of the setting `name` for people, with a readable form beside a long number: `604800000 (7d)`.
pub fn readable_value_of_setting(name: &str, value: &str) -> String {
    let readable =
        value.parse::<u64>().ok().filter(|number| *number >= LEAST_UNREADABLE).and_then(|number| match unit_ms(name) {
            _ if number == NO_LIMIT => Some("no limit".to_owned()),
            Some(unit_ms) => {
                let exact = Duration::from_millis(number.saturating_mul(unit_ms));
                // 1500 ms are not 1s.
                Some(rough_duration(exact)).filter(|text| duration(text) == Ok(exact))
            }
            None if is_size(name) => Some(Resource::DiskBytes.figure(number as f64).to_string()),
            None => None,
        });
    readable.map_or_else(|| value.to_owned(), |readable| format!("{value} ({readable})"))
}

/// The unit of a duration by the last word of its setting's name.
pub(crate) fn unit_ms(name: &str) -> Option<u64> {
    match name.rsplit('.').next()? {
        "ms" => Some(1),
        "seconds" => Some(1000),
        "minutes" => Some(60_000),
        "hours" => Some(3_600_000),
        _ => None,
    }
}

fn is_size(name: &str) -> bool {
    let mut words = name.trim_end_matches(".per.second").split('.');
    if name.starts_with("serverless.") { words.any(|word| word == "bytes") } else { words.next_back() == Some("bytes") }
}

/// A duration as a whole number of units; `None` if a part of a unit would be left.
fn in_units_of(text: &str, unit_ms: u128) -> Option<u128> {
    let nanos = duration(text).ok()?.as_nanos();
    let unit_nanos = unit_ms * 1_000_000;
    nanos.is_multiple_of(unit_nanos).then(|| nanos / unit_nanos)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rough_duration_leaves_out_what_is_small_beside_the_rest() {
        let cases = [
            (0, "0s"),
            (999, "0s"),
            (61_500, "1m 1s"),
            (7_384_000, "2h 3m"),
            (90_061_000, "1d 1h"),
            (86_460_000, "1d"),
            (7_776_000_000, "90d"),
        ];
        for (ms, text) in cases {
            assert_eq!(rough_duration(Duration::from_millis(ms)), text);
        }
    }

    #[test]
    fn a_rate_of_bytes_takes_their_units() {
        assert_eq!(value_of_setting("scrub.disk.bytes.per.second", "8MiB"), "8388608");
    }

    #[test]
    fn sizes_have_units_of_1000_and_of_1024() {
        let cases =
            [("0", 0), ("1048576", 1 << 20), ("64MiB", 64 << 20), ("64 mib", 64 << 20), ("10GB", 10_000_000_000)];
        for (text, bytes) in cases {
            assert_eq!(size_bytes(text), Ok(bytes), "{text}");
        }
        for text in ["", "MiB", "-1", "1.5GiB", "64M", "64 parsecs", "99999999999TiB"] {
            assert!(size_bytes(text).is_err(), "{text}");
        }
    }

    #[test]
    fn a_setting_takes_a_value_with_a_unit() {
        let cases = [
            ("retention.ms", "7d", "604800000"),
            ("retention.ms", "-1", "-1"),
            ("segment.bytes", "64MiB", "67108864"),
            ("log.retention.hours", "7d", "168"),
            ("log.retention.hours", "90m", "90m"),
            ("retention.ms", "60000", "60000"),
            ("retention.ms", "soon", "soon"),
            ("cleanup.policy", "7d", "7d"),
        ];
        for (name, value, sent) in cases {
            assert_eq!(value_of_setting(name, value), sent, "{name}={value}");
        }
    }

    #[test]
    fn a_long_number_is_shown_with_a_readable_form() {
        let cases = [
            ("retention.ms", "604800000", "604800000 (7d)"),
            ("retention.ms", "-1", "-1"),
            ("offsets.retention.minutes", "10080", "10080 (7d)"),
            ("log.retention.hours", "168", "168 (7d)"),
            ("linger.ms", "500", "500"),
            ("broker.session.timeout.ms", "1500", "1500"),
            ("segment.bytes", "1073741824", "1073741824 (1.0 GiB)"),
            ("flush.messages", "9223372036854775807", "9223372036854775807 (no limit)"),
            ("max.connections", "2147483647", "2147483647"),
            ("cleanup.policy", "delete", "delete"),
        ];
        for (name, value, shown) in cases {
            assert_eq!(readable_value_of_setting(name, value), shown, "{name}={value}");
        }
    }
}
