//! JoinGroup, SyncGroup, Heartbeat and LeaveGroup, from wire request to wire response.

use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::leave_group_request::MemberIdentity;
use weir_protocol::messages::{
    HeartbeatRequest, HeartbeatResponse, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse,
    StrBytes, SyncGroupRequest, SyncGroupResponse,
};

use super::{GroupCoordinator, RequestContext, is_group_id};
use crate::group::shard::{Answer, JoinContext, join_error, sync_error};
use crate::{ParkedAnswer, Reply};

/// First version in which the protocol's name may be null.
const NULLABLE_PROTOCOL_VERSION: i16 = 7;

/// First version in which SyncGroup must name the member's protocol (KIP-559).
const PROTOCOL_NAMED_VERSION: i16 = 5;

/// First version in which LeaveGroup names several members.
const BATCHED_LEAVE_VERSION: i16 = 3;

impl GroupCoordinator {
    /// JoinGroup v0–v9.
    pub fn join_group(&self, context: &RequestContext<'_>, request: JoinGroupRequest) -> Reply<JoinGroupResponse> {
        let fit = fit_join(context.api_version);
        let timeouts = self.config.session_timeouts_ms(&request.group_id);
        let member_id = crate::group::ids::detach(&request.member_id);
        if let Some(code) = check_join(context, &request, timeouts) {
            return Reply::Ready(fit(join_error(member_id, code)));
        }
        let join = JoinContext {
            client_id: context.client_id,
            client_host: context.client_host,
            api_version: context.api_version,
            random: if request.member_id.is_empty() { (self.random)() } else { Uuid::nil() },
        };
        let partition = self.runtime.partition_of(request.group_id.as_str());
        self.runtime.park(
            partition,
            |shard, now, ticket, effects| shard.join_group(now, &join, &request, ticket, effects),
            |answer| match answer {
                Ok(Answer::Join(_, response)) => fit(response),
                Ok(other) => fit(join_error(member_id, of_the_wrong_kind(&other))),
                Err(code) => fit(join_error(member_id, code)),
            },
        )
    }

    /// SyncGroup v0–v5.
    pub fn sync_group(&self, context: &RequestContext<'_>, request: SyncGroupRequest) -> Reply<SyncGroupResponse> {
        let names_protocol = request.protocol_type.is_some() && request.protocol_name.is_some();
        if context.api_version >= PROTOCOL_NAMED_VERSION && !names_protocol {
            return Reply::Ready(sync_error(ErrorCode::InconsistentGroupProtocol));
        }
        if !is_group_id(request.group_id.as_str()) {
            return Reply::Ready(sync_error(ErrorCode::InvalidGroupId));
        }
        let partition = self.runtime.partition_of(request.group_id.as_str());
        self.runtime.park(
            partition,
            |shard, now, ticket, effects| shard.sync_group(now, &request, ticket, effects),
            |answer| match answer {
                Ok(Answer::Sync(_, response)) => response,
                Ok(other) => sync_error(of_the_wrong_kind(&other)),
                // Java's classic consumer throws at this error. The load has lost the rebalance, so the member joins again.
                Err(ErrorCode::CoordinatorLoadInProgress) => sync_error(ErrorCode::RebalanceInProgress),
                Err(code) => sync_error(code),
            },
        )
    }

    /// Heartbeat v0–v4.
    pub fn heartbeat(&self, request: &HeartbeatRequest) -> HeartbeatResponse {
        let respond = |code: ErrorCode| HeartbeatResponse::default().with_error_code(code.code());
        if !is_group_id(request.group_id.as_str()) {
            return respond(ErrorCode::InvalidGroupId);
        }
        let partition = self.runtime.partition_of(request.group_id.as_str());
        match self.runtime.run(partition, |shard, now, _| shard.heartbeat(now, request)) {
            Ok(completed) => respond(completed.value.err().map_or(ErrorCode::None, |error| error.code())),
            // The heartbeat is checked once the group is loaded; until then the member keeps its place.
            Err(ErrorCode::CoordinatorLoadInProgress) => respond(ErrorCode::None),
            Err(code) => respond(code),
        }
    }

    /// LeaveGroup v0–v5.
    pub fn leave_group(
        &self,
        context: &RequestContext<'_>,
        mut request: LeaveGroupRequest,
    ) -> Reply<LeaveGroupResponse> {
        let refuse = |code: ErrorCode| LeaveGroupResponse::default().with_error_code(code.code());
        if !is_group_id(request.group_id.as_str()) {
            return Reply::Ready(refuse(ErrorCode::InvalidGroupId));
        }
        let is_single = context.api_version < BATCHED_LEAVE_VERSION;
        if is_single {
            let only = MemberIdentity::default().with_member_id(std::mem::take(&mut request.member_id));
            request.members = vec![only.with_group_instance_id(None)];
        }
        let partition = self.runtime.partition_of(request.group_id.as_str());
        let completed = self.runtime.run(partition, |shard, now, effects| shard.leave_group(now, &request, effects));
        match completed {
            Err(code) => Reply::Ready(refuse(code)),
            Ok(completed) => {
                let response = if is_single {
                    let code = completed.value.first().map_or(0, |member| member.error_code);
                    LeaveGroupResponse::default().with_error_code(code)
                } else {
                    LeaveGroupResponse::default().with_members(completed.value)
                };
                self.runtime.release(completed.barrier, response, move |_, code| refuse(code))
            }
        }
    }
}

/// The error for a client whose request the shard has answered with another request's kind of answer.
fn of_the_wrong_kind(answer: &Answer) -> ErrorCode {
    tracing::error!(ticket = ?answer.ticket(), "an answer of the wrong kind");
    ErrorCode::NotCoordinator
}

fn check_join(
    context: &RequestContext<'_>,
    request: &JoinGroupRequest,
    timeouts: std::ops::RangeInclusive<i32>,
) -> Option<ErrorCode> {
    let is_too_long = |text: &StrBytes| text.len() > i16::MAX as usize;
    if !is_group_id(request.group_id.as_str()) {
        return Some(ErrorCode::InvalidGroupId);
    }
    if !timeouts.contains(&request.session_timeout_ms) {
        return Some(ErrorCode::InvalidSessionTimeout);
    }
    if request.protocols.len() > MAX_PROTOCOLS {
        return Some(ErrorCode::InvalidRequest);
    }
    // Every string of a member goes into a record with 16-bit lengths. The instance id, or else the client id, is also
    // part of the member's id.
    let names =
        request.protocols.iter().map(|protocol| &protocol.name).chain([&request.protocol_type, &request.member_id]);
    let stems = [Some(context.client_id), request.group_instance_id.as_deref()];
    let stem_is_long = stems.into_iter().flatten().any(|stem| stem.len() > MAX_MEMBER_ID_STEM_BYTES);
    (stem_is_long || names.into_iter().any(is_too_long)).then_some(ErrorCode::InvalidRequest)
}

/// Most protocols in one JoinGroup. The shard compares them in pairs under its lock; clients offer fewer than ten.
const MAX_PROTOCOLS: usize = 100;

/// Limit that leaves room for the random part of the member id; clients allow instance ids of 249 characters.
const MAX_MEMBER_ID_STEM_BYTES: usize = 16 * 1024;

fn fit_join(api_version: i16) -> impl FnOnce(JoinGroupResponse) -> JoinGroupResponse + Send {
    move |mut response| {
        if api_version < NULLABLE_PROTOCOL_VERSION && response.protocol_name.is_none() {
            response.protocol_name = Some(StrBytes::new());
        }
        response
    }
}
