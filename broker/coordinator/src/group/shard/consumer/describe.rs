//! ConsumerGroupDescribe v0–v1, for one group: its epochs, and what each member has and is to get.

use weir_controller::image::MetadataImage;
use weir_protocol::messages::consumer_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions};
use weir_protocol::messages::{GroupId as WireGroupId, StrBytes, TopicName};
use weir_protocol::ordered::Ordered;

use super::target::preferred_assignor;
use crate::group::consumer::{Consumer, ConsumerMember};
use crate::group::ids::MemberId;
use crate::group::record::{Partitions, TopicIdPartition};
use crate::group::shard::GroupCoordinatorShard;

impl GroupCoordinatorShard {
    /// Describes one group; the caller adds the authorized operations.
    pub fn describe_consumer_group(&self, group_id: &WireGroupId) -> DescribedGroup {
        let response = DescribedGroup::default().with_group_id(group_id.clone());
        let group = match self.existing::<Consumer>(group_id) {
            Ok((_, group)) => group,
            Err(error) => {
                let (code, message) = error.into_fields();
                return response.with_error_code(code).with_error_message(message);
            }
        };
        let image = self.cluster.image();
        response
            .with_error_message(None)
            .with_group_state(StrBytes::from_static_str(group.state()))
            .with_group_epoch(group.epoch().epoch)
            .with_assignment_epoch(group.target_epoch().epoch)
            .with_assignor_name(StrBytes::from_static_str(preferred_assignor(group, &self.config.consumer).name()))
            .with_members(group.members().map(|(id, member)| describe_member(id, member, &image)).collect())
    }
}

fn describe_member(id: &MemberId, member: &ConsumerMember, image: &MetadataImage) -> Member {
    let told = &member.subscription;
    Member::default()
        .with_member_id(id.to_wire())
        .with_instance_id(told.instance_id.as_ref().map(|id| id.to_wire()))
        .with_rack_id(told.rack.clone())
        .with_member_epoch(member.current.epoch)
        .with_client_id(told.client_id.clone())
        .with_client_host(told.client_host.clone())
        .with_subscribed_topic_names(told.topics.iter().cloned().map(TopicName).collect())
        .with_subscribed_topic_regex(Some(told.pattern.clone().unwrap_or_default()))
        // It still reads the partitions that it is giving up.
        .with_assignment(assignment(member.current.held().into_set(), image))
        .with_target_assignment(assignment(member.targeted().into_set(), image))
        .with_member_type(i8::from(!member.is_classic()))
}

fn assignment(partitions: Partitions, image: &MetadataImage) -> Assignment {
    let topics = TopicIdPartition::by_topic(partitions).into_iter().filter_map(|(id, indexes)| {
        let name = TopicName(StrBytes::from_string(image.topic(id)?.name.to_string()));
        Some(TopicPartitions::default().with_topic_id(id).with_topic_name(name).with_partitions(indexes))
    });
    Assignment::default().with_topic_partitions(topics.collect())
}
