//! AlterShareGroupOffsets (91) and DeleteShareGroupOffsets (92). The coordinator gets the topics that the client may read.
//!
//! A link of this cluster stores whole states instead ([`SHARE_STATES_TAG`]).

use bytes::Bytes;
use weir_coordinator::group::GroupError;
use weir_coordinator::share::CopiedStates;
use weir_private::numbers::SHARE_STATES_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic;
use weir_protocol::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
};
use weir_protocol::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic;
use weir_protocol::messages::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsResponse, DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsResponse, StrBytes,
};

use super::share_groups::check_enabled;
use crate::api::call::Call;
use crate::api::consumers::groups::{send, unsupported};
use crate::api::limiting::TOO_MANY_GROUPS;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

const DENIED: ErrorCode = ErrorCode::TopicAuthorizationFailed;

pub(in crate::api) fn alter(call: Call, mut request: AlterShareGroupOffsetsRequest) -> Dispatch {
    let refused = |error: GroupError| {
        let (code, message) = error.into_fields();
        AlterShareGroupOffsetsResponse::default().with_error_code(code).with_error_message(message)
    };
    let admitted = admit(&call, Operation::Read, &request.group_id).and_then(|()| {
        call.admit_group(&request.group_id, true).map_err(|code| GroupError::new(code, TOO_MANY_GROUPS))
    });
    if let Err(error) = admitted {
        return call.ready(&refused(error));
    }
    if let Some(states) = request.unknown_tagged_fields.get(&SHARE_STATES_TAG) {
        let allowed = call.authorise(Operation::ClusterAction, Resource::Cluster);
        let reply = match allowed.and_then(|()| CopiedStates::decode(states).map_err(|_| ErrorCode::InvalidRequest)) {
            Ok(states) => call.node.groups.copy_share_states(&request.group_id, &states),
            Err(code) => return call.ready(&refused(code.into())),
        };
        let stored =
            AlterShareGroupOffsetsResponse::default().with_unknown_tagged_field(SHARE_STATES_TAG, Bytes::new());
        return send(call, reply.map(move |outcome| outcome.map_or_else(refused, |()| stored)));
    }
    let denied = request.topics.extract_if(.., |topic| !may_read(&call, &topic.topic_name));
    let denied: Vec<_> = denied.map(unaltered).collect();
    let answered = |topics| AlterShareGroupOffsetsResponse::default().with_responses([topics, denied].concat());
    let reply = call.node.groups.alter_share_offsets(&request);
    send(call, reply.map(move |outcome| outcome.map_or_else(refused, answered)))
}

fn unaltered(topic: AlterShareGroupOffsetsRequestTopic) -> AlterShareGroupOffsetsResponseTopic {
    let partitions = topic.partitions.iter().map(|partition| {
        AlterShareGroupOffsetsResponsePartition::default()
            .with_partition_index(partition.partition_index)
            .with_error_code(DENIED.code())
            .with_error_message(Some(StrBytes::from_static_str(DENIED.message())))
    });
    AlterShareGroupOffsetsResponseTopic::default()
        .with_partitions(partitions.collect())
        .with_topic_name(topic.topic_name)
}

pub(in crate::api) fn delete(call: Call, mut request: DeleteShareGroupOffsetsRequest) -> Dispatch {
    let refused = |error: GroupError| {
        let (code, message) = error.into_fields();
        DeleteShareGroupOffsetsResponse::default().with_error_code(code).with_error_message(message)
    };
    if let Err(error) = admit(&call, Operation::Delete, &request.group_id) {
        return call.ready(&refused(error));
    }
    let denied = request.topics.extract_if(.., |topic| !may_read(&call, &topic.topic_name)).map(|topic| {
        DeleteShareGroupOffsetsResponseTopic::default()
            .with_topic_name(topic.topic_name)
            .with_error_code(DENIED.code())
            .with_error_message(Some(StrBytes::from_static_str(DENIED.message())))
    });
    let denied: Vec<_> = denied.collect();
    let answered = |topics| DeleteShareGroupOffsetsResponse::default().with_responses([denied, topics].concat());
    let reply = call.node.groups.delete_share_offsets(&request);
    send(call, reply.map(move |outcome| outcome.map_or_else(refused, answered)))
}

fn admit(call: &Call, operation: Operation, group_id: &str) -> Result<(), GroupError> {
    check_enabled(call).map_err(unsupported)?;
    Ok(call.authorise(operation, Resource::Group(group_id))?)
}

fn may_read(call: &Call, topic: &str) -> bool {
    call.authorise(Operation::Read, Resource::Topic(topic)).is_ok()
}
