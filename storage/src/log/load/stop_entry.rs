//! Decides whether an entry of the [`crate::stop_checkpoint`] describes the batches that a start has found.

use super::Loader;
use crate::access::Access;
use crate::log::SegmentLoadError;
use crate::log::state::State;
use crate::segment::SealedSegment;
use crate::segment::active::LastBatch;
use crate::segment::load::{check_crc, visit_batches};
use crate::segment::locate::Extent;
use crate::stop_checkpoint::StopEntry;

impl Loader<'_> {
    /// Voids and drops the entry unless it matches `segments`, which include the active one.
    pub(super) fn check_stop_entry(&mut self, segments: &[SealedSegment]) -> Result<(), SegmentLoadError> {
        if let Some(entry) = &self.stop_entry
            && !self.matches(entry, segments)?
        {
            entry.void();
            self.stop_entry = None;
        }
        Ok(())
    }

    /// Writes the snapshot of a folder that has lost its entry, before DeleteRecords can hide the replayed batches. The file
    /// is not synced, so it is written only where the next start would replay again without it.
    pub(super) fn replace_omitted_snapshot(&self, state: &mut State) {
        if (!state.epochs.has_file() || state.producers.latest_snapshot_offset().is_some())
            && let Err(error) = state.producers.take_snapshot(&state.dir)
        {
            tracing::warn!(partition = %self.how.topic_partition, %error, "cannot write a producer snapshot");
        }
    }

    /// Only intact batches can contradict an entry. A corrupt one needs it most, because a replay would go wrong.
    fn matches(&self, entry: &StopEntry, segments: &[SealedSegment]) -> Result<bool, SegmentLoadError> {
        if entry.is_void() || entry.topic_id != self.how.topic_id || entry.end_offset() > self.recovery_point {
            return Ok(false);
        }
        let last = entry.last_batch;
        let Some(holder) = segments.iter().rfind(|it| it.base_offset() == entry.segment) else { return Ok(false) };
        let file = holder.segment.data(&self.how.dir, &self.how.context, false)?;
        let header = Extent { file: &file, base_offset: entry.segment, size: holder.size, access: Access::MayWait }
            .header_at(last.position)?;
        let is_long_enough = holder.size >= last.position.saturating_add(last.size);
        if is_long_enough && header.is_some_and(|header| LastBatch::of(&header, last.position) == last) {
            return Ok(true);
        }
        let mut matches = false;
        visit_batches(&file, holder.size, entry.segment, &mut |file, scanned| {
            // The batch has another position once an operator has removed a corrupt range before it.
            matches |= LastBatch::of(&scanned.header, last.position) == last
                || (scanned.position == last.position && check_crc(file, scanned, &mut Vec::new())?.is_some());
            Ok(())
        })?;
        Ok(matches)
    }
}
