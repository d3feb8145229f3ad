//! One exchange with one leader: are the positions still in its log (KIP-320), and which committed records follow them?
//!
//! The fetch names the topic by its id, so a topic that is created again is never read. It names the leader epoch that was
//! checked, so no other leader answers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use weir_client::{Client, ClientError, Isolation, OffsetSpec};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use weir_protocol::messages::fetch_response::PartitionData;
use weir_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use weir_protocol::messages::{FetchRequest, OffsetForLeaderEpochRequest, StrBytes, TopicName};

use super::piece::{CHUNK_BYTES, Piece};
use crate::job::Job;
use crate::position::Position;

/// One partition in a fetch.
#[derive(Clone, Copy)]
pub(super) struct Wanted {
    pub(super) partition: i32,
    pub(super) position: Position,
    pub(super) leader_epoch: i32,
    /// Whether this leader is known to have the records before the position.
    pub(super) is_checked: bool,
}

/// The outcome for one partition.
pub(super) enum Found {
    Records(Piece),
    /// The log has lost records before the position.
    Cut,
    /// The owner may not read the topic.
    Denied,
    /// Another attempt may succeed.
    Away(String),
}

pub(super) struct Fetch {
    pub(super) job: Arc<Job>,
    pub(super) client: Client,
    pub(super) leader: BrokerId,
    /// The leader fills its answer in this order.
    pub(super) wanted: Vec<Wanted>,
    pub(super) max_wait: Duration,
    pub(super) max_bytes: usize,
}

impl Fetch {
    pub(super) async fn run(self) -> Vec<(Wanted, Found)> {
        let mut found = BTreeMap::new();
        let cause = self.exchange(&mut found).await.map_or_else(|error| error.to_string(), |()| "no answer".to_owned());
        let outcome = |it: Wanted| (it, found.remove(&it.partition).unwrap_or_else(|| Found::Away(cause.clone())));
        self.wanted.into_iter().map(outcome).collect()
    }

    async fn exchange(&self, found: &mut BTreeMap<i32, Found>) -> Result<(), ClientError> {
        self.check_epochs(found).await?;
        let positions: BTreeMap<_, _> = self.wanted.iter().map(|it| (it.partition, it.position)).collect();
        let mut outside = Vec::new();
        for data in self.fetch(found).await? {
            let partition = data.partition_index;
            let Some(&position) = positions.get(&partition) else { continue };
            let (batches, aborted) = (data.records.unwrap_or_default(), data.aborted_transactions.unwrap_or_default());
            let outcome = match ErrorCode::from_code(data.error_code) {
                ErrorCode::None => {
                    Found::Records(Piece::new(partition, position, batches, &aborted, data.last_stable_offset))
                }
                ErrorCode::OffsetOutOfRange => {
                    outside.push((partition, position));
                    continue;
                }
                code => refusal(code),
            };
            found.insert(partition, outcome);
        }
        for (partition, position) in outside {
            found.insert(partition, self.locate(partition, position).await?);
        }
        Ok(())
    }

    /// Adds the outcome of each partition that must not be fetched.
    async fn check_epochs(&self, found: &mut BTreeMap<i32, Found>) -> Result<(), ClientError> {
        let unchecked = self.wanted.iter().filter(|it| !it.is_checked && it.position.epoch != Some(it.leader_epoch));
        let unchecked: BTreeMap<_, _> =
            unchecked.filter_map(|it| Some((it.partition, (it, it.position.epoch?)))).collect();
        if unchecked.is_empty() {
            return Ok(());
        }
        let partitions = unchecked.values().map(|(wanted, epoch)| {
            OffsetForLeaderPartition::default()
                .with_partition(wanted.partition)
                .with_current_leader_epoch(wanted.leader_epoch)
                .with_leader_epoch(*epoch)
        });
        let name = TopicName(StrBytes::from_string(self.job.definition.topic.clone()));
        let topic = OffsetForLeaderTopic::default().with_topic(name).with_partitions(partitions.collect());
        let request = OffsetForLeaderEpochRequest::default().with_replica_id((-1).into()).with_topics(vec![topic]);
        let response = self.client.ask_broker(self.leader, &request).await?;
        for end in response.topics.iter().flat_map(|topic| &topic.partitions) {
            let Some(&(wanted, epoch)) = unchecked.get(&end.partition) else { continue };
            let outcome = match ErrorCode::from_code(end.error_code) {
                // A deposed leader lacks the records of its successor, and no log was cut.
                ErrorCode::None if wanted.leader_epoch < epoch => refusal(ErrorCode::UnknownLeaderEpoch),
                ErrorCode::None if end.leader_epoch == epoch && end.end_offset >= wanted.position.offset => continue,
                ErrorCode::None => Found::Cut,
                code => refusal(code),
            };
            found.insert(end.partition, outcome);
        }
        Ok(())
    }

    /// Fetches the partitions that have no outcome yet.
    async fn fetch(&self, found: &BTreeMap<i32, Found>) -> Result<Vec<PartitionData>, ClientError> {
        let partitions = self.wanted.iter().filter(|it| !found.contains_key(&it.partition)).map(|wanted| {
            FetchPartition::default()
                .with_partition(wanted.partition)
                .with_current_leader_epoch(wanted.leader_epoch)
                .with_fetch_offset(wanted.position.offset)
                .with_partition_max_bytes(CHUNK_BYTES as i32)
        });
        let topic =
            FetchTopic::default().with_topic_id(self.job.definition.topic_id).with_partitions(partitions.collect());
        let request = FetchRequest::default()
            .with_max_wait_ms(if found.is_empty() { self.max_wait.as_millis() as i32 } else { 0 })
            .with_min_bytes(1)
            .with_max_bytes(self.max_bytes as i32)
            .with_isolation_level(Isolation::ReadCommitted as i8)
            .with_topics(vec![topic]);
        let response = self.client.ask_broker(self.leader, &request).await?;
        Ok(response.responses.into_iter().flat_map(|topic| topic.partitions).collect())
    }

    /// Tells on which side of the log a position lies that the leader has refused.
    async fn locate(&self, partition: i32, position: Position) -> Result<Found, ClientError> {
        if let Some(start) = self.offset(partition, OffsetSpec::Earliest).await?.filter(|it| position.offset < *it) {
            return Ok(Found::Records(Piece::gap(partition, position, start)));
        }
        let is_beyond = self.offset(partition, OffsetSpec::Latest).await?.is_some_and(|end| end < position.offset);
        Ok(if is_beyond { Found::Cut } else { refusal(ErrorCode::OffsetOutOfRange) })
    }

    async fn offset(&self, partition: i32, spec: OffsetSpec) -> Result<Option<i64>, ClientError> {
        let wanted = [(TopicPartition::new(&*self.job.definition.topic, partition), spec)];
        let listed = self.job.client.list_offsets(&wanted, Isolation::ReadUncommitted).await?;
        Ok(listed.into_values().find_map(|listed| listed.offset))
    }
}

fn refusal(code: ErrorCode) -> Found {
    if code == ErrorCode::TopicAuthorizationFailed { Found::Denied } else { Found::Away(code.to_string()) }
}
