//! Passes ISR changes between the leader's core and the controller.

use std::sync::Arc;

use parking_lot::Mutex;
use weir_controller::decide::AlteredPartition;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, PartitionEpoch};

use super::tenure::Tenure;
use super::{Partition, PartitionError};
use crate::partition::decide::{IsrProposal, LeaderState, ProposalOutcome, Role};

const CUT_OFF: &str = "this broker reaches neither the controller nor followers: another broker may lead";

impl Partition {
    /// The ISR change to ask the controller for, if there is one, with the epoch of the leader that asks.
    pub(crate) fn isr_proposal(&self) -> Option<(LeaderEpoch, IsrProposal)> {
        self.replica.with_tenure(|tenure| {
            let state = tenure.known_leader_state()?.lock();
            Some((state.leader_epoch(), state.proposal()?))
        })
    }

    /// Applies the controller's answer to the proposal that the leader of `leader_epoch` made at partition epoch
    /// `asked`.
    pub(crate) fn on_isr_answer(
        self: &Arc<Self>,
        leader_epoch: LeaderEpoch,
        asked: PartitionEpoch,
        answer: Result<&AlteredPartition, ErrorCode>,
    ) -> ProposalOutcome {
        let held = self.hold_opened().filter(|held| held.tenure().registration().leader_epoch == leader_epoch);
        let Some(held) = held else { return ProposalOutcome::Superseded };
        let Some(state) = held.tenure().known_leader_state() else { return ProposalOutcome::Superseded };
        let (outcome, high_watermark) = {
            let mut state = state.lock();
            let (outcome, _) = state.on_answer(asked, answer, self.local.now_ms());
            (outcome, state.high_watermark())
        };
        self.advance_high_watermark(held.log(), Some(high_watermark));
        // A roll call may wait for a follower that the controller has not admitted.
        self.local.committed().notify(&self.key());
        drop(held);
        self.flush_if_alone();
        outcome
    }

    /// Asks for an ISR without the followers that have lagged for too long, if there are any.
    pub(crate) fn check_lag(self: &Arc<Self>) {
        let check = |state: &Mutex<LeaderState>| state.lock().on_lag_check(self.local.now_ms());
        if self.replica.try_with_tenure(|tenure| tenure.known_leader_state().and_then(check)).flatten().is_some() {
            self.local.request_isr_change(self.clone());
        }
    }

    /// Whether this leader has heard neither the active controller nor an in-sync follower for so long that another may
    /// lead.
    pub(crate) fn is_cut_off(&self) -> bool {
        // The tenure is not read while the controller hears this broker.
        self.local
            .unheard_since_ms()
            .is_some_and(|since_ms| self.replica.with_tenure(|tenure| is_unfollowed(tenure, since_ms)))
    }

    /// [`Self::is_cut_off`] for checks of many partitions: false while a role change or a move holds the tenure.
    pub(crate) fn is_found_cut_off(&self) -> bool {
        self.local.unheard_since_ms().is_some_and(|since_ms| {
            self.replica.try_with_tenure(|tenure| is_unfollowed(tenure, since_ms)).unwrap_or(false)
        })
    }

    /// Refuses clients while this broker is cut off. The error makes them look for the leader elsewhere.
    pub(crate) fn refuse_if_cut_off(&self) -> Result<(), PartitionError> {
        refuse_if(self.is_cut_off())
    }

    /// The same, for code that holds the tenure.
    pub(super) fn refuse_if_cut_off_in(&self, tenure: &Tenure) -> Result<(), PartitionError> {
        refuse_if(self.local.unheard_since_ms().is_some_and(|since_ms| is_unfollowed(tenure, since_ms)))
    }

    /// Whether this broker leads the partition and it has followers. True while a role change or a move holds the
    /// tenure, so that the partition is checked again.
    pub(crate) fn is_followed(&self) -> bool {
        self.replica.try_with_tenure(|tenure| tenure.role() == Role::Leader).unwrap_or(true)
    }
}

fn refuse_if(is_cut_off: bool) -> Result<(), PartitionError> {
    if is_cut_off { Err(PartitionError::new(ErrorCode::NotLeaderOrFollower, CUT_OFF)) } else { Ok(()) }
}

/// Whether this broker leads, and no follower that may be elected has fetched since `since_ms`.
fn is_unfollowed(tenure: &Tenure, since_ms: i64) -> bool {
    // If nothing has opened the log yet, followers have not had the time to fetch.
    tenure.known_leader_state().is_some_and(|state| !state.lock().is_followed_since(since_ms))
}
