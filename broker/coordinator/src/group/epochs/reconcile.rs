//! Moves one member a step towards its target (Kafka's `CurrentAssignmentBuilder`).
//!
//! ```text
//!              must give up some                has given them up; others still hold some of its target
//!   Stable ─────────────────────► Unrevoked ──────────────────────────► Unreleased
//!     ▲  └────────────────────────────┼────────────────────────────────────▲ │
//!     └───────────────────────────────┴──── has its whole target ◄───────────┘
//! ```
//!
//! Invariants: a member gets a unit, which is a partition or a task, only if no other member blocks it. A member that must
//! give up units keeps its epoch and gets nothing new until it reports that it has.

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::ordered::Ordered;

use super::{EpochGroup, EpochMember, Kind};
use crate::group::record::{CurrentAssignment, MemberState};

/// Units, each with the epoch in which its member got it.
type Held<K> = BTreeMap<<K as Kind>::Unit, i32>;

/// The facts from which a member's next assignment follows.
pub(crate) struct Reconciliation<'a, K: Kind> {
    pub(crate) group: &'a EpochGroup<K>,
    pub(crate) member: &'a EpochMember<K>,
    /// The units that the member says it has; `None` if they are the same as before.
    pub(crate) owned: Option<&'a BTreeSet<K::Unit>>,
    /// Whether the member has just changed its topics: its target may be older than that.
    pub(crate) has_resubscribed: bool,
    /// Whether the member subscribes to the unit now.
    pub(crate) subscribes: &'a dyn Fn(&K::Unit) -> bool,
}

impl<K: Kind> Reconciliation<'_, K> {
    /// The member's next assignment; `None` if nothing changes.
    pub(crate) fn next(&self) -> Option<CurrentAssignment<K::Unit>> {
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
        for gained in next.assigned.keys().filter(|unit| !current.assigned.contains_key(unit)) {
            assert!(!K::is_blocked(self.group, self.member, gained), "no unit is assigned to two members");
            assert!(next.revoking.is_empty(), "a member that must give up units gets none");
        }
        debug_assert!(
            next.revoking.is_empty() || next.epoch == current.epoch,
            "a member advances before it has revoked"
        );
        (next != *current).then_some(next)
    }

    fn may_own_any(&self, units: &Held<K>) -> bool {
        self.owned.is_none_or(|owned| units.keys().any(|unit| owned.contains(unit)))
    }

    /// The assignment without the topics that the member has left; `None` if it has none of them.
    fn without_unsubscribed(&self) -> Option<CurrentAssignment<K::Unit>> {
        let current = &self.member.current;
        let (assigned, mut left) = self.divide(self.subscribes);
        if left.is_empty() {
            return None;
        }
        left.extend(current.revoking.clone());
        Some(if self.may_own_any(&left) {
            self.revoking(assigned, left)
        } else {
            CurrentAssignment { previous_epoch: current.epoch, assigned, ..current.clone() }
        })
    }

    fn towards_target(&self) -> CurrentAssignment<K::Unit> {
        let current = &self.member.current;
        let target = self.member.targeted().filter(self.subscribes).into_set();
        let awaits_promotion = |unit: &K::Unit| K::promoted(unit).is_some_and(|it| target.contains(&it));
        let (mut assigned, left) = self.divide(|unit| target.contains(unit) || awaits_promotion(unit));
        if !left.is_empty() && self.may_own_any(&left) {
            return self.revoking(assigned, left);
        }
        let (epoch, mut state) = (self.group.target_epoch().epoch, MemberState::Stable);
        for unit in target.into_iter().filter(|unit| !current.assigned.contains_key(unit)) {
            if K::is_blocked(self.group, self.member, &unit) {
                state = MemberState::Unreleased;
            } else {
                assigned.insert(unit, epoch);
            }
        }
        for unit in current.assigned.keys() {
            if K::promoted(unit).is_some_and(|it| assigned.contains_key(&it)) {
                assigned.remove(unit);
            }
        }
        CurrentAssignment { epoch, previous_epoch: current.epoch, state, assigned, revoking: BTreeMap::new() }
    }

    /// The assigned units that the member keeps, and the others.
    fn divide(&self, keeps: impl Fn(&K::Unit) -> bool) -> (Held<K>, Held<K>) {
        let assigned = self.member.current.assigned.iter().map(|(unit, epoch)| (unit.clone(), *epoch));
        assigned.partition(|(unit, _)| keeps(unit))
    }

    fn revoking(&self, assigned: Held<K>, revoking: Held<K>) -> CurrentAssignment<K::Unit> {
        let epoch = self.member.current.epoch;
        CurrentAssignment { epoch, previous_epoch: epoch, state: MemberState::Unrevoked, assigned, revoking }
    }
}
