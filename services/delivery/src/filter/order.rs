//! The bound of a query's `<` or `>`. Its own form decides how a field is read: as a number, a time, a duration or a text.

use std::cmp::Ordering;

use weir_client::timestamp;
use weir_json::Json;

use super::comparison::{Scalar, normalized};

const MICROSECOND_NS: i128 = 1_000;
pub(super) const MILLISECOND_NS: i128 = 1_000 * MICROSECOND_NS;
pub(super) const SECOND_NS: i128 = 1_000 * MILLISECOND_NS;
const MINUTE_NS: i128 = 60 * SECOND_NS;
const HOUR_NS: i128 = 60 * MINUTE_NS;
pub(super) const DAY_NS: i128 = 86_400 * SECOND_NS;

#[derive(Clone, Debug)]
pub(super) enum Bound {
    /// The digits decide between numbers that round to the same double, such as long ids.
    Number {
        digits: String,
        rounded: f64,
    },
    /// All of a day, a millisecond, or the unit of its last digit if that is smaller.
    Time {
        start_ns: i128,
        length_ns: i128,
    },
    /// Nanoseconds since midnight.
    TimeOfDay(i128),
    /// Nanoseconds.
    Duration(i128),
    Text(String),
}

impl Bound {
    pub(super) fn of(text: &str) -> Self {
        if let Some(rounded) = text.parse().ok().filter(|it: &f64| it.is_finite()) {
            return Self::Number { digits: text.to_owned(), rounded };
        }
        time_of(text)
            .map(|(start_ns, length_ns)| Self::Time { start_ns, length_ns })
            .or_else(|| time_of_day_ns(text).map(Self::TimeOfDay))
            .or_else(|| duration_ns(text).map(Self::Duration))
            .unwrap_or_else(|| Self::Text(text.to_owned()))
    }

    /// The kind of value that it is compared with, for the user.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Self::Number { .. } => "a number",
            Self::Time { .. } => "a time",
            Self::TimeOfDay(_) => "a time of day",
            Self::Duration(_) => "a duration",
            Self::Text(_) => "a text",
        }
    }

    /// The side of the bound on which `scalar` is; `None` if it is of another kind.
    pub(super) fn side_of(&self, scalar: &Scalar<'_>) -> Option<Ordering> {
        let (Scalar::Text(text) | Scalar::Word(text)) = scalar;
        match self {
            Self::Number { digits, rounded } => {
                let side = text.parse::<f64>().ok()?.partial_cmp(rounded)?;
                Some(side.then_with(|| compare_digits(text, digits).unwrap_or(Ordering::Equal)))
            }
            Self::Time { .. } => {
                let written = time_of(text).or_else(|| time_of(&with_separators(text)?));
                self.side_of_time(written.map(|(ns, _)| ns).or_else(|| since_1970_ns(text))?)
            }
            Self::TimeOfDay(bound_ns) => Some(time_of_day_ns(text)?.cmp(bound_ns)),
            Self::Duration(bound_ns) => Some(duration_ns(text)?.cmp(bound_ns)),
            Self::Text(bound) => matches!(scalar, Scalar::Text(_)).then(|| str::cmp(text, bound)),
        }
    }

    /// The side on which a time is; `None` if the bound is no time.
    pub(super) fn side_of_time(&self, time_ns: i128) -> Option<Ordering> {
        let Self::Time { start_ns, length_ns } = self else { return None };
        Some(time_ns.saturating_sub(*start_ns).div_euclid(*length_ns).cmp(&0))
    }
}

/// Compares two numbers of the same sign exactly.
fn compare_digits(a: &str, b: &str) -> Option<Ordering> {
    let size = |number| {
        let (_, digits, power) = normalized(number)?;
        Some((!digits.is_empty(), power.checked_add(digits.len() as i64)?, digits))
    };
    let order = size(a)?.cmp(&size(b)?);
    Some(if a.starts_with('-') { order.reverse() } else { order })
}

/// Whether `text` is a date or a time that is taken as UTC because it names no zone.
pub fn lacks_zone(text: &str) -> bool {
    timestamp::parse(text).is_some()
        && text.split_once(':').is_none_or(|(_, rest)| !rest.contains(['Z', 'z', '+', '-']))
}

/// Reads `9:30`, `09:30:15` or `09:30:15.5`.
pub(super) fn time_of_day_ns(text: &str) -> Option<i128> {
    let (hours, rest) = text.split_once(':').filter(|_| !text.contains(['+', '-']))?;
    let (minutes, seconds) = rest.split_once(':').unwrap_or((rest, "0"));
    let minutes = minutes.parse().ok().filter(|it: &u8| *it < 60 && minutes.len() == 2)?;
    let seconds_ns = scaled(seconds, SECOND_NS).filter(|it| *it < MINUTE_NS)?;
    Some(i128::from(hours.parse::<u8>().ok()?) * HOUR_NS + i128::from(minutes) * MINUTE_NS + seconds_ns)
}

/// Reads `1.5s`, as Protobuf writes it, `250ms` and `1h30m`, as Go does, or `PT1H30M`, as Java does.
pub(super) fn duration_ns(text: &str) -> Option<i128> {
    if let Some(period) = text.strip_prefix('P') {
        let (days, time) = period.split_once('T').unwrap_or((period, ""));
        // Before the `T`, an `M` counts months, which have no fixed length.
        return if days.contains('M') { None } else { duration_ns(&[days, time].concat().to_ascii_lowercase()) };
    }
    let mut rest = text.strip_prefix('-').unwrap_or(text);
    let mut sum_ns = 0_i128;
    loop {
        let (count, after) = rest.split_at(rest.find(char::is_alphabetic)?);
        rest = after.trim_start_matches(char::is_alphabetic);
        let unit_ns = match after.strip_suffix(rest)? {
            "ns" => 1,
            "us" | "µs" => MICROSECOND_NS,
            "ms" => MILLISECOND_NS,
            "s" => SECOND_NS,
            "m" => MINUTE_NS,
            "h" => HOUR_NS,
            "d" => DAY_NS,
            _ => return None,
        };
        sum_ns = sum_ns.checked_add(scaled(count, unit_ns)?)?;
        if rest.is_empty() {
            return Some(if text.starts_with('-') { -sum_ns } else { sum_ns });
        }
    }
}

/// The nanoseconds in a decimal count of units.
fn scaled(count: &str, unit_ns: i128) -> Option<i128> {
    let (whole, fraction) = count.split_once('.').unwrap_or((count, "0"));
    let in_ns = |digits: &str| digits.parse::<u64>().ok().map(|it| i128::from(it) * unit_ns);
    Some(in_ns(whole)? + in_ns(fraction)? / 10_i128.checked_pow(fraction.len().try_into().ok()?)?)
}

/// The start and the length of a written time. Java adds the name of its zone in brackets, and the console ` UTC` or ` UTC+1`.
fn time_of(text: &str) -> Option<(i128, i128)> {
    let text = text.split_once('[').map_or(text, |(time, _)| time).trim_end_matches(" UTC");
    let with_offset = with_joined_offset(text).or_else(|| {
        let (time, zone) = text.split_once(" UTC")?;
        let (sign, offset) = zone.split_at_checked(1)?;
        let (hours, minutes) = offset.split_once(':').unwrap_or((offset, "00"));
        Some(format!("{time}{sign}{hours:0>2}:{minutes}"))
    });
    let text = with_offset.as_deref().unwrap_or(text);
    let mut start_ns = i128::from(timestamp::parse(text)?) * MILLISECOND_NS;
    let mut length_ns = if text.contains(':') { MILLISECOND_NS } else { DAY_NS };
    let fraction = text.split_once(['.', ',']).map_or("", |(_, fraction)| fraction);
    for digit in fraction.chars().map_while(|it| it.to_digit(10)).take(9).skip(3) {
        length_ns /= 10;
        start_ns += i128::from(digit) * length_ns;
    }
    Some((start_ns, length_ns))
}

/// Rewrites `2026-01-02 03:04:05 +0100` of Ruby, to which Go adds the name of the zone.
fn with_joined_offset(text: &str) -> Option<String> {
    let mut words = text.split(' ');
    let [date, time, offset] = [words.next()?, words.next()?, words.next()?];
    offset.starts_with(['+', '-']).then(|| format!("{date} {time}{offset}"))
}

/// Rewrites `20260102` and `20260102030405`. As counts since 1970, they would be in that year or after 2500.
fn with_separators(text: &str) -> Option<String> {
    if !matches!(text.len(), 8 | 14)
        || !text.bytes().all(|it| it.is_ascii_digit())
        || !matches!(&text[..2], "19" | "20")
    {
        return None;
    }
    let date = format!("{}-{}-{}", &text[..4], &text[4..6], &text[6..8]);
    Some(if text.len() == 8 { date } else { format!("{date}T{}:{}:{}", &text[8..10], &text[10..12], &text[12..]) })
}

/// The text of a time that Jackson has written as `[2026, 1, 2, 3, 4]`.
pub(super) fn time_in_array(json: Json<'_>) -> Option<String> {
    let mut parts = [0_u32; 7];
    for (place, item) in json.items().enumerate() {
        *parts.get_mut(place)? = item.text().parse().ok()?;
    }
    let [year, month, day, hour, minute, second, nanos] = parts;
    let text = format!("{year}-{month:02}-{day:02}T{hour:02}:{minute:02}:{second:02}.{nanos:09}");
    timestamp::parse(&text).is_some().then_some(text)
}

/// A count of days, seconds, milliseconds, microseconds or nanoseconds. Its size tells which, from the year 1974 on.
fn since_1970_ns(text: &str) -> Option<i128> {
    let count = text.parse().ok().filter(|it: &f64| it.is_finite())?;
    let unit_ns = match count.abs() {
        ..1e6 => DAY_NS,
        ..1e11 => SECOND_NS,
        ..1e14 => MILLISECOND_NS,
        ..1e17 => MICROSECOND_NS,
        _ => 1,
    };
    // A double holds today's times only to the microsecond.
    let rounded = || ((count * unit_ns as f64 / 1e3).round() as i128).saturating_mul(MICROSECOND_NS);
    Some(text.parse().map_or_else(|_| rounded(), |whole: i128| whole * unit_ns))
}
