//! ListOffsets (KIP-79): the first and last offsets of partitions, and the offset of a time. Each leader is asked for
//! its own partitions.

use futures_util::future::BoxFuture;
use weir_private::bucket_usage::BucketUsage;
use weir_private::numbers::BUCKET_USAGE_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex, TopicPartition};
use weir_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use weir_protocol::messages::{ApiKey, ListOffsetsRequest, ListOffsetsResponse};

use crate::cluster::topic_name;
use crate::{Client, ClientError};
use std::collections::{BTreeMap, HashMap};

/// An offset given by its meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetSpec {
    /// The first record that the partition still has.
    Earliest,
    /// The end of the partition: the high watermark or, when reading committed, the last stable offset.
    Latest,
    /// The first record at or after this time in milliseconds.
    Timestamp(i64),
    /// The record with the greatest timestamp (KIP-734).
    MaxTimestamp,
    /// The first record on the leader's own disk (KIP-405).
    EarliestLocal,
    /// The last record in remote storage (KIP-1005).
    LatestTiered,
    /// The first record that is still to be uploaded to remote storage (KIP-1023).
    EarliestPendingUpload,
}

/// `isolation.level`: the records that are read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Isolation {
    /// All records.
    #[default]
    ReadUncommitted = 0,
    /// Records of transactions only once those have committed, and all other records.
    ReadCommitted = 1,
}

/// An answer to an [`OffsetSpec`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ListedOffset {
    /// The offset; `None` if no record is that recent.
    pub offset: Option<i64>,
    /// The record's timestamp, if the question was about a time.
    pub timestamp: Option<i64>,
    /// The epoch of the record's leader, or -1.
    pub leader_epoch: LeaderEpoch,
    /// The sizes of both tiers. Weir tells them with [`OffsetSpec::LatestTiered`].
    pub bucket_usage: Option<BucketUsage>,
}

impl OffsetSpec {
    fn timestamp(self) -> i64 {
        match self {
            Self::Latest => -1,
            Self::Earliest => -2,
            Self::MaxTimestamp => -3,
            Self::EarliestLocal => -4,
            Self::LatestTiered => -5,
            Self::EarliestPendingUpload => -6,
            Self::Timestamp(timestamp) => timestamp,
        }
    }
}

impl Client {
    /// Looks up offsets at every leader concerned, and retries retriable errors.
    pub fn list_offsets<'a>(
        &'a self,
        wanted: &'a [(TopicPartition, OffsetSpec)],
        isolation: Isolation,
    ) -> BoxFuture<'a, Result<HashMap<TopicPartition, ListedOffset>, ClientError>> {
        Box::pin(async move { self.retry(|_| self.list_offsets_once(wanted, isolation)).await })
    }

    async fn list_offsets_once(
        &self,
        wanted: &[(TopicPartition, OffsetSpec)],
        isolation: Isolation,
    ) -> Result<HashMap<TopicPartition, ListedOffset>, ClientError> {
        let mut by_leader: HashMap<BrokerId, BTreeMap<&str, Vec<ListOffsetsPartition>>> = HashMap::new();
        for (partition, spec) in wanted {
            let (leader, _) = self.leader(partition).await?;
            let asked = ListOffsetsPartition::default()
                .with_partition_index(partition.partition.get())
                .with_timestamp(spec.timestamp());
            by_leader.entry(leader).or_default().entry(&partition.topic).or_default().push(asked);
        }
        let mut found = HashMap::new();
        for (leader, topics) in by_leader {
            let names: Vec<_> = topics.keys().copied().collect();
            let topics = topics
                .into_iter()
                .map(|(name, partitions)| {
                    ListOffsetsTopic::default().with_name(topic_name(name)).with_partitions(partitions)
                })
                .collect();
            let request = ListOffsetsRequest::default()
                .with_replica_id(weir_protocol::messages::BrokerId(-1))
                .with_isolation_level(isolation as i8)
                .with_topics(topics);
            let response = self.ask_leader(leader, request).await;
            // A leader that does not answer may have lost its partitions to another.
            let response = response.inspect_err(|_| names.iter().for_each(|name| self.invalidate(name)))?;
            self.take_offsets(leader, &response, &mut found)?;
        }
        match wanted.iter().find(|(partition, _)| !found.contains_key(partition)) {
            None => Ok(found),
            Some((partition, _)) => {
                let (address, subject) = (self.bootstrap_address(), partition.to_string());
                Err(ClientError::Missing { address, api: ApiKey::ListOffsets, subject })
            }
        }
    }

    async fn ask_leader(
        &self,
        leader: BrokerId,
        mut request: ListOffsetsRequest,
    ) -> Result<ListOffsetsResponse, ClientError> {
        let connection = self.connection(leader).await?;
        let version = connection.version_up_to::<ListOffsetsRequest>(i16::MAX)?;
        if version >= 10 {
            // Limits the broker's search in tiered storage (KIP-1075).
            request.timeout_ms = self.config().request_timeout.as_millis().min(i32::MAX as u128) as i32;
        }
        connection.call(&request, version).await
    }

    fn take_offsets(
        &self,
        leader: BrokerId,
        response: &ListOffsetsResponse,
        found: &mut HashMap<TopicPartition, ListedOffset>,
    ) -> Result<(), ClientError> {
        for topic in &response.topics {
            for answer in &topic.partitions {
                let partition = TopicPartition::new(&**topic.name, PartitionIndex(answer.partition_index));
                let code = ErrorCode::from_code(answer.error_code);
                if !code.is_none() {
                    self.invalidate(&partition.topic);
                    let (address, subject) = (self.address_of(leader), partition.to_string());
                    let api = ApiKey::ListOffsets;
                    return Err(ClientError::Refused { address, api, subject, code, message: None });
                }
                let known = |value: i64| Some(value).filter(|&value| value >= 0);
                let (offset, timestamp) = (known(answer.offset), known(answer.timestamp));
                let leader_epoch = LeaderEpoch(answer.leader_epoch);
                let usage = answer.unknown_tagged_fields.get(&BUCKET_USAGE_TAG);
                let bucket_usage = usage.and_then(|usage| BucketUsage::decode(usage).ok());
                found.insert(partition, ListedOffset { offset, timestamp, leader_epoch, bucket_usage });
            }
        }
        Ok(())
    }
}
