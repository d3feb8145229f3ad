//! Following: the changes that a follower makes to its log on its leader's behalf.
//!
//! Every operation names the fetch that caused it, and does nothing once that leader epoch is over or the log ends elsewhere.

use std::sync::Arc;

use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::log::{AppendError, AppendInfo, Log, ReadError, StorageError};

use super::replica::Held;
use super::{Partition, PartitionError};
use crate::partition::decide::{EpochEnd, LocalLog, Role, has_gap};

/// The reason why a leader's answer was not applied.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    /// This broker no longer follows in that epoch.
    #[error("the leader epoch is over")]
    Over,
    /// The answer of another fetch has changed the log since, or is being applied.
    #[error("another answer came first")]
    Overtaken,
    /// The log cannot be opened.
    #[error("the log cannot be opened: {}", reason(.0))]
    Log(PartitionError),
    /// The log refused the records.
    #[error(transparent)]
    Append(#[from] AppendError),
    /// The log could not be changed.
    #[error(transparent)]
    Storage(#[from] StorageError),
}

fn reason(error: &PartitionError) -> String {
    error.message.clone().unwrap_or_else(|| format!("{:?}", error.code))
}

/// The fetch that an answer belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fetched {
    /// The epoch of the leader that was asked.
    pub leader_epoch: LeaderEpoch,
    /// The log end offset at that time.
    pub fetch_offset: Offset,
}

/// State of a follower that outlasts leader epochs.
#[derive(Debug, Default)]
pub(super) struct Following {
    /// The log was found on disk by a start in doubt, and has not been in sync since: see [`has_gap`].
    pub(super) may_be_stale: bool,
}

/// The result of applying a leader's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FollowerAppend {
    /// Number of bytes appended.
    pub bytes: u64,
    /// The offset to flush up to before the next fetch, which tells the leader that these records are durable.
    pub flush_to: Option<Offset>,
}

/// A log, as the replication core reads it.
#[derive(Clone, Copy, Debug)]
pub struct FollowerLog<'a>(pub &'a Log);

impl LocalLog for FollowerLog<'_> {
    fn log_start_offset(&self) -> Offset {
        self.0.log_start_offset()
    }

    fn kept_log_start_offset(&self) -> Offset {
        self.0.kept_log_start_offset()
    }

    fn log_end_offset(&self) -> Offset {
        self.0.log_end_offset()
    }

    fn high_watermark(&self) -> Offset {
        self.0.high_watermark()
    }

    fn latest_epoch(&self) -> LeaderEpoch {
        self.0.latest_epoch().unwrap_or(LeaderEpoch::NONE)
    }

    fn epoch_end(&self, epoch: LeaderEpoch) -> Option<EpochEnd> {
        // While the disk does not answer, no truncation that follows from this can be done. If it answers again by then,
        // the log is cut where the leader's epoch ends, and the next fetch continues from there.
        epoch_end(self.0, epoch).ok().flatten()
    }

    fn takes_records(&self) -> bool {
        self.0.has_room_for_replication()
    }
}

/// The largest epoch of `log` that is not above `epoch`, and its end.
pub(super) fn epoch_end(log: &Log, epoch: LeaderEpoch) -> Result<Option<EpochEnd>, ReadError> {
    let Some(latest) = log.latest_epoch() else { return Ok(None) };
    let (epoch, end_offset) = log.end_offset_for_epoch(epoch.min(latest))?;
    Ok((epoch != LeaderEpoch::NONE).then_some(EpochEnd { epoch, end_offset }))
}

impl Partition {
    /// Notes that the log, which ends at `log_end`, has every record that the leader had committed.
    pub fn on_caught_up(&self, log_end: Offset) {
        let is_added = || self.registration().adding_replicas().contains(&self.local.id());
        self.copied_to.get_or_init(|| if is_added() { log_end } else { Offset(0) });
    }

    /// The offset below which the log must be flushed before a fetch confirms it. That fetch may end a move, and the old
    /// replica is deleted: a power cut would then take records that had long been on disk.
    pub fn copied_to(&self) -> Offset {
        self.copied_to.get().copied().unwrap_or(Offset(0))
    }

    /// Appends the records that the leader sent, and takes over its high watermark and log start offset. A log that may
    /// be stale starts over instead, if the records have a gap.
    pub fn append_as_follower(
        self: &Arc<Self>,
        fetched: Fetched,
        records: &[u8],
        high_watermark: Offset,
        log_start_offset: Offset,
        now_ms: i64,
    ) -> Result<FollowerAppend, FollowError> {
        self.as_follower(fetched, |held, following| {
            let (log, mut appended) = (held.log(), FollowerAppend { bytes: 0, flush_to: None });
            if following.may_be_stale && has_gap(fetched.fetch_offset, records) {
                tracing::info!(partition = %self.topic_partition(), log_end = %log.log_end_offset(), "the leader has compacted records that this replica lacks: it is copied again");
                self.local.logs.start_over(log, log_start_offset.min(log.log_start_offset()))?;
                following.may_be_stale = false;
                return Ok(appended);
            }
            if let Some(start) = self.earlier_start_of_copy(log, log_start_offset) {
                self.local.logs.start_over(log, start)?;
                return Ok(appended);
            }
            if !records.is_empty() {
                let info = self.append_fetched(log, records, fetched.leader_epoch, log_start_offset, now_ms)?;
                appended.bytes = info.bytes;
                appended.flush_to = info.needs_fsync.then_some(info.log_end_offset);
            }
            if following.may_be_stale && log.log_end_offset() >= high_watermark {
                following.may_be_stale = !held.tenure().registration().isr.contains(&self.local.id());
            }
            // The leader's high watermark may lie beyond the records received so far.
            self.advance_high_watermark(log, Some(high_watermark.min(log.log_end_offset())));
            let start = log_start_offset.min(log.high_watermark());
            // A start offset that cannot be moved now is moved with the next answer.
            if start > log.log_start_offset() && log.advance_log_start_offset(start).is_ok() {
                // The leader learns the new start once it is on disk: a DeleteRecords request may wait for it.
                self.local.logs.keep_log_start(log, |_| {});
                self.local.committed().notify(&self.key());
            }
            Ok(appended)
        })
    }

    /// The offset at which a follower must begin again, because a link fetches records below its start once more: after a
    /// rewind that has shortened the bucket, or for an empty copy, as after a restore.
    fn earlier_start_of_copy(&self, log: &Log, leader_start: Offset) -> Option<Offset> {
        let start = log.log_start_offset();
        if !(Offset(0)..start).contains(&leader_start) {
            None
        } else if self.is_tiered() {
            self.rewound_bucket_end(log)
        } else {
            (start == log.log_end_offset() && self.is_copy()).then_some(leader_start)
        }
    }

    /// Appends fetched records. If the leader has deleted records up to the middle of a batch, an empty log that starts
    /// there takes the whole batch: its start moves back to the batch's first offset, and to the leader's start again
    /// once the batch is appended.
    fn append_fetched(
        &self,
        log: &Log,
        records: &[u8],
        leader_epoch: LeaderEpoch,
        leader_start: Offset,
        now_ms: i64,
    ) -> Result<AppendInfo, FollowError> {
        let refused = match log.append_as_follower(records, leader_epoch, now_ms) {
            Ok(info) => return Ok(info),
            Err(refused) => refused,
        };
        if matches!(refused, AppendError::OffsetsOutOfOrder { .. }) && log.log_end_offset() <= leader_start {
            // This log has other batches below the leader's start, where the leader can no longer compare them.
            self.local.logs.start_over(log, log.log_end_offset())?;
        }
        let start = log.start_that_takes(&refused).ok_or(refused)?;
        self.local.logs.start_over(log, start)?;
        Ok(log.append_as_follower(records, leader_epoch, now_ms)?)
    }

    /// Truncates the log at the offset where it diverges from the leader's.
    pub fn truncate(self: &Arc<Self>, fetched: Fetched, to: Offset) -> Result<(), FollowError> {
        self.as_follower(fetched, |held, _| {
            let log = held.log();
            let high_watermark = log.high_watermark();
            let first = to.max(log.log_start_offset());
            if first < high_watermark {
                // Happens only after an unclean election, or a power cut that took unflushed records.
                tracing::warn!(partition = %self.topic_partition(), %to, %high_watermark, "the leader lacks records that were committed: they are truncated here too");
            }
            // A replica's high watermark lags, most of all after a crash. So any of its records may have been acknowledged.
            if first < log.log_end_offset() && !self.is_copy() {
                self.note_set_aside(self.local.logs.set_tail_aside(log, first));
            }
            if let Some(end) = self.rewound_bucket_end(log) {
                self.local.logs.start_over(log, to.min(end))?;
            } else if self.is_copy() && to < log.compacted_to() {
                // The dropped records may have replaced earlier ones, which the leader has, or copies again.
                self.local.logs.start_over(log, to.min(log.log_start_offset()))?;
            } else {
                self.local.logs.truncate(log, to)?;
            }
            self.compare_with_bucket(Role::Follower, log);
            Ok(())
        })
    }

    pub(super) fn note_set_aside(&self, folder: std::io::Result<Option<std::path::PathBuf>>) {
        match folder {
            Ok(None) => {}
            Ok(Some(path)) => {
                tracing::info!(path = %path.display(), "records that the leader may lack are kept for undo.retention.ms, and `weir log dump` reads them")
            }
            Err(error) => {
                tracing::warn!(partition = %self.topic_partition(), %error, "cannot keep the records that the leader may lack")
            }
        }
    }

    /// Has the replica start after the records in the bucket, because its leader cannot continue its log.
    pub fn restart_from_bucket(self: &Arc<Self>, fetched: Fetched) -> Result<(), FollowError> {
        self.as_follower(fetched, |held, _| {
            // This broker may not know the leader's pointer yet.
            let log = held.log();
            let is_there =
                |at| (log.log_start_offset(), log.log_end_offset()) == (at, at) && log.latest_epoch().is_none();
            self.set_awaits_start(self.pointer().is_some_and(|pointer| !is_there(pointer.end.offset)));
            Ok(())
        })
    }

    /// Drops all records and restarts the log at the leader's start offset.
    pub fn start_over(self: &Arc<Self>, fetched: Fetched, at: Offset) -> Result<(), FollowError> {
        self.as_follower(fetched, |held, following| {
            let log = held.log();
            // A new replica begins at its leader's log start, and a link's copy at the source's.
            if log.log_end_offset() > Offset(0) {
                tracing::warn!(partition = %self.topic_partition(), %at, log_end = %log.log_end_offset(), "the leader has deleted what this replica lacks: it starts over");
            }
            self.local.logs.start_over(log, at)?;
            self.compare_with_bucket(Role::Follower, log);
            following.may_be_stale = false;
            Ok(())
        })
    }

    fn as_follower<T>(
        &self,
        fetched: Fetched,
        act: impl FnOnce(&Held<'_>, &mut Following) -> Result<T, FollowError>,
    ) -> Result<T, FollowError> {
        let held = self.hold().map_err(FollowError::Log)?;
        let tenure = held.tenure();
        if tenure.role() != Role::Follower || tenure.registration().leader_epoch != fetched.leader_epoch {
            return Err(FollowError::Over);
        }
        debug_assert!(tenure.known_leader_state().is_none(), "a follower has no leader state");
        let mut following = self.following.try_lock().ok_or(FollowError::Overtaken)?;
        if held.log().log_end_offset() != fetched.fetch_offset {
            return Err(FollowError::Overtaken);
        }
        act(&held, &mut following)
    }
}
