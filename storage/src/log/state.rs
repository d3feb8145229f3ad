//! The state that the log's mutex guards.

use std::path::Path;
use std::sync::Arc;

use weir_protocol::ids::Offset;

use super::admission::Verifications;
use super::flush::FlushProgress;
use super::sealed_segments::SealedSegments;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::producer_state::ProducerState;
use crate::segment::active::ActiveSegment;
use crate::segment::{SealedSegment, SegmentFile};
use crate::stop_checkpoint::StopEntry;

/// Segments, offsets, producers and leader epochs of a log.
#[derive(Debug)]
pub(super) struct State {
    pub(super) dir: Arc<Path>,
    /// The segments before the active one.
    pub(super) sealed: SealedSegments,
    pub(super) active: ActiveSegment,
    pub(super) log_start: Offset,
    pub(super) log_end: Offset,
    pub(super) high_watermark: Offset,
    pub(super) recovery_point: Offset,
    /// The offset below which the batches are fsynced. Their indexes are so only below the recovery point.
    pub(super) flushed_offset: Offset,
    /// No offset is missing from here on. Followers and links copy batches with gaps.
    pub(super) gaps_end: Offset,
    pub(super) producers: ProducerState,
    pub(super) epochs: LeaderEpochCache,
    /// The log's entry in the directory's stop checkpoint.
    pub(super) stop_entry: Option<Arc<StopEntry>>,
    pub(super) progress: FlushProgress,
    /// Bytes appended since the newest producer snapshot. A recovery has to walk them.
    pub(super) bytes_since_snapshot: u64,
    pub(super) verifications: Verifications,
    /// Counter of truncations. Results that were computed outside the lock before a truncation are invalid after it.
    pub(super) generation: u32,
    /// The log takes no more appends, and retention deletes nothing more.
    pub(super) closed: bool,
    /// The partition was deleted or moved away. Its folder may be removed at any moment, so it is not flushed.
    pub(super) abandoned: bool,
    /// Another program has removed the folder. Open files would still take records, and lose them at the next stop.
    pub(super) folder_gone: bool,
    /// The time at which an append last made sure that its file is not removed.
    pub(super) file_checked_ms: i64,
    /// Set if a truncation or a replacement of segments stopped half-way for lack of disk space, file handles or
    /// memory. The log is then read again before its next use.
    pub(super) torn: Option<Torn>,
}

/// Offsets from before a change of the segments that stopped half-way.
#[derive(Clone, Copy, Debug)]
pub(super) struct Torn {
    pub(super) log_start: Offset,
    pub(super) recovery_point: Offset,
    pub(super) now_ms: i64,
}

impl State {
    /// Total size of all segments' batches.
    pub(super) fn size_bytes(&self) -> u64 {
        self.sealed.size_bytes() + u64::from(self.active.size)
    }

    /// The last stable offset, where readers of committed data stop.
    pub(super) fn last_stable_offset(&self) -> Offset {
        match self.producers.first_unstable_offset() {
            Some(unstable) => unstable.max(self.log_start).min(self.high_watermark),
            None => self.high_watermark,
        }
    }

    /// Index in `sealed` of the segment that holds `offset`, or `sealed.len()` for the active segment. An offset below
    /// all segments belongs to the first one.
    pub(super) fn segment_index(&self, offset: Offset) -> usize {
        if offset >= self.active.base_offset() {
            return self.sealed.len();
        }
        self.sealed.partition_point(|sealed| sealed.base_offset() <= offset).saturating_sub(1)
    }

    /// The base offset of the segment at this index.
    pub(super) fn base_offset_at(&self, index: usize) -> Offset {
        self.sealed.get(index).map_or(self.active.base_offset(), SealedSegment::base_offset)
    }

    /// The end offset of the segment at this index: the base offset of the next one, or the log end.
    pub(super) fn end_offset_at(&self, index: usize) -> Offset {
        if index >= self.sealed.len() { self.log_end } else { self.base_offset_at(index + 1) }
    }

    /// Notes that the folder was renamed. Open file handles stay valid.
    pub(super) fn move_to(&mut self, folder: &Path) {
        self.dir = Arc::from(folder);
        let base_offset = self.active.base_offset();
        if let Some(index) = &mut self.active.transaction_index {
            index.set_path(SegmentFile::TransactionIndex.path(folder, base_offset));
        }
    }
}
