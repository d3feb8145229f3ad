//! Moves of replicas (KIP-455) and elections of leaders (KIP-460).

use futures_util::future::BoxFuture;
use weir_private::numbers::PLANNED_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use weir_protocol::messages::elect_leaders_request::TopicPartitions;
use weir_protocol::messages::{
    AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, ApiKey, BrokerId as WireBrokerId,
    ElectLeadersRequest, ElectLeadersResponse, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
};

use crate::admin::retry_code;
use crate::cluster::topic_name;
use crate::{Admin, ClientError, ItemResults};
use std::collections::BTreeMap;

/// A move of a partition's replicas that is under way.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reassignment {
    /// The partition.
    pub partition: TopicPartition,
    /// The brokers that have a replica or get one.
    pub replicas: Vec<BrokerId>,
    /// The brokers that get a new replica.
    pub adding: Vec<BrokerId>,
    /// The brokers that lose their replica when the move ends.
    pub removing: Vec<BrokerId>,
}

/// The replicas that an election may choose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Election {
    /// The first of the replicas, if it is in sync.
    Preferred,
    /// Any live replica, if no replica in sync is alive: records can be lost.
    Unclean,
}

impl Admin {
    /// AlterPartitionReassignments: gives each partition these replicas; `None` cancels its move. If the answer to a
    /// cancellation is lost, its repetition may fail because there is no move: nothing tells whether that was cancelled or
    /// has ended.
    pub fn move_partitions<'a>(
        &'a self,
        moves: &'a [(TopicPartition, Option<Vec<BrokerId>>)],
    ) -> BoxFuture<'a, Result<ItemResults<TopicPartition, ()>, ClientError>> {
        self.reassign(moves, false)
    }

    /// The same. Weir's balancer may later move the partitions again only if a planner has chosen the replicas.
    pub fn reassign<'a>(
        &'a self,
        moves: &'a [(TopicPartition, Option<Vec<BrokerId>>)],
        is_planned: bool,
    ) -> BoxFuture<'a, Result<ItemResults<TopicPartition, ()>, ClientError>> {
        Box::pin(async move {
            let mut topics: BTreeMap<&str, Vec<ReassignablePartition>> = BTreeMap::new();
            for (partition, replicas) in moves {
                let replicas = replicas.as_ref().map(|ids| ids.iter().map(|id| WireBrokerId(id.get())).collect());
                let asked = ReassignablePartition::default()
                    .with_partition_index(partition.partition.get())
                    .with_replicas(replicas);
                topics.entry(&partition.topic).or_default().push(asked);
            }
            let topics = topics.into_iter().map(|(name, partitions)| {
                ReassignableTopic::default().with_name(topic_name(name)).with_partitions(partitions)
            });
            let mut request = AlterPartitionReassignmentsRequest::default()
                .with_timeout_ms(self.timeout_ms())
                .with_topics(topics.collect());
            request.unknown_tagged_fields.extend(is_planned.then(|| (PLANNED_TAG, Default::default())));
            let code = |response: &AlterPartitionReassignmentsResponse| retry_code([response.error_code]);
            let response = self.client().ask_controller(&request, code).await?;
            let api = ApiKey::AlterPartitionReassignments;
            self.check_code(api, "the moves", response.error_code, response.error_message.as_ref())?;
            let mut results = Vec::new();
            for topic in response.responses {
                for answer in topic.partitions {
                    let partition = TopicPartition::new(&**topic.name, PartitionIndex(answer.partition_index));
                    let subject = partition.to_string();
                    let done = self.check_code(api, &subject, answer.error_code, answer.error_message.as_ref());
                    results.push((partition, done));
                }
            }
            Ok(results)
        })
    }

    /// ListPartitionReassignments: every move that is under way.
    pub fn list_reassignments(&self) -> BoxFuture<'_, Result<Vec<Reassignment>, ClientError>> {
        Box::pin(async move {
            let request =
                ListPartitionReassignmentsRequest::default().with_timeout_ms(self.timeout_ms()).with_topics(None);
            let code = |response: &ListPartitionReassignmentsResponse| retry_code([response.error_code]);
            let response = self.client().ask_controller(&request, code).await?;
            let message = response.error_message.as_ref();
            self.check_code(ApiKey::ListPartitionReassignments, "the moves", response.error_code, message)?;
            let ids = |ids: &[WireBrokerId]| ids.iter().map(|id| BrokerId(id.0)).collect();
            let moves = response.topics.iter().flat_map(|topic| {
                topic.partitions.iter().map(move |partition| Reassignment {
                    partition: TopicPartition::new(&**topic.name, PartitionIndex(partition.partition_index)),
                    replicas: ids(&partition.replicas),
                    adding: ids(&partition.adding_replicas),
                    removing: ids(&partition.removing_replicas),
                })
            });
            Ok(moves.collect())
        })
    }

    /// ElectLeaders, for these partitions or for all. Partitions that need no election are left out of the result.
    pub fn elect_leaders<'a>(
        &'a self,
        election: Election,
        partitions: Option<&'a [TopicPartition]>,
    ) -> BoxFuture<'a, Result<ItemResults<TopicPartition, ()>, ClientError>> {
        Box::pin(async move {
            let topics = partitions.map(|partitions| {
                let mut topics: BTreeMap<&str, Vec<i32>> = BTreeMap::new();
                for partition in partitions {
                    topics.entry(&partition.topic).or_default().push(partition.partition.get());
                }
                let topic = |(name, partitions)| {
                    TopicPartitions::default().with_topic(topic_name(name)).with_partitions(partitions)
                };
                topics.into_iter().map(topic).collect()
            });
            let kind = match election {
                Election::Preferred => 0,
                Election::Unclean => 1,
            };
            let request = ElectLeadersRequest::default()
                .with_election_type(kind)
                .with_topic_partitions(topics)
                .with_timeout_ms(self.timeout_ms());
            let code = |response: &ElectLeadersResponse| retry_code([response.error_code]);
            let response = self.client().ask_controller(&request, code).await?;
            self.check_code(ApiKey::ElectLeaders, "the elections", response.error_code, None)?;
            let mut results = Vec::new();
            for topic in response.replica_election_results {
                for answer in topic.partition_result {
                    if ErrorCode::from_code(answer.error_code) == ErrorCode::ElectionNotNeeded {
                        continue;
                    }
                    let partition = TopicPartition::new(&**topic.topic, PartitionIndex(answer.partition_id));
                    let subject = partition.to_string();
                    let done = self.check_code(
                        ApiKey::ElectLeaders,
                        &subject,
                        answer.error_code,
                        answer.error_message.as_ref(),
                    );
                    results.push((partition, done));
                }
            }
            Ok(results)
        })
    }
}
