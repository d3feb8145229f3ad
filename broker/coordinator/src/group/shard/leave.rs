//! LeaveGroup v0–v5: removes one or more members, by member id or, for static members, by instance id (used by
//! administrators).

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::LeaveGroupRequest;
use weir_protocol::messages::leave_group_request::MemberIdentity;
use weir_protocol::messages::leave_group_response::MemberResponse;

use super::{
    ClassicGroup, ClassicState, Effects, GroupCoordinatorShard, Now, OperationContext, RebalanceCause, rebalance,
};
use crate::group::classic::MembershipError;
use crate::group::ids::MemberId;

impl GroupCoordinatorShard {
    /// Handles a LeaveGroup, with one answer for each named member.
    pub fn leave_group(&mut self, now: Now, request: &LeaveGroupRequest, effects: &mut Effects) -> Vec<MemberResponse> {
        if let Some(codes) = self.leave_consumer_group(now, request, effects) {
            return request.members.iter().zip(codes).map(|(identity, code)| response(identity, code)).collect();
        }
        let outcome = self.with_group(now, request.group_id.as_str(), effects, |group, operation| {
            let mut first_gone = None;
            let mut responses = Vec::with_capacity(request.members.len());
            for identity in &request.members {
                let outcome = leave(group, operation, identity);
                responses
                    .push(response(identity, outcome.as_ref().map_or_else(|error| error.code(), |_| ErrorCode::None)));
                first_gone = first_gone.or(outcome.ok().map(|member_id| (member_id, &identity.reason)));
            }
            if let Some((member_id, reason)) = first_gone.filter(|_| group.state() != ClassicState::Empty) {
                operation.reason.clone_from(reason);
                rebalance::prepare_rebalance_or_complete_join(group, operation, &RebalanceCause::Left(member_id));
            }
            responses
        });
        let unknown = |identity| response(identity, ErrorCode::UnknownMemberId);
        outcome.unwrap_or_else(|| request.members.iter().map(unknown).collect())
    }
}

fn leave(
    group: &mut ClassicGroup,
    operation: &mut OperationContext<'_>,
    identity: &MemberIdentity,
) -> Result<MemberId, MembershipError> {
    let instance_id = identity.group_instance_id.as_deref();
    let member_id = if identity.member_id.is_empty() {
        let owner = instance_id.and_then(|instance_id| group.static_member(instance_id));
        owner.cloned().ok_or(MembershipError::UnknownMember)?
    } else if group.is_pending(&identity.member_id) {
        MemberId::from(identity.member_id.as_str())
    } else {
        group.validate_member(&identity.member_id, instance_id)?.id.clone()
    };
    let reason = identity.reason.as_deref().unwrap_or("not provided");
    tracing::info!(group = %group.id(), member = %member_id, reason, "member leaves");
    rebalance::remove_member(group, operation, &member_id);
    Ok(member_id)
}

fn response(identity: &MemberIdentity, code: ErrorCode) -> MemberResponse {
    MemberResponse::default()
        .with_member_id(identity.member_id.clone())
        .with_group_instance_id(identity.group_instance_id.clone())
        .with_error_code(code.code())
}
