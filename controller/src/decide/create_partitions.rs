//! CreatePartitions: adds partitions to topics; never removes any.
//!
//! Counterpart of Kafka's `ReplicationControlManager.createPartitions`. While the first partition is being reassigned,
//! Kafka counts its old and its new replicas together; here the new partitions get as many as it will have. The
//! coordinators' topics get none, although Kafka allows it: their keys would be looked for in other partitions.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex};
use weir_protocol::own_topics::USAGE_TOPIC;

use super::placement::ReplicaPlacer;
use super::topic_name::each_name_once;
use super::{ApiError, Context, Decision, MAX_PARTITIONS_PER_REQUEST, manual_assignment};
use crate::image::{MetadataImage, Topic};
use crate::record::{MetadataRecord, PartitionRecord};

/// Adds partitions to topics.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatePartitionsRequest {
    /// The topics.
    pub topics: Vec<NewPartitions>,
    /// Whether to check the request without changing anything.
    pub validate_only: bool,
}

/// A topic that should get more partitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPartitions {
    /// The topic's name.
    pub name: Arc<str>,
    /// Number of partitions that it should have afterwards.
    pub count: i32,
    /// The replicas of each new partition; `None` if the controller should place them.
    pub assignments: Option<Vec<Vec<BrokerId>>>,
}

/// The result for each topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatePartitionsResponse {
    /// The topics, in the order of the request; a repeated name is answered once.
    pub topics: Vec<CreatePartitionsResult>,
}

/// The result for one topic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreatePartitionsResult {
    /// Its name.
    pub name: Arc<str>,
    /// An error if it got no partitions.
    pub outcome: Result<(), ApiError>,
}

pub(super) fn decide(
    image: &MetadataImage,
    request: &CreatePartitionsRequest,
    context: &mut Context<'_>,
) -> Decision<CreatePartitionsResponse> {
    let mut records = Vec::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    let mut placer = None;
    for (topic, is_unique) in each_name_once(&request.topics, |topic| &topic.name) {
        let outcome = if let Err(repeated) = is_unique {
            Err(repeated)
        } else if context.defaults.internal_replication.contains_key(&topic.name) && &*topic.name != USAGE_TOPIC {
            let message = format!(
                "The partitions of {} cannot be changed: coordinators find each group and transaction by their number, \
                 and would lose those that exist. Move partitions to other brokers to spread the load.",
                topic.name
            );
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        } else if let Some(origin) = image.topic_link(&topic.name).filter(|origin| !origin.is_promoted()) {
            let message = format!("Link {} copies {}: add the partitions at its source.", origin.link, topic.name);
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        } else {
            let room = MAX_PARTITIONS_PER_REQUEST - records.len();
            let placer = placer.get_or_insert_with(|| ReplicaPlacer::new(image, context.seed));
            new_partitions(image, topic, placer, room)
        };
        // Lower epochs would mark the records as copied.
        let leader_epoch =
            image.topic_id(&topic.name).map_or(LeaderEpoch(0), |id| image.first_own_epoch(id).max(LeaderEpoch(0)));
        let record = |partition| MetadataRecord::Partition(PartitionRecord { leader_epoch, ..partition });
        let outcome = outcome.map(|partitions| records.extend(partitions.into_iter().map(record)));
        topics.push(CreatePartitionsResult { name: topic.name.clone(), outcome });
    }
    if request.validate_only {
        records.clear();
    }
    Decision { records, response: CreatePartitionsResponse { topics } }
}

pub(super) fn new_partitions(
    image: &MetadataImage,
    request: &NewPartitions,
    placer: &mut ReplicaPlacer,
    room: usize,
) -> Result<Vec<PartitionRecord>, ApiError> {
    let topic = image.topic_by_name(&request.name).ok_or_else(|| ApiError::bare(ErrorCode::UnknownTopicOrPartition))?;
    let additional = additional_partitions(topic, request.count)?;
    if let Some(assignments) = request.assignments.as_ref().filter(|given| given.len() != additional) {
        let message = format!(
            "Attempted to add {additional} additional partition(s), but only {} assignment(s) were specified.",
            assignments.len()
        );
        return Err(ApiError::new(ErrorCode::InvalidReplicaAssignment, message));
    }
    if additional > room {
        let message = "Excessively large number of partitions per request.";
        return Err(ApiError::new(ErrorCode::PolicyViolation, message));
    }
    let Some(first) = topic.partition(PartitionIndex(0)) else {
        let message = format!("Invalid state: topic {} appears to have no partitions.", topic.name);
        return Err(ApiError::new(ErrorCode::UnknownServerError, message));
    };
    let replication_factor = first.target_replication_factor();
    let indexes = (topic.partition_count() as i32..request.count).map(PartitionIndex);
    match &request.assignments {
        Some(assignments) => {
            let assigned = indexes.zip(assignments).map(|(index, brokers)| {
                manual_assignment::check(image, brokers, Some(replication_factor))?;
                manual_assignment::partition(image, topic.id, index, brokers)
            });
            assigned.collect()
        }
        None => {
            let replication_factor = i16::try_from(replication_factor).unwrap_or(i16::MAX);
            let placed = indexes.map(|index| {
                let placement = placer.place(replication_factor)?;
                let (replicas, directories) = (placement.replicas, placement.directories);
                manual_assignment::new_partition(image, topic.id, index, replicas, directories).ok_or_else(|| {
                    let message = format!(
                        "Unable to replicate the partition {replication_factor} time(s): All brokers are currently \
                         fenced or in controlled shutdown."
                    );
                    ApiError::new(ErrorCode::InvalidReplicationFactor, message)
                })
            });
            placed.collect()
        }
    }
}

fn additional_partitions(topic: &Topic, count: i32) -> Result<usize, ApiError> {
    let existing = topic.partition_count();
    let wanted = usize::try_from(count).unwrap_or(0);
    if wanted == existing {
        let message = format!("Topic already has {existing} partition(s).");
        Err(ApiError::new(ErrorCode::InvalidPartitions, message))
    } else if wanted < existing {
        let message = format!(
            "The topic {} currently has {existing} partition(s); {count} would not be an increase.",
            topic.name
        );
        Err(ApiError::new(ErrorCode::InvalidPartitions, message))
    } else {
        Ok(wanted - existing)
    }
}
