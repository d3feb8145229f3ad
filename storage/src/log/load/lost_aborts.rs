//! Rebuilds transaction indexes that were deleted, as Kafka's `LogLoader.recoverSegment` does.
//!
//! A segment without aborted transactions has no such index, so its absence proves nothing. It counts as lost if the offset
//! index is missing too: operators delete `*index` to have all indexes made again.
//!
//! The batches are replayed into producers of their own. Those of the log come from its newest snapshot, and know more than
//! cleaned batches tell.

use std::path::Path;

use super::{Found, Loader, Shutdown};
use crate::checkpoint;
use crate::leader_epoch_cache::LeaderEpochCache;
use crate::log::LoadError;
use crate::log::replay::Replay;
use crate::producer_state::ProducerState;
use crate::segment::load::visit_batches;
use crate::segment::{SealedSegment, SegmentFile};
use crate::transaction_index::AbortedTransaction;

impl Loader<'_> {
    /// Must run before offset indexes are made, so that a crash in between leaves the sign. The last of `segments` is the
    /// active one.
    pub(super) fn restore_transaction_indexes(
        &self,
        dir: &Path,
        found: &Found,
        segments: &mut [SealedSegment],
    ) -> Result<(), LoadError> {
        let Some(active_base) = segments.last().map(SealedSegment::base_offset) else { return Ok(()) };
        // The active segment gets its offset index late. Unless a snapshot lies in it, the start replays it anyway.
        let in_entry = self.stop_entry.as_ref().map(|entry| entry.end_offset());
        let is_active_replayed = self.how.shutdown != Shutdown::Clean
            && found.snapshots.iter().chain(&in_entry).all(|it| *it <= active_base);
        let is_lost = |segment: &SealedSegment| {
            let kinds = found.segments.get(&segment.base_offset()).copied().unwrap_or_default();
            let is_replayed = is_active_replayed && segment.base_offset() == active_base;
            segment.size > 0 && kinds.may_have_lost_aborts() && !is_replayed
        };
        let (Some(first), Some(last)) = (segments.iter().position(is_lost), segments.iter().rposition(is_lost)) else {
            return Ok(());
        };
        let (start, end) = (segments[0].base_offset(), segments[first].base_offset());
        let snapshots = found.snapshots.iter().copied().filter(|offset| (start..=end).contains(offset));
        let mut producers = ProducerState::new(start + -1, snapshots.collect());
        producers.truncate_and_reload(dir, start + -1, end)?;
        let from = producers.end_offset().max(start);
        let mut epochs = LeaderEpochCache::default();
        let mut replay = Replay::new(&mut producers, &mut epochs, &self.how.config);
        let replayed = segments.partition_point(|segment| segment.base_offset() <= from) - 1;
        for segment in &mut segments[replayed..=last] {
            let file = segment.segment.data(dir, &self.how.context, false)?;
            visit_batches(&file, segment.size, from, &mut |file, scanned| replay.take_in(file, scanned))?;
            let aborted = std::mem::take(&mut replay.aborted);
            if is_lost(segment) && !aborted.is_empty() {
                tracing::warn!(partition = %self.how.topic_partition, segment = %segment.base_offset(), "rebuilding the transaction index");
                let entries: Vec<u8> = aborted.iter().flat_map(AbortedTransaction::encode).collect();
                checkpoint::write_atomically(&segment.segment.path(dir, SegmentFile::TransactionIndex), &entries)?;
                segment.has_transaction_index = true;
            }
        }
        Ok(())
    }
}
