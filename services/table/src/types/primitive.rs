//! The types of single values, and their form in Parquet (appendix A of Iceberg's specification).

use std::fmt;

/// The type of a single value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Primitive {
    /// True or false.
    Boolean,
    /// 32 bits with a sign.
    Int,
    /// 64 bits with a sign.
    Long,
    /// IEEE 754, 32 bits.
    Float,
    /// IEEE 754, 64 bits.
    Double,
    /// An exact number.
    Decimal {
        /// All digits: 1 to 38.
        precision: u8,
        /// The digits after the point.
        scale: u8,
    },
    /// Days since 1970.
    Date,
    /// Microseconds since midnight.
    Time,
    /// Microseconds since 1970 on a local clock.
    Timestamp,
    /// Microseconds since 1970 in UTC.
    Timestamptz,
    /// UTF-8.
    String,
    /// 16 bytes.
    Uuid,
    /// This many bytes.
    Fixed(u32),
    /// Any number of bytes.
    Binary,
}

/// A physical type of Parquet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Physical {
    /// `BOOLEAN`.
    Boolean,
    /// `INT32`.
    Int,
    /// `INT64`.
    Long,
    /// `FLOAT`.
    Float,
    /// `DOUBLE`.
    Double,
    /// `BYTE_ARRAY`.
    Bytes,
    /// `FIXED_LEN_BYTE_ARRAY` of this length.
    Fixed(usize),
}

const NAMES: [(&str, Primitive); 12] = [
    ("boolean", Primitive::Boolean),
    ("int", Primitive::Int),
    ("long", Primitive::Long),
    ("float", Primitive::Float),
    ("double", Primitive::Double),
    ("date", Primitive::Date),
    ("time", Primitive::Time),
    ("timestamp", Primitive::Timestamp),
    ("timestamptz", Primitive::Timestamptz),
    ("string", Primitive::String),
    ("uuid", Primitive::Uuid),
    ("binary", Primitive::Binary),
];

impl Primitive {
    /// The most digits of a decimal.
    pub const MAX_PRECISION: u8 = 38;

    /// Reads the text that `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        if let Some(rest) = text.strip_prefix("decimal(") {
            let (precision, scale) = rest.strip_suffix(')')?.split_once(',')?;
            let (precision, scale) = (precision.trim().parse().ok()?, scale.trim().parse::<u8>().ok()?);
            let is_valid = (scale.max(1)..=Self::MAX_PRECISION).contains(&precision);
            return is_valid.then_some(Self::Decimal { precision, scale });
        }
        if let Some(rest) = text.strip_prefix("fixed[") {
            let length: i32 = rest.strip_suffix(']')?.trim().parse().ok()?;
            return (length > 0).then_some(Self::Fixed(length.unsigned_abs()));
        }
        NAMES.iter().find(|(name, _)| *name == text).map(|(_, primitive)| *primitive)
    }

    /// Its form in a data file.
    pub fn physical(self) -> Physical {
        match self {
            Self::Boolean => Physical::Boolean,
            Self::Int | Self::Date | Self::Decimal { precision: ..=9, .. } => Physical::Int,
            Self::Long | Self::Time | Self::Timestamp | Self::Timestamptz => Physical::Long,
            Self::Decimal { precision: ..=18, .. } => Physical::Long,
            Self::Decimal { precision, .. } => {
                let bits_with_sign = 10_u128.pow(precision.into()).ilog2() + 2;
                Physical::Fixed(bits_with_sign.div_ceil(8) as usize)
            }
            Self::Float => Physical::Float,
            Self::Double => Physical::Double,
            Self::String | Self::Binary => Physical::Bytes,
            Self::Uuid => Physical::Fixed(16),
            Self::Fixed(length) => Physical::Fixed(length as usize),
        }
    }

    /// The wider of two types, if they are equal or Iceberg can promote one to the other.
    pub fn widest(self, other: Self) -> Option<Self> {
        match (self, other) {
            (Self::Int, Self::Long) | (Self::Long, Self::Int) => Some(Self::Long),
            (Self::Float, Self::Double) | (Self::Double, Self::Float) => Some(Self::Double),
            (Self::Decimal { precision, scale }, Self::Decimal { precision: other, scale: same }) if scale == same => {
                Some(Self::Decimal { precision: precision.max(other), scale })
            }
            _ => (self == other).then_some(self),
        }
    }
}

impl fmt::Display for Primitive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Decimal { precision, scale } => write!(f, "decimal({precision}, {scale})"),
            Self::Fixed(length) => write!(f, "fixed[{length}]"),
            _ => NAMES.iter().filter(|(_, it)| it == self).try_for_each(|(name, _)| f.write_str(name)),
        }
    }
}
