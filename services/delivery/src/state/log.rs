//! The topic of the state over Kafka's protocol, with the node as the client. Each call is one attempt.

use std::fmt::Display;
use std::time::Duration;

use weir_admin::failure::reason;
use weir_client::host::DELIVERIES_TOPIC;
use weir_client::{
    Client, ClientConfig, ClientError, FetchBounds, FetchPosition, Isolation, NewRecord, OffsetSpec, epoch_before,
    visible,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_protocol::messages::fetch_response::PartitionData;
use weir_protocol::records::Record;

use crate::halt::Halt;
use crate::position::Position;

/// Time for one request. After it the leader is looked up again, in case it has frozen.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which the leader holds a fetch at the log's end.
const MAX_WAIT: Duration = Duration::from_secs(3);
const FETCH_BYTES: i32 = 1 << 20;
const MAX_BATCH_BYTES: usize = 8 << 20;
/// The least time for which compaction keeps a tombstone.
pub(super) const TOMBSTONE_LIFE: Duration = Duration::from_secs(3600);

/// A place in one incarnation of the topic.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Cursor {
    pub(super) topic_id: TopicId,
    pub(super) position: Position,
}

/// The keeper's calls. Tests answer them with faults.
pub(super) trait Log {
    /// The topic's id by this node's metadata, unless it is absent.
    async fn topic_id(&self) -> Result<Option<TopicId>, Halt>;

    async fn offset(&self, spec: OffsetSpec) -> Result<i64, Halt>;

    /// Returns some records and the log's end, and moves `cursor` behind the records. `None` if the log has lost records
    /// before the cursor.
    async fn read(&self, cursor: &mut Cursor) -> Result<Option<(Vec<Record>, i64)>, Halt>;

    /// Appends one batch if the log ends at `end`, and waits for its replication.
    async fn append(&self, end: Cursor, records: &[NewRecord]) -> Result<(), Halt>;
}

pub(super) struct Topic {
    partition: TopicPartition,
    client: Client,
    /// A broker answers the requests of a connection in order, so the fetch that waits has its own.
    waiter: Client,
}

impl Topic {
    pub(super) fn new(config: &ClientConfig) -> Self {
        let client = Client::new(ClientConfig { request_timeout: REQUEST_TIMEOUT, max_attempts: 1, ..config.clone() });
        Self { partition: TopicPartition::new(DELIVERIES_TOPIC, 0), waiter: client.dedicated(), client }
    }

    /// Waits until the log grows beyond `cursor`, or for [`MAX_WAIT`]. Returns whether the leader has answered.
    pub(super) async fn wait(&self, cursor: Cursor) -> bool {
        let is_answered = self.fetch(&self.waiter, cursor, MAX_WAIT).await.is_ok_and(|data| data.error_code == 0);
        if !is_answered {
            self.waiter.invalidate(DELIVERIES_TOPIC);
        }
        is_answered
    }

    async fn fetch(&self, client: &Client, from: Cursor, wait: Duration) -> Result<PartitionData, Halt> {
        let (leader, known) = client.leader(&self.partition).await.map_err(failed)?;
        let Position { offset, epoch } = from.position;
        let position =
            FetchPosition { partition: 0, leader_epoch: known.leader_epoch.get(), offset, last_epoch: epoch };
        let bounds = FetchBounds::of_partition(Isolation::ReadUncommitted, wait, FETCH_BYTES);
        let fetched = client.fetch_batches(leader, from.topic_id, &[position], bounds).await.map_err(failed)?;
        fetched.partitions.into_iter().next().ok_or_else(incomplete)
    }
}

impl Log for Topic {
    async fn topic_id(&self) -> Result<Option<TopicId>, Halt> {
        let metadata = self.client.refresh(Some(&[DELIVERIES_TOPIC]), false).await.map_err(failed)?;
        let topic = metadata.topics.get(DELIVERIES_TOPIC);
        topic.map(|topic| topic.id.ok_or_else(|| away(topic.error.name()))).transpose()
    }

    async fn offset(&self, spec: OffsetSpec) -> Result<i64, Halt> {
        let listed = self.client.list_offsets(&[(self.partition.clone(), spec)], Isolation::ReadUncommitted).await;
        listed.map_err(failed)?.values().find_map(|listed| listed.offset).ok_or_else(incomplete)
    }

    async fn read(&self, cursor: &mut Cursor) -> Result<Option<(Vec<Record>, i64)>, Halt> {
        let data = self.fetch(&self.client, *cursor, Duration::ZERO).await?;
        match ErrorCode::from_code(data.error_code) {
            ErrorCode::None if data.diverging_epoch.end_offset < 0 => {}
            ErrorCode::None | ErrorCode::OffsetOutOfRange => return Ok(None),
            code => return Err(away(code.name())),
        }
        let (bytes, offset) = (data.records.unwrap_or_default(), cursor.position.offset);
        let found = visible(&bytes, offset, None, MAX_BATCH_BYTES).map_err(away)?;
        if found.next_offset <= offset {
            return Ok(Some((Vec::new(), data.high_watermark)));
        }
        cursor.position = Position { offset: found.next_offset, epoch: epoch_before(&bytes, found.next_offset) };
        Ok(Some((found.records, data.high_watermark)))
    }

    async fn append(&self, end: Cursor, records: &[NewRecord]) -> Result<(), Halt> {
        self.client
            .append_at(&self.partition, end.topic_id, end.position.offset, records)
            .await
            .map(drop)
            .map_err(failed)
    }
}

pub(super) fn away(cause: impl Display) -> Halt {
    Halt::wait(format_args!("the topic {DELIVERIES_TOPIC} is not available ({cause})"), "bring its replicas back")
}

fn failed(error: ClientError) -> Halt {
    away(reason(&error))
}

fn incomplete() -> Halt {
    away("its leader's answer lacks the partition")
}
