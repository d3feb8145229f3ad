//! StreamsGroupHeartbeat (88), StreamsGroupDescribe (89) and StreamsGroupTopologyDescriptionUpdate (93): KIP-1071, KIP-1331.
//!
//! All are refused with UNSUPPORTED_VERSION until `streams.version` is finalized, which happens after every node can read the
//! records of such groups.

mod internal_topics;

use weir_controller::image::STREAMS_VERSION_FEATURE;
use weir_coordinator::Reply;
use weir_coordinator::group::{GroupError, StreamsAnswer, named_topics};
use weir_private::numbers::REBALANCE_CAUSE_TAG;
use weir_protocol::messages::streams_group_describe_response::DescribedGroup;
use weir_protocol::messages::{
    StreamsGroupDescribeRequest, StreamsGroupDescribeResponse, StreamsGroupHeartbeatRequest,
    StreamsGroupHeartbeatResponse, StreamsGroupTopologyDescriptionUpdateRequest,
    StreamsGroupTopologyDescriptionUpdateResponse,
};

use super::groups::{add_rebalance_cause, admit_member, may_describe_all, send, unsupported, with_context};
use crate::api::call::Call;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

pub(in crate::api) fn heartbeat(call: Call, request: StreamsGroupHeartbeatRequest) -> Dispatch {
    let subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    let topics = subtopologies.flat_map(named_topics).map(|name| name.as_str());
    let admitted =
        check_enabled(&call).and_then(|()| admit_member(&call, &request.group_id, request.member_epoch == 0, topics));
    if let Err(error) = admitted {
        return call.ready(&refused(error));
    }
    match with_context(&call, |context| call.node.groups.streams_heartbeat(context, &request)) {
        Reply::Ready(Ok(answer)) if answer.missing_topics.is_empty() => call.ready(&answer.response),
        reply => call.later(async move |call| match reply.await {
            Ok(StreamsAnswer { response, missing_topics }) => {
                internal_topics::create(&call, &missing_topics, response).await
            }
            Err(error) => refused(error),
        }),
    }
}

fn refused(error: GroupError) -> StreamsGroupHeartbeatResponse {
    let (code, message) = error.into_fields();
    StreamsGroupHeartbeatResponse::default().with_error_code(code).with_error_message(message)
}

pub(in crate::api) fn describe(call: Call, request: StreamsGroupDescribeRequest) -> Dispatch {
    let groups = request.group_ids.iter().map(|id| {
        describe_group(&call, &request, id).unwrap_or_else(|error| {
            let (code, message) = error.into_fields();
            DescribedGroup::default().with_group_id(id.clone()).with_error_code(code).with_error_message(message)
        })
    });
    call.ready(&StreamsGroupDescribeResponse::default().with_groups(groups.collect()))
}

fn describe_group(call: &Call, request: &StreamsGroupDescribeRequest, id: &str) -> Result<DescribedGroup, GroupError> {
    check_enabled(call)?;
    call.authorise(Operation::Describe, Resource::Group(id))?;
    let mut group = call.node.groups.describe_streams_group(id, request.include_topology_description)?;
    let topics = group.topology.iter().flat_map(|topology| topology.subtopologies.iter().flatten()).flat_map(|it| {
        let internal = it.repartition_source_topics.iter().chain(&it.state_changelog_topics).map(|topic| &topic.name);
        it.source_topics.iter().chain(&it.repartition_sink_topics).chain(internal)
    });
    may_describe_all(call, topics.map(|name| name.as_str())).map_err(|code| {
        GroupError::new(code, "The described group uses topics that the client is not authorized to describe.")
    })?;
    if request.include_authorized_operations {
        group.authorized_operations = call.authorised_operations(Resource::Group(id));
    }
    if request.unknown_tagged_fields.contains_key(&REBALANCE_CAUSE_TAG) {
        add_rebalance_cause(call, id, &mut group.unknown_tagged_fields);
    }
    Ok(group)
}

pub(in crate::api) fn update_description(
    call: Call,
    request: StreamsGroupTopologyDescriptionUpdateRequest,
) -> Dispatch {
    let admitted =
        check_enabled(&call).and_then(|()| Ok(call.authorise(Operation::Read, Resource::Group(&request.group_id))?));
    let reply =
        admitted.map_or_else(|error| Reply::Ready(Err(error)), |()| call.node.groups.update_description(&request));
    let respond = |outcome: Result<(), GroupError>| {
        let (code, message) = outcome.err().map(GroupError::into_fields).unwrap_or_default();
        StreamsGroupTopologyDescriptionUpdateResponse::default().with_error_code(code).with_error_message(message)
    };
    send(call, reply.map(respond))
}

fn check_enabled(call: &Call) -> Result<(), GroupError> {
    if !call.node.groups.offers_streams_protocol() {
        Err(unsupported(
            "The broker's group.coordinator.rebalance.protocols does not name streams. Use group.protocol=classic.",
        ))
    } else if call.image().feature_level(STREAMS_VERSION_FEATURE) == 0 {
        Err(unsupported(
            "The feature streams.version is off: an operator turned it off, or the upgrade has not finalized it yet. \
             Use group.protocol=classic.",
        ))
    } else {
        Ok(())
    }
}
