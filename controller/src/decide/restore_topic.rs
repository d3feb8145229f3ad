//! RestoreTopic (Weir's own): creates a topic together with the pointers to the records of a backup.
//!
//! It borrows the backup in the same change, so the cluster keeps its objects until later backups reach them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicId};

use super::create_topics::create_topic;
use super::placement::ReplicaPlacer;
use super::restore::LEFT_BEHIND;
use super::{ApiError, Context, CreateTopicResult, CreatedTopic, Decision, NewTopic, PointerChange};
use crate::image::{BUCKET_VERSION_FEATURE, BUCKET_VERSION_WITH_HISTORY, MetadataImage};
use crate::record::{
    BorrowedBackup, BucketPointer, BucketPointerRecord, MetadataRecord, RestoreStage, TopicOrigin, TopicOriginRecord,
};

/// The most partitions of a restored topic. Their records must fit one change.
const MAX_PARTITIONS: i32 = 100_000;

/// The most restores that the records of a topic may have gone through.
const MAX_ANCESTORS: usize = 1_000;

const REMOTE_STORAGE_ENABLE: &str = "remote.storage.enable";

/// Creates a topic from a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreTopicRequest {
    /// The new id. The broker chooses it, because the manifests name it.
    pub topic_id: TopicId,
    /// The topic, with at most as many replicas as it gets.
    pub topic: NewTopic,
    /// Whether the pointers name parts. Otherwise they name the backup's copies.
    pub is_tiered: bool,
    /// The pointers from which the replicas start.
    pub pointers: Vec<(PartitionIndex, BucketPointer)>,
    /// The origin. The partitions begin in its first own epoch, and the controller sets its `after_number`.
    pub origin: TopicOrigin,
    /// The present time.
    pub now_ms: i64,
    /// Whether to check the request without changing anything.
    pub validate_only: bool,
}

pub(super) fn decide(
    image: &MetadataImage,
    request: &RestoreTopicRequest,
    context: &mut Context<'_>,
) -> Decision<CreateTopicResult> {
    let mut records = Vec::new();
    let outcome = restore(image, request, context, &mut records);
    if outcome.is_err() || request.validate_only {
        records.clear();
    }
    Decision { records, response: CreateTopicResult { name: request.topic.name.clone(), outcome } }
}

fn restore(
    image: &MetadataImage,
    request: &RestoreTopicRequest,
    context: &Context<'_>,
    records: &mut Vec<MetadataRecord>,
) -> Result<CreatedTopic, ApiError> {
    let RestoreTopicRequest { topic_id, origin, .. } = request;
    check_cluster(image)?;
    if request.topic.num_partitions > MAX_PARTITIONS || origin.ancestors.len() > MAX_ANCESTORS {
        return Err(refused("The topic has too many partitions, or has been restored too often."));
    }
    if image.topic(*topic_id).is_some() {
        return Err(ApiError::new(ErrorCode::TopicAlreadyExists, "The topic has been restored already."));
    }
    let created = create(image, request, context, records)?;
    for record in records.iter_mut() {
        if let MetadataRecord::Partition(partition) = record {
            partition.leader_epoch = origin.first_own_epoch;
        }
    }
    for &(partition, after) in &request.pointers {
        if !(0..created.num_partitions).contains(&partition.get()) {
            return Err(refused("A pointer names a partition that the topic does not have."));
        }
        let pointer = PointerChange::Replace { before: None, after }.apply(None, image.bucket().state())?;
        records.push(BucketPointerRecord { topic_id: *topic_id, partition, pointer: Some(pointer) }.into());
    }
    note_origin(image, *topic_id, origin.clone(), request.now_ms, records);
    Ok(created)
}

/// Decides the topic as CreateTopics does.
fn create(
    image: &MetadataImage,
    request: &RestoreTopicRequest,
    context: &Context<'_>,
    records: &mut Vec<MetadataRecord>,
) -> Result<CreatedTopic, ApiError> {
    let brokers = image.brokers().filter(|broker| !broker.is_cordoned()).count();
    let mut topic = request.topic.clone();
    topic.replication_factor = topic.replication_factor.min(i16::try_from(brokers).unwrap_or(i16::MAX)).max(1);
    topic.configs.retain(|(name, _)| !LEFT_BEHIND.contains(&&**name));
    let attempt = |topic: &NewTopic, records: &mut Vec<MetadataRecord>| {
        let Context { next_offset, seed, catalog, defaults, full_log_dirs, .. } = *context;
        let mut given_id = || request.topic_id;
        let mut context =
            Context { next_offset, seed, fresh_topic_id: &mut given_id, catalog, defaults, full_log_dirs };
        records.clear();
        create_topic(image, topic, &mut context, &mut ReplicaPlacer::new(image, seed), records)
    };
    let is_tiered = |created: &CreatedTopic| {
        created.configs.get(REMOTE_STORAGE_ENABLE).is_some_and(|value| value.eq_ignore_ascii_case("true"))
    };
    let mut created = attempt(&topic, records)?;
    // Serverless mode tiers a topic that does not say otherwise.
    if is_tiered(&created) && topic.configs.iter().all(|(name, _)| &**name != REMOTE_STORAGE_ENABLE) {
        topic.configs.push((REMOTE_STORAGE_ENABLE.into(), Some("false".into())));
        created = attempt(&topic, records)?;
    }
    if is_tiered(&created) != request.is_tiered {
        let message = format!("A restore cannot change {REMOTE_STORAGE_ENABLE}. Change it afterwards.");
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }
    Ok(created)
}

fn check_cluster(image: &MetadataImage) -> Result<(), ApiError> {
    if !image.has_backup_history() {
        let message = format!("The feature {BUCKET_VERSION_FEATURE} is below {BUCKET_VERSION_WITH_HISTORY}.");
        return Err(ApiError::new(ErrorCode::UnsupportedVersion, message));
    }
    if image.bucket().backups().is_read_only || image.bucket().state().restore != RestoreStage::None {
        return Err(refused("The cluster is a read-only restore, or is being restored."));
    }
    Ok(())
}

/// Adds the record of the origin, and borrows its backup.
fn note_origin(
    image: &MetadataImage,
    topic_id: TopicId,
    origin: TopicOrigin,
    now_ms: i64,
    records: &mut Vec<MetadataRecord>,
) {
    let mut backups = image.bucket().backups().clone();
    let after_number = backups.announced.last().copied().max(backups.seen).map_or(0, |last| last.number);
    match backups.borrowed.iter_mut().find(|borrowed| borrowed.backup == origin.backup) {
        Some(borrowed) => borrowed.at_ms = borrowed.at_ms.max(now_ms),
        None => backups.borrowed.push(BorrowedBackup { backup: origin.backup, at_ms: now_ms }),
    }
    records.push(TopicOriginRecord { topic_id, origin: Arc::new(TopicOrigin { after_number, ..origin }) }.into());
    records.push(backups.into());
}

/// Whether the replicas of a topic that is not tiered may still need the pointers of its restore. They have all records
/// once a backup that began after the restore is complete. The first that was announced after it may have begun earlier.
pub(super) fn needs_pointers(image: &MetadataImage, topic_id: TopicId) -> bool {
    let complete = image.bucket().backups().seen.map_or(0, |seen| seen.number);
    image.bucket().origin(topic_id).is_some_and(|origin| complete <= origin.after_number.saturating_add(1))
}

fn refused(reason: &str) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, reason)
}
