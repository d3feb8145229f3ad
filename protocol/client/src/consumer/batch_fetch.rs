//! One bounded fetch of batches from one leader, for callers that keep their own positions and unpack at their own pace.
//!
//! The request names the topic by its id, so a topic that is created again is never read (KIP-516). It names the leader
//! epoch, so no other leader answers (KIP-320). Each call is one attempt, and decompresses nothing.

use std::time::Duration;

use futures_util::future::BoxFuture;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicId};
use weir_protocol::messages::fetch_request::{FetchPartition, FetchTopic};
use weir_protocol::messages::fetch_response::PartitionData;
use weir_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use weir_protocol::messages::{FetchRequest, FetchResponse, OffsetForLeaderEpochRequest};
use weir_protocol::records::batches;

use crate::cluster::topic_name;
use crate::{Client, ClientError, Isolation};

/// A reader's place in one partition.
#[derive(Clone, Copy, Debug)]
pub struct FetchPosition {
    /// The partition's index.
    pub partition: i32,
    /// The epoch that the leader must have.
    pub leader_epoch: i32,
    /// The next offset to read.
    pub offset: i64,
    /// The leader epoch of the batch before `offset`, if the leader is to check that it has that batch. A fetch gets the
    /// result in `diverging_epoch`.
    pub last_epoch: Option<i32>,
}

/// The bounds of a fetch. The first batch is sent whatever its size.
#[derive(Clone, Copy, Debug)]
pub struct FetchBounds {
    /// Whether the fetch ends at the last stable offset.
    pub isolation: Isolation,
    /// Time for which the leader waits for records. The client's request timeout must be longer.
    pub max_wait: Duration,
    /// Most bytes of all partitions together.
    pub max_bytes: i32,
    /// Most bytes of each partition.
    pub max_partition_bytes: i32,
}

/// A leader's answer.
#[derive(Debug)]
pub struct FetchedBatches {
    /// The error of the whole request.
    pub error_code: i16,
    /// The batches or the error of each partition.
    pub partitions: Vec<PartitionData>,
    /// Whether records came from a follower that had not yet learnt the leader's end.
    pub follower_lags: bool,
}

impl From<FetchResponse> for FetchedBatches {
    fn from(response: FetchResponse) -> Self {
        let partitions = response.responses.into_iter().flat_map(|topic| topic.partitions).collect();
        Self { error_code: response.error_code, partitions, follower_lags: false }
    }
}

/// The result of [`Client::check_epochs`] for one partition.
#[derive(Clone, Copy, Debug)]
pub struct EpochCheck {
    /// The partition's index.
    pub partition: i32,
    /// Whether the leader's log has all records before the position.
    pub is_continued: Result<bool, ErrorCode>,
}

impl FetchBounds {
    /// The bounds of a fetch from a single partition.
    pub fn of_partition(isolation: Isolation, max_wait: Duration, max_partition_bytes: i32) -> Self {
        Self { isolation, max_wait, max_bytes: i32::MAX, max_partition_bytes }
    }

    /// The part of a request for one topic, which the caller names.
    pub(super) fn topic(&self, positions: &[FetchPosition]) -> FetchTopic {
        let partitions = positions.iter().map(|position| {
            FetchPartition::default()
                .with_partition(position.partition)
                .with_current_leader_epoch(position.leader_epoch)
                .with_fetch_offset(position.offset)
                .with_last_fetched_epoch(position.last_epoch.unwrap_or(-1))
                .with_partition_max_bytes(self.max_partition_bytes)
        });
        FetchTopic::default().with_partitions(partitions.collect())
    }

    pub(super) fn request(&self, topics: Vec<FetchTopic>) -> FetchRequest {
        FetchRequest::default()
            .with_max_wait_ms(self.max_wait.as_millis().min(i32::MAX as u128) as i32)
            .with_min_bytes(1)
            .with_max_bytes(self.max_bytes)
            .with_isolation_level(self.isolation as i8)
            .with_topics(topics)
    }
}

impl Client {
    /// Fetches the batches from `positions` on. The leader fills its answer in that order.
    pub fn fetch_batches(
        &self,
        leader: BrokerId,
        topic_id: TopicId,
        positions: &[FetchPosition],
        bounds: FetchBounds,
    ) -> BoxFuture<'_, Result<FetchedBatches, ClientError>> {
        let request = bounds.request(vec![bounds.topic(positions).with_topic_id(topic_id)]);
        Box::pin(async move { self.ask_broker(leader, &request).await.map(FetchedBatches::from) })
    }

    /// OffsetForLeaderEpoch: whether the log of `leader` still has the records before each position. Each position needs
    /// a `last_epoch`.
    pub fn check_epochs<'a>(
        &'a self,
        leader: BrokerId,
        topic: &str,
        positions: &'a [FetchPosition],
    ) -> BoxFuture<'a, Result<Vec<EpochCheck>, ClientError>> {
        let partitions = positions.iter().map(|position| {
            OffsetForLeaderPartition::default()
                .with_partition(position.partition)
                .with_current_leader_epoch(position.leader_epoch)
                .with_leader_epoch(position.last_epoch.unwrap_or(-1))
        });
        let topic = OffsetForLeaderTopic::default().with_topic(topic_name(topic)).with_partitions(partitions.collect());
        let request = OffsetForLeaderEpochRequest::default().with_replica_id((-1).into()).with_topics(vec![topic]);
        Box::pin(async move {
            let response = self.ask_broker(leader, &request).await?;
            let checks = response.topics.iter().flat_map(|topic| &topic.partitions).filter_map(|end| {
                let position = positions.iter().find(|it| it.partition == end.partition)?;
                let is_continued = match ErrorCode::from_code(end.error_code) {
                    ErrorCode::None => {
                        Ok(Some(end.leader_epoch) == position.last_epoch && end.end_offset >= position.offset)
                    }
                    code => Err(code),
                };
                Some(EpochCheck { partition: end.partition, is_continued })
            });
            Ok(checks.collect())
        })
    }
}

/// The leader epoch of the last batch in `bytes` that begins before `offset`.
pub fn epoch_before(bytes: &[u8], offset: i64) -> Option<i32> {
    let headers = batches(bytes).map_while(Result::ok).map(|(header, _)| header);
    headers.take_while(|header| header.base_offset < offset).last().map(|header| header.partition_leader_epoch)
}
