//! A partition's view of the bucket: its pointer, the start of the whole log, and the start of a replica from the bucket.
//!
//! The log on disk is the end of the whole log. [`crate::partition::decide::tier`] decides how both fit together; the room
//! `tiering` does everything that needs the store.

use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use arc_swap::ArcSwapOption;
use weir_bucket::layout::Aborted;
use weir_controller::record::BucketPointer;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::records::EndTransactionMarker;
use weir_protocol::records::batch::split_first;
use weir_storage::log::{AppendOrigin, Log, ProducerSnapshotView};
use weir_storage::producer_state::ProducerStateEntry;

use super::decide::Role;
use super::decide::tier::{self, LastEpoch, uploaded};
use super::{Partition, PartitionError};

/// Time that a start from the bucket waits for running appends.
const START_PATIENCE: Duration = Duration::from_millis(200);

/// The state of a log at the end of its pointer.
pub(crate) struct Start {
    pub(crate) producers: Vec<ProducerStateEntry>,
    /// The aborted transactions that the last part names, if that is known. Every other transaction in it was committed.
    pub(crate) aborted: Option<Vec<Aborted>>,
}

/// Empty until the partition has had a pointer, so that others pay one load for it.
#[derive(Debug, Default)]
pub(super) struct Tier(OnceLock<Box<Tiered>>);

#[derive(Debug, Default)]
struct Tiered {
    pointer: ArcSwapOption<BucketPointer>,
    /// While this is set, the log is neither read nor written: it is about to start over at the pointer's end.
    awaits_start: AtomicBool,
}

impl Tier {
    #[inline]
    pub(super) fn awaits_start(&self) -> bool {
        self.0.get().is_some_and(|tiered| tiered.awaits_start.load(Ordering::Acquire))
    }
}

impl Partition {
    /// The records of this partition that are in the bucket.
    #[inline]
    pub fn pointer(&self) -> Option<BucketPointer> {
        self.tier.0.get()?.pointer.load().as_deref().copied()
    }

    /// Whether it has had a pointer at any time since this broker started.
    pub(crate) fn has_had_pointer(&self) -> bool {
        self.tier.0.get().is_some()
    }

    pub(super) fn set_pointer(&self, pointer: Option<&BucketPointer>) {
        if pointer.is_some() || self.tier.0.get().is_some() {
            self.tier.0.get_or_init(Box::default).pointer.store(pointer.map(|pointer| Arc::new(*pointer)));
        }
    }

    /// Whether its topic keeps records in the bucket.
    pub fn is_tiered(&self) -> bool {
        self.topic.config.load().log.local_retention.is_some()
    }

    /// The pointer, if it names uploaded parts. After a restore, partitions that are not tiered have one too, but all
    /// their records are on disk.
    #[inline]
    pub fn tiered_pointer(&self) -> Option<BucketPointer> {
        self.pointer().filter(|_| self.is_tiered())
    }

    /// The first offset of the whole log, if the log on disk starts at `local_start`. Only the controller moves the start of a
    /// log with a pointer, so a gap before `local_start` hides no record.
    #[inline]
    pub fn log_start(&self, local_start: Offset) -> Offset {
        self.tiered_pointer().map_or(local_start, |pointer| pointer.start.offset)
    }

    /// The offsets between the bucket and the disk. They show that the metadata have gone back in time: the log start stays,
    /// and the partition deletes and uploads nothing. Waits for no disk.
    pub(crate) fn gap(&self) -> Option<Range<Offset>> {
        let local_start = self.opened_log().filter(|_| !self.awaits_bucket())?.log_start_offset();
        tier::gap(&self.tiered_pointer()?, local_start)
    }

    /// Raises the start of `log` to the one that the controller has committed.
    pub(crate) fn follow_committed_start(&self, log: &Log) {
        let Some(start) = self.pointer().map(|pointer| pointer.start.offset) else { return };
        if start > log.log_start_offset() {
            // It fails for a replica that has not come that far yet.
            let _ = log.advance_log_start_offset(start);
        }
        // DeleteRecords waits until the start is on disk. If it has moved here or by local retention, no fetch stores it.
        if log.kept_log_start_offset() < start.min(log.log_start_offset()) {
            self.local.logs.keep_log_start(log, |_| {});
        }
    }

    /// Whether the replica waits for its start from the bucket.
    pub fn awaits_bucket(&self) -> bool {
        self.tier.awaits_start()
    }

    /// Decides anew whether `log` starts from the bucket. The caller holds the tenure, in which this broker has `role`.
    pub(super) fn compare_with_bucket(&self, role: Role, log: &Log) {
        let lacks_markers = matches!(role, Role::Sole | Role::Leader)
            && self.tiered_pointer().is_some_and(|pointer| !without_markers(&pointer, log).is_empty());
        self.set_awaits_start(lacks_markers || self.lacks_uploaded(role, log));
    }

    fn lacks_uploaded(&self, role: Role, log: &Log) -> bool {
        let Some(pointer) = self.pointer() else { return false };
        match role {
            // A disk that does not answer leaves the question open, and the log must not lead before it is answered.
            Role::Sole | Role::Leader => !log.continues(&uploaded(Some(&pointer))).unwrap_or(false),
            Role::Follower => tier::skips_uploaded(&pointer, log.log_start_offset()..log.log_end_offset()),
            Role::Idle => false,
        }
    }

    pub(super) fn set_awaits_start(&self, awaits: bool) {
        let Some(tiered) = self.tier.0.get() else { return };
        tiered.awaits_start.store(awaits, Ordering::Release);
        if awaits {
            self.local.request_start_from_bucket(self.key());
        }
    }

    /// Lets a follower go on without the bucket: its leader may still have the records on disk. Returns whether the
    /// replica has stopped waiting.
    pub(crate) fn do_without_bucket(&self) -> bool {
        self.replica.with_tenure(|tenure| {
            if tenure.role() == Role::Follower {
                self.set_awaits_start(false);
            }
            !self.awaits_bucket()
        })
    }

    /// Empties the log, and starts it at the end of `pointer` with the producers there. Does nothing unless the replica
    /// still waits for that. A leader whose pointer has moved meanwhile goes on waiting.
    pub(crate) fn start_from_bucket(&self, pointer: Option<(&BucketPointer, Start)>) -> Result<(), PartitionError> {
        let started = self.replica.change_tenure(START_PATIENCE, |tenure| {
            let Some(log) = self.opened_log().filter(|_| self.awaits_bucket()) else { return Ok(()) };
            let storage_error = |error| PartitionError::new(ErrorCode::KafkaStorageError, error);
            if let Some((pointer, Start { producers, aborted })) = pointer {
                let may_stay = tenure.role() != Role::Follower
                    && log.continues(&uploaded(Some(pointer))).map_err(storage_error)?;
                if !may_stay {
                    let (partition, log_end, at) = (self.topic_partition(), log.log_end_offset(), pointer.end.offset);
                    if log_end > log.log_start_offset() {
                        tracing::info!(%partition, %log_end, %at, "the replica starts over after the records in the bucket");
                        // Only within one epoch is it certain that the bucket has these records, and no others in their place.
                        if log.latest_epoch() != Some(pointer.end.epoch) && !self.is_copy() {
                            self.note_set_aside(self.local.logs.set_all_aside(&log));
                        }
                    }
                    self.local.logs.start_over_with(&log, at, producers).map_err(storage_error)?;
                }
                let is_leader = matches!(tenure.role(), Role::Sole | Role::Leader);
                if let Some(aborted) = aborted.filter(|_| is_leader && !self.lacks_uploaded(tenure.role(), &log)) {
                    write_markers(pointer, &log, &aborted, tenure.registration().leader_epoch)?;
                }
            }
            tenure.start_over();
            self.set_awaits_start(self.lacks_uploaded(tenure.role(), &log));
            Ok(())
        });
        started.unwrap_or_else(|| Err(PartitionError::new(ErrorCode::KafkaStorageError, "an append does not end")))?;
        self.wake_all();
        // A transaction may still be open whose marker was lost with the end of the log.
        self.local.transaction_news().notify_one();
        Ok(())
    }

    /// Appends those batches of a backup that the log lacks. `start` is the start of the log in the backup. Returns false,
    /// and does nothing, if the replica no longer waits for them.
    pub(crate) fn append_from_backup(&self, start: Offset, bytes: &[u8]) -> Result<bool, PartitionError> {
        let failed = |error: &dyn std::fmt::Display| PartitionError::new(ErrorCode::KafkaStorageError, error);
        let appended = self.replica.change_tenure(START_PATIENCE, |_| {
            let Some(log) = self.opened_log().filter(|_| self.awaits_bucket()) else { return Ok(false) };
            let (log_end, mut rest) = (log.log_end_offset(), bytes);
            while let Ok((header, _, later)) = split_first(rest) {
                if header.next_offset() > log_end.max(start).get() {
                    // The log may start within its first batch.
                    let first = Offset(header.base_offset).min(start);
                    if log_end == log.log_start_offset() && log_end != first {
                        self.local.logs.start_over(&log, first).map_err(|error| failed(&error))?;
                    }
                    break;
                }
                rest = later;
            }
            log.append_as_follower(rest, LeaderEpoch(i32::MAX), now_ms()).map_err(|error| failed(&error))?;
            if log.log_start_offset() < start && log.set_high_watermark(start) >= start {
                log.advance_log_start_offset(start).map_err(|error| failed(&error))?;
            }
            Ok(true)
        });
        appended.unwrap_or_else(|| Err(failed(&"an append does not end")))
    }

    /// Places the epoch of a follower's last record in the whole log.
    pub(super) fn last_epoch(&self, log: &Log, last_fetched_epoch: LeaderEpoch) -> LastEpoch {
        self.pointer().map_or(LastEpoch::OnDisk, |pointer| {
            let start = log.log_start_offset();
            tier::last_epoch(&pointer, start, || log.epoch_for_offset(start).ok().flatten(), last_fetched_epoch)
        })
    }

    /// The error for a read at `offset`, which is not on disk.
    pub(super) fn not_on_disk(&self, log: &Log, offset: Offset) -> ErrorCode {
        let local_start = log.log_start_offset();
        if (self.log_start(local_start)..local_start).contains(&offset) {
            ErrorCode::OffsetMovedToTieredStorage
        } else {
            ErrorCode::OffsetOutOfRange
        }
    }
}

/// The transactions with uploaded records that are open in `log`. An upload ends at the last stable offset, so their markers
/// were written, and were lost with the end of the log. That does not hold for records that a link has copied.
fn without_markers(pointer: &BucketPointer, log: &Log) -> Vec<ProducerSnapshotView> {
    if pointer.is_empty() || pointer.end.epoch == LeaderEpoch::NONE || pointer.end.epoch < log.config().first_own_epoch
    {
        return Vec::new();
    }
    let mut open = log.open_transactions().unwrap_or_default();
    open.retain(|it| it.current_transaction_first_offset < pointer.end.offset);
    open
}

/// Ends those transactions as readers of the bucket have seen them end, before the producers write again.
fn write_markers(
    pointer: &BucketPointer,
    log: &Log,
    aborted: &[Aborted],
    epoch: LeaderEpoch,
) -> Result<(), PartitionError> {
    for open in without_markers(pointer, log) {
        let is_aborted =
            aborted.iter().any(|it| it.producer_id == open.producer_id && it.last_offset >= pointer.end.offset);
        let marker = EndTransactionMarker { committed: !is_aborted, coordinator_epoch: open.coordinator_epoch.max(0) };
        let batch = marker.to_batch(open.producer_id.get(), open.producer_epoch.get(), now_ms());
        let mut batch = batch.map_err(|error| PartitionError::new(ErrorCode::InvalidRecord, error))?;
        log.append_as_leader(&mut batch, epoch, AppendOrigin::Coordinator, now_ms())?;
        tracing::warn!(partition = %log.topic_partition(), producer = %open.producer_id, is_aborted, "a lost transaction marker is written again");
    }
    Ok(())
}
