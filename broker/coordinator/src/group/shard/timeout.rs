//! Handles expired deadlines: silent members, rebalances and generations that do not complete, offsets to expire.

use weir_protocol::messages::StrBytes;

use super::{
    ClassicGroup, ClassicState, Effects, GroupCoordinatorShard, Now, OperationContext, RebalanceCause, Timer, rebalance,
};
use crate::group::ids::MemberId;

impl GroupCoordinatorShard {
    /// Handles what is due, up to the first deadline of a group with epochs.
    pub(super) fn run_due(&mut self, now: Now, effects: &mut Effects) {
        while let Some(timer) = self.soft.timers.pop_due(now.monotonic_ms) {
            match timer {
                // The next deadline may be of the same group, and must see these records replayed.
                Timer::Session(group_id, member_id) if !self.soft.classic.contains_key(&group_id) => {
                    return self.expel(now, (&group_id, member_id), Timer::Session, RebalanceCause::Silent, effects);
                }
                Timer::Step(group_id, member_id) => {
                    return self.expel(now, (&group_id, member_id), Timer::Step, RebalanceCause::TooSlow, effects);
                }
                Timer::Session(group_id, member_id) => {
                    self.with_group(now, &group_id, effects, |group, operation| {
                        on_silence(group, operation, &member_id)
                    });
                }
                Timer::Join(group_id) => {
                    self.with_group(now, &group_id, effects, rebalance::on_join_timeout);
                }
                Timer::Sync(group_id) => {
                    self.with_group(now, &group_id, effects, on_sync_timeout);
                }
                // The check reads replayed state, and the records of this operation are not replayed yet: it would
                // mistake an offset that was just committed for its expired predecessor.
                Timer::OffsetExpiry if !effects.records.is_empty() => self.put_off_offset_expiry(now),
                Timer::OffsetExpiry => self.on_offset_expiry(now, effects),
                Timer::DeletedTopics => return self.follow_topics(&[], effects),
            }
        }
    }
}

/// Handles the end of a session: the member was silent for its session timeout, or a pending one never joined.
fn on_silence(group: &mut ClassicGroup, operation: &mut OperationContext<'_>, member_id: &MemberId) {
    if group.is_pending(member_id) {
        tracing::info!(group = %group.id(), member = %member_id, "a member that was given an id did not join");
        rebalance::remove_member(group, operation, member_id);
    } else if group.member(member_id).is_some_and(|member| !member.has_satisfied_heartbeat()) {
        tracing::info!(group = %group.id(), member = %member_id, "a member has been silent for its session timeout");
        rebalance::remove_member(group, operation, member_id);
        if matches!(group.state(), ClassicState::Stable | ClassicState::CompletingRebalance) {
            return rebalance::prepare_rebalance(group, operation, &RebalanceCause::Silent(member_id.clone()));
        }
        operation.note(group, &RebalanceCause::Silent(member_id.clone()));
    } else {
        return;
    }
    if group.state() == ClassicState::PreparingRebalance && group.has_all_joined() {
        rebalance::complete_join(group, operation);
    }
}

/// Removes the members of the generation that never asked for their assignment; the others go on without them.
fn on_sync_timeout(group: &mut ClassicGroup, operation: &mut OperationContext<'_>) {
    if !matches!(group.state(), ClassicState::CompletingRebalance | ClassicState::Stable) {
        return;
    }
    let missing: Vec<MemberId> = group.pending_sync().iter().cloned().collect();
    let Some(first) = missing.first() else { return };
    let names: Vec<StrBytes> = missing.iter().map(MemberId::to_wire).collect();
    tracing::info!(group = %group.id(), members = ?names, "removed members that did not sync in time");
    for member_id in &missing {
        rebalance::remove_member(group, operation, member_id);
    }
    rebalance::prepare_rebalance(group, operation, &RebalanceCause::TooSlow(first.clone()));
}
