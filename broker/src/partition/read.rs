//! Reading from a partition: followers read up to the log end, consumers up to the committed records.

use std::ops::Range;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::TimestampType;
use weir_protocol::records::batch::BatchHeader;
use weir_storage::access::Access;
use weir_storage::log::{AbortedTxn, FileSlice, Log, LogRead, ReadError, ReadUpperBound};

use super::{LogRef, Partition, PartitionError};
use crate::partition::decide::Role;

/// How much of the log a consumer sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Isolation {
    /// Up to the high watermark.
    ReadUncommitted,
    /// Up to the first transaction that is still open.
    ReadCommitted,
}

impl Isolation {
    /// Decodes the protocol's isolation level: every value but 1 is read uncommitted, as in Kafka.
    pub fn from_wire(level: i8) -> Self {
        if level == 1 { Self::ReadCommitted } else { Self::ReadUncommitted }
    }
}

/// The kind of client that reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reader {
    /// A consumer.
    Consumer {
        /// How much of the log it sees.
        isolation: Isolation,
        /// Whether a follower may serve it (KIP-392).
        takes_followers: bool,
    },
    /// A follower, which sees the whole log.
    Follower,
}

impl Reader {
    /// Whether the reader is sent the list of aborted transactions.
    pub fn sees_aborted(self) -> bool {
        matches!(self, Self::Consumer { isolation: Isolation::ReadCommitted, .. })
    }
}

/// The result of a read.
#[derive(Clone, Debug)]
pub struct Read {
    /// The records, as a slice of a segment file; `None` if there are none.
    pub slice: Option<FileSlice>,
    /// Number of records in the slice from the requested offset on. An estimate if there are more to read: it follows
    /// from the slice's length and the average size of the log's records.
    pub record_count: u64,
    /// Whether there are more readable records than the slice holds.
    pub has_more: bool,
    /// Aborted transactions within the slice, for a reader of committed records.
    pub aborted_transactions: Vec<AbortedTxn>,
    /// The high watermark.
    pub high_watermark: Offset,
    /// The last stable offset.
    pub last_stable_offset: Offset,
    /// The log start offset.
    pub log_start_offset: Offset,
    /// The log end offset.
    pub log_end_offset: Offset,
}

/// A failed read, with the offsets that accompany the error for a follower.
#[derive(Clone, Debug)]
pub struct ReadFailure {
    /// The error.
    pub error: PartitionError,
    /// The high watermark, or `NONE`.
    pub high_watermark: Offset,
    /// The log start offset, or `NONE`.
    pub log_start_offset: Offset,
    /// Whether it has failed only because it needs the disk, and was not allowed to wait.
    pub is_cold: bool,
}

impl From<PartitionError> for ReadFailure {
    fn from(error: PartitionError) -> Self {
        Self { error, high_watermark: Offset::NONE, log_start_offset: Offset::NONE, is_cold: false }
    }
}

impl Partition {
    /// Reads the disk from `from` on.
    #[cfg(test)]
    pub(crate) fn read(
        &self,
        from: Offset,
        believed: LeaderEpoch,
        reader: Reader,
        max_bytes: u32,
        min_one: bool,
    ) -> Result<Read, ReadFailure> {
        self.read_on_disk(from..ReadUpperBound::LOG_END.0, believed, reader, max_bytes, min_one, Access::MayWait)
    }

    /// Reads at most `max_bytes` of these offsets; with `min_one`, at least one whole batch (KIP-74). An offset that is only
    /// in the bucket fails with OFFSET_MOVED_TO_TIERED_STORAGE. Readers ask `tiering::WholeLog`, which calls this.
    pub fn read_on_disk(
        &self,
        Range { start: from, end: upper }: Range<Offset>,
        believed: LeaderEpoch,
        reader: Reader,
        max_bytes: u32,
        min_one: bool,
        access: Access,
    ) -> Result<Read, ReadFailure> {
        self.check_reader(believed, reader)?;
        let log = &self.log().map_err(ReadFailure::from)?;
        let high_watermark = log.high_watermark();
        let last_stable_offset = log.last_stable_offset();
        let local_start = log.log_start_offset();
        let log_start_offset = match reader {
            Reader::Follower => self.log_start(local_start),
            Reader::Consumer { .. } => self.log_start(local_start).max(log.hidden_end()),
        };
        let failure = |error| match reader {
            Reader::Follower => ReadFailure { error, high_watermark, log_start_offset, is_cold: false },
            Reader::Consumer { .. } => ReadFailure::from(error),
        };
        let log_end_offset = log.log_end_offset();
        let out_of_range = || match reader {
            Reader::Consumer { .. } if from > log.log_end_offset() && self.is_cut_in(believed) => {
                ErrorCode::OffsetNotAvailable
            }
            Reader::Consumer { .. } if from < log.hidden_end() => ErrorCode::OffsetOutOfRange,
            _ => self.not_on_disk(log, from),
        };
        if from < log_start_offset.max(local_start) || from > log_end_offset {
            return Err(failure(out_of_range().into()));
        }
        let end = match reader {
            Reader::Consumer { isolation: Isolation::ReadCommitted, .. } => last_stable_offset,
            Reader::Consumer { isolation: Isolation::ReadUncommitted, .. } => high_watermark,
            Reader::Follower => upper,
        };
        let end = end.min(upper);
        let nothing = Read {
            slice: None,
            record_count: 0,
            has_more: false,
            aborted_transactions: Vec::new(),
            high_watermark,
            last_stable_offset,
            log_start_offset,
            log_end_offset,
        };
        // Most partitions of most fetches have nothing new, and need not wait for the lock of a log that is written.
        if from >= end.min(log_end_offset) {
            return Ok(nothing);
        }
        let upper = ReadUpperBound(end);
        let found = match reader {
            _ if reader.sees_aborted() => log.read_with_aborted(from, max_bytes, upper, min_one, access),
            Reader::Consumer { .. } => {
                log.read_records(from, max_bytes, upper, min_one, access).map(|read| (read, Vec::new()))
            }
            Reader::Follower => {
                log.read_batches(from, max_bytes, upper, min_one, access).map(|read| (read, Vec::new()))
            }
        };
        let (read, aborted_transactions) = found.map_err(|error| match error {
            // Retention has deleted the segment meanwhile.
            ReadError::OffsetOutOfRange { .. } => failure(PartitionError::new(out_of_range(), error)),
            error => ReadFailure { is_cold: access == Access::CachedOnly && error.is_cold(), ..failure(error.into()) },
        })?;
        let LogRead { slice, has_more, log_end_offset, .. } = read;
        let record_count = match &slice {
            None => 0,
            Some(slice) if has_more => estimated_records(log, slice.length),
            Some(_) => u64::try_from(end.min(log_end_offset) - from).unwrap_or(0),
        };
        Ok(Read { slice, record_count, has_more, aborted_transactions, log_end_offset, ..nothing })
    }

    /// The time of the first record at or after `offset`, in milliseconds since 1970; `None` if there is no such record,
    /// or if it has no time. Exact to a batch: it is the time of the first record in the batch. May wait for the disk.
    pub fn record_time_ms(&self, offset: Offset) -> Option<i64> {
        let log = self.opened_log()?;
        time_of(&header_at(&log, offset.max(log.log_start_offset()))?)
    }

    /// The header of the batch on disk at `offset`, or of the next one. May wait for the disk.
    pub(crate) fn batch_header(&self, offset: Offset) -> Option<BatchHeader> {
        header_at(&*self.opened_log()?, offset)
    }

    /// The CRC of the batch on disk at `offset`, or of the next one. May wait for the disk.
    pub fn batch_crc(&self, offset: Offset) -> Option<u32> {
        Some(self.batch_header(offset)?.crc)
    }

    /// The end offset of the epoch `asked` on the leader's disk. `believed` is the leader epoch that the client names.
    pub fn end_of_epoch_on_disk(
        &self,
        believed: LeaderEpoch,
        asked: LeaderEpoch,
        is_follower: bool,
    ) -> Result<(LeaderEpoch, Offset), PartitionError> {
        if !is_follower {
            self.refuse_if_cut_off()?;
        }
        let (log, _) = self.log_as_leader(believed)?;
        if let Some(end) = self.end_before_drill(asked).filter(|_| !is_follower) {
            return Ok((asked, end.min(log.log_end_offset())));
        }
        // A copy has no record of this leader's epoch, nor of later epochs of the source.
        if self.is_copy() && asked != LeaderEpoch::NONE && log.latest_epoch() < Some(asked) {
            return Ok((log.latest_epoch().unwrap_or(asked), log.log_end_offset()));
        }
        Ok(log.end_offset_for_epoch(asked)?)
    }

    /// The log of a partition that this broker leads, and its leader epoch. Fails if the client names another epoch.
    /// The start of the current epoch is recorded in the log even if nothing was written in it: a client that learns of
    /// the epoch asks where it ends (KIP-320).
    pub fn log_as_leader(&self, believed: LeaderEpoch) -> Result<(LogRef, LeaderEpoch), PartitionError> {
        self.check_leadership(believed)?;
        let held = self.hold()?;
        let leader_epoch = held.tenure().check_leadership(believed)?;
        self.begin_epoch(held.log(), leader_epoch);
        Ok((held.into_log(), leader_epoch))
    }

    fn check_reader(&self, believed: LeaderEpoch, reader: Reader) -> Result<(), PartitionError> {
        if reader != Reader::Follower {
            self.refuse_if_cut_off()?;
        }
        let takes_followers = matches!(reader, Reader::Consumer { takes_followers: true, .. });
        let checked = self.replica.with_tenure(|tenure| match tenure.role() {
            Role::Follower if takes_followers => tenure.check_epoch(believed),
            _ => tenure.check_leadership(believed),
        });
        checked.map(drop)
    }
}

/// Number of records in `bytes` of the log, if they have the average size.
fn estimated_records(log: &Log, bytes: u32) -> u64 {
    let records = u64::try_from(log.log_end_offset() - log.log_start_offset()).unwrap_or(0);
    (u128::from(bytes) * u128::from(records) / u128::from(log.size_bytes().max(1))) as u64
}

/// The header of the first batch at or after `offset`.
pub(super) fn header_at(log: &Log, offset: Offset) -> Option<BatchHeader> {
    let read = log.read(offset, 0, ReadUpperBound::LOG_END, true).ok()?;
    let mut header = [0; BatchHeader::LEN];
    read.slice?.read_exact_into(&mut header).ok()?;
    BatchHeader::parse(&header).ok()
}

/// The time of a batch's first record, if it has one.
pub(super) fn time_of(header: &BatchHeader) -> Option<i64> {
    let time_ms = match header.timestamp_type() {
        TimestampType::CreateTime if header.delete_horizon().is_none() => header.base_timestamp,
        TimestampType::CreateTime | TimestampType::LogAppendTime => header.max_timestamp,
    };
    (time_ms >= 0).then_some(time_ms)
}
