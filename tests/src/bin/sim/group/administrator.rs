//! An administrator's client, which belongs to no group: it commits offsets for the group without members, fetches
//! offsets, and deletes what it may.

use rand::RngExt;
use rand::rngs::SmallRng;
use weir_protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use weir_protocol::messages::{DeleteGroupsRequest, OffsetDeleteRequest, TopicName};

use super::wire::{self, GroupRequest, group_id, text};
use super::{LONER, MODERN, SIMPLE, STREAMS, TOPIC, TOPIC_PARTITIONS, WORKERS};

/// A random request, for a random group.
pub(crate) fn request(random: &mut SmallRng, next_offset: &mut i64) -> GroupRequest {
    let group = [WORKERS, LONER, MODERN, STREAMS, SIMPLE][random.random_range(0..5)];
    let partition = random.random_range(0..TOPIC_PARTITIONS);
    match random.random_range(0..20) {
        0..7 => GroupRequest::Commit(wire::commit(SIMPLE, &[partition], next_offset)),
        7..17 => GroupRequest::Fetch(wire::fetch(group)),
        17 => {
            let topic = OffsetDeleteRequestTopic::default().with_name(TopicName(text(TOPIC)));
            let partition = OffsetDeleteRequestPartition::default().with_partition_index(partition);
            let topics = vec![topic.with_partitions(vec![partition])];
            let request = OffsetDeleteRequest::default().with_group_id(group_id(group));
            GroupRequest::DeleteOffsets(request.with_topics(topics))
        }
        _ => GroupRequest::DeleteGroups(DeleteGroupsRequest::default().with_groups_names(vec![group_id(group)])),
    }
}
