//! ShareGroupHeartbeat (76) and ShareGroupDescribe (77): the members of share groups (KIP-932).
//!
//! Like all APIs of share groups, they are refused with UNSUPPORTED_VERSION until `share.version` is finalized, which happens
//! after every node can read the records of such groups.

use weir_controller::image::SHARE_VERSION_FEATURE;
use weir_coordinator::group::GroupError;
use weir_private::numbers::REBALANCE_CAUSE_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::share_group_describe_response::DescribedGroup;
use weir_protocol::messages::{
    ShareGroupDescribeRequest, ShareGroupDescribeResponse, ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
};

use crate::api::call::Call;
use crate::api::consumers::groups::{
    add_rebalance_cause, admit_member, may_describe_all, send, unsupported, with_context,
};
use crate::net::Dispatch;
use crate::relay::ClientFault;
use crate::security::{Operation, Resource};

pub(in crate::api) fn heartbeat(call: Call, request: ShareGroupHeartbeatRequest) -> Dispatch {
    let topics = request.subscribed_topic_names.iter().flatten().map(|name| name.as_str());
    let admitted = check_enabled(&call)
        .map_err(unsupported)
        .and_then(|()| admit_member(&call, &request.group_id, request.member_epoch == 0, topics))
        .and_then(|()| check_zone(&call, &request));
    if let Err(error) = admitted {
        return call.ready(&refused(error));
    }
    let reply = with_context(&call, |context| call.node.groups.share_heartbeat(context, &request));
    send(call, reply.map(|outcome| outcome.unwrap_or_else(refused)))
}

/// Rejects a member that Metadata would send to stand-ins, also if it has joined before the topic was relayed. Only a
/// leader has a partition's queue.
fn check_zone(call: &Call, request: &ShareGroupHeartbeatRequest) -> Result<(), GroupError> {
    let Some(relay) = call.node.relay.get() else { return Ok(()) };
    let subscription = call.node.groups.share_subscription(request);
    let mut topics = subscription.iter().map(|name| name.as_str());
    let image = call.image();
    let Some(topic) = topics.find(|topic| call.routes(&image, topic).is_some()) else { return Ok(()) };
    relay.note_client(ClientFault::SharesWithZone(topic));
    let message = format!(
        "{topic} has replication.path=bucket, and a share consumer needs its true leaders. Use a client.id and a \
         listener without a zone."
    );
    Err(GroupError::new(ErrorCode::InvalidRequest, message))
}

fn refused(error: GroupError) -> ShareGroupHeartbeatResponse {
    let (code, message) = error.into_fields();
    ShareGroupHeartbeatResponse::default().with_error_code(code).with_error_message(message).with_assignment(None)
}

pub(in crate::api) fn describe(call: Call, request: ShareGroupDescribeRequest) -> Dispatch {
    let groups = request.group_ids.iter().map(|id| {
        describe_group(&call, &request, id).unwrap_or_else(|error| {
            let (code, message) = error.into_fields();
            DescribedGroup::default().with_group_id(id.clone()).with_error_code(code).with_error_message(message)
        })
    });
    call.ready(&ShareGroupDescribeResponse::default().with_groups(groups.collect()))
}

fn describe_group(call: &Call, request: &ShareGroupDescribeRequest, id: &str) -> Result<DescribedGroup, GroupError> {
    check_enabled(call).map_err(unsupported)?;
    call.authorise(Operation::Describe, Resource::Group(id))?;
    let mut group = call.node.groups.describe_share_group(id)?;
    let topics = group.members.iter().flat_map(|member| &member.assignment.topic_partitions);
    may_describe_all(call, topics.map(|topic| topic.topic_name.as_str())).map_err(|code| {
        GroupError::new(code, "The group has described topic(s) that the client is not authorized to describe.")
    })?;
    if request.include_authorized_operations {
        group.authorized_operations = call.authorised_operations(Resource::Group(id));
    }
    if request.unknown_tagged_fields.contains_key(&REBALANCE_CAUSE_TAG) {
        add_rebalance_cause(call, id, &mut group.unknown_tagged_fields);
    }
    Ok(group)
}

/// Checks that the cluster serves share groups. The error is the message for UNSUPPORTED_VERSION.
pub(super) fn check_enabled(call: &Call) -> Result<(), &'static str> {
    if call.image().feature_level(SHARE_VERSION_FEATURE) == 0 {
        return Err(
            "The feature share.version is off: an operator turned it off, or the upgrade has not finalized it yet.",
        );
    }
    Ok(())
}
