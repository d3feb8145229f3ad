//! The records of one operation on a consumer group, and the group as it will be after their replay.
//!
//! The steps of an operation build on each other: a member joins, so the epoch grows, so the targets change. Each step
//! reads what the earlier ones wrote, from a copy of the group that the same replay keeps current. The shard's own group
//! stays as it is, so a draft can be dropped at any point. The copy is made at the first write.

use std::sync::Arc;

use uuid::Uuid;
use weir_controller::image::MetadataImage;
use weir_protocol::messages::StrBytes;

use super::Watch;
use crate::clock::Now;
use crate::group::config::GroupConfig;
use crate::group::consumer::reconcile::Reconciliation;
use crate::group::consumer::{ConsumerGroup, ConsumerMember};
use crate::group::ids::{GroupId, MemberId};
use crate::group::record::{
    ConsumerRecord, CoordinatorRecord, CurrentAssignment, NamedPartitions, Partitions, TopicIdPartition,
};

/// An operation under way: its records, the group after them, and the time and metadata by which it decides.
pub(super) struct Draft {
    pub(super) id: GroupId,
    pub(super) group: Arc<ConsumerGroup>,
    pub(super) records: Vec<CoordinatorRecord>,
    pub(super) now: Now,
    pub(super) image: Arc<MetadataImage>,
    /// Whether `image` is newer than the one with which the group's topics were last compared.
    pub(super) has_new_metadata: bool,
    pub(super) watch: Watch,
    pub(super) config: Arc<GroupConfig>,
}

impl Draft {
    pub(super) fn write(&mut self, record: ConsumerRecord) {
        Arc::make_mut(&mut self.group).replay(record.clone());
        self.write_last(record);
    }

    /// Writes a record that no later step reads. That spares the copy of the group in most heartbeats of a rebalance.
    pub(super) fn write_last(&mut self, record: ConsumerRecord) {
        self.records.push(CoordinatorRecord::Consumer { group: self.id.clone(), record: Box::new(record) });
    }

    /// A member; one without subscription and partitions if it is about to join.
    pub(super) fn member(&self, member_id: &str) -> Arc<ConsumerMember> {
        self.group.member(member_id).map(|(_, member)| Arc::clone(member)).unwrap_or_default()
    }

    /// Writes all records of a member.
    pub(super) fn add_member(&mut self, id: &MemberId, member: ConsumerMember) {
        self.write(ConsumerRecord::Subscription(id.clone(), Some(member.subscription)));
        self.write(ConsumerRecord::Target(id.clone(), Some(member.target.unwrap_or_default())));
        self.write(ConsumerRecord::Current(id.clone(), Some(member.current)));
    }

    /// Writes the tombstones of a member, in the order that Kafka demands of a log.
    pub(super) fn remove_member(&mut self, id: &MemberId) {
        self.write(ConsumerRecord::Current(id.clone(), None));
        self.write(ConsumerRecord::Target(id.clone(), None));
        self.write(ConsumerRecord::Subscription(id.clone(), None));
    }

    /// Writes the tombstones of the patterns that no member subscribes to any more.
    pub(super) fn remove_unused_patterns(&mut self) {
        let unused = self.group.resolved_patterns().filter(|pattern| !self.group.has_pattern(pattern));
        for pattern in unused.cloned().collect::<Vec<_>>() {
            self.write(ConsumerRecord::Pattern(pattern, None));
        }
    }

    /// The member's next assignment; `None` if it keeps its present one.
    pub(super) fn reconcile(
        &self,
        member: &ConsumerMember,
        owned: Option<&Partitions>,
        has_resubscribed: bool,
    ) -> Option<CurrentAssignment> {
        let subscribes = |topic_id| self.subscribes(member, topic_id);
        Reconciliation { group: &self.group, member, owned, has_resubscribed, subscribes: &subscribes }.next()
    }

    /// Whether the topic exists, and the member subscribes to it.
    pub(super) fn subscribes(&self, member: &ConsumerMember, topic_id: Uuid) -> bool {
        self.image.topic(topic_id).is_some_and(|topic| self.group.subscribes(member, &topic.name))
    }

    /// The partitions that a classic member names, by topic id. Unknown topics are left out.
    pub(super) fn by_id(&self, named: &NamedPartitions) -> Partitions {
        let known = named.iter().filter_map(|(name, indexes)| Some((self.image.topic_id(name)?, indexes)));
        known.flat_map(|(topic, indexes)| indexes.iter().map(move |&index| TopicIdPartition { topic, index })).collect()
    }

    /// Sorted partitions as a classic member needs them. Unknown topics are left out.
    pub(super) fn by_name(&self, partitions: impl IntoIterator<Item = TopicIdPartition>) -> NamedPartitions {
        let name = |id| self.image.topic(id).map(|topic| StrBytes::from_string(topic.name.to_string()));
        let topics = TopicIdPartition::by_topic(partitions).into_iter();
        topics.filter_map(|(id, indexes)| Some((name(id)?, indexes))).collect()
    }
}

/// The tombstones that remove a whole group, in the order that Kafka demands of a log.
pub(in crate::group::shard) fn tombstones(id: &GroupId, group: &ConsumerGroup) -> Vec<CoordinatorRecord> {
    let members = || group.members().map(|(id, _)| id.clone());
    let records = (members().map(|id| ConsumerRecord::Current(id, None)))
        .chain(members().map(|id| ConsumerRecord::Target(id, None)))
        .chain([ConsumerRecord::TargetEpoch(None)])
        .chain(members().map(|id| ConsumerRecord::Subscription(id, None)))
        .chain(group.resolved_patterns().map(|pattern| ConsumerRecord::Pattern(pattern.clone(), None)))
        .chain([ConsumerRecord::GroupEpoch(None)]);
    records.map(|record| CoordinatorRecord::Consumer { group: id.clone(), record: Box::new(record) }).collect()
}
