//! Settings of the log manager, and its named limits.
//!
//! Owns the broker-level settings of storage with Kafka's defaults. Time and randomness are arguments: a test provides
//! the two clocks and the source of ids. Ages of records are measured by the wall clock, which may jump; delays by a
//! monotonic one.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use uuid::Uuid;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{BrokerId, Offset, TopicPartition};

use crate::encryption::MasterKeys;
use crate::identity::random_uuid;
use crate::producer_state::DEFAULT_PRODUCER_ID_EXPIRATION_MS;

/// Number of unflushed bytes in a directory at which appends wait. It limits the data that a power cut can take from one
/// replica. The flusher keeps the data that a start after `kill -9` must read again to about the same size.
pub const MAX_UNFLUSHED_BYTES: u64 = 256 << 20;

/// Duration of an fsync after which a directory whose appends wait for it counts as stalled.
pub(super) const HUNG_FLUSH: Duration = Duration::from_secs(30);

/// Delay of [`super::LogManager::flush_soon`]. The rest of the promised second is for the fsync.
pub(super) const FLUSH_SOON: Duration = Duration::from_millis(500);

/// The free space at which a directory refuses produce, or [`DISK_RESERVE_PER_MILLE`] of its disk if that is less.
pub const DISK_RESERVE_BYTES: u64 = 1 << 30;

/// See [`DISK_RESERVE_BYTES`].
pub const DISK_RESERVE_PER_MILLE: u64 = 20;

/// Extra free space, in thousandths of the reserve, at which a directory that refuses produce accepts it again. It
/// prevents quick changes between the two.
pub const DISK_RESUME_PER_MILLE: u64 = 100;

/// Interval at which a full directory is checked for room.
pub const DISK_FULL_CHECK_MS: i64 = 1_000;

/// The delay before a flusher repeats work that found the disk full or the process without handles.
pub const SHORTAGE_RETRY: Duration = Duration::from_millis(50);

/// Number of flushes that may wait for a directory's flusher; beyond it the caller does its flush itself.
pub const MAX_WAITING_FLUSHES: usize = 65_536;

/// Interval of the check for idle producers: Kafka's `producer.id.expiration.check.interval.ms`.
pub const PRODUCER_EXPIRATION_CHECK_MS: i64 = 600_000;

/// Largest number of cleaner threads, whatever `log.cleaner.threads` says.
pub const MAX_CLEANER_THREADS: usize = 256;

/// A clock, in milliseconds.
pub type Clock = Arc<dyn Fn() -> i64 + Send + Sync>;

/// Called with a directory's id and a reason when the directory goes offline, which happens once, and each time it runs
/// out of room. Runs on the thread that met the failure, perhaps with a log's lock held: must be quick and must not
/// call into storage.
pub type OnOffline = Arc<dyn Fn(Uuid, &str) + Send + Sync>;

/// Returns the smallest offset up to which the other replicas of a partition were cleaned, `Offset(i64::MAX)` if there
/// are none. An error says what is missing, such as "broker 3 does not answer". Runs on a cleaner thread, and may take
/// seconds.
pub type CleanedEverywhere = Arc<dyn Fn(&TopicPartition) -> Result<Offset, String> + Send + Sync>;

/// Settings of the log cleaner, which can change at any time.
#[derive(Clone, Debug, PartialEq)]
pub struct CleanerConfig {
    /// `log.cleaner.enable`.
    pub enable: bool,
    /// `log.cleaner.threads`. Without any, nothing is cleaned.
    pub threads: usize,
    /// `log.cleaner.dedupe.buffer.size`: the memory for keys of all threads together.
    pub dedupe_buffer_size: u64,
    /// `log.cleaner.io.max.bytes.per.second`, for the bytes that all threads read and write.
    pub io_max_bytes_per_second: f64,
    /// `log.cleaner.backoff.ms`: the shortest time between two looks for logs that are due.
    pub backoff_ms: i64,
}

impl Default for CleanerConfig {
    /// Kafka's defaults.
    fn default() -> Self {
        Self {
            enable: true,
            threads: 1,
            dedupe_buffer_size: 128 << 20,
            io_max_bytes_per_second: f64::MAX,
            backoff_ms: 15_000,
        }
    }
}

/// Storage settings of this node.
#[derive(Clone)]
pub struct LogManagerConfig {
    /// `log.dirs`, at least one, no two the same.
    pub dirs: Vec<PathBuf>,
    /// `node.id`.
    pub node_id: BrokerId,
    /// The id of the cluster, if it is already known. New directories get it, and those of another cluster are refused.
    pub cluster_id: Option<String>,
    /// See [`crate::identity::current_boot_id`].
    pub boot_id: Option<String>,
    /// With master keys every directory is encrypted, and without them an encrypted one is refused.
    pub master_keys: Option<Arc<MasterKeys>>,
    /// `num.recovery.threads.per.data.dir`.
    pub recovery_threads_per_dir: usize,
    /// Number of files kept open for segments; `None` means half of what the process may open.
    pub max_open_files: Option<usize>,
    /// `log.flush.offset.checkpoint.interval.ms`, which also applies to log start offsets.
    pub checkpoint_interval_ms: i64,
    /// `replica.high.watermark.checkpoint.interval.ms`.
    pub high_watermark_checkpoint_interval_ms: i64,
    /// `log.retention.check.interval.ms`.
    pub retention_check_interval_ms: i64,
    /// `log.initial.task.delay.ms`: the time from the start to the first retention check.
    pub initial_task_delay_ms: i64,
    /// `producer.id.expiration.ms`.
    pub producer_id_expiration_ms: i64,
    /// `log.segment.delete.delay.ms`: the time from the deletion of a partition to the removal of its files.
    pub file_delete_delay_ms: u64,
    /// See [`MAX_UNFLUSHED_BYTES`].
    pub max_unflushed_bytes: u64,
    /// See [`DISK_RESERVE_BYTES`].
    pub disk_reserve_bytes: u64,
    /// See [`DISK_RESERVE_PER_MILLE`].
    pub disk_reserve_per_mille: u64,
    /// `undo.max.disk.percent`.
    pub max_hidden_disk_percent: u8,
    /// The cleaner's settings at the start.
    pub cleaner: CleanerConfig,
    /// Asks how far the other replicas of a partition were cleaned. `None`: there are no other replicas.
    pub cleaned_everywhere: Option<CleanedEverywhere>,
    /// Whether the manager runs its threads; without them the owner calls [`super::LogManager::housekeep`],
    /// [`super::LogManager::flush_waiting`] and [`super::LogManager::clean_due`].
    pub background: bool,
    /// Called when a directory fails or runs out of room.
    pub on_offline: Option<OnOffline>,
    /// The wall clock, in milliseconds since 1970. It jumps when the host's clock is set.
    pub clock: Clock,
    /// A monotonic clock, for delays.
    pub monotonic_clock: Clock,
    /// Random ids, for new directories and for renamed folders.
    pub new_id: fn() -> Uuid,
}

impl LogManagerConfig {
    /// Kafka's defaults for these directories.
    pub fn new(dirs: Vec<PathBuf>, node_id: BrokerId) -> Self {
        let started = Instant::now();
        Self {
            dirs,
            node_id,
            cluster_id: None,
            boot_id: crate::identity::current_boot_id(),
            master_keys: None,
            recovery_threads_per_dir: 2,
            max_open_files: None,
            checkpoint_interval_ms: 60_000,
            high_watermark_checkpoint_interval_ms: 5_000,
            retention_check_interval_ms: 300_000,
            initial_task_delay_ms: 30_000,
            producer_id_expiration_ms: DEFAULT_PRODUCER_ID_EXPIRATION_MS,
            file_delete_delay_ms: 60_000,
            max_unflushed_bytes: MAX_UNFLUSHED_BYTES,
            disk_reserve_bytes: DISK_RESERVE_BYTES,
            disk_reserve_per_mille: DISK_RESERVE_PER_MILLE,
            max_hidden_disk_percent: 75,
            cleaner: CleanerConfig::default(),
            cleaned_everywhere: None,
            background: true,
            on_offline: None,
            clock: Arc::new(now_ms),
            monotonic_clock: Arc::new(move || i64::try_from(started.elapsed().as_millis()).unwrap_or(i64::MAX)),
            new_id: random_uuid,
        }
    }
}

impl std::fmt::Debug for LogManagerConfig {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LogManagerConfig")
            .field("dirs", &self.dirs)
            .field("node_id", &self.node_id)
            .finish_non_exhaustive()
    }
}
