//! The unit in which a target gets records.

use weir_table::entry::Entry;

use crate::letters::Letter;
use crate::position::{Position, partition_of};

/// All that lies between two positions of a partition, which may be nothing.
pub(crate) struct Chunk {
    /// Its input: the key of its positions, and the argument of [`Letter::new`]. Rows and events name [`Self::origin`].
    pub(crate) partition: i32,
    /// The difference between its positions and the offsets of its records. It is 0 except in a redrive.
    pub(crate) base: i64,
    /// The position at which the previous chunk ended.
    pub(crate) from: i64,
    /// The position after it, and after the markers and aborted batches at its end.
    pub(crate) next: Position,
    /// The records to deliver, in order.
    pub(crate) entries: Vec<Entry>,
    /// The records that are already known to be bad. The target sends them.
    pub(crate) letters: Vec<Letter>,
    /// Records that were filtered out or have become letters; all of them for a mirror, where they still remove rows.
    /// One that is too large for the memory has only its key.
    pub(crate) dropped: Vec<Entry>,
    /// The number of records that matched no filter.
    pub(crate) filtered: u64,
    /// The number of offsets that were deleted before they were read.
    pub(crate) gap: u64,
    /// The memory of its entries and letters.
    pub(crate) size_bytes: usize,
    /// Whether the partition had no later committed record.
    pub(crate) is_at_end: bool,
}

impl Chunk {
    pub(crate) fn empty(partition: i32, at: Position) -> Self {
        let (entries, letters) = (Vec::new(), Vec::new());
        Self {
            partition,
            base: 0,
            from: at.offset,
            next: at,
            entries,
            letters,
            dropped: Vec::new(),
            filtered: 0,
            gap: 0,
            size_bytes: 0,
            is_at_end: false,
        }
    }

    /// The partition that its records come from.
    pub(crate) fn origin(&self) -> i32 {
        partition_of(self.partition)
    }

    /// The position of one of its records. Its last epoch reaches beyond every such offset, unless the log is cut.
    pub(crate) fn position_at(&self, offset: i64) -> Position {
        Position { offset: self.base + offset, ..self.next }
    }
}
