//! `weir topic restore`: brings a topic back from a backup, in a running cluster.
//!
//! 1. `choice` finds the backup among the heads in the bucket, and `held` the topic's records in it.
//! 2. They become a topic with a new id (`create`), if its replicas fit the disks. That writes only manifests and the backup's
//!    tails, so the time does not grow with the size of a tiered topic.
//! 3. `expiry` stops the restore if retention would delete the records again.
//! 4. One decision of the controller commits the pointers and borrows the backup. Until then, only objects were written
//!    that nothing names, so a restore can be interrupted anywhere.
//! 5. The command asks for the groups' offsets in that backup (`groups`), and commits them as its user.
//!
//! The tables of contents of the inherited objects name the former topic id. The sweep finds the new one through
//! [`BucketImage::heirs`](weir_controller::image::BucketImage::heirs).

mod choice;
mod create;
mod error;
mod expiry;
mod groups;
mod held;

use std::ops::Range;
use std::sync::Arc;

use tokio::sync::Semaphore;

use weir_broker::cluster::administration::Administration;
use weir_broker::durability::tiering::{Standing, Tiering};
use weir_broker::net::User;
use weir_broker::security::access::Access;
use weir_broker::security::{Operation, Resource};
use weir_bucket::layout::Manifest;
use weir_controller::decide::{ClusterLimits, Request};
use weir_controller::image::MetadataImage;
use weir_controller::record::BackupId;
use weir_coordinator::is_internal;
use weir_private::Refused;
use weir_private::topic_restore::{
    Change, Coverage, Offsets, RestoreTopic, Restored, TopicRestoreAnswer, TopicRestoreRequest,
};
use weir_protocol::error_code::ErrorCode;

use super::Backups;
use super::head::Head;
use super::lost::objects::{self, Objects};
use choice::Choice;
use error::RestoreError;
use held::Held;

/// The most requests that are carried out at a time. Each holds heads in memory.
static TURNS: Semaphore = Semaphore::const_new(2);

/// The most attempts at a restore whose pointers or sweep number have moved meanwhile.
const MAX_ATTEMPTS: usize = 4;

/// The user who asks, and whose quotas pay for a new topic.
pub struct Payer {
    pub user: User,
    /// Whether the user has Alter on the cluster, and so could grant itself any right.
    pub is_operator: bool,
    pub limits: Option<ClusterLimits>,
}

/// One request, on the thread `weir-bucket`.
struct Restorer {
    backups: Arc<Backups>,
    node: Arc<Administration>,
    tiering: Arc<Tiering>,
    payer: Payer,
}

/// A backup that has the topic.
struct Chosen {
    backup: BackupId,
    head: Head,
    held: Held,
    /// The times of later backups that are damaged.
    damaged_ms: Vec<i64>,
}

impl Backups {
    /// Answers a request that has been authorised. A restore that has begun goes on if the caller stops waiting.
    pub async fn restore_topic(
        self: &Arc<Self>,
        request: TopicRestoreRequest,
        payer: Payer,
    ) -> Result<TopicRestoreAnswer, Refused> {
        let restorer =
            Restorer { backups: self.clone(), node: self.node.clone(), tiering: self.tiering.clone(), payer };
        let turn = TURNS.acquire().await;
        let task = self.tiering.runtime().spawn(async move {
            let answer = match request {
                TopicRestoreRequest::Restore(asked) => restorer.restore(&asked).await.map(TopicRestoreAnswer::Restored),
                TopicRestoreRequest::GroupOffsets { topic } => {
                    restorer.group_offsets(&topic).await.map(TopicRestoreAnswer::GroupOffsets)
                }
                TopicRestoreRequest::OffsetsOfGroup { group, at_ms } => {
                    restorer.offsets_of_group(&group, at_ms).await.map(TopicRestoreAnswer::OffsetsOfGroup)
                }
                TopicRestoreRequest::Coverage { topics } => {
                    restorer.coverage(topics).await.map(TopicRestoreAnswer::Coverage)
                }
            };
            drop(turn);
            answer
        });
        task.await.map_err(|_| ErrorCode::BrokerNotAvailable)?.map_err(Refused::from)
    }
}

impl Restorer {
    async fn restore(&self, asked: &RestoreTopic) -> Result<Restored, RestoreError> {
        let image = self.node.image();
        if let Some(name) = [&*asked.name, asked.target()].into_iter().find(|name| is_internal(name)) {
            return Err(RestoreError::Internal(name.to_owned()));
        }
        self.check_cluster(&image)?;
        let chosen = match self.choose(&image, asked).await? {
            Choice::Restore(chosen) => chosen,
            Choice::Done(backup) => return Ok(restored(Change::None, backup)),
        };
        let backup = chosen.backup;
        if !self.may_read(&image, &chosen, &asked.name) {
            return Err(RestoreError::NotReadThen(backup.cut_ms));
        }
        let outcome = self.create(asked, &chosen).await?;
        tracing::info!(topic = asked.target(), from = asked.name, backup = %super::time(backup.cut_ms), "a topic was restored");
        // The driver may have decided to delete the backup before it learnt that it is borrowed.
        let has_expired = self.objects().heads().await.is_ok_and(|kept| !kept.contains(&backup.into()));
        Ok(Restored { damaged_ms: chosen.damaged_ms, has_expired, ..outcome })
    }

    /// The objects are read once, so they stay out of the cache.
    fn objects(&self) -> Objects<'_> {
        Objects::new(objects::Access::Stores(&self.tiering), self.node.controller.cluster_id())
    }

    /// ACLs go by name, and the name may have been another owner's. So a topic that is gone needs Read in its backup too.
    fn may_read(&self, image: &MetadataImage, chosen: &Chosen, name: &str) -> bool {
        let then = || Some(Arc::new(chosen.head.image.clone()));
        self.payer.is_operator
            || image.topic_id(name) == Some(chosen.held.topic_id)
            || Access::of_user(&self.node.security, &self.payer.user, |it| {
                it.allows(then, Operation::Read, Resource::Topic(name))
            })
    }

    fn check_cluster(&self, image: &MetadataImage) -> Result<(), RestoreError> {
        if !image.has_backup_history() {
            return Err(RestoreError::FeatureLevel);
        }
        match self.tiering.store.standing() {
            _ if self.tiering.store.is_own() => Ok(()),
            Standing::ReadOnly => Err(RestoreError::ReadOnly),
            _ => Err(RestoreError::NotOwner),
        }
    }

    async fn coverage(&self, mut topics: Vec<String>) -> Result<Option<Coverage>, RestoreError> {
        let image = self.node.image();
        if !image.has_backup_history() || self.tiering.store.standing() == Standing::ReadOnly {
            return Ok(None);
        }
        let mut heads = match self.heads(None).await {
            Err(RestoreError::NoBackup) => return Ok(None),
            heads => heads?,
        };
        let Some((backup, head)) = heads.next().await? else { return Ok(None) };
        topics.retain(|name| {
            let held = Held::of(&head, name).filter(|held| image.topic_id(name) == Some(held.topic_id));
            !is_internal(name) && held.is_some_and(|held| held.has_records() && held.withheld.is_empty())
        });
        Ok(Some(Coverage { backup_ms: backup.cut_ms, topics }))
    }

    async fn submit<R: Request>(&self, request: R) -> Result<R::Answer, RestoreError> {
        self.node.submit(request).await.map_err(RestoreError::NoController)
    }
}

impl Chosen {
    fn is_tiered(&self) -> bool {
        self.head.image.topic(self.held.topic_id).is_some_and(|topic| self.head.image.is_tiered(&topic.name))
    }
}

/// The ranges within `offsets` that the entries of a manifest flag as lost, by counting no bytes. `weir health` names the others once
/// the leader has checked its objects.
fn lost_in(manifest: &Manifest, offsets: Range<i64>) -> impl Iterator<Item = Offsets> {
    let partition = manifest.partition.get();
    let flagged = manifest.entries.iter().filter(|entry| entry.bytes == 0);
    let within = flagged.map(move |it| (it.start.get().max(offsets.start), it.end.get().min(offsets.end)));
    within.filter(|(start, end)| start < end).map(move |(start, end)| Offsets { partition, start, end })
}

/// An outcome without details.
fn restored(change: Change, backup: BackupId) -> Restored {
    Restored {
        change,
        backup_ms: backup.cut_ms,
        offsets: Vec::new(),
        missing: Vec::new(),
        aborted_transactions: 0,
        expiring_offsets: 0,
        former_defaults: Vec::new(),
        damaged_ms: Vec::new(),

        has_expired: false,
    }
}
