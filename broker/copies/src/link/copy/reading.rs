//! The state of a cursor's fetches: the changes of the log that follow from each answer of the source. Pure.

use std::ops::Range;
use std::time::Instant;

use weir_broker::partition::decide::has_gap;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_storage::retention_hold::RetentionHold;

use super::decide::{CopyPosition, Taken, take};
use super::progress::{Halt, Progress};
use super::resume::Situation;

/// The fetches from one leader of the source.
#[derive(Debug)]
pub(super) struct Reading {
    pub(super) position: CopyPosition,
    /// The next offset to fetch.
    pub(super) offset: Offset,
    /// The obstacle that the copy passes by starting over at that offset. It keeps its records until the source has answered.
    passed: Option<Halt>,
    /// The source's log start, while the copy's is below it.
    pub(super) pending_start: Option<Offset>,
    /// The source's log start when the copy last started over.
    first_start: Offset,
    /// The source's high watermark in its last answer.
    pub(super) source_end: Offset,
}

impl Reading {
    pub(super) fn new() -> Self {
        let none = Offset::NONE;
        let position = CopyPosition { start: none, end: none, epoch: LeaderEpoch::NONE };
        Self { position, offset: none, passed: None, pending_start: None, first_start: none, source_end: none }
    }

    /// Begins after a comparison, at the copy's end unless it has `passed` an obstacle.
    pub(super) fn begin(&mut self, progress: &mut Progress, situation: &Situation, passed: Option<Halt>, now_ms: i64) {
        progress.note_compared(situation, passed.is_none(), now_ms);
        self.position = situation.position;
        self.offset = if passed.is_some() { situation.source.start } else { situation.position.end };
        self.passed = passed;
        self.pending_start = None;
    }

    /// The batches to append from an answer, and the offset at which the log must start over before that. Without an obstacle,
    /// only an empty log does: the source's first batch may begin before its log start.
    pub(super) fn take(&self, records: &[u8], first_own_epoch: LeaderEpoch) -> Result<(Taken, Option<Offset>), Halt> {
        let starts_over = self.passed.is_some();
        let last_epoch = if starts_over { LeaderEpoch::NONE } else { self.position.epoch };
        let taken = take(records, self.offset, last_epoch, first_own_epoch);
        if let (0, Some(halt)) = (taken.bytes, &taken.halt) {
            return Err(halt.clone());
        }
        let start = taken.first.min(self.offset);
        let restarts = starts_over || start != self.position.end;
        if restarts && !starts_over && !self.position.is_empty() {
            return Err(Halt::Unreadable {
                offset: self.offset,
                reason: "it overlaps the copy's last batch".to_owned(),
            });
        }
        Ok((taken, restarts.then_some(start)))
    }

    /// Notes that the log has started over. Fails if other records get the offsets of the dropped ones.
    pub(super) fn on_restart(
        &mut self,
        progress: &mut Progress,
        source_epoch: LeaderEpoch,
        start: Offset,
        now_ms: i64,
    ) -> Result<(), Halt> {
        debug_assert!(self.passed.is_some() || self.position.is_empty(), "records are dropped without an obstacle");
        self.position = CopyPosition { start, end: start, epoch: LeaderEpoch::NONE };
        self.first_start = self.offset;
        progress.note_started_over(source_epoch, start, now_ms);
        if let Some(Halt::Diverged { .. }) = self.passed.take() {
            progress.note_cut();
            return Err(Halt::Here("it waits for its next leader epoch".to_owned()));
        }
        Ok(())
    }

    /// Fails if the `batches` of a compacted topic may lack a tombstone, so that a deleted key would live on here.
    pub(super) fn check_gaps(
        &self,
        progress: &mut Progress,
        batches: &[u8],
        kept_ms: i64,
        now_ms: i64,
    ) -> Result<(), Halt> {
        let end = self.position.end;
        if !self.position.is_empty() && has_gap(end, batches) && !progress.allows_gap(kept_ms, now_ms) {
            return Err(Halt::Compacted { offset: end });
        }
        Ok(())
    }

    /// Notes that the `taken` batches of an answer are in the log, which now ends at `end`. `source` is the extent that the
    /// answer names.
    pub(super) fn on_applied(
        &mut self,
        progress: &mut Progress,
        taken: &Taken,
        end: Offset,
        source: Range<Offset>,
        now: Instant,
        now_ms: i64,
    ) {
        debug_assert!(self.passed.is_none(), "batches follow records that are not the source's");
        if taken.bytes > 0 {
            debug_assert!(end > self.position.end && taken.epoch >= self.position.epoch, "the copy goes back");
            self.position = CopyPosition { end, epoch: taken.epoch, ..self.position };
            self.offset = end;
        }
        self.source_end = source.end;
        if taken.bytes > 0 || self.offset >= source.end {
            progress.note_copied(self.position.end, source.end, now_ms);
        }
        self.pending_start = (source.start > self.position.start).then_some(source.start);
        let is_earlier = (Offset(0)..self.position.start).contains(&source.start);
        progress.note_earlier_start(is_earlier.then_some(source.start), now);
    }

    /// The offset before which the copy deletes its records now; `None` while it waits.
    ///
    /// A restore of the source ends its leader epoch, and thereby these fetches. So a log start that rises during them is a
    /// trim, which the copy follows once the records up to there are replicated. While the cluster `keeps_records`, it does
    /// not, and it stops at the `holds` for which retention would wait, such as a delivery's. Neither applies to the first
    /// batch after starting over, whose first records the source had trimmed already.
    pub(super) fn next_start(
        &self,
        progress: &mut Progress,
        high_watermark: Offset,
        keeps_records: bool,
        mut holds: Vec<RetentionHold>,
        now: Instant,
    ) -> Option<Offset> {
        let start = self.pending_start?;
        let is_trim = start > self.first_start;
        if high_watermark < start || keeps_records && is_trim {
            return None;
        }
        holds.retain(|hold| hold.from < start && is_trim);
        let held_ms = progress.note_held(!holds.is_empty(), now).as_millis() as i64;
        Some(holds.iter().filter(|hold| held_ms < hold.extra_ms).map(|hold| hold.from).fold(start, Ord::min))
    }

    /// Notes that the records before `start` are deleted.
    pub(super) fn on_trimmed(&mut self, start: Offset) {
        self.position.start = self.position.start.max(start);
        self.pending_start.take_if(|pending| *pending <= start);
    }
}
