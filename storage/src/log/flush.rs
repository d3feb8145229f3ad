//! Makes appended records durable.
//!
//! The mutex is held to collect the files to sync, and later to note that they are durable. Segments, indexes and
//! producer snapshots are fsynced without it, so appends, deletions and truncations go on meanwhile. Only the leader
//! epoch checkpoint, if it has changed, is written and fsynced with the mutex held. A file that was deleted meanwhile
//! needs no fsync. After a truncation or a rename the flush begins another round.
//!
//! An acknowledgement needs only the batches and the name of their file (`Depth::Records`): one fsync. A start
//! rebuilds indexes, producers and leader epochs from the batches beyond the recovery point, which only a complete flush
//! ([`Log::flush`]) moves.
//!
//! Order: first the leader epochs that a recovery needs, then the batches, then the recovery point moves. A failed
//! fsync takes the directory offline and is never repeated, because the kernel may have dropped the pages. If no file
//! handle is free, no fsync was tried: the flush fails, and can be repeated.

use std::fs::File;
use std::io;
use std::num::Wrapping;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use weir_protocol::ids::Offset;

use super::state::State;
use super::{Log, StorageError};
use crate::absent::if_there;
use crate::checkpoint::Durability;
use crate::faults::{self, Operation};
use crate::producer_state::snapshot_file_name;
use crate::segment::{Segment, SegmentFile};
use crate::shortage::Shortage;

/// Number of appended bytes after which a flush takes another snapshot of the producers. This bounds the part of the
/// log that a recovery walks, whatever the size of a segment.
const SNAPSHOT_EVERY_BYTES: u64 = 64 << 20;

/// The files that a flush makes durable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Depth {
    /// The batches. The flushed offset moves.
    Records,
    /// The batches and all that is derived from them. The recovery point moves too.
    Complete,
}

/// Running totals of a log's bytes. Flushes may overlap, so each notes the total that it has reached.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct FlushProgress {
    pub(super) appended_bytes: u64,
    /// The bytes below the flushed offset.
    pub(super) flushed_bytes: u64,
    /// The bytes below the recovery point.
    completed_bytes: u64,
}

impl FlushProgress {
    pub(super) fn unflushed_bytes(&self) -> u64 {
        self.appended_bytes - self.flushed_bytes
    }
}

/// A log that is durable once its file system has been synced; see [`Log::begin_flush`].
#[derive(Debug)]
pub struct PendingFlush(Round);

/// The files that one round of a flush syncs, and the state that is durable afterwards.
#[derive(Debug)]
pub(super) struct Round {
    depth: Depth,
    dir: Arc<Path>,
    generation: u32,
    log_end: Offset,
    segments: Vec<(Segment, bool)>,
    /// Producer snapshots that may not be durable yet.
    snapshots: Vec<Offset>,
    sync_folder: bool,
    sync_indexes: bool,
    /// The writes to the active segment's indexes so far. Later ones need another round.
    index_writes: Wrapping<u32>,
    appended_bytes: u64,
}

impl Round {
    /// The round that syncs the batches of the active segment, and the name of their file if that is new.
    fn of_records(state: &State, durability: Durability) -> Self {
        debug_assert!(state.active.base_offset() <= state.flushed_offset, "a flush skips a sealed segment");
        Self {
            depth: Depth::Records,
            dir: Arc::clone(&state.dir),
            generation: state.generation,
            log_end: state.log_end,
            segments: vec![(state.active.segment.clone(), false)],
            snapshots: Vec::new(),
            sync_folder: durability == Durability::FileSystemSync || !state.active.folder_synced,
            sync_indexes: false,
            index_writes: state.active.index_writes,
            appended_bytes: state.progress.appended_bytes,
        }
    }
}

/// Reason why a flush does not find a segment's file.
enum Missing {
    /// Retention or a truncation has deleted the segment.
    Deleted,
    /// The folder was renamed. The next round finds the file under the new name, or finds that the partition was deleted
    /// or moved away.
    Moved,
    /// The log needs the file, but another program has removed it.
    Lost,
}

impl Log {
    /// Makes the records below `up_to` durable, and with them all others that were appended before the call. Returns
    /// the recovery point, which is below `up_to` only if the log ends there.
    pub fn flush(&self, up_to: Offset) -> Result<Offset, StorageError> {
        self.flush_to_depth(up_to, Depth::Complete)?;
        Ok(self.recovery_point())
    }

    /// Like [`Self::flush`]. With [`Depth::Records`], the indexes and the recovery point usually stay behind.
    pub(crate) fn flush_to_depth(&self, up_to: Offset, depth: Depth) -> Result<(), StorageError> {
        // A round is repeated only if a truncation or a rename has interrupted it, so the loop ends when those do. Giving
        // up earlier would report records as flushed that are not.
        while let Some(round) = self.begin_round(up_to, depth, Durability::OwnFsync)? {
            if self.sync(&round)? && self.finish_round(&round)? {
                break;
            }
        }
        Ok(())
    }

    /// Number of bytes beyond the recovery point, which a start after a crash has to read.
    pub(crate) fn bytes_to_recover(&self) -> u64 {
        self.lock_as_it_is().map_or(0, |state| state.progress.appended_bytes - state.progress.completed_bytes)
    }

    /// Notes that a later flush is planned. Returns `false` if one was planned already.
    #[inline]
    pub(crate) fn plan_flush(&self) -> bool {
        // The mutex orders this: a flush that has missed an append has called `forget_planned_flush` before that append.
        !self.is_flush_planned.load(Ordering::Relaxed) && !self.is_flush_planned.swap(true, Ordering::Relaxed)
    }

    /// Precedes the planned flush.
    pub(crate) fn forget_planned_flush(&self) {
        self.is_flush_planned.store(false, Ordering::Relaxed);
    }

    /// First half of a flush of many logs: hands all data of this log to the operating system. The caller then syncs
    /// the whole file system and calls [`Self::finish_flush`]. `None` if there is nothing to sync.
    pub fn begin_flush(&self) -> Result<Option<PendingFlush>, StorageError> {
        self.begin_flush_to_depth(Depth::Complete)
    }

    pub(crate) fn begin_flush_to_depth(&self, depth: Depth) -> Result<Option<PendingFlush>, StorageError> {
        let round = self.begin_round(Offset(i64::MAX), depth, Durability::FileSystemSync)?;
        Ok(round.map(PendingFlush))
    }

    /// Second half of a flush: notes what is durable. The caller has synced the file system since `pending` began.
    /// After a truncation in between, the log is flushed by itself.
    pub fn finish_flush(&self, pending: PendingFlush) -> Result<(), StorageError> {
        if !self.finish_round(&pending.0)? {
            self.flush_to_depth(pending.0.log_end, pending.0.depth)?;
        }
        Ok(())
    }

    /// Closes the log without making anything durable, and renames its folder, because the partition is deleted or
    /// moves away. A flush that is under way finds either the old folder or the new one. After an interrupted
    /// truncation the log is not read again first: that may need disk space, which this deletion is meant to free.
    pub fn abandon_to(&self, folder: &Path) -> io::Result<()> {
        let _segments = self.lock_segments()?;
        let mut state = self.lock_as_it_is()?;
        let _change = self.context.changing();
        self.replacements.fetch_add(1, Ordering::AcqRel);
        std::fs::rename(&state.dir, folder)?;
        (state.closed, state.abandoned, state.torn) = (true, true, None);
        self.store_offsets(&state);
        state.move_to(folder);
        state.sealed.iter().for_each(|sealed| sealed.segment.close());
        state.active.segment.close();
        Ok(())
    }

    /// Renames the folder within the same directory. The log stays open.
    pub fn rename_to(&self, folder: &Path) -> io::Result<()> {
        let _segments = self.lock_segments()?;
        let mut state = self.lock_answering()?;
        let _change = self.context.changing();
        self.replacements.fetch_add(1, Ordering::AcqRel);
        std::fs::rename(&state.dir, folder)?;
        state.move_to(folder);
        Ok(())
    }

    /// The reason why the log can keep no records, if it is closed or its folder has been removed. A log that
    /// is found without its folder takes no appends until its own files are back there; another folder of that name does not do.
    /// A folder that `is_listed` is not looked up on the disk.
    pub(crate) fn defect(&self, is_listed: impl FnOnce(&Path) -> bool) -> Option<String> {
        let state = self.lock_as_it_is().ok()?;
        let (is_closed, dir) = (state.closed, Arc::clone(&state.dir));
        drop(state);
        if is_closed {
            return Some("its log is closed".to_owned());
        }
        let is_missing = !is_listed(&dir) && matches!(dir.try_exists(), Ok(false));
        let mut state = self.lock_as_it_is().ok()?;
        // A move or a deletion may have renamed it meanwhile.
        if is_missing && Arc::ptr_eq(&state.dir, &dir) {
            state.folder_gone = true;
        } else if state.folder_gone {
            state.folder_gone = !state.active.segment.lies_in(&state.dir, state.active.size).unwrap_or(false);
        }
        state.folder_gone.then(|| format!("its folder {} is gone", dir.display()))
    }

    /// Whether the log has been found without its folder.
    pub fn is_folder_gone(&self) -> bool {
        self.lock_as_it_is().is_ok_and(|state| state.folder_gone)
    }

    /// Closes every open file. Files are opened again when they are needed.
    pub fn close_handles(&self) {
        let state = self.state.lock();
        state.sealed.iter().for_each(|sealed| sealed.segment.close());
        state.active.segment.close();
    }

    /// Collects the files to sync. `None` if the log is durable up to `up_to`.
    pub(super) fn begin_round(
        &self,
        up_to: Offset,
        depth: Depth,
        durability: Durability,
    ) -> Result<Option<Round>, StorageError> {
        let mut state = self.state.lock();
        if state.abandoned {
            return Ok(None);
        }
        self.check_online()?;
        self.mend(&mut state)?;
        if depth == Depth::Records {
            if up_to.min(state.log_end) <= state.flushed_offset {
                return Ok(None);
            }
            if self.needs_only_active_segment(&state) {
                return Ok(Some(Round::of_records(&state, durability)));
            }
        }
        let unsynced = state.sealed.iter().any(|sealed| !sealed.synced) || state.recovery_point < state.log_end;
        if !unsynced || up_to <= state.recovery_point {
            return Ok(None);
        }
        let dir = Arc::clone(&state.dir);
        state.active.write_transactions().map_err(|error| self.fail("transaction index write", error))?;
        if state.bytes_since_snapshot >= SNAPSHOT_EVERY_BYTES {
            debug_assert!(!state.active.has_unwritten_aborts(), "a snapshot would hide an abort from a recovery");
            let log_end = state.log_end;
            state.producers.set_end_offset(log_end);
            match state.producers.take_snapshot(&dir) {
                Ok(_) => state.bytes_since_snapshot = 0,
                // A snapshot only shortens a recovery, and the next flush tries again.
                Err(error) => self.fail_unless_short("producer snapshot", error)?,
            }
        }
        // Index entries can wait in memory.
        state.active.write_indexes(&dir).or_else(|error| self.fail_unless_short("index write", error))?;
        let epochs_replaced = state
            .epochs
            .write_if_dirty(&dir, durability)
            .map_err(|error| self.fail("leader epoch checkpoint", error))?;
        let mut segments: Vec<_> =
            state.sealed.iter().filter(|sealed| !sealed.synced).map(|sealed| (sealed.segment.clone(), true)).collect();
        let from = state.recovery_point;
        let snapshots = state.producers.snapshot_offsets().iter().copied().filter(|offset| *offset >= from).collect();
        if state.active.size > 0 {
            segments.push((state.active.segment.clone(), false));
        }
        debug_assert!(!state.epochs.is_dirty_below(state.log_end), "the recovery point would pass an unwritten epoch");
        // A flush of the records has synced the folder before the segment had indexes.
        let has_new_names = !state.active.folder_synced || from <= state.active.base_offset() || epochs_replaced;
        Ok(Some(Round {
            depth: Depth::Complete,
            dir,
            generation: state.generation,
            log_end: state.log_end,
            segments,
            snapshots,
            sync_folder: durability == Durability::FileSystemSync || has_new_names,
            sync_indexes: durability == Durability::FileSystemSync
                || state.active.index_writes != state.active.synced_index_writes,
            index_writes: state.active.index_writes,
            appended_bytes: state.progress.appended_bytes,
        }))
    }

    /// Whether the batches of the active segment are all that a start would lack. The first flush after a roll is a complete
    /// one, because the producer snapshot at the segment's base cannot be rebuilt once retention has deleted the batches before
    /// it. So is a flush after a truncation, as long as a start would trust the indexes beyond the recovery point.
    fn needs_only_active_segment(&self, state: &State) -> bool {
        let base_offset = state.active.base_offset();
        (base_offset == Offset(0) || base_offset < state.recovery_point)
            && !self.owes_checkpoint()
            && !self.has_gap_beyond(state, state.recovery_point)
    }

    /// Whether flushed records survive a power cut only once the recovery point is written again.
    pub(crate) fn has_gap_beyond_checkpoint(&self) -> bool {
        self.lock_as_it_is().is_ok_and(|state| self.has_gap_beyond(&state, self.checkpointed.recovery_point.lowest()))
    }

    /// Whether a start from this recovery point would take missing offsets for a lost batch, and truncate the log there.
    fn has_gap_beyond(&self, state: &State, recovery_point: Offset) -> bool {
        state.gaps_end > recovery_point && !self.config().cleanup.compact
    }

    /// Syncs each file of the round. Returns `false` if the folder was renamed meanwhile: then another round is needed.
    pub(super) fn sync(&self, round: &Round) -> Result<bool, StorageError> {
        for (segment, sealed) in &round.segments {
            let file = match segment.data(&round.dir, &self.context, false) {
                Ok(file) => file,
                Err(error) if error.kind() == io::ErrorKind::NotFound => match self.whereabouts(segment, round) {
                    Missing::Deleted => continue,
                    Missing::Moved => return Ok(false),
                    Missing::Lost => return Err(self.fail("fsync", error)),
                },
                Err(error) => return Err(self.fail("opening a segment to sync it", error)),
            };
            let syncing = self.syncing.lock();
            if self.context.is_offline() {
                // The fsync before this one may have been told of the failure of these pages.
                return Err(self.unavailable());
            }
            self.fsync(|| file.sync_data())?;
            drop(syncing);
            if *sealed || round.sync_indexes {
                for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex, SegmentFile::TransactionIndex] {
                    self.sync_if_there(&segment.path(&round.dir, kind), File::sync_data)?;
                }
            }
        }
        for offset in &round.snapshots {
            self.sync_if_there(&round.dir.join(snapshot_file_name(*offset)), File::sync_data)?;
        }
        if round.sync_folder || !round.snapshots.is_empty() {
            self.sync_if_there(&round.dir, File::sync_all)?;
        }
        if let Some(parent) = round.dir.parent().filter(|_| round.sync_folder) {
            self.sync_if_there(parent, File::sync_all)?;
        }
        // Files that were not found under the old name may be there under the new one.
        Ok(self.state.lock().dir == round.dir)
    }

    /// Finds out why the segment's file is missing.
    fn whereabouts(&self, segment: &Segment, round: &Round) -> Missing {
        let state = self.state.lock();
        let mut segments = state.sealed.iter().map(|sealed| &sealed.segment).chain([&state.active.segment]);
        if !segments.any(|other| other.is_same(segment)) {
            Missing::Deleted
        } else if state.dir != round.dir {
            Missing::Moved
        } else {
            Missing::Lost
        }
    }

    /// Makes the producer snapshot at `offset` durable, if there is one. A flush that preceded the roll has not covered
    /// it, and it must be on disk before the flushed batches below it are removed.
    pub(super) fn sync_snapshot(&self, dir: &Path, offset: Offset) -> Result<(), StorageError> {
        let path = dir.join(snapshot_file_name(offset));
        if matches!(path.try_exists(), Ok(false)) {
            return Ok(());
        }
        self.sync_if_there(&path, File::sync_data)?;
        self.sync_if_there(dir, File::sync_all)
    }

    /// Fsyncs a file or a folder, unless a deletion, a truncation or a move has removed it.
    pub(super) fn sync_if_there(&self, path: &Path, sync: fn(&File) -> io::Result<()>) -> Result<(), StorageError> {
        let opened = if_there(faults::meet(Operation::Open).and_then(|()| File::open(path)));
        let file = opened.map_err(|error| self.fail("opening a file to sync it", error))?;
        file.map_or(Ok(()), |file| self.fsync(|| sync(&file)))
    }

    /// Runs the fsync of an open file. A failure takes the directory offline.
    pub(super) fn fsync(&self, sync: impl FnOnce() -> io::Result<()>) -> Result<(), StorageError> {
        faults::meet(Operation::Sync)
            .and_then(|()| self.context.syncs.run(sync))
            .map_err(|error| self.fail_fsync(error))
    }

    /// Notes what is durable now. Returns `false` if a truncation came in between: then another round is needed.
    pub(super) fn finish_round(&self, round: &Round) -> Result<bool, StorageError> {
        let mut state = self.state.lock();
        if state.generation != round.generation {
            return Ok(false);
        }
        debug_assert!(round.appended_bytes <= state.progress.appended_bytes, "a flush has missed a truncation");
        for (segment, sealed) in &round.segments {
            if let Ok(at) = state.sealed.binary_search_by_key(&segment.base_offset, |other| other.base_offset()) {
                // A segment that was sealed meanwhile still needs a sync of its last batches and its indexes.
                state.sealed[at].synced |= *sealed;
            } else if segment.base_offset == state.active.base_offset() {
                state.active.folder_synced |= round.sync_folder;
                if round.depth == Depth::Complete {
                    state.active.synced_index_writes = round.index_writes;
                }
            }
        }
        state.flushed_offset = state.flushed_offset.max(round.log_end);
        state.progress.flushed_bytes = state.progress.flushed_bytes.max(round.appended_bytes);
        if round.depth == Depth::Complete {
            state.recovery_point = state.recovery_point.max(round.log_end);
            state.progress.completed_bytes = state.progress.completed_bytes.max(round.appended_bytes);
        }
        debug_assert!(state.progress.completed_bytes <= state.progress.flushed_bytes, "indexes are ahead of batches");
        self.publish_checked(&state);
        Ok(true)
    }

    /// Takes the directory offline, even if the error is a full disk: the kernel may have dropped the pages that it
    /// could not write. A lack of file handles is reported as such, because it comes from opening the file, before any
    /// fsync.
    pub(super) fn fail_fsync(&self, error: io::Error) -> StorageError {
        if Shortage::of(&error) == Some(Shortage::Handles) {
            return StorageError::OutOfHandles;
        }
        self.context.take_offline(&format!("fsync of {}", self.topic_partition), &error);
        StorageError::Io { doing: "fsync", error }
    }

    /// Like [`Self::fail`], but a shortage is no error: for work that a later call does as well.
    pub(super) fn fail_unless_short(&self, doing: &'static str, error: io::Error) -> Result<(), StorageError> {
        match self.fail(doing, error) {
            StorageError::DiskFull { .. } | StorageError::OutOfHandles | StorageError::OutOfMemory => Ok(()),
            failed => Err(failed),
        }
    }
}

#[cfg(test)]
mod tests;
