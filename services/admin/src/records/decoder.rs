//! The decoders that a user can choose for keys and for values, in place of a schema. Searches, the console and
//! `weir consume` share them, so a search finds what is shown.

use std::fmt;
use std::str::FromStr;

use super::{hex, msgpack, wire};

/// The bytes that decide between text and binary data.
const SAMPLE_BYTES: usize = 256;

/// The meaning of the bytes of a key or a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Decoder {
    /// No choice: the schema that they name, or else whatever they look like.
    #[default]
    Auto,
    /// UTF-8.
    Text,
    /// Pairs of digits.
    Hex,
    /// A signed big-endian integer of 1, 2, 4 or 8 bytes, as Kafka's serializers write it.
    Int,
    /// A big-endian float or double.
    Float,
    /// The 16 bytes of a UUID.
    Uuid,
    /// Protobuf without a schema. Its fields are called `f1`, `f2` and so on.
    Protobuf,
    /// MessagePack.
    Msgpack,
}

/// Bytes that a decoder cannot read.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[error("is not decoded as {0}: it does not fit")]
pub struct Misfit(Decoder);

impl Decoder {
    /// Each decoder with its name in options and addresses, and its label.
    pub const ALL: [(Self, &str, &str); 8] = [
        (Self::Auto, "auto", "Automatic"),
        (Self::Text, "text", "Text"),
        (Self::Hex, "hex", "Hex"),
        (Self::Int, "int", "Integer"),
        (Self::Float, "float", "Float"),
        (Self::Uuid, "uuid", "UUID"),
        (Self::Protobuf, "protobuf", "Protobuf without a schema"),
        (Self::Msgpack, "msgpack", "MessagePack"),
    ];

    /// Its name for people.
    pub fn label(self) -> &'static str {
        Self::ALL[self as usize].2
    }

    /// Its name, unless it is no choice.
    pub fn chosen(self) -> Option<String> {
        (self != Self::Auto).then(|| self.to_string())
    }

    /// Whether its [text](Self::text) is JSON.
    pub fn gives_json(self) -> bool {
        matches!(self, Self::Int | Self::Float | Self::Protobuf | Self::Msgpack)
    }

    /// The text for `bytes`. Without a choice, they are taken for UTF-8.
    pub fn text(self, bytes: &[u8]) -> Result<String, Misfit> {
        let text = match self {
            Self::Auto | Self::Text => Some(String::from_utf8_lossy(bytes).into_owned()),
            Self::Hex => Some(hex::pairs(bytes)),
            Self::Int => matches!(bytes.len(), 1 | 2 | 4 | 8).then(|| signed(bytes).to_string()),
            Self::Float => float(bytes),
            Self::Uuid => uuid(bytes),
            Self::Protobuf => wire::to_json(bytes),
            Self::Msgpack => msgpack::to_json(bytes),
        };
        text.ok_or(Misfit(self))
    }
}

impl FromStr for Decoder {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let found = Self::ALL.iter().find(|it| it.1 == text).map(|it| it.0);
        found.ok_or_else(|| format!("choose a decoder from {}", Self::ALL.map(|it| it.1).join(", ")))
    }
}

impl fmt::Display for Decoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(Self::ALL[*self as usize].1)
    }
}

/// The likely decoder and the text of binary bytes with the length of an `Integer`, a `Long` or a UUID.
pub fn guess(bytes: &[u8]) -> Option<(Decoder, String)> {
    let decoder = match bytes.len() {
        4 | 8 => Decoder::Int,
        16 => Decoder::Uuid,
        _ => return None,
    };
    is_binary(bytes).then(|| Some((decoder, decoder.text(bytes).ok()?))).flatten()
}

/// A text with a few broken or control bytes is still easier to read than its digits.
pub fn is_binary(bytes: &[u8]) -> bool {
    let sample = bytes.get(..SAMPLE_BYTES).unwrap_or(bytes);
    let broken: usize = sample.utf8_chunks().map(|chunk| chunk.invalid().len()).sum();
    let control = sample.iter().filter(|byte| byte.is_ascii_control() && !byte.is_ascii_whitespace()).count();
    5 * (broken + control) > sample.len()
}

/// At most eight bytes, big-endian.
pub(super) fn unsigned(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0, |high, byte| high << 8 | u64::from(*byte))
}

/// One to eight bytes, big-endian, in two's complement.
pub(super) fn signed(bytes: &[u8]) -> i64 {
    let unused_bits = 8 * (size_of::<i64>() - bytes.len());
    (unsigned(bytes) << unused_bits).cast_signed() >> unused_bits
}

/// The JSON of four or eight bytes, big-endian. NaN and the infinities are strings.
pub(super) fn float(bytes: &[u8]) -> Option<String> {
    let text = match bytes.len() {
        4 => format!("{:?}", f32::from_bits(unsigned(bytes) as u32)),
        8 => format!("{:?}", f64::from_bits(unsigned(bytes))),
        _ => return None,
    };
    Some(if text.ends_with(|last: char| last.is_ascii_digit()) { text } else { quoted(&text) })
}

/// A string of JSON.
pub(super) fn quoted(text: &str) -> String {
    serde_json::to_string(text).expect("a text is JSON")
}

fn uuid(bytes: &[u8]) -> Option<String> {
    let digits = format!("{:032x}", u128::from_be_bytes(bytes.try_into().ok()?));
    Some([0..8, 8..12, 12..16, 16..20, 20..32].map(|range| &digits[range]).join("-"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(decoder: Decoder, digits: &str, expected: Option<&str>) {
        assert_eq!(decoder.text(&hex::parse(digits).unwrap()).ok().as_deref(), expected);
    }

    #[test]
    fn each_decoder_reads_its_bytes_and_no_others() {
        check(Decoder::Int, "0000000000000412", Some("1042"));
        check(Decoder::Int, "fffe", Some("-2"));
        check(Decoder::Int, "000412", None);
        check(Decoder::Float, "3fc00000", Some("1.5"));
        check(Decoder::Float, "7ff8000000000000", Some("\"NaN\""));
        check(Decoder::Uuid, "000102030405060708090a0b0c0d0e0f", Some("00010203-0405-0607-0809-0a0b0c0d0e0f"));
        check(
            Decoder::Protobuf,
            "089601 12026869 1a020801 1a020802",
            Some(r#"{"f1":150,"f2":"hi","f3":[{"f1":1},{"f1":2}]}"#),
        );
        check(Decoder::Protobuf, "0000000007 00 0801", Some(r#"{"f1":1}"#));
        check(Decoder::Protobuf, "1205 68", None);
        check(Decoder::Msgpack, "82 a161 93ffc0cd0100 07 c3", Some(r#"{"a":[-1,null,256],"7":true}"#));
        check(Decoder::Msgpack, "d6ff00000001", Some("\"1970-01-01T00:00:01.000Z\""));
        check(Decoder::Msgpack, "d7ff00000fa000000001", Some("\"1970-01-01T00:00:01.000001Z\""));
        check(Decoder::Msgpack, "01 02", None);
        check(Decoder::Msgpack, &"91".repeat(100_000), None);
    }

    #[test]
    fn any_bytes_give_valid_json_or_a_misfit() {
        let mut random = fastrand::Rng::with_seed(1);
        for _ in 0..20_000 {
            let bytes: Vec<_> = (0..random.usize(..12)).map(|_| random.u8(..)).collect();
            for (decoder, name, _) in Decoder::ALL {
                let json = decoder.text(&bytes).ok().filter(|_| decoder.gives_json());
                assert!(json.is_none_or(|it| weir_json::Json::parse(it.as_bytes()).is_some()), "{name}: {bytes:?}");
            }
        }
    }
}
