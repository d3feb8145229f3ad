//! Whether a copy goes on after a comparison with its source, and which records it drops first. Pure.

use weir_controller::decide::EPOCH_MARGIN;
use weir_controller::image::DeletionHold;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::decide::{CopyPosition, Difference, SourceLog, has_lost_all, is_restored_between};
use super::progress::{Halt, Progress, Starts};

/// A hold that is younger than this counts for another partition's step back too.
const SAME_STEP_BACK_MS: i64 = 60_000;

/// A copy and its source at a comparison.
#[derive(Clone, Copy, Debug)]
pub(super) struct Situation {
    pub(super) position: CopyPosition,
    pub(super) source: SourceLog,
    pub(super) source_epoch: LeaderEpoch,
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) first_own_epoch: LeaderEpoch,
    /// The offset below which the copy cannot be truncated or start over.
    pub(super) final_end: Offset,
    pub(super) last_write_ms: Option<i64>,
    pub(super) is_tiered: bool,
    pub(super) has_followers: bool,
    /// Whether it is a repartition topic of Kafka Streams, which deletes the records that it has read.
    pub(super) is_repartition: bool,
}

/// The way in which a copy goes on.
#[derive(Debug, Default)]
pub(super) struct Resumption {
    /// The obstacle that it passes, by a truncation or else by starting over at the source's start.
    pub(super) passed: Option<Halt>,
    pub(super) truncate_at: Option<Offset>,
}

impl Situation {
    /// Decides how the copy goes on, or why it halts. The arguments are those of [`Self::obstacle`].
    ///
    /// A truncation keeps the records before the difference, because the source has the same ones. The copy starts over
    /// instead if it has no such record, or if compaction has removed some of them in favour of records that now go.
    pub(super) fn resume(
        &self,
        progress: &Progress,
        difference: Difference,
        is_compacted: bool,
    ) -> Result<Resumption, Halt> {
        let Self { position, source, .. } = *self;
        let Some(halt) = self.obstacle(progress, difference, is_compacted) else { return Ok(Resumption::default()) };
        if !progress.accepts(&halt) && !self.passes_by_itself(&halt, progress) {
            return Err(halt);
        }
        let at = difference.at;
        let keeps_older = position.start < at && at < position.end && !has_lost_all(position, source) && !is_compacted;
        let truncate_at = keeps_older.then_some(at);
        if self.final_end > truncate_at.unwrap_or(source.start) {
            return Err(Halt::Here("the restore of this cluster ends with its next backups".to_owned()));
        }
        let first_dropped = truncate_at.unwrap_or(position.start);
        let is_named = || halt.dropped().iter().any(|named| named.contains(&first_dropped));
        debug_assert!(position.is_empty() || is_named(), "{halt:?} does not name the loss of {first_dropped}");
        Ok(Resumption { passed: Some(halt), truncate_at })
    }

    /// The reason why the copy cannot go on at its end. `is_compacted` tells whether compaction here may have removed
    /// records because of those that differ.
    pub(super) fn obstacle(&self, progress: &Progress, difference: Difference, is_compacted: bool) -> Option<Halt> {
        let Self { position, source, .. } = *self;
        let end = position.end;
        let starts = Starts { copy: position.start, source: source.start };
        let is_in_bucket = |offset| self.is_tiered && offset < self.final_end;
        let last_seen = progress.source_epoch.unwrap_or(position.epoch);
        let is_restored = has_lost_all(position, source) && is_restored_between(last_seen, self.source_epoch);
        if is_restored || difference.at < end {
            let at = if is_restored { position.start } else { difference.at };
            // Followers tell the dropped records from those in their place only by a later leader epoch.
            let repeats_epoch = difference.is_within_epoch || self.source_epoch <= position.epoch;
            let stays_on_followers = repeats_epoch && self.has_followers;
            return Some(Halt::Diverged {
                at,
                end,
                is_final: is_in_bucket(if at == position.start { source.start } else { at }) || stays_on_followers,
                stays_on_followers,
                is_restored,
                is_compacted: position.start < at && is_compacted,
                starts,
            });
        }
        if end < source.start {
            return Some(Halt::Overtaken { end, start: source.start, copy_start: position.start });
        }
        // The start of a new leader at the source may lag behind the one that the copy has followed.
        let may_have_lost = position.is_empty() || is_restored_between(self.first_own_epoch, self.leader_epoch);
        let is_incomplete = source.start < position.start && may_have_lost;
        is_incomplete.then(|| Halt::Incomplete { starts, end, is_in_bucket: is_in_bucket(source.start) })
    }

    /// Whether the copy may start over at the source's start without an operator. A copy that has not begun skips only records
    /// that it never promised, an empty one drops none, and those of a repartition topic have been processed.
    fn passes_by_itself(&self, halt: &Halt, progress: &Progress) -> bool {
        match halt {
            Halt::Overtaken { .. } => self.position.end == Offset(0) && !progress.has_begun || self.is_repartition,
            Halt::Incomplete { is_in_bucket, .. } => self.position.is_empty() && !is_in_bucket,
            _ => false,
        }
    }

    /// Whether this cluster must hold its deletions because the source has gone back in time. Its settings have too, so its
    /// retention may delete what only this copy still has. `hold` is the last one here.
    pub(super) fn needs_hold(&self, progress: &Progress, hold: Option<DeletionHold>, now_ms: i64) -> bool {
        if self.position.is_empty() {
            return false;
        }
        if let Some(seen) = progress.seen_epoch {
            let is_held = hold.is_some_and(|it| now_ms < it.until_ms.min(it.since_ms + SAME_STEP_BACK_MS));
            return (self.source_epoch < seen || is_restored_between(seen, self.source_epoch)) && !is_held;
        }
        // A restore that is older than the link has cost the copy nothing.
        let when_linked = LeaderEpoch(self.first_own_epoch.get() - EPOCH_MARGIN);
        let has_stepped_back = self.source_epoch < self.position.epoch
            || is_restored_between(self.position.epoch.max(when_linked), self.source_epoch);
        // An earlier leader may have begun a hold for it, and an operator may have ended that.
        has_stepped_back && hold.map(|it| it.since_ms) < self.last_write_ms
    }
}
