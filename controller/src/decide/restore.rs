//! Restore (Weir's own): fills an empty cluster from the image of a backup, and gives each cluster its generation.
//!
//! ```text
//! None ──Begin──► Begun ──Settings──► Chosen ──Topics, as often as needed──► None
//! ```
//!
//! Every step may be repeated, and the stage is in the metadata. So the next active controller continues a restore that
//! was interrupted. Users and ACLs come before the brokers register, because they may need them to log in. Topics come
//! after that, because their replicas are placed anew.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, ProducerId};

use super::manual_assignment::new_partition;
use super::placement::ReplicaPlacer;
use super::restore_topic::needs_pointers;
use super::{
    ApiError, Context, Decision, FeatureUpdate, FeatureUpdateType, REMOVED_VOTERS, check_brokers, config_changes,
    hold_deletions,
};
use crate::image::{
    BUCKET_VERSION_FEATURE, BUCKET_VERSION_WITH_HISTORY, ConfigResource, DELETION_HOLD, DeletionHold, FLEET,
    MetadataImage, SHORT_OF_DISK, STARTING_ZONES, Topic, is_balancer_note,
};
use crate::record::{
    BackupsRecord, BucketPointerRecord, BucketStateRecord, ConfigResourceType, FeatureLevelRecord, Loss,
    MetadataRecord, PartitionRecord, ProducerIdsRecord, RestoreStage, RestoredFrom, TopicLinkRecord, TopicOriginRecord,
    TopicRecord, UndoableChange, VisibleStartRecord,
};

/// Each restore skips this many leader epochs. Clients may have seen later ones than the backup has. A link knows a
/// restore by this jump, whichever release has made it.
pub const RESTORE_EPOCH_MARGIN: i32 = 100_000;

/// Each restore skips this many producer ids. The former cluster may have handed out more, and may still do so.
const PRODUCER_ID_MARGIN: i64 = 1 << 32;

/// A step takes no further topic or pointer once it has this many records.
const MAX_STEP_RECORDS: usize = 20_000;

/// Settings that describe the former cluster's nodes, disks and moves.
pub(super) const LEFT_BEHIND: [&str; 10] = [
    DELETION_HOLD,
    FLEET,
    SHORT_OF_DISK,
    STARTING_ZONES,
    REMOVED_VOTERS,
    "cordoned.log.dirs",
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "leader.replication.throttled.replicas",
    "follower.replication.throttled.replicas",
];

/// A step of a restore, or of the backups after it. The steps with an image are never forwarded: only the active
/// controller's own node takes them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum RestoreRequest {
    /// Gives a generation to a cluster that has none. With 0 it only asks. Only brokers of the previous release send it.
    Claim {
        /// The generation.
        generation: u64,
    },
    /// Begins the restore of an empty cluster.
    Begin {
        /// The generation of the restored cluster.
        generation: u64,
        /// Whether it writes nothing to the bucket.
        #[serde(default)]
        is_read_only: bool,
    },
    /// Takes over features, settings, users, ACLs, quotas and producer ids.
    Settings {
        /// The time of the backup's cut, by which later steps find the same backup.
        cut_ms: i64,
        /// The backup's image.
        #[serde(skip)]
        backup: Arc<MetadataImage>,
        /// The hold on deletions with which the restored cluster begins.
        #[serde(default)]
        hold: Option<DeletionHold>,
    },
    /// Takes over some of the topics that are still missing. The step that takes the last one ends the restore.
    Topics {
        /// The backup's image, with the pointers from which the replicas start.
        #[serde(skip)]
        backup: Arc<MetadataImage>,
    },
    /// Removes the pointers of topics that are not tiered: their replicas have the records by now.
    Release,
}

/// The cluster's generation.
pub type RestoreResponse = Result<u64, ApiError>;

pub(super) fn decide(
    image: &MetadataImage,
    request: &RestoreRequest,
    context: &mut Context<'_>,
) -> Decision<RestoreResponse> {
    let applied = step(image, request, context).and_then(|records| {
        // The records come from an object, so they are checked like any other input.
        let mut after = image.clone();
        records.iter().try_for_each(|record| after.apply(record)).map_err(|error| refused(error.to_string()))?;
        Ok(Decision { records, response: Ok(after.bucket().state().generation) })
    });
    applied.unwrap_or_else(|error| Decision::unchanged(Err(error)))
}

type Records = Result<Vec<MetadataRecord>, ApiError>;

fn step(image: &MetadataImage, request: &RestoreRequest, context: &Context<'_>) -> Records {
    let state = image.bucket().state();
    match (request, state.restore) {
        (RestoreRequest::Settings { backup, .. } | RestoreRequest::Topics { backup }, _)
            if backup.cluster_id() != image.cluster_id() =>
        {
            Err(refused("The backup is of another cluster."))
        }
        (&RestoreRequest::Claim { generation }, _) if state.generation == 0 && generation != 0 => {
            if image.feature_level(BUCKET_VERSION_FEATURE) < 1 {
                return Err(refused(format!("The feature {BUCKET_VERSION_FEATURE} is not finalized.")));
            }
            Ok(vec![BucketStateRecord { generation, ..state }.into()])
        }
        (&RestoreRequest::Begin { generation, is_read_only }, _) if state.generation == 0 => {
            if image.topic_count() > 0 {
                return Err(refused("The cluster has topics already."));
            }
            // A broker that takes part registers later. This one may serve clients, without the users and ACLs.
            if let Some(broker) = image.brokers().next() {
                return Err(refused(format!(
                    "Broker {} has joined without --restore. Stop all nodes, give them empty directories, and start each \
                     with --restore.",
                    broker.id
                )));
            }
            let begun = BucketStateRecord { generation, restore: RestoreStage::Begun, ..state };
            let level = if is_read_only { BUCKET_VERSION_WITH_HISTORY } else { 1 };
            let mut records = vec![feature(image, &BUCKET_VERSION_FEATURE.into(), level, context)?, begun.into()];
            records.extend(is_read_only.then(|| BackupsRecord { is_read_only, ..Default::default() }.into()));
            Ok(records)
        }
        (RestoreRequest::Settings { cut_ms, backup, hold }, RestoreStage::Begun) => {
            let mut records = settings(image, backup, *cut_ms, context)?;
            records.extend(hold.map(|hold| hold_deletions::begin(image, hold)));
            Ok(records)
        }
        (RestoreRequest::Topics { backup }, RestoreStage::Chosen { .. }) => topics(image, backup, context),
        (RestoreRequest::Release, RestoreStage::None) => {
            let released = image.restored_pointers().filter(|(topic_id, _)| !needs_pointers(image, *topic_id));
            let released = released.take(MAX_STEP_RECORDS);
            Ok(released
                .map(|(topic_id, partition)| BucketPointerRecord { topic_id, partition, pointer: None }.into())
                .collect())
        }
        _ => Ok(Vec::new()),
    }
}

fn refused(reason: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::InvalidRequest, reason.into())
}

fn feature(
    image: &MetadataImage,
    name: &Arc<str>,
    level: i16,
    context: &Context<'_>,
) -> Result<MetadataRecord, ApiError> {
    let (lowest, highest) = context.defaults.supported_features.get(name).copied().unwrap_or((0, 0));
    if !(lowest..=highest).contains(&level) {
        return Err(refused(format!("The backup has {name} at level {level}, which this release does not support.")));
    }
    let update = FeatureUpdate { name: name.clone(), level, update_type: FeatureUpdateType::Upgrade };
    check_brokers(image, &update).map_err(refused)?;
    Ok(FeatureLevelRecord { name: name.clone(), level }.into())
}

/// The number of restores since the backup's cluster. Each may have served clients, without leaving a backup.
fn restores_since(image: &MetadataImage, backup: &MetadataImage) -> u32 {
    image.bucket().state().ordinal().saturating_sub(backup.bucket().state().ordinal()).max(1)
}

fn settings(image: &MetadataImage, backup: &MetadataImage, cut_ms: i64, context: &Context<'_>) -> Records {
    let names = backup.features().chain(image.features().filter(|(name, _)| backup.feature_level(name) == 0));
    let changed = names.filter(|(name, _)| backup.feature_level(name) != image.feature_level(name));
    let is_read_only = image.bucket().backups().is_read_only;
    // A read-only restore needs the level with which it began.
    let changed = changed.filter(|(name, _)| !is_read_only || &***name != BUCKET_VERSION_FEATURE);
    let features = changed.map(|(name, _)| feature(image, name, backup.feature_level(name), context));
    let mut records = features.collect::<Result<Vec<_>, _>>()?;
    records.extend(backup.to_records().filter(|record| match record {
        MetadataRecord::Config(config) => {
            config.resource_type != ConfigResourceType::Topic
                && !LEFT_BEHIND.contains(&&*config.name)
                && !is_balancer_note(&config.name)
        }
        MetadataRecord::ClusterId(_)
        | MetadataRecord::FeatureLevel(_)
        | MetadataRecord::RegisterBroker(_)
        | MetadataRecord::Topic(_)
        | MetadataRecord::TopicLink(_)
        | MetadataRecord::TopicOrigin(_)
        | MetadataRecord::Partition(_)
        | MetadataRecord::ProducerIds(_)
        | MetadataRecord::Backups(_)
        | MetadataRecord::Undo(_)
        | MetadataRecord::VisibleStart(_)
        | MetadataRecord::StaticRetention(_)
        | MetadataRecord::BucketPointer(_)
        | MetadataRecord::BucketState(_) => false,
        _ => true,
    }));
    // Without these, a compaction that was waiting would begin. The records that other changes hide are in no backup.
    let retentions = backup.undo().changes().filter(|change| matches!(change.loss, Loss::Retention { .. }));
    let renumbered = (image.undo().next_id()..).zip(retentions);
    records.extend(renumbered.map(|(id, change)| UndoableChange { id, ..UndoableChange::clone(change) }.into()));
    let margin = PRODUCER_ID_MARGIN.saturating_mul(restores_since(image, backup).into());
    let next_producer_id = ProducerId(backup.next_producer_id().get().saturating_add(margin));
    records
        .push(ProducerIdsRecord { broker: BrokerId::NONE, broker_epoch: BrokerEpoch::NONE, next_producer_id }.into());
    if is_read_only || backup.has_backup_history() {
        let restored_from = Some(RestoredFrom { generation: backup.bucket().state().generation, cut_ms });
        let shared_sweeps = backup.bucket().backups().shared_sweeps.clone();
        records.push(BackupsRecord { is_read_only, restored_from, shared_sweeps, ..Default::default() }.into());
    }
    let (sweep, restore) = (backup.bucket().state().sweep, RestoreStage::Chosen { cut_ms });
    records.push(BucketStateRecord { sweep, restore, ..image.bucket().state() }.into());
    Ok(records)
}

fn topics(image: &MetadataImage, backup: &MetadataImage, context: &Context<'_>) -> Records {
    let (mut records, mut placer) = (Vec::new(), ReplicaPlacer::new(image, context.seed));
    for topic in backup.topics().filter(|topic| image.topic(topic.id).is_none()) {
        if records.len() >= MAX_STEP_RECORDS {
            return Ok(records);
        }
        records.push(TopicRecord { name: topic.name.clone(), topic_id: topic.id }.into());
        let origin = backup.links().of_topic(topic.id);
        records.extend(origin.map(|link| TopicLinkRecord { topic_id: topic.id, link: link.clone() }.into()));
        let restored = backup.bucket().origin(topic.id).cloned();
        records.extend(restored.map(|origin| TopicOriginRecord { topic_id: topic.id, origin }.into()));
        let resource = ConfigResource::topic(topic.name.clone());
        let configs = backup.topic_configs(&topic.name).into_iter().flat_map(|configs| configs.iter());
        for (name, value) in configs.filter(|(name, _)| !LEFT_BEHIND.contains(&&***name)) {
            records.push(config_changes::record(&resource, name, Some(value.clone())).into());
        }
        partitions(image, backup, topic, &mut placer, &mut records)?;
    }
    records.push(BucketStateRecord { restore: RestoreStage::None, ..image.bucket().state() }.into());
    Ok(records)
}

/// A partition and its pointer are in one change, so that no replica begins without the pointer.
fn partitions(
    image: &MetadataImage,
    backup: &MetadataImage,
    topic: &Topic,
    placer: &mut ReplicaPlacer,
    records: &mut Vec<MetadataRecord>,
) -> Result<(), ApiError> {
    let (topic_id, brokers) = (topic.id, image.brokers().filter(|broker| !broker.is_cordoned()).count());
    let margin = RESTORE_EPOCH_MARGIN.saturating_mul(restores_since(image, backup).cast_signed());
    for (partition, former) in topic.partitions() {
        let factor = former.target_replication_factor().min(brokers).max(1);
        let placement = placer.place(i16::try_from(factor).unwrap_or(i16::MAX))?;
        let placed = new_partition(image, topic_id, partition, placement.replicas, placement.directories);
        let placed = placed.ok_or_else(|| ApiError::new(ErrorCode::BrokerNotAvailable, "No broker is in service."))?;
        let leader_epoch = LeaderEpoch(former.leader_epoch.get().saturating_add(margin));
        records.push(PartitionRecord { leader_epoch, ..placed }.into());
        let start = backup.undo().visible_start(topic_id, partition);
        records.extend(start.map(|start| VisibleStartRecord { topic_id, partition, start }.into()));
        if let Some(pointer) = backup.bucket().pointer(topic_id, partition) {
            records.push(BucketPointerRecord { topic_id, partition, pointer: Some(*pointer) }.into());
        }
    }
    Ok(())
}
