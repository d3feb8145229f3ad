//! `multipleOf`, without rounding.
//!
//! Both numbers are the decimals that they print as, so 0.3 is a multiple of 0.1, and 1e23 is one of 10. With a whole
//! divisor, their exact binary values count too: 2^70 is a multiple of 1024, but loses digits when it is printed.

use serde_json::{Number, Value};

/// Whether `value` is a multiple of `divisor`, which is above 0, or is no number.
pub(super) fn is_multiple(value: &Value, divisor: &Value) -> bool {
    let (Value::Number(value), Value::Number(divisor)) = (value, divisor) else { return true };
    let is_whole = divisor.as_f64().is_some_and(|it| it.fract() == 0.0);
    (is_whole && divides(divisor, value, 2)) || divides(divisor, value, 10)
}

fn divides(divisor: &Number, value: &Number, base: u64) -> bool {
    let [value, divisor] = [value, divisor].map(|number| Magnitude::of(number, base));
    // Neither ends in a zero, so a value with the lower exponent is no multiple, unless it is 0.
    let Ok(shift) = u32::try_from(value.exponent - divisor.exponent) else { return value.digits == 0 };
    // 64 bits hold fewer than 64 factors of 2 or 5, so a longer shift changes nothing.
    let modulus = u128::from(divisor.digits);
    (0..shift.min(u64::BITS)).fold(u128::from(value.digits) % modulus, |rest, _| rest * u128::from(base) % modulus) == 0
}

/// `digits` × base ^ `exponent`, where `digits` has no trailing zero in that base.
struct Magnitude {
    digits: u64,
    exponent: i32,
}

impl Magnitude {
    fn of(number: &Number, base: u64) -> Self {
        let mut this = match number.as_u64().or(number.as_i64().map(i64::unsigned_abs)) {
            Some(digits) => Self { digits, exponent: 0 },
            None if base == 2 => Self::binary(number.as_f64().unwrap_or_default()),
            None => Self::decimal(&number.to_string()),
        };
        while this.digits != 0 && this.digits.is_multiple_of(base) {
            this.digits /= base;
            this.exponent += 1;
        }
        this
    }

    /// Splits an IEEE 754 double: a sign, 11 bits of exponent with a bias of 1023, and 52 bits of fraction.
    fn binary(float: f64) -> Self {
        let bits = float.abs().to_bits();
        let biased = (bits >> 52) as i32;
        let leading_one = u64::from(biased > 0) << 52;
        Self { digits: leading_one | (bits & ((1 << 52) - 1)), exponent: biased.max(1) - 1023 - 52 }
    }

    /// Splits a printed double, such as `-1.25e-7`. It has at most 17 significant digits.
    fn decimal(text: &str) -> Self {
        let (mantissa, exponent) = text.split_once('e').unwrap_or((text, "0"));
        let decimals = mantissa.split_once('.').map_or(0, |(_, fraction)| fraction.len() as i32);
        let digits = mantissa.bytes().filter(u8::is_ascii_digit).fold(0, |all, it| all * 10 + u64::from(it - b'0'));
        Self { digits, exponent: exponent.parse().unwrap_or(0) - decimals }
    }
}
