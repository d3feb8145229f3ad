//! Opens a log: creates a new one, or restores it from the folder that an earlier process left (Kafka's `LogLoader`).
//!
//! The work depends on how that process stopped:
//! - After a clean stop, the start reads the sizes of the segments and the end of the last one. A folder that lacks
//!   both a file and its entry in the [`crate::stop_checkpoint`] is replayed.
//! - If the process was killed and the operating system kept running, everything written is still there, except perhaps
//!   the end of the last write. The start reads the headers beyond the recovery point, and checks the last batch's CRC.
//! - After a power cut, the start checks every batch at or above the recovery point, and truncates the log at the first
//!   bad one. In a log that is never compacted, it also truncates at the first missing offset, because a later file may
//!   reach the disk before an earlier one.
//!
//! Batches below the recovery point are never removed. Missing indexes are rebuilt, index entries of batches that no
//! longer exist are dropped, and leftovers of deletions are removed or queued for removal.

mod check;
mod lost_aborts;
mod stop_entry;
pub(super) mod swap;

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use weir_protocol::ids::{Offset, TopicId, TopicPartition};

use super::replay::{Replay, rebuild_transaction_indexes, replay_sealed, replay_start};
use super::sealed_segments::SealedSegments;
use super::state::State;
use super::{LoadError, Log};
use crate::absent::if_there;
use crate::checkpoint;
use crate::config::LogConfig;
use crate::context::{PendingDeletion, StorageContext};
use crate::encryption::{Keyring, Salt};
use crate::faults::{self, Operation};
use crate::leader_epoch_cache::{LEADER_EPOCH_FILE, LeaderEpochCache};
use crate::producer_state::{ProducerState, snapshot_offset};
use crate::segment::active::ActiveSegment;
use crate::segment::data_files::supersedes;
use crate::segment::load::{self, SegmentLoad};
use crate::segment::{CLEANED_SUFFIX, DELETED_SUFFIX, SWAP_SUFFIX, SealedSegment, Segment, SegmentFile};
use crate::stop_checkpoint::StopEntry;
use crate::transaction_index::AbortedTransaction;

/// The way in which the last process stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shutdown {
    /// A clean stop: everything was flushed.
    Clean,
    /// The process died, and the operating system kept running: everything that was written is there.
    SameBoot,
    /// The host went down, or it is unknown how the process stopped.
    Unclean,
}

/// Parameters for opening a log.
#[derive(Clone, Debug)]
pub struct LogLoad {
    /// The partition's folder, which must exist.
    pub dir: PathBuf,
    /// The topic and partition.
    pub topic_partition: TopicPartition,
    /// The id of its topic.
    pub topic_id: TopicId,
    /// The context of the log directory.
    pub context: Arc<StorageContext>,
    /// The log's configuration.
    pub config: Arc<LogConfig>,
    /// The recovery point from `recovery-point-offset-checkpoint`, 0 for a partition that is newer than the file.
    /// `None` if it is unknown. Then everything is checked that an unclean stop may have damaged, and missing offsets
    /// are accepted, because they may have been compacted away long ago.
    pub recovery_point: Option<Offset>,
    /// The log start offset from `log-start-offset-checkpoint`; 0 for the base offset of the first segment.
    pub log_start: Offset,
    /// The way in which the last process stopped.
    pub shutdown: Shutdown,
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration_ms: i64,
    /// The current time in milliseconds.
    pub now_ms: i64,
}

/// The handling, at a start, of deleted segments whose files the last process had not removed yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DeletedFiles {
    /// Removes them first, so that their room is free. That takes time in proportion to their size.
    Remove,
    /// Queues them at the directory's context, due at once.
    Queue,
}

/// The files found in a partition's folder.
#[derive(Debug, Default)]
struct Found {
    segments: BTreeMap<Offset, Kinds>,
    snapshots: Vec<Offset>,
    has_epochs: bool,
}

impl Found {
    /// The base offset of the first segment whose transaction index may have been deleted; see [`lost_aborts`].
    fn first_without_index(&self) -> Option<Offset> {
        self.segments.iter().find(|(_, kinds)| kinds.may_have_lost_aborts()).map(|(base, _)| *base)
    }
}

/// The kinds of files that a segment has.
#[derive(Clone, Copy, Debug, Default)]
struct Kinds {
    log: bool,
    /// The salt of the data file, if that is encrypted.
    salt: Option<Salt>,
    offset_index: bool,
    time_index: bool,
    transaction_index: bool,
}

impl Kinds {
    fn may_have_lost_aborts(self) -> bool {
        !self.offset_index && !self.transaction_index
    }
}

impl Log {
    /// Creates the log of a new partition, whose folder exists and holds no records. Reads and writes nothing: the
    /// first append creates the files.
    pub fn create(
        dir: PathBuf,
        topic_partition: TopicPartition,
        topic_id: TopicId,
        context: Arc<StorageContext>,
        config: Arc<LogConfig>,
        now_ms: i64,
    ) -> Self {
        let start = Offset(0);
        let state = State {
            dir: dir.into(),
            sealed: SealedSegments::default(),
            active: ActiveSegment::new(start, now_ms),
            log_start: start,
            log_end: start,
            high_watermark: start,
            recovery_point: start,
            flushed_offset: start,
            gaps_end: start,
            producers: ProducerState::new(start, Vec::new()),
            epochs: LeaderEpochCache::default(),
            stop_entry: None,
            progress: Default::default(),
            bytes_since_snapshot: 0,
            verifications: Default::default(),
            generation: 0,
            closed: false,
            folder_gone: false,
            file_checked_ms: 0,
            abandoned: false,
            torn: None,
        };
        Self::from_state(topic_partition, topic_id, context, config, state)
    }

    /// Opens the log in an existing folder. The high watermark begins at the log start; the caller raises it to the
    /// checkpointed value.
    pub fn open(how: LogLoad) -> Result<Self, LoadError> {
        Self::open_with(how, None, &|| DeletedFiles::Remove)
    }

    /// [`Self::open`], with the log's entry in the stop checkpoint, and a choice about the files of deleted segments, which
    /// is made only if there are any.
    pub(crate) fn open_with(
        how: LogLoad,
        stop_entry: Option<Arc<StopEntry>>,
        deleted: &dyn Fn() -> DeletedFiles,
    ) -> Result<Self, LoadError> {
        let recovery_point = how.recovery_point.unwrap_or(Offset(0));
        let state = load_state(&how, stop_entry, deleted)?;
        let LogLoad { topic_partition, topic_id, context, config, producer_id_expiration_ms, .. } = how;
        let log = Self::from_state(topic_partition, topic_id, context, config, state);
        log.set_checkpointed_recovery_point(recovery_point);
        log.set_producer_id_expiration_ms(producer_id_expiration_ms);
        Ok(log)
    }
}

/// Loads the state of a log from its folder.
pub(super) fn load_state(
    how: &LogLoad,
    stop_entry: Option<Arc<StopEntry>>,
    deleted: &dyn Fn() -> DeletedFiles,
) -> Result<State, LoadError> {
    let recovery_point = how.recovery_point.unwrap_or(Offset(0));
    Loader { how, deleted, recovery_point, stop_entry, epochs_end: None }.run()
}

struct Loader<'a> {
    how: &'a LogLoad,
    deleted: &'a dyn Fn() -> DeletedFiles,
    recovery_point: Offset,
    stop_entry: Option<Arc<StopEntry>>,
    /// Set if the folder has no readable leader epochs: the offset from which they are taken from the batches' headers.
    epochs_end: Option<Offset>,
}

impl Loader<'_> {
    fn run(mut self) -> Result<State, LoadError> {
        let dir = self.how.dir.clone();
        let found = self.look_around(&dir)?;
        let mut sealed = self.known_segments(&dir, &found)?;
        if self.how.shutdown == Shutdown::Unclean {
            self.check_batches(&dir, &mut sealed)?;
        }
        self.check_stop_entry(&sealed)?;
        self.restore_transaction_indexes(&dir, &found, &mut sealed)?;
        let last = sealed.pop();
        if self.how.shutdown != Shutdown::Clean || sealed.iter().any(|segment| !has_indexes(&found, segment)) {
            self.complete_indexes(&dir, &found, &mut sealed)?;
        }
        let first_base = sealed.first().or(last.as_ref()).map(SealedSegment::base_offset);
        let log_start = first_base.map_or(self.how.log_start, |base| base.max(self.how.log_start));
        let epochs = self.load_epochs(&found, first_base.unwrap_or(log_start));
        let producers =
            ProducerState::new(log_start, found.snapshots.clone()).with_stop_entry(self.stop_entry.as_ref());
        let mut state = State {
            dir: Arc::from(dir.as_path()),
            sealed: sealed.into(),
            active: ActiveSegment::new(last.as_ref().map_or(log_start, SealedSegment::base_offset), self.how.now_ms),
            log_start,
            log_end: log_start,
            high_watermark: log_start,
            recovery_point: self.recovery_point,
            flushed_offset: self.recovery_point,
            gaps_end: Offset(0),
            producers,
            epochs,
            stop_entry: self.stop_entry.clone(),
            progress: Default::default(),
            bytes_since_snapshot: 0,
            verifications: Default::default(),
            generation: 0,
            closed: false,
            folder_gone: false,
            file_checked_ms: 0,
            abandoned: false,
            torn: None,
        };
        self.load_active(&mut state, &found, last)?;
        self.settle(&mut state)?;
        Ok(state)
    }

    /// Lists the folder, and removes leftovers of earlier deletions and crashes.
    fn look_around(&self, dir: &Path) -> io::Result<Found> {
        let mut found = Found::default();
        let mut swapped = false;
        let (mut cleaned, mut queued, mut superseded) = (Vec::new(), Vec::new(), Vec::new());
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let name = entry.file_name();
            let Some(name) = name.to_str() else { continue };
            if name.ends_with(SWAP_SUFFIX) {
                swapped = true;
            } else if name.ends_with(CLEANED_SUFFIX) {
                cleaned.push(entry.path());
            } else if name.ends_with(DELETED_SUFFIX) && (self.deleted)() == DeletedFiles::Queue {
                queued.push(entry.path());
            } else if name.ends_with(DELETED_SUFFIX) || name.ends_with(".tmp") {
                remove(&entry.path())?;
            } else if name == LEADER_EPOCH_FILE {
                found.has_epochs = true;
            } else if let Some(offset) = snapshot_offset(name) {
                found.snapshots.push(offset);
            } else if let Some((kind, base_offset)) = SegmentFile::parse(name) {
                let kinds = found.segments.entry(base_offset).or_default();
                match kind {
                    SegmentFile::Log => superseded.extend(self.note_data_file(kinds, base_offset, entry.path())?),
                    SegmentFile::OffsetIndex => kinds.offset_index = true,
                    SegmentFile::TimeIndex => kinds.time_index = true,
                    SegmentFile::TransactionIndex => kinds.transaction_index = true,
                }
            }
        }
        if !superseded.is_empty() {
            // The name of the file that stays may not be durable yet.
            checkpoint::sync_dir(dir)?;
            superseded.iter().try_for_each(|path| remove(path))?;
            checkpoint::sync_dir(dir)?;
        }
        if swapped && swap::settle_replacements(dir, self.how.context.keyring())? {
            return self.look_around(dir);
        }
        self.how.context.defer_deletion(PendingDeletion { delay_ms: 0, files: queued });
        cleaned.iter().try_for_each(|path| remove(path))?;
        let orphans: Vec<Offset> =
            found.segments.iter().filter(|(_, kinds)| !kinds.log).map(|(base_offset, _)| *base_offset).collect();
        for base_offset in orphans {
            found.segments.remove(&base_offset);
            for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex, SegmentFile::TransactionIndex] {
                remove(&kind.path(dir, base_offset))?;
            }
        }
        Ok(found)
    }

    /// Notes the data file at `path`, and fails if its key is unknown. If the segment has another one, returns the one
    /// of the two that is superseded.
    fn note_data_file(&self, kinds: &mut Kinds, base_offset: Offset, path: PathBuf) -> io::Result<Option<PathBuf>> {
        let salt = Salt::of_file(&path);
        if let Some(salt) = salt {
            Keyring::owning(self.how.context.keyring(), salt, &path)?;
        }
        let twin = kinds.log.then(|| Segment::salted(base_offset, kinds.salt).path(&self.how.dir, SegmentFile::Log));
        if let Some(twin) = &twin
            && !supersedes(&path, twin)?
        {
            return Ok(Some(path));
        }
        (kinds.log, kinds.salt) = (true, salt);
        Ok(twin)
    }

    /// Lists every segment as a sealed one, the last segment included.
    fn known_segments(&self, dir: &Path, found: &Found) -> Result<Vec<SealedSegment>, LoadError> {
        let mut segments = Vec::with_capacity(found.segments.len());
        for (&base_offset, kinds) in &found.segments {
            let segment = Segment::salted(base_offset, kinds.salt);
            let bytes = fs::metadata(segment.path(dir, SegmentFile::Log))?.len();
            let size = u32::try_from(bytes)
                .ok()
                .filter(|size| *size <= i32::MAX as u32)
                .ok_or(load::SegmentLoadError::TooLarge { base_offset, bytes })?;
            segments.push(SealedSegment {
                segment,
                size,
                largest_timestamp: None,
                has_transaction_index: kinds.transaction_index,
                synced: true,
            });
        }
        let ends: Vec<Offset> = segments.iter().skip(1).map(SealedSegment::base_offset).collect();
        for (segment, end) in segments.iter_mut().zip(ends) {
            // A segment that ends exactly at the recovery point was flushed before it was sealed, and its indexes were
            // completed after that.
            segment.synced = end < self.recovery_point;
        }
        Ok(segments)
    }

    /// Rebuilds indexes of sealed segments that are missing or that a power cut may have damaged.
    fn complete_indexes(&self, dir: &Path, found: &Found, sealed: &mut [SealedSegment]) -> Result<(), LoadError> {
        for segment in sealed {
            let doubtful = self.how.shutdown == Shutdown::Unclean && !segment.synced;
            if has_indexes(found, segment) && !doubtful {
                continue;
            }
            tracing::warn!(partition = %self.how.topic_partition, segment = %segment.base_offset(), "rebuilding indexes");
            if doubtful {
                for kind in [SegmentFile::OffsetIndex, SegmentFile::TimeIndex] {
                    remove(&kind.path(dir, segment.base_offset()))?;
                }
            }
            let how = SegmentLoad {
                recovery_point: Offset(i64::MAX),
                visit_from: Offset(i64::MAX),
                check_tail: false,
                trusted: false,
                doubt_indexes: false,
                has_indexes: true,
                index_interval_bytes: self.how.config.index_interval_bytes,
                now_ms: self.how.now_ms,
            };
            let context = &self.how.context;
            match load::load(segment.segment.clone(), dir, context, &how, &mut |_, _| Ok(())) {
                Ok(mut loaded) => {
                    loaded.active.complete_indexes(dir)?;
                    if segment.synced {
                        // The next start takes this segment for synced as well.
                        loaded.active.sync_indexes(dir)?;
                    }
                    segment.largest_timestamp = loaded.active.seal().largest_timestamp;
                }
                // The segment stays readable up to the corrupt batch, and readers beyond it get an error.
                Err(error @ load::SegmentLoadError::Corrupt { .. }) => {
                    tracing::error!(partition = %self.how.topic_partition, %error, "cannot make indexes");
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn load_epochs(&mut self, found: &Found, first_base: Offset) -> LeaderEpochCache {
        if found.has_epochs {
            match LeaderEpochCache::load(&self.how.dir) {
                Ok(epochs) => return epochs,
                Err(error) => {
                    tracing::warn!(partition = %self.how.topic_partition, %error, "reading the leader epochs from the batches instead");
                }
            }
        }
        let entry = self.stop_entry.as_ref().filter(|entry| !entry.epochs.is_empty());
        let end = entry.map_or(first_base, |entry| entry.end_offset());
        let mut epochs = LeaderEpochCache::unwritten(entry.map_or(&[], |entry| &entry.epochs), found.has_epochs);
        epochs.truncate_from_end(end);
        self.epochs_end = Some(end);
        epochs
    }

    /// Loads the last segment, and brings producers and epochs up to its end.
    fn load_active(&self, state: &mut State, found: &Found, last: Option<SealedSegment>) -> Result<(), LoadError> {
        let how = self.how;
        let clean = how.shutdown == Shutdown::Clean;
        let dir = Arc::clone(&state.dir);
        let active_base = state.active.base_offset();
        let bases: Vec<Offset> = state.sealed.iter().map(SealedSegment::base_offset).chain([active_base]).collect();
        let unknown_end = Offset(i64::MAX);
        let snapshots_end = match how.shutdown {
            // A later snapshot may be on disk without other data that was derived from its batches, above all the
            // aborted transactions. So those batches are replayed.
            Shutdown::Unclean => self.recovery_point.max(state.log_start),
            Shutdown::Clean | Shutdown::SameBoot => {
                state.producers.remove_stray_snapshots(&dir, &bases)?;
                unknown_end
            }
        };
        let replayable_from = state.replayable_from();
        state.producers.set_end_offset(replayable_from);
        state.producers.truncate_and_reload(&dir, replayable_from, snapshots_end)?;
        let mut producers_from = self.producers_from(state);
        if clean && state.producers.needed_no_snapshot() {
            // A clean stop that stores the epochs also stores a snapshot, if there is any producer.
            producers_from = producers_from.max(self.epochs_end.unwrap_or(unknown_end));
        }
        state.producers.set_end_offset(producers_from);
        if let Some(last) = &last {
            state.replay_deleted(&last.segment, &how.context, &how.config)?;
            producers_from = state.producers.end_offset();
        }
        let epochs_from = self.epochs_end.unwrap_or(if clean { unknown_end } else { self.recovery_point });
        if !clean {
            // The batches hold these epochs as well, and a checkpoint that is older than a truncation has them wrong.
            state.epochs.truncate_from_end(self.recovery_point);
        }
        let indexed_to = self.recovery_point.min(found.first_without_index().unwrap_or(unknown_end));
        // An operator may have deleted batches because they are corrupt. Only the last of them can have an epoch that counts.
        let visit_from = producers_from.min(epochs_from.max(self.recovery_point.min(state.log_start + -1)));
        let mut replay = Replay::new(&mut state.producers, &mut state.epochs, &self.how.config);
        replay.indexed_to = indexed_to;
        replay.next_offset = self.recovery_point;
        if visit_from < active_base {
            replay_sealed(&mut replay, &state.sealed, &dir, &how.context, visit_from, active_base)?;
        } else if self.stop_entry.is_some() {
            replay.begin_segment(&dir, active_base)?;
        }
        let Some(last) = last else {
            state.producers.truncate_fully_and_start_at(&dir, state.log_start)?;
            return Ok(());
        };
        let load = SegmentLoad {
            recovery_point: self.recovery_point,
            visit_from,
            check_tail: !clean,
            trusted: clean,
            doubt_indexes: how.shutdown == Shutdown::Unclean,
            has_indexes: has_indexes(found, &last),
            index_interval_bytes: how.config.index_interval_bytes,
            now_ms: how.now_ms,
        };
        let loaded =
            load::load(last.segment, &dir, &how.context, &load, &mut |file, scanned| replay.take_in(file, scanned))?;
        state.gaps_end = replay.gaps_end;
        let mut aborted = (producers_from, replay.aborted);
        state.active = loaded.active;
        state.log_end = loaded.next_offset;
        if !clean && state.active.lacks_index_below(self.recovery_point) {
            // A start after a power cut trusts every index entry of flushed batches, so the entries must be durable.
            state.active.write_indexes(&dir)?;
            state.active.sync_indexes(&dir)?;
        }
        if producers_from != unknown_end && state.producers.end_offset() > state.log_end {
            // The snapshot covers batches that did not survive.
            aborted = self.reload_producers(state, indexed_to)?;
        }
        let has_index = last.has_transaction_index || state.sealed.iter().any(|sealed| sealed.has_transaction_index);
        if has_index || !aborted.1.is_empty() {
            rebuild_transaction_indexes(state, aborted.0, &aborted.1)?;
        }
        if clean && producers_from < state.log_end {
            self.replace_omitted_snapshot(state);
        }
        Ok(())
    }

    /// The offset from which the producers must be replayed. A segment without a snapshot at its base normally means
    /// that no producer was known there. After a power cut this holds only for segments that begin below the recovery
    /// point, because snapshots that no flush had made durable may be lost.
    fn producers_from(&self, state: &State) -> Offset {
        let base_offset = match self.how.shutdown {
            Shutdown::Unclean => state.base_offset_at(state.segment_index(self.recovery_point + -1)),
            Shutdown::Clean | Shutdown::SameBoot => state.active.base_offset(),
        };
        replay_start(&state.producers, base_offset)
    }

    /// Replays the producers again from an older snapshot. Returns the offset from which batches were replayed, and the
    /// transactions that they abort.
    fn reload_producers(
        &self,
        state: &mut State,
        indexed_to: Offset,
    ) -> Result<(Offset, Vec<AbortedTransaction>), LoadError> {
        let dir = Arc::clone(&state.dir);
        state.producers.truncate_and_reload(&dir, state.replayable_from(), state.log_end)?;
        state.producers.set_end_offset(self.producers_from(state));
        state.replay_deleted(&state.active.segment.clone(), &self.how.context, &self.how.config)?;
        let from = state.producers.end_offset();
        let mut replay = Replay::new(&mut state.producers, &mut state.epochs, &self.how.config);
        replay.indexed_to = indexed_to;
        let active_base = state.active.base_offset();
        replay_sealed(&mut replay, &state.sealed, &dir, &self.how.context, from, active_base)?;
        let file = state.active.segment.data(&dir, &self.how.context, false)?;
        load::visit_batches(&file, state.active.size, from, &mut |file, scanned| replay.take_in(file, scanned))?;
        Ok((from, replay.aborted))
    }

    /// Makes offsets, epochs and producers agree with the log's start and end.
    fn settle(&self, state: &mut State) -> Result<(), LoadError> {
        let dir = Arc::clone(&state.dir);
        if state.log_end < state.log_start {
            tracing::warn!(
                partition = %self.how.topic_partition, log_end = %state.log_end, log_start = %state.log_start,
                "the log ends before its start, beginning again there"
            );
            for segment in state.sealed.edit(std::mem::take).into_iter().chain([state.active.seal()]) {
                segment.segment.close();
                for file in segment.segment.rename_deleted(&dir)? {
                    remove(&file)?;
                }
            }
            state.active = ActiveSegment::new(state.log_start, self.how.now_ms);
            state.active.segment.data(&dir, &self.how.context, true)?;
            // The name of the empty file preserves the offset for the next start.
            checkpoint::sync_dir(&dir)?;
            state.producers.truncate_fully_and_start_at(&dir, state.log_start)?;
            state.epochs.clear();
            state.log_end = state.log_start;
        }
        let log_end = state.log_end;
        state.void_stop_entry_from(log_end);
        state.producers.set_end_offset(log_end);
        state.forget_silent_producers(self.how.now_ms, self.how.producer_id_expiration_ms);
        state.epochs.truncate_from_end(log_end);
        state.epochs.truncate_from_start(state.log_start);
        if self.how.shutdown == Shutdown::Clean {
            state.recovery_point = log_end;
            state.active.folder_synced = state.active.size > 0;
        }
        if state.recovery_point > log_end {
            tracing::warn!(
                partition = %self.how.topic_partition, %log_end, recovery_point = %state.recovery_point,
                "the log ends before what was flushed: the disk has lost records, or the checkpoint is older than a truncation"
            );
            state.recovery_point = log_end;
        }
        state.flushed_offset = state.recovery_point;
        if state.recovery_point < log_end {
            // An upper bound: it is unknown how much of these bytes is on the disk.
            let unsynced = state.sealed.iter().filter(|sealed| !sealed.synced).map(|sealed| u64::from(sealed.size));
            state.progress.appended_bytes = unsynced.sum::<u64>() + u64::from(state.active.size);
        }
        // The handles that recovery opened are closed, because the partition may stay idle.
        state.sealed.iter().for_each(|sealed| sealed.segment.close());
        state.active.segment.close();
        Ok(())
    }
}

fn has_indexes(found: &Found, segment: &SealedSegment) -> bool {
    found.segments.get(&segment.base_offset()).is_some_and(|kinds| kinds.offset_index && kinds.time_index)
}

fn remove(path: &Path) -> io::Result<()> {
    if_there(faults::meet(Operation::Rename).and_then(|()| fs::remove_file(path))).map(drop)
}
