//! The formats that a user can name for keys and values, as Kafka's serializers write them.

use bytes::Bytes;
use uuid::Uuid;
use weir_json::Json;

use super::without_mark;

/// The way in which the bytes of a key or value are read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum PartFormat {
    /// A schema of the topic if the bytes name one, else JSON, text or bytes.
    #[default]
    Auto,
    /// Any bytes.
    Bytes,
    /// UTF-8.
    String,
    /// JSON without a schema id.
    Json,
    /// Four bytes, big endian.
    Int,
    /// Eight bytes, big endian.
    Long,
    /// Eight bytes of IEEE 754, big endian.
    Double,
    /// The text of a UUID.
    Uuid,
}

impl PartFormat {
    /// Whether a part may be any JSON, and so a change event or the `null` of a delete.
    pub fn may_be_object(self) -> bool {
        matches!(self, Self::Auto | Self::Json)
    }

    /// Whether a key or value of this format is one string or number.
    pub fn is_scalar(self) -> bool {
        !matches!(self, Self::Auto | Self::Bytes | Self::Json)
    }

    /// Whether the text of such a key or value is always JSON.
    pub fn is_json(self) -> bool {
        matches!(self, Self::Json | Self::Int | Self::Long | Self::Double)
    }

    /// Returns a number as JSON, and other bytes as they are. The error names what was expected.
    pub(super) fn text(self, bytes: &Bytes) -> Result<Bytes, &'static str> {
        let number = match self {
            Self::String if str::from_utf8(bytes).is_err() => return Err("text in UTF-8"),
            Self::Json if Json::parse(without_mark(bytes)).is_none() => return Err("valid JSON"),
            Self::Uuid if Uuid::try_parse_ascii(bytes).is_err() => return Err("the text of a UUID"),
            Self::Int => i32::from_be_bytes(bytes[..].try_into().map_err(|_| "an int of 4 bytes")?).to_string(),
            Self::Long => i64::from_be_bytes(bytes[..].try_into().map_err(|_| "a long of 8 bytes")?).to_string(),
            Self::Double => match f64::from_be_bytes(bytes[..].try_into().map_err(|_| "a double of 8 bytes")?) {
                number if number.is_finite() => serde_json::Value::from(number).to_string(),
                number if number.is_nan() => r#""NaN""#.to_owned(),
                number => (if number > 0.0 { r#""Infinity""# } else { r#""-Infinity""# }).to_owned(),
            },
            _ => return Ok(bytes.clone()),
        };
        Ok(number.into())
    }
}
