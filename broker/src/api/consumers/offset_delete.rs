//! OffsetDelete (47): refuses topics that the client may not read, and topics and partitions that do not exist. Passes
//! the others to the group coordinator, which is always asked, because an error about the group takes precedence.

use std::iter::repeat;

use weir_controller::image::MetadataImage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::offset_delete_request::OffsetDeleteRequestTopic;
use weir_protocol::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use weir_protocol::messages::{OffsetDeleteRequest, OffsetDeleteResponse};

use super::former_offsets::{Done, FormerOffsets};
use crate::api::call::Call;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

pub(in crate::api) fn handle(call: Call, mut request: OffsetDeleteRequest) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Delete, Resource::Group(&request.group_id)) {
        return call.ready(&OffsetDeleteResponse::default().with_error_code(code.code()));
    }
    let image = call.image();
    let refused: Vec<_> = request.topics.iter_mut().filter_map(|topic| take_refused(&call, &image, topic)).collect();
    request.topics.retain(|topic| !topic.partitions.is_empty());
    let is_named = |topic: &str, _, _| request.topics.iter().any(|it| it.name.as_str() == topic);
    let former = FormerOffsets::read(&call, [request.group_id.as_str()], false, is_named);
    let reply = call.node.groups.offset_delete(&request).map(move |mut response: OffsetDeleteResponse| {
        if response.error_code == ErrorCode::None.code() {
            for refused in refused {
                match response.topics.iter_mut().find(|topic| topic.name == refused.name) {
                    Some(topic) => topic.partitions.extend(refused.partitions),
                    None => response.topics.push(refused),
                }
            }
        }
        response
    });
    former.send(call, reply, done)
}

fn done(response: &OffsetDeleteResponse) -> Done<'_> {
    let partitions = response.topics.iter().flat_map(|it| repeat(it.name.as_str()).zip(&it.partitions));
    let succeeded = partitions.filter(|(_, it)| it.error_code == 0);
    Done::Partitions(succeeded.map(|(topic, it)| (topic, it.partition_index)).collect())
}

/// Removes the partitions that may not be read or do not exist from `topic`, and returns their refusal.
fn take_refused(
    call: &Call,
    image: &MetadataImage,
    topic: &mut OffsetDeleteRequestTopic,
) -> Option<OffsetDeleteResponseTopic> {
    let name = &topic.name;
    let denied = call.authorise(Operation::Read, Resource::Topic(name)).err();
    let is_refused = |index| denied.is_some() || image.partition_by_name(name, PartitionIndex(index)).is_none();
    let refused: Vec<_> = topic.partitions.extract_if(.., |partition| is_refused(partition.partition_index)).collect();
    let code = denied.unwrap_or(ErrorCode::UnknownTopicOrPartition).code();
    let refuse = |index| OffsetDeleteResponsePartition::default().with_partition_index(index).with_error_code(code);
    let partitions: Vec<_> = refused.iter().map(|partition| refuse(partition.partition_index)).collect();
    let answer = OffsetDeleteResponseTopic::default().with_name(topic.name.clone());
    (!partitions.is_empty()).then(|| answer.with_partitions(partitions))
}
