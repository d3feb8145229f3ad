//! The deserializers that come with Kafka's client, and the text that Java makes of their results.

use std::borrow::Cow;
use std::fmt::{Debug, LowerExp};

/// The contents of a key, a value or a header.
#[derive(Clone, Copy, Debug, Default)]
pub(super) enum Deserializer {
    /// Bytes that are printed as they are.
    #[default]
    Raw,
    String,
    /// Bytes that are printed as `\xHH` unless they are visible ASCII.
    Bytes,
    Boolean,
    Short,
    Integer,
    Long,
    Float,
    Double,
}

impl Deserializer {
    /// By the name of its class.
    pub(super) fn of_class(class: &str) -> Option<Self> {
        Some(match class.rsplit('.').next()?.strip_suffix("Deserializer")? {
            "ByteArray" | "ByteBuffer" | "UUID" | "Void" => Self::Raw,
            "String" => Self::String,
            "Bytes" => Self::Bytes,
            "Boolean" => Self::Boolean,
            "Short" => Self::Short,
            "Integer" => Self::Integer,
            "Long" => Self::Long,
            "Float" => Self::Float,
            "Double" => Self::Double,
            _ => return None,
        })
    }

    /// The text for these bytes. Bytes that do not fit the type are their own text.
    pub(super) fn text(self, bytes: &[u8]) -> Cow<'_, [u8]> {
        self.converted(bytes).map_or(Cow::Borrowed(bytes), |text| Cow::Owned(text.into_bytes()))
    }

    fn converted(self, bytes: &[u8]) -> Option<String> {
        let escaped = |&byte: &u8| match byte {
            b' '..=b'~' if byte != b'\\' => char::from(byte).to_string(),
            _ => format!("\\x{byte:02X}"),
        };
        Some(match (self, bytes) {
            (Self::String, _) => String::from_utf8_lossy(bytes).into_owned(),
            (Self::Bytes, _) => bytes.iter().map(escaped).collect(),
            (Self::Boolean, [byte @ (0 | 1)]) => (*byte == 1).to_string(),
            (Self::Raw | Self::Boolean, _) => return None,
            (Self::Short, _) => i16::from_be_bytes(bytes.try_into().ok()?).to_string(),
            (Self::Integer, _) => i32::from_be_bytes(bytes.try_into().ok()?).to_string(),
            (Self::Long, _) => i64::from_be_bytes(bytes.try_into().ok()?).to_string(),
            (Self::Float, _) => decimal(f32::from_be_bytes(bytes.try_into().ok()?)),
            (Self::Double, _) => decimal(f64::from_be_bytes(bytes.try_into().ok()?)),
        })
    }
}

/// As `Double.toString`: with an exponent below 0.001 and from ten million on.
fn decimal(number: impl Debug + LowerExp) -> String {
    let scientific = format!("{number:e}");
    match scientific.split_once('e') {
        None => scientific.replace("inf", "Infinity"),
        Some((_, exponent)) if exponent.parse().is_ok_and(|it: i32| (-3..7).contains(&it)) => format!("{number:?}"),
        Some((digits, exponent)) if digits.contains('.') => format!("{digits}E{exponent}"),
        Some((digit, exponent)) => format!("{digit}.0E{exponent}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(class: &str, bytes: &[u8], expected: &str) {
        let class = format!("org.apache.kafka.common.serialization.{class}Deserializer");
        assert_eq!(String::from_utf8_lossy(&Deserializer::of_class(&class).unwrap().text(bytes)), expected);
    }

    #[test]
    fn contents_are_printed_as_by_java() {
        check("Long", &42_i64.to_be_bytes(), "42");
        check("Integer", &(-7_i32).to_be_bytes(), "-7");
        check("Boolean", &[1], "true");
        check("Bytes", b"a\0\xff", r"a\x00\xFF");
        check("Float", &0.001_f32.to_be_bytes(), "0.001");
        check("Long", b"hello", "hello");
        let doubles =
            [(1.0, "1.0"), (0.0, "0.0"), (1e7, "1.0E7"), (-1.5e-4, "-1.5E-4"), (f64::NEG_INFINITY, "-Infinity")];
        for (number, text) in doubles {
            check("Double", &number.to_be_bytes(), text);
        }
    }
}
