//! The deadlines of the members of a group with epochs: the end of a session, and the end of a step in a rebalance.
//!
//! A step is the revocation of units, or a classic member's next JoinGroup or SyncGroup. A member that misses a deadline
//! is removed. Both deadlines follow from the log, so a load sets them anew, and so does a refused write.

use std::collections::BTreeSet;

use super::Draft;
use crate::group::consumer::Consumer;
use crate::group::epochs::{EpochMember, Kind, STATIC_LEAVE_EPOCH, Subscription};
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{CurrentAssignment, MemberState};
use crate::group::shard::{Effects, GroupCoordinatorShard, Now, SoftState, Timer};
use crate::group::share::Share;
use crate::group::streams::Streams;

/// Delay before a removal is tried again that the log has refused.
const REMOVAL_RETRY_MS: i64 = 500;

impl SoftState {
    /// Gives a member its full session timeout from now on.
    pub(in crate::group::shard) fn extend_session<K: Kind>(
        &mut self,
        draft: &Draft<K>,
        id: &MemberId,
        member: &EpochMember<K>,
    ) {
        self.timers.schedule_session(&draft.id, id, session_end_ms(draft, member));
    }

    /// Gives a member its rebalance timeout for its next step, unless that time is running already.
    pub(in crate::group::shard) fn await_step<K: Kind>(
        &mut self,
        draft: &Draft<K>,
        id: &MemberId,
        member: &EpochMember<K>,
    ) {
        let due_ms = draft.now.monotonic_ms + i64::from(member.subscription.rebalance_timeout_ms());
        self.timers.schedule_if_absent(Timer::Step(draft.id.clone(), id.clone()), due_ms);
    }

    /// Sets a member's deadlines after its heartbeat. `step` is its assignment, if it has a new one or has just joined.
    pub(in crate::group::shard) fn follow<K: Kind>(
        &mut self,
        draft: &Draft<K>,
        (id, member): (&MemberId, &EpochMember<K>),
        step: Option<&CurrentAssignment<K::Unit>>,
    ) {
        self.extend_session(draft, id, member);
        let Some(step) = step else { return };
        self.forget_step(&draft.id, id);
        if step.state == MemberState::Unrevoked {
            self.await_step(draft, id, member);
        }
    }

    pub(in crate::group::shard) fn forget_step(&mut self, group_id: &GroupId, id: &MemberId) {
        self.timers.cancel(&Timer::Step(group_id.clone(), id.clone()));
    }

    pub(in crate::group::shard) fn forget_member(&mut self, group_id: &GroupId, id: &MemberId) {
        self.timers.cancel(&Timer::Session(group_id.clone(), id.clone()));
        self.forget_step(group_id, id);
    }
}

fn session_end_ms<K: Kind>(draft: &Draft<K>, member: &EpochMember<K>) -> i64 {
    let own = member.subscription.classic_session_timeout_ms();
    draft.now.monotonic_ms + i64::from(own.unwrap_or(draft.watch.timing.session_timeout_ms))
}

impl GroupCoordinatorShard {
    /// Sets the deadlines that the group in the log needs and lacks, if it is a group with epochs.
    pub(in crate::group::shard) fn restore_deadlines(&mut self, now: Now, group_id: &str) {
        self.soft.watches.remove(group_id);
        self.restore_deadlines_of::<Consumer>(now, group_id);
        self.restore_deadlines_of::<Share>(now, group_id);
        self.restore_deadlines_of::<Streams>(now, group_id);
        if self.view(group_id).is_none_or(|view| view.is_empty()) {
            self.soft.applications.remove(group_id);
        }
    }

    fn restore_deadlines_of<K: Kind>(&mut self, now: Now, group_id: &str) {
        let Some(draft) = self.draft_of::<K>(now, group_id) else { return };
        if draft.group.is_stable() {
            // The log may have refused the epoch that began a rebalance.
            self.soft.timeline.on_settled(now, group_id);
        }
        for (id, member) in draft.group.members() {
            let session = Timer::Session(draft.id.clone(), id.clone());
            self.soft.timers.schedule_if_absent(session, session_end_ms(&draft, member));
            if member.current.state == MemberState::Unrevoked && member.current.epoch != STATIC_LEAVE_EPOCH {
                self.soft.await_step(&draft, id, member);
            } else {
                // A classic member's next heartbeat sets it again.
                self.soft.forget_step(&draft.id, id);
            }
        }
    }

    /// Removes a member that has missed a deadline, if the group has epochs and still has that member.
    pub(in crate::group::shard) fn expel(
        &mut self,
        now: Now,
        (group_id, member_id): (&GroupId, MemberId),
        missed: fn(GroupId, MemberId) -> Timer,
        cause: fn(MemberId) -> RebalanceCause,
        effects: &mut Effects,
    ) {
        if let Some(draft) = self.draft_with_member(now, group_id, &member_id) {
            self.remove_consumers(draft, &BTreeSet::from([member_id.clone()]), cause, effects);
        } else if let Some(draft) = self.draft_with_member::<Share>(now, group_id, &member_id) {
            self.dismiss(draft, member_id.clone(), cause, effects);
        } else if let Some(draft) = self.draft_with_member::<Streams>(now, group_id, &member_id) {
            self.dismiss(draft, member_id.clone(), cause, effects);
        } else {
            return;
        }
        // If the removal is stored, this timer finds no member. A member that joins again replaces it.
        self.soft.timers.schedule(missed(group_id.clone(), member_id), now.monotonic_ms + REMOVAL_RETRY_MS);
    }

    fn draft_with_member<K: Kind>(&self, now: Now, group_id: &str, member_id: &str) -> Option<Draft<K>> {
        self.draft_of(now, group_id).filter(|draft| draft.group.member(member_id).is_some())
    }
}
