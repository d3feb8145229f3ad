//! The replicas that moves are adding. Metadata lists them among the others, so a partition seems to have a higher factor.

use std::collections::BTreeMap;

use weir_client::{Admin, PartitionMetadata, TopicMetadata};
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

/// The brokers that are copying each partition.
#[derive(Debug, Default)]
pub struct Copies(BTreeMap<TopicPartition, Vec<BrokerId>>);

impl Copies {
    /// Lists the moves, if one of these topics has a replica out of sync. Empty if the cluster does not tell this user.
    pub async fn of(admin: &Admin, topics: &[&TopicMetadata]) -> Self {
        if topics.iter().flat_map(|topic| topic.partitions.values()).all(|it| it.isr.len() == it.replicas.len()) {
            return Self::default();
        }
        let moves = admin.list_reassignments().await.unwrap_or_default();
        Self(moves.into_iter().map(|it| (it.partition, it.adding)).into_map())
    }

    /// The replicas of a partition without the copies.
    pub fn originals(&self, name: &TopicPartition, partition: &PartitionMetadata) -> Vec<BrokerId> {
        let is_copy = |id: &BrokerId| self.0.get(name).is_some_and(|adding| adding.contains(id));
        partition.replicas.iter().copied().filter(|id| !is_copy(id)).collect()
    }

    /// The most such replicas that a partition of the topic has.
    pub fn replication_factor(&self, name: &str, topic: &TopicMetadata) -> usize {
        let originals =
            topic.partitions.iter().map(|(index, it)| self.originals(&TopicPartition::new(name, *index), it));
        originals.map(|replicas| replicas.len()).max().unwrap_or(0)
    }
}
