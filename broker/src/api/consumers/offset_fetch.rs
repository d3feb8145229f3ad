//! OffsetFetch (9): the committed offsets of groups. The coordinator knows topics by name. From v10 on clients use ids
//! (KIP-848), which are translated here.
//!
//! librdkafka never repeats an OffsetFetch after NOT_COORDINATOR, so its consumer would never start to read (its issue
//! 5586). A stall of two seconds causes that error here, because coordinators fail over sooner than Kafka's. So its
//! connection is closed instead, after which it looks for the coordinator and repeats the request.

mod one_group;

use weir_controller::image::MetadataImage;
use weir_coordinator::Reply;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicId;
use weir_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use weir_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};
use weir_protocol::messages::{OffsetFetchRequest, OffsetFetchResponse};

use super::groups::with_context;
use crate::api::call::Call;
use crate::api::connection_state::ClientSoftware;
use crate::api::wire::{text, topic_name};
use crate::net::{Dispatch, Response};
use crate::security::{Operation, Resource};

/// First version with several groups in one request (KIP-709).
const FIRST_WITH_GROUPS: i16 = 8;
/// First version in which topics have ids and no names.
const FIRST_WITH_TOPIC_IDS: i16 = 10;

pub(in crate::api) fn handle(call: Call, mut request: OffsetFetchRequest) -> Dispatch {
    if call.version() < FIRST_WITH_GROUPS {
        return one_group::handle(call, request);
    }
    let by_id = call.version() >= FIRST_WITH_TOPIC_IDS;
    let image = call.image();
    let may_describe =
        |group: &OffsetFetchRequestGroup| call.authorise(Operation::Describe, Resource::Group(&group.group_id)).is_ok();
    let denied: Vec<_> = request.groups.extract_if(.., |group| !may_describe(group)).collect();
    let refused: Vec<_> = request.groups.iter_mut().map(|group| take_refused(&call, &image, by_id, group)).collect();
    let reply = with_context(&call, |context| call.node.groups.offset_fetch(context, request));
    send_or_close(call, reply, move |call, mut response| {
        // The coordinator answers the groups in the order of the request.
        for (group, refused) in response.groups.iter_mut().zip(refused) {
            if group.error_code == ErrorCode::None.code() {
                group.topics.retain(|topic| call.may(Operation::Describe, Resource::Topic(&topic.name)));
                if by_id {
                    name_ids(&image, group);
                }
                group.topics.extend(refused);
            }
        }
        let code = ErrorCode::GroupAuthorizationFailed.code();
        let refuse = |group: OffsetFetchRequestGroup| {
            OffsetFetchResponseGroup::default().with_group_id(group.group_id).with_error_code(code)
        };
        response.groups.extend(denied.into_iter().map(refuse));
        response
    })
}

/// Sends the coordinator's reply after `finish`, or closes the connection of a client that would give up at it.
fn send_or_close(
    call: Call,
    reply: Reply<OffsetFetchResponse>,
    finish: impl FnOnce(&Call, OffsetFetchResponse) -> OffsetFetchResponse + 'static,
) -> Dispatch {
    let respond = move |response: OffsetFetchResponse| {
        let code = response.groups.first().map_or(response.error_code, |group| group.error_code);
        let is_librdkafka = call.connection.state.client_software.get().is_some_and(ClientSoftware::is_librdkafka);
        if code == ErrorCode::NotCoordinator.code() && is_librdkafka {
            return Response::close();
        }
        call.reply(&finish(&call, response))
    };
    match reply {
        Reply::Ready(response) => Dispatch::Ready(respond(response)),
        Reply::Later(pending) => Dispatch::Waiting(Box::pin(async move { respond(pending.await) })),
    }
}

/// Whether the client may see offsets in this topic. A fetch of all topics leaves out the others.
fn may_describe_topic(call: &Call, topic: &str) -> bool {
    call.authorise(Operation::Describe, Resource::Topic(topic)).is_ok()
}

/// Removes the topics from `group` that do not exist or that the client may not describe, and returns their refusal.
/// Fills in the names of the others.
fn take_refused(
    call: &Call,
    image: &MetadataImage,
    by_id: bool,
    group: &mut OffsetFetchRequestGroup,
) -> Vec<OffsetFetchResponseTopics> {
    let mut refused = Vec::new();
    group.topics.iter_mut().for_each(|topics| {
        topics.retain_mut(|topic| {
            let found = find(call, image, by_id, topic);
            refused.extend(found.err().map(|code| refusal(topic, code)));
            found.is_ok()
        });
    });
    refused
}

fn find(
    call: &Call,
    image: &MetadataImage,
    by_id: bool,
    topic: &mut OffsetFetchRequestTopics,
) -> Result<(), ErrorCode> {
    if by_id {
        let found = image.topic(TopicId::from(topic.topic_id)).ok_or(ErrorCode::UnknownTopicId)?;
        topic.name = topic_name(&found.name);
    }
    call.authorise(Operation::Describe, Resource::Topic(&topic.name))
}

fn refusal(topic: &OffsetFetchRequestTopics, code: ErrorCode) -> OffsetFetchResponseTopics {
    let refuse = |index: &i32| {
        OffsetFetchResponsePartitions::default()
            .with_partition_index(*index)
            .with_committed_offset(-1)
            .with_metadata(Some(text("")))
            .with_error_code(code.code())
    };
    OffsetFetchResponseTopics::default()
        .with_name(topic.name.clone())
        .with_topic_id(topic.topic_id)
        .with_partitions(topic.partition_indexes.iter().map(refuse).collect())
}

/// Fills in the ids of topics that a fetch of all topics found by name. A deleted topic has no id and is left out.
fn name_ids(image: &MetadataImage, group: &mut OffsetFetchResponseGroup) {
    group.topics.retain_mut(|topic| {
        if topic.topic_id.is_nil() {
            topic.topic_id = image.topic_id(&topic.name).unwrap_or_default();
        }
        !topic.topic_id.is_nil()
    });
}
