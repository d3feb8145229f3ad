//! The leader of a linked partition: the changes that a link makes to its log, and the seal that ends them.
//!
//! Copied batches keep their offsets and the leader epochs of the source, which lie below all epochs of this cluster. So
//! the log has no epoch of its own before its promotion, and followers find divergence by the source's epochs. A log that
//! is cut or starts over looks to them like that of an unclean leader.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use weir_controller::record::Drill;
use weir_coordinator::{Marker, Producer};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::{AppendOrigin, Log, ReadError, StorageError};
use weir_storage::producer_state::LAST_COORDINATOR_EPOCH;
use weir_storage::retention_hold::RetentionHold;

use super::decide::{EpochEnd, FollowerFetch, divergence};
use super::follow::epoch_end;
use super::replica::Held;
use super::tenure::Tenure;
use super::{Partition, PartitionError};

/// Time that a cut or a new start waits for running appends and reads.
const CHANGE_PATIENCE: Duration = Duration::from_millis(200);

/// A copy that has ended.
#[derive(Clone, Copy, Debug)]
pub struct Sealed {
    /// The end of the copied records.
    pub copied_end: Offset,
    /// The end of the markers after them, one for each transaction that was open.
    pub log_end: Offset,
}

impl Partition {
    /// Whether only a link appends to it.
    pub fn is_copy(&self) -> bool {
        self.topic.config.load().link.is_some()
    }

    /// Refuses a client's change of a linked topic.
    pub(crate) fn refuse_if_copy(&self) -> Result<(), PartitionError> {
        let config = self.topic.config.load();
        let Some(link) = config.link.as_ref().map(|link| &link.name) else { return Ok(()) };
        let topic = &self.topic.name;
        let message = format!(
            "Topic {topic} is read-only: link {link} copies it from another cluster. Write there, or run `weir link promote \
             {link} {topic}`."
        );
        Err(PartitionError::new(ErrorCode::InvalidRequest, message))
    }

    /// Notes in `log` that this leader's epoch begins at its end, unless the records that follow are copied too.
    pub(super) fn begin_epoch(&self, log: &Log, leader_epoch: LeaderEpoch) {
        if !self.is_copy() {
            log.assign_epoch_start(leader_epoch, log.log_end_offset());
        }
    }

    /// Readies the log for the source's next batch, if this broker leads the copy in `leader_epoch`. A topic that was this
    /// cluster's own may end with an epoch in which nothing was written.
    pub fn prepare_copy(&self, leader_epoch: LeaderEpoch) -> Result<(), PartitionError> {
        self.as_copy(leader_epoch, |held| {
            let log = held.log();
            log.truncate_to(log.log_end_offset(), weir_protocol::clock::now_ms()).map(drop).map_err(storage_error)
        })
    }

    /// The time of the last append here, or a later one if that segment has left the disk.
    pub fn last_write_ms(&self) -> Option<i64> {
        self.opened_log()?.last_write_ms()
    }

    /// The first offset of the oldest transaction that is open below the high watermark.
    pub fn oldest_open_transaction(&self) -> Option<Offset> {
        let log = self.opened_log().filter(|log| log.last_stable_offset() < log.high_watermark())?;
        log.open_transactions().ok()?.iter().map(|open| open.current_transaction_first_offset).min()
    }

    /// The holds that keep its start from following the source's. A disk that is nearly full has none.
    pub fn holds_of_copy(&self) -> Vec<RetentionHold> {
        let log = self.opened_log().filter(|log| !log.context().is_tight());
        log.map(|log| log.retention_holds()).unwrap_or_default()
    }

    /// Whether its disk is too full for the next batch of a link.
    pub fn is_disk_full(&self) -> bool {
        self.opened_log().is_some_and(|log| log.context().is_full())
    }

    /// Appends batches of the source, if the log still ends at `end`.
    pub fn append_copied(
        self: &Arc<Self>,
        leader_epoch: LeaderEpoch,
        end: Offset,
        batches: &[u8],
        now_ms: i64,
    ) -> Result<Offset, PartitionError> {
        let info = self.as_copy(leader_epoch, |held| {
            let log = held.log();
            if log.log_end_offset() != end {
                return Err(PartitionError::new(ErrorCode::OffsetOutOfRange, "another fetch has changed the log"));
            }
            if log.context().is_full() {
                return Err(PartitionError::new(ErrorCode::KafkaStorageError, "the leader's disk is full"));
            }
            let last_copied_epoch = LeaderEpoch(log.config().first_own_epoch.get() - 1);
            self.append_as_leader(held, true, |log| Ok(log.append_as_follower(batches, last_copied_epoch, now_ms)?))
        })?;
        self.traffic.produced.add(info.record_count, info.bytes);
        if info.needs_fsync {
            // The high watermark follows the flush.
            self.flush_then(info.log_end_offset, |_| {});
        }
        Ok(info.log_end_offset)
    }

    /// Drops all records; the next one is copied to `at`.
    pub fn restart_copy(&self, leader_epoch: LeaderEpoch, at: Offset) -> Result<(), PartitionError> {
        self.change_copy(leader_epoch, |log| self.local.logs.start_over(log, at).map_err(storage_error))
    }

    /// Whether the log was truncated in `epoch`. A consumer beyond its end must wait for the next epoch, in which it
    /// finds the truncation (KIP-320). After OFFSET_OUT_OF_RANGE it would reset its position instead.
    pub(super) fn is_cut_in(&self, epoch: LeaderEpoch) -> bool {
        epoch != LeaderEpoch::NONE && epoch.get() == self.cut_epoch.load(Ordering::SeqCst)
    }

    /// Notes that no new leader epoch follows the last truncation.
    pub fn forget_cut(&self) {
        self.cut_epoch.store(LeaderEpoch::NONE.get(), Ordering::SeqCst);
    }

    /// Whether this is a copy that no longer continues a follower's log, which ends at `end` with `last_epoch`. A cut
    /// precedes the end of the leader's epoch, so it may fall between the check of a fetch and its read.
    pub(crate) fn is_cut_below(&self, end: Offset, last_epoch: LeaderEpoch) -> bool {
        let Some(log) = self.is_copy().then(|| self.opened_log()).flatten() else { return false };
        let own = epoch_end(&log, last_epoch).ok().flatten().filter(|_| end > log.log_start_offset());
        matches!(divergence(last_epoch, end, own), Ok(Some(_)))
    }

    /// The offset at which a failover drill began, if `epoch` is one of its own. The copy has other records from there on, which
    /// a consumer of the drill would skip.
    pub fn end_before_drill(&self, epoch: LeaderEpoch) -> Option<Offset> {
        let config = self.topic.config.load();
        let drill = config.link.as_ref()?.drill.as_ref()?;
        (drill.first_epoch..config.log.first_own_epoch).contains(&epoch).then(|| drill.end_of(self.index()))
    }

    /// Corrects the end of the epoch `asked` for a consumer that has read an earlier drill. The log has `found` an epoch of
    /// the source in its place, which goes on beyond the start of that drill.
    pub(crate) fn end_of_dropped_epoch(
        &self,
        asked: LeaderEpoch,
        found: (LeaderEpoch, Offset),
    ) -> (LeaderEpoch, Offset) {
        let (epoch, end) = found;
        let config = self.topic.config.load();
        let tail = config.dropped_tail(asked).filter(|tail| epoch != LeaderEpoch::NONE && epoch < tail.epochs.start);
        tail.map_or(found, |tail| (asked, end.min(tail.start_of(self.index()))))
    }

    /// The start of a rewound drill whose records a follower still has, if the leader's `log` has records without epochs in
    /// their place. Nothing else shows that they differ.
    pub(super) fn start_of_dropped(&self, log: &Log, fetch: &FollowerFetch) -> Result<Option<EpochEnd>, ReadError> {
        let config = self.topic.config.load();
        let Some(tail) = config.dropped_tail(fetch.last_fetched_epoch) else { return Ok(None) };
        let end = fetch.fetch_offset.min(log.log_end_offset());
        let is_replaced = end > log.log_start_offset() && log.epoch_for_offset(end + -1)?.is_none();
        // With the epoch before the drill's, a follower that was elected uncleanly goes back to where it began to lead.
        let epoch = LeaderEpoch(tail.epochs.start.get() - 1);
        Ok(is_replaced.then(|| EpochEnd { epoch, end_offset: tail.start_of(self.index()) }))
    }

    /// The end of the uploaded records, if a rewind has moved it below the start of a follower's `log`. The link copies the
    /// records between them again, and until their upload they are only on disks.
    pub(super) fn rewound_bucket_end(&self, log: &Log) -> Option<Offset> {
        let gap = self.gap()?;
        let config = self.topic.config.load();
        let has_dropped = |epoch| config.dropped_tail(epoch).is_some();
        let is_from_before =
            |drill: &Drill| gap.start <= drill.end_of(self.index()) && gap.end <= drill.named_end_of(self.index());
        let drill = config.link.as_ref().and_then(|link| link.drill.as_ref());
        (log.latest_epoch().is_some_and(has_dropped) || drill.is_some_and(is_from_before)).then_some(gap.start)
    }

    /// The offset at which a drill began, if its rewind has moved the pointer back and has not truncated the disk yet.
    pub fn unfinished_cut(&self) -> Option<Offset> {
        self.cut_behind(&self.gap()?)
    }

    /// The `gap`, unless it has the offsets that a rewind is dropping.
    pub fn lost_gap(&self) -> Option<Range<Offset>> {
        self.gap().filter(|gap| self.cut_behind(gap).is_none())
    }

    /// The offset at which a drill began, if its rewind has caused `gap`.
    fn cut_behind(&self, gap: &Range<Offset>) -> Option<Offset> {
        let log = self.opened_log()?;
        let config = self.topic.config.load();
        let drill = config.link.as_ref()?.drill.as_ref()?;
        if log.log_start_offset() < log.log_end_offset() {
            return self.end_before_drill(log.newest_epochs(1).ok()?.pop()?.epoch);
        }
        let start = drill.end_of(self.index());
        let starts_over = self.pointer()?.is_empty() && gap.end <= drill.named_end_of(self.index());
        (gap.start <= start || starts_over).then_some(start)
    }

    /// Whether compaction may have removed records because of those from `at` on. An abort marker there lets it remove the
    /// earlier records of that transaction.
    pub fn has_compacted_from(&self, at: Offset) -> bool {
        let Some(log) = self.opened_log().filter(|log| log.compacted_to() > Offset(0)) else { return false };
        let aborted = log.aborted_transactions(at, at + 1).unwrap_or_default();
        aborted.iter().map(|it| it.first_offset).fold(at, Ord::min) < log.compacted_to()
    }

    /// Drops the records from `at` on.
    pub fn cut_copy(&self, leader_epoch: LeaderEpoch, at: Offset) -> Result<(), PartitionError> {
        self.change_copy(leader_epoch, |log| self.local.logs.truncate(log, at).map(drop).map_err(storage_error))
    }

    /// Aborts the open transactions of a sealed topic. A second call, also at the next leader, adds nothing.
    pub fn seal_copy(self: &Arc<Self>, leader_epoch: LeaderEpoch, now_ms: i64) -> Result<Sealed, PartitionError> {
        let held = self.hold()?;
        held.tenure().check_leadership(leader_epoch)?;
        let (log, following) = (Arc::clone(held.log()), self.following.lock());
        if !self.topic.config.load().link.as_ref().is_some_and(|link| link.is_sealed) {
            return Err(PartitionError::new(ErrorCode::InvalidRequest, "its topic is not sealed here"));
        }
        for open in log.open_transactions()? {
            let producer = Producer::new(open.producer_id.get(), open.producer_epoch.get());
            let coordinator_epoch = LAST_COORDINATOR_EPOCH;
            let marker = Marker { producer, committed: false, coordinator_epoch, raises_epoch: false, attempt: None };
            let mut batch = marker.to_batch(now_ms).map_err(|it| PartitionError::new(ErrorCode::InvalidRecord, it))?;
            self.append_as_leader(&held, true, |log| {
                Ok(log.append_as_leader(&mut batch, leader_epoch, AppendOrigin::Coordinator, now_ms)?)
            })?;
        }
        let (log_end, first_own_epoch) = (log.log_end_offset(), log.config().first_own_epoch);
        let first_own = log.newest_epochs(usize::MAX)?.into_iter().find(|entry| entry.epoch >= first_own_epoch);
        drop((following, held));
        if log.flushed_offset() < log_end {
            self.flush_then(log_end, |_| {});
        }
        Ok(Sealed { copied_end: first_own.map_or(log_end, |entry| entry.start_offset), log_end })
    }

    /// Calls `act` while no seal and no other step of the link runs.
    fn as_copy<T>(
        &self,
        leader_epoch: LeaderEpoch,
        act: impl FnOnce(&Held<'_>) -> Result<T, PartitionError>,
    ) -> Result<T, PartitionError> {
        let held = self.hold()?;
        let _following = self.following.lock();
        self.check_copying(held.tenure(), leader_epoch)?;
        act(&held)
    }

    /// Changes records that followers may have. The leader learns anew where each of them stands.
    fn change_copy(
        &self,
        leader_epoch: LeaderEpoch,
        change: impl FnOnce(&Log) -> Result<(), PartitionError>,
    ) -> Result<(), PartitionError> {
        self.log()?;
        let changed = self.replica.change_tenure(CHANGE_PATIENCE, |tenure| {
            self.check_copying(tenure, leader_epoch)?;
            let log = self.opened_log().ok_or(ErrorCode::NotLeaderOrFollower)?;
            tenure.start_over();
            self.cut_epoch.store(leader_epoch.get(), Ordering::SeqCst);
            let changed = change(&log);
            self.compare_with_bucket(tenure.role(), &log);
            changed
        });
        self.wake_all();
        changed.unwrap_or_else(|| Err(PartitionError::new(ErrorCode::KafkaStorageError, "an append does not end")))
    }

    fn check_copying(&self, tenure: &Tenure, leader_epoch: LeaderEpoch) -> Result<(), PartitionError> {
        tenure.check_leadership(leader_epoch)?;
        let is_copying = self.topic.config.load().link.as_ref().is_some_and(|link| !link.is_sealed);
        if is_copying { Ok(()) } else { Err(PartitionError::new(ErrorCode::InvalidRequest, "its copy has ended")) }
    }
}

fn storage_error(error: StorageError) -> PartitionError {
    PartitionError::new(ErrorCode::KafkaStorageError, error)
}
