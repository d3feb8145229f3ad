//! One partition's log.
//!
//! Owns the segments of a partition and everything that must change together with them: end, start, high watermark and
//! last stable offset, producers, leader epochs, the recovery point. Corresponds to Kafka's `UnifiedLog` and
//! `LocalLog`.
//!
//! Synchronous. One mutex guards the state. It is held for the write of an append, but not while batches are read for a
//! client or segments are fsynced. The log has no thread, no clock and no configuration file: the caller flushes,
//! applies retention, passes the time, and removes the files that [`StorageContext`] queues. It knows batches, not
//! APIs. It reads the records of every batch that a client produces. Of stored batches it decodes only those that a
//! look-up by time, a transaction marker or retention needs.
//!
//! Invariants: `log_start <= high_watermark <= log_end`; `recovery_point <= flushed_offset <= log_end`; the last
//! segment is the active one, and base offsets ascend; the batches below the flushed offset have been fsynced, and
//! below the recovery point their indexes and leader epochs too; after a failed fsync, or a write that failed for
//! another reason than a shortage, the directory is offline and no append or flush succeeds any more.
//!
//! `append` writes. `validate`, `record_rules` and `recompress` check and change a client's batches. `read` and `time`
//! look up. `flush` makes data durable. `roll`, `retention`, `truncate` and `replace` change the set of segments.
//! `cleaned` tells how far compaction came. `load` opens a log. `replay` rebuilds producers and epochs from the batches.
//! `recall` finds earlier batches of producers that a snapshot does not hold. `invariants` asserts the invariants.
//! `write_back` writes the appends of background work to the disk in slices.
//! `export` reads batches for an upload, and `tiered` joins the log to the records that were uploaded.
//! `encrypt` gives a new segment its key, and rewrites plain segments. `scrub` finds and mends damaged batches.
//! `order` checks the base offsets around a read. `checkpointed` knows the offsets in the directory's checkpoints.
//! `hidden` has the start that clients see. `close` leaves the files of a clean stop.

mod admission;
mod age;
mod append;
mod append_info;
mod checkpointed;
mod cleaned;
mod close;
mod encrypt;
mod error;
mod export;
mod file_slice;
mod flush;
mod hidden;
mod invariants;
mod load;
mod order;
mod producer_traces;
mod read;
mod recall;
mod recompress;
mod record_rules;
mod replace;
mod replay;
mod retention;
mod roll;
mod scrub;
mod sealed_segments;
mod state;
mod tiered;
mod time;
mod transactions;
mod truncate;
mod validate;
mod write_back;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI32, AtomicI64, AtomicU32, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard, RwLock};
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId, TopicPartition};

pub use admission::{Admission, Verification};
pub use append_info::{AppendInfo, AppendOrigin};
pub(crate) use cleaned::{CleanedMark, Dirt, DirtySegment};
pub(crate) use close::Closing;
pub(crate) use encrypt::COPIED_PIECE_BYTES;
pub use error::{
    AppendError, EpochEnd, LoadError, LogStartError, ReadError, RefusedRecord, RefusedRecords, ReplaceError,
    StorageError,
};
pub use export::{Export, producers_after};
pub use file_slice::FileSlice;
pub(crate) use flush::Depth;
pub use flush::PendingFlush;
pub use hidden::Hidden;
pub(crate) use load::DeletedFiles;
pub use load::{LogLoad, Shutdown};
pub(crate) use producer_traces::ProducerTraces;
pub use read::{LogRead, ReadUpperBound};
pub(crate) use replace::SegmentsKept;
pub use replace::{ReplaceableSegment, Replacement};
pub use scrub::{Checked, CopyError, Damage, DamagedSegment, Reading, SoundCopy};
pub use tiered::Uploaded;
pub use time::TimestampAndOffset;
pub use transactions::{AbortedTxn, ProducerSnapshotView};
pub use validate::MAX_DECOMPRESSED_BYTES;

pub use crate::segment::load::SegmentLoadError;

use crate::config::LogConfig;
use crate::context::StorageContext;
use crate::leader_epoch_cache::EpochEntry;
use crate::producer_state::DEFAULT_PRODUCER_ID_EXPIRATION_MS;
use crate::shortage::Shortage;
use checkpointed::Checkpointed;
use state::State;

/// Interval at which a thread that waits for the lock checks whether the disk has stopped answering.
const LOCK_LOOK: Duration = Duration::from_millis(50);

/// One partition's log. `Send + Sync`; shared as `Arc<Log>`.
#[derive(Debug)]
pub struct Log {
    topic_partition: TopicPartition,
    topic_id: TopicId,
    context: Arc<StorageContext>,
    config: RwLock<Arc<LogConfig>>,
    /// Held by the one [`Replacement`] that is being made.
    replacement: Mutex<()>,
    /// Held while segments are removed, cut or replaced, and while the folder is renamed. Locked before `state`.
    segments: Mutex<()>,
    state: Mutex<State>,
    /// Held during the fsync of a segment. The kernel reports a failure to only one of two calls on the same handle.
    syncing: Mutex<()>,
    /// Whether the directory's flusher has the log on its list for a later flush.
    is_flush_planned: AtomicBool,
    offsets: PublishedOffsets,
    /// Counter of changes of the files' names, by replacements or with the folder. Grows before the names change.
    replacements: AtomicU32,
    /// Number of [`SegmentsKept`]. While there is one, no segment is replaced.
    segments_kept: AtomicU32,
    /// May be locked while `state` is locked, not the other way round.
    cleaned: Mutex<CleanedMark>,
    /// Offset below which compaction has looked for later records. Any record below it may have replaced another.
    compared_to: AtomicI64,
    /// Offset below which batches may be without records, also if the log is no longer compacted.
    emptied_to: AtomicI64,
    /// See [`Log::cleaning_settings_age`].
    cleaning_settings_since: Mutex<Instant>,
    /// Bytes of the batches that were in the bucket too at the last check of a tiered log's retention.
    uploaded_bytes: AtomicU64,
    /// See [`Log::overdue_end`]; 0 for none.
    overdue_end: AtomicI64,
    checkpointed: Checkpointed,
    hiding: hidden::Hiding,
    producer_id_expiration_ms: AtomicI64,
}

/// Copies of parts of the state that are read without the lock.
#[derive(Debug, Default)]
struct PublishedOffsets {
    log_start: AtomicI64,
    log_end: AtomicI64,
    /// The newest leader epoch, -1 if none.
    latest_epoch: AtomicI32,
    high_watermark: AtomicI64,
    last_stable: AtomicI64,
    recovery_point: AtomicI64,
    flushed_offset: AtomicI64,
    unflushed_bytes: AtomicU64,
    size_bytes: AtomicU64,
    generation: AtomicU32,
}

impl Log {
    fn from_state(
        topic_partition: TopicPartition,
        topic_id: TopicId,
        context: Arc<StorageContext>,
        config: Arc<LogConfig>,
        state: State,
    ) -> Self {
        state.assert_offsets_in_order();
        let log = Self {
            topic_partition,
            topic_id,
            context,
            config: RwLock::new(config),
            replacement: Mutex::default(),
            segments: Mutex::default(),
            syncing: Mutex::default(),
            is_flush_planned: AtomicBool::new(false),
            emptied_to: AtomicI64::new(state.log_end.0),
            state: Mutex::new(state),
            offsets: PublishedOffsets::default(),
            replacements: AtomicU32::new(0),
            segments_kept: AtomicU32::new(0),
            cleaned: Mutex::default(),
            compared_to: AtomicI64::new(0),
            cleaning_settings_since: Mutex::new(Instant::now()),
            uploaded_bytes: AtomicU64::new(0),
            overdue_end: AtomicI64::new(0),
            checkpointed: Checkpointed::default(),
            hiding: Default::default(),
            producer_id_expiration_ms: AtomicI64::new(DEFAULT_PRODUCER_ID_EXPIRATION_MS),
        };
        log.store_offsets(&log.state.lock());
        log.set_checkpointed_start(log.log_start_offset());
        log
    }

    /// The topic and partition of this log.
    pub fn topic_partition(&self) -> &TopicPartition {
        &self.topic_partition
    }

    /// The id of its topic.
    pub fn topic_id(&self) -> TopicId {
        self.topic_id
    }

    /// The context of the log directory that holds this log.
    pub fn context(&self) -> &Arc<StorageContext> {
        &self.context
    }

    /// The partition's folder. It changes when the folder is renamed.
    pub fn dir(&self) -> PathBuf {
        self.state.lock().dir.to_path_buf()
    }

    /// The log's configuration.
    pub fn config(&self) -> Arc<LogConfig> {
        Arc::clone(&self.config.read())
    }

    /// Changes the configuration. It applies from the next append, roll or retention on.
    pub fn set_config(&self, config: Arc<LogConfig>) {
        let mut own = self.config.write();
        if (own.cleanup, own.delete_retention_ms) != (config.cleanup, config.delete_retention_ms) {
            *self.cleaning_settings_since.lock() = Instant::now();
        }
        *own = config;
        self.note_overdue(Offset(0));
    }

    /// The time for which `cleanup.policy` and `delete.retention.ms` are known to have had their present values.
    pub fn cleaning_settings_age(&self) -> Duration {
        self.cleaning_settings_since.lock().elapsed()
    }

    /// The time for which a silent producer is remembered.
    pub fn producer_id_expiration_ms(&self) -> i64 {
        self.producer_id_expiration_ms.load(Ordering::Relaxed)
    }

    /// Sets the time for which a silent producer is remembered (`producer.id.expiration.ms`).
    pub fn set_producer_id_expiration_ms(&self, expiration_ms: i64) {
        self.producer_id_expiration_ms.store(expiration_ms, Ordering::Relaxed);
    }

    /// The first offset that can be read.
    pub fn log_start_offset(&self) -> Offset {
        Offset(self.offsets.log_start.load(Ordering::Acquire))
    }

    /// The offset that the next record gets.
    pub fn log_end_offset(&self) -> Offset {
        Offset(self.offsets.log_end.load(Ordering::Acquire))
    }

    /// The high watermark: records below it are committed.
    pub fn high_watermark(&self) -> Offset {
        Offset(self.offsets.high_watermark.load(Ordering::Acquire))
    }

    /// The last stable offset, where readers of committed data stop. Records below it are committed, and so are the
    /// outcomes of their transactions.
    pub fn last_stable_offset(&self) -> Offset {
        Offset(self.offsets.last_stable.load(Ordering::Acquire))
    }

    /// The offset below which every record was fsynced, and survives a power cut.
    pub fn flushed_offset(&self) -> Offset {
        Offset(self.offsets.flushed_offset.load(Ordering::Acquire))
    }

    /// The offset below which the indexes and leader epochs were fsynced too, so that a start need not check the batches.
    pub fn recovery_point(&self) -> Offset {
        Offset(self.offsets.recovery_point.load(Ordering::Acquire))
    }

    /// Number of appended bytes that may not be fsynced yet.
    pub fn unflushed_bytes(&self) -> u64 {
        self.offsets.unflushed_bytes.load(Ordering::Relaxed)
    }

    /// Total size of all segments' batches.
    pub fn size_bytes(&self) -> u64 {
        self.offsets.size_bytes.load(Ordering::Relaxed)
    }

    /// Number of segments, the active one included.
    pub fn segments_count(&self) -> usize {
        self.state.lock().sealed.len() + 1
    }

    /// Raises the high watermark to `offset`, at most to the log end. It never moves back. Returns the current high
    /// watermark.
    pub fn set_high_watermark(&self, offset: Offset) -> Offset {
        if offset <= self.high_watermark() {
            return self.high_watermark();
        }
        // While the disk does not answer, no reader is served either, so the high watermark can stay.
        let Ok(mut state) = self.lock_answering() else { return self.high_watermark() };
        let offset = offset.min(state.log_end);
        if offset > state.high_watermark {
            state.high_watermark = offset;
            state.producers.on_high_watermark_updated(offset);
            self.publish(&state);
            self.context.on_activity();
        }
        state.high_watermark
    }

    /// The base offset of the first segment. The log start is at or above it.
    pub fn first_segment_base_offset(&self) -> Offset {
        self.state.lock().base_offset_at(0)
    }

    /// The time of the last write to the active segment, if that has a file. May wait for the disk.
    pub fn last_write_ms(&self) -> Option<i64> {
        let state = self.lock_to_read().ok()?;
        state.active.segment.last_write_ms(&state.dir).ok()
    }

    /// The newest leader epoch.
    pub fn latest_epoch(&self) -> Option<LeaderEpoch> {
        let latest = LeaderEpoch(self.offsets.latest_epoch.load(Ordering::Acquire));
        (latest != LeaderEpoch::NONE).then_some(latest)
    }

    /// Up to `most` of the newest leader epochs that have records, each with the offset of its first record, oldest
    /// first. Fails while the disk does not answer.
    pub fn newest_epochs(&self, most: usize) -> Result<Vec<EpochEntry>, ReadError> {
        let state = self.lock_to_read()?;
        let entries = state.epochs.entries();
        // A leader notes where its epoch starts before it writes anything.
        let with_records = &entries[..entries.partition_point(|entry| entry.start_offset < state.log_end)];
        Ok(with_records[with_records.len().saturating_sub(most)..].to_vec())
    }

    /// The largest epoch at or below `epoch`, and its end offset. Returns -1 and -1 if `epoch` is newer than all known
    /// epochs (KIP-101, KIP-279). Fails while the disk does not answer.
    pub fn end_offset_for_epoch(&self, epoch: LeaderEpoch) -> Result<EpochEnd, ReadError> {
        let state = self.lock_to_read()?;
        Ok(state.epochs.end_offset_for(epoch, state.log_end))
    }

    /// The leader epoch of the record at `offset`. Fails while the disk does not answer.
    pub fn epoch_for_offset(&self, offset: Offset) -> Result<Option<LeaderEpoch>, ReadError> {
        Ok(self.lock_to_read()?.epochs.epoch_for_offset(offset))
    }

    /// Notes that `epoch` starts at `offset`. The next flush writes this to disk; until then a restart reads it from
    /// the batches. Does nothing while the disk does not answer: the epoch's first batch notes it again.
    pub fn assign_epoch_start(&self, epoch: LeaderEpoch, offset: Offset) {
        if let Ok(mut state) = self.lock_answering() {
            state.epochs.assign(epoch, offset);
            self.publish_checked(&state);
        }
    }

    /// Copies the offsets for readers that do not take the lock.
    fn store_offsets(&self, state: &MutexGuard<'_, State>) {
        let offsets = &self.offsets;
        // The epoch is stored before the log end. A follower sends both to its leader, and must never name an epoch that
        // is older than that of its last record.
        offsets.latest_epoch.store(state.epochs.latest_epoch().unwrap_or(LeaderEpoch::NONE).0, Ordering::Release);
        self.hiding.publish(state);
        offsets.log_start.store(state.log_start.0, Ordering::Release);
        offsets.log_end.store(state.log_end.0, Ordering::Release);
        offsets.high_watermark.store(state.high_watermark.0, Ordering::Release);
        offsets.last_stable.store(state.last_stable_offset().0, Ordering::Release);
        offsets.recovery_point.store(state.recovery_point.0, Ordering::Release);
        offsets.generation.store(state.generation, Ordering::Release);
        offsets.flushed_offset.store(state.flushed_offset.0, Ordering::Release);
        let unflushed_bytes = if state.abandoned { 0 } else { state.progress.unflushed_bytes() };
        let before = offsets.unflushed_bytes.load(Ordering::Relaxed);
        if unflushed_bytes != before {
            offsets.unflushed_bytes.store(unflushed_bytes, Ordering::Relaxed);
            self.context.on_unflushed_bytes(before, unflushed_bytes);
        }
        offsets.size_bytes.store(state.size_bytes(), Ordering::Relaxed);
    }

    /// Counter of truncations. Anything that was computed from the records before a truncation is invalid after it.
    pub fn generation(&self) -> u32 {
        self.offsets.generation.load(Ordering::Acquire)
    }

    /// Takes the directory offline for good, unless `error` is a shortage of disk space, file handles or memory.
    fn fail(&self, doing: &'static str, error: io::Error) -> StorageError {
        self.context.fail(&format!("{doing} of {}", self.topic_partition), &error);
        match Shortage::of(&error) {
            Some(Shortage::Room) => StorageError::DiskFull { dir: self.context.path().display().to_string() },
            Some(Shortage::Handles) => StorageError::OutOfHandles,
            Some(Shortage::Memory) => StorageError::OutOfMemory,
            None => {
                assert!(self.context.is_offline(), "a failed {doing} would be repeated");
                StorageError::Io { doing, error }
            }
        }
    }

    /// Fails if the directory is offline or does not answer.
    #[inline]
    fn check_online(&self) -> Result<(), StorageError> {
        if self.context.is_available() { Ok(()) } else { Err(self.unavailable()) }
    }

    #[cold]
    fn unavailable(&self) -> StorageError {
        let reason = self.context.unavailable_reason().unwrap_or("it did not answer");
        StorageError::DirOffline { dir: self.context.path().display().to_string(), reason: reason.to_owned() }
    }

    /// Locks the state. Fails if the directory does not answer, because the thread that holds the lock may then keep it
    /// until the disk answers.
    #[inline]
    fn lock_answering(&self) -> Result<MutexGuard<'_, State>, StorageError> {
        let mut state = self.lock_as_it_is()?;
        self.mend(&mut state)?;
        Ok(state)
    }

    /// Like [`Self::lock_answering`], for reads.
    fn lock_to_read(&self) -> Result<MutexGuard<'_, State>, ReadError> {
        self.lock_answering().map_err(|error| ReadError::Io(error.into()))
    }

    /// Like [`Self::lock_answering`], but does not read the log again after an interrupted truncation, so the state may
    /// differ from the disk.
    #[inline]
    fn lock_as_it_is(&self) -> Result<MutexGuard<'_, State>, StorageError> {
        match self.state.try_lock() {
            Some(state) => Ok(state),
            None => self.wait_for(&self.state),
        }
    }

    /// Keeps the segments and the folder's name as they are until the guard is dropped. Appends, rolls and reads go on.
    /// Fails if the directory does not answer.
    fn lock_segments(&self) -> Result<MutexGuard<'_, ()>, StorageError> {
        self.wait_for(&self.segments)
    }

    fn wait_for<'a, T>(&self, mutex: &'a Mutex<T>) -> Result<MutexGuard<'a, T>, StorageError> {
        loop {
            if let Some(guard) = mutex.try_lock_for(LOCK_LOOK) {
                return Ok(guard);
            }
            if self.context.is_stalled() {
                return Err(self.unavailable());
            }
        }
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        self.context.on_unflushed_bytes(self.unflushed_bytes(), 0);
    }
}

#[cfg(test)]
pub(crate) mod tests;
