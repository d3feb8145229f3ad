//! The log over Kafka's protocol, with the node as the client.

use std::time::Duration;

use weir_client::{
    Admin, AppendOutcome, Client, ClientConfig, ClientError, FetchBounds, FetchPosition, Isolation, NewRecord,
    NewTopic, OffsetSpec, epoch_before, visible,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::ApiKey;
use weir_protocol::messages::fetch_response::PartitionData;

use super::log::{Attempt, Chunk, FORMAT, Failure, Log, MAX_BATCH_BYTES, Position, Topic};
use crate::host::{REGISTRY_FORMAT_KEY, SCHEMAS_TOPIC};
use crate::registry::errors;

/// Time for one request. After it the leader is looked up again, in case it has frozen.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for which the leader holds a fetch at the log's end.
const MAX_WAIT: Duration = Duration::from_secs(10);
const FETCH_BYTES: i32 = 1 << 20;
const MAX_DECOMPRESSED_BYTES: usize = 4 * MAX_BATCH_BYTES;
const CLEANUP_POLICY: &str = "cleanup.policy";

/// A broker answers the requests of a connection in order, so the two kinds that wait have clients of their own.
pub(crate) struct KafkaLog {
    partition: TopicPartition,
    reader: Client,
    writer: Client,
    waiter: Client,
}

impl KafkaLog {
    pub(crate) fn new(config: &ClientConfig) -> Self {
        let client = |request_timeout| Client::new(ClientConfig { request_timeout, max_attempts: 1, ..config.clone() });
        Self {
            partition: TopicPartition::new(SCHEMAS_TOPIC, 0),
            reader: client(REQUEST_TIMEOUT),
            writer: client(REQUEST_TIMEOUT),
            waiter: client(REQUEST_TIMEOUT + MAX_WAIT),
        }
    }

    /// The topic, by this node's metadata.
    async fn topic(&self) -> Result<Option<Topic>, Failure> {
        let metadata = self.reader.refresh(Some(&[SCHEMAS_TOPIC]), false).await?;
        let Some(topic) = metadata.topics.get(SCHEMAS_TOPIC) else { return Ok(None) };
        let (_, partition) = self.reader.leader(&self.partition).await?;
        let admin = Admin::new(self.reader.clone());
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
        let results = Admin::new(self.reader.clone()).create_topics(&[probe], true).await?;
        match results.into_iter().find_map(|(_, result)| result.err()) {
            Some(error) if already_exists(&error) => Err(passing("this node does not know the topic yet")),
            Some(error) if error.is_retriable() => Err(error.into()),
            _ => Ok(()),
        }
    }

    async fn offset(&self, spec: OffsetSpec) -> Result<i64, Failure> {
        let listed = self.reader.list_offsets(&[(self.partition.clone(), spec)], Isolation::ReadCommitted).await?;
        listed.values().find_map(|listed| listed.offset).ok_or_else(incomplete)
    }

    async fn fetch(
        &self,
        client: &Client,
        topic: Topic,
        offset: i64,
        wait: Duration,
    ) -> Result<PartitionData, Failure> {
        let position = FetchPosition { partition: 0, leader_epoch: topic.leader_epoch, offset, last_epoch: None };
        let bounds = FetchBounds::of_partition(Isolation::ReadCommitted, wait, FETCH_BYTES);
        self.update_leader(client, topic);
        let (leader, _) = client.leader(&self.partition).await?;
        let fetched = client.fetch_batches(leader, topic.id, &[position], bounds).await?;
        check(fetched.error_code)?;
        fetched.partitions.into_iter().next().ok_or_else(incomplete)
    }

    /// Makes `client` look the leader up again, unless it knows the one of `topic` at the address that the reader has.
    fn update_leader(&self, client: &Client, topic: Topic) {
        let known = client.metadata();
        let id = known.topics.get(SCHEMAS_TOPIC).and_then(|known| known.id);
        let epoch = known.partition(SCHEMAS_TOPIC, self.partition.partition).map(|known| known.leader_epoch.get());
        if (id, epoch) != (Some(topic.id), Some(topic.leader_epoch)) || known.brokers != self.reader.metadata().brokers
        {
            client.invalidate(SCHEMAS_TOPIC);
        }
    }
}

impl Log for KafkaLog {
    fn describe(&self) -> Attempt<'_, Option<(Topic, i64)>> {
        Box::pin(async {
            match self.topic().await? {
                Some(topic) => Ok(Some((topic, self.offset(OffsetSpec::Latest).await?))),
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
            self.writer.refresh(Some(&[]), false).await?;
            let results = Admin::new(self.writer.clone()).create_topics(&[topic], false).await?;
            let error = results.into_iter().find_map(|(_, result)| result.err());
            error.filter(|error| !already_exists(error)).map_or(Ok(()), |error| Err(error.into()))
        })
    }

    fn continues(&self, topic: Topic, position: Position) -> Attempt<'_, bool> {
        Box::pin(async move {
            let Position { offset, epoch: last_epoch @ Some(_) } = position else { return Ok(position.offset == 0) };
            let position = FetchPosition { partition: 0, leader_epoch: topic.leader_epoch, offset, last_epoch };
            let (leader, _) = self.reader.leader(&self.partition).await?;
            let checks = self.reader.check_epochs(leader, SCHEMAS_TOPIC, &[position]).await?;
            checks.first().ok_or_else(incomplete)?.is_continued.map_err(refused)
        })
    }

    fn read(&self, topic: Topic, mut offset: i64) -> Attempt<'_, Chunk> {
        Box::pin(async move {
            let mut data = self.fetch(&self.reader, topic, offset, Duration::ZERO).await?;
            if data.error_code == ErrorCode::OffsetOutOfRange.code() {
                offset = offset.max(self.offset(OffsetSpec::Earliest).await?);
                data = self.fetch(&self.reader, topic, offset, Duration::ZERO).await?;
            }
            check(data.error_code)?;
            let (bytes, aborted) = (data.records.unwrap_or_default(), data.aborted_transactions.unwrap_or_default());
            let found = visible(&bytes, offset, Some(&aborted), MAX_DECOMPRESSED_BYTES).map_err(|error| {
                Failure::Lasting(errors::store(format_args!("{SCHEMAS_TOPIC} is damaged at offset {offset}: {error}")))
            })?;
            let next = Position { offset: found.next_offset, epoch: epoch_before(&bytes, found.next_offset) };
            Ok(Chunk { records: found.records, next })
        })
    }

    fn wait(&self, topic: Topic, offset: i64) -> Attempt<'_, ()> {
        Box::pin(async move { check(self.fetch(&self.waiter, topic, offset, MAX_WAIT).await?.error_code) })
    }

    fn append<'a>(&'a self, topic: Topic, end: i64, records: &'a [NewRecord]) -> Attempt<'a, AppendOutcome> {
        self.update_leader(&self.writer, topic);
        Box::pin(async move { Ok(self.writer.append_at(&self.partition, topic.id, end, records).await?) })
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

fn check(code: i16) -> Result<(), Failure> {
    match ErrorCode::from_code(code) {
        ErrorCode::None => Ok(()),
        code => Err(refused(code)),
    }
}

fn refused(code: ErrorCode) -> Failure {
    passing(&format!("it has answered {code:?}"))
}

fn incomplete() -> Failure {
    passing("its answer lacks the partition")
}

fn passing(reason: &str) -> Failure {
    Failure::Passing(errors::no_leader(reason))
}
