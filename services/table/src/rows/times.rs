//! Dates and times of ISO 8601, as RFC 3339 restricts them, from text and to text.

use time::{Date, Month};

use crate::types::{DAY_MICROS, Primitive, READABLE_DAYS, READABLE_MICROS};

const SECOND_MICROS: i64 = 1_000_000;
const JULIAN_DAY_OF_1970: i64 = 2_440_588;

/// A date, a time of day, or both.
pub(super) struct Moment {
    /// The type that holds it.
    pub(super) column: Primitive,
    /// Its days or microseconds.
    pub(super) value: i64,
    /// Whether the value tells all that the text does. It lacks an offset, nanoseconds and a leap second.
    pub(super) is_exact: bool,
}

impl Moment {
    #[inline]
    pub(super) fn parse(text: &str) -> Option<Self> {
        let text = text.as_bytes();
        let Some(days) = days(text) else {
            let (value, is_exact, rest) = time_of_day(text)?;
            return rest.is_empty().then_some(Self { column: Primitive::Time, value, is_exact });
        };
        let (micros, is_exact, zone) = match &text[10..] {
            [] => return Some(Self { column: Primitive::Date, value: days, is_exact: true }),
            [b'T' | b't' | b' ', time @ ..] => time_of_day(time)?,
            _ => return None,
        };
        let offset_minutes = match *zone {
            [] | [b'Z' | b'z'] => 0,
            [sign @ (b'+' | b'-'), h, i, b':', m, n] => {
                let [hours @ 0..24, minutes @ 0..60] = [number(&[h, i])?, number(&[m, n])?] else { return None };
                (hours * 60 + minutes) * if sign == b'-' { -1 } else { 1 }
            }
            _ => return None,
        };
        let column = if zone.is_empty() { Primitive::Timestamp } else { Primitive::Timestamptz };
        let value = days * DAY_MICROS + micros - offset_minutes * 60 * SECOND_MICROS;
        READABLE_MICROS.contains(&value).then_some(Self { column, value, is_exact: is_exact && offset_minutes == 0 })
    }

    /// The moment for a column. A time without an offset counts as UTC.
    #[inline]
    pub(super) fn for_column(self, column: Primitive) -> Option<Self> {
        let is_timestamp = |it| matches!(it, Primitive::Timestamp | Primitive::Timestamptz);
        let is_exact = self.is_exact && column == self.column;
        (column == self.column || is_timestamp(column) && is_timestamp(self.column))
            .then_some(Self { is_exact, ..self })
    }
}

/// The days from 1970 to the date with which `text` begins.
#[inline]
fn days(text: &[u8]) -> Option<i64> {
    let [_, _, _, _, b'-', _, _, b'-', _, _, ..] = text else { return None };
    let month = Month::try_from(number(&text[5..7])? as u8).ok()?;
    let date = Date::from_calendar_date(number(&text[..4])? as i32, month, number(&text[8..10])? as u8).ok()?;
    Some(i64::from(date.to_julian_day()) - JULIAN_DAY_OF_1970).filter(|days| READABLE_DAYS.contains(days))
}

/// The microseconds since midnight, whether they are exact, and the text after them.
#[inline]
fn time_of_day(text: &[u8]) -> Option<(i64, bool, &[u8])> {
    let [_, _, b':', _, _, b':', _, _, rest @ ..] = text else { return None };
    let parts = [number(&text[..2])?, number(&text[3..5])?, number(&text[6..8])?];
    let [hour @ 0..24, minute @ 0..60, second @ 0..=60] = parts else { return None };
    let (fraction, rest) = match rest {
        [b'.', after @ ..] if after.first()?.is_ascii_digit() => {
            after.split_at(after.iter().take_while(|byte| byte.is_ascii_digit()).count())
        }
        _ => rest.split_at(0),
    };
    let (micros, finer) = fraction.split_at(fraction.len().min(6));
    let micros = number(micros)? * 10_i64.pow(6 - micros.len() as u32);
    let is_exact = second < 60 && finer.iter().all(|digit| *digit == b'0');
    Some((((hour * 60 + minute) * 60 + second) * SECOND_MICROS + micros, is_exact, rest))
}

#[inline]
fn number(digits: &[u8]) -> Option<i64> {
    digits.iter().try_fold(0, |number, digit| digit.is_ascii_digit().then(|| number * 10 + i64::from(digit - b'0')))
}

/// The text for the value of a column of dates or times, if it is within their range.
pub(super) fn text(value: i64, column: Primitive) -> Option<String> {
    match column {
        Primitive::Date if READABLE_DAYS.contains(&value) => {
            let date = Date::from_julian_day((value + JULIAN_DAY_OF_1970) as i32).ok()?;
            Some(format!("{:04}-{:02}-{:02}", date.year(), u8::from(date.month()), date.day()))
        }
        Primitive::Time if (0..DAY_MICROS).contains(&value) => Some(clock(i128::from(value) * 1000)),
        Primitive::Timestamp | Primitive::Timestamptz => {
            let date = text(value.div_euclid(DAY_MICROS), Primitive::Date)?;
            let time = text(value.rem_euclid(DAY_MICROS), Primitive::Time)?;
            Some(format!("{date}T{time}{}", if column == Primitive::Timestamptz { "Z" } else { "" }))
        }
        _ => None,
    }
}

/// The text for the time since midnight. PostgreSQL also has `24:00:00`, and MySQL has negative times and longer ones.
pub(super) fn clock(nanos: i128) -> String {
    let sign = if nanos < 0 { "-" } else { "" };
    let seconds = nanos.abs() / 1_000_000_000;
    let whole = format!("{sign}{:02}:{:02}:{:02}", seconds / 3600, seconds / 60 % 60, seconds % 60);
    match nanos.abs() % 1_000_000_000 {
        0 => whole,
        fraction if fraction % 1000 == 0 => format!("{whole}.{:06}", fraction / 1000),
        fraction => format!("{whole}.{fraction:09}"),
    }
}
