//! The log of one partition as a search reads it: on disk and in the bucket, up to the end that a consumer would see.
//!
//! It waits for the disk. It does not wait for records from the bucket: they are loaded until the client asks again.

use std::ops::Range;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use bytes::Bytes;
use weir_insight::search::{Bound, Chunk};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::batches;
use weir_storage::log::{AbortedTxn, FileSlice, ReadError, ReadUpperBound, TimestampAndOffset};

use crate::partition::{Isolation, LogRef, Partition, PartitionError, Reader};
use crate::tiering::{BucketRead, Sought, Tiering, Wanted};

/// The longest wait for a look-up by time in the bucket. The next attempt finds the objects in memory.
const LOOK_UP_TIMEOUT: Duration = Duration::from_millis(500);

pub(super) struct Source<'a> {
    partition: &'a Arc<Partition>,
    tiering: Option<&'a Arc<Tiering>>,
    log: LogRef,
    leader_epoch: LeaderEpoch,
    sees_aborted: bool,
    /// The readable offsets when the turn began.
    offsets: Range<i64>,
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

impl<'a> Source<'a> {
    pub(super) fn open(
        partition: &'a Arc<Partition>,
        tiering: Option<&'a Arc<Tiering>>,
        uncommitted: bool,
    ) -> Result<Self, PartitionError> {
        partition.refuse_if_cut_off()?;
        let (log, leader_epoch) = partition.log_as_leader(LeaderEpoch::NONE)?;
        let isolation = if uncommitted { Isolation::ReadUncommitted } else { Isolation::ReadCommitted };
        let reader = Reader::Consumer { isolation, takes_followers: false };
        let start = partition.log_start(log.log_start_offset()).get();
        let offsets = start..partition.readable_end(reader)?.get().max(start);
        Ok(Self { partition, tiering, log, leader_epoch, sees_aborted: reader.sees_aborted(), offsets })
    }

    /// Fails if the leadership has ended since the turn began: the log may have been truncated under a read.
    pub(super) fn check_leadership(&self) -> Result<(), PartitionError> {
        self.partition.check_leadership(self.leader_epoch).map(drop).map_err(|_| ErrorCode::NotLeaderOrFollower.into())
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
        if self.partition.tiered_pointer().is_none() {
            return Ok(sought.in_log(&self.log)?);
        }
        let (tiering, partition, (answer, found)) = (self.tiering()?.clone(), self.partition.clone(), mpsc::channel());
        let look_up = async move { drop(answer.send(tiering.search(&partition, sought).await)) };
        let task = self.tiering()?.runtime().spawn(look_up);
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
        let (from, sees_aborted) = (Offset(offsets.start), self.sees_aborted);
        let on_disk = if sees_aborted {
            self.log.read_with_aborted(from, max_bytes, ReadUpperBound(upper), true)
        } else {
            self.log.read_records(from, max_bytes, ReadUpperBound(upper), true).map(|read| (read, Vec::new()))
        };
        match on_disk {
            Ok((read, aborted)) => Ok(Some(Located {
                place: read.slice.map_or(Place::Nowhere, Place::Disk),
                aborted,
                has_more: read.has_more,
            })),
            Err(ReadError::OffsetOutOfRange { log_start, .. })
                if (self.partition.log_start(log_start)..log_start).contains(&from) =>
            {
                // The bucket reads ahead up to this offset.
                let local_start = log_start.min(Offset(offsets.end));
                self.in_bucket(Wanted { from, local_start, upper, max_bytes, min_one: true, sees_aborted })
            }
            // The next step resolves its bounds anew, and so tells the client of the deletion.
            Err(error @ ReadError::OffsetOutOfRange { .. }) => {
                Err(PartitionError::new(ErrorCode::OffsetNotAvailable, error))
            }
            Err(error) => Err(error.into()),
        }
    }

    fn in_bucket(&self, wanted: Wanted) -> Result<Option<Located>, PartitionError> {
        match self.tiering()?.read(self.partition, wanted) {
            BucketRead::Records(records) => {
                let end =
                    batches(&records.batches).map_while(Result::ok).last().map(|(header, _)| header.next_offset());
                let (aborted, place) = (records.aborted_transactions(), Place::Bucket(records.batches));
                Ok(end.map(|end| Located { place, aborted, has_more: end < wanted.upper.get() }))
            }
            BucketRead::Later => Ok(None),
            BucketRead::Failed(error) => Err(PartitionError::new(ErrorCode::KafkaStorageError, error)),
        }
    }

    /// Brings batches into memory, decrypted.
    pub(super) fn read<'b>(&self, located: &'b Located, buffer: &'b mut Vec<u8>) -> Result<Chunk<'b>, PartitionError> {
        let size_bytes = located.size_bytes();
        let batches: &[u8] = match &located.place {
            Place::Nowhere => &[],
            Place::Disk(slice) => {
                buffer.resize(buffer.len().max(size_bytes), 0);
                slice.read_exact_into(&mut buffer[..size_bytes]).map_err(ReadError::Io)?;
                &buffer[..size_bytes]
            }
            Place::Bucket(bytes) => {
                self.tiering()?.on_sent(size_bytes);
                bytes
            }
        };
        let aborted = located.aborted.iter().map(|it| (it.producer_id.get(), it.first_offset.get())).collect();
        Ok(Chunk { batches, aborted })
    }

    fn tiering(&self) -> Result<&'a Arc<Tiering>, PartitionError> {
        self.tiering.ok_or_else(|| PartitionError::new(ErrorCode::KafkaStorageError, "the leader has no bucket"))
    }
}
