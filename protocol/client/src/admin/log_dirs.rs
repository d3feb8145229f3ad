//! Contents of brokers' log directories, and moves of replicas between those of one broker (KIP-113, KIP-827). Weir's
//! brokers also tell how far the logs are compacted, and compact them at once ([`weir_private::log_cleaning`]).

use futures_util::future::BoxFuture;
use weir_private::disk_forecast::decode_full_in;
use weir_private::log_cleaning::LogCleaning;
use weir_private::numbers::{FULL_IN_TAG, LOG_CLEANING_TAG};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use weir_protocol::messages::alter_replica_log_dirs_response::AlterReplicaLogDirPartitionResult;
use weir_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use weir_protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;
use weir_protocol::messages::{AlterReplicaLogDirsRequest, ApiKey, DescribeLogDirsRequest, StrBytes};

use crate::cluster::by_topic;
use crate::{Admin, ClientError, ItemResults};
use bytes::Bytes;
use std::time::Duration;

/// A log directory of a broker.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDir {
    /// Its path.
    pub path: String,
    /// Whether it is in use. A failed directory is listed without replicas.
    pub is_online: bool,
    /// Total and free bytes of its disk, if the broker reports them.
    pub space: Option<(u64, u64)>,
    /// The time until its disk is full at the present rate, if the broker expects that soon; zero if it refuses records
    /// already.
    pub full_in: Option<Duration>,
    /// The replicas in it.
    pub replicas: Vec<ReplicaLog>,
}

/// A replica's log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicaLog {
    /// The partition.
    pub partition: TopicPartition,
    /// Its size.
    pub size_bytes: u64,
    /// Number of records that it is behind.
    pub offset_lag: i64,
    /// Whether it is a copy that is still being moved into this directory from another.
    pub is_future: bool,
    /// The state of its compaction, if it was asked for and the broker tells it.
    pub cleaning: Option<LogCleaning>,
}

/// The answer of a broker that is asked to compact a log now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CleaningAnswer {
    /// It will, as soon as it can.
    Accepted,
    /// It cannot, for this reason.
    Refused(String),
    /// It does not know the request: it is another program than Weir.
    NotOffered,
}

impl Admin {
    /// DescribeLogDirs: the directories of this broker, with every replica in them.
    pub fn describe_log_dirs(&self, broker: BrokerId) -> BoxFuture<'_, Result<Vec<LogDir>, ClientError>> {
        Box::pin(
            async move { self.ask_for_log_dirs(broker, DescribeLogDirsRequest::default().with_topics(None)).await },
        )
    }

    /// DescribeLogDirs: the directories of this broker, with its replicas of `partitions`, or with every replica. Weir's
    /// brokers tell how far each is compacted.
    pub fn describe_cleaning<'a>(
        &'a self,
        broker: BrokerId,
        partitions: Option<&'a [TopicPartition]>,
    ) -> BoxFuture<'a, Result<Vec<LogDir>, ClientError>> {
        Box::pin(async move {
            let topics = partitions.map(|partitions| {
                let topic =
                    |(name, indexes)| DescribableLogDirTopic::default().with_topic(name).with_partitions(indexes);
                by_topic(partitions.iter().map(|it| (it, it.partition.get()))).map(topic).collect()
            });
            let request = DescribeLogDirsRequest::default()
                .with_topics(topics)
                .with_unknown_tagged_field(LOG_CLEANING_TAG, Bytes::new());
            self.ask_for_log_dirs(broker, request).await
        })
    }

    async fn ask_for_log_dirs(
        &self,
        broker: BrokerId,
        request: DescribeLogDirsRequest,
    ) -> Result<Vec<LogDir>, ClientError> {
        let request = request.with_unknown_tagged_field(FULL_IN_TAG, Bytes::new());
        let response = self.client().ask_broker(broker, &request).await?;
        self.check_code(ApiKey::DescribeLogDirs, "the log directories", response.error_code, None)?;
        Ok(response.results.iter().map(log_dir).collect())
    }

    /// AlterReplicaLogDirs: moves this broker's replicas of `partitions` to its directory at `path`.
    pub fn move_to_log_dir<'a>(
        &'a self,
        broker: BrokerId,
        path: &'a str,
        partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<ItemResults<TopicPartition, ()>, ClientError>> {
        Box::pin(async move {
            let dir = log_dir_with(path, partitions);
            let answers = self.alter_log_dirs(broker, dir).await?.into_iter().map(|(partition, answer)| {
                let subject = partition.to_string();
                let done = self.check_code(ApiKey::AlterReplicaLogDirs, &subject, answer.error_code, None);
                (partition, done)
            });
            Ok(answers.collect())
        })
    }

    /// Asks a broker to compact its replicas of `partitions` now, whatever their settings say about the time.
    pub fn clean_now<'a>(
        &'a self,
        broker: BrokerId,
        partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<ItemResults<TopicPartition, CleaningAnswer>, ClientError>> {
        Box::pin(async move {
            let dir = log_dir_with("", partitions).with_unknown_tagged_field(LOG_CLEANING_TAG, Bytes::new());
            let answers = self.alter_log_dirs(broker, dir).await?.into_iter().map(|(partition, answer)| {
                let reason = answer.unknown_tagged_fields.get(&LOG_CLEANING_TAG);
                let answered = match (ErrorCode::from_code(answer.error_code), reason) {
                    (ErrorCode::None, _) => Ok(CleaningAnswer::Accepted),
                    (_, Some(reason)) => Ok(CleaningAnswer::Refused(String::from_utf8_lossy(reason).into_owned())),
                    (ErrorCode::LogDirNotFound, None) => Ok(CleaningAnswer::NotOffered),
                    (_, None) => self
                        .check_code(ApiKey::AlterReplicaLogDirs, &partition.to_string(), answer.error_code, None)
                        .map(|()| CleaningAnswer::Accepted),
                };
                (partition, answered)
            });
            Ok(answers.collect())
        })
    }

    /// AlterReplicaLogDirs, for one directory.
    async fn alter_log_dirs(
        &self,
        broker: BrokerId,
        dir: AlterReplicaLogDir,
    ) -> Result<Vec<(TopicPartition, AlterReplicaLogDirPartitionResult)>, ClientError> {
        let request = AlterReplicaLogDirsRequest::default().with_dirs(vec![dir]);
        let response = self.client().ask_broker(broker, &request).await?;
        let answers = response.results.into_iter().flat_map(|topic| {
            let name = topic.topic_name.to_string();
            let partition = move |index| TopicPartition::new(&*name, PartitionIndex(index));
            topic.partitions.into_iter().map(move |answer| (partition(answer.partition_index), answer))
        });
        Ok(answers.collect())
    }
}

/// The directory at `path`, as a request to alter it names these partitions.
fn log_dir_with(path: &str, partitions: &[TopicPartition]) -> AlterReplicaLogDir {
    let topic = |(name, indexes)| AlterReplicaLogDirTopic::default().with_name(name).with_partitions(indexes);
    let topics = by_topic(partitions.iter().map(|it| (it, it.partition.get()))).map(topic);
    AlterReplicaLogDir::default().with_path(StrBytes::from_string(path.to_owned())).with_topics(topics.collect())
}

fn log_dir(dir: &DescribeLogDirsResult) -> LogDir {
    let replicas = dir.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| ReplicaLog {
            partition: TopicPartition::new(&**topic.name, PartitionIndex(partition.partition_index)),
            size_bytes: u64::try_from(partition.partition_size).unwrap_or(0),
            offset_lag: partition.offset_lag,
            is_future: partition.is_future_key,
            cleaning: partition.unknown_tagged_fields.get(&LOG_CLEANING_TAG).and_then(LogCleaning::decode),
        })
    });
    let space = u64::try_from(dir.total_bytes).ok().zip(u64::try_from(dir.usable_bytes).ok());
    let is_online = ErrorCode::from_code(dir.error_code).is_none();
    let full_in = dir.unknown_tagged_fields.get(&FULL_IN_TAG).and_then(decode_full_in);
    LogDir { path: dir.log_dir.to_string(), is_online, space, full_in, replicas: replicas.collect() }
}
