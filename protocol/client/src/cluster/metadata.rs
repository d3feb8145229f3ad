//! A client's view of a cluster: brokers, topics, leaders. Pure; [`crate::Client`] fills and refreshes it.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};
use weir_protocol::messages::MetadataResponse;
use weir_protocol::messages::metadata_response::{MetadataResponsePartition, MetadataResponseTopic};
use weir_protocol::ordered::Ordered;

use crate::Address;
use std::collections::BTreeMap;
use std::sync::Arc;

/// A snapshot of a cluster's metadata.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Metadata {
    /// The cluster's id.
    pub cluster_id: Option<String>,
    /// The broker that takes admin requests; with KRaft any broker forwards them.
    pub controller: Option<BrokerId>,
    /// The live brokers.
    pub brokers: BTreeMap<BrokerId, BrokerMetadata>,
    /// The topics that were asked for and exist.
    pub topics: BTreeMap<Arc<str>, TopicMetadata>,
}

/// A broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerMetadata {
    /// `node.id`.
    pub id: BrokerId,
    /// Its advertised address.
    pub address: Address,
    /// `broker.rack`.
    pub rack: Option<String>,
}

/// A topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicMetadata {
    /// The error that hides the rest of its metadata, or [`ErrorCode::None`].
    pub error: ErrorCode,
    /// Its id, if the broker reports one.
    pub id: Option<TopicId>,
    /// Whether it is one of Kafka's internal topics, such as `__consumer_offsets`.
    pub is_internal: bool,
    /// Its partitions by index.
    pub partitions: BTreeMap<PartitionIndex, PartitionMetadata>,
}

/// A partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionMetadata {
    /// Why it is unavailable, or [`ErrorCode::None`].
    pub error: ErrorCode,
    /// Its leader, if it has one in service.
    pub leader: Option<BrokerId>,
    /// The leader's epoch, or -1.
    pub leader_epoch: LeaderEpoch,
    /// Brokers with a replica, the preferred leader first.
    pub replicas: Vec<BrokerId>,
    /// Replicas in sync.
    pub isr: Vec<BrokerId>,
    /// Replicas that are offline.
    pub offline_replicas: Vec<BrokerId>,
}

impl Metadata {
    /// These metadata after an answer. With `all_topics` it lists every topic, so topics that it lacks are dropped.
    pub(crate) fn merged(&self, response: &MetadataResponse, all_topics: bool) -> Self {
        let cluster_id = response.cluster_id.as_ref().map(|id| id.to_string());
        let controller = Some(BrokerId(response.controller_id.0)).filter(|&id| id != BrokerId::NONE);
        let brokers = response
            .brokers
            .iter()
            .filter_map(|broker| {
                let id = BrokerId(broker.node_id.0);
                let address = Address::new(broker.host.to_string(), u16::try_from(broker.port).ok()?);
                let rack = broker.rack.as_ref().map(|rack| rack.to_string());
                Some((id, BrokerMetadata { id, address, rack }))
            })
            .into_map();
        let answered = response.topics.iter().filter_map(|it| Some((it.name.as_ref()?.as_str(), topic_metadata(it))));
        let topics = if all_topics {
            answered.filter_map(|(name, topic)| Some((Arc::from(name), topic?))).collect()
        } else {
            let mut topics = self.topics.clone();
            for (name, topic) in answered {
                match topic {
                    Some(topic) => topics.insert(Arc::from(name), topic),
                    None => topics.remove(name),
                };
            }
            topics
        };
        Self { cluster_id, controller, brokers, topics }
    }

    /// A topic's partition.
    pub fn partition(&self, topic: &str, partition: PartitionIndex) -> Option<&PartitionMetadata> {
        self.topics.get(topic)?.partitions.get(&partition)
    }
}

/// `None` if the topic does not exist.
fn topic_metadata(topic: &MetadataResponseTopic) -> Option<TopicMetadata> {
    let error = ErrorCode::from_code(topic.error_code);
    (error != ErrorCode::UnknownTopicOrPartition).then(|| TopicMetadata {
        error,
        id: Some(topic.topic_id).filter(|id| !id.is_nil()),
        is_internal: topic.is_internal,
        partitions: topic
            .partitions
            .iter()
            .map(|it| (PartitionIndex(it.partition_index), partition_metadata(it)))
            .collect(),
    })
}

fn partition_metadata(partition: &MetadataResponsePartition) -> PartitionMetadata {
    let ids = |ids: &[weir_protocol::messages::BrokerId]| ids.iter().map(|id| BrokerId(id.0)).collect();
    PartitionMetadata {
        error: ErrorCode::from_code(partition.error_code),
        leader: Some(BrokerId(partition.leader_id.0)).filter(|&id| id != BrokerId::NONE),
        leader_epoch: LeaderEpoch(partition.leader_epoch),
        replicas: ids(&partition.replica_nodes),
        isr: ids(&partition.isr_nodes),
        offline_replicas: ids(&partition.offline_replicas),
    }
}
