//! The in-sync replicas of a partition as its leader counts them: the committed ISR, and at most one pending proposal
//! (KIP-497).
//!
//! ```text
//!               propose            committed, refused, or metadata with a newer partition epoch
//!   Committed ----------> Pending --------------------------------------------------------------> Committed
//!                            |  no conclusive answer
//!                            +--> stays Pending and is sent again, until metadata settles it
//! ```
//!
//! A proposal whose answer was lost may have been committed, so it is kept until the controller's decision is known. A
//! replica that a proposal adds counts at once for the high watermark; a replica that it removes counts until the
//! removal is committed.

use weir_controller::decide::{AlteredPartition, IsrMember};
use weir_controller::image::PartitionRegistration;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, PartitionEpoch};

/// A leader's request to the controller for another ISR. The leader epoch is sent with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct IsrProposal {
    /// The partition epoch that the leader knows.
    pub partition_epoch: PartitionEpoch,
    /// The ISR that the leader wants, each member with the broker epoch of its fetches.
    pub isr: Vec<IsrMember>,
}

/// The outcome of a proposal, by the controller's answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProposalOutcome {
    /// The proposal is committed.
    Committed,
    /// The proposal is refused for good: the committed ISR stays.
    Dropped,
    /// The outcome is unknown: the same proposal is sent again.
    SendAgain,
    /// Another leader epoch has begun, or the partition is gone; only the metadata can settle it.
    Superseded,
}

/// The committed ISR and the pending proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InSyncReplicas {
    committed: Vec<BrokerId>,
    /// The eligible leader replicas: replicas outside the ISR that have everything committed (KIP-966).
    eligible: Box<[BrokerId]>,
    partition_epoch: PartitionEpoch,
    pending: Option<Vec<IsrMember>>,
}

impl InSyncReplicas {
    pub(super) fn new(registration: &PartitionRegistration) -> Self {
        Self {
            committed: registration.isr.to_vec(),
            eligible: registration.eligible_leader_replicas().into(),
            partition_epoch: registration.partition_epoch,
            pending: None,
        }
    }

    /// The ISR that the controller has committed, as far as this leader knows.
    pub fn committed(&self) -> &[BrokerId] {
        &self.committed
    }

    /// Whether a proposal waits for its answer.
    pub fn is_pending(&self) -> bool {
        self.pending.is_some()
    }

    /// Whether `broker` counts for the high watermark: it is in the committed or the proposed ISR.
    pub fn is_in_maximal(&self, broker: BrokerId) -> bool {
        self.committed.contains(&broker)
            || self.pending.as_ref().is_some_and(|isr| isr.iter().any(|member| member.broker == broker))
    }

    /// Whether there are eligible leader replicas outside the ISR. Nothing more is committed until there are none,
    /// because they must not lack committed records.
    pub fn has_eligible(&self) -> bool {
        !self.eligible.is_empty()
    }

    /// Whether a clean election may choose `broker`, now or after the pending proposal.
    pub(super) fn may_be_elected(&self, broker: BrokerId) -> bool {
        self.is_in_maximal(broker) || self.eligible.contains(&broker)
    }

    /// Number of replicas that are in sync whatever the controller answers. It is compared with `min.insync.replicas`.
    pub fn certain_count(&self) -> usize {
        match &self.pending {
            None => self.committed.len(),
            Some(isr) => self.committed.iter().filter(|id| isr.iter().any(|member| member.broker == **id)).count(),
        }
    }

    /// Proposes another ISR. Returns `None` while another proposal is pending.
    pub(super) fn propose(&mut self, isr: Vec<IsrMember>) -> Option<IsrProposal> {
        if self.pending.is_some() {
            return None;
        }
        self.pending = Some(isr.clone());
        Some(IsrProposal { partition_epoch: self.partition_epoch, isr })
    }

    /// The pending proposal, to be sent again.
    pub(super) fn proposal(&self) -> Option<IsrProposal> {
        let isr = self.pending.clone()?;
        Some(IsrProposal { partition_epoch: self.partition_epoch, isr })
    }

    /// Applies the controller's answer to the proposal made at partition epoch `asked`.
    pub(super) fn on_answer(
        &mut self,
        asked: PartitionEpoch,
        answer: Result<&AlteredPartition, ErrorCode>,
    ) -> ProposalOutcome {
        if self.pending.is_none() || asked != self.partition_epoch {
            // The metadata arrived before the answer.
            return ProposalOutcome::Superseded;
        }
        match answer {
            Ok(altered) if altered.partition_epoch < self.partition_epoch => ProposalOutcome::Superseded,
            Ok(altered) => {
                self.pending = None;
                self.committed.clone_from(&altered.isr);
                self.eligible = altered.eligible_leader_replicas.as_slice().into();
                self.partition_epoch = altered.partition_epoch;
                ProposalOutcome::Committed
            }
            // A member restarted or was fenced, or the request was wrong: the committed ISR is unchanged.
            Err(ErrorCode::IneligibleReplica | ErrorCode::InvalidRequest | ErrorCode::OperationNotAttempted) => {
                self.pending = None;
                ProposalOutcome::Dropped
            }
            Err(
                ErrorCode::FencedLeaderEpoch
                | ErrorCode::NewLeaderElected
                | ErrorCode::InvalidUpdateVersion
                | ErrorCode::UnknownTopicId
                | ErrorCode::UnknownTopicOrPartition,
            ) => ProposalOutcome::Superseded,
            Err(_) => ProposalOutcome::SendAgain,
        }
    }

    /// Applies new metadata of the same leader epoch. Returns whether it was newer than the known state.
    pub(super) fn on_metadata(&mut self, registration: &PartitionRegistration) -> bool {
        if registration.partition_epoch <= self.partition_epoch {
            return false;
        }
        *self = Self::new(registration);
        true
    }

    /// The committed ISR without the brokers that `keep` rejects, and with `added`. `epoch_of` returns each member's
    /// broker epoch.
    pub(super) fn with(
        &self,
        keep: impl Fn(BrokerId) -> bool,
        added: Option<BrokerId>,
        epoch_of: impl Fn(BrokerId) -> BrokerEpoch,
    ) -> Vec<IsrMember> {
        debug_assert!(!self.is_pending(), "at most one proposal is pending");
        debug_assert!(
            added.is_none_or(|it| !self.committed.contains(&it)),
            "a replica joins only from outside the ISR"
        );
        let kept = self.committed.iter().copied().filter(|broker| keep(*broker));
        kept.chain(added).map(|broker| IsrMember { broker, broker_epoch: epoch_of(broker) }).collect()
    }
}

#[cfg(test)]
mod tests {
    use weir_controller::record::LeaderRecoveryState;
    use weir_protocol::ids::LeaderEpoch;

    use super::*;

    const ASKED: PartitionEpoch = PartitionEpoch(20);

    fn ids(ids: &[i32]) -> Vec<BrokerId> {
        ids.iter().copied().map(BrokerId).collect()
    }

    fn members(ids: &[i32]) -> Vec<IsrMember> {
        ids.iter()
            .map(|id| IsrMember { broker: BrokerId(*id), broker_epoch: BrokerEpoch(10 + i64::from(*id)) })
            .collect()
    }

    fn in_sync(committed: &[i32]) -> InSyncReplicas {
        InSyncReplicas { committed: ids(committed), eligible: Box::default(), partition_epoch: ASKED, pending: None }
    }

    /// Brokers 1 and 2 are in sync, and a proposal adds broker 3.
    fn growing() -> InSyncReplicas {
        let mut in_sync = in_sync(&[1, 2]);
        in_sync.propose(members(&[1, 2, 3])).expect("nothing is under way");
        in_sync
    }

    fn altered(isr: &[i32], eligible: &[i32], partition_epoch: i32) -> AlteredPartition {
        AlteredPartition {
            leader: BrokerId(1),
            leader_epoch: LeaderEpoch(5),
            isr: ids(isr),
            eligible_leader_replicas: ids(eligible),
            leader_recovery_state: LeaderRecoveryState::Recovered,
            partition_epoch: PartitionEpoch(partition_epoch),
        }
    }

    #[test]
    fn a_proposal_is_sent_again_as_it_is_until_it_is_answered() {
        let mut in_sync = growing();
        let proposal = IsrProposal { partition_epoch: ASKED, isr: members(&[1, 2, 3]) };
        assert_eq!(in_sync.proposal(), Some(proposal.clone()));
        assert_eq!(in_sync.propose(members(&[1])), None, "one at a time");
        assert_eq!(in_sync.proposal(), Some(proposal));
    }

    #[test]
    fn what_is_committed_replaces_what_was_asked_for() {
        let mut in_sync = growing();
        assert_eq!(in_sync.on_answer(ASKED, Ok(&altered(&[1, 3], &[2], 21))), ProposalOutcome::Committed);
        assert_eq!((in_sync.committed(), in_sync.partition_epoch), (&*ids(&[1, 3]), PartitionEpoch(21)));
        assert!(in_sync.has_eligible() && !in_sync.is_pending());
    }

    #[test]
    fn an_answer_that_tells_of_an_earlier_state_tells_nothing() {
        let mut in_sync = growing();
        assert_eq!(in_sync.on_answer(ASKED, Ok(&altered(&[1], &[], 19))), ProposalOutcome::Superseded);
        assert!(in_sync.is_pending() && in_sync.committed() == ids(&[1, 2]));
        // The controller had nothing to change.
        assert_eq!(in_sync.on_answer(ASKED, Ok(&altered(&[1, 2], &[], 20))), ProposalOutcome::Committed);
    }

    #[test]
    fn an_answer_that_nobody_waits_for_changes_nothing() {
        let mut idle = in_sync(&[1, 2]);
        assert_eq!(idle.on_answer(ASKED, Ok(&altered(&[1], &[], 21))), ProposalOutcome::Superseded);
        assert_eq!(idle, in_sync(&[1, 2]));
        let mut other = growing();
        assert_eq!(other.on_answer(PartitionEpoch(19), Ok(&altered(&[1], &[], 21))), ProposalOutcome::Superseded);
        assert_eq!(other, growing());
    }

    #[test]
    fn only_a_refusal_of_the_proposal_itself_takes_it_back() {
        let outcomes = [
            (ErrorCode::IneligibleReplica, ProposalOutcome::Dropped),
            (ErrorCode::InvalidRequest, ProposalOutcome::Dropped),
            (ErrorCode::OperationNotAttempted, ProposalOutcome::Dropped),
            (ErrorCode::FencedLeaderEpoch, ProposalOutcome::Superseded),
            (ErrorCode::NewLeaderElected, ProposalOutcome::Superseded),
            (ErrorCode::InvalidUpdateVersion, ProposalOutcome::Superseded),
            (ErrorCode::UnknownTopicId, ProposalOutcome::Superseded),
            (ErrorCode::UnknownTopicOrPartition, ProposalOutcome::Superseded),
            (ErrorCode::NotController, ProposalOutcome::SendAgain),
            (ErrorCode::RequestTimedOut, ProposalOutcome::SendAgain),
        ];
        for (code, outcome) in outcomes {
            let mut in_sync = growing();
            assert_eq!(in_sync.on_answer(ASKED, Err(code)), outcome, "{code:?}");
            assert_eq!(in_sync.is_pending(), outcome != ProposalOutcome::Dropped, "{code:?}");
        }
    }

    #[test]
    fn while_an_answer_is_awaited_the_larger_isr_counts_for_the_high_watermark_and_the_smaller_for_the_minimum() {
        let growing = growing();
        assert!([1, 2, 3].iter().all(|id| growing.is_in_maximal(BrokerId(*id))) && !growing.is_in_maximal(BrokerId(4)));
        assert_eq!(growing.certain_count(), 2);
        let mut shrinking = in_sync(&[1, 2, 3]);
        assert_eq!(shrinking.certain_count(), 3);
        shrinking.propose(members(&[1]));
        assert!([1, 2, 3].iter().all(|id| shrinking.is_in_maximal(BrokerId(*id))));
        assert_eq!(shrinking.certain_count(), 1);
    }
}
