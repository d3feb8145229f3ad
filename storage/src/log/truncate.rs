//! Removes records from the end of the log (Kafka's `truncateTo`, `truncateFullyAndStartAt`).
//!
//! Truncates at a batch boundary: a batch that holds the offset is removed whole, so the log may end below the offset.
//! If compaction has removed other records because of those that are cut off, the log starts over: its leader still has
//! them. Only a leader that lacks committed records causes this, after an unclean election.
//!
//! Everything that was derived from the removed batches goes back with them: index entries, epochs, producers, the
//! recovery point, the high watermark. Holds the mutex throughout, because truncations are rare and nothing may be
//! appended or read meanwhile.
//!
//! A truncation may stop half-way for lack of disk space, file handles or memory. It then leaves the folder as a crash
//! would, and the log is read again before its next use.
//!
//! The log does not decide where to truncate. A follower passes the offset at which its leader epochs diverge from its
//! leader's (KIP-101). A cleanly elected leader has every committed record, so the records beyond that offset were
//! never acknowledged with `acks=all`. Segments are deleted from the end, so a crash leaves a prefix of the old log,
//! which the follower truncates again.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use parking_lot::MutexGuard;
use weir_protocol::ids::Offset;

use super::load::{DeletedFiles, load_state};
use super::state::{State, Torn};
use super::{AppendError, Log, LogLoad, Shutdown, StorageError};
use crate::absent::if_there;
use crate::access::Access;
use crate::checkpoint::Durability;
use crate::config::LogConfig;
use crate::offset_index::Surroundings;
use crate::segment::active::ActiveSegment;
use crate::segment::load::{self, SegmentLoad, SegmentLoadError};
use crate::segment::locate::Extent;
use crate::segment::scan::ScanError;
use crate::segment::{SealedSegment, Segment, SegmentFile, cut_data_file, settle_deletions};
use crate::transaction_index::TransactionIndex;

impl Log {
    /// Removes the records at and above `offset`. Returns the new log end, which is below `offset` if `offset` lies
    /// within a batch, and is the log start if the log was compacted beyond `offset`. Removes no record if the log ends
    /// at or below `offset`; a leader epoch that begins at the log end is removed in any case.
    ///
    /// If the recovery point moved back, the caller writes the directory's checkpoint before it appends again
    /// ([`Log::owes_checkpoint`]). A checkpoint that stays above the log end would make a later crash look like the
    /// loss of fsynced records, and the log would refuse to open.
    pub fn truncate_to(&self, offset: Offset, now_ms: i64) -> Result<Offset, StorageError> {
        let config = self.config();
        let _segments = self.lock_segments()?;
        let mut state = self.lock_answering()?;
        self.check_online()?;
        let _change = self.context.changing();
        if offset >= state.log_end {
            // A leader notes its epoch when it is elected. If it was deposed before its first record, no other replica
            // knows that epoch, and there is no record of it to remove.
            let log_end = state.log_end;
            state.epochs.truncate_from_end(log_end);
            self.publish_checked(&state);
            return Ok(log_end);
        }
        self.tell_of_truncation(state.log_end, offset);
        if offset < self.compacted_to() {
            let start = offset.min(state.log_start);
            tracing::warn!(partition = %self.topic_partition, %start, "compaction has removed older values of what is truncated: the replica is copied again");
            self.start_over(&mut state, start, &config, now_ms)?;
            return Ok(start);
        }
        // A snapshot at the first offset holds producers whose batches are elsewhere, as in a bucket.
        let first = state.base_offset_at(0);
        if offset < first || (offset == first && !state.producers.snapshot_offsets().contains(&first)) {
            self.start_over(&mut state, offset, &config, now_ms)?;
            return Ok(state.log_end);
        }
        if state.stop_entry.as_ref().is_some_and(|entry| offset < entry.end_offset()) {
            self.write_omitted_epochs(&mut state)?;
        }
        state.generation = state.generation.wrapping_add(1);
        let before = Torn::of(&state, now_ms);
        let outcome = self.cut(&mut state, offset, &config, now_ms);
        self.publish_checked(&state);
        outcome.map_err(|error| self.fail_truncation(&mut state, before, into_io(error)))?;
        Ok(state.log_end)
    }

    /// Logs the truncation. Followers remove uncommitted records whenever a leader fails, so only the loss of committed
    /// ones is a warning.
    fn tell_of_truncation(&self, log_end: Offset, offset: Offset) {
        let (partition, high_watermark) = (&self.topic_partition, self.high_watermark());
        if offset.max(self.log_start_offset()) < high_watermark {
            tracing::warn!(%partition, %log_end, %offset, %high_watermark, "truncating log below what was committed");
        } else {
            tracing::debug!(%partition, %log_end, %offset, "truncating log: none of these records was committed");
        }
    }

    /// Removes every record; the next one gets `offset`.
    pub fn truncate_fully_and_start_at(&self, offset: Offset, now_ms: i64) -> Result<(), StorageError> {
        let config = self.config();
        let _segments = self.lock_segments()?;
        let mut state = self.lock_answering()?;
        self.check_online()?;
        let _change = self.context.changing();
        tracing::info!(partition = %self.topic_partition, log_end = %state.log_end, %offset, "truncating log fully");
        self.start_over(&mut state, offset, &config, now_ms)
    }

    /// The offset at which this log must start over to accept the append that it `refused`; `None` if no offset helps.
    /// A leader sends a batch whole, even if its log start lies in the middle of the batch. An empty log that starts at
    /// that log start must then start at the batch's first offset instead (Kafka's `UnexpectedAppendOffsetException`).
    pub fn start_that_takes(&self, refused: &AppendError) -> Option<Offset> {
        match refused {
            AppendError::OffsetsOutOfOrder { first, last, log_end } => {
                let is_empty = self.log_start_offset() == *log_end && self.log_end_offset() == *log_end;
                (is_empty && first < log_end && log_end <= last).then_some(*first)
            }
            _ => None,
        }
    }

    /// Notes after a shortage that memory and disk differ, so that the log is read again before its next use.
    fn fail_truncation(&self, state: &mut State, before: Torn, error: io::Error) -> StorageError {
        let failed = self.fail("truncation", error);
        if !matches!(failed, StorageError::Io { .. }) {
            state.torn = Some(before);
        }
        failed
    }

    /// Reads the folder again if a truncation or a replacement stopped half-way.
    #[inline]
    pub(super) fn mend(&self, state: &mut MutexGuard<'_, State>) -> Result<(), StorageError> {
        match state.torn {
            None => Ok(()),
            Some(torn) => self.read_again(state, torn),
        }
    }

    #[cold]
    fn read_again(&self, state: &mut MutexGuard<'_, State>, torn: Torn) -> Result<(), StorageError> {
        state.sealed.iter().for_each(|sealed| sealed.segment.close());
        state.active.segment.close();
        // The load completes or reverts a replacement of segments that stopped half-way.
        self.replacements.fetch_add(1, Ordering::AcqRel);
        let how = LogLoad {
            dir: state.dir.to_path_buf(),
            topic_partition: self.topic_partition.clone(),
            topic_id: self.topic_id,
            context: Arc::clone(&self.context),
            config: self.config(),
            recovery_point: Some(torn.recovery_point),
            log_start: torn.log_start,
            shutdown: Shutdown::SameBoot,
            producer_id_expiration_ms: self.producer_id_expiration_ms.load(Ordering::Relaxed),
            now_ms: torn.now_ms,
        };
        let loaded = load_state(&how, state.stop_entry.clone(), &|| DeletedFiles::Remove);
        let loaded = loaded.map_err(|error| self.fail("reading a log again", error.into()))?;
        let (high_watermark, generation) = (state.high_watermark, state.generation.wrapping_add(1));
        **state = State {
            generation,
            flushed_offset: state.flushed_offset.clamp(loaded.recovery_point, loaded.log_end),
            closed: state.closed,
            abandoned: state.abandoned,
            folder_gone: state.folder_gone,
            ..loaded
        };
        self.cut_cleaned_mark(state.log_end, high_watermark);
        state.high_watermark = high_watermark.clamp(state.log_start, state.log_end);
        let high_watermark = state.high_watermark;
        state.producers.on_high_watermark_updated(high_watermark);
        self.publish_checked(state);
        // A truncation may have stopped after it removed the old files and before it created the new one, whose name
        // preserves the log end over a restart.
        if let Err(error) = self.make_active_file(state) {
            state.torn = Some(torn);
            return Err(error);
        }
        tracing::warn!(partition = %self.topic_partition, log_end = %state.log_end, "read a log again after a change of its segments that was interrupted");
        Ok(())
    }

    fn start_over(
        &self,
        state: &mut MutexGuard<'_, State>,
        offset: Offset,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<(), StorageError> {
        let before = Torn::of(state, now_ms);
        state.generation = state.generation.wrapping_add(1);
        self.cut_cleaned_mark(offset, state.high_watermark);
        state.void_stop_entry_from(Offset(0));
        let dir = Arc::clone(&state.dir);
        let mut gone = state.sealed.edit(std::mem::take);
        gone.push(state.active.seal());
        state.active = ActiveSegment::new(offset, now_ms);
        state.log_start = offset;
        state.log_end = offset;
        state.high_watermark = offset;
        state.recovery_point = offset;
        state.flushed_offset = offset;
        state.gaps_end = Offset(0);
        state.progress = Default::default();
        state.bytes_since_snapshot = 0;
        state.epochs.clear();
        let snapshots = state.producers.truncate_fully_and_start_at(&dir, offset);
        self.publish_checked(state);
        let restarted = self.replace_files(state, &gone, &dir, config).and(snapshots);
        restarted.map_err(|error| self.fail_truncation(state, before, error))
    }

    /// Deletes the files of a log that starts over, and creates its first segment.
    fn replace_files(
        &self,
        state: &mut State,
        gone: &[SealedSegment],
        dir: &Path,
        config: &LogConfig,
    ) -> io::Result<()> {
        // Starts at the end, so that a crash leaves the beginning of the old log, which is then truncated again.
        gone.iter().rev().try_for_each(|segment| self.delete_files(segment, dir, config))?;
        state.epochs.write_if_dirty(dir, Durability::OwnFsync)?;
        // The name of the empty file preserves the offset over a restart.
        Ok(self.make_active_file(state)?)
    }

    /// Truncates the segment that holds `offset`, which becomes the active one, and deletes the segments after it.
    fn cut(
        &self,
        state: &mut MutexGuard<'_, State>,
        offset: Offset,
        config: &LogConfig,
        now_ms: i64,
    ) -> Result<(), SegmentLoadError> {
        let dir = Arc::clone(&state.dir);
        debug_assert_ne!(state.generation, self.generation(), "readers would miss a truncation");
        // The reload below would lose index entries that are only in memory.
        state.active.write_indexes(&dir)?;
        state.active.write_transactions()?;
        let at = state.segment_index(offset);
        let segment = if at == state.sealed.len() {
            state.active.segment.clone()
        } else {
            let mut later = state.sealed.edit(|segments| segments.split_off(at + 1));
            later.push(state.active.seal());
            // Starts at the end, so that a crash leaves no gap.
            for segment in later.iter().rev() {
                self.delete_files(segment, &dir, config).map_err(io::Error::from)?;
            }
            settle_deletions(&dir, &self.context)?;
            // Earlier reads of it are invalid, so it counts as another segment from now on.
            state.sealed.edit(Vec::pop).expect("the segment at this place").segment.with_suffix("")
        };
        let file = segment.data(&dir, &self.context, false)?;
        let size = load::data_size(&file, segment.base_offset)?;
        let extent = Extent { file: &file, base_offset: segment.base_offset, size, access: Access::MayWait };
        let position = match extent.locate(self.file_surroundings(&segment, &dir, offset, state)?, offset) {
            Ok(found) => found.map_or(size, |found| found.position),
            Err(ScanError::Io(error)) => return Err(error.into()),
            Err(ScanError::Torn { position } | ScanError::Corrupt { position, .. }) => position,
        };
        cut_data_file(&file, position, &self.context)?;
        let how = SegmentLoad {
            recovery_point: Offset(0),
            visit_from: Offset(i64::MAX),
            check_tail: false,
            trusted: false,
            doubt_indexes: false,
            has_indexes: true,
            index_interval_bytes: config.index_interval_bytes,
            now_ms,
        };
        let loaded = load::load(segment, &dir, &self.context, &how, &mut |_, _| Ok(()))?;
        state.active = loaded.active;
        self.follow_truncation(state, loaded.next_offset, now_ms)
    }

    fn file_surroundings(
        &self,
        segment: &Segment,
        dir: &std::path::Path,
        offset: Offset,
        state: &State,
    ) -> io::Result<Surroundings> {
        let Some(file) = if_there(segment.offset_index(dir, &self.context))? else {
            return Ok(Surroundings::default());
        };
        let len = crate::offset_index::entries_in_file(&file)?;
        crate::offset_index::lookup_in_file(&file, Access::MayWait, len, segment.base_offset, state.log_end, offset)
    }

    /// Brings all other state back to the new log end.
    fn follow_truncation(
        &self,
        state: &mut MutexGuard<'_, State>,
        log_end: Offset,
        now_ms: i64,
    ) -> Result<(), SegmentLoadError> {
        self.cut_cleaned_mark(log_end, state.high_watermark);
        state.void_stop_entry_from(log_end);
        state.log_end = log_end;
        state.log_start = state.log_start.min(log_end);
        state.high_watermark = state.high_watermark.min(log_end);
        state.recovery_point = state.recovery_point.min(log_end);
        state.flushed_offset = state.flushed_offset.min(log_end);
        state.gaps_end = state.gaps_end.min(log_end);
        if state.recovery_point == log_end {
            state.progress = Default::default();
        } else if state.flushed_offset == log_end {
            state.progress.flushed_bytes = state.progress.appended_bytes;
        }
        state.epochs.truncate_from_end(log_end);
        let dir = Arc::clone(&state.dir);
        let base_offset = state.active.base_offset();
        let transactions = SegmentFile::TransactionIndex.path(&dir, base_offset);
        if transactions.exists() {
            let index = TransactionIndex::open(transactions, base_offset, log_end)?;
            state.active.transaction_index = (!index.is_empty()).then(|| Box::new(index));
        }
        self.reload_producers(state, now_ms)?;
        debug_assert_eq!(
            state.producers.end_offset(),
            log_end,
            "the producers describe other batches than the log has"
        );
        debug_assert!(
            state.producers.latest_snapshot_offset() <= Some(log_end),
            "a snapshot describes truncated batches"
        );
        // The reloaded producers do not know the high watermark, which may not move again soon.
        let high_watermark = state.high_watermark;
        state.producers.on_high_watermark_updated(high_watermark);
        Ok(())
    }
}

impl Torn {
    pub(super) fn of(state: &State, now_ms: i64) -> Self {
        Self { log_start: state.log_start, recovery_point: state.recovery_point, now_ms }
    }
}

fn into_io(error: SegmentLoadError) -> io::Error {
    match error {
        SegmentLoadError::Io(error) => error,
        other => io::Error::new(io::ErrorKind::InvalidData, other),
    }
}
