//! The active segment, to which batches are appended.
//!
//! Owns the state that changes with each batch: the size, the newest entries of both indexes, the largest timestamp,
//! the time to roll, and the positions of the newest batches. With those, a reader at the end of the log is served
//! without a look at any file. The first append creates the data file. The rules of index entries and rolling are
//! Kafka's (`LogSegment.append`, `shouldRoll`). Never validates batches and never fsyncs them.

use std::io;
use std::num::Wrapping;
use std::path::Path;

use weir_protocol::ids::Offset;
use weir_protocol::records::batch::BatchHeader;

use super::{SealedSegment, Segment, SegmentFile};
use crate::config::LogConfig;
use crate::context::StorageContext;
use crate::faults::{self, Operation};
use crate::offset_index::{OffsetIndex, OffsetIndexEntry};
use crate::time_index::{TimeIndex, TimeIndexEntry, TimestampOffset};
use crate::transaction_index::TransactionIndex;

/// Number of the newest batches whose positions are kept in memory.
const RECENT_BATCHES: usize = 8;

/// Position and size of one of the newest batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct RecentBatch {
    pub(crate) base_offset: i64,
    pub(crate) position: u32,
    pub(crate) size: u32,
}

/// A ring buffer of the newest batches.
#[derive(Debug, Default)]
struct RecentBatches {
    ring: [RecentBatch; RECENT_BATCHES],
    count: u32,
}

impl RecentBatches {
    fn push(&mut self, batch: RecentBatch) {
        self.ring[self.count as usize % RECENT_BATCHES] = batch;
        // Wraps after 2^32 batches, at a multiple of the ring's length. The ring then counts as empty, which is safe.
        self.count = self.count.wrapping_add(1);
    }

    /// The batch that begins at exactly `offset`. Searches the newest first, because readers mostly ask for those.
    fn beginning_at(&self, offset: Offset) -> Option<RecentBatch> {
        let kept = (self.count as usize).min(RECENT_BATCHES);
        (1..=kept)
            .map(|back| self.ring[(self.count as usize - back) % RECENT_BATCHES])
            .find(|batch| batch.base_offset == offset.0)
    }
}

/// Identifies the last batch of a segment. Its leader epoch and producer are left out, so that a corrupt one is overruled
/// by the stop checkpoint. Its CRC is left out because it would tell of encrypted records.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LastBatch {
    pub(crate) position: u32,
    pub(crate) size: u32,
    pub(crate) end_offset: Offset,
    pub(crate) max_timestamp: i64,
}

impl LastBatch {
    pub(crate) fn of(header: &BatchHeader, position: u32) -> Self {
        let end_offset = Offset(header.next_offset());
        Self { position, size: header.size_bytes() as u32, end_offset, max_timestamp: header.max_timestamp }
    }
}

/// The active segment.
#[derive(Debug)]
pub(crate) struct ActiveSegment {
    pub(crate) segment: Segment,
    pub(crate) size: u32,
    /// The size for which an earlier clean stop has completed the index files.
    pub(crate) completed_size: u32,
    pub(crate) last_batch: Option<LastBatch>,
    pub(crate) offset_index: OffsetIndex,
    pub(crate) time_index: TimeIndex,
    /// The largest timestamp so far; -1 with the base offset while no record has a timestamp.
    pub(crate) largest_timestamp: TimestampOffset,
    /// The max timestamp of the first batch, from which rolling by time counts; -1 if there is none.
    rolling_timestamp: i64,
    bytes_since_index_entry: u32,
    /// The time at which the first batch was appended. After a start, the file's creation stands for it.
    pub(crate) begun_ms: i64,
    recent: RecentBatches,
    pub(crate) transaction_index: Option<Box<TransactionIndex>>,
    /// Whether the folder has been fsynced since the data file was created in it.
    pub(crate) folder_synced: bool,
    /// Whether this process has drawn the segment's salt, and its key has covered nothing beyond `size`.
    pub(crate) has_fresh_key: bool,
    /// Counts the writes to the index files, and wraps around.
    pub(crate) index_writes: Wrapping<u32>,
    /// That count when their last fsync began.
    pub(crate) synced_index_writes: Wrapping<u32>,
}

impl ActiveSegment {
    /// An empty segment; nothing is on disk yet.
    pub(crate) fn new(base_offset: Offset, now_ms: i64) -> Self {
        Self {
            segment: Segment::new(base_offset),
            size: 0,
            completed_size: 0,
            last_batch: None,
            offset_index: OffsetIndex::new(base_offset),
            time_index: TimeIndex::new(base_offset),
            largest_timestamp: TimestampOffset { timestamp: -1, offset: base_offset },
            rolling_timestamp: -1,
            bytes_since_index_entry: 0,
            begun_ms: now_ms,
            recent: RecentBatches::default(),
            transaction_index: None,
            folder_synced: false,
            has_fresh_key: false,
            index_writes: Wrapping(0),
            synced_index_writes: Wrapping(0),
        }
    }

    pub(crate) fn base_offset(&self) -> Offset {
        self.segment.base_offset
    }

    /// Takes in a batch that was written at the end of the file.
    #[inline]
    pub(crate) fn take_in(&mut self, header: &BatchHeader, index_interval_bytes: u32) {
        debug_assert!(self.last_batch.is_none_or(|last| last.position + last.size == self.size), "a gap in the file");
        debug_assert!(self.last_batch.is_none_or(|last| last.end_offset.0 <= header.base_offset), "an offset repeats");
        debug_assert!(i32::try_from(self.size as usize + header.size_bytes()).is_ok(), "a position exceeds 31 bits");
        self.recent.push(RecentBatch {
            base_offset: header.base_offset,
            position: self.size,
            size: header.size_bytes() as u32,
        });
        self.last_batch = Some(LastBatch::of(header, self.size));
        self.index(header, self.size, index_interval_bytes);
        self.size += header.size_bytes() as u32;
    }

    /// Notes a timestamp if it is the largest so far.
    fn raise_largest_timestamp(&mut self, found: TimestampOffset) {
        if found.timestamp > self.largest_timestamp.timestamp {
            self.largest_timestamp = found;
        }
    }

    /// Updates timestamps and indexes for the batch at `position`, in Kafka's order.
    pub(super) fn index(&mut self, header: &BatchHeader, position: u32, index_interval_bytes: u32) {
        let last_offset = Offset(header.last_offset());
        if header.records_count > 0 {
            // The header of a batch that compaction has emptied may keep the time of a record that is gone.
            self.raise_largest_timestamp(TimestampOffset { timestamp: header.max_timestamp, offset: last_offset });
        }
        if position == 0 {
            self.rolling_timestamp = header.max_timestamp;
        }
        // A reader finds batches without records in a row by their entries.
        let is_empty = header.records_count == 0 && position > 0;
        if self.bytes_since_index_entry > index_interval_bytes || is_empty {
            self.offset_index.append(last_offset, position);
            self.time_index.maybe_append(self.largest_timestamp);
            self.bytes_since_index_entry = 0;
        }
        self.bytes_since_index_entry = self.bytes_since_index_entry.saturating_add(header.size_bytes() as u32);
    }

    /// Resumes the index interval at this batch, which the last index entry names.
    pub(super) fn resume_index_at(&mut self, header: &BatchHeader) {
        self.bytes_since_index_entry = header.size_bytes() as u32;
    }

    /// Sets the time from which rolling by time counts: the max timestamp of the first batch on disk.
    pub(super) fn set_rolling_timestamp(&mut self, first_max_timestamp: i64) {
        self.rolling_timestamp = first_max_timestamp;
    }

    /// The max timestamp of the first batch; -1 if there is none.
    pub(crate) fn first_timestamp(&self) -> i64 {
        self.rolling_timestamp
    }

    /// The batch that begins at exactly `offset`, if it is one of the newest.
    pub(crate) fn recent_batch(&self, offset: Offset) -> Option<RecentBatch> {
        self.recent.beginning_at(offset)
    }

    /// Whether to roll before an append of `bytes` that ends at `last_offset` and has `max_timestamp` (`RollParams`).
    /// `jitter_ms` is subtracted from `segment.ms`.
    pub(crate) fn should_roll(
        &self,
        bytes: u32,
        last_offset: Offset,
        max_timestamp: i64,
        now_ms: i64,
        jitter_ms: i64,
        config: &LogConfig,
    ) -> bool {
        if self.size == 0 {
            return last_offset - self.base_offset() > i64::from(i32::MAX);
        }
        // Timestamps may stand still, as seconds in place of milliseconds nearly do. The segment must still age and expire.
        let mut waited = now_ms.saturating_sub(self.begun_ms);
        if max_timestamp >= 0 && self.rolling_timestamp >= 0 {
            waited = waited.max(max_timestamp.saturating_sub(self.rolling_timestamp));
        }
        let segment_bytes = config.segment_bytes.min(i32::MAX as u32);
        self.size > segment_bytes.saturating_sub(bytes)
            || waited > config.segment_ms.saturating_sub(jitter_ms)
            || self.offset_index.tail.len() >= config.segment_index_bytes / OffsetIndexEntry::BYTES as u32
            || self.time_index.tail.len() + 1 >= config.segment_index_bytes / TimeIndexEntry::BYTES as u32
            || last_offset - self.base_offset() > i64::from(i32::MAX)
    }

    /// Writes index entries out once many of them wait in memory, and aborted transactions that could not be written
    /// before.
    pub(crate) fn maybe_spill(&mut self, dir: &Path) -> io::Result<()> {
        self.write_transactions()?;
        if self.offset_index.tail.wants_spill() || self.time_index.tail.wants_spill() {
            self.write_indexes(dir)?;
            self.offset_index.tail.trim();
            self.time_index.tail.trim();
        }
        Ok(())
    }

    /// Writes every index entry that the files lack. A segment without batches has no files.
    pub(crate) fn write_indexes(&mut self, dir: &Path) -> io::Result<()> {
        // The time index goes first: a load takes it for complete up to the last entry of the offset index.
        if self.time_index.tail.is_dirty() {
            self.time_index.tail.write_out(&self.segment.open_index(dir, SegmentFile::TimeIndex)?)?;
            self.index_writes += 1;
        }
        if self.offset_index.tail.is_dirty() {
            self.offset_index.tail.write_out(&self.segment.open_index(dir, SegmentFile::OffsetIndex)?)?;
            self.index_writes += 1;
        }
        Ok(())
    }

    /// Whether the files lack entries of batches below `offset`. The offset index answers for both: an entry of the time
    /// index is only added together with one of the offset index.
    pub(crate) fn lacks_index_below(&self, offset: Offset) -> bool {
        let relative = offset - self.base_offset();
        let first = self.offset_index.tail.unwritten().first();
        first.is_some_and(|entry| i64::from(OffsetIndexEntry::decode(*entry).relative_offset) < relative)
    }

    /// Makes the offset and time index files and their names durable.
    pub(crate) fn sync_indexes(&mut self, dir: &Path) -> io::Result<()> {
        debug_assert!(!self.offset_index.tail.is_dirty(), "an fsync would miss entries that are only in memory");
        for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex] {
            let file = self.segment.open_index(dir, kind)?;
            faults::meet(Operation::Sync)?;
            file.sync_data()?;
        }
        crate::checkpoint::sync_dir(dir)?;
        self.synced_index_writes = self.index_writes;
        Ok(())
    }

    /// Adds the last entry of the time index and writes both, as Kafka does when a segment is rolled or closed.
    pub(crate) fn complete_indexes(&mut self, dir: &Path) -> io::Result<()> {
        if self.size == 0 {
            return Ok(());
        }
        self.time_index.maybe_append(self.largest_timestamp);
        self.write_indexes(dir)?;
        self.write_transactions()?;
        for (kind, len) in [
            (SegmentFile::OffsetIndex, self.offset_index.tail.len() as u64 * OffsetIndexEntry::BYTES as u64),
            (SegmentFile::TimeIndex, self.time_index.tail.len() as u64 * TimeIndexEntry::BYTES as u64),
        ] {
            // Kafka takes a missing index for the sign of a crash. Bytes beyond the entries (from Kafka's
            // preallocation, or from a log that was longer) must not be read as entries.
            let file = self.segment.open_index(dir, kind)?;
            if file.metadata()?.len() != len {
                file.set_len(len)?;
            }
        }
        Ok(())
    }

    /// This segment as a sealed one, for when another segment becomes the active one.
    pub(crate) fn seal(&self) -> SealedSegment {
        SealedSegment {
            segment: self.segment.clone(),
            size: self.size,
            largest_timestamp: (self.largest_timestamp.timestamp >= 0).then_some(self.largest_timestamp),
            has_transaction_index: self.transaction_index.as_ref().is_some_and(|index| !index.is_empty()),
            synced: false,
        }
    }

    /// The transaction index, created in memory on first use. If it has a file, the load has opened it already.
    pub(crate) fn transaction_index(&mut self, dir: &Path) -> &mut TransactionIndex {
        let path = || self.segment.path(dir, SegmentFile::TransactionIndex);
        self.transaction_index.get_or_insert_with(|| Box::new(TransactionIndex::absent(path())))
    }

    /// Whether the transaction index has entries that its file lacks.
    pub(crate) fn has_unwritten_aborts(&self) -> bool {
        self.transaction_index.as_ref().is_some_and(|index| index.is_dirty())
    }

    /// Writes the aborted transactions that the file lacks. This must happen before a snapshot of the producers: a
    /// recovery replays only the batches after the snapshot, and would miss them.
    pub(crate) fn write_transactions(&mut self) -> io::Result<()> {
        if let Some(index) = self.transaction_index.as_mut().filter(|index| index.is_dirty()) {
            index.write_out()?;
            self.index_writes += 1;
        }
        Ok(())
    }

    /// Reserves the disk space of a whole segment without changing the length of the file, where the disk can do that.
    pub(crate) fn preallocate(&self, dir: &Path, context: &StorageContext, bytes: u32) -> io::Result<()> {
        let file = self.segment.data(dir, context, true)?;
        faults::meet(Operation::Write)?;
        file.preallocate(u64::from(bytes))
    }
}
