//! Removes members, or keeps the place of a static member that is away.

use super::Draft;
use crate::group::epochs::{Kind, STATIC_LEAVE_EPOCH};
use crate::group::ids::MemberId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{GroupRecord, TargetEpoch};
use crate::group::shard::{Effects, GroupCoordinatorShard};

impl GroupCoordinatorShard {
    /// Removes a member, and ends the operation.
    pub(in crate::group::shard) fn dismiss<K: Kind>(
        &mut self,
        mut draft: Draft<K>,
        member_id: MemberId,
        cause: fn(MemberId) -> RebalanceCause,
        effects: &mut Effects,
    ) {
        draft.remove_member(&member_id);
        self.soft.forget_member(&draft.id, &member_id);
        self.emit_removal(draft, &cause(member_id), effects);
    }

    /// Ends an operation that has removed members with a new epoch. The next heartbeat of another member computes the targets.
    pub(in crate::group::shard) fn emit_removal<K: Kind>(
        &mut self,
        mut draft: Draft<K>,
        cause: &RebalanceCause,
        effects: &mut Effects,
    ) {
        draft.begin_epoch(cause);
        if draft.group.is_empty() {
            let epoch = draft.group.epoch().epoch;
            // The retention of the group's offsets counts from this time.
            let timestamp_ms = draft.now.wall_ms;
            draft.write(GroupRecord::TargetEpoch(Some(TargetEpoch { epoch, timestamp_ms })));
        }
        self.emit(draft, effects);
    }

    /// Lets a static member keep its units until its session ends, and ends the operation. Its successor begins at epoch 0,
    /// and may commit for them.
    pub(in crate::group::shard) fn keep_place<K: Kind>(
        &mut self,
        mut draft: Draft<K>,
        member_id: MemberId,
        effects: &mut Effects,
    ) {
        tracing::info!(group = %draft.id, member = %member_id, "static member has left temporarily");
        let mut current = draft.member(&member_id).current.clone();
        current.epoch = STATIC_LEAVE_EPOCH;
        current.revoking.clear();
        current.assigned.values_mut().for_each(|epoch| *epoch = 0);
        self.soft.forget_step(&draft.id, &member_id);
        draft.write_last(GroupRecord::Current(member_id, Some(current)));
        self.emit(draft, effects);
    }
}
