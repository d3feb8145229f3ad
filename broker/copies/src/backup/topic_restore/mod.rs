//! `weir topic restore`: brings a deleted or trimmed topic back from a backup, in a running cluster.
//!
//! 1. `choice` finds the backup among the heads in the bucket.
//! 2. A deleted topic, or one under another name, becomes a topic with a new id (`create`). A trimmed topic gets the
//!    backup's parts in front of its own (`in_place`). Both write only manifests and the backup's tails, so the time does
//!    not grow with the size of a tiered topic.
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
mod in_place;
mod objects;
mod seam;

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::time::timeout;
use weir_broker::cluster::administration::Administration;
use weir_broker::durability::tiering::{Standing, Tiering, is_lost};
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
use choice::{Held, Present, Search, Work};
use error::RestoreError;

/// The most requests that are carried out at a time. Each holds heads in memory.
static TURNS: Semaphore = Semaphore::const_new(2);

/// Time for the search for an older backup with other records. Its result is only a hint.
const HINT_PATIENCE: Duration = Duration::from_secs(1);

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
    node: Arc<Administration>,
    tiering: Arc<Tiering>,
    payer: Payer,
}

/// A backup that has the topic.
struct Chosen {
    backup: BackupId,
    head: Head,
    held: Held,
}

impl Backups {
    /// Answers a request that has been authorised. A restore that has begun goes on if the caller stops waiting.
    pub async fn restore_topic(
        &self,
        request: TopicRestoreRequest,
        payer: Payer,
    ) -> Result<TopicRestoreAnswer, Refused> {
        let restorer = Restorer { node: self.node.clone(), tiering: self.tiering.clone(), payer };
        let turn = TURNS.acquire().await;
        let task = self.tiering.runtime().spawn(async move {
            let answer = match request {
                TopicRestoreRequest::Restore(asked) => restorer.restore(&asked).await.map(TopicRestoreAnswer::Restored),
                TopicRestoreRequest::GroupOffsets { topic } => {
                    restorer.group_offsets(&topic).await.map(TopicRestoreAnswer::GroupOffsets)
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
        let mut search = Search::new(asked, Present::of(&image, &asked.name), Present::of(&image, asked.target()))?;
        let (later, mut backups): (Vec<_>, Vec<_>) =
            self.backups().await?.into_iter().partition(|backup| search.is_too_late(*backup));
        let mut damaged_ms = Vec::new();
        let work = loop {
            let Some(backup) = backups.pop() else {
                for backup in later {
                    if let Some(head) = self.head(backup).await? {
                        search.see_later(backup, head.image.topic_id(&asked.name).is_some());
                    }
                }
                break search.end()?;
            };
            let Some(head) = self.head(backup).await? else {
                damaged_ms.push(backup.cut_ms);
                continue;
            };
            if let Some(work) = search.see(backup, Held::of(&head, &asked.name))? {
                break work;
            }
        };
        let (Work::Create(backup) | Work::InPlace(backup) | Work::Done(backup)) = work;
        damaged_ms.retain(|cut_ms| *cut_ms > backup.cut_ms);
        if matches!(work, Work::Done(_)) {
            return Ok(Restored { damaged_ms, ..restored(Change::None, backup) });
        }

        let chosen = self.chosen(backup, &asked.name).await?;
        if !self.may_read(&image, &chosen, &asked.name) {
            return Err(RestoreError::NotReadThen(backup.cut_ms));
        }
        let outcome = match work {
            Work::Create(_) => self.create(asked, &chosen).await?,
            _ => self.in_place(asked, &chosen).await?,
        };
        tracing::info!(topic = asked.target(), from = asked.name, backup = %super::time(backup.cut_ms), "a topic was restored");
        // The driver may have decided to delete the backup before it learnt that it is borrowed.
        let has_expired = self.backups().await.is_ok_and(|kept| !kept.contains(&backup));
        let older = timeout(HINT_PATIENCE, self.older_backup(backups, &asked.name, &chosen)).await;
        Ok(Restored { damaged_ms, has_expired, older_backup_ms: older.ok().flatten(), ..outcome })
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

    async fn chosen(&self, backup: BackupId, name: &str) -> Result<Chosen, RestoreError> {
        let head = self.head(backup).await?.ok_or(RestoreError::BackupGone(backup.cut_ms))?;
        let held = Held::of(&head, name).ok_or(RestoreError::BackupGone(backup.cut_ms))?;
        Ok(Chosen { backup, head, held })
    }

    /// The time of the newest of `backups` that has records under `name` which the chosen one lacks.
    async fn older_backup(&self, backups: Vec<BackupId>, name: &str, chosen: &Chosen) -> Option<i64> {
        for backup in backups.into_iter().rev() {
            let held = self.head(backup).await.ok()?.and_then(|head| Held::of(&head, name));
            if held.is_some_and(|held| held.adds_to(&chosen.held)) {
                return Some(backup.cut_ms);
            }
        }
        None
    }

    async fn coverage(&self, mut topics: Vec<String>) -> Result<Option<Coverage>, RestoreError> {
        let image = self.node.image();
        if !image.has_backup_history() || self.tiering.store.standing() == Standing::ReadOnly {
            return Ok(None);
        }
        for backup in self.backups().await?.into_iter().rev() {
            let Some(head) = self.head(backup).await? else { continue };
            topics.retain(|name| {
                let held = Held::of(&head, name).filter(|held| image.topic_id(name) == Some(held.topic_id));
                !is_internal(name) && held.is_some_and(|held| held.has_records() && held.withheld.is_empty())
            });
            return Ok(Some(Coverage { backup_ms: backup.cut_ms, topics }));
        }
        Ok(None)
    }

    /// A head; `None` if it is damaged, or has expired since the listing.
    async fn head(&self, backup: BackupId) -> Result<Option<Head>, RestoreError> {
        match self.read_head(backup).await {
            Err(RestoreError::Store(error)) if is_lost(&error) => Ok(None),
            outcome => outcome.map(Some),
        }
    }

    async fn submit<R: Request>(&self, request: R) -> Result<R::Answer, RestoreError> {
        self.node.submit(request).await.map_err(RestoreError::NoController)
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
        older_backup_ms: None,
        has_expired: false,
    }
}
