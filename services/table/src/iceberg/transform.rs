//! Iceberg's partition transforms, for the types that Weir can partition by. Engines apply the same functions to a
//! query's constants and skip files by the result, so a value must be exactly that of the specification.

use std::borrow::Cow;
use std::fmt;

use crate::types::{DAY_MICROS, Period, Primitive, READABLE_MICROS};

/// The longest string that names a partition. Manifests repeat it for each file.
const MAX_STRING_BYTES: usize = 256;

/// The function from a column to a partition field.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Transform {
    /// The value itself.
    Identity,
    /// The periods since 1970.
    Time(Period),
    /// A hash, modulo this number.
    Bucket(u32),
    /// A multiple of this number, or this many characters.
    Truncate(u32),
}

/// A value of a column or of a partition field, as Avro encodes it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Scalar<'a> {
    Number(i64),
    /// A string, a UUID, or a boolean as one byte.
    Bytes(Cow<'a, [u8]>),
}

impl Transform {
    /// Reads the text that `Display` writes.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let sized = |name: &str| {
            let size: i32 = text.strip_prefix(name)?.strip_prefix('[')?.strip_suffix(']')?.parse().ok()?;
            (size > 0).then_some(size.unsigned_abs())
        };
        let periods = [Period::Hour, Period::Day, Period::Month, Period::Year].map(Self::Time);
        let plain = periods.into_iter().chain([Self::Identity]).find(|it| it.name() == text);
        plain.or_else(|| sized("bucket").map(Self::Bucket)).or_else(|| sized("truncate").map(Self::Truncate))
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Identity => "identity",
            Self::Time(Period::Hour) => "hour",
            Self::Time(Period::Day) => "day",
            Self::Time(Period::Month) => "month",
            Self::Time(Period::Year) => "year",
            Self::Bucket(_) => "bucket",
            Self::Truncate(_) => "truncate",
        }
    }

    /// The types of the columns that it takes.
    pub(super) fn sources(self) -> &'static [Primitive] {
        use Primitive::{Boolean, Date, Int, Long, String, Timestamp, Timestamptz, Uuid};
        match self {
            Self::Identity => &[String, Int, Long, Date, Boolean],
            Self::Time(Period::Hour) => &[Timestamptz, Timestamp],
            Self::Time(_) => &[Timestamptz, Timestamp, Date],
            Self::Bucket(_) => &[String, Int, Long, Date, Timestamptz, Timestamp, Uuid],
            Self::Truncate(_) => &[String, Int, Long],
        }
    }

    /// The type of its result in a manifest.
    pub(super) fn result(self, source: Primitive) -> Primitive {
        match self {
            Self::Identity | Self::Truncate(_) => source,
            Self::Time(Period::Day) => Primitive::Date,
            Self::Time(_) | Self::Bucket(_) => Primitive::Int,
        }
    }

    /// `None` if the result cannot name a partition.
    pub(super) fn apply(self, source: Primitive, value: Scalar<'_>) -> Option<Scalar<'_>> {
        let micros = |number: i64| {
            let micros = if source == Primitive::Date { number.checked_mul(DAY_MICROS)? } else { number };
            READABLE_MICROS.contains(&micros).then_some(micros)
        };
        let bucket = |bytes: &[u8], count: u32| Scalar::Number(((murmur3(bytes) & (u32::MAX >> 1)) % count).into());
        let result = match (self, value) {
            (Self::Identity, Scalar::Number(day)) if source == Primitive::Date => {
                micros(day).map(|_| Scalar::Number(day))?
            }
            (Self::Identity, value) => value,
            (Self::Time(period), Scalar::Number(number)) => Scalar::Number(period.of(micros(number)?).into()),
            (Self::Bucket(count), Scalar::Number(number)) => bucket(&number.to_le_bytes(), count),
            (Self::Bucket(count), Scalar::Bytes(bytes)) => bucket(&bytes, count),
            (Self::Truncate(width), Scalar::Number(number)) => {
                let multiple = number.checked_sub(number.rem_euclid(width.into()))?;
                (source == Primitive::Long || i32::try_from(multiple).is_ok()).then_some(Scalar::Number(multiple))?
            }
            (Self::Truncate(width), Scalar::Bytes(Cow::Borrowed(bytes))) => {
                let end = str::from_utf8(bytes).ok()?.char_indices().nth(width as usize).map_or(bytes.len(), |it| it.0);
                Scalar::Bytes(bytes[..end].into())
            }
            (Self::Time(_) | Self::Truncate(_), Scalar::Bytes(_)) => return None,
        };
        Some(result).filter(|it| !matches!(it, Scalar::Bytes(bytes) if bytes.len() > MAX_STRING_BYTES))
    }
}

impl fmt::Display for Transform {
    fn fmt(&self, to: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Bucket(size) | Self::Truncate(size) => write!(to, "{}[{size}]", self.name()),
            _ => to.write_str(self.name()),
        }
    }
}

impl Scalar<'_> {
    pub(super) fn into_owned(self) -> Scalar<'static> {
        match self {
            Self::Number(number) => Scalar::Number(number),
            Self::Bytes(bytes) => Scalar::Bytes(bytes.into_owned().into()),
        }
    }
}

/// MurmurHash3 for x86 with 32 bits and the seed 0 (appendix B of the specification).
fn murmur3(bytes: &[u8]) -> u32 {
    let scramble = |word: u32| word.wrapping_mul(0xcc9e_2d51).rotate_left(15).wrapping_mul(0x1b87_3593);
    let (words, tail) = bytes.as_chunks::<4>();
    let mut hash = words.iter().fold(0, |hash: u32, word| {
        (hash ^ scramble(u32::from_le_bytes(*word))).rotate_left(13).wrapping_mul(5).wrapping_add(0xe654_6b64)
    });
    hash ^= scramble(tail.iter().rev().fold(0, |word, byte| (word << 8) | u32::from(*byte)));
    hash ^= bytes.len() as u32;
    hash = (hash ^ (hash >> 16)).wrapping_mul(0x85eb_ca6b);
    hash = (hash ^ (hash >> 13)).wrapping_mul(0xc2b2_ae35);
    hash ^ (hash >> 16)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashes_are_those_of_the_specification() {
        assert_eq!(murmur3(&34_i64.to_le_bytes()), 2_017_239_379);
        assert_eq!(murmur3(b"iceberg"), 1_210_000_089);
    }

    #[test]
    fn numbers_are_rounded_down_and_a_wild_one_names_no_partition() {
        use Primitive::{Date, Int, Long, Timestamptz};
        for (text, source, number, expected) in [
            ("day", Timestamptz, -1, Some(-1)),
            ("hour", Timestamptz, i64::MAX, None),
            ("month", Date, 31, Some(1)),
            ("year", Date, -1, Some(-1)),
            ("identity", Date, i32::MAX.into(), None),
            ("truncate[10]", Int, -1, Some(-10)),
            ("truncate[10]", Int, i32::MIN.into(), None),
            ("truncate[10]", Long, i64::MIN, None),
        ] {
            let transform = Transform::parse(text).unwrap();
            assert_eq!(transform.to_string(), text);
            assert_eq!(transform.apply(source, Scalar::Number(number)), expected.map(Scalar::Number), "{text}");
        }
        assert_eq!(["bucket[0]", "bucket", "void"].map(Transform::parse), [None; 3]);
    }

    #[test]
    fn strings_are_truncated_by_characters_and_a_long_one_names_no_partition() {
        let text = |text: &'static str| Scalar::Bytes(text.as_bytes().into());
        assert_eq!(Transform::Truncate(2).apply(Primitive::String, text("äöü")), Some(text("äö")));
        assert_eq!(Transform::Identity.apply(Primitive::String, Scalar::Bytes(vec![b'a'; 257].into())), None);
    }
}
