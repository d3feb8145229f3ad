//! The APIs of the group coordinator: JoinGroup (11), Heartbeat (12), LeaveGroup (13), SyncGroup (14), DescribeGroups
//! (15), ListGroups (16), DeleteGroups (42).
//!
//! The coordinator takes and returns wire messages. These functions pass them on if the client may use the group, and
//! encode the answers.

use std::collections::BTreeMap;

use bytes::Bytes;
use weir_coordinator::Reply;
use weir_coordinator::group::{GroupError, RequestContext};
use weir_private::numbers::REBALANCE_CAUSE_TAG;
use weir_protocol::answer::Answer;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::delete_groups_response::DeletableGroupResult;
use weir_protocol::messages::describe_groups_response::DescribedGroup;
use weir_protocol::messages::{
    DeleteGroupsRequest, DeleteGroupsResponse, DescribeGroupsRequest, GroupId, HeartbeatRequest, HeartbeatResponse,
    JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse, ListGroupsRequest, SyncGroupRequest,
    SyncGroupResponse,
};

use super::former_offsets::{Done, FormerOffsets};
use crate::api::call::Call;
use crate::api::limiting::TOO_MANY_GROUPS;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

pub(in crate::api) fn join_group(call: Call, request: JoinGroupRequest) -> Dispatch {
    let authorised = call.authorise(Operation::Read, Resource::Group(&request.group_id));
    if let Err(code) = authorised.and_then(|()| call.admit_group(&request.group_id, request.member_id.is_empty())) {
        // The name may be null from version 7 on.
        let no_name = (call.version() < 7).then(Default::default);
        return call.ready(&JoinGroupResponse::default().with_error_code(code.code()).with_protocol_name(no_name));
    }
    let reply = with_context(&call, |context| call.node.groups.join_group(context, request));
    send(call, reply)
}

pub(in crate::api) fn sync_group(call: Call, request: SyncGroupRequest) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Read, Resource::Group(&request.group_id)) {
        return call.ready(&SyncGroupResponse::default().with_error_code(code.code()));
    }
    let reply = with_context(&call, |context| call.node.groups.sync_group(context, request));
    send(call, reply)
}

pub(in crate::api) fn heartbeat(call: Call, request: HeartbeatRequest) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Read, Resource::Group(&request.group_id)) {
        return call.ready(&HeartbeatResponse::default().with_error_code(code.code()));
    }
    call.ready(&call.node.groups.heartbeat(&request))
}

pub(in crate::api) fn leave_group(call: Call, request: LeaveGroupRequest) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Read, Resource::Group(&request.group_id)) {
        return call.ready(&LeaveGroupResponse::default().with_error_code(code.code()));
    }
    let reply = with_context(&call, |context| call.node.groups.leave_group(context, request));
    send(call, reply)
}

pub(in crate::api) fn describe_groups(call: Call, mut request: DescribeGroupsRequest) -> Dispatch {
    let denied = take_denied(&call, Operation::Describe, &mut request.groups);
    let mut response = with_context(&call, |context| call.node.groups.describe_groups(context, &request));
    for group in response.groups.iter_mut().filter(|group| group.error_code == 0) {
        if request.include_authorized_operations {
            group.authorized_operations = call.authorised_operations(Resource::Group(&group.group_id));
        }
        if request.unknown_tagged_fields.contains_key(&REBALANCE_CAUSE_TAG) {
            add_rebalance_cause(&call, &group.group_id, &mut group.unknown_tagged_fields);
        }
    }
    let code = ErrorCode::GroupAuthorizationFailed.code();
    let denied = denied.into_iter().map(|group| DescribedGroup::default().with_group_id(group).with_error_code(code));
    response.groups.extend(denied);
    call.ready(&response)
}

/// Adds the cause of the group's last rebalance to the tagged fields of its description, if it is known.
pub(in crate::api) fn add_rebalance_cause(call: &Call, group_id: &str, fields: &mut BTreeMap<i32, Bytes>) {
    fields.extend(call.node.groups.rebalance_cause(group_id).map(|cause| (REBALANCE_CAUSE_TAG, cause.into_bytes())));
}

pub(in crate::api) fn list_groups(call: Call, request: ListGroupsRequest) -> Dispatch {
    let may_describe = |resource: Resource<'_>| call.may(Operation::Describe, resource);
    let mut response = call.node.groups.list_groups(&request);
    if !may_describe(Resource::Cluster) {
        response.groups.retain(|group| may_describe(Resource::Group(&group.group_id)));
    }
    call.ready(&response)
}

pub(in crate::api) fn delete_groups(call: Call, mut request: DeleteGroupsRequest) -> Dispatch {
    let mut denied = take_denied(&call, Operation::Delete, &mut request.groups_names);
    // One answer for each group, even if it is named more than once.
    denied.sort_unstable();
    denied.dedup();
    let former =
        FormerOffsets::read(&call, request.groups_names.iter().map(|group| group.as_str()), false, |_, _, _| true);
    let reply = call.node.groups.delete_groups(&request).map(move |mut response: DeleteGroupsResponse| {
        let code = ErrorCode::GroupAuthorizationFailed.code();
        let refuse = |group| DeletableGroupResult::default().with_group_id(group).with_error_code(code);
        response.results.extend(denied.into_iter().map(refuse));
        response
    });
    former.send(call, reply, deleted_groups)
}

fn deleted_groups(response: &DeleteGroupsResponse) -> Done<'_> {
    Done::Groups(response.results.iter().filter(|it| it.error_code == 0).map(|it| it.group_id.as_str()).collect())
}

/// Removes the groups on which the client may not perform `operation`.
pub(super) fn take_denied(call: &Call, operation: Operation, groups: &mut Vec<GroupId>) -> Vec<GroupId> {
    groups.extract_if(.., |group| call.authorise(operation, Resource::Group(group)).is_err()).collect()
}

/// Checks that the client may be a member of a share or streams group with these topics, and that a new group is within the limit.
pub(in crate::api) fn admit_member<'a>(
    call: &Call,
    group_id: &str,
    joins: bool,
    topics: impl IntoIterator<Item = &'a str>,
) -> Result<(), GroupError> {
    call.authorise(Operation::Read, Resource::Group(group_id))?;
    may_describe_all(call, topics)?;
    call.admit_group(group_id, joins).map_err(|code| GroupError::new(code, TOO_MANY_GROUPS))
}

/// Checks that the client may describe all of these topics.
pub(in crate::api) fn may_describe_all<'a>(
    call: &Call,
    topics: impl IntoIterator<Item = &'a str>,
) -> Result<(), ErrorCode> {
    topics.into_iter().try_for_each(|topic| call.authorise(Operation::Describe, Resource::Topic(topic)))
}

/// The refusal of an API whose feature is off.
pub(in crate::api) fn unsupported(message: &'static str) -> GroupError {
    GroupError::new(ErrorCode::UnsupportedVersion, message)
}

pub(in crate::api) fn with_context<R>(call: &Call, operation: impl FnOnce(&RequestContext<'_>) -> R) -> R {
    let client_id = call.header.client_id.as_deref().unwrap_or_default();
    operation(&RequestContext { client_id, client_host: call.connection.client_host(), api_version: call.version() })
}

pub(in crate::api) fn send<M: Answer + 'static>(call: Call, reply: Reply<M>) -> Dispatch {
    send_with(call, reply, |_, message| message)
}

/// Sends the reply after a last change, which may need the call.
pub(super) fn send_with<M: Answer + 'static>(
    call: Call,
    reply: Reply<M>,
    finish: impl FnOnce(&Call, M) -> M + 'static,
) -> Dispatch {
    match reply {
        Reply::Ready(message) => call.ready(&finish(&call, message)),
        Reply::Later(pending) => call.later(async move |call| finish(&call, pending.await)),
    }
}
