//! The log of one partition as a search reads it: on disk and in the bucket, up to the end that a consumer would see.
//!
//! It waits for the disk. It does not wait for records from the bucket: they are loaded until the client asks again.

use std::ops::Range;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;
use weir_private::search::{Bound, Chunk};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::batches;
use weir_storage::log::{AbortedTxn, FileSlice, ReadError, TimestampAndOffset};

use crate::durability::tiering::{FromBucket, LookUp, ReadRequest, Sought, Tiering, WholeLog, WholeRead};
use crate::partition::{Isolation, Partition, PartitionError, Reader};

/// The longest wait for a look-up by time in the bucket. The next attempt finds the objects in memory.
const LOOK_UP_TIMEOUT: Duration = Duration::from_millis(500);

pub(super) struct SearchedLog<'a> {
    partition: &'a Arc<Partition>,
    tiering: Option<&'a Arc<Tiering>>,
    log: WholeLog<'a>,
    leader_epoch: LeaderEpoch,
    reader: Reader,
    /// The readable offsets when the turn began.
    offsets: Range<i64>,
    high_watermark: i64,
}

/// Batches that are found, and perhaps not read yet.
pub(super) struct Located {
    place: Place,
    aborted: Vec<AbortedTxn>,
    /// Whether further batches lie below the upper bound of the read.
    has_more: bool,
}

enum Place {
    Nowhere,
    Disk(FileSlice),
    Bucket(Bytes),
}

impl Located {
    pub(super) fn size_bytes(&self) -> usize {
        match &self.place {
            Place::Nowhere => 0,
            Place::Disk(slice) => slice.length as usize,
            Place::Bucket(bytes) => bytes.len(),
        }
    }
}

impl<'a> SearchedLog<'a> {
    pub(super) fn open(
        partition: &'a Arc<Partition>,
        tiering: Option<&'a Arc<Tiering>>,
        uncommitted: bool,
    ) -> Result<Self, PartitionError> {
        partition.refuse_if_cut_off()?;
        let log = WholeLog::new(partition, tiering);
        let leader_epoch = log.check_leader(LeaderEpoch::NONE)?;
        let isolation = if uncommitted { Isolation::ReadUncommitted } else { Isolation::ReadCommitted };
        let reader = Reader::Consumer { isolation, takes_followers: false };
        let start = log.offsets()?.start.get();
        // Read first, so that records which arrive meanwhile do not seem to be hidden by a transaction.
        let reader_of_all = Reader::Consumer { isolation: Isolation::ReadUncommitted, takes_followers: false };
        let high_watermark = partition.readable_end(reader_of_all)?.get();
        let offsets = start..partition.readable_end(reader)?.get().max(start);
        Ok(Self { partition, tiering, log, leader_epoch, reader, offsets, high_watermark })
    }

    /// The offsets after the readable ones that an open transaction hides.
    pub(super) fn unstable(&self) -> Range<i64> {
        self.offsets.end..self.high_watermark.max(self.offsets.end)
    }

    /// Fails if the leadership has ended since the turn began: the log may have been truncated under a read.
    pub(super) fn check_leadership(&self) -> Result<(), PartitionError> {
        self.partition.check_leadership(self.leader_epoch).map(drop).map_err(|_| ErrorCode::NotLeaderOrFollower.into())
    }

    /// Fails if a damaged base offset hides records at either end of `stored`, the batches of `located` from `from` on.
    /// The scan checks the order between them.
    pub(super) fn check_ends(&self, located: &Located, from: i64, stored: &[u8]) -> Result<(), PartitionError> {
        if matches!(located.place, Place::Bucket(_)) {
            return Ok(());
        }
        let ends = batches(stored).map_while(Result::ok).map(|(header, _)| header.next_offset());
        let (last_start, _) = ends.fold((from, from), |(_, start), end| (start, end));
        if last_start != from {
            self.log.check_order_on_disk(Offset(from), 1)?;
        }
        // The last batch, and the one that has ended the read.
        self.log.check_order_on_disk(Offset(last_start), 2)
    }

    /// The readable offsets between two bounds.
    pub(super) fn resolve(&self, from: Bound, until: Bound) -> Result<Range<i64>, PartitionError> {
        let (from, until) = (self.offset_of(from)?, self.offset_of(until)?);
        Ok(from..until.max(from))
    }

    fn offset_of(&self, bound: Bound) -> Result<i64, PartitionError> {
        let Range { start, end } = self.offsets;
        let offset = match bound {
            Bound::Start => start,
            Bound::End => end,
            Bound::Offset(offset) => offset,
            Bound::BeforeEnd(offsets) => end.saturating_sub(offsets),
            Bound::Time(time_ms) => self.first_at(time_ms.max(0))?.map_or(end, |found| found.offset.get()),
        };
        Ok(offset.clamp(start, end))
    }

    fn first_at(&self, time_ms: i64) -> Result<Option<TimestampAndOffset>, PartitionError> {
        let sought = Sought::AtOrAfter(time_ms);
        if let LookUp::Done(found) = self.log.find_now(sought)? {
            return Ok(found);
        }
        let tiering = self.tiering.ok_or(ErrorCode::KafkaStorageError)?.clone();
        let runtime = tiering.runtime().clone();
        let partition = self.partition.clone();
        let (answer, found) = mpsc::channel();
        let task = runtime.spawn(async move {
            drop(answer.send(WholeLog::new(&partition, Some(&tiering)).find(sought, None).await));
        });
        let found = found.recv_timeout(LOOK_UP_TIMEOUT);
        task.abort();
        found.map_err(|_| PartitionError::new(ErrorCode::RequestTimedOut, "the bucket has not answered yet"))?
    }

    /// At least one batch from the start of `offsets` on, which may reach beyond them. `None` while the bucket loads it.
    pub(super) fn around(&self, offsets: &Range<i64>, max_bytes: u32) -> Result<Option<Located>, PartitionError> {
        self.locate(offsets, Offset(self.offsets.end), max_bytes)
    }

    /// All batches of `offsets`, which end between two batches. `None` unless one read gives them at once.
    pub(super) fn whole(&self, offsets: &Range<i64>, max_bytes: u32) -> Result<Option<Located>, PartitionError> {
        Ok(self.locate(offsets, Offset(offsets.end), max_bytes)?.filter(|located| !located.has_more))
    }

    fn locate(&self, offsets: &Range<i64>, upper: Offset, max_bytes: u32) -> Result<Option<Located>, PartitionError> {
        let request = ReadRequest::new(Offset(offsets.start), LeaderEpoch::NONE, self.reader, max_bytes);
        let request = ReadRequest { upper, needed_end: Offset(offsets.end), ..request };
        match self.log.read(request).map_err(|failure| failure.error) {
            Ok(WholeRead::Disk(read)) => Ok(Some(Located {
                place: read.slice.map_or(Place::Nowhere, Place::Disk),
                aborted: read.aborted_transactions,
                has_more: read.has_more,
            })),
            Ok(WholeRead::Bucket(read, FromBucket::Batches(bytes))) => {
                let end = batches(&bytes).map_while(Result::ok).last().map(|(header, _)| header.next_offset());
                let aborted = read.aborted_transactions;
                Ok(end.map(|end| Located { place: Place::Bucket(bytes), aborted, has_more: end < upper.get() }))
            }
            Ok(WholeRead::Bucket(_, FromBucket::Later)) => Ok(None),
            // The next step resolves its bounds anew, and so tells the client of the deletion.
            Err(error) if error.code == ErrorCode::OffsetOutOfRange => {
                Err(PartitionError::new(ErrorCode::OffsetNotAvailable, "the records were deleted during the search"))
            }
            Ok(WholeRead::Bucket(_, FromBucket::Unreadable(error))) | Err(error) => Err(error),
        }
    }

    /// Brings batches into memory, decrypted.
    pub(super) fn read<'b>(&self, located: &'b Located, buffer: &'b mut Vec<u8>) -> Result<Chunk<'b>, PartitionError> {
        let size_bytes = located.size_bytes();
        let batches: &[u8] = match &located.place {
            Place::Nowhere => &[],
            Place::Disk(slice) => {
                buffer.resize(buffer.len().max(size_bytes), 0);
                slice.file.read_in_slices_at(&mut buffer[..size_bytes], slice.position).map_err(ReadError::Io)?;
                &buffer[..size_bytes]
            }
            Place::Bucket(bytes) => {
                self.log.on_sent(bytes);
                bytes
            }
        };
        let aborted = located.aborted.iter().map(|it| (it.producer_id.get(), it.first_offset.get())).collect();
        // A part in the bucket is read without regard to the readable end.
        let end_offset = if matches!(located.place, Place::Disk(_)) { self.offsets.end } else { i64::MAX };
        Ok(Chunk { batches, aborted, end_offset })
    }
}
