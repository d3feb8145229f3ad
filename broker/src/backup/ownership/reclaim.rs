//! `weir backup reclaim`: the operator gives the bucket to this cluster.
//!
//! The cluster takes a generation above every other. The backups of the other cluster stay for their retention, with all
//! that they reach, so a restore to their time still works.

use weir_controller::decide::BackupsRequest;
use weir_controller::image::{MetadataImage, StepBack};
use weir_insight::backups::Reclaimed;

use super::{Verdict, troubles};
use crate::backup::head::Head;
use crate::backup::{Backups, generation};

/// The most partitions that are named.
const MAX_NAMED_PARTITIONS: usize = 1_000;

/// Sweep numbers that are skipped, so that no object of the other cluster can be committed any more.
const SWEEP_MARGIN: u32 = 2;

impl Backups {
    /// Returns `None`, and changes nothing, if the bucket is the cluster's already.
    pub(crate) async fn reclaim(&self, dry_run: bool) -> Result<Option<Reclaimed>, String> {
        if self.node.image().bucket().backups().is_read_only {
            return Err("this cluster is a read-only restore, which never writes to the bucket".to_owned());
        }
        let mut ownership = self.ownership.lock().await;
        let look = self.look(&mut ownership, true).await?;
        let trouble = troubles::of(look.verdict, look.found, self.cluster_id());
        match look.verdict {
            Verdict::Own | Verdict::Unmarked => return Ok(None),
            Verdict::Occupied => return Err(format!("{}: {}", trouble.what, trouble.next)),
            Verdict::Empty | Verdict::Behind | Verdict::TakenOver | Verdict::Diverged => {}
        }
        let newest = look.heads.last().copied();
        let foreign = newest.filter(|head| !look.lineage.backups.knows((*head).into()));
        let head = match newest {
            Some(newest) => self.read_head(newest).await.map_err(|error| error.to_string())?,
            None => None,
        };
        let ahead = head.as_ref().filter(|_| foreign.is_some()).map(|head| self.ahead(head, &self.node.image()));
        if !dry_run {
            let from = look.lineage.generation;
            let generation = generation::after(look.found.generation().max(Some(from)));
            let sweep = head.map_or(0, |head| head.image.bucket().state().sweep.saturating_add(SWEEP_MARGIN));
            let hold = Some(self.node.new_deletion_hold(StepBack::Reclaim));
            self.ask_controller(BackupsRequest::Reclaim { from, generation, newest: look.found.head, sweep, hold })
                .await?;
            self.put_marker(generation).await?;
            self.wake.notify_one();
        }
        Ok(Some(Reclaimed {
            cause: trouble.what,
            foreign_cut_ms: foreign.map(|head| head.cut_ms),
            ahead: ahead.unwrap_or_default(),
            retention_ms: self.retention_ms(),
        }))
    }

    /// The partitions of which `head` may have records that this cluster lacks, with their ends there. Where this broker has no
    /// replica, it knows only the end of the uploads.
    fn ahead(&self, head: &Head, image: &MetadataImage) -> Vec<(String, i64)> {
        let saved = head.partitions.iter().filter(|saved| saved.pointer.is_some() || !saved.copies.is_empty());
        let ahead = saved.filter_map(|saved| {
            let uploaded = image.bucket().pointer(saved.topic_id, saved.partition).map(|pointer| pointer.end.offset);
            let replica = self.transactions.partitions.get(saved.topic_id, saved.partition);
            let on_disk = replica.and_then(|replica| Some(replica.opened_log()?.log_end_offset()));
            let name = &head.image.topic(saved.topic_id)?.name;
            (uploaded.max(on_disk) < Some(saved.end)).then(|| (format!("{name}-{}", saved.partition), saved.end.get()))
        });
        let mut ahead: Vec<_> = ahead.collect();
        ahead.sort_unstable();
        ahead.truncate(MAX_NAMED_PARTITIONS);
        ahead
    }
}
