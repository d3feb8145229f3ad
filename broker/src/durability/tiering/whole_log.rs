//! A partition's one log: the records in the bucket, and after them those on disk.
//!
//! The log on disk forgets its start, its leader epochs and its aborted transactions as segments leave it, and may be empty
//! while the partition is not. So Fetch, ListOffsets, OffsetForLeaderEpoch, queues, search, links and retention ask this type
//! and never that log. `tests/floor_plan.rs` holds them to it. For a partition that is not tiered, each answer is the disk's.

use std::sync::Arc;

use bytes::Bytes;
use tokio::time::{Instant, timeout_at};
use weir_controller::record::PointerStart;
use weir_private::bucket_usage::BucketUsage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::access::Access;
use weir_storage::config::LogConfig;
use weir_storage::log::{EpochEnd, TimestampAndOffset};

use super::decide::{Draft, Expiry};
use super::epochs::EpochSearch;
use super::reader::{BucketRead, Wanted};
use super::retention::{Due, usage};
use super::search::Sought;
use super::store::is_lost;
use super::{Tiering, disk_look_up, on_disk, start_at};
use crate::partition::decide::tier::uploaded;
use crate::partition::{Partition, PartitionError, Read, ReadFailure, Reader};

/// The log of a partition, over disk and bucket.
#[derive(Clone, Copy)]
pub struct WholeLog<'a> {
    partition: &'a Partition,
    tiering: Option<&'a Arc<Tiering>>,
}

/// The offsets of a whole log.
#[derive(Clone, Copy, Debug)]
pub struct LogOffsets {
    pub start: Offset,
    pub(crate) last_stable: Offset,
    pub high_watermark: Offset,
    pub end: Offset,
}

/// The records that a reader asks for.
#[derive(Clone, Copy, Debug)]
pub struct ReadRequest {
    pub(crate) from: Offset,
    /// The read stops before this offset, and before the end of what the reader may see.
    pub(crate) upper: Offset,
    /// Nothing is read ahead from this offset on.
    pub(crate) needed_end: Offset,
    /// The leader epoch that the client names, or -1.
    pub(crate) believed: LeaderEpoch,
    pub(crate) reader: Reader,
    pub(crate) max_bytes: u32,
    /// Whether a first batch is returned even if it is larger (KIP-74).
    pub(crate) min_one: bool,
    /// Whether the look-up may wait for the disk. A network thread calls [`WholeLog::load`] instead.
    pub(crate) access: Access,
}

impl ReadRequest {
    /// About `max_bytes` from `from` on, and at least one batch.
    #[inline]
    pub fn new(from: Offset, believed: LeaderEpoch, reader: Reader, max_bytes: u32) -> Self {
        let upper = Offset(i64::MAX);
        Self { from, upper, needed_end: upper, believed, reader, max_bytes, min_one: true, access: Access::MayWait }
    }
}

/// The outcome of a read. Each has the log's offsets, and the aborted transactions among its batches.
pub enum WholeRead {
    /// The batches are a slice of a segment, if there are any.
    Disk(Read),
    /// The offset is only in the bucket.
    Bucket(Read, FromBucket),
}

/// The bucket's part in a read.
pub enum FromBucket {
    /// Empty if the first batch is larger than the reader's limit.
    Batches(Bytes),
    /// The batches are on their way. Requests that wait on the partition are woken when they have come.
    Later,
    /// An object is missing or corrupt.
    Unreadable(PartitionError),
}

/// The answer of a look-up that does not wait for the bucket.
pub(crate) enum LookUp<T> {
    Done(T),
    NeedsBucket,
}

/// An offset, and the leader epoch of its record if that is known.
pub(crate) type Position = (Offset, Option<LeaderEpoch>);

impl<'a> WholeLog<'a> {
    #[inline]
    pub fn new(partition: &'a Partition, tiering: Option<&'a Arc<Tiering>>) -> Self {
        Self { partition, tiering }
    }

    /// The leader epoch, if this broker leads, and in the epoch that the client names. From then on the log has that epoch.
    pub(crate) fn check_leader(self, believed: LeaderEpoch) -> Result<LeaderEpoch, PartitionError> {
        Ok(self.partition.log_as_leader(believed)?.1)
    }

    pub fn offsets(self) -> Result<LogOffsets, PartitionError> {
        let log = self.partition.log()?;
        Ok(LogOffsets {
            start: self.partition.visible_start(&log),
            last_stable: log.last_stable_offset(),
            high_watermark: log.high_watermark(),
            end: log.log_end_offset(),
        })
    }

    /// Reads from the disk or from the bucket, and never waits for the bucket. A follower gets
    /// OFFSET_MOVED_TO_TIERED_STORAGE instead of the bucket's records.
    #[inline]
    pub fn read(self, request: ReadRequest) -> Result<WholeRead, ReadFailure> {
        let ReadRequest { from, upper, believed, reader, max_bytes, min_one, access, .. } = request;
        match self.partition.read_on_disk(from..upper, believed, reader, max_bytes, min_one, access) {
            Ok(read) => Ok(WholeRead::Disk(read)),
            Err(failure)
                if failure.error.code == ErrorCode::OffsetMovedToTieredStorage && reader != Reader::Follower =>
            {
                Ok(self.read_bucket(request)?)
            }
            Err(failure) => Err(failure),
        }
    }

    /// Makes the look-up of a [cold](ReadFailure::is_cold) read on another thread. That brings the indexes and batch headers
    /// which it needs into the page cache, and the caller reads again. Fails if the disk fails or does not answer.
    pub(crate) async fn load(partition: &Arc<Partition>, request: ReadRequest) -> Result<(), ReadFailure> {
        let (owned, ReadRequest { from, upper, believed, reader, max_bytes, min_one, .. }) =
            (Arc::clone(partition), request);
        let read = move || owned.read_on_disk(from..upper, believed, reader, max_bytes, min_one, Access::MayWait);
        match disk_look_up::run(partition, read).await? {
            Err(failure) if failure.error.code == ErrorCode::KafkaStorageError => Err(failure),
            _ => Ok(()),
        }
    }

    #[cold]
    fn read_bucket(self, request: ReadRequest) -> Result<WholeRead, PartitionError> {
        let ReadRequest { from, max_bytes, min_one, .. } = request;
        let offsets = self.offsets()?;
        let sees_aborted = request.reader.sees_aborted();
        let upper = request.upper.min(if sees_aborted { offsets.last_stable } else { offsets.high_watermark });
        let local_start = self.partition.log()?.log_start_offset().min(request.needed_end);
        let mut read = Read {
            slice: None,
            record_count: 0,
            has_more: true,
            aborted_transactions: Vec::new(),
            high_watermark: offsets.high_watermark,
            last_stable_offset: offsets.last_stable,
            log_start_offset: offsets.start,
            log_end_offset: offsets.end,
        };
        let wanted = Wanted { from, local_start, upper, max_bytes, min_one, sees_aborted };
        let found = match self.tiering()?.read(self.partition, wanted) {
            BucketRead::Records(records) => {
                read.record_count = records.count;
                read.aborted_transactions = records.aborted_transactions();
                FromBucket::Batches(records.batches)
            }
            BucketRead::Later => FromBucket::Later,
            BucketRead::Failed(error) => {
                FromBucket::Unreadable(PartitionError::new(ErrorCode::KafkaStorageError, error))
            }
        };
        Ok(WholeRead::Bucket(read, found))
    }

    /// See [`Log::check_order`](weir_storage::log::Log::check_order). Batches in the bucket were checked at their upload.
    pub(crate) fn check_order_on_disk(self, from: Offset, batches: usize) -> Result<(), PartitionError> {
        Ok(self.partition.log()?.check_order(from, batches)?)
    }

    /// Counts batches from the bucket that were sent to a client.
    pub(crate) fn on_sent(self, batches: &Bytes) {
        if let Some(tiering) = self.tiering {
            tiering.on_sent(batches.len());
        }
    }

    /// The leader epoch of the last record; `None` if the log is empty.
    pub fn last_epoch(self) -> Result<Option<LeaderEpoch>, PartitionError> {
        let log = self.partition.log()?;
        let on_disk = log.newest_epochs(1)?.pop().filter(|_| log.log_start_offset() < log.log_end_offset());
        Ok(on_disk.map(|entry| entry.epoch).or_else(|| {
            let pointer = self.partition.tiered_pointer().filter(|pointer| !pointer.is_empty())?;
            Some(pointer.end.epoch).filter(|epoch| *epoch != LeaderEpoch::NONE)
        }))
    }

    /// The largest epoch that is not above `asked`, and its end (KIP-320). A follower gets the disk's answer: one whose
    /// epoch has ended in the bucket starts from there instead.
    pub(crate) fn end_of_epoch_now(
        self,
        believed: LeaderEpoch,
        asked: LeaderEpoch,
        is_follower: bool,
    ) -> Result<LookUp<EpochEnd>, PartitionError> {
        let on_disk = self.end_of_epoch_on_disk(believed, asked, is_follower)?;
        let needs_bucket = !is_follower && EpochSearch::of(self.partition, asked, on_disk).is_some();
        Ok(if needs_bucket { LookUp::NeedsBucket } else { LookUp::Done(on_disk) })
    }

    /// Does `Self::end_of_epoch_now` for a consumer. It waits for the bucket until `remote.fetch.max.wait.ms` after
    /// `began`, and then fails with OFFSET_NOT_AVAILABLE. Its requests go on, so the next call gets further.
    pub async fn end_of_epoch(
        self,
        believed: LeaderEpoch,
        asked: LeaderEpoch,
        began: Instant,
    ) -> Result<EpochEnd, PartitionError> {
        let on_disk = self.end_of_epoch_on_disk(believed, asked, false)?;
        let Some(search) = EpochSearch::of(self.partition, asked, on_disk) else { return Ok(on_disk) };
        let tiering = self.tiering.ok_or(ErrorCode::OffsetNotAvailable)?;
        match timeout_at(began + tiering.fetch_wait(), search.run(&tiering.loader)).await {
            Ok(Ok(end)) => Ok(end),
            // The consumer may be past that object.
            Ok(Err(error)) if is_lost(&error) => Ok(on_disk),
            Ok(Err(_)) | Err(_) => {
                Err(PartitionError::new(ErrorCode::OffsetNotAvailable, "the bucket does not answer"))
            }
        }
    }

    fn end_of_epoch_on_disk(
        self,
        believed: LeaderEpoch,
        asked: LeaderEpoch,
        is_follower: bool,
    ) -> Result<EpochEnd, PartitionError> {
        let (epoch, end) = self.partition.end_of_epoch_on_disk(believed, asked, is_follower)?;
        // The disk repeats an epoch that is older than all of its own. In a copy, no epoch is without records.
        let uploaded = self.last_uploaded().filter(|(last, _)| self.partition.is_copy() && *last + 1 == end);
        let last_epoch = uploaded.and_then(|(_, epoch)| epoch).filter(|epoch| *epoch != LeaderEpoch::NONE);
        Ok((last_epoch.map_or(epoch, |last| last.min(epoch)), end))
    }

    /// Whether a search by time may need the bucket.
    fn may_need_bucket(self) -> bool {
        self.partition.tiered_pointer().is_some()
    }

    /// Finds a record by its time, unless the bucket may have it. May wait for the disk.
    pub(crate) fn find_now(self, sought: Sought) -> Result<LookUp<Option<TimestampAndOffset>>, PartitionError> {
        if self.may_need_bucket() {
            return Ok(LookUp::NeedsBucket);
        }
        Ok(LookUp::Done(sought.in_log(&*self.partition.log()?)?))
    }

    /// Finds a record by its time. A search of the bucket ends at `deadline`, or else waits for as long as the bucket is unavailable.
    pub(crate) async fn find(
        self,
        sought: Sought,
        deadline: Option<Instant>,
    ) -> Result<Option<TimestampAndOffset>, PartitionError> {
        if !self.may_need_bucket() {
            let found = sought.on_disk(self.partition).await?;
            // The first upload may have let records leave the disk meanwhile.
            if !self.may_need_bucket() {
                return Ok(found);
            }
        }
        let search = self.tiering()?.search(self.partition, sought);
        match deadline {
            Some(deadline) => timeout_at(deadline, search).await.map_err(|_| ErrorCode::RequestTimedOut)?,
            None => search.await,
        }
    }

    /// The first record.
    pub(crate) fn first(self) -> Result<Position, PartitionError> {
        self.position(self.offsets()?.start)
    }

    /// The first record on disk (KIP-405).
    pub(crate) fn first_on_disk(self) -> Result<Position, PartitionError> {
        let log = self.partition.log()?;
        self.position(self.partition.visible_start(&log).max(log.log_start_offset()))
    }

    /// The first record that is still to be uploaded (KIP-1023).
    pub(crate) fn first_pending(self) -> Result<Position, PartitionError> {
        let local_start = self.partition.log()?.log_start_offset();
        self.position(Draft::first_offset(self.partition.tiered_pointer().as_ref(), local_start))
    }

    /// The last record that was uploaded (KIP-1005).
    pub(crate) fn last_uploaded(self) -> Option<Position> {
        let pointer = self.partition.tiered_pointer().filter(|pointer| pointer.end.manifest.is_some())?;
        Some((pointer.end.offset + -1, Some(pointer.end.epoch)))
    }

    /// The offset below which the log is final: it cannot be truncated or start over there. That of a partition which is
    /// not tiered ends soon after a restore.
    pub fn final_end(self) -> Offset {
        self.partition.pointer().map_or(Offset(0), |pointer| pointer.end.offset)
    }

    /// The sizes of the uploaded and the pending records. May wait for the disk.
    pub(crate) fn usage(self) -> Result<BucketUsage, PartitionError> {
        Ok(usage(self.partition, &*self.partition.log()?)?)
    }

    /// The retention of the whole log, for its parts in the bucket. May wait for the disk.
    pub(super) fn expiry(self, config: &LogConfig, now_ms: i64) -> Option<Expiry<'static>> {
        let log = self.partition.opened_log()?;
        let pointer = self.partition.tiered_pointer()?;
        let (ms, bytes) = if config.cleanup.delete { (config.retention_ms, config.retention_bytes) } else { (-1, -1) };
        let pending_bytes = if bytes < 0 { 0 } else { log.bytes_from(pointer.end.offset).ok()? };
        Some(Expiry::new(pointer, ms, bytes, pending_bytes, now_ms))
    }

    /// The end of the first records that have expired at `now_ms` by the retention in `config`. Deletes nothing.
    pub(crate) async fn expired_end(
        partition: Arc<Partition>,
        tiering: Option<&Arc<Tiering>>,
        config: Arc<LogConfig>,
        now_ms: i64,
    ) -> Option<Offset> {
        let own = tiering.cloned();
        let look = move || {
            let newest_ms = uploaded(partition.tiered_pointer().as_ref()).newest_ms;
            let on_disk = partition.opened_log()?.expired_end_by(&config, newest_ms, now_ms).ok()?;
            Some((on_disk, own.and_then(|tiering| Due::of(&tiering, partition, Some(&config), now_ms))))
        };
        match on_disk(look).await?? {
            (None, Some(due)) => Some(due.start(tiering?).await?.offset),
            (end, _) => end,
        }
    }

    /// The start that the controller should store, if that lies on the disk. Needs no store, and may wait for the disk.
    pub(super) fn start_on_disk(self, now_ms: i64) -> Option<PointerStart> {
        let log = self.partition.opened_log()?;
        let pointer = self.partition.tiered_pointer();
        let local_start = log.log_start_offset();
        let tiering = self.tiering?;
        let is_empty = local_start == log.log_end_offset();
        let offset = if self.partition.gap().is_some() {
            // A stored log may lack records that retention deleted before the start was raised. If none is left to tell
            // their age, nothing else must be able to explain the gap.
            let is_sole_cause = is_empty
                && tiering.node.image().last_deletion_hold().is_none()
                && tiering.findings.was_searched(self.partition.key(), local_start);
            let next_ms = if is_sole_cause { 0 } else { self.partition.record_time_ms(local_start).unwrap_or(now_ms) };
            let holds = log.retention_holds();
            self.expiry(&log.config(), now_ms)?
                .with_holds(&holds)
                .takes_gap(local_start, next_ms)
                .then_some(local_start)?
        } else if let Some(end) = log.expired_end(uploaded(pointer.as_ref()).newest_ms, now_ms).ok()? {
            end
        } else {
            // Without a pointer, a step back in time would have the bucket searched for the records before the disk's. Only
            // the bucket tells that there has been none yet.
            let is_needed = is_empty || tiering.node.image().deletion_hold(now_ms).is_some();
            (pointer.is_none() && local_start > Offset(0) && is_needed && tiering.store.is_proved())
                .then_some(local_start)?
        };
        let epoch = log.epoch_for_offset(offset).ok()?.unwrap_or(LeaderEpoch::NONE);
        pointer.is_none_or(|it| it.start.offset < offset).then(|| start_at(offset, epoch))
    }

    fn position(self, offset: Offset) -> Result<Position, PartitionError> {
        let log = self.partition.log()?;
        let epoch = match self.partition.tiered_pointer() {
            Some(pointer) if offset < log.log_start_offset() && offset == pointer.start.offset => {
                Some(pointer.start.epoch)
            }
            _ => log.epoch_for_offset(offset)?,
        };
        Ok((offset, epoch))
    }

    fn tiering(self) -> Result<&'a Arc<Tiering>, PartitionError> {
        self.tiering.ok_or_else(|| PartitionError::new(ErrorCode::KafkaStorageError, "the leader has no bucket"))
    }
}
