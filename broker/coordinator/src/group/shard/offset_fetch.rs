//! OffsetFetch v1–v10, for one group: returns its committed offsets.
//!
//! Reads the replayed state, which the log may still lose: the shell sends the answer once everything appended so far
//! is replicated. A partition whose offset an open transaction may still change is unstable, and is refused to clients
//! that ask for stable offsets.
//!
//! Only the shard that is active when a topic is deleted removes its offsets, and there may be none. So each offset is
//! compared with the topic that has the name now.

use std::cell::LazyCell;

use weir_controller::image::MetadataImage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::StrBytes;
use weir_protocol::messages::TopicName;
use weir_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use weir_protocol::messages::offset_fetch_response::{
    OffsetFetchResponseGroup, OffsetFetchResponsePartitions, OffsetFetchResponseTopics,
};

use super::deleted_topics::hidden_name;
use super::epochs::offsets::check_fetch;
use super::{Group, GroupCoordinatorShard};
use crate::group::state::OffsetAndMetadata;

/// The offset in the answer for a partition without a committed one.
const NO_OFFSET: i64 = -1;

impl GroupCoordinatorShard {
    /// Handles one group of an OffsetFetch; `topics: None` asks for all. An unknown group has no offsets, and is no
    /// error.
    pub fn fetch_offsets(&self, request: &OffsetFetchRequestGroup, require_stable: bool) -> OffsetFetchResponseGroup {
        let response = OffsetFetchResponseGroup::default().with_group_id(request.group_id.clone());
        let checked = match self.durable.group(&request.group_id) {
            Some(Group::Consumer(group)) => check_fetch(group, request),
            Some(Group::Streams(group)) => check_fetch(group, request),
            _ => Ok(()),
        };
        if let Err(code) = checked {
            return response.with_error_code(code.code());
        }
        let image = self.cluster.image();
        let topics = match &request.topics {
            Some(topics) => {
                topics.iter().map(|topic| self.fetch_topic(&image, request, topic, require_stable)).collect()
            }
            None => self.fetch_all(&image, &request.group_id.0, require_stable),
        };
        response.with_topics(topics)
    }

    fn fetch_topic(
        &self,
        image: &MetadataImage,
        request: &OffsetFetchRequestGroup,
        topic: &OffsetFetchRequestTopics,
        require_stable: bool,
    ) -> OffsetFetchResponseTopics {
        let group_id = request.group_id.as_str();
        let exists = self.durable.group(group_id).is_some();
        let last_assigned = LazyCell::new(|| self.last_assigned(image, group_id).get(topic.name.as_bytes()).copied());
        let begins_at_0 = |partition| {
            image
                .topic_by_name(&topic.name)
                .is_some_and(|topic| self.begins_at_0(group_id, topic, partition, || *last_assigned))
        };
        let partitions = topic.partition_indexes.iter().map(|partition| {
            if require_stable && self.durable.pending().holds(group_id, &topic.name, *partition) {
                return unstable(*partition);
            }
            let offset = self.durable.offsets().get(group_id, &topic.name, *partition);
            let offset = offset.filter(|offset| exists && !has_outlived_its_topic(image, &topic.name, offset));
            // The topic may be back a moment before its offsets are.
            let hidden =
                || self.durable.offsets().get(group_id, &hidden_name(image.topic_id(&topic.name)?), *partition);
            let offset = offset.or_else(hidden);
            match offset.filter(|offset| !offset.is_of_another_topic(topic.topic_id)) {
                None if begins_at_0(*partition) => answer(*partition, None).with_committed_offset(0),
                offset => answer(*partition, offset),
            }
        });
        OffsetFetchResponseTopics::default()
            .with_name(topic.name.clone())
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions.collect())
    }

    fn fetch_all(&self, image: &MetadataImage, group_id: &str, require_stable: bool) -> Vec<OffsetFetchResponseTopics> {
        if self.durable.group(group_id).is_none() {
            return Vec::new();
        }
        let topics = self.durable.offsets().of_group(group_id).into_iter().flatten();
        let answer_topic = |(topic, offsets): (&StrBytes, &std::collections::BTreeMap<i32, OffsetAndMetadata>)| {
            let offsets = offsets.iter().filter(|(_, offset)| !has_outlived_its_topic(image, topic, offset));
            let partitions = offsets.map(|(partition, offset)| {
                if require_stable && self.durable.pending().holds(group_id, topic, *partition) {
                    unstable(*partition)
                } else {
                    answer(*partition, Some(offset))
                }
            });
            OffsetFetchResponseTopics::default()
                .with_name(TopicName(topic.clone()))
                .with_partitions(partitions.collect())
        };
        topics.map(answer_topic).filter(|topic| !topic.partitions.is_empty()).collect()
    }
}

/// Whether the topic for which the offset was committed is deleted. A coordinator's metadata are never older than a commit
/// that it has loaded: they name it as the leader. An offset without a topic id cannot tell.
fn has_outlived_its_topic(image: &MetadataImage, name: &str, offset: &OffsetAndMetadata) -> bool {
    let id = offset.value.topic_id;
    !id.is_nil() && image.applied().is_some() && image.topic_id(name) != Some(id)
}

fn answer(partition: i32, offset: Option<&OffsetAndMetadata>) -> OffsetFetchResponsePartitions {
    let response = OffsetFetchResponsePartitions::default().with_partition_index(partition);
    match offset {
        Some(offset) => response
            .with_committed_offset(offset.value.offset)
            .with_committed_leader_epoch(offset.value.leader_epoch)
            .with_metadata(Some(offset.value.metadata.clone())),
        None => response
            .with_committed_offset(NO_OFFSET)
            .with_committed_leader_epoch(-1)
            .with_metadata(Some(StrBytes::new())),
    }
}

fn unstable(partition: i32) -> OffsetFetchResponsePartitions {
    answer(partition, None).with_error_code(ErrorCode::UnstableOffsetCommit.code())
}
