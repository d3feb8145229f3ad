//! The numbers and times of JSON as values of a column. An integer never loses a digit.

use time::{Date, Month, OffsetDateTime};
use weir_schema::shape::Value;

use super::scanner::Number;
use crate::types::Primitive;

/// A double holds every integer up to this one.
const MAX_SAFE_INTEGER: u64 = 1 << f64::MANTISSA_DIGITS;
const SECOND_MICROS: i64 = 1_000_000;

/// The type of a new column for the field `name`.
///
/// Many programs write 10.0 as `10`, and Iceberg cannot widen a long to a double. So an integer gets an integer's column
/// only if its name or its size shows that it is no measurement.
pub(super) fn infer(name: &str, number: Number<'_>) -> Primitive {
    match number.text.parse::<i64>() {
        _ if !number.is_integer => Primitive::Double,
        Ok(_) if names_id(name) => Primitive::Long,
        Ok(small) if small.unsigned_abs() <= MAX_SAFE_INTEGER => Primitive::Double,
        _ => Primitive::Decimal { precision: Primitive::MAX_PRECISION, scale: 0 },
    }
}

/// Whether the last word is "id" or "ids", as in `user_id` and `userID`, but not in `paid` and `BID`.
fn names_id(name: &str) -> bool {
    let name = name.strip_suffix(['s', 'S']).unwrap_or(name);
    let Some((before, word)) = name.split_at_checked(name.len().saturating_sub(2)) else { return false };
    let begins_word = |last: char| !last.is_alphabetic() || word == "Id" || word == "ID" && last.is_lowercase();
    word.eq_ignore_ascii_case("id") && before.chars().next_back().is_none_or(begins_word)
}

/// A number for a numeric column.
#[inline]
pub(super) fn number(Number { text, is_integer }: Number<'_>, column: Primitive) -> Option<Value<'static>> {
    Some(match column {
        Primitive::Decimal { scale, .. } => Value::Decimal(scaled(text, scale)?),
        Primitive::Float => {
            let real = text.parse::<f32>().ok().filter(|real| real.is_finite())?;
            (!is_integer || text.parse() == Ok(real as i128)).then_some(Value::Real(real.into()))?
        }
        _ if is_integer && let Ok(integer) = text.parse() => Value::Integer(integer),
        Primitive::Double if is_integer => Value::Real(exact_double(text.parse().ok()?)?),
        Primitive::Double => Value::Real(text.parse::<f64>().ok().filter(|real| real.is_finite())?),
        _ => Value::Integer(scaled(text, 0)?.try_into().ok()?),
    })
}

#[inline]
pub(super) fn exact_double(integer: i128) -> Option<f64> {
    let size = integer.unsigned_abs();
    if size <= MAX_SAFE_INTEGER.into() {
        return Some(integer as i64 as f64);
    }
    (size >> size.trailing_zeros() <= MAX_SAFE_INTEGER.into()).then_some(integer as f64)
}

/// A number times ten to the power of `scale`, if that is an integer.
fn scaled(number: &str, scale: u8) -> Option<i128> {
    let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let fraction = fraction.trim_end_matches('0');
    let mut digits = whole.bytes().chain(fraction.bytes()).filter(u8::is_ascii_digit);
    let size = digits.try_fold(0_i128, |size, digit| size.checked_mul(10)?.checked_add((digit - b'0').into()))?;
    let signed = if whole.starts_with('-') { -size } else { size };
    let shift = i64::from(exponent.parse::<i32>().ok()?) + i64::from(scale) - fraction.len() as i64;
    let power = 10_i128.checked_pow(shift.unsigned_abs().try_into().ok()?)?;
    if shift >= 0 { signed.checked_mul(power) } else { (signed % power == 0).then(|| signed / power) }
}

/// The days from 1970 to `2026-12-31`.
pub(super) fn date(text: &str) -> Option<i64> {
    let [year, month, day] = numbers(text, '-', [4, 2, 2])?;
    let date = Date::from_calendar_date(year as i32, Month::try_from(month as u8).ok()?, day as u8).ok()?;
    Some((date - OffsetDateTime::UNIX_EPOCH.date()).whole_days())
}

/// The microseconds from 1970 to a time of RFC 3339. Many programs leave the offset out; such a time counts as UTC.
pub(super) fn timestamp(text: &str) -> Option<i64> {
    let (day, time) = text.split_once(['T', 't', ' '])?;
    let (time, offset) = time.split_at(time.find(['Z', 'z', '+', '-']).unwrap_or(time.len()));
    let (time, fraction) = time.split_once('.').unwrap_or((time, "0"));
    let [hour @ 0..24, minute @ 0..60, second @ 0..=60] = numbers(time, ':', [2, 2, 2])? else { return None };
    let offset_minutes = if matches!(offset, "" | "Z" | "z") {
        0
    } else {
        let [hours @ 0..24, minutes @ 0..60] = numbers(offset.strip_prefix(['+', '-'])?, ':', [2, 2])? else {
            return None;
        };
        (hours * 60 + minutes) * if offset.starts_with('-') { -1 } else { 1 }
    };
    let micros = is_digits(fraction).then(|| fraction.bytes().chain(*b"00000").take(6))?;
    let micros = micros.fold(0, |micros, digit| micros * 10 + i64::from(digit - b'0'));
    Some((((date(day)? * 24 + hour) * 60 + minute - offset_minutes) * 60 + second) * SECOND_MICROS + micros)
}

fn numbers<const N: usize>(text: &str, separator: char, widths: [usize; N]) -> Option<[i64; N]> {
    let (mut parts, mut numbers) = (text.splitn(N, separator), [0; N]);
    for (number, width) in numbers.iter_mut().zip(widths) {
        *number = parts.next().filter(|part| part.len() == width && is_digits(part))?.parse().ok()?;
    }
    Some(numbers)
}

fn is_digits(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}
