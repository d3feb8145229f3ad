//! The logical type `decimal`: an integer in two's complement, big endian, with a point that the schema places. Conversion
//! to and from JSON numbers is exact, and never rounds.

use std::fmt;

use num_bigint::{BigInt, Sign};

use super::fault::Problem;
use crate::ordered_json::Json;
use crate::shape::Form;

/// The highest precision that is converted, which is PostgreSQL's. A type with more stays bytes.
const MAX_PRECISION: u16 = 1000;
/// The longest value that is converted. Conversion takes quadratic time.
const MAX_BYTES: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Decimal {
    precision: u16,
    pub(super) scale: u16,
}

impl fmt::Display for Decimal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "decimal({}, {})", self.precision, self.scale)
    }
}

impl Decimal {
    /// Reads the attributes of a type. An invalid logical type is ignored, as the specification demands.
    pub(super) fn declared_by(attributes: &[(String, Json)]) -> Option<Self> {
        let get = |key: &str| attributes.iter().find(|it| it.0 == key).map(|it| &it.1);
        let small = |json: &Json| if let Json::Number(it) = json { u16::try_from(it.as_u64()?).ok() } else { None };
        let is_decimal = matches!(get("logicalType")?, Json::String(name) if name == "decimal");
        let (precision, scale) = (small(get("precision")?)?, get("scale").map_or(Some(0), small)?);
        (is_decimal && (scale.max(1)..=MAX_PRECISION).contains(&precision)).then_some(Self { precision, scale })
    }

    /// More digits than 128 bits hold are kept as text.
    pub(super) fn form(self) -> Form {
        let fits = u32::from(self.precision) <= i128::MAX.ilog10();
        if fits { Form::Decimal { precision: self.precision as u8, scale: self.scale as u8 } } else { Form::Json }
    }

    /// The JSON number for `bytes`, if they are a value of this precision.
    pub(super) fn to_number(self, bytes: &[u8]) -> Option<String> {
        let value = (1..=MAX_BYTES).contains(&bytes.len()).then(|| BigInt::from_signed_bytes_be(bytes))?;
        let (digits, scale) = (value.magnitude().to_string(), usize::from(self.scale));
        if digits.len() > self.precision.into() {
            return None;
        }
        let sign = if value.sign() == Sign::Minus { "-" } else { "" };
        let mut number = format!("{sign}{digits:0>width$}", width = scale + 1);
        if scale > 0 {
            number.insert(number.len() - scale, '.');
        }
        Some(number)
    }

    /// The bytes for a JSON number, with the sign extended to `size` if they are fewer.
    pub(super) fn to_bytes(self, number: &str, size: usize) -> Result<Vec<u8>, Problem<'static>> {
        let misfit = Problem::Digits { whole: self.precision - self.scale, scale: self.scale };
        let value = self.unscaled(number).ok_or(misfit)?;
        let mut bytes = value.to_signed_bytes_le();
        bytes.resize(size.min(MAX_BYTES).max(bytes.len()), if value.sign() == Sign::Minus { 0xff } else { 0 });
        bytes.reverse();
        Ok(bytes)
    }

    fn unscaled(self, number: &str) -> Option<BigInt> {
        let (mantissa, exponent) = number.split_once(['e', 'E']).unwrap_or((number, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let joined = [whole, fraction].concat();
        let digits = joined.trim_start_matches(['-', '0']);
        let significant = digits.trim_end_matches('0');
        if significant.is_empty() {
            return Some(BigInt::ZERO);
        }
        let shift = i64::from(exponent.parse::<i32>().ok()?) + i64::from(self.scale) - fraction.len() as i64;
        let width = usize::try_from(digits.len() as i64 + shift).ok()?;
        if width < significant.len() || width > self.precision.into() {
            return None;
        }
        let sign = if number.starts_with('-') { "-" } else { "" };
        format!("{sign}{significant:0<width$}").parse().ok()
    }
}

/// The integer in `bytes`, if it has at most 128 bits.
pub(super) fn narrow(bytes: &[u8]) -> Option<i128> {
    let (first, rest) = bytes.split_first()?;
    rest.iter().try_fold(i128::from(*first as i8), |high, byte| Some(high.checked_mul(256)? | i128::from(*byte)))
}
