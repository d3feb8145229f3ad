//! The steps of a draft that only consumer groups have: they turn on patterns, and on the names of topics.

use uuid::Uuid;
use weir_protocol::messages::StrBytes;

use super::Draft;
use crate::group::consumer::ConsumerMember;
use crate::group::epochs::reconcile::Reconciliation;
use crate::group::record::{ConsumerRecord, CurrentAssignment, NamedPartitions, Partitions, TopicIdPartition};

impl Draft {
    /// Writes the tombstones of the patterns that no member subscribes to any more.
    pub(super) fn remove_unused_patterns(&mut self) {
        let unused = self.group.resolved_patterns().filter(|pattern| !self.group.has_pattern(pattern));
        for pattern in unused.cloned().collect::<Vec<_>>() {
            self.write(ConsumerRecord::Own((pattern, None)));
        }
    }

    /// The member's next assignment; `None` if it keeps its present one.
    pub(super) fn reconcile(
        &self,
        member: &ConsumerMember,
        owned: Option<&Partitions>,
        has_resubscribed: bool,
    ) -> Option<CurrentAssignment> {
        let subscribes = |partition: &TopicIdPartition| self.subscribes(member, partition.topic);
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
