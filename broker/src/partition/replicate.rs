//! The leader's side of replication: handling of followers' fetches.

use std::sync::Arc;

use tokio::time::Instant;
use weir_controller::image::MetadataImage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset};
use weir_storage::log::{Log, ReadError};

use super::follow::epoch_end;
use super::read::header_at;
use super::{Partition, PartitionError, ReadFailure};
use crate::partition::decide::tier::LastEpoch;
use crate::partition::decide::{Candidate, EpochEnd, FetchRefusal, FollowerFetch, Pulse, Role, skips_records};
use crate::partition::purgatory::Wake;

impl Partition {
    /// Handles a follower's fetch, which confirms that everything below its fetch offset is on the follower's disk.
    /// Returns the point where its log diverges from this one, if it does; the follower is then sent that point and no
    /// records. Call this when a fetch is first read: a second call adds nothing.
    pub fn on_follower_fetch(
        self: &Arc<Self>,
        fetch: &FollowerFetch,
        pulse: &Pulse,
        image: &MetadataImage,
    ) -> Result<Option<EpochEnd>, ReadFailure> {
        let held = self.hold()?;
        held.tenure().check_leadership(fetch.current_leader_epoch)?;
        let log = held.log();
        // Read first: it fails where the disk does not answer, and the state of a new leadership would wait for the disk.
        let common = epoch_end(log, fetch.last_fetched_epoch).map_err(PartitionError::from)?;
        let common = self.start_of_dropped(log, fetch).map_err(PartitionError::from)?.or(common);
        // The leader of a linked partition notes no epoch of its own, so its log has none while it is empty.
        let common = common.or_else(|| {
            let is_linked = log.config().first_own_epoch != LeaderEpoch::NONE;
            is_linked.then(|| EpochEnd { epoch: fetch.last_fetched_epoch, end_offset: log.log_end_offset() })
        });
        let not_followed = || PartitionError::from(ErrorCode::NotLeaderOrFollower);
        let state = held.leader_state().ok_or_else(not_followed)?;
        let refused = |error| ReadFailure {
            error,
            high_watermark: log.high_watermark(),
            log_start_offset: self.log_start(log.log_start_offset()),
            is_cold: false,
        };
        let common = match self.last_epoch(log, fetch.last_fetched_epoch) {
            LastEpoch::OnDisk => common,
            LastEpoch::AfterBucket(end) => Some(end),
            LastEpoch::InBucket => return Err(refused(ErrorCode::OffsetMovedToTieredStorage.into())),
        };
        let skips_records =
            skips_records(fetch, log.log_start_offset(), self.pointer().as_ref(), |offset| has_epoch(log, offset))
                .map_err(PartitionError::from)?;
        let (outcome, high_watermark, is_awaited) = {
            let mut state = state.lock();
            let follower = state.followers().iter().find(|follower| follower.broker() == fetch.broker);
            // By a DeleteRecords request, or by a roll call.
            let is_awaited = follower
                .is_some_and(|it| it.log_start_offset() < fetch.log_start_offset || it.answered() < state.roll_call());
            let now_ms = self.local.now_ms();
            let candidate = Candidate::of(image, held.tenure().registration(), fetch.broker);
            // The follower can fetch records before the appending thread has reported them to the state, and no one
            // reports the flush with which a start ends.
            self.report_log_end(&mut state, log, log.flushed_offset(), now_ms);
            let must_begin_again = skips_records && (self.is_copy() || !state.vouches_for(fetch));
            let outcome = state.on_fetch(now_ms, fetch, log.log_start_offset(), common, must_begin_again, candidate);
            if outcome.as_ref().is_ok_and(|effects| effects.diverging.is_none()) {
                state.on_session(fetch.broker, pulse);
            }
            (outcome, state.high_watermark(), is_awaited)
        };
        self.advance_high_watermark(log, Some(high_watermark));
        let effects = outcome.map_err(|refusal| match refusal {
            FetchRefusal::OffsetOutOfRange(offset) => {
                refused(PartitionError::new(self.not_on_disk(log, offset), refusal))
            }
            _ => refused(PartitionError::new(refusal.error_code(), refusal)),
        })?;
        drop(held);
        if is_awaited {
            self.local.committed().notify(&self.key());
        }
        if effects.proposal.is_some() {
            self.local.request_isr_change(self.clone());
        }
        Ok(effects.diverging)
    }

    /// Follows [`Self::on_follower_fetch`] for a follower that gets its records with a delay.
    pub(crate) fn on_delayed_fetch(&self, follower: BrokerId) {
        self.replica.with_tenure(|tenure| {
            if let Some(state) = tenure.known_leader_state() {
                state.lock().on_delayed_fetch(follower);
            }
        });
    }

    /// See [`LeaderState::may_rest`](super::decide::LeaderState::may_rest).
    pub(crate) fn may_rest(&self, follower: BrokerId, pulse: &Pulse) -> bool {
        self.replica
            .with_tenure(|tenure| tenure.known_leader_state().is_some_and(|it| it.lock().may_rest(follower, pulse)))
    }

    /// Waits for a condition that depends on the followers. Ends at once when this broker is cut off.
    pub async fn until(
        &self,
        deadline: Option<Instant>,
        is_met: impl Fn() -> Result<bool, PartitionError>,
    ) -> Result<(), PartitionError> {
        let mut watch = self.local.committed().watch([self.key()], deadline);
        while !is_met()? {
            self.refuse_if_cut_off()?;
            if watch.wake().await != Wake::Notified {
                return Err(ErrorCode::RequestTimedOut.into());
            }
        }
        Ok(())
    }

    /// Deletes the records below `before`, as far as they are committed, and has the followers do the same. Once
    /// [`Self::low_watermark`] has reached `before`, no crash brings them back; requests that wait for that are woken.
    pub fn delete_records(self: &Arc<Self>, before: Offset) -> Result<(), PartitionError> {
        self.refuse_if_cut_off()?;
        let held = self.hold()?;
        let log = held.log();
        held.tenure().check_leadership(LeaderEpoch::NONE)?;
        log.advance_log_start_offset(before)?;
        let partition = Arc::clone(self);
        // After a failure the directory is offline, and the woken requests find that.
        self.local.logs.keep_log_start(log, move |_| {
            partition.local.committed().notify(&partition.key());
        });
        if held.tenure().role() == Role::Leader {
            self.local.appended().notify(&self.key());
        }
        Ok(())
    }

    /// The smallest log start offset that this replica and the live followers have on disk: no crash brings back
    /// records below it.
    pub fn low_watermark(&self, is_alive: impl Fn(BrokerId) -> bool) -> Result<Offset, PartitionError> {
        let held = self.hold()?;
        held.tenure().check_leadership(LeaderEpoch::NONE)?;
        let start = held.log().kept_log_start_offset();
        let on_disks = held.leader_state().map_or(start, |state| state.lock().low_watermark(start, is_alive));
        Ok(on_disks.min(self.log_start(held.log().log_start_offset())))
    }
}

/// Whether the record at `offset` has a leader epoch. In a stored copy, the list of epochs may
/// name one that the batch lacks.
fn has_epoch(log: &Log, offset: Offset) -> Result<bool, ReadError> {
    Ok(log.epoch_for_offset(offset)?.is_some()
        && header_at(log, offset).is_none_or(|header| header.partition_leader_epoch != LeaderEpoch::NONE.get()))
}
