//! Decides whether an entry of the [`crate::stop_checkpoint`] describes the batches that a start has found.

use std::io;

use super::Loader;
use crate::log::state::State;
use crate::segment::SealedSegment;
use crate::segment::active::LastBatch;
use crate::segment::locate::Extent;
use crate::stop_checkpoint::StopEntry;

impl Loader<'_> {
    /// Voids and drops the entry unless it matches `segments`, which include the active one.
    pub(super) fn check_stop_entry(&mut self, segments: &[SealedSegment]) -> io::Result<()> {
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

    fn matches(&self, entry: &StopEntry, segments: &[SealedSegment]) -> io::Result<bool> {
        if entry.is_void() || entry.topic_id != self.how.topic_id || entry.end_offset() > self.recovery_point {
            return Ok(false);
        }
        let LastBatch { position, size, .. } = entry.last_batch;
        let holder = segments.iter().rfind(|segment| segment.base_offset() == entry.segment);
        let Some(holder) = holder.filter(|it| it.size >= position.saturating_add(size)) else { return Ok(false) };
        let file = holder.segment.data(&self.how.dir, &self.how.context, false)?;
        let header = Extent { file: &file, base_offset: entry.segment, size: holder.size }.header_at(position)?;
        Ok(header.is_some_and(|header| LastBatch::of(&header, position) == entry.last_batch))
    }
}
