//! The deadlines of a consumer group's members: the end of a session, and the end of a step in a rebalance.
//!
//! A step is the revocation of partitions, or a classic member's next JoinGroup or SyncGroup. A member that misses a deadline
//! is removed. Both deadlines follow from the log, so a load sets them anew, and so does a refused write.

use std::collections::BTreeSet;

use super::Draft;
use crate::group::consumer::{ConsumerMember, STATIC_LEAVE_EPOCH};
use crate::group::ids::{GroupId, MemberId};
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::MemberState;
use crate::group::shard::{Effects, GroupCoordinatorShard, Now, SoftState, Timer};

/// Delay before a removal is tried again that the log has refused.
const REMOVAL_RETRY_MS: i64 = 500;

impl SoftState {
    /// Gives a member its full session timeout from now on.
    pub(super) fn extend_session(&mut self, draft: &Draft, id: &MemberId, member: &ConsumerMember) {
        self.timers.schedule_session(&draft.id, id, session_end_ms(draft, member));
    }

    /// Gives a member its rebalance timeout for its next step, unless that time is running already.
    pub(super) fn await_step(&mut self, draft: &Draft, id: &MemberId, member: &ConsumerMember) {
        let due_ms = draft.now.monotonic_ms + i64::from(member.subscription.rebalance_timeout_ms);
        self.timers.schedule_if_absent(Timer::Step(draft.id.clone(), id.clone()), due_ms);
    }

    pub(super) fn forget_step(&mut self, group_id: &GroupId, id: &MemberId) {
        self.timers.cancel(&Timer::Step(group_id.clone(), id.clone()));
    }

    pub(super) fn forget_member(&mut self, group_id: &GroupId, id: &MemberId) {
        self.timers.cancel(&Timer::Session(group_id.clone(), id.clone()));
        self.forget_step(group_id, id);
    }
}

fn session_end_ms(draft: &Draft, member: &ConsumerMember) -> i64 {
    let own = member.subscription.classic.as_ref().map(|classic| classic.session_timeout_ms);
    draft.now.monotonic_ms + i64::from(own.unwrap_or(draft.watch.timing.session_timeout_ms))
}

impl GroupCoordinatorShard {
    /// Sets the deadlines that the group in the log needs and lacks, if it is a consumer group.
    pub(in crate::group::shard) fn restore_deadlines(&mut self, now: Now, group_id: &str) {
        self.soft.watches.remove(group_id);
        let Some(draft) = self.draft_of(now, group_id) else { return };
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

    /// Removes a member that has missed a deadline, if the group is a consumer group and still has that member.
    pub(in crate::group::shard) fn expel(
        &mut self,
        now: Now,
        (group_id, member_id): (&GroupId, MemberId),
        missed: fn(GroupId, MemberId) -> Timer,
        cause: fn(MemberId) -> RebalanceCause,
        effects: &mut Effects,
    ) {
        if let Some(draft) = self.draft_of(now, group_id).filter(|draft| draft.group.member(&member_id).is_some()) {
            self.remove_members(draft, &BTreeSet::from([member_id.clone()]), cause, effects);
            // If the removal is stored, this timer finds no member. A member that joins again replaces it.
            self.soft.timers.schedule(missed(group_id.clone(), member_id), now.monotonic_ms + REMOVAL_RETRY_MS);
        }
    }
}
