//! The Raft log on disk: a storage log named `__cluster_metadata-0`.
//!
//! Owns the mapping between Raft and the log: index = offset, term = partition leader epoch, one entry = one batch of
//! one record. It knows the logical start of the log (just behind the purged entries, or behind the snapshot) and never
//! returns an entry below it, although files are deleted later, in whole segments. It uses no openraft trait.
//!
//! Invariants: entries are appended without gaps. Nothing is acknowledged before [`MetadataLog::flush`] has returned.
//! After one failed write or fsync every further append and flush fails (the storage log ensures it), because the
//! content of the page cache is then unknown. A mere shortage of disk space or of open files (`weir_storage::shortage`)
//! is different: the error says so, the log is unchanged, and the operation may be repeated (`space`).

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{Bytes, BytesMut};
use parking_lot::Mutex;
use uuid::Uuid;
use weir_controller::decide::SupportedFeatures;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicPartition};
use weir_protocol::records::batch::BatchHeader;
use weir_storage::config::{CleanupPolicy, LogConfig};
use weir_storage::context::StorageContext;
use weir_storage::encryption::Keyring;
use weir_storage::file_cache::FileCache;
use weir_storage::log::{Log, LogLoad, ReadUpperBound, Shutdown, StorageError};

use super::entry_batch::{self, EntryError, encode_entry, log_id};
use super::readable::OfNewerBuild;
use super::snapshot_file::{SnapshotId, oldest_snapshot_end};
use super::space::DiskSpace;
use super::tail_check::{Tail, check_tail};
use crate::raft::types::{Entry, LogId};
use crate::start::error::REPLACE_FOLDER;

/// Kafka's id of the topic `__cluster_metadata`.
const CLUSTER_METADATA_TOPIC_ID: Uuid = Uuid::from_u128(1);

/// Most open segments of the metadata log; it rarely has more than two.
const MAX_OPEN_FILES: usize = 8;

/// Kafka's name of the topic that holds the cluster's metadata.
pub const CLUSTER_METADATA_TOPIC: &str = "__cluster_metadata";

/// The folder of the metadata log within its log directory.
pub const CLUSTER_METADATA_FOLDER: &str = "__cluster_metadata-0";

/// The size at which a segment is full. Segments also roll when a prefix is purged, so that the next purge can delete
/// it.
const SEGMENT_BYTES: u32 = 64 * 1024 * 1024;

/// Bytes of the log that one read of the file loads; a larger entry is read whole.
const READ_BYTES: u32 = 1024 * 1024;

/// Reason why the metadata log cannot be opened.
#[derive(Debug, thiserror::Error)]
pub enum MetadataLogError {
    /// The storage log could not be opened or read.
    #[error("the metadata log {directory} cannot be opened: {reason}")]
    Open {
        /// Folder of the metadata log.
        directory: PathBuf,
        /// Error of the storage log.
        reason: String,
    },
    /// The disk lost or changed entries that were acknowledged.
    #[error(
        "the metadata log is damaged: {segment} cannot be read from byte {position} on (offset {offset}), yet intact entries follow, so this is not a torn write from a crash; truncating there would undo acknowledged changes, so this node does not start; {REPLACE_FOLDER}"
    )]
    Damaged {
        /// The damaged segment.
        segment: PathBuf,
        /// Byte position of the bad entry in the segment.
        position: u64,
        /// Offset that the bad entry should have.
        offset: i64,
    },
    /// The log holds an entry that only a newer build can read.
    #[error("{segment}, offset {offset}: {found}; this node does not start, and its metadata stay as they are")]
    OfNewerBuild {
        /// The segment.
        segment: PathBuf,
        /// Offset of the entry.
        offset: i64,
        /// The unreadable record or feature level.
        found: OfNewerBuild,
    },
    /// The log starts behind the end of the snapshot.
    #[error(
        "the metadata log {directory} starts at offset {log_start}, but the newest snapshot that can be read covers only what is below {covered}: the records between are missing, so this node does not start; {REPLACE_FOLDER}"
    )]
    Gap {
        /// Folder of the metadata log.
        directory: PathBuf,
        /// First offset of the log.
        log_start: u64,
        /// End offset of the snapshot; 0 without one.
        covered: u64,
    },
}

/// The Raft log, over one storage log.
pub(crate) struct MetadataLog {
    log: Log,
    context: Arc<StorageContext>,
    directory: PathBuf,
    /// The last purged entry. Entries up to it are never returned, even if they are still on the disk.
    purged: Mutex<Option<LogId>>,
    flushing: Mutex<()>,
    fsyncs: AtomicU64,
    disk_space: Arc<DiskSpace>,
    #[cfg(test)]
    failing: std::sync::atomic::AtomicBool,
    #[cfg(test)]
    full: std::sync::atomic::AtomicBool,
}

/// Encoded entries, one behind the other, as the log holds them.
pub(crate) struct EncodedEntries {
    /// Index of the first entry.
    first: u64,
    batches: BytesMut,
    timestamp_ms: i64,
}

impl EncodedEntries {
    /// Encodes entries; `None` if there are none.
    pub(crate) fn of(entries: impl IntoIterator<Item = Entry>) -> io::Result<Option<Self>> {
        let mut batches = BytesMut::new();
        let (mut first, mut next) = (None, None);
        let timestamp_ms = now_ms();
        for entry in entries {
            let index = entry.log_id.index();
            assert!(next.is_none_or(|next| next == index), "entry {index} does not follow the one before it");
            let batch = encode_entry(&entry, timestamp_ms).map_err(io::Error::other)?;
            if batches.is_empty() {
                batches = batch;
            } else {
                batches.extend_from_slice(&batch);
            }
            first = first.or(Some(index));
            next = Some(index + 1);
        }
        Ok(first.map(|first| Self { first, batches, timestamp_ms }))
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        self.batches.len() as u64
    }
}

impl MetadataLog {
    /// Opens the log of `directory` so that it continues where `snapshot` ends.
    ///
    /// Everything that it finds is durable once it returns. Entries that the snapshot covers are purged. A crash while
    /// a snapshot replaces a log leaves a log that ends before the snapshot, or holds another entry at the snapshot's
    /// end: such a log is emptied.
    pub(crate) fn open(
        directory: &Path,
        keyring: Option<Arc<Keyring>>,
        snapshot: Option<SnapshotId>,
        supported: &SupportedFeatures,
    ) -> Result<Self, MetadataLogError> {
        let failed = |reason: String| MetadataLogError::Open { directory: directory.to_path_buf(), reason };
        let context = StorageContext::with_keyring(directory, Arc::new(FileCache::new(MAX_OPEN_FILES)), keyring);
        let covered = snapshot.map_or(0, |snapshot| snapshot.end_offset);
        // Nothing records how the last process ended, so every entry behind the snapshot is checked. They are few.
        let shutdown = match check_tail(directory, context.keyring(), to_offset(covered).get(), supported)
            .map_err(|error| failed(error.to_string()))?
        {
            Tail::Whole => Shutdown::SameBoot,
            Tail::Torn => Shutdown::Unclean,
            Tail::Damaged { segment, position, offset } => {
                return Err(MetadataLogError::Damaged { segment, position, offset });
            }
            Tail::OfNewerBuild { segment, offset, found } => {
                return Err(MetadataLogError::OfNewerBuild { segment, offset, found });
            }
        };
        let log = Log::open(LogLoad {
            dir: directory.to_path_buf(),
            topic_partition: TopicPartition { topic: CLUSTER_METADATA_TOPIC.into(), partition: PartitionIndex(0) },
            topic_id: CLUSTER_METADATA_TOPIC_ID,
            context: Arc::clone(&context),
            config: Arc::new(log_config()),
            recovery_point: Some(to_offset(covered)),
            log_start: Offset(0),
            shutdown,
            producer_id_expiration_ms: i64::MAX,
            now_ms: now_ms(),
        });
        let opened = Self {
            log: log.map_err(|error| failed(error.to_string()))?,
            context,
            directory: directory.to_path_buf(),
            purged: Mutex::new(snapshot.and_then(SnapshotId::last_log_id)),
            flushing: Mutex::new(()),
            fsyncs: AtomicU64::new(0),
            disk_space: DiskSpace::new(directory),
            #[cfg(test)]
            failing: std::sync::atomic::AtomicBool::new(false),
            #[cfg(test)]
            full: std::sync::atomic::AtomicBool::new(false),
        };
        if opened.start() > covered {
            let directory = directory.to_path_buf();
            return Err(MetadataLogError::Gap { directory, log_start: opened.start(), covered });
        }
        if let Some(last_covered) = opened.purged() {
            let held = opened.log_id_at(last_covered.index()).map_err(|error| failed(error.to_string()))?;
            let continues = held.is_some_and(|held| held == last_covered);
            // The covered entries may all be gone, if the log starts exactly where the snapshot ends.
            if !continues && opened.start() != covered {
                opened.restart_at(covered).map_err(|error| failed(error.to_string()))?;
            }
        }
        // Entries of a killed process may only be in the page cache, and this node is about to answer for them.
        opened.flush().map_err(|error| failed(error.to_string()))?;
        assert!(opened.log.recovery_point() >= opened.log.log_end_offset(), "the log that a start finds is durable");
        Ok(opened)
    }

    /// Rewrites the plain segments of a log in an encrypted directory.
    pub(crate) fn encrypt_plain_segments(&self) -> io::Result<()> {
        self.log.encrypt_plain_segments(now_ms(), &|_| true).map(drop)
    }

    /// Index of the first entry on the disk.
    fn start(&self) -> u64 {
        to_index(self.log.log_start_offset().get())
    }

    /// Index behind the last entry.
    fn end(&self) -> u64 {
        to_index(self.log.log_end_offset().get())
    }

    /// State of the free space on the log's disk.
    pub(crate) fn disk_space(&self) -> &Arc<DiskSpace> {
        &self.disk_space
    }

    /// Number of fsyncs of the log so far.
    pub(crate) fn fsyncs(&self) -> u64 {
        self.fsyncs.load(Ordering::Relaxed)
    }

    /// The last entry that was purged.
    pub(crate) fn purged(&self) -> Option<LogId> {
        *self.purged.lock()
    }

    /// The last entry, or the last purged one if the log is empty.
    pub(crate) fn last(&self) -> io::Result<Option<LogId>> {
        let purged = self.purged();
        let last = self.end().checked_sub(1).filter(|last| purged.is_none_or(|purged| *last > purged.index()));
        match last {
            Some(last) => Ok(self.log_id_at(last)?.or(purged)),
            None => Ok(purged),
        }
    }

    /// Appends entries; they are durable after the next [`MetadataLog::flush`].
    #[cfg(test)]
    pub(crate) fn append(&self, entries: impl IntoIterator<Item = Entry>) -> io::Result<()> {
        EncodedEntries::of(entries)?.map_or(Ok(()), |entries| self.write(&entries))
    }

    /// Appends entries; they are durable after the next [`MetadataLog::flush`].
    pub(crate) fn write(&self, entries: &EncodedEntries) -> io::Result<()> {
        #[cfg(test)]
        if self.full.load(Ordering::Relaxed) {
            return Err(io::ErrorKind::StorageFull.into());
        }
        self.make_next(entries.first)?;
        let epoch = LeaderEpoch(i32::MAX);
        self.log.append_as_follower(&entries.batches, epoch, entries.timestamp_ms)?;
        Ok(())
    }

    /// Ensures that the next entry is the one at `index`: an empty log may start anywhere.
    fn make_next(&self, index: u64) -> io::Result<()> {
        let (start, end) = (self.start(), self.end());
        if index != end && start == end {
            return self.restart_at(index);
        }
        assert_eq!(index, end, "an entry is appended behind the last one");
        Ok(())
    }

    /// Makes everything that was appended durable.
    pub(crate) fn flush(&self) -> io::Result<()> {
        #[cfg(test)]
        if self.failing.load(Ordering::Relaxed) {
            return Err(io::Error::other("this fsync was told to fail"));
        }
        // Two threads that flush the same entries share one fsync.
        let _one_at_a_time = self.flushing.lock();
        let end = self.log.log_end_offset();
        if self.log.recovery_point() < end {
            self.log.flush(end)?;
            self.fsyncs.fetch_add(1, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Makes writes fail for lack of disk space from now on, or succeed again.
    #[cfg(test)]
    pub(crate) fn set_full(&self, full: bool) {
        self.full.store(full, Ordering::Relaxed);
    }

    /// Makes every fsync from now on fail.
    #[cfg(test)]
    pub(crate) fn fail_flushes(&self) {
        self.failing.store(true, Ordering::Relaxed);
    }

    /// Reads entries from `start` to before `end`: those that exist, up to about `max_bytes`, but at least one.
    pub(crate) fn read(&self, start: u64, end: u64, max_bytes: usize) -> io::Result<Vec<Entry>> {
        let first = self.purged().map_or(0, |purged| purged.index() + 1).max(self.start());
        let mut next = start.max(first);
        let end = end.min(self.end());
        let mut entries = Vec::new();
        let mut bytes = 0;
        while next < end && (bytes < max_bytes || entries.is_empty()) {
            let mut batches = self.read_batches(next, READ_BYTES)?;
            let before = next;
            while next < end && (bytes < max_bytes || entries.is_empty()) {
                let Some(batch) = split_batch(&mut batches).map_err(damaged)? else { break };
                let entry = entry_batch::decode_batch(&batch).and_then(|batch| batch.into_entry()).map_err(damaged)?;
                if entry.log_id.index() < next {
                    continue;
                }
                if entry.log_id.index() != next {
                    return Err(damaged(format!("entry {} is where entry {next} belongs", entry.log_id.index())));
                }
                bytes += batch.len();
                entries.push(entry);
                next += 1;
            }
            if next == before {
                return Err(damaged(format!("entry {next} cannot be read")));
            }
        }
        Ok(entries)
    }

    /// Reads batches from the one at `index` on: that one whole, and further ones up to `max_bytes`.
    fn read_batches(&self, index: u64, max_bytes: u32) -> io::Result<Bytes> {
        let read = self.log.read(to_offset(index), max_bytes, ReadUpperBound::LOG_END, true)?;
        read.slice.map_or_else(|| Ok(Bytes::new()), |slice| slice.to_bytes())
    }

    /// The log id of the entry at `index`, if the entry is still on the disk.
    fn log_id_at(&self, index: u64) -> io::Result<Option<LogId>> {
        if index < self.start() || index >= self.end() {
            return Ok(None);
        }
        let batch = self.read_batches(index, 1)?;
        let header = BatchHeader::parse(&batch).map_err(damaged)?;
        let term = u64::try_from(header.partition_leader_epoch).map_err(damaged)?;
        Ok(Some(log_id(term, to_index(header.base_offset))))
    }

    /// Whether [`MetadataLog::purge`] up to `last` leaves no entry, so that the log starts anew behind it.
    pub(crate) fn ends_before(&self, last: LogId) -> bool {
        last.index() + 1 > self.end()
    }

    /// Drops every entry behind `last`, or all entries if it is `None`.
    pub(crate) fn truncate_after(&self, last: Option<LogId>) -> io::Result<()> {
        let keep = to_offset(last.map_or(0, |last| last.index() + 1));
        // Called even if there is nothing to cut: after an interrupted truncation the log reads its folder again first,
        // and may end elsewhere.
        let end = self.log.truncate_to(keep, now_ms())?;
        assert!(end <= keep, "the log ends at {end} after it was truncated at {keep}");
        Ok(())
    }

    /// Forgets every entry up to `last`. A durable snapshot must cover them.
    ///
    /// Segments are deleted only once the older of the two retained snapshots covers them too, so that no entry is
    /// missing if the newest snapshot turns out damaged.
    pub(crate) fn purge(&self, last: LogId) -> io::Result<()> {
        let behind = last.index() + 1;
        {
            let mut purged = self.purged.lock();
            *purged = (*purged).max(Some(last));
        }
        // If the restart of the log was interrupted, it looks done when the purge is repeated; so it is made again.
        let looks_begun_anew = (self.start(), self.end()) == (behind, behind);
        if behind > self.end() || looks_begun_anew {
            return self.restart_at(behind);
        }
        match oldest_snapshot_end(&self.directory)? {
            Some(retained) => self.delete_segments_below(retained.min(behind)),
            None => Ok(()),
        }
    }

    fn delete_segments_below(&self, index: u64) -> io::Result<()> {
        assert!(
            self.purged().is_some_and(|last| index <= last.index() + 1),
            "entries would go that no snapshot covers"
        );
        let now_ms = now_ms();
        match self.log.roll(now_ms) {
            // The active segment stays until the next purge. Deleting the segments before it makes room.
            Ok(_) | Err(StorageError::DiskFull { .. } | StorageError::OutOfHandles | StorageError::OutOfMemory) => {}
            Err(error) => return Err(error.into()),
        }
        self.log.set_high_watermark(self.log.log_end_offset());
        self.log.advance_log_start_offset(to_offset(index)).map_err(io::Error::other)?;
        let deleted = self.log.delete_expired_segments(now_ms)?;
        for deletion in self.context.take_all_deletions() {
            for file in deletion.files {
                match fs::remove_file(&file) {
                    Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                    _ => {}
                }
            }
        }
        tracing::debug!(deleted, below = index, "deleted segments of the metadata log");
        Ok(())
    }

    /// Flushes the log and leaves the folder as a clean stop does. Nothing can be appended afterwards.
    pub(crate) fn close(&self) -> io::Result<()> {
        self.log.close().map_err(io::Error::other)
    }

    fn restart_at(&self, index: u64) -> io::Result<()> {
        Ok(self.log.truncate_fully_and_start_at(to_offset(index), now_ms())?)
    }
}

/// Configures the log to keep everything that no snapshot covers, whatever its age or size. Only [`MetadataLog::purge`]
/// deletes.
fn log_config() -> LogConfig {
    LogConfig {
        segment_bytes: SEGMENT_BYTES,
        segment_ms: i64::MAX,
        retention_ms: -1,
        retention_bytes: -1,
        max_message_bytes: entry_batch::MAX_BATCH_BYTES as u32,
        flush_messages: i64::MAX,
        flush_ms: i64::MAX,
        file_delete_delay_ms: 0,
        cleanup: CleanupPolicy { delete: true, compact: false },
        ..LogConfig::default()
    }
}

/// Splits the first whole batch off `batches`.
fn split_batch(batches: &mut Bytes) -> Result<Option<Bytes>, EntryError> {
    let Some(overhead) = batches.first_chunk() else { return Ok(None) };
    let size = entry_batch::batch_size(overhead)?;
    Ok((size <= batches.len()).then(|| batches.split_to(size)))
}

fn damaged(reason: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the metadata log is damaged: {reason}"))
}

fn to_offset(index: u64) -> Offset {
    Offset(i64::try_from(index).unwrap_or(i64::MAX))
}

fn to_index(offset: i64) -> u64 {
    u64::try_from(offset).unwrap_or(0)
}
