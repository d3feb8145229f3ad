//! The result of [`super::search`]: which records are followed by another one with their key.
//!
//! Marks are only ever added.

use weir_protocol::ids::Offset;
use weir_protocol::records::{BatchHeader, RetainedRecords};

use super::key_hash::KeyHash;
use super::latest_offsets::LatestOffsets;
use super::offset_set::OffsetSet;
use super::rules::{self, Fate};

/// The records that later ones replace.
#[derive(Debug)]
pub(super) struct Replaced {
    /// Offsets of the replaced records from `marked_from` on.
    pub(super) offsets: OffsetSet,
    /// Base offsets of the batches from `marked_from` on that have tombstones.
    pub(super) with_tombstones: OffsetSet,
    pub(super) marked_from: Offset,
    /// Keys of the records from `marked_from` on. They replace all records before.
    pub(super) latest: LatestOffsets,
    /// The offset of the first record whose key was not noted. Nothing is known of it and of those that follow.
    pub(super) end: Offset,
}

/// The fate of a batch, as far as its header and the marks tell it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outline {
    /// None of its records is replaced, and none is a tombstone.
    Stays,
    /// All of its records are replaced, or it has none.
    Goes,
    /// So many of its records are not replaced, and others are.
    Leaves(i32),
    /// The records have to be looked at.
    Unknown,
}

impl Replaced {
    /// Whether a later record has the key of the record at `offset`.
    pub(super) fn contains(&self, offset: Offset, key: &[u8]) -> bool {
        if offset >= self.marked_from {
            self.offsets.contains(offset.0)
        } else {
            self.latest.contains(KeyHash::of(key))
        }
    }

    /// The outline of a batch, from its header and the marks alone.
    pub(super) fn outline(&self, batch: &BatchHeader) -> Outline {
        if batch.records_count == 0 {
            return Outline::Goes;
        }
        let is_marked = batch.base_offset >= self.marked_from.0 && batch.last_offset() < self.end.0;
        if !is_marked || batch.is_control() {
            return Outline::Unknown;
        }
        match self.marks_in(batch) {
            0 if self.with_tombstones.contains(batch.base_offset) => Outline::Unknown,
            0 => Outline::Stays,
            marks if marks == batch.records_count => Outline::Goes,
            marks => Outline::Leaves(batch.records_count - marks),
        }
    }

    /// Chooses the records of a data batch that have no mark. Returns true if that alone makes a new batch: some records
    /// go, some stay, and no tombstone stays, for which a delete horizon would have to be judged.
    pub(super) fn choose_unmarked(&self, batch: &BatchHeader, records: &[u8], retained: &mut RetainedRecords) -> bool {
        if batch.base_offset < self.marked_from.0 || !(1..batch.records_count).contains(&self.marks_in(batch)) {
            return false;
        }
        let mut expires = false;
        let chosen = retained.choose(batch, records, |record| {
            let fate = rules::of_data(record, |_| self.offsets.contains(record.offset(batch)));
            expires |= fate == Fate::Expires;
            fate == Fate::Stays
        });
        chosen.is_ok() && !expires
    }

    fn marks_in(&self, batch: &BatchHeader) -> i32 {
        self.offsets.count(batch.base_offset..=batch.last_offset()) as i32
    }

    /// About the memory that the marks take.
    pub(super) fn marks_bytes(&self) -> usize {
        self.offsets.size_bytes() + self.with_tombstones.size_bytes()
    }
}
