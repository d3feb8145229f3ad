//! Removes members: by their last heartbeat, by LeaveGroup, or because they missed a deadline.

use std::collections::BTreeSet;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::leave_group_request::MemberIdentity;
use weir_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, LeaveGroupRequest};
use weir_protocol::ordered::Ordered;

use super::{Draft, GroupError};
use crate::group::epochs::STATIC_LEAVE_EPOCH;
use crate::group::ids::MemberId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::shard::{Effects, GroupCoordinatorShard, Now};

impl GroupCoordinatorShard {
    /// Handles a heartbeat with a negative epoch.
    pub(super) fn consumer_leave(
        &mut self,
        now: Now,
        request: &ConsumerGroupHeartbeatRequest,
        effects: &mut Effects,
    ) -> Result<ConsumerGroupHeartbeatResponse, GroupError> {
        let (id, group) = self.existing(&request.group_id)?;
        let draft: Draft = self.draft(now, id.clone(), group.clone());
        let member_id = draft.known(&request.member_id, request.instance_id.as_deref())?;
        let response = ConsumerGroupHeartbeatResponse::default()
            .with_error_message(None)
            .with_member_id(Some(member_id.to_wire()))
            .with_member_epoch(request.member_epoch)
            .with_assignment(None);
        if request.member_epoch == STATIC_LEAVE_EPOCH {
            self.keep_place(draft, member_id, effects);
        } else {
            self.remove_consumers(draft, &BTreeSet::from([member_id]), RebalanceCause::Left, effects);
        }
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
        let mut draft: Draft = self.draft_of(now, &request.group_id)?;
        draft.news.reason = request.members.first().and_then(|identity| identity.reason.clone());
        let find = |identity: &MemberIdentity| {
            let instance_id = identity.group_instance_id.as_deref();
            // An administrator names a static member by its instance id alone.
            let owner =
                instance_id.filter(|_| identity.member_id.is_empty()).and_then(|it| draft.group.static_member(it));
            draft.known(owner.map_or(&identity.member_id, |(id, _)| id), instance_id).map_err(|error| error.code)
        };
        let found: Vec<Result<MemberId, ErrorCode>> = request.members.iter().map(find).collect();
        self.remove_consumers(draft, &found.iter().flatten().cloned().into_set(), RebalanceCause::Left, effects);
        Some(found.into_iter().map(|found| found.err().unwrap_or(ErrorCode::None)).collect())
    }

    /// Removes members, and ends the operation.
    pub(in crate::group::shard) fn remove_consumers(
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
        if !self.downgrade(&draft, Some(&cause), effects) {
            self.emit_removal(draft, &cause, effects);
        }
    }
}
