//! The topic of the state over Kafka's protocol, with the node as the client. Each call is one attempt.

use std::fmt::Display;
use std::time::Duration;

use weir_admin::failure::reason;
use weir_client::compacted_topic::{CompactedTopic, Cursor, FollowError, Replayed};
use weir_client::host::DELIVERIES_TOPIC;
use weir_client::{ClientConfig, NewRecord, OffsetSpec};
use weir_protocol::ids::TopicId;

use crate::halt::Halt;

/// Time for which the leader holds a fetch at the log's end.
const MAX_WAIT: Duration = Duration::from_secs(3);
/// The least time for which compaction keeps a tombstone.
pub(super) const TOMBSTONE_LIFE: Duration = Duration::from_secs(3600);

/// The keeper's calls. Tests answer them with faults.
pub(super) trait Log {
    /// The topic's id by this node's metadata, unless it is absent.
    async fn topic_id(&self) -> Result<Option<TopicId>, Halt>;

    async fn offset(&self, spec: OffsetSpec) -> Result<i64, Halt>;

    /// Some records from `cursor` on. `None` if the log has lost records before the cursor.
    async fn read(&self, cursor: Cursor) -> Result<Option<Replayed>, Halt>;

    /// Appends one batch if the log ends at `end`, and waits for its replication.
    async fn append(&self, end: Cursor, records: &[NewRecord]) -> Result<(), Halt>;
}

pub(super) fn topic(config: &ClientConfig) -> CompactedTopic {
    CompactedTopic::new(DELIVERIES_TOPIC, config, MAX_WAIT)
}

impl Log for CompactedTopic {
    async fn topic_id(&self) -> Result<Option<TopicId>, Halt> {
        let metadata = self.reader.refresh(Some(&[DELIVERIES_TOPIC]), false).await.map_err(failed)?;
        let topic = metadata.topics.get(DELIVERIES_TOPIC);
        topic.map(|topic| topic.id.ok_or_else(|| away(topic.error.name()))).transpose()
    }

    async fn offset(&self, spec: OffsetSpec) -> Result<i64, Halt> {
        Self::offset(self, spec).await.map_err(failed)
    }

    async fn read(&self, cursor: Cursor) -> Result<Option<Replayed>, Halt> {
        Self::read(self, cursor, None).await.map_err(failed)
    }

    async fn append(&self, end: Cursor, records: &[NewRecord]) -> Result<(), Halt> {
        Self::append(self, end, records).await.map(drop).map_err(failed)
    }
}

pub(super) fn away(cause: impl Display) -> Halt {
    Halt::wait(format_args!("the topic {DELIVERIES_TOPIC} is not available ({cause})"), "bring its replicas back")
}

fn failed(error: impl Into<FollowError>) -> Halt {
    match error.into() {
        FollowError::Client(error) => away(reason(&error)),
        error => away(error),
    }
}
