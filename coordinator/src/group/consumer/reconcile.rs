//! Moves one member a step towards its target (Kafka's `CurrentAssignmentBuilder`).
//!
//! ```text
//!              must give up some                has given them up; others still hold some of its target
//!   Stable ─────────────────────► Unrevoked ──────────────────────────► Unreleased
//!     ▲  └────────────────────────────┼────────────────────────────────────▲ │
//!     └───────────────────────────────┴──── has its whole target ◄───────────┘
//! ```
//!
//! Invariants: a member gets a partition only if no other member holds it. A member that must give up partitions keeps its
//! epoch and gets nothing new until it reports that it has.

use uuid::Uuid;

use super::{ConsumerGroup, ConsumerMember};
use crate::group::record::{CurrentAssignment, HeldPartitions, MemberState, Partitions, TopicIdPartition};

/// The facts from which a member's next assignment follows.
pub(crate) struct Reconciliation<'a> {
    pub(crate) group: &'a ConsumerGroup,
    pub(crate) member: &'a ConsumerMember,
    /// The partitions that the member says it reads; `None` if they are the same as before.
    pub(crate) owned: Option<&'a Partitions>,
    /// Whether the member has just changed its topics: its target may be older than that.
    pub(crate) has_resubscribed: bool,
    /// Whether the member subscribes to the topic with this id now.
    pub(crate) subscribes: &'a dyn Fn(Uuid) -> bool,
}

impl Reconciliation<'_> {
    /// The member's next assignment; `None` if nothing changes.
    pub(crate) fn next(&self) -> Option<CurrentAssignment> {
        let current = &self.member.current;
        let stays = match current.state {
            MemberState::Stable => self.group.is_reconciled(self.member),
            MemberState::Unrevoked => self.may_own_any(&current.revoking),
            MemberState::Unreleased => false,
        };
        if stays && !self.has_resubscribed {
            return None;
        }
        let next = if stays { self.without_unsubscribed()? } else { self.towards_target() };
        for gained in next.assigned.keys().filter(|partition| !current.assigned.contains_key(partition)) {
            assert!(!self.group.is_held_by_other(self.member, *gained), "no partition is assigned to two members");
            assert!(next.revoking.is_empty(), "a member that must give up partitions gets none");
        }
        (next != *current).then_some(next)
    }

    fn may_own_any(&self, partitions: &HeldPartitions) -> bool {
        self.owned.is_none_or(|owned| partitions.keys().any(|partition| owned.contains(partition)))
    }

    /// The assignment without the topics that the member has left; `None` if it has none of them.
    fn without_unsubscribed(&self) -> Option<CurrentAssignment> {
        let current = &self.member.current;
        let (assigned, mut left) = self.divide(|partition| (self.subscribes)(partition.topic));
        if left.is_empty() {
            return None;
        }
        left.extend(&current.revoking);
        Some(if self.may_own_any(&left) {
            self.revoking(assigned, left)
        } else {
            CurrentAssignment { previous_epoch: current.epoch, assigned, ..current.clone() }
        })
    }

    fn towards_target(&self) -> CurrentAssignment {
        let current = &self.member.current;
        let target: Partitions = self.member.targeted().filter(|it| (self.subscribes)(it.topic)).collect();
        let (mut assigned, left) = self.divide(|partition| target.contains(partition));
        if !left.is_empty() && self.may_own_any(&left) {
            return self.revoking(assigned, left);
        }
        let (epoch, mut state) = (self.group.target_epoch().epoch, MemberState::Stable);
        for partition in target.into_iter().filter(|partition| !current.assigned.contains_key(partition)) {
            if self.group.is_held_by_other(self.member, partition) {
                state = MemberState::Unreleased;
            } else {
                assigned.insert(partition, epoch);
            }
        }
        CurrentAssignment { epoch, previous_epoch: current.epoch, state, assigned, revoking: HeldPartitions::new() }
    }

    /// The assigned partitions that the member keeps, and the others.
    fn divide(&self, keeps: impl Fn(&TopicIdPartition) -> bool) -> (HeldPartitions, HeldPartitions) {
        let assigned = self.member.current.assigned.iter().map(|(partition, epoch)| (*partition, *epoch));
        assigned.partition(|(partition, _)| keeps(partition))
    }

    fn revoking(&self, assigned: HeldPartitions, revoking: HeldPartitions) -> CurrentAssignment {
        let epoch = self.member.current.epoch;
        CurrentAssignment { epoch, previous_epoch: epoch, state: MemberState::Unrevoked, assigned, revoking }
    }
}
