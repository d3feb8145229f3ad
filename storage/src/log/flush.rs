//! Makes appended records durable.
//!
//! The mutex is held to collect the files to sync, and later to note that they are durable. Segments, indexes and
//! producer snapshots are fsynced without it, so appends, deletions and truncations go on meanwhile. Only the leader
//! epoch checkpoint, if it has changed, is written and fsynced with the mutex held. A file that was deleted meanwhile
//! needs no fsync. After a truncation or a rename the flush begins another round.
//!
//! An acknowledgement needs only the batches and the name of their file ([`Log::flush_records`]): one fsync. A start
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

    /// Like [`Self::flush`], but usually leaves the indexes and the recovery point behind. Returns the flushed offset.
    pub fn flush_records(&self, up_to: Offset) -> Result<Offset, StorageError> {
        self.flush_to_depth(up_to, Depth::Records)?;
        Ok(self.flushed_offset())
    }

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
mod tests {
    use std::fs;

    use weir_protocol::compression::Codec;
    use weir_protocol::ids::{LeaderEpoch, TopicId, TopicPartition};
    use weir_protocol::records::{BatchBuilder, EndTransactionMarker};

    use super::*;
    use crate::config::LogConfig;
    use crate::context::StorageContext;
    use crate::faults::{Trouble, amid, count, during};
    use crate::file_cache::FileCache;
    use crate::log::AppendOrigin;

    struct Flushed {
        _root: tempfile::TempDir,
        log: Log,
    }

    impl Flushed {
        fn new() -> Self {
            let root = tempfile::tempdir().unwrap();
            let dir = root.path().join("t-0");
            fs::create_dir(&dir).unwrap();
            let context = StorageContext::new(root.path(), Arc::new(FileCache::new(16)));
            let config = Arc::new(LogConfig { retention_ms: 0, ..LogConfig::default() });
            let log = Log::create(dir, TopicPartition::new("t", 0), TopicId::nil(), context, config, 0);
            Self { _root: root, log }
        }

        fn append(&self, epoch: i32) {
            let mut builder = BatchBuilder::new(Codec::None);
            builder.append(0, None, Some(b"v"), &[]).unwrap();
            let mut bytes = builder.build().unwrap().to_vec();
            self.log.append_as_leader(&mut bytes, LeaderEpoch(epoch), AppendOrigin::Client, 0).unwrap();
            self.log.set_high_watermark(self.log.log_end_offset());
        }

        /// Appends a batch of an idempotent producer.
        fn append_sequence(&self, sequence: i32) {
            let mut batch = BatchBuilder::new(Codec::None).producer(7, 0, sequence);
            batch.append(0, None, Some(b"v"), &[]).unwrap();
            let mut bytes = batch.build().unwrap().to_vec();
            self.log.append_as_leader(&mut bytes, LeaderEpoch(0), AppendOrigin::Client, 0).unwrap();
        }

        fn round(&self) -> Round {
            self.log.begin_round(Offset(i64::MAX), Depth::Complete, Durability::OwnFsync).unwrap().unwrap()
        }
    }

    #[test]
    fn the_folder_is_synced_whenever_a_segment_was_made_or_the_leader_epochs_were_replaced() {
        let flushed = Flushed::new();
        let syncs_folder = |(epoch, rolls)| {
            if rolls {
                flushed.log.roll(0).unwrap();
            }
            flushed.append(epoch);
            let round = flushed.round();
            assert!(flushed.log.finish_round(&round).unwrap());
            round.sync_folder
        };
        let rounds = [(0, false), (0, false), (0, true), (0, false), (1, false), (1, false)];
        assert_eq!(rounds.map(syncs_folder), [true, false, true, false, true, false]);
    }

    #[test]
    fn an_abort_that_is_indexed_during_a_round_is_synced_by_the_next() {
        let flushed = Flushed::new();
        let abort = |producer| {
            let mut batch = BatchBuilder::new(Codec::None).producer(producer, 0, 0).transactional(true);
            batch.append(0, None, Some(b"v"), &[]).unwrap();
            let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 }.to_batch(producer, 0, 0);
            let (mut batch, mut marker) = (batch.build().unwrap().to_vec(), marker.unwrap().to_vec());
            flushed.log.append_as_leader(&mut batch, LeaderEpoch(0), AppendOrigin::Client, 0).unwrap();
            flushed.log.append_as_leader(&mut marker, LeaderEpoch(0), AppendOrigin::Coordinator, 0).unwrap();
        };
        abort(1);
        let first = flushed.round();
        abort(2);
        assert!(flushed.log.finish_round(&first).unwrap());
        let second = flushed.round();
        assert!(second.sync_indexes && flushed.log.finish_round(&second).unwrap());
        flushed.append(0);
        assert!(!flushed.round().sync_indexes);
    }

    #[test]
    fn what_is_deleted_while_it_is_flushed_takes_nothing_offline() {
        let delete: [fn(&Log); 4] = [
            |log| assert_eq!(log.delete_expired_segments(i64::MAX).unwrap(), 2),
            |log| log.truncate_fully_and_start_at(Offset(100), 0).unwrap(),
            |log| assert_eq!(log.truncate_to(Offset(1), 0).unwrap(), Offset(1)),
            |log| assert_eq!(log.truncate_to(Offset(0), 0).unwrap(), Offset(0)),
        ];
        for delete in delete {
            let flushed = Flushed::new();
            flushed.append(0);
            flushed.log.roll(0).unwrap();
            flushed.append(0);
            let round = flushed.round();
            delete(&flushed.log);
            flushed.log.close_handles();
            assert!(flushed.log.sync(&round).unwrap());
            flushed.append(0);
            assert_eq!(flushed.log.flush(Offset(i64::MAX)).unwrap(), flushed.log.log_end_offset());
        }
    }

    #[test]
    fn a_log_that_is_renamed_while_it_is_flushed_is_flushed_under_its_new_name() {
        let flushed = Flushed::new();
        flushed.append(0);
        let round = flushed.round();
        flushed.log.rename_to(&round.dir.with_file_name("moved-0")).unwrap();
        assert!(!flushed.log.sync(&round).unwrap(), "the folder was renamed, and the indexes were not found");
        flushed.log.close_handles();
        assert!(!flushed.log.sync(&round).unwrap(), "the segment was not found either");
        assert_eq!(flushed.log.flush(Offset(1)).unwrap(), Offset(1));
    }

    #[test]
    fn a_flush_goes_on_however_often_it_is_interrupted() {
        let flushed = Flushed::new();
        flushed.append(0);
        // The leader epochs are written now, so the next flush syncs nothing while it holds the mutex.
        flushed.log.flush(Offset(1)).unwrap();
        flushed.append(0);
        let Flushed { _root, log } = flushed;
        let log = Arc::new(log);
        let (renamed, mut names) = (Arc::clone(&log), 1..100);
        let rename = move || {
            if let Some(name) = names.next() {
                renamed.rename_to(&renamed.dir().with_file_name(format!("t-{name}"))).unwrap();
            }
        };
        assert_eq!(amid(Operation::Sync, rename, || log.flush(Offset(2))).unwrap(), Offset(2));
    }

    #[test]
    fn what_a_truncation_leaves_is_flushed_though_it_came_before_the_file_system_was_synced() {
        let flushed = Flushed::new();
        (0..3).for_each(|_| flushed.append(0));
        let pending = flushed.log.begin_flush().unwrap().unwrap();
        flushed.log.truncate_to(Offset(2), 0).unwrap();
        flushed.log.finish_flush(pending).unwrap();
        assert_eq!(flushed.log.recovery_point(), Offset(2));
    }

    #[test]
    fn a_partition_that_is_deleted_while_it_is_flushed_has_nothing_left_to_flush() {
        let flushed = Flushed::new();
        flushed.append(0);
        let round = flushed.round();
        flushed.log.abandon_to(&round.dir.with_file_name("deleted")).unwrap();
        assert!(!flushed.log.sync(&round).unwrap(), "another round looks again");
        assert!(flushed.log.begin_round(Offset(i64::MAX), Depth::Complete, Durability::OwnFsync).unwrap().is_none());
        assert!(!flushed.log.context().is_offline());
    }

    #[test]
    fn a_segment_that_somebody_else_removed_takes_the_directory_offline() {
        let flushed = Flushed::new();
        flushed.append(0);
        let round = flushed.round();
        flushed.log.close_handles();
        fs::remove_file(SegmentFile::Log.path(&round.dir, Offset(0))).unwrap();
        assert!(matches!(flushed.log.sync(&round), Err(StorageError::Io { .. })));
        assert!(flushed.log.context().is_offline());
    }

    #[test]
    fn an_index_that_cannot_be_opened_is_not_taken_for_one_that_was_deleted() {
        let flushed = Flushed::new();
        flushed.append(0);
        flushed.log.roll(0).unwrap();
        let round = flushed.round();
        let index = SegmentFile::OffsetIndex.path(&round.dir, Offset(0));
        fs::remove_file(&index).unwrap();
        std::os::unix::fs::symlink(&index, &index).unwrap();
        assert!(matches!(flushed.log.sync(&round), Err(StorageError::Io { .. })));
    }

    #[test]
    fn a_flush_syncs_what_has_changed_since_the_last_and_nothing_else() {
        let flushed = Flushed::new();
        let syncs = || count(Operation::Sync, || assert!(flushed.log.flush(Offset(i64::MAX)).is_ok()));
        flushed.append(0);
        flushed.log.roll(0).unwrap();
        flushed.append(0);
        assert!(syncs() > 2, "both segments and the folder");
        assert_eq!(syncs(), 0);
        flushed.append(0);
        assert_eq!(syncs(), 1, "the segment that has grown");
    }

    #[test]
    fn an_acknowledgement_costs_one_fsync_however_the_indexes_grow() {
        let flushed = Flushed::new();
        let log = &flushed.log;
        log.set_config(Arc::new(LogConfig { index_interval_bytes: 0, ..LogConfig::default() }));
        let syncs = |epoch| {
            (0..3).for_each(|_| flushed.append(epoch));
            let flush = || assert_eq!(log.flush_records(Offset(i64::MAX)).unwrap(), log.log_end_offset());
            count(Operation::Sync, flush)
        };
        assert_eq!(syncs(0), 3, "the batches, and the names of their file and of its folder");
        assert_eq!([0, 0, 1].map(syncs), [1; 3]);
        assert_eq!((log.recovery_point(), log.unflushed_bytes()), (Offset(0), 0));
        assert_eq!(log.bytes_to_recover(), log.size_bytes());
        log.roll(0).unwrap();
        assert!(
            syncs(1) > 3 && log.recovery_point() == log.log_end_offset(),
            "a new segment begins with a complete flush"
        );
        assert_eq!(syncs(1), 1);
    }

    #[test]
    fn a_flush_of_the_records_is_complete_while_the_checkpoint_is_above_a_truncation() {
        let flushed = Flushed::new();
        let log = &flushed.log;
        (0..3).for_each(|_| flushed.append(0));
        log.set_checkpointed_recovery_point(log.flush(Offset(3)).unwrap());
        log.truncate_to(Offset(1), 0).unwrap();
        assert_eq!(log.flushed_offset(), Offset(1));
        flushed.append(1);
        assert_eq!((log.flush_records(Offset(2)).unwrap(), log.recovery_point()), (Offset(2), Offset(2)));
    }

    #[test]
    fn flushes_that_overlap_count_no_byte_twice() {
        let flushed = Flushed::new();
        flushed.append(0);
        let rounds = [flushed.round(), flushed.round()];
        flushed.append(0);
        rounds.iter().for_each(|round| assert!(flushed.log.finish_round(round).unwrap()));
        assert_eq!(flushed.log.unflushed_bytes(), flushed.log.size_bytes() / 2);
    }

    #[test]
    fn a_flush_writes_a_snapshot_of_the_producers_once_so_much_was_appended_and_makes_its_name_durable() {
        let flushed = Flushed::new();
        flushed.append_sequence(0);
        let counted = flushed.log.state.lock().bytes_since_snapshot;
        assert_eq!(counted, flushed.log.size_bytes());
        let syncs = || count(Operation::Sync, || assert!(flushed.log.flush(Offset(i64::MAX)).is_ok()));
        syncs();
        flushed.append_sequence(1);
        assert_eq!(syncs(), 1, "the batches");
        flushed.log.state.lock().bytes_since_snapshot = SNAPSHOT_EVERY_BYTES;
        flushed.append_sequence(2);
        assert_eq!(syncs(), 3, "the batches, the snapshot and the folder");
        assert!(flushed.log.dir().join(snapshot_file_name(Offset(3))).exists());
    }

    #[test]
    fn a_stop_makes_a_snapshot_durable_though_all_records_were_flushed() {
        let flushed = Flushed::new();
        flushed.append_sequence(0);
        flushed.log.flush(Offset(1)).unwrap();
        assert_eq!(count(Operation::Sync, || flushed.log.close().unwrap()), 2, "the snapshot and the folder");
    }

    #[test]
    fn a_close_that_found_no_handles_is_made_up_for_by_the_next() {
        let close_together = |log: &Log| log.begin_close()?.map_or(Ok(()), |pending| log.finish_flush(pending));
        for close in [Log::close, close_together] {
            for after in 0..10 {
                let flushed = Flushed::new();
                flushed.append_sequence(0);
                flushed.log.close_handles();
                let no_handles = Trouble { operation: Operation::Open, os_error: 24, after };
                let failed = during(&[no_handles], || close(&flushed.log)).is_err();
                assert!(failed || after > 0);
                close(&flushed.log).unwrap();
                assert_eq!(flushed.log.recovery_point(), Offset(1), "after {after} files");
            }
        }
    }

    #[test]
    fn a_snapshot_that_a_close_wrote_and_could_not_sync_is_synced_by_the_next() {
        let mut failures = 0;
        for after in 0..10 {
            let flushed = Flushed::new();
            flushed.append_sequence(0);
            flushed.log.flush(Offset(1)).unwrap();
            let no_handles = Trouble { operation: Operation::Open, os_error: 24, after };
            if during(&[no_handles], || flushed.log.close()).is_err() {
                failures += 1;
                let syncs = count(Operation::Sync, || flushed.log.close().unwrap());
                assert_eq!(syncs, 2, "the snapshot and the folder, after {after} files");
            }
        }
        assert!(failures > 1);
    }

    #[test]
    fn a_flush_that_finds_no_handles_or_no_room_can_be_done_again() {
        for (operation, os_error) in [(Operation::Open, 24), (Operation::Open, 23), (Operation::Write, 122)] {
            let flushed = Flushed::new();
            flushed.append(0);
            flushed.log.close_handles();
            for after in 0..3 {
                let flush = || flushed.log.flush(Offset(1));
                let outcome = during(&[Trouble { operation, os_error, after }], flush);
                assert_eq!(flushed.log.recovery_point() == Offset(1), outcome.is_ok());
            }
            assert!(!flushed.log.context().is_offline());
            assert_eq!(flushed.log.flush(Offset(1)).unwrap(), Offset(1));
        }
    }

    #[test]
    fn a_write_back_makes_nothing_durable_and_its_failure_is_that_of_an_fsync() {
        let Flushed { log, _root } = Flushed::new();
        let append = || {
            let mut builder = BatchBuilder::new(Codec::None);
            let half = vec![0; weir_os::budget::disk::WRITE_BACK_BYTES as usize / 2];
            builder.append(0, None, Some(&half), &[]).unwrap();
            log.append_as_leader(&mut builder.build().unwrap(), LeaderEpoch(0), AppendOrigin::Client, 0).unwrap().bytes
        };
        let write_backs = |bytes| count(Operation::Sync, || log.write_back(bytes).unwrap());
        assert_eq!([(); 3].map(|()| write_backs(append())), [0, 1, 0]);
        assert_eq!(log.recovery_point(), Offset(0));
        let bytes = append();
        during(&[Trouble { operation: Operation::Sync, os_error: 5, after: 0 }], || log.write_back(bytes)).unwrap_err();
        assert!(log.context().is_offline() && log.flush(Offset(1)).is_err());
    }

    #[test]
    fn a_failed_fsync_is_final_whatever_it_says() {
        for os_error in [5, 28, 122] {
            let flushed = Flushed::new();
            flushed.append(0);
            // The first fsync is that of the leader epoch checkpoint, which is written to a new file that replaces the
            // old one.
            let trouble = Trouble { operation: Operation::Sync, os_error, after: 1 };
            during(&[trouble], || flushed.log.flush(Offset(1))).unwrap_err();
            assert!(flushed.log.context().is_offline());
        }
    }

    #[test]
    fn an_abort_has_its_index_synced_though_no_other_index_has_grown() {
        let flushed = Flushed::new();
        let mut transactional = BatchBuilder::new(Codec::None).producer(7, 0, 0).transactional(true);
        transactional.append(0, None, Some(b"v"), &[]).unwrap();
        let append = |mut batch: Vec<u8>, origin| {
            flushed.log.append_as_leader(&mut batch, LeaderEpoch(0), origin, 0).unwrap();
        };
        append(transactional.build().unwrap().to_vec(), AppendOrigin::Client);
        flushed.log.flush(Offset(1)).unwrap();
        flushed.append(0);
        assert!(!flushed.round().sync_indexes);
        let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 };
        append(marker.to_batch(7, 0, 0).unwrap().to_vec(), AppendOrigin::Coordinator);
        let round = flushed.round();
        assert!(round.sync_indexes && flushed.log.finish_round(&round).unwrap());
        flushed.append(0);
        assert!(!flushed.round().sync_indexes, "no index has grown since");
    }

    #[test]
    fn an_index_that_cannot_be_written_takes_the_directory_offline() {
        let flushed = Flushed::new();
        flushed.log.set_config(Arc::new(LogConfig { index_interval_bytes: 0, ..LogConfig::default() }));
        (0..2).for_each(|_| flushed.append(0));
        let index = SegmentFile::TimeIndex.path(&flushed.log.dir(), Offset(0));
        std::os::unix::fs::symlink(&index, &index).unwrap();
        assert!(matches!(flushed.log.flush(Offset(2)), Err(StorageError::Io { .. })));
        assert!(flushed.log.context().is_offline());
    }
}
