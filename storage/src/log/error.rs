//! Errors of operations on a log, one enum for each operation.
//!
//! Messages are close to Kafka's, because clients show them. The broker maps each variant to one error code.

use std::fmt;
use std::io;

use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::BatchError;

use crate::producer_state::ProducerStateError;
use crate::segment::load::SegmentLoadError;

/// Error of an append. Nothing was appended, except after [`Self::Io`]: the records may then be in the log.
#[derive(Debug, thiserror::Error)]
pub enum AppendError {
    /// CORRUPT_MESSAGE: a length, a count or the CRC is wrong.
    #[error("Record is corrupt: {0}")]
    CorruptBatch(BatchError),
    /// UNSUPPORTED_FOR_MESSAGE_FORMAT: not format v2.
    #[error("{0}")]
    UnsupportedFormat(BatchError),
    /// MESSAGE_TOO_LARGE: a batch is over `max.message.bytes`.
    #[error(
        "The record batch size in the append is {size_bytes} bytes which exceeds the maximum configured value of {max_bytes}."
    )]
    TooLarge {
        /// Size of the batch.
        size_bytes: usize,
        /// Limit of the topic.
        max_bytes: u32,
    },
    /// RECORD_LIST_TOO_LARGE: the append does not fit a segment.
    #[error(
        "Message batch size is {size_bytes} bytes in append, which exceeds the maximum configured segment size of {segment_bytes}."
    )]
    LargerThanSegment {
        /// Size of the whole append.
        size_bytes: usize,
        /// `segment.bytes`, or the largest size that Kafka's format allows.
        segment_bytes: u32,
    },
    /// INVALID_RECORD: the batch breaks a rule of the protocol.
    #[error("{0}")]
    InvalidRecord(String),
    /// INVALID_TIMESTAMP or INVALID_RECORD: single records break a rule of the topic.
    #[error(transparent)]
    RefusedRecords(Box<RefusedRecords>),
    /// The batch keeps the log's own rules, but the caller's screen has not passed all of its records. The caller may
    /// append the same buffer again.
    #[error("The batch needs a further check")]
    HeldBack,
    /// OFFSET_OUT_OF_RANGE: the condition of [`super::Admission::LogEndsAt`] does not hold.
    #[error("The log ends at {log_end}, not at {expected}")]
    EndsElsewhere {
        /// The offset that the append names.
        expected: Offset,
        /// The log end offset.
        log_end: Offset,
    },
    /// OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE or TRANSACTION_COORDINATOR_FENCED.
    #[error(transparent)]
    Producer(#[from] ProducerStateError),
    /// The offsets of a batch from a leader or from the Raft log do not continue this log.
    #[error("Append at offsets {first}..={last}, but the log ends at {log_end}")]
    OffsetsOutOfOrder {
        /// The first offset of the append.
        first: Offset,
        /// The last offset of its first batch.
        last: Offset,
        /// The log end offset.
        log_end: Offset,
    },
    /// A write failed. The directory is offline from now on (KAFKA_STORAGE_ERROR).
    #[error("append failed, the log directory goes offline: {0}")]
    Io(#[source] io::Error),
    /// The directory went offline earlier, or its disk does not answer (KAFKA_STORAGE_ERROR).
    #[error("log directory {dir} is offline: {reason}")]
    DirOffline {
        /// Path of the directory.
        dir: String,
        /// The failed operation and its error, or a note that the disk does not answer.
        reason: String,
    },
    /// The disk is full, or at its reserve mark. Any part of this append that was written was removed again. Later
    /// appends may succeed.
    #[error("no space left in log directory {dir}")]
    DiskFull {
        /// Path of the directory.
        dir: String,
    },
    /// The process may open no more files: a limit of the host, not a fault of the disk. Later appends may succeed.
    #[error("cannot open a file of the log: the process has too many open files")]
    OutOfHandles,
    /// The kernel has no memory for the operation at the moment. Later appends may succeed.
    #[error("the host is out of memory")]
    OutOfMemory,
    /// The log was closed or deleted.
    #[error("the log is closed")]
    Closed,
    /// Another program has removed the log's folder (KAFKA_STORAGE_ERROR).
    #[error("the folder of the log is gone")]
    FolderGone,
}

/// A record that breaks a rule of the topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RefusedRecord {
    /// Its index in the batch, from 0.
    pub batch_index: i32,
    /// The rule that it breaks, in Kafka's words.
    pub reason: String,
}

/// The records for which a batch is refused.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RefusedRecords {
    /// The first refused records, at most [`Self::MAX_NAMED`], so that a response does not become much larger than its
    /// request.
    pub named: Vec<RefusedRecord>,
    /// Number of refused records.
    pub count: usize,
    /// Whether any record is refused for its timestamp.
    pub for_timestamp: bool,
}

impl RefusedRecords {
    /// Largest number of records that are named.
    pub const MAX_NAMED: usize = 1000;
    /// Number of records that the message shows.
    const SHOWN: usize = 3;

    #[cold]
    pub(super) fn push(&mut self, batch_index: i32, for_timestamp: bool, reason: impl FnOnce() -> String) {
        self.count += 1;
        self.for_timestamp |= for_timestamp;
        if self.named.len() < Self::MAX_NAMED {
            self.named.push(RefusedRecord { batch_index, reason: reason() });
        }
    }

    pub(super) fn into_result(self) -> Result<(), AppendError> {
        if self.count == 0 { Ok(()) } else { Err(AppendError::RefusedRecords(Box::new(self))) }
    }
}

impl std::error::Error for RefusedRecords {}

impl fmt::Display for RefusedRecords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.for_timestamp {
            return f.write_str("One or more records have been rejected due to invalid timestamp");
        }
        write!(f, "One or more records have been rejected due to {} record errors in total", self.count)?;
        for (shown, record) in self.named.iter().take(Self::SHOWN).enumerate() {
            let before = if shown == 0 { ", the first of them: " } else { "; " };
            write!(f, "{before}record {}: {}", record.batch_index, record.reason)?;
        }
        Ok(())
    }
}

impl From<BatchError> for AppendError {
    fn from(error: BatchError) -> Self {
        match error {
            BatchError::LegacyMagic { .. } | BatchError::UnknownMagic { .. } => Self::UnsupportedFormat(error),
            _ => Self::CorruptBatch(error),
        }
    }
}

/// Error of a read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// OFFSET_OUT_OF_RANGE.
    #[error("Received request for offset {offset}, but we only have log segments upto {log_end} and from {log_start}.")]
    OffsetOutOfRange {
        /// The requested offset.
        offset: Offset,
        /// The log start offset.
        log_start: Offset,
        /// The log end offset.
        log_end: Offset,
    },
    /// CORRUPT_MESSAGE: there is no valid batch at a position where one should begin.
    #[error("log is corrupt in segment {base_offset}: {reason}")]
    Corrupt {
        /// Base offset of the segment.
        base_offset: Offset,
        /// The defect and its position.
        reason: String,
    },
    /// KAFKA_STORAGE_ERROR: a file cannot be read, or the disk does not answer.
    #[error("read failed: {0}")]
    Io(#[from] io::Error),
}

impl ReadError {
    /// Whether a look-up with [`Access::CachedOnly`](crate::access::Access::CachedOnly) needs the disk.
    pub fn is_cold(&self) -> bool {
        matches!(self, Self::Io(error) if error.kind() == io::ErrorKind::WouldBlock)
    }
}

/// Error of opening a log.
#[derive(Debug, thiserror::Error)]
pub enum LoadError {
    /// A segment cannot be loaded.
    #[error(transparent)]
    Segment(#[from] SegmentLoadError),
    /// A file cannot be read or written.
    #[error(transparent)]
    Io(#[from] io::Error),
}

/// Keeps the shortage that [`crate::shortage::Shortage::of`] finds.
impl From<LoadError> for io::Error {
    fn from(error: LoadError) -> Self {
        match error {
            LoadError::Io(error) | LoadError::Segment(SegmentLoadError::Io(error)) => error,
            LoadError::Segment(error) => Self::new(io::ErrorKind::InvalidData, error),
        }
    }
}

/// Error of moving the log start.
#[derive(Debug, thiserror::Error)]
pub enum LogStartError {
    /// OFFSET_OUT_OF_RANGE: the offset is above the high watermark.
    #[error("cannot move the log start to {offset}, the high watermark is {high_watermark}")]
    BeyondHighWatermark {
        /// The requested offset.
        offset: Offset,
        /// The high watermark, which is the limit.
        high_watermark: Offset,
    },
    /// KAFKA_STORAGE_ERROR: the log cannot be changed at the moment.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// Error of changing a log on disk.
#[derive(Debug, thiserror::Error)]
pub enum StorageError {
    /// The operation failed, and the directory goes offline.
    #[error("{doing} failed, the log directory goes offline: {error}")]
    Io {
        /// The operation.
        doing: &'static str,
        /// The error of the operating system.
        error: io::Error,
    },
    /// The directory went offline earlier, or its disk does not answer.
    #[error("log directory {dir} is offline: {reason}")]
    DirOffline {
        /// Path of the directory.
        dir: String,
        /// The failed operation and its error, or a note that the disk does not answer.
        reason: String,
    },
    /// The disk is full. The directory stays online, and the caller can try again once there is room.
    #[error("no space left in log directory {dir}")]
    DiskFull {
        /// Path of the directory.
        dir: String,
    },
    /// The process may open no more files. The directory stays online.
    #[error("the process has too many open files")]
    OutOfHandles,
    /// The kernel has no memory for the operation. The directory stays online.
    #[error("the host is out of memory")]
    OutOfMemory,
}

/// Error of a replacement of segments.
#[derive(Debug, thiserror::Error)]
pub enum ReplaceError {
    /// Another replacement in this log has not ended.
    #[error("other segments of the log are being replaced")]
    Busy,
    /// The segments cannot be replaced, or not any more: retention, a truncation, a move or the end of the log's service
    /// came first.
    #[error("there are no segments from {start} to {end} that can be replaced")]
    NoSuchSegments {
        /// Base offset of the first segment.
        start: Offset,
        /// End offset of the last segment.
        end: Offset,
    },
    /// A batch does not follow the one before it, or lies outside the old segments.
    #[error("batch at offsets {first}..={last} is not within {next}..{end}")]
    OffsetsOutOfOrder {
        /// First offset of the batch.
        first: Offset,
        /// Last offset of the batch.
        last: Offset,
        /// The offset after the last batch that was written.
        next: Offset,
        /// End offset of the old segments.
        end: Offset,
    },
    /// The new batches do not fit in one segment.
    #[error("the new segment at {base_offset} would be larger than a segment can be")]
    TooLarge {
        /// Base offset of the new segment.
        base_offset: Offset,
    },
    /// The bytes are no whole batches.
    #[error(transparent)]
    Batch(#[from] BatchError),
    /// An old segment cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A file cannot be written.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

/// Keeps the shortage that `Shortage::of` finds.
impl From<StorageError> for io::Error {
    fn from(error: StorageError) -> Self {
        match error {
            StorageError::DiskFull { .. } => Self::new(io::ErrorKind::StorageFull, error),
            StorageError::OutOfHandles => rustix::io::Errno::MFILE.into(),
            StorageError::OutOfMemory => Self::new(io::ErrorKind::OutOfMemory, error),
            StorageError::Io { .. } | StorageError::DirOffline { .. } => Self::other(error),
        }
    }
}

/// Keeps the shortage that `Shortage::of` finds.
impl From<AppendError> for io::Error {
    fn from(error: AppendError) -> Self {
        match error {
            AppendError::DiskFull { dir } => StorageError::DiskFull { dir }.into(),
            AppendError::OutOfHandles => StorageError::OutOfHandles.into(),
            AppendError::OutOfMemory => StorageError::OutOfMemory.into(),
            other => Self::other(other),
        }
    }
}

/// Keeps the shortage that `Shortage::of` finds.
impl From<ReadError> for io::Error {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Io(error) => error,
            other => Self::other(other),
        }
    }
}

impl From<StorageError> for AppendError {
    fn from(error: StorageError) -> Self {
        match error {
            StorageError::Io { error, .. } => Self::Io(error),
            StorageError::DirOffline { dir, reason } => Self::DirOffline { dir, reason },
            StorageError::DiskFull { dir } => Self::DiskFull { dir },
            StorageError::OutOfHandles => Self::OutOfHandles,
            StorageError::OutOfMemory => Self::OutOfMemory,
        }
    }
}

/// A leader epoch and its end offset.
pub type EpochEnd = (LeaderEpoch, Offset);
