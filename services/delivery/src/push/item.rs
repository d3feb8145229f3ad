//! A record on its way to a target.

use bytes::Bytes;
use weir_protocol::records::Record;
use weir_table::entry::content_bytes;

use crate::letters::{Letter, detached};
use crate::position::Position;

/// Most bytes of the records in one call. With the envelope they stay below Lambda's 6 MiB.
pub(super) const MAX_BATCH_BYTES: usize = 6_000_000;

/// A record with the text that stands for it in a request.
pub(super) struct Item {
    /// The position from which it is read again.
    pub(super) at: Position,
    /// The original, for a dead letter.
    pub(super) record: Record,
    pub(super) text: Bytes,
    /// The memory that it takes during a call, when request and answer may each repeat its text.
    pub(super) size_bytes: usize,
}

impl Item {
    /// Copies `record`, whose slices would keep a whole fetch in memory.
    pub(super) fn new(at: Position, record: &Record, text: &[u8]) -> Self {
        let size_bytes = 2 * size_of::<Self>() + content_bytes(record) + 3 * text.len();
        Self { at, record: detached(record), text: Bytes::copy_from_slice(text), size_bytes }
    }
}

/// A stretch of a partition, prepared for the target.
pub(super) struct Stretch {
    pub(super) items: Vec<Item>,
    pub(super) letters: Vec<Letter>,
    /// The number of records that the target is not to get.
    pub(super) filtered: u64,
    /// The number of offsets that were deleted before they were read.
    pub(super) gap: u64,
    /// The difference between its positions and the offsets of its records.
    pub(super) base: i64,
    pub(super) next: Position,
}

/// The records of one call, in the order of their offsets.
pub(super) struct Batch {
    pub(super) partition: i32,
    pub(super) offsets: Vec<i64>,
    pub(super) texts: Vec<Bytes>,
}

impl Batch {
    /// The body of a request.
    pub(super) fn join(&self, head: &str, separator: &str, tail: &str) -> Bytes {
        let length: usize = self.texts.iter().map(|text| text.len() + separator.len()).sum();
        let mut body = Vec::with_capacity(head.len() + length + tail.len());
        for (index, text) in self.texts.iter().enumerate() {
            body.extend_from_slice(if index == 0 { head } else { separator }.as_bytes());
            body.extend_from_slice(text);
        }
        body.extend_from_slice(tail.as_bytes());
        body.into()
    }
}
