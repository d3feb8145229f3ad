//! The bucket is asked before it is changed: every broker checks that it is its cluster's, twice in each upload interval.
//!
//! The driver announces each backup in the metadata before it writes the head. So a clone, a disk snapshot and a recovered
//! quorum find a head that they do not know, and a broker whose bucket is not the shared one misses a head that they know. Each
//! then writes and deletes nothing, until the cause is gone or an operator runs `weir backup reclaim`.
//!
//! A cluster that has started from a copy of a disk does the same even if it knows the newest head, because the original may
//! only be stopped.
//!
//! Only the driver writes a marker, and a backup needs every broker to have found it. A broker drops no segment before it has
//! read a head.
//!
//! | file | owns |
//! |---|---|
//! | `verdict` | the rule |
//! | `troubles` | the words for `weir health` |
//! | `reclaim` | the operator's decision |

mod reclaim;
mod troubles;
mod verdict;

use std::fs;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use weir_broker::durability::tiering::{Standing, on_disk};
use weir_controller::decide::{BackupsRequest, Lineage};
use weir_controller::image::{BUCKET_VERSION_FEATURE, MetadataImage, StepBack};
use weir_protocol::clock::now_ms;

use super::head::{Head, HeadName};
use super::{Backups, generation};
use verdict::{BucketRelation, Found, judge};

const TROUBLE: &str = "bucket generation";

/// Time for which a bucket may lack the cluster's objects before that is a trouble: the driver may be writing the first ones.
const LACK_PATIENCE: Duration = Duration::from_secs(5);

/// A broker's memory between two checks.
#[derive(Default)]
pub(super) struct Ownership {
    /// The generation of which this broker has read a head.
    proved: u64,
    /// The last head that was found not to be ahead of metadata without announcements.
    accepted: Option<HeadName>,
    lacking_since: Option<Instant>,
}

/// The result of a look at the bucket.
pub(super) struct Look {
    /// The heads, in their order.
    pub(super) heads: Vec<HeadName>,
    pub(super) lineage: Lineage,
    found: Found,
    verdict: BucketRelation,
}

impl Backups {
    /// Fails unless the bucket is the cluster's, and sets the store's standing. An error of the store leaves that unchanged.
    pub(super) async fn check_ownership(&self, is_driver: bool) -> Result<Look, String> {
        let store = &self.tiering.store;
        if self.node.image().bucket().backups().is_read_only {
            store.set_standing(Standing::ReadOnly);
            self.node.troubles.raise(TROUBLE, troubles::read_only());
            return Err("it is a read-only restore".to_owned());
        }
        let mut ownership = self.ownership.lock().await;
        let mut look = self.look(&mut ownership, is_driver).await?;
        let has_uploads = self.node.image().bucket().pointers().any(|(_, pointer)| !pointer.is_empty());
        match look.verdict {
            BucketRelation::Own => {}
            BucketRelation::Unmarked if is_driver => self.put_marker(look.lineage.generation).await?,
            BucketRelation::Unmarked if look.found.generation() == Some(look.lineage.generation) => {}
            BucketRelation::Empty if is_driver && !has_uploads && look.lineage.backups.knows_none() => {
                look.lineage = self.begin_bucket(&look.lineage).await?
            }
            _ => return Err(self.stop_writes(&mut ownership, &look).await),
        }
        ownership.lacking_since = None;
        self.node.troubles.clear(TROUBLE);
        let generation = look.lineage.generation;
        if let Some(newest) = look.heads.last().filter(|newest| newest.generation == generation) {
            self.node.newest_backup_ms.fetch_max(newest.cut_ms, Ordering::Relaxed);
            // This fails for a broker that lacks the driver's master key.
            if ownership.proved != generation && store.can_read(&newest.path(self.cluster_id())).await {
                ownership.proved = generation;
            }
        }
        store.set_standing(if ownership.proved == generation { Standing::Proved } else { Standing::Own });
        Ok(look)
    }

    /// Notes a head that this broker has written.
    pub(super) async fn accept(&self, head: HeadName) {
        self.ownership.lock().await.accepted = Some(head);
    }

    /// Lists markers and heads, and judges them. Changes nothing.
    async fn look(&self, ownership: &mut Ownership, is_thorough: bool) -> Result<Look, String> {
        let seen = self.node.image().bucket().backups().seen;
        let markers = self.tiering.store.list_folder(&generation::folder(self.cluster_id())).await;
        let marker = generation::newest_in(&markers.map_err(|error| error.to_string())?);
        let heads = self.tiering.store.list_folder(&HeadName::folder(self.cluster_id())).await;
        let heads = HeadName::all_in(&heads.map_err(|error| error.to_string())?);
        let found = Found { marker, head: heads.last().copied().map(Into::into) };
        let image = self.node.image();
        let mut lineage =
            Lineage { generation: image.bucket().state().generation, backups: image.bucket().backups().clone() };
        if judge(found, seen, &lineage) != BucketRelation::Own {
            // This broker's image may lag.
            lineage = self.ask_controller(BackupsRequest::Look).await?;
        }
        let mut verdict = judge(found, seen, &lineage);
        if let Some(&newest) = heads.last().filter(|newest| newest.generation == lineage.generation)
            && matches!(verdict, BucketRelation::Own | BucketRelation::Unmarked)
            && (is_thorough || self.tiering.store.is_superseded())
            && lineage.backups.knows_none()
            && ownership.accepted != Some(newest)
        {
            // The answer comes once this broker's image is as new as the controller's.
            lineage = self.ask_controller(BackupsRequest::Look).await?;
            let head = self.read_head(newest).await.map_err(|error| error.to_string())?;
            if lineage.backups.knows_none() && head.is_some_and(|head| is_ahead(&head, &self.node.image())) {
                verdict = BucketRelation::Diverged;
            } else {
                ownership.accepted = Some(newest);
            }
        }
        if let Some(&newest) = heads.last()
            && matches!(verdict, BucketRelation::Own | BucketRelation::Unmarked)
            && self.may_be_a_clone(newest).await
        {
            verdict = BucketRelation::CopiedDisk;
        }
        Ok(Look { heads, lineage, found, verdict })
    }

    /// Puts a request to the controller.
    pub(super) async fn ask_controller(&self, request: BackupsRequest) -> Result<Lineage, String> {
        if self.node.image().feature_level(BUCKET_VERSION_FEATURE) < 1 {
            return Err(format!(
                "the feature {BUCKET_VERSION_FEATURE} is not finalized; `kafka-features.sh describe` shows it"
            ));
        }
        generation::in_answer(self.node.controller_client.submit(request).await)
    }

    /// Makes an empty bucket the cluster's. The generation is new, so the marker in another broker's bucket no longer counts.
    async fn begin_bucket(&self, before: &Lineage) -> Result<Lineage, String> {
        let from = before.generation;
        if from != 0 && !self.node.image().has_backup_history() {
            // The metadata know no backup at this level. With a new generation, the right bucket would seem to be behind.
            self.put_marker(from).await?;
            return Ok(before.clone());
        }
        let generation = generation::beside(from);
        let request = BackupsRequest::Reclaim { from, generation, newest: None, sweep: 0, hold: None };
        let lineage = self.ask_controller(request).await?;
        self.put_marker(lineage.generation).await?;
        Ok(lineage)
    }

    async fn put_marker(&self, generation: u64) -> Result<(), String> {
        let (name, content) = generation::object(self.cluster_id(), generation);
        self.tiering.store.put(&name, content).await.map_err(|error| error.to_string())
    }

    /// Ends this broker's writes and deletions, and returns the reason.
    async fn stop_writes(&self, ownership: &mut Ownership, look: &Look) -> String {
        let store = &self.tiering.store;
        let trouble = troubles::of(look.verdict, look.found, self.cluster_id());
        let is_foreign = matches!(
            look.verdict,
            BucketRelation::Occupied
                | BucketRelation::TakenOver
                | BucketRelation::Diverged
                | BucketRelation::CopiedDisk
        );
        let is_news = !store.is_superseded();
        store.set_standing(if is_foreign { Standing::Foreign } else { Standing::Unconfirmed });
        ownership.proved = 0;
        if is_foreign || ownership.lacking_since.get_or_insert_with(Instant::now).elapsed() >= LACK_PATIENCE {
            // The time of the newest backup changes while a clone runs, which is no news for the log.
            if is_news {
                self.node.troubles.raise(TROUBLE, trouble.clone());
            } else {
                self.node.troubles.raise_unlogged(TROUBLE, trouble.clone());
            }
        }
        if look.verdict == BucketRelation::Diverged && is_news && self.node.image().deletion_hold(now_ms()).is_none() {
            // A rollback in place leaves no trace on the disk. Without a controller, nothing is committed anyway.
            let _ = self.node.hold_deletions(StepBack::UnknownBackup).await;
        }
        trouble.what
    }

    /// Whether the cluster has started from a copy of a disk since the backup `newest`, and shares the bucket of the original.
    /// It does not if that is a directory which was copied too.
    async fn may_be_a_clone(&self, newest: HeadName) -> bool {
        let hold = self.node.image().last_deletion_hold();
        if !hold.is_some_and(|hold| hold.cause == StepBack::CopiedDisk && newest.cut_ms < hold.since_ms) {
            return false;
        }
        let Some(directory) = &self.directory else { return true };
        let head = directory.join(newest.path(self.cluster_id()));
        on_disk(move || is_copy(&head)).await != Some(true)
    }
}

/// Whether a file was created after its last change, as by `cp -a`, `rsync -a` or `tar`.
fn is_copy(file: &Path) -> bool {
    fs::metadata(file).and_then(|it| Ok(it.created()? > it.modified()?)).unwrap_or(false)
}

/// Whether a head is later than metadata that have announced no backup. None is announced at level 1 of the bucket's feature.
fn is_ahead(head: &Head, image: &MetadataImage) -> bool {
    let has_later_pointer = head.partitions.iter().any(|saved| {
        let is_tiered = image.topic(saved.topic_id).is_some_and(|topic| image.is_tiered(&topic.name));
        let own_end = image.bucket().pointer(saved.topic_id, saved.partition).map(|pointer| pointer.end.offset);
        is_tiered && saved.pointer.map(|pointer| pointer.end.offset) > own_end
    });
    head.notes.is_some() || head.image.bucket().state().sweep > image.bucket().state().sweep || has_later_pointer
}
