//! Encodes the values that have no others inside.

use std::borrow::Cow;

use uuid::Uuid;

use super::fault::{Fault, Problem};
use super::literal::Literal;
use super::types::{Kind, Type};
use crate::terms::JsonStyle;

/// Appends `value` to `out`, if `node` is a scalar type that it fits.
pub(super) fn write<'a>(node: &'a Type, value: &Literal<'_>, out: &mut Vec<u8>) -> Result<(), Fault<'a>> {
    let misfit = Problem::Expected(node);
    match (&node.kind, value) {
        (Kind::Null, Literal::Null) => {}
        (Kind::Boolean, Literal::Bool(value)) => out.push(u8::from(*value)),
        (Kind::Int, Literal::Number(text)) => write_long(whole(text).parse::<i32>().map_err(|_| misfit)?.into(), out),
        (Kind::Long, Literal::Number(text)) => write_long(whole(text).parse().map_err(|_| misfit)?, out),
        (Kind::Float, Literal::Number(text)) => {
            out.extend(text.parse::<f32>().ok().filter(|it| it.is_finite()).ok_or(misfit)?.to_le_bytes());
        }
        (Kind::Double, Literal::Number(text)) => {
            out.extend(text.parse::<f64>().ok().filter(|it| it.is_finite()).ok_or(misfit)?.to_le_bytes());
        }
        (Kind::Float, Literal::String(text)) => out.extend((non_finite(text).ok_or(misfit)? as f32).to_le_bytes()),
        (Kind::Double, Literal::String(text)) => out.extend(non_finite(text).ok_or(misfit)?.to_le_bytes()),
        (Kind::String, Literal::String(text)) => write_bytes(text.as_bytes(), out),
        (Kind::Enum(choices), Literal::String(symbol)) => {
            write_count(*choices.places.get(&**symbol).ok_or(Problem::UnknownSymbol(node))?, out);
        }
        (Kind::Bytes, _) => write_bytes(&bytes(node, value)?, out),
        (&Kind::Fixed(size), _) => match bytes(node, value)? {
            bytes if bytes.len() == size => out.extend(bytes),
            _ => return Err(Problem::Size(size).into()),
        },
        _ => return Err(misfit.into()),
    }
    Ok(())
}

/// The content of a value of bytes or of a fixed type.
pub(super) fn bytes<'a>(node: &Type, value: &Literal<'_>) -> Result<Vec<u8>, Fault<'a>> {
    if let Literal::String(text) = value
        && node.is_fixed_uuid()
        && let Ok(uuid) = Uuid::try_parse_ascii(text.as_bytes())
    {
        return Ok(uuid.as_bytes().to_vec());
    }
    let bytes = match (value, node.decimal) {
        (Literal::Number(number), Some(decimal)) => {
            decimal.to_bytes(number, if let Kind::Fixed(size) = node.kind { size } else { 0 })
        }
        (Literal::String(text), _) => text.chars().map(|it| u8::try_from(it).map_err(|_| Problem::NotBytes)).collect(),
        _ => Err(Problem::NotBytes),
    };
    Ok(bytes?)
}

/// Refuses a decimal in quotes: Avro's JSON encoding takes "12.50" for five bytes, and so for quite another amount. A
/// writer of that encoding leaves printable bytes unescaped, so there only a fraction is taken for a mistake.
/// Bytes beyond the precision are no value of the type. They are usually a whole number in quotes, or base64.
pub(super) fn check_decimal<'a>(node: &Type, value: &Literal<'_>, style: JsonStyle) -> Result<(), Fault<'a>> {
    let (Literal::String(text), Some(decimal)) = (value, node.decimal) else { return Ok(()) };
    if matches!(text, Cow::Borrowed(_)) && (style != JsonStyle::Tagged || is_fraction(text)) {
        return Err(Problem::QuotedDecimal.into());
    }
    match decimal.to_number(&bytes(node, value)?) {
        Some(_) => Ok(()),
        None => Err(Problem::BeyondPrecision(decimal).into()),
    }
}

fn is_fraction(text: &str) -> bool {
    let digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    text.strip_prefix('-').unwrap_or(text).split_once('.').is_some_and(|(whole, rest)| digits(whole) && digits(rest))
}

/// Removes a fraction of zeros, which some languages print for whole numbers.
fn whole(number: &str) -> &str {
    number.trim_end_matches('0').strip_suffix('.').unwrap_or(number)
}

/// The value of a string that stands for a number that JSON lacks.
pub(super) fn non_finite(text: &str) -> Option<f64> {
    match text {
        "NaN" => Some(f64::NAN),
        "Infinity" => Some(f64::INFINITY),
        "-Infinity" => Some(f64::NEG_INFINITY),
        _ => None,
    }
}

/// Writes an int or a long.
#[inline]
pub fn write_long(value: i64, out: &mut Vec<u8>) {
    let mut rest = ((value << 1) ^ (value >> 63)) as u64;
    while rest >= 0x80 {
        out.push(rest as u8 | 0x80);
        rest >>= 7;
    }
    out.push(rest as u8);
}

/// Writes a length, a count or an index.
pub(super) fn write_count(count: usize, out: &mut Vec<u8>) {
    write_long(count as i64, out);
}

/// Writes bytes or a string, after their length.
#[inline]
pub fn write_bytes(bytes: &[u8], out: &mut Vec<u8>) {
    write_count(bytes.len(), out);
    out.extend_from_slice(bytes);
}
