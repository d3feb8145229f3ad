//! Removes members: by their last heartbeat, by LeaveGroup, or because they missed a deadline.

use std::collections::BTreeSet;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::leave_group_request::MemberIdentity;
use weir_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, LeaveGroupRequest};

use super::{ConsumerError, Draft};
use crate::group::consumer::STATIC_LEAVE_EPOCH;
use crate::group::ids::MemberId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{ConsumerRecord, TargetEpoch};
use crate::group::shard::{Effects, GroupCoordinatorShard, Now};

impl GroupCoordinatorShard {
    /// Handles a heartbeat with a negative epoch.
    pub(super) fn consumer_leave(
        &mut self,
        now: Now,
        request: &ConsumerGroupHeartbeatRequest,
        effects: &mut Effects,
    ) -> Result<ConsumerGroupHeartbeatResponse, ConsumerError> {
        let not_found = || ConsumerError::no_group(format!("Group {} not found.", request.group_id.as_str()));
        self.durable.group(&request.group_id).ok_or_else(not_found)?;
        let (id, group) = self.consumer_group(&request.group_id)?;
        let mut draft = self.draft(now, id.clone(), group.clone());
        let member_id = draft.known(&request.member_id, request.instance_id.as_deref())?;
        let response = ConsumerGroupHeartbeatResponse::default()
            .with_error_message(None)
            .with_member_id(Some(member_id.to_wire()))
            .with_member_epoch(request.member_epoch)
            .with_assignment(None);
        if request.member_epoch != STATIC_LEAVE_EPOCH {
            self.remove_members(draft, &BTreeSet::from([member_id]), RebalanceCause::Left, effects);
            return Ok(response);
        }
        // The member keeps its partitions until its session ends. Its successor begins at epoch 0, and may commit for them.
        tracing::info!(group = %draft.id, member = %member_id, "static member is away");
        let mut current = draft.member(&member_id).current.clone();
        current.epoch = STATIC_LEAVE_EPOCH;
        current.revoking.clear();
        current.assigned.values_mut().for_each(|epoch| *epoch = 0);
        self.soft.forget_step(&draft.id, &member_id);
        draft.write_last(ConsumerRecord::Current(member_id, Some(current)));
        self.emit(draft, effects);
        Ok(response)
    }

    /// Handles a LeaveGroup, of a classic member or of an administrator, with one code for each named member. Returns `None`
    /// if the group is no consumer group.
    pub(in crate::group::shard) fn leave_consumer_group(
        &mut self,
        now: Now,
        request: &LeaveGroupRequest,
        effects: &mut Effects,
    ) -> Option<Vec<ErrorCode>> {
        let draft = self.draft_of(now, &request.group_id)?;
        let find = |identity: &MemberIdentity| {
            let instance_id = identity.group_instance_id.as_deref();
            // An administrator names a static member by its instance id alone.
            let owner =
                instance_id.filter(|_| identity.member_id.is_empty()).and_then(|it| draft.group.static_member(it));
            draft.known(owner.map_or(&identity.member_id, |(id, _)| id), instance_id).map_err(|error| error.code)
        };
        let found: Vec<Result<MemberId, ErrorCode>> = request.members.iter().map(find).collect();
        self.remove_members(draft, &found.iter().flatten().cloned().collect(), RebalanceCause::Left, effects);
        Some(found.into_iter().map(|found| found.err().unwrap_or(ErrorCode::None)).collect())
    }

    /// Removes members, and begins an epoch. The next heartbeat of another member computes the targets.
    pub(super) fn remove_members(
        &mut self,
        mut draft: Draft,
        member_ids: &BTreeSet<MemberId>,
        cause: fn(MemberId) -> RebalanceCause,
        effects: &mut Effects,
    ) {
        let Some(first) = member_ids.first() else { return };
        for member_id in member_ids {
            draft.remove_member(member_id);
            self.soft.forget_member(&draft.id, member_id);
        }
        draft.remove_unused_patterns();
        let cause = cause(first.clone());
        if self.downgrade(&draft, Some(&cause), effects) {
            return;
        }
        draft.begin_epoch(&cause);
        if draft.group.is_empty() {
            let epoch = draft.group.epoch().epoch;
            draft.write(ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch, timestamp_ms: 0 })));
        }
        self.emit(draft, effects);
    }
}
