//! `weir backup reclaim`: the operator gives the bucket to this cluster.
//!
//! The cluster takes a generation above every other. The backups of the other cluster stay for their retention, with all
//! that they reach, so a restore to their time still works.

use ahash::AHashMap;
use weir_broker::durability::tiering::on_disk;
use weir_controller::decide::{BackupsRequest, Lineage};
use weir_controller::image::StepBack;
use weir_private::backups::Reclaimed;
use weir_protocol::ids::Offset;

use super::{BucketRelation, Look, troubles};
use crate::backup::head::{Head, HeadName, LogCopy};
use crate::backup::lost::lineage::RESTORE_SWEEP_MARGIN;
use crate::backup::{Backups, generation};

/// Sweep numbers that are skipped, so that no object of the other cluster can be committed any more.
const SWEEP_MARGIN: u32 = 2;

impl Backups {
    /// Returns `None`, and changes nothing, if the bucket is the cluster's already.
    pub async fn reclaim(&self, dry_run: bool) -> Result<Option<Reclaimed>, String> {
        if self.node.image().bucket().backups().is_read_only {
            return Err("this cluster is a read-only restore, which never writes to the bucket".to_owned());
        }
        let mut ownership = self.ownership.lock().await;
        let look = self.look(&mut ownership, true).await?;
        let trouble = troubles::of(look.verdict, look.found, self.cluster_id());
        match look.verdict {
            BucketRelation::Own | BucketRelation::Unmarked => return Ok(None),
            BucketRelation::Occupied => return Err(format!("{}: {}", trouble.what, trouble.next)),
            _ => {}
        }
        let newest = look.heads.last().copied();
        let foreign = newest.filter(|head| !look.lineage.backups.knows((*head).into()));
        let head = match newest {
            Some(newest) => self.read_head(newest).await.map_err(|error| error.to_string())?,
            None => None,
        };
        let ahead = match head.as_ref().filter(|_| foreign.is_some()) {
            Some(head) => self.ahead(head, self.common_backup(head, &look).await.as_ref()).await,
            None => Vec::new(),
        };
        if !dry_run {
            let from = look.lineage.generation;
            let generation = generation::after(look.found.generation().max(Some(from)));
            // A restore writes objects before its first head, so the numbers that it may have used are skipped too.
            let restores = generation::ordinal(generation) - generation::ordinal(from);
            let own =
                self.node.image().bucket().state().sweep.saturating_add(RESTORE_SWEEP_MARGIN.saturating_mul(restores));
            let sweep = head.map_or(0, |head| head.image.bucket().state().sweep).max(own).saturating_add(SWEEP_MARGIN);
            let hold = Some(self.node.new_deletion_hold(StepBack::Reclaim));
            self.ask_controller(BackupsRequest::Reclaim { from, generation, newest: look.found.head, sweep, hold })
                .await?;
            self.put_marker(generation).await?;
            self.wake.notify_one();
        }
        Ok(Some(Reclaimed {
            cause: trouble.what,
            foreign_cut_ms: foreign.map(|head| head.cut_ms),
            ahead,
            retention_ms: self.retention_ms(),
        }))
    }

    /// The last backup that both this cluster and the one that made `foreign` go on from, if it can be read.
    async fn common_backup(&self, foreign: &Head, look: &Look) -> Option<Head> {
        let Lineage { generation, backups } = &look.lineage;
        let restored_from = foreign.image.bucket().backups().restored_from;
        let branch = restored_from.filter(|_| foreign.image.bucket().state().generation != *generation);
        let is_common = |head: &&HeadName| {
            let id = (**head).into();
            backups.knows(id) && branch.is_none_or(|branch| branch.includes(id))
        };
        self.read_head(*look.heads.iter().rfind(is_common)?).await.ok()?
    }

    /// The partitions of which `foreign` may have records that this cluster lacks, with their ends there: it ends later, or both
    /// have gone on since the `common` backup. Where this broker has no replica, it knows only the end of the uploads.
    async fn ahead(&self, foreign: &Head, common: Option<&Head>) -> Vec<(String, i64)> {
        let image = self.node.image();
        let common: AHashMap<_, _> = common.iter().flat_map(|it| &it.partitions).map(|it| (it.key(), it.end)).collect();
        let mut ahead = Vec::new();
        for saved in foreign.partitions.iter().filter(|saved| saved.pointer.is_some() || saved.copy().is_some()) {
            let Some(topic) = foreign.image.topic(saved.topic_id) else { continue };
            let pointer = image.bucket().pointer(saved.topic_id, saved.partition);
            let replica = self.transactions.partitions.get(saved.topic_id, saved.partition);
            let end_on_disk = replica.as_ref().and_then(|replica| Some(replica.opened_log()?.log_end_offset()));
            let ends_later = pointer.map(|it| it.end.offset).max(end_on_disk) < Some(saved.end);
            let has_gone_on = common.get(&saved.key()).copied().unwrap_or(Offset(0)) < saved.end;
            let has_same_end = async || match saved.copy() {
                Some(LogCopy { pointer, last_crc: Some(crc), .. }) => {
                    let replica = replica.clone();
                    on_disk(move || replica?.batch_crc(pointer.end.offset + -1)).await.flatten() == Some(crc)
                }
                last => last.is_none() && saved.pointer.map(|it| it.end) == pointer.map(|it| it.end),
            };
            if ends_later || (has_gone_on && !has_same_end().await) {
                ahead.push((format!("{}-{}", topic.name, saved.partition), saved.end.get()));
            }
        }
        ahead.sort_unstable();
        ahead
    }
}
