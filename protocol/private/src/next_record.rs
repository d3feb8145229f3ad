//! A tagged field of ListOffsets (KIP-482) that asks a leader for the next record from an offset on. Lag is counted from it.
//!
//! In the request it holds an offset for each partition, in the order of the partitions, or -1 for none. In the answer it holds
//! a [`NextRecord`] for each, and then the log start offset of each, or -1. All are int64. Apache Kafka ignores the field.

use bytes::Bytes;

const UNKNOWN: i64 = -1;
const ONLY_MARKERS: i64 = -2;
const DELETED: i64 = -3;

/// The next record that a consumer gets from an offset on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum NextRecord {
    /// It was not read, or has no time.
    #[default]
    Unknown,
    /// It has this time, in milliseconds since 1970.
    At(i64),
    /// There is none: only transaction markers follow.
    OnlyMarkers,
    /// There is none: the offset is before the log start, and no record is left.
    Deleted,
}

impl NextRecord {
    /// The record's time.
    pub fn time_ms(self) -> Option<i64> {
        if let Self::At(time_ms) = self { Some(time_ms) } else { None }
    }
}

impl From<i64> for NextRecord {
    fn from(number: i64) -> Self {
        match number {
            0.. => Self::At(number),
            ONLY_MARKERS => Self::OnlyMarkers,
            DELETED => Self::Deleted,
            _ => Self::Unknown,
        }
    }
}

impl From<NextRecord> for i64 {
    fn from(next: NextRecord) -> Self {
        match next {
            NextRecord::At(time_ms) => time_ms.max(UNKNOWN),
            NextRecord::OnlyMarkers => ONLY_MARKERS,
            NextRecord::Deleted => DELETED,
            NextRecord::Unknown => UNKNOWN,
        }
    }
}

/// The content of the tagged field.
pub fn encode_numbers(numbers: impl Iterator<Item = i64>) -> Bytes {
    numbers.flat_map(i64::to_be_bytes).collect()
}

/// The numbers in the tagged field.
pub fn decode_numbers(bytes: &Bytes) -> impl Iterator<Item = i64> {
    bytes.as_chunks::<{ size_of::<i64>() }>().0.iter().map(|number| i64::from_be_bytes(*number))
}
