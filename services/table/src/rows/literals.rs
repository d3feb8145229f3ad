//! The numbers of JSON as values of a column. An integer never loses a digit.

use std::io::Cursor;

use weir_schema::shape::Value;

use super::scanner::Number;
use crate::types::Primitive;

/// A double holds every integer up to this one.
const MAX_SAFE_INTEGER: u64 = 1 << f64::MANTISSA_DIGITS;
/// The most digits that a program needs to write a double.
const MAX_DOUBLE_DIGITS: usize = 17;
/// Last words of the names of fields whose values commonly have fractions.
const MEASURES: &str = "amount average avg balance cost discount distance fee humidity lat latitude lng lon longitude mean \
                        pct percent percentage pressure price rate rating ratio revenue score speed subtotal tax temp \
                        temperature total value weight";

/// The type of a new column for the field `name`.
///
/// JavaScript writes 10.0 as `10`, and Iceberg cannot widen a long to a double. So a whole number gets a double if its
/// name suggests a measurement.
pub(super) fn infer(name: &str, number: Number<'_>) -> Primitive {
    match number.text.parse::<i64>() {
        _ if !number.is_integer => Primitive::Double,
        Ok(small) if small.unsigned_abs() <= MAX_SAFE_INTEGER && names_measure(name) => Primitive::Double,
        Ok(_) => Primitive::Long,
        Err(_) => Primitive::Decimal { precision: Primitive::MAX_PRECISION, scale: 0 },
    }
}

/// Whether the last word is one of [`MEASURES`], as in `unit_price` and `unitPrices`, but not in `migrate`.
fn names_measure(name: &str) -> bool {
    let name = name.strip_suffix(['s', 'S']).unwrap_or(name).as_bytes();
    let begins_word = |at: usize| {
        !name[at - 1].is_ascii_alphabetic() || name[at - 1].is_ascii_lowercase() && name[at].is_ascii_uppercase()
    };
    let word = &name[(1..name.len()).rfind(|at| begins_word(*at)).unwrap_or(0)..];
    MEASURES.split(' ').any(|measure| word.eq_ignore_ascii_case(measure.as_bytes()))
}

/// Whether `value`, which [`number`] has given for this column, is another number than the text.
///
/// The text that a program writes for a float or double counts as exact: its shortest form, or its correct rounding to
/// at most 17 digits, as in `%.17g`.
#[inline]
pub(super) fn is_rounded(Number { text, is_integer }: Number<'_>, column: Primitive, value: Value<'_>) -> bool {
    let (Value::Real(real), false) = (value, is_integer) else { return false };
    let is_float = column == Primitive::Float;
    let is_normal = if is_float { (real as f32).is_normal() } else { real.is_normal() };
    let safe_digits = if is_float { f32::DIGITS } else { f64::DIGITS } as usize;
    // One byte of the text is a point or an `e`.
    !(is_normal && text.len() <= safe_digits + 1 || is_form_of(text.as_bytes(), real, is_float))
}

fn is_form_of(text: &[u8], real: f64, is_float: bool) -> bool {
    let count = significant(text).count();
    if count == 0 || count > MAX_DOUBLE_DIGITS {
        return count == 0;
    }
    let mut buffer = Cursor::new([0; 32]);
    let written = if is_float {
        serde_json::to_writer(&mut buffer, &(real as f32))
    } else {
        serde_json::to_writer(&mut buffer, &real)
    };
    let is_same = |form: &[u8]| significant(form).eq(significant(text));
    written.is_ok() && is_same(&buffer.get_ref()[..buffer.position() as usize])
        || is_same(format!("{real:.*e}", count - 1).as_bytes())
}

/// The digits of a number, without the zeros around them.
fn significant(number: &[u8]) -> impl Iterator<Item = &u8> {
    let mantissa = number.split(|byte| matches!(byte, b'e' | b'E')).next().unwrap_or(number);
    let is_significant = |byte: &u8| matches!(byte, b'1'..=b'9');
    let start = mantissa.iter().position(is_significant).unwrap_or(0);
    let end = mantissa.iter().rposition(is_significant).map_or(0, |last| last + 1);
    mantissa[start..end].iter().filter(|byte| **byte != b'.')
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
