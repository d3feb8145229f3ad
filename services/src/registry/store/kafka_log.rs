//! The log over Kafka's protocol, with the node as the client.

use std::time::Duration;

use weir_client::compacted_topic::{CompactedTopic, Cursor, FollowError};
use weir_client::{Admin, AppendOutcome, ClientConfig, ClientError, FetchPosition, NewRecord, NewTopic, OffsetSpec};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::ApiKey;

use super::log::{Attempt, Chunk, FORMAT, Failure, Log, MAX_BATCH_BYTES, Position, Topic};
use crate::host::{REGISTRY_FORMAT_KEY, SCHEMAS_TOPIC};
use crate::registry::errors;

/// Time for which the leader holds a fetch at the log's end.
const MAX_WAIT: Duration = Duration::from_secs(10);
const CLEANUP_POLICY: &str = "cleanup.policy";

pub(crate) struct KafkaLog(CompactedTopic);

impl KafkaLog {
    pub(crate) fn new(config: &ClientConfig) -> Self {
        Self(CompactedTopic::new(SCHEMAS_TOPIC, config, MAX_WAIT))
    }

    /// The topic, by this node's metadata.
    async fn topic(&self) -> Result<Option<Topic>, Failure> {
        let metadata = self.0.reader.refresh(Some(&[SCHEMAS_TOPIC]), false).await?;
        let Some(topic) = metadata.topics.get(SCHEMAS_TOPIC) else { return Ok(None) };
        let (_, partition) = self.0.reader.leader(&self.0.partition).await?;
        let admin = Admin::new(self.0.reader.clone());
        let configs = admin.values_on_topics(&[SCHEMAS_TOPIC], &[CLEANUP_POLICY, REGISTRY_FORMAT_KEY]).await?;
        let value = |key: &str| configs.values().flatten().find(|it| *it.name == *key)?.value.as_deref();
        Ok(Some(Topic {
            id: topic.id.unwrap_or_default(),
            leader_epoch: partition.leader_epoch.get(),
            partitions: topic.partitions.len(),
            is_compacted: value(CLEANUP_POLICY).ok_or_else(|| passing("the topic has just gone"))?.trim() == "compact",
            format: value(REGISTRY_FORMAT_KEY).and_then(|format| format.trim().parse().ok()).unwrap_or(0),
        }))
    }

    /// This node's metadata may lag behind a creation by another node. A dry run of a creation asks the controller.
    async fn confirm_absence(&self) -> Result<(), Failure> {
        let probe = NewTopic { replication_factor: Some(1), ..plain_topic() };
        let results = Admin::new(self.0.reader.clone()).create_topics(&[probe], true).await?;
        match results.into_iter().find_map(|(_, result)| result.err()) {
            Some(error) if already_exists(&error) => Err(passing("this node does not know the topic yet")),
            Some(error) if error.is_retriable() => Err(error.into()),
            _ => Ok(()),
        }
    }
}

impl Log for KafkaLog {
    fn describe(&self) -> Attempt<'_, Option<(Topic, i64)>> {
        Box::pin(async {
            match self.topic().await? {
                Some(topic) => Ok(Some((topic, self.0.offset(OffsetSpec::Latest).await?))),
                None => self.confirm_absence().await.map(|()| None),
            }
        })
    }

    fn create(&self) -> Attempt<'_, ()> {
        let configs = [
            (REGISTRY_FORMAT_KEY, FORMAT.to_string()),
            (CLEANUP_POLICY, "compact".to_owned()),
            ("max.message.bytes", MAX_BATCH_BYTES.to_string()),
            // A record that is lost would let its id be given out again.
            ("unclean.leader.election.enable", "false".to_owned()),
            ("flush.messages", "1".to_owned()),
        ];
        let topic = NewTopic { configs: configs.map(|(key, value)| (key.to_owned(), value)).into(), ..plain_topic() };
        Box::pin(async {
            self.0.writer.refresh(Some(&[]), false).await?;
            let results = Admin::new(self.0.writer.clone()).create_topics(&[topic], false).await?;
            let error = results.into_iter().find_map(|(_, result)| result.err());
            error.filter(|error| !already_exists(error)).map_or(Ok(()), |error| Err(error.into()))
        })
    }

    fn continues(&self, topic: Topic, position: Position) -> Attempt<'_, bool> {
        Box::pin(async move {
            let Position { offset, epoch: last_epoch @ Some(_) } = position else { return Ok(position.offset == 0) };
            let position = FetchPosition { partition: 0, leader_epoch: topic.leader_epoch, offset, last_epoch };
            let (leader, _) = self.0.reader.leader(&self.0.partition).await?;
            let checks = self.0.reader.check_epochs(leader, SCHEMAS_TOPIC, &[position]).await?;
            Ok(checks.first().ok_or(FollowError::Incomplete)?.is_continued.map_err(FollowError::Refused)?)
        })
    }

    fn read(&self, topic: Topic, offset: i64) -> Attempt<'_, Chunk> {
        Box::pin(async move {
            let read = |offset| self.0.read(cursor(topic, offset), Some(topic.leader_epoch));
            let found = match read(offset).await? {
                None => read(offset.max(self.0.offset(OffsetSpec::Earliest).await?)).await?,
                found => found,
            };
            let found = found.ok_or(FollowError::Refused(ErrorCode::OffsetOutOfRange))?;
            Ok(Chunk { records: found.records, next: Position { offset: found.next.offset, epoch: found.next.epoch } })
        })
    }

    fn wait(&self, topic: Topic, offset: i64) -> Attempt<'_, ()> {
        Box::pin(async move { Ok(self.0.wait(cursor(topic, offset), Some(topic.leader_epoch)).await?) })
    }

    fn append<'a>(&'a self, topic: Topic, end: i64, records: &'a [NewRecord]) -> Attempt<'a, AppendOutcome> {
        Box::pin(async move { Ok(self.0.append(cursor(topic, end), records).await?) })
    }
}

impl From<FollowError> for Failure {
    fn from(error: FollowError) -> Self {
        match error {
            FollowError::Client(error) => error.into(),
            FollowError::Damaged(offset, error) => {
                Self::Lasting(errors::store(format_args!("{SCHEMAS_TOPIC} is damaged at offset {offset}: {error}")))
            }
            FollowError::Refused(_) | FollowError::Incomplete => Self::Passing(errors::no_leader(error)),
        }
    }
}

impl From<ClientError> for Failure {
    fn from(error: ClientError) -> Self {
        // A link copies the topic.
        if let ClientError::Refused {
            api: ApiKey::Produce,
            code: ErrorCode::InvalidRequest,
            message: Some(reason),
            ..
        } = &error
        {
            return Self::Lasting(errors::not_permitted(reason.to_string()));
        }
        match error.code() {
            Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge) => {
                Self::Lasting(errors::too_large(format_args!("raise max.message.bytes of the topic {SCHEMAS_TOPIC}")))
            }
            Some(code) if !code.is_retriable() && !error.is_outcome_unknown() => Self::Lasting(errors::store(error)),
            _ => Self::Passing(errors::no_leader(error)),
        }
    }
}

fn plain_topic() -> NewTopic {
    NewTopic { name: SCHEMAS_TOPIC.to_owned(), partitions: Some(1), ..NewTopic::default() }
}

fn already_exists(error: &ClientError) -> bool {
    error.code() == Some(ErrorCode::TopicAlreadyExists)
}

fn cursor(topic: Topic, offset: i64) -> Cursor {
    Cursor { topic_id: topic.id, offset, epoch: None }
}

fn passing(reason: &str) -> Failure {
    Failure::Passing(errors::no_leader(reason))
}
