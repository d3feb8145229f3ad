//! ShareGroupDescribe v1, for one group: its epochs, and the partitions of each member.

use weir_controller::image::MetadataImage;
use weir_protocol::messages::share_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions};
use weir_protocol::messages::{GroupId as WireGroupId, StrBytes, TopicName};

use crate::group::epochs::EpochMember;
use crate::group::ids::MemberId;
use crate::group::record::TopicIdPartition;
use crate::group::shard::{GroupCoordinatorShard, GroupError};
use crate::group::share::{Share, assignor};

impl GroupCoordinatorShard {
    /// Describes one group; the caller adds the authorized operations.
    pub fn describe_share_group(&self, group_id: &str) -> Result<DescribedGroup, GroupError> {
        let ((id, group), image) = (self.existing::<Share>(group_id)?, self.cluster.image());
        Ok(DescribedGroup::default()
            .with_group_id(WireGroupId(id.to_wire()))
            .with_error_message(None)
            .with_group_state(StrBytes::from_static_str(group.state()))
            .with_group_epoch(group.epoch().epoch)
            .with_assignment_epoch(group.target_epoch().epoch)
            .with_assignor_name(StrBytes::from_static_str(assignor::NAME))
            .with_members(group.members().map(|(id, member)| describe_member(id, member, &image)).collect()))
    }

    /// The topics to which a member subscribes; none if the group lacks that member.
    pub(crate) fn share_subscription(&self, group_id: &str, member_id: &str) -> Result<Vec<TopicName>, GroupError> {
        let (_, group) = self.existing::<Share>(group_id)?;
        let Some((_, member)) = group.member(member_id) else { return Ok(Vec::new()) };
        Ok(member.subscription.topics.iter().cloned().map(TopicName).collect())
    }
}

fn describe_member(id: &MemberId, member: &EpochMember<Share>, image: &MetadataImage) -> Member {
    let topics = TopicIdPartition::by_topic(member.current.held()).into_iter().filter_map(|(id, indexes)| {
        let name = TopicName(StrBytes::from_string(image.topic(id)?.name.to_string()));
        Some(TopicPartitions::default().with_topic_id(id).with_topic_name(name).with_partitions(indexes))
    });
    let told = &member.subscription;
    Member::default()
        .with_member_id(id.to_wire())
        .with_rack_id(told.rack.clone())
        .with_member_epoch(member.current.epoch)
        .with_client_id(told.client_id.clone())
        .with_client_host(told.client_host.clone())
        .with_subscribed_topic_names(told.topics.iter().cloned().map(TopicName).collect())
        .with_assignment(Assignment::default().with_topic_partitions(topics.collect()))
}
