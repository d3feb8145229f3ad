//! AlterReplicaLogDirs (34): moves replicas of this broker between its log directories (KIP-113).
//!
//! `weir topic clean` also asks it to compact logs now ([`weir_private::log_cleaning`]).

use std::sync::Arc;

use uuid::Uuid;
use weir_broker::api::call::Call;
use weir_broker::broker::Broker;
use weir_broker::net::Dispatch;
use weir_broker::partition::Placement;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::CLUSTER_METADATA_TOPIC;
use weir_private::numbers::LOG_CLEANING_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicPartition};
use weir_protocol::messages::alter_replica_log_dirs_response::{
    AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult,
};
use weir_protocol::messages::{AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse, TopicName};

use super::describe_log_dirs::absolute;
use super::log_cleaning::clean_soon;

/// The most partitions of one request that may start a move, or be compacted. Kafka has no such limit.
const MAX_MOVES_PER_REQUEST: usize = 10_000;

/// The change that a request asks for, of the partitions that it names for one directory.
#[derive(Clone, Copy)]
enum Wanted {
    /// They move to the directory with this id.
    Move(Uuid),
    /// They are compacted where they are.
    Clean,
}

pub(in crate::api) fn handle(call: Call, request: AlterReplicaLogDirsRequest) -> Dispatch {
    let authorised = call.authorise(Operation::Alter, Resource::Cluster);
    call.later(async move |call| {
        // Folders are created, possibly on a slow disk.
        let broker = Arc::clone(&call.node);
        let altered = tokio::task::spawn_blocking(move || alter(&broker, request, authorised)).await;
        altered.unwrap_or_else(|error| {
            tracing::error!(%error, "replicas could not be moved between log directories");
            AlterReplicaLogDirsResponse::default()
        })
    })
}

fn alter(
    broker: &Broker,
    request: AlterReplicaLogDirsRequest,
    authorised: Result<(), ErrorCode>,
) -> AlterReplicaLogDirsResponse {
    let dirs = broker.logs.dirs();
    let mut topics: Vec<AlterReplicaLogDirTopicResult> = Vec::new();
    let mut asked = 0;
    for dir in request.dirs {
        let found = dirs.iter().find(|known| *absolute(known) == *dir.path || known.path.to_str() == Some(&*dir.path));
        let wanted = authorised.and(match found {
            None if dir.path.is_empty() && dir.unknown_tagged_fields.contains_key(&LOG_CLEANING_TAG) => {
                Ok(Wanted::Clean)
            }
            None => Err(ErrorCode::LogDirNotFound),
            Some(known) if known.offline.is_some() => Err(ErrorCode::KafkaStorageError),
            Some(known) => Ok(Wanted::Move(known.id)),
        });
        for topic in dir.topics {
            let altered = topic.partitions.iter().map(|&index| {
                asked += 1;
                let answer = AlterReplicaLogDirPartitionResult::default().with_partition_index(index);
                let outcome = match wanted {
                    Ok(_) if asked > MAX_MOVES_PER_REQUEST => Err(ErrorCode::InvalidRequest),
                    Ok(Wanted::Move(to)) => begin(broker, &topic.name, PartitionIndex(index), to),
                    Ok(Wanted::Clean) => return clean_soon(broker, &topic.name, answer),
                    Err(code) => Err(code),
                };
                answer.with_error_code(outcome.err().unwrap_or(ErrorCode::None).code())
            });
            let altered: Vec<_> = altered.collect();
            match topics.iter_mut().find(|known| known.topic_name == topic.name) {
                Some(known) => known.partitions.extend(altered),
                None => topics.push(
                    AlterReplicaLogDirTopicResult::default()
                        .with_topic_name(TopicName(topic.name.0.clone()))
                        .with_partitions(altered),
                ),
            }
        }
    }
    AlterReplicaLogDirsResponse::default().with_results(topics)
}

fn begin(broker: &Broker, topic: &str, index: PartitionIndex, to: Uuid) -> Result<(), ErrorCode> {
    if topic == CLUSTER_METADATA_TOPIC {
        return Err(ErrorCode::InvalidTopicException);
    }
    match broker.partitions.find(&broker.image(), topic, index) {
        Placement::Local(partition) => broker.moves.begin(&partition, to).map_err(|error| {
            tracing::warn!(partition = %partition.topic_partition(), reason = error.message, "a replica does not move to another log directory");
            error.code
        }),
        // If this replica comes here later, it is created in the wanted directory. Until then Kafka's tools repeat the
        // request.
        Placement::Elsewhere(_) | Placement::Unknown => {
            broker.partitions.local().prefer(TopicPartition { topic: topic.into(), partition: index }, to);
            Err(ErrorCode::ReplicaNotAvailable)
        }
    }
}
