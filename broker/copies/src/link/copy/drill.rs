//! Drops the records that clients wrote to a copy during a failover drill, once an operator has rewound its link.
//!
//! The metadata tell where the copy had ended, and the first leader epoch of the drill. So any leader finds those records
//! again, and finishes the work of an earlier one. The source may have been restored since the command compared both logs, so
//! the leader compares them again before it drops anything.

use tokio::time::Instant;
use weir_broker::durability::tiering::{Kept, WholeLog};
use weir_controller::record::Drill;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::Halt;
use super::cursor::Cursor;
use super::decide::{Alignment, CopyPosition, Difference, SourceLog, compare};
use super::difference::{Comparison, Failure};
use super::progress::Starts;
use super::search::Search;

/// A copy after a drill.
#[derive(Clone, Copy, Debug)]
struct Facts {
    position: CopyPosition,
    /// The end of the copied records at the promotion.
    copied_end: Offset,
    /// The end of the records that the rewind has named.
    named_end: Offset,
    first_epoch: LeaderEpoch,
    source_start: Offset,
    /// Whether compaction, here or at the source, has removed records that a truncated copy would need.
    is_compacted: bool,
    /// Whether the pointer has gone back, and the disk has not.
    is_half_cut: bool,
}

impl Cursor {
    /// Drops the records of a drill, if the copy has some. Returns whether it has changed the copy, which then waits for its
    /// next leader epoch.
    pub(super) async fn drop_drill(
        &self,
        comparison: &mut Comparison<'_>,
        position: CopyPosition,
        source: SourceLog,
    ) -> Result<bool, Failure> {
        let partition = &self.copy.partition;
        let config = partition.topic().config.load_full();
        let drill = config.link.as_ref().and_then(|link| link.drill.as_ref());
        // A source that has reached the drill's epochs may have written the records itself.
        let Some(drill) = drill.filter(|drill| self.source_epoch < drill.first_epoch) else { return Ok(false) };
        let Drill { first_epoch, .. } = *drill;
        let copied_end = drill.end_of(partition.index());
        let has_missed_tombstones = || {
            let began_ms = partition.record_time_ms(copied_end);
            began_ms.is_some_and(|ms| now_ms().saturating_sub(ms) > config.log.delete_retention_ms)
        };
        let facts = Facts {
            position,
            copied_end,
            named_end: drill.named_end_of(partition.index()),
            first_epoch,
            source_start: source.start,
            is_compacted: partition.has_compacted_from(copied_end)
                || config.log.cleanup.compact && has_missed_tombstones(),
            is_half_cut: partition.unfinished_cut().is_some(),
        };
        let Some(kept) = kept(facts) else { return Ok(false) };
        let stop = self.loss_at_source(comparison, facts, kept, source).await?.or_else(|| unnamed_loss(facts, kept));
        if let Some(halt) = stop.filter(|halt| !self.copy.progress.lock().accepts(halt)) {
            return Err(Failure::Partition(halt));
        }
        let (Kept::Before(at) | Kept::Nothing(at)) = kept;
        let leader_epoch = self.copy.leader_epoch;
        match comparison.tiering.filter(|_| partition.is_tiered()) {
            Some(tiering) => tiering.cut_back(partition, leader_epoch, kept, source.start).await?,
            None if WholeLog::new(partition, None).final_end() > at => {
                let cause = "the restore of this cluster ends with its next backups";
                return Err(Failure::Partition(Halt::Here(cause.to_owned())));
            }
            None if kept == Kept::Before(at) => partition.cut_copy(leader_epoch, at)?,
            None => partition.restart_copy(leader_epoch, at)?,
        }
        tracing::warn!(partition = %partition.topic_partition(), end = %position.end, ?kept, "the records of a drill are dropped");
        if kept == Kept::Nothing(at) {
            self.copy.progress.lock().note_started_over(self.source_epoch, at, now_ms());
        }
        self.copy.progress.lock().note_cut();
        Ok(true)
    }

    /// The stop of a copy whose source lacks records from before the drill. The truncation may drop those too, and relies on
    /// copying them again.
    async fn loss_at_source(
        &self,
        comparison: &mut Comparison<'_>,
        facts: Facts,
        kept: Kept,
        source: SourceLog,
    ) -> Result<Option<Halt>, Failure> {
        let Facts { position, copied_end, first_epoch, .. } = facts;
        let partition = &self.copy.partition;
        // An earlier leader has compared them, and has moved the pointer back.
        if facts.is_half_cut || position.start >= copied_end {
            return Ok(None);
        }
        let log = WholeLog::new(partition, comparison.tiering);
        let below_drill = LeaderEpoch(first_epoch.get() - 1);
        let (epoch, _) = log.end_of_epoch(LeaderEpoch::NONE, below_drill, Instant::now()).await?;
        // A log without copied records repeats the asked epoch.
        let epoch = if epoch < below_drill { epoch } else { LeaderEpoch::NONE };
        let copied = CopyPosition { end: copied_end.min(position.end), epoch, ..position };
        let source = SourceLog { epoch_end: comparison.epoch_end(self, copied).await?, ..source };
        let difference = if source.start < copied.end || matches!(compare(copied, source), Alignment::Diverged(_)) {
            comparison.first_difference(self, Search::new(copied, source)).await?
        } else {
            Difference { at: copied.end, is_within_epoch: false }
        };
        let is_compacted = partition.has_compacted_from(difference.at);
        let mut halt = self.situation(copied, source).obstacle(&self.copy.progress.lock(), difference, is_compacted);
        let Some(Halt::Diverged { at, end, is_compacted, .. }) = &mut halt else { return Ok(None) };
        *end = position.end;
        *is_compacted |= position.start < *at && matches!(kept, Kept::Nothing(_));
        Ok(halt)
    }
}

/// The records that the copy keeps; `None` if it needs no truncation. Pure.
fn kept(facts: Facts) -> Option<Kept> {
    let Facts { position, copied_end, source_start, .. } = facts;
    if position.is_empty() {
        // Retention or a trim here has taken all records, the drill's too.
        return (position.start > copied_end.max(source_start)).then_some(Kept::Nothing(source_start));
    }
    if position.epoch < facts.first_epoch {
        return facts.is_half_cut.then_some(Kept::Before(copied_end));
    }
    // A source that has none of the copied records any more cannot give them again.
    let starts_over = position.start >= copied_end || facts.is_compacted && source_start < copied_end;
    Some(if starts_over { Kept::Nothing(source_start) } else { Kept::Before(copied_end) })
}

/// The stop of a copy that clients have written to after the rewind had named its losses. A resync ends it. Pure.
fn unnamed_loss(facts: Facts, kept: Kept) -> Option<Halt> {
    let Facts { position, copied_end, .. } = facts;
    let has_unnamed = !position.is_empty() && position.epoch >= facts.first_epoch && position.end > facts.named_end;
    has_unnamed.then_some(Halt::Diverged {
        at: copied_end.max(position.start),
        end: position.end,
        is_final: false,
        stays_on_followers: false,
        is_restored: false,
        is_compacted: position.start < copied_end && matches!(kept, Kept::Nothing(_)),
        starts: Starts { copy: position.start, source: facts.source_start },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The copy had ended at 50, and the source starts at 5.
    fn facts(start: i64, end: i64, epoch: i32) -> Facts {
        Facts {
            position: CopyPosition { start: Offset(start), end: Offset(end), epoch: LeaderEpoch(epoch) },
            copied_end: Offset(50),
            named_end: Offset(60),
            first_epoch: LeaderEpoch(1_000),
            source_start: Offset(5),
            is_compacted: false,
            is_half_cut: false,
        }
    }

    #[test]
    fn only_records_with_the_epochs_of_the_drill_are_dropped() {
        assert_eq!(kept(facts(5, 60, 1_002)), Some(Kept::Before(Offset(50))));
        assert_eq!([facts(5, 50, 3), facts(5, 90, 4), facts(5, 5, -1)].map(kept), [None; 3]);
        assert_eq!(kept(Facts { source_start: Offset(70), ..facts(70, 70, -1) }), None, "it follows a trim");
    }

    #[test]
    fn a_copy_starts_over_if_the_drill_has_cost_it_older_records() {
        let compacted = Facts { is_compacted: true, ..facts(5, 60, 1_000) };
        assert_eq!([compacted, facts(55, 60, 1_000), facts(60, 60, -1)].map(kept), [Some(Kept::Nothing(Offset(5))); 3]);
        assert_eq!(kept(Facts { source_start: Offset(50), ..compacted }), Some(Kept::Before(Offset(50))));
    }

    #[test]
    fn a_record_that_the_rewind_has_not_named_stops_the_cut() {
        let stop = |facts| unnamed_loss(facts, Kept::Before(Offset(50)));
        assert!(matches!(stop(facts(5, 61, 1_000)), Some(Halt::Diverged { at: Offset(50), end: Offset(61), .. })));
        assert!([facts(5, 60, 1_000), facts(5, 90, 4), facts(70, 70, -1)].into_iter().all(|it| stop(it).is_none()));
    }

    #[test]
    fn a_disk_follows_a_pointer_that_an_earlier_leader_has_moved_back() {
        assert_eq!(kept(Facts { is_half_cut: true, ..facts(5, 60, 3) }), Some(Kept::Before(Offset(50))));
    }
}
