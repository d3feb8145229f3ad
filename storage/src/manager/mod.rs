//! Manages all logs in all log directories of a node.
//!
//! Owns the directories (their locks and identities), the map from partition to log, placement, start and stop, and the
//! background work: two flusher threads per directory, one housekeeping thread, the log cleaner's threads, and for a
//! while one that encrypts plain segments (Kafka's `LogManager`, and the storage half of `ReplicaManager`). Knows nothing
//! of leaders, replicas or requests: the caller decides which writes are allowed and what is committed.
//!
//! - [`LogManager::open`] takes locks and reads identities, in a few milliseconds whatever is on disk.
//! - [`LogManager::load`] opens partitions in parallel; each is in service as soon as it is open.
//! - [`LogManager::commit_flush`] is the group commit: requests that wait for the same disk share an fsync.
//! - [`LogManager::close`] flushes and checkpoints all logs; a manager that is only dropped leaves the disk as
//!   `kill -9` would.
//!
//! Invariants: a directory that failed stays offline as long as the process runs, and the process goes on; a recovery
//! point is written only for records that were fsynced; idle threads sleep.

mod bulk_flush;
mod checkpoints;
mod cleaning;
mod close;
mod config;
mod directory;
mod disk_space;
mod doubt;
mod duplicates;
mod encrypter;
mod error;
mod flusher;
mod forecast;
mod futures;
mod hidden;
mod housekeeping;
mod identities;
mod letter_case;
mod load;
mod lost_logs;
mod metadata_log_record;
mod metrics;
pub(crate) mod partition_dir;
mod partition_metadata;
mod partitions;
mod relief;
mod spare_room;
mod state;
mod status;
mod stop_entries;
mod watcher;

use std::collections::HashMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::sync::{Arc, OnceLock};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, RwLock};
use uuid::Uuid;
use weir_protocol::ids::{BrokerEpoch, Offset, TopicId, TopicPartition};

pub use cleaning::{CleanerState, CleaningStatus, LastPass, NextPass};
pub use config::{
    CleanedEverywhere, CleanerConfig, Clock, DISK_FULL_CHECK_MS, DISK_RESERVE_BYTES, DISK_RESERVE_PER_MILLE,
    DISK_RESUME_PER_MILLE, LogManagerConfig, MAX_CLEANER_THREADS, MAX_UNFLUSHED_BYTES, MAX_WAITING_FLUSHES, OnOffline,
    PRODUCER_EXPIRATION_CHECK_MS, SHORTAGE_RETRY,
};
pub use disk_space::usable_bytes;
pub use error::{CreateError, DeleteError, MoveError, OpenError};
pub use forecast::{FORECAST_HORIZON, TimeLeft};
pub use futures::Moving;
pub use hidden::HiddenFolder;
pub use load::has_partitions;
pub use load::{Assignment, LoadSummary};
pub use metadata_log_record::MetadataLogRecord;
pub use metrics::{Counter, LogManagerMetrics};
pub use partition_metadata::PARTITION_METADATA_FILE;
pub use status::{CopyStatus, LogDirStatus, LogDirUsage};

use crate::config::LogConfig;
use crate::context::StorageContext;
use crate::encryption::Keyring;
use crate::file_cache::FileCache;
use crate::identity::{IdentityError, LastStop};
use crate::log::{Depth, Log, StorageError};
use crate::producer_state::ProducerStateEntry;
use cleaning::Cleaning;
use directory::Directory;
use encrypter::Encrypter;
use flusher::{FlushQueue, Waiting};
use housekeeping::Schedule;
use state::{Alarm, Shared, Slot};

/// Selects one of a directory's queues.
type QueueOf = fn(&Directory) -> &FlushQueue;

/// A directory's queues, with the names of their threads.
const QUEUES: [(&str, QueueOf); 2] = [("commit", |it| &it.commits), ("flush", |it| &it.flushes)];

/// All logs of a node. Shared by reference; all methods take `&self`.
pub struct LogManager {
    shared: Arc<Shared>,
    /// Held while loading, so that a stop waits for it.
    loading: Mutex<()>,
    vanished: OnceLock<Vec<TopicPartition>>,
    is_in_doubt: AtomicBool,
    schedule: Arc<Mutex<Schedule>>,
    housekeeper: Mutex<Option<JoinHandle<()>>>,
    flushers: Mutex<Vec<JoinHandle<()>>>,
    encrypter: Mutex<Option<Encrypter>>,
}

/// State of a partition on this node.
#[derive(Clone, Debug)]
pub enum LogStatus {
    /// The partition is not on this node.
    Absent,
    /// The partition is being opened, created or deleted.
    Loading,
    /// In service.
    Online(Arc<Log>),
    /// Found at start, but could not be opened, for this reason.
    Failed(Arc<str>),
}

impl LogManager {
    /// Locks the directories and checks that they belong to this node; reads no partition.
    pub fn open(config: LogManagerConfig) -> Result<Self, OpenError> {
        let identities = identities::open(&config)?;
        let files = Arc::new(config.max_open_files.map_or_else(FileCache::sized_for_process, FileCache::new));
        let directories: Vec<_> = identities
            .into_iter()
            .enumerate()
            .map(|(index, mut identity)| {
                let keyring = identity.open_keyring(config.master_keys.as_deref())?.map(Arc::new);
                let path = identity.path().to_owned();
                let context = StorageContext::with_keyring(&path, Arc::clone(&files), keyring);
                let directory = Directory::new(index, identity, context).map(Arc::new);
                directory.map_err(|source| IdentityError::Unusable { path, doing: "opening it", source })
            })
            .collect::<Result<_, _>>()?;
        let alarm = Arc::new(Alarm::default());
        for directory in &directories {
            watcher::watch(directory, &alarm, config.on_offline.clone());
        }
        let is_in_doubt = AtomicBool::new(doubt::is_noted(&directories));
        let shared = Arc::new(Shared {
            producer_id_expiration_ms: AtomicI64::new(config.producer_id_expiration_ms),
            cleaning: Cleaning::new(config.cleaner.clone()),
            config,
            directories,
            logs: RwLock::new(HashMap::new()),
            futures: Mutex::default(),
            deletions: Mutex::default(),
            hidden: Mutex::default(),
            expiry_clock: OnceLock::new(),
            metrics: LogManagerMetrics::default(),
            alarm,
            flush_ms: AtomicI64::new(i64::MAX),
            surveyed: AtomicBool::new(false),
            may_stop_lean: AtomicBool::new(false),
            closed: AtomicBool::new(false),
        });
        let schedule = Arc::new(Mutex::new(Schedule::new(&shared, shared.monotonic_ms())));
        let manager = Self {
            shared,
            loading: Mutex::default(),
            vanished: OnceLock::new(),
            is_in_doubt,
            schedule,
            housekeeper: Mutex::default(),
            flushers: Mutex::default(),
            encrypter: Mutex::default(),
        };
        for directory in &manager.shared.directories {
            relief::start(&manager.shared, directory);
        }
        if manager.shared.config.background {
            manager.start_threads().map_err(OpenError::Thread)?;
        }
        Ok(manager)
    }

    fn start_threads(&self) -> io::Result<()> {
        const STACK_BYTES: usize = 512 * 1024;
        for directory in &self.shared.directories {
            for (name, queue) in QUEUES {
                let (shared, directory) = (Arc::clone(&self.shared), Arc::clone(directory));
                let thread = std::thread::Builder::new()
                    .name(format!("weir-{name}-{}", directory.index))
                    .stack_size(STACK_BYTES)
                    .spawn(move || flusher::run(&shared, &directory, queue(&directory)))?;
                self.flushers.lock().push(thread);
            }
        }
        let (shared, schedule) = (Arc::clone(&self.shared), Arc::clone(&self.schedule));
        let thread =
            std::thread::Builder::new().name("weir-housekeep".to_owned()).stack_size(STACK_BYTES).spawn(move || {
                let mut wait_ms = 0;
                while shared.alarm.wait(wait_ms) {
                    let now_ms = shared.monotonic_ms();
                    wait_ms = schedule.lock().run(&shared, now_ms).saturating_sub(now_ms);
                }
            })?;
        *self.housekeeper.lock() = Some(thread);
        Ok(())
    }

    /// Starts the cleaner's threads if `config` is that of a compacted log. A node without such logs has none.
    fn start_cleaner_for(&self, config: &LogConfig) {
        if config.cleanup.compact {
            self.shared.cleaning.note_compacted_log();
            self.start_cleaner();
        }
    }

    fn start_cleaner(&self) {
        if self.shared.config.background
            && !self.shared.is_closed()
            && let Err(error) = Cleaning::start_threads(&self.shared)
        {
            tracing::warn!(%error, "cannot start a thread of the log cleaner: raise the limit of processes (ulimit -u)");
        }
    }

    /// Starts the thread that encrypts plain segments, if the directories are encrypted and have such segments.
    fn start_encrypter(&self) {
        let mut encrypter = self.encrypter.lock();
        if self.shared.config.background && !self.shared.is_closed() && encrypter.is_none() {
            match Encrypter::start(&self.shared) {
                Ok(started) => *encrypter = started,
                Err(error) => {
                    tracing::warn!(%error, "cannot start the thread that encrypts segments: raise the limit of processes (ulimit -u), and restart");
                }
            }
        }
    }

    /// Encrypts the plain segments of all logs, on this thread; returns whether none is left. For owners without the
    /// background threads.
    pub fn encrypt_plain_segments(&self) -> bool {
        encrypter::encrypt_all(&self.shared, &|| true)
    }

    /// The keys of the files in the directory with this id, if it is encrypted.
    pub fn keyring(&self, directory: Uuid) -> Option<Arc<Keyring>> {
        self.shared.directories.iter().find(|found| found.id == directory)?.context.shared_keyring()
    }

    /// Writes the id of the cluster into every directory, once it is known.
    pub fn record_cluster_id(&self, cluster_id: &str) -> Result<(), IdentityError> {
        self.shared.directories.iter().try_for_each(|directory| directory.identity.lock().record_cluster_id(cluster_id))
    }

    /// The id of the cluster that the directories belong to, once it is known.
    pub fn cluster_id(&self) -> Option<String> {
        self.shared.directories.iter().find_map(|directory| directory.identity.lock().cluster_id().map(str::to_owned))
    }

    /// Access to the id of the metadata log in the directory with this id.
    pub fn metadata_log_record(&self, directory: Uuid) -> Option<MetadataLogRecord> {
        let found = self.shared.directories.iter().find(|found| found.id == directory);
        found.map(|directory| MetadataLogRecord(Arc::downgrade(directory)))
    }

    /// State in which the previous process left the directories; the worst one counts.
    pub fn last_stop(&self) -> LastStop {
        let stops = self.shared.directories.iter().map(|directory| directory.last_stop);
        let severity = |stop: &LastStop| match stop {
            LastStop::New => 0,
            LastStop::Clean(_) => 1,
            LastStop::SameBoot => 2,
            LastStop::Unclean => 3,
        };
        stops.max_by_key(severity).unwrap_or(LastStop::New)
    }

    /// The oldest broker epoch in which a directory was last closed cleanly. A directory that was restored from a backup
    /// has an older one than the others.
    pub fn oldest_clean_stop(&self) -> Option<BrokerEpoch> {
        let epoch = |stop| if let LastStop::Clean(epoch) = stop { epoch } else { None };
        self.shared.directories.iter().filter_map(|directory| epoch(directory.last_stop)).min()
    }

    /// Notes that the controller knows how this node stopped: see
    /// [`crate::identity::DirectoryIdentity::record_boot_id`]. A directory where a log could not be opened keeps the state
    /// of its last stop, because a power cut may have damaged that log. So does a directory that has failed.
    pub fn acknowledge_last_stop(&self) {
        self.shared.directories.iter().for_each(|directory| directory.acknowledge_last_stop());
    }

    /// Opens every partition on disk, on a bounded number of threads, and returns when all are done. `assign` decides
    /// whether a folder with this topic id belongs to this node (`None`: the folder has no readable id). `on_ready` is
    /// called on a recovery thread with each log that comes into service.
    pub fn load(
        &self,
        assign: &(dyn Fn(&TopicPartition, Option<TopicId>) -> Assignment + Sync),
        on_ready: &(dyn Fn(&Arc<Log>) + Sync),
    ) -> LoadSummary {
        self.load_registered(assign, &|_| None, on_ready)
    }

    /// Like [`Self::load`]. `directory_of` returns the directory that the metadata registers for a partition, which helps to
    /// choose between two folders of it.
    pub fn load_registered(
        &self,
        assign: &(dyn Fn(&TopicPartition, Option<TopicId>) -> Assignment + Sync),
        directory_of: &dyn Fn(&TopicPartition) -> Option<Uuid>,
        on_ready: &(dyn Fn(&Arc<Log>) + Sync),
    ) -> LoadSummary {
        let _loading = self.loading.lock();
        let summary = load::load(&self.shared, load::Metadata { assign, directory_of }, on_ready);
        self.logs().iter().for_each(|log| self.start_cleaner_for(&log.config()));
        self.start_encrypter();
        summary
    }

    /// Partitions that had records at the last checkpoint, and whose folders are gone. The first call must precede the load.
    pub fn vanished_logs(&self) -> &[TopicPartition] {
        self.vanished.get_or_init(|| lost_logs::vanished(&self.shared))
    }

    /// Partitions without a usable log in a directory that works, each with the reason. Looks at the disks.
    pub fn broken_logs(&self) -> Vec<(TopicPartition, String)> {
        lost_logs::broken(&self.shared)
    }

    /// The `-stray` folders that may hold records. Lists the directories.
    pub fn stray_folders(&self) -> io::Result<Vec<PathBuf>> {
        lost_logs::strays(&self.shared)
    }

    /// The log of a partition, if it is in service.
    pub fn get(&self, partition: &TopicPartition) -> Option<Arc<Log>> {
        match self.shared.logs.read().get(partition) {
            Some(Slot::Online { log, .. }) => Some(Arc::clone(log)),
            _ => None,
        }
    }

    /// The state of a partition.
    pub fn status(&self, partition: &TopicPartition) -> LogStatus {
        match self.shared.logs.read().get(partition) {
            None => LogStatus::Absent,
            Some(Slot::Loading { .. }) => LogStatus::Loading,
            Some(Slot::Online { log, .. }) => LogStatus::Online(Arc::clone(log)),
            Some(Slot::Failed { reason, .. }) => LogStatus::Failed(Arc::clone(reason)),
        }
    }

    /// All logs in service, in no particular order.
    pub fn logs(&self) -> Vec<Arc<Log>> {
        self.shared.online()
    }

    /// The directory for a replica that has records to copy, by free space. `None` if there is no choice. Waits for no disk.
    pub fn directory_with_room(&self) -> Option<Uuid> {
        partitions::place_by_room(&self.shared.directories)
    }

    /// Creates a partition in the directory with this id, or in the online directory with the fewest partitions. A
    /// partition that exists with the same topic id is returned as it is. Fails until [`LogManager::load`] has listed
    /// the partitions on disk.
    pub fn create(
        &self,
        partition: &TopicPartition,
        topic_id: TopicId,
        config: Arc<LogConfig>,
        directory: Option<Uuid>,
    ) -> Result<Arc<Log>, CreateError> {
        self.start_cleaner_for(&config);
        partitions::create(&self.shared, partition, topic_id, config, directory)
    }

    /// Takes a partition out of service and renames its folder to `-delete`, both at once. The files are removed in the
    /// background after `log.segment.delete.delay.ms`. A partition of the same name with another topic id is left
    /// alone, because it was created after the one to delete.
    pub fn delete(&self, partition: &TopicPartition, topic_id: TopicId) -> Result<(), DeleteError> {
        partitions::delete(&self.shared, partition, topic_id, partitions::Files::Removed)
    }

    /// Like [`Self::delete`], but the folder stays as `-hidden` until [`Self::remove_hidden`] or a filling disk removes it.
    /// Meanwhile [`Self::create`] with this topic id brings the log back, under any name.
    pub fn hide(&self, partition: &TopicPartition, topic_id: TopicId) -> Result<(), DeleteError> {
        partitions::delete(&self.shared, partition, topic_id, partitions::Files::Hidden)
    }

    /// Sets the clock by which retention deletes, in the place of the wall clock. The first one stays.
    pub fn set_expiry_clock(&self, clock: Clock) {
        self.shared.expiry_clock.get_or_init(|| clock);
    }

    /// The last time at which the previous process is known to have run, by the checkpoints that it wrote.
    pub fn last_checkpoint_ms(&self) -> Option<i64> {
        let written =
            |it: &Arc<Directory>| it.path.join(crate::checkpoint::HIGH_WATERMARK_FILE).metadata().ok()?.modified().ok();
        let since_epoch =
            self.shared.directories.iter().filter_map(written).max()?.duration_since(std::time::UNIX_EPOCH).ok()?;
        i64::try_from(since_epoch.as_millis()).ok()
    }

    /// Starts or continues the move of a partition to the directory with this id. Cancels a move to any other
    /// directory. A partition that is already in the directory stays there.
    ///
    /// For one partition, the caller lets this, [`Self::moving`], [`Self::finish_move`] and [`Self::delete`] take turns.
    pub fn begin_move(&self, partition: &TopicPartition, to: Uuid) -> Result<Moving, MoveError> {
        futures::begin(&self.shared, partition, to)
    }

    /// The copy of a partition that is being moved, or `None`. Starts a new copy if the previous process left the move
    /// unfinished.
    pub fn moving(&self, partition: &TopicPartition) -> Result<Option<Arc<Log>>, MoveError> {
        futures::open(&self.shared, partition)
    }

    /// The partitions that are being moved, and the ids of the directories they are moved to.
    pub fn moves(&self) -> Vec<(TopicPartition, Uuid)> {
        let futures = self.shared.futures.lock();
        let id = |future: &futures::FutureReplica| self.shared.directories[future.directory].id;
        futures.iter().map(|(partition, future)| (partition.clone(), id(future))).collect()
    }

    /// Truncates the copy of a move as its original was truncated since the last call. Fails if the move has ended.
    pub fn follow_truncation(&self, partition: &TopicPartition, future: &Arc<Log>) -> Result<(), MoveError> {
        futures::follow_truncation(&self.shared, partition, future)
    }

    /// Prepares a copy, which must be durable and nearly complete, to replace the original.
    pub fn prepare_move(&self, partition: &TopicPartition, future: &Log) -> Result<(), MoveError> {
        futures::prepare(&self.shared, partition, future)
    }

    /// Replaces the original by the copy, which must be complete and durable. Nothing may append to the original any
    /// more.
    pub fn finish_move(&self, partition: &TopicPartition, future: &Arc<Log>) -> Result<(), MoveError> {
        futures::finish(&self.shared, partition, future)
    }

    /// Does [`Log::truncate_to`] and requests the checkpoint that must follow.
    pub fn truncate(&self, log: &Log, offset: Offset) -> Result<Offset, StorageError> {
        let truncated = log.truncate_to(offset, self.shared.now_ms());
        // A truncation that fails may have removed records too.
        futures::note_truncation(&self.shared, log.topic_partition(), log.log_end_offset().min(offset));
        let log_end = truncated?;
        self.checkpoint_soon(log);
        Ok(log_end)
    }

    /// Does [`Log::truncate_fully_and_start_at`] and requests the checkpoint that must follow.
    pub fn start_over(&self, log: &Log, offset: Offset) -> Result<(), StorageError> {
        self.start_over_with(log, offset, Vec::new())
    }

    /// [`Self::start_over`] with the producers of the records below `offset`.
    pub fn start_over_with(
        &self,
        log: &Log,
        offset: Offset,
        producers: Vec<ProducerStateEntry>,
    ) -> Result<(), StorageError> {
        let truncated = log.start_at(offset, producers, self.shared.now_ms());
        futures::note_truncation(&self.shared, log.topic_partition(), offset);
        truncated?;
        self.checkpoint_soon(log);
        Ok(())
    }

    /// Requests the checkpoints of the log's directory. With a recovery point on disk above the log's end, a crash
    /// would look like the loss of fsynced records: see [`Log::owes_checkpoint`].
    pub fn checkpoint_soon(&self, log: &Log) {
        if let Some(directory) = self.shared.directory_of(log) {
            directory.flushes.ask(|round| round.checkpoint = true);
        }
    }

    /// Sets the function that is told of damage which a read has met, in any directory.
    pub fn on_suspicion(&self, tell: crate::context::OnSuspicion) {
        self.shared.directories.iter().for_each(|directory| directory.context.on_suspicion(Arc::clone(&tell)));
    }

    /// Sets the function that retention and compaction ask before they delete records, in any directory.
    pub fn set_hold_source(&self, source: crate::retention_hold::HoldSource) {
        self.shared.directories.iter().for_each(|directory| directory.context.set_hold_source(Arc::clone(&source)));
    }

    /// Changes the settings of a partition in service.
    pub fn set_config(&self, partition: &TopicPartition, config: Arc<LogConfig>) {
        let changed = match self.shared.logs.read().get(partition) {
            // Set under the lock of the map, under which the last step of a move passes the settings on.
            Some(Slot::Online { log, .. }) => Some(Arc::clone(log)).inspect(|log| log.set_config(Arc::clone(&config))),
            _ => None,
        };
        if let Some(log) = changed {
            self.shared.note_flush_ms(config.flush_ms);
            self.start_cleaner_for(&config);
            self.shared.cleaning.note_change();
            if log.unflushed_bytes() > 0 {
                // A new `flush.ms` also applies to records that were written before.
                log.context().on_activity();
            }
        }
        if let Some(futures::Copy::Open(log)) = self.shared.futures.lock().get(partition).map(|future| &future.copy) {
            log.set_config(config);
        }
    }

    /// Sets how long every log remembers an idle producer.
    pub fn set_producer_id_expiration_ms(&self, expiration_ms: i64) {
        if self.shared.producer_id_expiration_ms.swap(expiration_ms, Ordering::Relaxed) == expiration_ms {
            return;
        }
        for log in self.logs() {
            log.set_producer_id_expiration_ms(expiration_ms);
        }
    }

    /// Changes the settings of the log cleaner.
    pub fn set_cleaner_config(&self, config: CleanerConfig) {
        self.shared.cleaning.set_config(config);
        self.start_cleaner();
    }

    /// How far a partition was cleaned, and when the next pass comes. `None` if the partition is not here or not
    /// compacted. Waits for no disk.
    pub fn cleaning_status(&self, partition: &TopicPartition) -> Option<CleaningStatus> {
        self.shared.cleaning.status(&self.get(partition)?)
    }

    /// Requests a pass over a partition as soon as a thread is free, however little is new. Until that pass has ended,
    /// [`Self::cleaning_status`] says that it comes or is under way. Fails with the reason why there can be none.
    pub fn clean_soon(&self, partition: &TopicPartition) -> Result<(), String> {
        let log = self.get(partition).ok_or("the partition is not in service on this broker")?;
        self.shared.cleaning.request(&log)
    }

    /// The state of the log cleaner.
    pub fn cleaner_state(&self) -> CleanerState {
        self.shared.cleaning.state(self.shared.monotonic_ms())
    }

    /// Calls `waker` once all records of `log` below `up_to` are durable, or with the error that prevented it. The
    /// directory's flusher does the fsync, and serves all waiting requests in one round. `waker` runs on the flusher's
    /// thread, or on this one if the records are already durable or the queue is full. It must be quick.
    pub fn commit_flush(&self, log: &Arc<Log>, up_to: Offset, waker: impl FnOnce(io::Result<()>) + Send + 'static) {
        if log.flushed_offset() >= up_to {
            return waker(Ok(()));
        }
        let Some(directory) = self.shared.directory_of(log) else {
            return waker(Err(io::Error::other("the log belongs to another manager")));
        };
        let waiting = Waiting { log: Arc::clone(log), up_to, waker: Some(Box::new(waker)) };
        if let Err(refused) = directory.commits.push(waiting) {
            // The queue is full or the node is stopping, so this thread does the fsync.
            let outcome = flusher::flush(&self.shared, directory, log, up_to, Depth::Records);
            if let Some(waker) = refused.waker {
                waker(outcome);
            }
        }
    }

    /// Has the records of `log` flushed within a second. All logs that ask in that time share a round.
    #[inline]
    pub fn flush_soon(&self, log: &Arc<Log>) {
        if log.plan_flush()
            && let Some(directory) = self.shared.directory_of(log)
        {
            directory.flushes.plan(Arc::clone(log));
        }
    }

    /// Whether [`StorageContext::is_at_unflushed_limit`] is true of any directory.
    #[inline]
    pub fn is_at_unflushed_limit(&self) -> bool {
        self.shared.directories.iter().any(|directory| directory.context.has_max_unflushed_bytes())
    }

    /// Calls `waker` once the current log start of `log` is on disk, so that records deleted below it stay deleted
    /// after any crash. One write of the directory's checkpoint serves all waiting logs. `waker` runs on the flusher's
    /// thread, or on this one if the log start is already on disk. It must be quick.
    pub fn keep_log_start(&self, log: &Log, waker: impl FnOnce(io::Result<()>) + Send + 'static) {
        if log.kept_log_start_offset() >= log.log_start_offset() {
            return waker(Ok(()));
        }
        match self.shared.directory_of(log) {
            Some(directory) => directory.flushes.ask(|round| round.log_starts.push(Box::new(waker))),
            None => waker(Err(io::Error::other("the log belongs to another manager"))),
        }
    }

    /// Checks whether any directory has stopped answering for `patience`, or answers again. Returns whether that
    /// changed for any of them. The caller repeats the check at intervals.
    pub fn look_for_stalls(&self, now: Instant, patience: Duration) -> bool {
        let looks = self.shared.directories.iter().map(|directory| directory.look_for_stall(now, patience));
        // `fold` visits every directory, where `any` would stop at the first change.
        let has_changed = looks.fold(false, |changed, change| changed | change);
        if has_changed {
            // Logs were passed over while their disk did not answer.
            self.shared.cleaning.note_change();
        }
        has_changed
    }

    /// Whether [`Self::close`] has begun, so that no log is created any more.
    pub fn is_closed(&self) -> bool {
        self.shared.is_closed()
    }

    /// Whether a directory does not answer at the moment.
    pub fn has_stalled(&self) -> bool {
        self.shared.directories.iter().any(|directory| directory.context.is_stalled())
    }

    /// The directories that wait for an fsync, each with the longest time for which one has waited.
    pub fn waiting_syncs(&self) -> impl Iterator<Item = (&Path, Duration)> {
        self.shared.directories.iter().filter_map(|it| Some((&*it.path, it.context.syncs.earliest_start()?.elapsed())))
    }

    /// The id of the directory that contains a log.
    pub fn directory_id(&self, log: &Log) -> Option<Uuid> {
        self.shared.directory_of(log).map(|directory| directory.id)
    }

    /// The counters.
    pub fn metrics(&self) -> &LogManagerMetrics {
        &self.shared.metrics
    }

    /// Does the housekeeping that is due at `now_ms` of [`LogManagerConfig::monotonic_clock`]; returns the time of the
    /// next task. For owners without the background threads.
    pub fn housekeep(&self, now_ms: i64) -> i64 {
        self.schedule.lock().run(&self.shared, now_ms)
    }

    /// Does the work that waits for the flushers, on this thread. For owners without the background threads.
    pub fn flush_waiting(&self) {
        for directory in &self.shared.directories {
            for queue in [&directory.commits, &directory.flushes] {
                flusher::serve(&self.shared, directory, queue, queue.take());
            }
        }
    }

    /// Cleans every log that is due, on this thread; returns the time of the next pass. Both times are of
    /// [`LogManagerConfig::monotonic_clock`]. For owners without the background threads.
    pub fn clean_due(&self, now_ms: i64) -> i64 {
        self.shared.cleaning.clean_due(&self.shared, now_ms)
    }

    /// Lets a clean stop of many logs write one [`crate::stop_checkpoint`] instead of files for each. The caller ensures
    /// that whatever opens the directories afterwards reads that file: otherwise it would miss producers and leader epochs.
    pub fn allow_lean_stop(&self) {
        self.shared.may_stop_lean.store(true, Ordering::Release);
    }

    /// Stops the manager. With `clean`, flushes and checkpoints every log, and writes `.kafka_cleanshutdown` with this
    /// broker epoch for the next start; a load that is under way is stopped first. Without `clean`, leaves the disk as
    /// it is.
    pub fn close(&self, clean: bool, broker_epoch: BrokerEpoch) {
        if self.stop_threads() && clean {
            let _loading = self.loading.lock();
            close::write_down(&self.shared, broker_epoch);
        }
    }

    /// Stops the threads; `false` if they were stopped before.
    fn stop_threads(&self) -> bool {
        if self.shared.closed.swap(true, Ordering::AcqRel) {
            return false;
        }
        self.shared.alarm.close();
        self.shared.directories.iter().flat_map(|it| [&it.commits, &it.flushes]).for_each(FlushQueue::close);
        let mut threads = std::mem::take(&mut *self.flushers.lock());
        threads.extend(self.housekeeper.lock().take());
        threads.extend(self.shared.cleaning.end_threads());
        threads.extend(self.encrypter.lock().take().map(Encrypter::end));
        for thread in threads {
            if thread.join().is_err() {
                tracing::error!("a storage thread has panicked");
            }
        }
        true
    }
}

impl Drop for LogManager {
    /// Stops the threads and leaves the disk as `kill -9` would.
    fn drop(&mut self) {
        self.stop_threads();
    }
}

impl std::fmt::Debug for LogManager {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogManager").field("config", &self.shared.config).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod full_disk_tests;
#[cfg(test)]
mod tests;
