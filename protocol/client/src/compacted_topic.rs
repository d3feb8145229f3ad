//! Follows a compacted topic of one partition, in which several nodes keep one state, and appends to it.
//!
//! Each call makes one attempt. The caller replays the records, and decides when to try again.

use std::time::Duration;

use futures_util::future::BoxFuture;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_protocol::messages::fetch_response::PartitionData;
use weir_protocol::records::{Record, RecordError};

use crate::{
    AppendOutcome, Client, ClientConfig, ClientError, FetchBounds, FetchPosition, Isolation, NewRecord, OffsetSpec,
    epoch_before, visible,
};

/// Time for one request. After it the leader is looked up again, in case it has frozen.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for the answer to a fetch, beyond that for which the leader holds it.
const WAIT_MARGIN: Duration = Duration::from_secs(2);
const FETCH_BYTES: i32 = 1 << 20;
const MAX_DECOMPRESSED_BYTES: usize = 64 << 20;

/// The end of what has been read of one incarnation of the topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Cursor {
    /// The incarnation.
    pub topic_id: TopicId,
    /// The next offset.
    pub offset: i64,
    /// The leader epoch of the batch before it, if known. It reveals a log that was truncated and written anew.
    pub epoch: Option<i32>,
}

/// The answer to one read.
#[derive(Debug)]
pub struct Replayed {
    /// Committed records, without markers and aborted transactions.
    pub records: Vec<Record>,
    /// The place behind them.
    pub next: Cursor,
    /// The leader's high watermark.
    pub end: i64,
}

/// Why a call has failed.
#[derive(Debug, thiserror::Error)]
pub enum FollowError {
    /// The request has failed.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The answer has an error for the partition.
    #[error("its leader has answered {}", .0.name())]
    Refused(ErrorCode),
    /// The answer lacks the partition.
    #[error("its leader's answer lacks the partition")]
    Incomplete,
    /// A batch cannot be read.
    #[error("it is damaged at offset {0}: {1}")]
    Damaged(i64, RecordError),
}

/// A broker answers the requests of a connection in order, so the two kinds that wait have clients of their own.
#[derive(Debug)]
pub struct CompactedTopic {
    /// Its only partition.
    pub partition: TopicPartition,
    /// For requests that are answered at once. The other clients follow its metadata.
    pub reader: Client,
    /// For requests that wait for replication.
    pub writer: Client,
    waiter: Client,
    max_wait: Duration,
}

impl CompactedTopic {
    /// The leader holds a [wait](Self::wait) for at most `max_wait`.
    pub fn new(name: &str, config: &ClientConfig, max_wait: Duration) -> Self {
        let client = |request_timeout| Client::new(ClientConfig { request_timeout, max_attempts: 1, ..config.clone() });
        Self {
            partition: TopicPartition::new(name, 0),
            reader: client(REQUEST_TIMEOUT),
            writer: client(REQUEST_TIMEOUT),
            waiter: client(max_wait + WAIT_MARGIN),
            max_wait,
        }
    }

    /// Asks the leader for an offset.
    pub fn offset(&self, spec: OffsetSpec) -> BoxFuture<'_, Result<i64, FollowError>> {
        Box::pin(async move {
            let listed = self.reader.list_offsets(&[(self.partition.clone(), spec)], Isolation::ReadCommitted).await?;
            listed.values().find_map(|listed| listed.offset).ok_or(FollowError::Incomplete)
        })
    }

    /// Some records from `from` on. `None` if the log lacks that offset, or has other records before it. With a `leader_epoch`,
    /// only the leader of that epoch answers.
    pub fn read(
        &self,
        from: Cursor,
        leader_epoch: Option<i32>,
    ) -> BoxFuture<'_, Result<Option<Replayed>, FollowError>> {
        Box::pin(async move {
            let data = match self.fetch(&self.reader, from, leader_epoch, Duration::ZERO).await {
                Err(FollowError::Refused(ErrorCode::OffsetOutOfRange)) => return Ok(None),
                Ok(data) if data.diverging_epoch.end_offset >= 0 => return Ok(None),
                fetched => fetched?,
            };
            let bytes = data.records.unwrap_or_default();
            let aborted = data.aborted_transactions.unwrap_or_default();
            let found = visible(&bytes, from.offset, Some(&aborted), MAX_DECOMPRESSED_BYTES)
                .map_err(|error| FollowError::Damaged(from.offset, error))?;
            let offset = found.next_offset;
            let next = if offset > from.offset {
                Cursor { offset, epoch: epoch_before(&bytes, offset), ..from }
            } else {
                from
            };
            Ok(Some(Replayed { records: found.records, next, end: data.high_watermark }))
        })
    }

    /// Waits until the log grows beyond `end`, or for some seconds. `leader_epoch` is as for [`Self::read`].
    pub fn wait(&self, end: Cursor, leader_epoch: Option<i32>) -> BoxFuture<'_, Result<(), FollowError>> {
        Box::pin(async move {
            self.update_leader(&self.waiter);
            let fetched = self.fetch(&self.waiter, end, leader_epoch, self.max_wait).await;
            fetched.map(drop).inspect_err(|_| self.waiter.invalidate(&self.partition.topic))
        })
    }

    /// Appends `records` as one batch if the log ends at `end`, and waits for their replication.
    pub fn append<'a>(
        &'a self,
        end: Cursor,
        records: &'a [NewRecord],
    ) -> BoxFuture<'a, Result<AppendOutcome, ClientError>> {
        self.update_leader(&self.writer);
        self.writer.append_at(&self.partition, end.topic_id, end.offset, records)
    }

    async fn fetch(
        &self,
        client: &Client,
        from: Cursor,
        leader_epoch: Option<i32>,
        wait: Duration,
    ) -> Result<PartitionData, FollowError> {
        let (leader, known) = client.leader(&self.partition).await?;
        let leader_epoch = leader_epoch.unwrap_or(known.leader_epoch.get());
        let position = FetchPosition { partition: 0, leader_epoch, offset: from.offset, last_epoch: from.epoch };
        let bounds = FetchBounds::of_partition(Isolation::ReadCommitted, wait, FETCH_BYTES);
        let fetched = client.fetch_batches(leader, from.topic_id, &[position], bounds).await?;
        check(fetched.error_code)?;
        let data = fetched.partitions.into_iter().next().ok_or(FollowError::Incomplete)?;
        check(data.error_code)?;
        Ok(data)
    }

    /// Makes `client` look the leader up again, unless it knows the same one as the reader, at the same address.
    fn update_leader(&self, client: &Client) {
        let TopicPartition { topic, partition } = &self.partition;
        let [known, current] = [client, &self.reader].map(Client::metadata);
        let [known_leader, leader] = [&known, &current].map(|metadata| {
            let id = metadata.topics.get(&**topic).and_then(|it| it.id);
            (id, metadata.partition(topic, *partition).map(|it| it.leader_epoch))
        });
        if known_leader != leader || known.brokers != current.brokers {
            client.invalidate(topic);
        }
    }
}

fn check(code: i16) -> Result<(), FollowError> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(FollowError::Refused(code)),
    }
}
