//! Checks the offset index and the time index against the batches of their segment.
//!
//! Accepts what any release of Kafka or Weir has written. Earlier releases of Kafka gave several batches of one append
//! a single entry, with the position of the first and the last offset of the last. Their time index may name any
//! offset within a batch.

use weir_protocol::records::NO_TIMESTAMP;

use super::cursor::Cursor;
use super::{Report, aborts};
use crate::inspect::{Access, Batch, FileKind, LogFile};
use crate::offset_index::OffsetIndexEntry;
use crate::segment::SegmentFile;
use crate::time_index::TimeIndexEntry;

/// The check of an offset index.
pub(super) struct OffsetCheck<'a> {
    pub(super) cursor: Cursor<'a, { OffsetIndexEntry::BYTES }>,
    base_offset: i64,
    /// The position of the last batch at which an entry has pointed.
    reached: Option<u64>,
}

impl<'a> OffsetCheck<'a> {
    pub(super) fn open(access: &'a Access, file: Option<&LogFile>) -> Self {
        let cursor = Cursor::open(access, file, |previous, next| {
            let (previous, next) = (OffsetIndexEntry::decode(previous), OffsetIndexEntry::decode(next));
            previous.relative_offset < next.relative_offset && previous.position < next.position
        });
        Self { cursor, base_offset: file.map_or(0, |file| file.offset.0), reached: None }
    }

    /// Passes over the entries of the damaged bytes before `batch`.
    pub(super) fn resume_at(&mut self, batch: &Batch<'_>) {
        self.cursor.skip_while(|entry| u64::from(OffsetIndexEntry::decode(entry).position) < batch.position);
    }

    pub(super) fn on_batch(&mut self, batch: &Batch<'_>) {
        while let Some(entry) = self.cursor.head().map(OffsetIndexEntry::decode) {
            let position = u64::from(entry.position);
            let offset = self.base_offset.saturating_add(entry.relative_offset.into());
            if position == batch.position {
                self.reached = Some(position);
            }
            if position > batch.position {
                return;
            } else if self.reached != Some(position) {
                self.cursor
                    .fail(format!("the entry of offset {offset} points at byte {position}, where no batch begins"));
            } else if offset < batch.header.last_offset() {
                self.cursor
                    .fail(format!("the entry of offset {offset} points at byte {position}, which has other offsets"));
            } else if offset == batch.header.last_offset() {
                self.cursor.advance();
            } else {
                return;
            }
        }
    }
}

/// The check of a time index.
pub(super) struct TimeCheck<'a> {
    pub(super) cursor: Cursor<'a, { TimeIndexEntry::BYTES }>,
    base_offset: i64,
    /// The largest timestamp of the records so far.
    largest_of_records: i64,
    /// The largest timestamp so far on which a header and its records agree. Some producers write a wrong one there.
    largest_agreed: i64,
    /// The timestamp of the last entry that was passed.
    indexed: i64,
}

impl<'a> TimeCheck<'a> {
    pub(super) fn open(access: &'a Access, file: Option<&LogFile>) -> Self {
        let cursor = Cursor::open(access, file, |previous, next| {
            let (previous, next) = (TimeIndexEntry::decode(previous), TimeIndexEntry::decode(next));
            previous.timestamp < next.timestamp && previous.relative_offset <= next.relative_offset
        });
        let (base_offset, none) = (file.map_or(0, |file| file.offset.0), NO_TIMESTAMP);
        Self { cursor, base_offset, largest_of_records: none, largest_agreed: none, indexed: none }
    }

    /// Passes over the entries of the damaged bytes before `batch`.
    pub(super) fn resume_at(&mut self, batch: &Batch<'_>) {
        let relative = batch.header.base_offset.saturating_sub(self.base_offset);
        self.cursor.skip_while(|entry| i64::from(TimeIndexEntry::decode(entry).relative_offset) < relative);
    }

    /// `largest` is the largest timestamp of the batch's records.
    pub(super) fn on_batch(&mut self, batch: &Batch<'_>, largest: i64) {
        let header = &batch.header;
        self.largest_of_records = self.largest_of_records.max(largest);
        self.largest_agreed = self.largest_agreed.max(largest.min(header.max_timestamp));
        while let Some(TimeIndexEntry { timestamp, relative_offset }) = self.cursor.head().map(TimeIndexEntry::decode) {
            let offset = self.base_offset.saturating_add(relative_offset.into());
            if offset > header.last_offset() {
                return;
            } else if offset < header.base_offset {
                self.cursor.fail(format!("the entry names offset {offset}, which no batch has"));
            } else if timestamp == header.max_timestamp || timestamp == self.largest_of_records {
                self.indexed = timestamp;
                self.cursor.advance();
            } else {
                let found = header.max_timestamp;
                self.cursor
                    .fail(format!("the entry gives offset {offset} the time {timestamp}, and its batch {found}"));
            }
        }
    }

    /// Checks that the index ends with the largest timestamp, as that of a sealed segment must: retention reads it there.
    pub(super) fn expect_complete(&mut self) {
        // An entry of time 0 at the base offset looks like padding.
        if self.cursor.is_sound() && self.cursor.head().is_none() && self.largest_agreed > self.indexed.max(0) {
            self.cursor.fail(format!("the index lacks the segment's largest time, {}", self.largest_agreed));
        }
    }
}

/// Checks the order of the entries of an index that has no segment.
pub(super) fn verify_alone(access: &Access, index: &LogFile, report: &mut Report) {
    fn walk<const BYTES: usize>(mut cursor: Cursor<'_, BYTES>, report: &mut Report) {
        cursor.skip_while(|_| true);
        cursor.finish(false, report);
    }
    match index.kind {
        FileKind::Segment(SegmentFile::OffsetIndex) => walk(OffsetCheck::open(access, Some(index)).cursor, report),
        FileKind::Segment(SegmentFile::TimeIndex) => walk(TimeCheck::open(access, Some(index)).cursor, report),
        _ => walk(aborts::open(access, Some(index)), report),
    }
}
