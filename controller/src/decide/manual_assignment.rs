//! Partitions whose replicas are named by the request instead of chosen by placement.

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId};

use super::ApiError;
use super::placement::default_directory;
use crate::image::{Fleet, MetadataImage, Stage};
use crate::record::PartitionRecord;

/// The replicas that a request wants for a new partition.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaAssignment {
    /// The partition; ignored when partitions are added to a topic, where the order of the assignments determines it.
    pub partition: PartitionIndex,
    /// Its replicas, the preferred leader first.
    pub brokers: Vec<BrokerId>,
}

/// Checks one assignment, as Kafka's `validateManualPartitionAssignment` does.
pub(super) fn check(
    image: &MetadataImage,
    brokers: &[BrokerId],
    replication_factor: Option<usize>,
) -> Result<(), ApiError> {
    let refuse = |message: String| Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
    if brokers.is_empty() {
        return refuse("The manual partition assignment includes an empty replica list.".to_owned());
    }
    let mut sorted = brokers.to_vec();
    sorted.sort_unstable();
    let fleet = Fleet::of(image);
    for (position, broker) in sorted.iter().enumerate() {
        if image.broker(*broker).is_none() {
            return refuse(format!(
                "The manual partition assignment includes broker {broker}, but no such broker is registered."
            ));
        }
        if fleet.stage(*broker) == Some(Stage::Retired) {
            return refuse(format!(
                "The manual partition assignment includes broker {broker}, which is being removed."
            ));
        }
        if position > 0 && sorted[position - 1] == *broker {
            return refuse(format!("The manual partition assignment includes the broker {broker} more than once."));
        }
    }
    match replication_factor {
        Some(expected) if expected != brokers.len() => refuse(format!(
            "The manual partition assignment includes a partition with {} replica(s), but this is not consistent with \
             previous partitions, which have {expected} replica(s).",
            brokers.len()
        )),
        _ => Ok(()),
    }
}

/// Returns the record of a new partition whose replicas a request named.
pub(super) fn partition(
    image: &MetadataImage,
    topic_id: TopicId,
    partition: PartitionIndex,
    brokers: &[BrokerId],
) -> Result<PartitionRecord, ApiError> {
    let directories = brokers.iter().map(|broker| default_directory(image, *broker)).collect();
    new_partition(image, topic_id, partition, brokers.to_vec(), directories).ok_or_else(|| {
        ApiError::new(
            ErrorCode::InvalidReplicaAssignment,
            format!(
                "All brokers specified in the manual partition assignment for partition {partition} are fenced or in \
                 controlled shutdown."
            ),
        )
    })
}

/// Returns the record of a new partition whose active replicas are in sync; `None` if no replica is active.
pub(super) fn new_partition(
    image: &MetadataImage,
    topic_id: TopicId,
    partition: PartitionIndex,
    replicas: Vec<BrokerId>,
    directories: Vec<Uuid>,
) -> Option<PartitionRecord> {
    let isr: Vec<_> = replicas.iter().copied().filter(|replica| image.is_active(*replica)).collect();
    Some(PartitionRecord {
        leader: *isr.first()?,
        isr,
        directories,
        ..PartitionRecord::new(topic_id, partition, replicas)
    })
}
