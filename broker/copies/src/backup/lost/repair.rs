//! The repair of a tiered partition: one survey, one search, and a new manifest if either has changed anything. The leader does
//! that by itself, and a follower for `weir topic skip-lost`.

use std::ops::Range;
use std::sync::Arc;

use weir_broker::durability::tiering::{MAX_SWAPS, is_worth_another_swap, new_object_id};
use weir_broker::partition::Partition;
use weir_bucket::BucketError;
use weir_bucket::layout::{Aborted, Manifest, Part};
use weir_controller::record::BucketPointer;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::lineage::Lineage;
use super::loss::{Cause, Loss, Piece, in_words, losses, named, without};
use super::objects::{Access, Objects, unless_lost};
use super::output::{Output, covering, pointer_to};
use super::producers::producers_at_end;
use super::salvage::Salvage;
use super::sources::Sources;
use super::survey::{Survey, Surveyed, manifest_of};
use super::{Losses, RepairError};

/// Pages up to this level are opened without a suspicion: those of the newest 4,000 parts or so.
pub(super) const ROUTINE_LEVEL: u8 = 2;

/// The work for one partition.
#[derive(Clone, Copy, Default)]
pub(super) struct Order<'a> {
    /// The parts with these offsets are read.
    pub(super) suspects: &'a [Range<Offset>],
    /// Whether further losses are looked for, and lost records are searched.
    pub(super) searches: bool,
    /// The offsets that an operator has given up.
    pub(super) given_up: &'a [Range<Offset>],
    /// For a follower, the end of the leader's gap.
    pub(super) gap_end: Option<Offset>,
}

/// The outcome of an order.
#[derive(Default)]
pub(super) struct Repaired {
    pub(super) lost: Vec<Loss>,
    pub(super) recovered: Vec<Loss>,
    pub(super) skipped: Vec<Loss>,
}

impl Order<'_> {
    pub(super) fn gives_up(&self, offsets: &Range<Offset>, log_start: Offset) -> bool {
        self.given_up.iter().any(|it| it.start <= offsets.start.max(log_start) && offsets.end <= it.end)
    }

    /// The offsets that are missing after `pointer`. `own_end` is the end of a gap that this broker has found.
    fn gap(&self, pointer: &BucketPointer, own_end: Option<Offset>, now_ms: i64) -> Option<Loss> {
        let offsets = pointer.end.offset..self.gap_end.or(own_end)?;
        let epoch = pointer.end.epoch;
        (!offsets.is_empty()).then_some(Loss { offsets, cause: Cause::Gap, entry: None, epoch, newest_ms: now_ms })
    }

    /// The hole that replaces `loss`, if the operator has given up all of it that has not expired. A range that covers only
    /// some of it gives up nothing: with a log start of 15, the loss 10..30 needs 15..30, and 15..29 leaves it.
    fn hole(&self, loss: &Loss, pointer: &BucketPointer) -> Option<Part> {
        let Range { start, end } = loss.offsets;
        let epoch = if end == pointer.end.offset { pointer.end.epoch } else { loss.epoch };
        self.gives_up(&loss.offsets, pointer.start.offset).then(|| Part::hole(start, end, epoch, loss.newest_ms))
    }
}

impl Losses {
    pub(super) fn objects(&self) -> Objects<'_> {
        Objects::new(Access::Stores(&self.tiering), self.node.controller.cluster_id())
    }

    pub(super) fn sources<'a>(&self, objects: &'a Objects<'a>, partitions: &[Arc<Partition>]) -> Sources<'a> {
        let lineage = Lineage::of(&self.node.image());
        Sources::new(objects, lineage, partitions.iter().map(|partition| partition.key()).collect())
    }

    pub(super) fn output<'a>(&self, objects: &'a Objects<'a>) -> Output<'a> {
        let sweep = self.node.image().bucket().state().sweep;
        Output::new(objects, sweep, new_object_id(sweep).random)
    }

    /// Whether this broker may write objects, and have pointers replaced.
    pub(super) fn may_repair(&self) -> bool {
        self.tiering.store.is_own() && self.node.image().has_backup_history()
    }

    /// Carries an order out, and notes the losses that remain.
    pub(super) async fn repair(
        &self,
        sources: &mut Sources<'_>,
        partition: &Arc<Partition>,
        order: Order<'_>,
    ) -> Result<Repaired, RepairError> {
        let mut attempt = 1;
        let repaired = loop {
            let is_tiered = partition.is_tiered();
            // The sources are in memory after the first attempt, so the pause is short. It stops neither other repairs nor
            // other brokers, so the pointer may move again.
            let _paused = if is_tiered && attempt > 1 { Some(self.tiering.pause_uploads().await) } else { None };
            if attempt > 1 {
                self.until_current(partition).await;
            }
            let outcome = if is_tiered {
                self.repair_tiered(sources, partition, order).await
            } else {
                self.repair_restored(sources, partition, order).await
            };
            match outcome {
                Err(RepairError::Rejected(error)) if attempt < MAX_SWAPS && is_worth_another_swap(&error) => {
                    attempt += 1
                }
                outcome => break outcome?,
            }
        };
        let name = |losses| named(&partition.topic().name, partition.index(), Offset(0), losses);
        for offsets in name(&repaired.recovered) {
            tracing::warn!("records were recovered from elsewhere: {}", in_words(&offsets));
        }
        for offsets in name(&repaired.skipped) {
            tracing::warn!("lost records are skipped, as an operator has requested: {}", in_words(&offsets));
        }
        self.note(partition, repaired.lost.clone());
        Ok(repaired)
    }

    async fn repair_tiered(
        &self,
        sources: &mut Sources<'_>,
        partition: &Arc<Partition>,
        order: Order<'_>,
    ) -> Result<Repaired, RepairError> {
        let key = partition.key();
        let objects = sources.objects;
        let log = partition.opened_log().filter(|_| !partition.awaits_bucket()).map(|log| Arc::clone(&log));
        let local_start = log.as_ref().map_or(Offset(0), |log| log.log_start_offset());
        let before = partition.pointer();
        let pointer = before.unwrap_or_else(|| covering(Offset(0), Offset(0), None));
        let Surveyed { mut pieces, mut is_changed, producers, .. } =
            self.survey(objects, partition, &pointer, order).await?;
        let has_gap =
            before.map_or_else(|| self.tiering.may_have_lost_pointer(partition), |_| partition.lost_gap().is_some());
        pieces.extend(order.gap(&pointer, has_gap.then_some(local_start), now_ms()).map(Piece::Lost));
        let found = losses(&pieces);
        if before.is_some() && !found.is_empty() {
            // The search may take long, and the disk must keep these records meanwhile.
            self.note(partition, found.clone());
        }
        if !self.may_repair() {
            return Ok(Repaired { lost: before.map_or_else(Vec::new, |_| found), ..Repaired::default() });
        }

        let mut output = self.output(objects);
        let image = self.node.image();
        if order.searches {
            let leader_epoch = image.partition(key.0, key.1).map_or(LeaderEpoch::NONE, |it| it.leader_epoch);
            let is_sweep_held = image.deletion_hold(now_ms()).is_some();
            let closed = aborted_across_holes(objects, &pieces).await?;
            let mut salvage = Salvage {
                sources: &mut *sources,
                output: &mut output,
                key,
                leader_epoch,
                log,
                is_sweep_held,
                takes_copies: before.is_some(),
                closed: &closed,
            };
            pieces = salvage.run(pieces).await?;
        }
        let recovered = without(&found, &losses(&pieces));
        if before.is_none() {
            // The log may have started later than at 0.
            pieces = pieces.into_iter().skip_while(|piece| piece.loss().is_some()).collect();
        }
        let mut skipped = Vec::new();
        for piece in &mut pieces {
            if let Some(loss) = piece.loss()
                && let Some(hole) = order.hole(loss, &pointer)
            {
                skipped.push(loss.clone());
                *piece = Piece::Sound(output.add(key, hole).await?);
            }
        }
        let lost = losses(&pieces);
        // The pointer does not pass the rest of a gap, so that other replicas keep what they have of it.
        pieces.pop_if(|last| last.loss().is_some_and(|loss| loss.cause == Cause::Gap));
        is_changed |= !recovered.is_empty() || !skipped.is_empty();

        if let Some(last) = pieces.last().filter(|_| is_changed) {
            let has_moved = last.end() != pointer.end.offset;
            let end_epoch = match last {
                _ if !has_moved => pointer.end.epoch,
                Piece::Sound(entry) if !entry.is_hole() => {
                    output.flush().await?;
                    objects.last_epoch(*entry).await?
                }
                _ => LeaderEpoch::NONE,
            };
            let mut manifest = Manifest::new(key.0, key.1);
            manifest.entries.extend(pieces.iter().map(Piece::to_entry));
            manifest.producers = if has_moved || producers.is_empty() {
                output.flush().await?;
                producers_at_end(objects, &pieces, image.first_own_epoch(key.0)).await?
            } else {
                producers
            };
            output.add_pages(&mut manifest);
            let at = output.finish(vec![manifest.encode()]).await?[0];
            self.replace_pointer(partition, before, pointer_to(&pointer, &manifest, at, end_epoch)).await?;
        } else if order.searches && has_gap {
            self.tiering.note_searched(partition, local_start);
        }
        Ok(Repaired { lost, recovered, skipped })
    }

    async fn survey(
        &self,
        objects: &Objects<'_>,
        partition: &Partition,
        pointer: &BucketPointer,
        order: Order<'_>,
    ) -> Result<Surveyed, RepairError> {
        let key = partition.key();
        let stored = manifest_of(objects, key, pointer).await?;
        let remembered = stored.as_ref().err().and_then(|_| self.tiering.uploaded_manifest(key, pointer.end.manifest?));
        let is_remembered = remembered.is_some();
        let survey = Survey {
            max_level: if order.searches { ROUTINE_LEVEL } else { 0 },
            probes_after: if order.searches { pointer.start.offset } else { pointer.end.offset },
            reads: order.suspects,
            ..Survey::of(objects, pointer)
        };
        let mut surveyed = survey.run(pointer, remembered.map_or(stored, Ok)).await?;
        surveyed.is_changed |= is_remembered;
        Ok(surveyed)
    }

    /// Has the controller replace the pointer of `partition`, and makes this broker's readers use the new manifest.
    pub(super) async fn replace_pointer(
        &self,
        partition: &Partition,
        before: Option<BucketPointer>,
        after: BucketPointer,
    ) -> Result<(), RepairError> {
        self.tiering.replace_pointer(partition.key(), before, after).await?;
        self.until_current(partition).await;
        self.tiering.forget_manifest(partition.key());
        Ok(())
    }

    /// Waits a moment for the pointer in the metadata to reach the partition, so that no report is made from a former one.
    pub(super) async fn until_current(&self, partition: &Partition) {
        const LOOKS: u32 = 100;
        const LOOK_INTERVAL: std::time::Duration = std::time::Duration::from_millis(20);
        let (topic_id, index) = partition.key();
        for _ in 0..LOOKS {
            if partition.pointer().as_ref() == self.node.image().bucket().pointer(topic_id, index) {
                break;
            }
            tokio::time::sleep(LOOK_INTERVAL).await;
        }
    }
}

/// The aborted transactions that were open at the end of a restore's hole. The former cluster may have committed them later, so
/// its parts do not name them. The first part after the hole does.
async fn aborted_across_holes(objects: &Objects<'_>, pieces: &[Piece]) -> Result<Vec<Aborted>, BucketError> {
    let mut aborted = Vec::new();
    let mut hole_end = None;
    for piece in pieces {
        let (mut entry, end) = match (piece, hole_end) {
            (Piece::Lost(loss), _) if loss.cause == Cause::Hole => {
                hole_end = Some(loss.offsets.end);
                continue;
            }
            (Piece::Sound(entry), Some(end)) => (*entry, end),
            _ => continue,
        };
        while entry.level > 0
            && let Ok(entries) = unless_lost(objects.page(&entry).await)?
        {
            entry = entries[0];
        }
        if entry.level == 0
            && !entry.is_hole()
            && let Ok(part) = unless_lost(objects.part(&entry).await)?
        {
            aborted.extend(part.aborted().iter().filter(|it| it.first_offset < end));
            hole_end = None;
        }
    }
    Ok(aborted)
}
