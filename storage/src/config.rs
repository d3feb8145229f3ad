//! The settings of one log.
//!
//! Owns the topic level values that the log itself obeys, with Kafka's names, units and defaults
//! (`org.apache.kafka.storage.internals.log.LogConfig`). Parsing and validation of text belong to the broker's config
//! table; a `LogConfig` is shared by every partition of a topic through an `Arc` and never changed in place.

use weir_protocol::compression::Codec;
use weir_protocol::ids::LeaderEpoch;
pub use weir_protocol::records::TimestampType;

/// `cleanup.policy`: the rules that remove old records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct CleanupPolicy {
    /// Removes whole segments by age and by size.
    pub delete: bool,
    /// Removes a record when a later one has the same key.
    pub compact: bool,
}

impl CleanupPolicy {
    /// `delete`, the default.
    pub const DELETE: Self = Self { delete: true, compact: false };
    /// `compact`.
    pub const COMPACT: Self = Self { delete: false, compact: true };
}

/// `compression.type`: how the leader stores batches.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum CompressionType {
    /// Batches stay as the producer sent them.
    #[default]
    Producer,
    /// Batches are stored in this codec, with `Codec::None` for `uncompressed`; a batch in another codec is rewritten.
    Codec(Codec),
}

/// The time and the size up to which a tiered log keeps uploaded records on disk too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LocalRetention {
    /// `local.retention.ms`; -1 keeps records forever.
    pub ms: i64,
    /// `local.retention.bytes`; -1 sets no limit.
    pub bytes: i64,
}

/// Settings of one log; field names are Kafka's topic configs with dots as underscores.
#[derive(Clone, Debug, PartialEq)]
pub struct LogConfig {
    /// `segment.bytes`: a segment is closed before it grows past this.
    pub segment_bytes: u32,
    /// `segment.ms`: a segment is closed once its records' timestamps, or their arrivals, span this much time.
    pub segment_ms: i64,
    /// `segment.jitter.ms`: the largest random reduction of `segment_ms`, drawn for each segment.
    pub segment_jitter_ms: i64,
    /// `segment.index.bytes`: the size at which an index is full and its segment is closed.
    pub segment_index_bytes: u32,
    /// `index.interval.bytes`: an index entry is added once more than this was appended since the last.
    pub index_interval_bytes: u32,
    /// `retention.ms`; -1 keeps records forever.
    pub retention_ms: i64,
    /// `retention.bytes`; -1 sets no limit.
    pub retention_bytes: i64,
    /// Set if the log is tiered (`remote.storage.enable`). Its segments then expire only by
    /// [`Log::delete_tiered_segments`](crate::log::Log::delete_tiered_segments).
    pub local_retention: Option<LocalRetention>,
    /// `max.message.bytes`: the largest batch a client may append.
    pub max_message_bytes: u32,
    /// `max.decompressed.message.bytes`: the largest record in a compressed batch that a client may append.
    pub max_decompressed_message_bytes: u32,
    /// `flush.messages`: an append that leaves this many records unflushed asks for an fsync.
    pub flush_messages: i64,
    /// `flush.ms`: the longest that an appended record waits for an fsync.
    pub flush_ms: i64,
    /// `file.delete.delay.ms`: the delay between renaming a file to `.deleted` and removing it.
    pub file_delete_delay_ms: u64,
    /// `cleanup.policy`.
    pub cleanup: CleanupPolicy,
    /// `delete.retention.ms`: the time that a tombstone outlives compaction.
    pub delete_retention_ms: i64,
    /// `min.cleanable.dirty.ratio`: the log is compacted once more than this share of its bytes is new.
    pub min_cleanable_dirty_ratio: f64,
    /// `min.compaction.lag.ms`: the time for which compaction leaves a record alone.
    pub min_compaction_lag_ms: i64,
    /// `max.compaction.lag.ms`: the time after which a record is compacted, however little is new.
    pub max_compaction_lag_ms: i64,
    /// Whether the topic is internal. Its logs are compacted after fewer new bytes, because a coordinator reads them
    /// whole before it serves.
    pub internal: bool,
    /// Whether compaction waits while the disk has room, because the change of `cleanup.policy` can still be undone.
    pub defers_compaction: bool,
    /// Batches of lower leader epochs were copied from another cluster or topic; -1 if there are none. The ids of their
    /// producers mean nothing here, so the log knows such a producer only while its transaction is open.
    pub first_own_epoch: LeaderEpoch,
    /// `preallocate`: reserve the disk space of a segment when it is created.
    pub preallocate: bool,
    /// `message.timestamp.type`.
    pub timestamp_type: TimestampType,
    /// `message.timestamp.before.max.ms`; `i64::MAX` accepts any.
    pub timestamp_before_max_ms: i64,
    /// `message.timestamp.after.max.ms`.
    pub timestamp_after_max_ms: i64,
    /// `compression.type`.
    pub compression: CompressionType,
    /// `compression.gzip.level` or `compression.zstd.level`, whichever applies to `compression`; `None` uses the
    /// codec's default.
    pub compression_level: Option<i32>,
}

const HOUR_MS: i64 = 3_600_000;
const DAY_MS: i64 = 24 * HOUR_MS;

impl Default for LogConfig {
    /// Kafka 4's defaults.
    fn default() -> Self {
        Self {
            segment_bytes: 1 << 30,
            segment_ms: 7 * DAY_MS,
            segment_jitter_ms: 0,
            segment_index_bytes: 10 << 20,
            index_interval_bytes: 4096,
            retention_ms: 7 * DAY_MS,
            retention_bytes: -1,
            local_retention: None,
            max_message_bytes: (1 << 20) + 12,
            max_decompressed_message_bytes: i32::MAX as u32 - 8,
            flush_messages: i64::MAX,
            flush_ms: i64::MAX,
            file_delete_delay_ms: 60_000,
            cleanup: CleanupPolicy::DELETE,
            delete_retention_ms: DAY_MS,
            min_cleanable_dirty_ratio: 0.5,
            min_compaction_lag_ms: 0,
            max_compaction_lag_ms: i64::MAX,
            internal: false,
            defers_compaction: false,
            first_own_epoch: LeaderEpoch::NONE,
            preallocate: false,
            timestamp_type: TimestampType::CreateTime,
            timestamp_before_max_ms: i64::MAX,
            timestamp_after_max_ms: HOUR_MS,
            compression: CompressionType::Producer,
            compression_level: None,
        }
    }
}
