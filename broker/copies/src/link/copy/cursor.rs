//! A fetcher's place in one partition.
//!
//! ```text
//! Due ──compare with the source──► Fetching ──any error──► Due, after a pause
//! ```
//!
//! So nothing is appended after an error, a new connection or a new leader at the source, before the copy is known again to
//! be a part of the source's log. A restore of the source ends its leader epoch, so a log start that rises between two
//! comparisons is a trim.
//!
//! After a truncation, the cursor only has the controller end the leader epoch. The next epoch has a new cursor.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_broker::cluster::administration::Administration;
use weir_broker::durability::tiering::{Tiering, WholeLog};
use weir_broker::partition::PartitionError;
use weir_broker::partition::decide::has_gap;
use weir_controller::decide::{EPOCH_MARGIN, LinkChange};
use weir_controller::image::StepBack;
use weir_protocol::backoff::Backoff;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::messages::fetch_response::PartitionData;

use super::decide::{CopyPosition, SourceLog, Verdict, compare, has_lost_all, is_restored_between, take};
use super::difference::{Comparison, Difference, Failure};
use super::fetcher::Route;
use super::progress::Starts;
use super::{Copier, Copy, Halt};
use crate::link::source::checked;

/// The pause after the first error; it doubles with each further one.
const FIRST_BACKOFF: Duration = Duration::from_millis(20);
const MAX_BACKOFF: Duration = Duration::from_secs(1);

/// A hold that is younger than this counts for another partition's step back too.
const SAME_STEP_BACK_MS: i64 = 60_000;

/// One partition of a fetcher.
pub(super) struct Cursor {
    pub(super) copy: Arc<Copy>,
    /// The leader epoch at the source.
    pub(super) source_epoch: LeaderEpoch,
    state: State,
    backoff: Backoff,
    /// The source's log start, while the copy's is below it.
    pending_start: Option<Offset>,
    /// The source's log start when the copy last started over.
    first_start: Offset,
    /// The source's high watermark in its last answer.
    source_end: Offset,
    /// The last comparison on this connection, with the first difference that it found. A stopped copy repeats it.
    compared: Option<(Compared, Difference)>,
}

/// The facts of a comparison: the copy, the verdict of the epochs, and the source's log start.
type Compared = (CopyPosition, Verdict, Offset);

enum State {
    Due(Instant),
    Fetching {
        position: CopyPosition,
        /// The next offset to fetch.
        offset: Offset,
        /// Whether the copy starts over at that offset. It keeps its records until the source has answered.
        starts_over: bool,
        /// Whether other records then get the offsets of those.
        is_diverged: bool,
        /// The offset that the source's fetch session has.
        sent: Option<Offset>,
    },
}

impl Cursor {
    pub(super) fn new(Route { copy, source_epoch }: Route) -> Self {
        let state = State::Due(Instant::now());
        Self {
            copy,
            source_epoch,
            state,
            backoff: Backoff::new(FIRST_BACKOFF, MAX_BACKOFF),
            pending_start: None,
            first_start: Offset::NONE,
            source_end: Offset::NONE,
            compared: None,
        }
    }

    /// The time of its next comparison with the source, unless it is being fetched.
    pub(super) fn due(&self) -> Option<Instant> {
        if let State::Due(at) = self.state { Some(at) } else { None }
    }

    /// The offset to name in the next request, if it has to be named.
    pub(super) fn offset_to_send(&mut self, is_full_request: bool) -> Option<Offset> {
        let State::Fetching { offset, sent, .. } = &mut self.state else { return None };
        (sent.replace(*offset) != Some(*offset) || is_full_request).then_some(*offset)
    }

    /// Has it compared again before its next fetch.
    pub(super) fn doubt(&mut self) {
        self.state = State::Due(self.due().unwrap_or_else(Instant::now));
        self.compared = None;
    }

    pub(super) fn halt(&mut self, halt: Halt) {
        if halt.is_stop() {
            self.backoff.skip_to_longest();
        }
        self.state = State::Due(Instant::now() + self.backoff.next_pause());
        self.copy.halt(halt);
    }

    /// Has the controller end the leader epoch in which the copy was truncated. The cursor is not due when this returns.
    pub(super) async fn end_epoch(&mut self, copier: &Copier) {
        let (topic_id, partition) = self.copy.partition.key();
        let change = LinkChange::EndEpoch { topic_id, partition, leader_epoch: self.copy.leader_epoch };
        let outcome = copier.links.change(&copier.name, change).await;
        self.state = State::Due(Instant::now() + MAX_BACKOFF);
        if let Err(error) = outcome {
            self.copy.halt(Halt::Here(format!("its leader epoch cannot be raised: {}", error.message)));
        }
    }

    pub(super) fn position(&self, tiering: Option<&Arc<Tiering>>) -> Result<CopyPosition, PartitionError> {
        self.copy.partition.prepare_copy(self.copy.leader_epoch)?;
        let log = WholeLog::new(&self.copy.partition, tiering);
        let offsets = log.offsets()?;
        Ok(CopyPosition {
            start: offsets.start,
            end: offsets.end,
            epoch: log.last_epoch()?.unwrap_or(LeaderEpoch::NONE),
        })
    }

    /// Whether only the last batch can still tell a difference from the source, and has not been compared yet.
    pub(super) fn needs_last_batch(&self, position: CopyPosition, source: SourceLog) -> bool {
        let has_last = !position.is_empty() && source.start < position.end && position.end <= source.end;
        has_last && compare(position, source) == Verdict::Continues && self.known_difference(position, source).is_none()
    }

    fn known_difference(&self, position: CopyPosition, source: SourceLog) -> Option<Difference> {
        let facts = (position, compare(position, source), source.start);
        self.compared.filter(|(compared, _)| *compared == facts).map(|(_, difference)| difference)
    }

    /// Compares the copy with the source, unless nothing has changed since the last time.
    pub(super) async fn first_difference(
        &mut self,
        comparison: &mut Comparison<'_>,
        (position, source): (CopyPosition, SourceLog),
        has_other_last_batch: bool,
    ) -> Result<Difference, Failure> {
        if let Some(known) = self.known_difference(position, source) {
            return Ok(known);
        }
        let verdict = compare(position, source);
        let mut difference = Difference { at: position.end, is_within_epoch: false };
        if has_other_last_batch || matches!(verdict, Verdict::Diverged(_)) && !position.is_empty() {
            difference = comparison.first_difference(self, position, source).await?;
            difference.at = difference.at.min(position.end + -1);
        }
        self.compared = Some(((position, verdict, source.start), difference));
        Ok(difference)
    }

    /// Holds this cluster's deletions if the source has gone back in time: its settings have too, so its retention may delete
    /// what only this copy still has. The copy does not go on without the hold.
    pub(super) async fn hold_after_step_back(&self, position: CopyPosition, node: &Administration) -> Result<(), Halt> {
        let hold = node.image().last_deletion_hold();
        let is_due = match self.copy.seen_source_epoch() {
            Some(seen) => {
                let is_held = hold.is_some_and(|it| now_ms() < it.until_ms.min(it.since_ms + SAME_STEP_BACK_MS));
                (self.source_epoch < seen || is_restored_between(seen, self.source_epoch)) && !is_held
            }
            None => {
                // A restore that is older than the link has cost the copy nothing.
                let when_linked = LeaderEpoch(self.first_own_epoch().get() - EPOCH_MARGIN);
                let has_stepped_back = self.source_epoch < position.epoch
                    || is_restored_between(position.epoch.max(when_linked), self.source_epoch);
                // An earlier leader may have begun a hold for it, and an operator may have ended that.
                has_stepped_back && hold.map(|it| it.since_ms) < self.copy.partition.last_write_ms()
            }
        };
        if is_due
            && !position.is_empty()
            && let Err(code) = node.hold_deletions(StepBack::RestoredSource).await
        {
            return Err(Halt::Here(format!("its deletions cannot be put on hold: {code}")));
        }
        self.copy.note_seen(self.source_epoch);
        Ok(())
    }

    /// Begins to fetch, if the copy at `position` continues the source's log.
    pub(super) fn resume(
        &mut self,
        (position, source): (CopyPosition, SourceLog),
        difference: Difference,
        tiering: Option<&Arc<Tiering>>,
    ) -> Result<(), Halt> {
        let at = difference.at;
        let partition = &self.copy.partition;
        let final_end = WholeLog::new(partition, tiering).final_end();
        let obstacle = self.obstacle(position, source, difference, final_end);
        if let Some(halt) = &obstacle {
            if !self.copy.accepts(halt) && !self.passes_by_itself(halt, position) {
                return Err(halt.clone());
            }
            let is_compacted = matches!(halt, Halt::Diverged { is_compacted: true, .. });
            let keeps_older =
                position.start < at && at < position.end && !has_lost_all(position, source) && !is_compacted;
            if final_end > if keeps_older { at } else { source.start } {
                return Err(Halt::Here("the restore of this cluster ends with its next backups".to_owned()));
            }
            if !position.is_empty() {
                tracing::warn!(partition = %partition.topic_partition(), reason = ?halt, "records of a copy are dropped");
            }
            if keeps_older {
                partition.cut_copy(self.copy.leader_epoch, at)?;
                // It stays due.
                self.copy.note_cut();
                return Ok(());
            }
        }
        let starts_over = obstacle.is_some();
        let is_diverged = matches!(obstacle, Some(Halt::Diverged { .. }));
        self.copy.note_compared(source.end, self.source_epoch, !starts_over);
        let offset = if starts_over { source.start } else { position.end };
        self.pending_start = None;
        self.state = State::Fetching { position, offset, starts_over, is_diverged, sent: None };
        Ok(())
    }

    /// The reason why the copy cannot go on at its end. Its log is final below `final_end`.
    pub(super) fn obstacle(
        &self,
        position: CopyPosition,
        source: SourceLog,
        difference: Difference,
        final_end: Offset,
    ) -> Option<Halt> {
        let Difference { at, is_within_epoch } = difference;
        let end = position.end;
        let starts = Starts { copy: position.start, source: source.start };
        let is_final = |offset| self.copy.partition.is_tiered() && offset < final_end;
        let last_seen = self.copy.known_source_epoch().unwrap_or(position.epoch);
        let is_restored = has_lost_all(position, source) && is_restored_between(last_seen, self.source_epoch);
        if is_restored || at < end {
            let at = if is_restored { position.start } else { at };
            let partition = &self.copy.partition;
            let is_in_bucket = is_final(if at == position.start { source.start } else { at });
            // Followers tell the dropped records from those in their place only by a later leader epoch.
            let repeats_epoch = is_within_epoch || self.source_epoch <= position.epoch;
            let stays_on_followers = repeats_epoch && partition.registration().replicas.len() > 1;
            return Some(Halt::Diverged {
                at,
                end,
                is_final: is_in_bucket || stays_on_followers,
                stays_on_followers,
                is_restored,
                is_compacted: position.start < at && partition.has_compacted_from(at),
                starts,
            });
        }
        if end < source.start {
            return Some(Halt::Overtaken { end, start: source.start, copy_start: position.start });
        }
        // The start of a new leader at the source may lag behind the one that the copy has followed.
        let may_have_lost = position.is_empty() || is_restored_between(self.first_own_epoch(), self.copy.leader_epoch);
        let is_incomplete = source.start < position.start && may_have_lost;
        is_incomplete.then(|| Halt::Incomplete { starts, end, is_in_bucket: is_final(source.start) })
    }

    /// Whether the copy may start over at the source's start without an operator.
    fn passes_by_itself(&self, halt: &Halt, position: CopyPosition) -> bool {
        let config = self.copy.partition.topic().config.load();
        match halt {
            Halt::Overtaken { .. } => {
                let is_unbegun = position.end == Offset(0) && !self.copy.has_begun();
                is_unbegun || config.link.as_ref().is_some_and(|link| link.is_repartition)
            }
            Halt::Incomplete { is_in_bucket, .. } => position.is_empty() && !is_in_bucket,
            _ => false,
        }
    }

    fn first_own_epoch(&self) -> LeaderEpoch {
        self.copy.partition.topic().config.load().log.first_own_epoch
    }

    /// Applies the source's answer. Returns the number of bytes that were appended.
    pub(super) async fn apply(&mut self, answer: &PartitionData, tiering: Option<&Tiering>) -> Result<usize, Halt> {
        let State::Fetching { position, offset, starts_over, is_diverged, .. } = &mut self.state else { return Ok(0) };
        checked(answer.error_code).map_err(Halt::of_code)?;
        let (copy, records) = (&self.copy, answer.records.as_deref().unwrap_or_default());
        let (partition, config) = (&copy.partition, copy.partition.topic().config.load_full());
        let last_epoch = if *starts_over { LeaderEpoch::NONE } else { position.epoch };
        let taken = take(records, *offset, last_epoch, config.log.first_own_epoch);
        let start = taken.first.min(*offset);
        if let (0, Some(halt)) = (taken.bytes, &taken.halt) {
            return Err(halt.clone());
        }
        if *starts_over || start != position.end {
            if !*starts_over && !position.is_empty() {
                return Err(Halt::Unreadable {
                    offset: *offset,
                    reason: "it overlaps the copy's last batch".to_owned(),
                });
            }
            if let Some(tiering) = tiering.filter(|_| partition.is_tiered()) {
                tiering.commit_new_start(partition, start).await?;
            }
            partition.restart_copy(copy.leader_epoch, start)?;
            *position = CopyPosition { start, end: start, epoch: LeaderEpoch::NONE };
            *starts_over = false;
            self.first_start = *offset;
            copy.note_started_over(self.source_epoch, start);
            if *is_diverged {
                copy.note_cut();
                return Err(Halt::Here("it waits for its next leader epoch".to_owned()));
            }
            partition.forget_cut();
        }
        if taken.bytes > 0 {
            let batches = &records[..taken.bytes];
            let is_gapped = config.log.cleanup.compact && !position.is_empty() && has_gap(position.end, batches);
            if is_gapped && !copy.allows_gap(config.log.delete_retention_ms) {
                return Err(Halt::Compacted { offset: position.end });
            }
            let end = match partition.append_copied(copy.leader_epoch, position.end, batches, now_ms()) {
                Err(error) if error.code == ErrorCode::CorruptMessage => {
                    // The log refuses all batches for one. Those before it are taken one by one.
                    let mut each = weir_protocol::records::batches(batches).map_while(Result::ok);
                    let _ = each.try_fold(position.end, |end, (header, batch)| {
                        let end = partition.append_copied(copy.leader_epoch, end, batch, now_ms());
                        end.inspect(|_| *offset = Offset(header.next_offset()))
                    });
                    return Err(Halt::Unreadable { offset: *offset, reason: error.message.unwrap_or_default() });
                }
                appended => appended?,
            };
            (position.end, position.epoch, *offset) = (end, taken.epoch, end);
        }
        self.source_end = Offset(answer.high_watermark);
        if taken.bytes > 0 || *offset >= self.source_end {
            copy.note_copied(position.end, self.source_end);
        }
        let source_start = Some(Offset(answer.log_start_offset));
        self.pending_start = source_start.filter(|start| *start > position.start);
        copy.note_earlier_start(source_start.filter(|start| (Offset(0)..position.start).contains(start)));
        self.backoff.reset();
        taken.halt.map_or(Ok(taken.bytes), Err)
    }

    /// Moves the log start to the source's, as soon as the records up to there are replicated. While deletions are held,
    /// only a full disk lets it move. It stops at the records for which retention would wait, such as a delivery's.
    pub(super) async fn follow_start(
        &mut self,
        tiering: Option<&Arc<Tiering>>,
        is_held: bool,
    ) -> Result<(), PartitionError> {
        let (Some(start), State::Fetching { position, .. }) = (self.pending_start, &mut self.state) else {
            return Ok(());
        };
        let partition = &self.copy.partition;
        let offsets = WholeLog::new(partition, tiering).offsets()?;
        // A copy that has just started over begins with a whole batch, whose first records the source may have trimmed.
        if offsets.high_watermark < start || is_held && start > self.first_start && !partition.is_disk_full() {
            return Ok(());
        }
        let mut holds = partition.holds_of_copy();
        holds.retain(|hold| hold.from < start && start > self.first_start);
        let held_ms = self.copy.note_held(!holds.is_empty()).as_millis() as i64;
        let allowed = holds.iter().filter(|hold| held_ms < hold.extra_ms).map(|hold| hold.from).fold(start, Ord::min);
        if offsets.start < allowed {
            if let Some(tiering) = tiering.filter(|_| partition.is_tiered()) {
                tiering.commit_start(partition, allowed).await?;
            }
            partition.delete_records(allowed)?;
        }
        position.start = position.start.max(allowed);
        self.pending_start = (allowed < start).then_some(start);
        Ok(())
    }

    /// Notes an answer without any records. Returns whether the source has offsets that it should have sent.
    pub(super) fn note_empty_answer(&self) -> bool {
        let State::Fetching { offset, .. } = self.state else { return false };
        if offset < self.source_end {
            let cause = format!("it sends no batch for offsets {offset} to {}", self.source_end + -1);
            self.copy.halt(Halt::Source(cause));
        }
        offset < self.source_end
    }

    /// Whether [`Self::follow_start`] has work.
    pub(super) fn has_pending_start(&self) -> bool {
        self.pending_start.is_some()
    }
}
