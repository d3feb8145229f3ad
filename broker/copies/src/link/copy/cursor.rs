//! A fetcher's place in one partition.
//!
//! ```text
//! Due ──compare with the source──► Fetching ──any error──► Due, after a pause
//! ```
//!
//! So nothing is appended after an error, a new connection or a new leader at the source, before the copy is known again to
//! be a part of the source's log.
//!
//! After a truncation, the cursor only has the controller end the leader epoch. The next epoch has a new cursor.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_broker::cluster::administration::Administration;
use weir_broker::durability::tiering::{Tiering, WholeLog};
use weir_broker::partition::PartitionError;
use weir_controller::decide::LinkChange;
use weir_controller::image::StepBack;
use weir_protocol::backoff::Backoff;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_protocol::messages::fetch_response::PartitionData;

use super::decide::{Alignment, CopyPosition, Difference, SourceLog, compare};
use super::difference::{Comparison, Failure};
use super::fetcher::Route;
use super::reading::Reading;
use super::resume::{Resumption, Situation};
use super::search::{Search, needs_last_batch, needs_search};
use super::{Copier, Copy, Halt};
use crate::link::source::checked;

/// The pause after the first error; it doubles with each further one.
const FIRST_BACKOFF: Duration = Duration::from_millis(20);
const MAX_BACKOFF: Duration = Duration::from_secs(1);

/// One partition of a fetcher.
pub(super) struct Cursor {
    pub(super) copy: Arc<Copy>,
    /// The leader epoch at the source.
    pub(super) source_epoch: LeaderEpoch,
    /// The time of its next comparison with the source, unless it is being fetched.
    pub(super) due: Option<Instant>,
    backoff: Backoff,
    reading: Reading,
    /// The offset that the source's fetch session has.
    sent: Option<Offset>,
    /// The last comparison on this connection, with the first difference that it found. A stopped copy repeats it.
    compared: Option<(Compared, Difference)>,
}

/// The facts of a comparison: the copy, the alignment of the epochs, and the source's log start.
type Compared = (CopyPosition, Alignment, Offset);

impl Cursor {
    pub(super) fn new(Route { copy, source_epoch }: Route) -> Self {
        let backoff = Backoff::new(FIRST_BACKOFF, MAX_BACKOFF);
        Self {
            copy,
            source_epoch,
            due: Some(Instant::now()),
            backoff,
            reading: Reading::new(),
            sent: None,
            compared: None,
        }
    }

    /// The offset to name in the next request, if it has to be named.
    pub(super) fn offset_to_send(&mut self, is_full_request: bool) -> Option<Offset> {
        let offset = self.reading.offset;
        (self.due.is_none() && (self.sent.replace(offset) != Some(offset) || is_full_request)).then_some(offset)
    }

    /// Has it compared again before its next fetch.
    pub(super) fn doubt(&mut self) {
        self.due.get_or_insert_with(Instant::now);
        self.compared = None;
    }

    pub(super) fn halt(&mut self, halt: Halt) {
        if halt.is_stop() {
            self.backoff.skip_to_longest();
        }
        self.due = Some(Instant::now() + self.backoff.next_pause());
        self.copy.halt(halt);
    }

    /// Has the controller end the leader epoch in which the copy was truncated. The cursor is not due when this returns.
    pub(super) async fn end_epoch(&mut self, copier: &Copier) {
        let (topic_id, partition) = self.copy.partition.key();
        let change = LinkChange::EndEpoch { topic_id, partition, leader_epoch: self.copy.leader_epoch };
        let outcome = copier.links.change(&copier.name, change).await;
        self.due = Some(Instant::now() + MAX_BACKOFF);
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

    pub(super) fn situation(&self, position: CopyPosition, source: SourceLog) -> Situation {
        let partition = &self.copy.partition;
        let config = partition.topic().config.load();
        Situation {
            position,
            source,
            source_epoch: self.source_epoch,
            leader_epoch: self.copy.leader_epoch,
            first_own_epoch: config.log.first_own_epoch,
            final_end: WholeLog::new(partition, None).final_end(),
            last_write_ms: partition.last_write_ms(),
            is_tiered: partition.is_tiered(),
            has_followers: partition.registration().replicas.len() > 1,
            is_repartition: config.link.as_ref().is_some_and(|link| link.is_repartition),
        }
    }

    /// Whether the last batch must be compared, and has not been yet.
    pub(super) fn needs_last_batch(&self, position: CopyPosition, source: SourceLog) -> bool {
        needs_last_batch(position, source) && self.known_difference(position, source).is_none()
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
        let mut difference = Difference { at: position.end, is_within_epoch: false };
        if needs_search(position, source, has_other_last_batch) {
            difference = comparison.first_difference(self, Search::new(position, source)).await?;
            difference.at = difference.at.min(position.end + -1);
        }
        self.compared = Some(((position, compare(position, source), source.start), difference));
        Ok(difference)
    }

    /// Holds this cluster's deletions if the source has gone back in time. The copy does not go on without the hold.
    pub(super) async fn hold_after_step_back(&self, situation: Situation, node: &Administration) -> Result<(), Halt> {
        let is_due = situation.needs_hold(&self.copy.progress.lock(), node.image().last_deletion_hold(), now_ms());
        if is_due && let Err(code) = node.hold_deletions(StepBack::RestoredSource).await {
            return Err(Halt::Here(format!("its deletions cannot be put on hold: {code}")));
        }
        self.copy.progress.lock().seen_epoch = Some(self.source_epoch);
        Ok(())
    }

    /// Begins to fetch, or truncates the copy and stays due.
    pub(super) fn resume(&mut self, situation: Situation, difference: Difference) -> Result<(), Halt> {
        let Copy { partition, progress, .. } = &*self.copy;
        let is_compacted = difference.at < situation.position.end && partition.has_compacted_from(difference.at);
        let Resumption { passed, truncate_at } = situation.resume(&progress.lock(), difference, is_compacted)?;
        if let Some(halt) = &passed
            && !situation.position.is_empty()
        {
            tracing::warn!(partition = %partition.topic_partition(), reason = ?halt, "records of a copy are dropped");
        }
        if let Some(at) = truncate_at {
            partition.cut_copy(self.copy.leader_epoch, at)?;
            progress.lock().note_cut();
        } else {
            self.reading.begin(&mut progress.lock(), &situation, passed, now_ms());
            self.due = None;
            self.sent = None;
        }
        Ok(())
    }

    /// Applies the source's answer. Returns the number of bytes that were appended.
    pub(super) async fn apply(&mut self, answer: &PartitionData, tiering: Option<&Tiering>) -> Result<usize, Halt> {
        if self.due.is_some() {
            return Ok(0);
        }
        checked(answer.error_code).map_err(Halt::of_code)?;
        let Copy { partition, progress, .. } = &*self.copy;
        let config = partition.topic().config.load_full();
        let records = answer.records.as_deref().unwrap_or_default();
        let (taken, restart_at) = self.reading.take(records, config.log.first_own_epoch)?;
        if let Some(start) = restart_at {
            if let Some(tiering) = tiering.filter(|_| partition.is_tiered()) {
                tiering.commit_new_start(partition, start).await?;
            }
            partition.restart_copy(self.copy.leader_epoch, start)?;
            self.reading.on_restart(&mut progress.lock(), self.source_epoch, start, now_ms())?;
            partition.forget_cut();
        }
        let batches = &records[..taken.bytes];
        if config.log.cleanup.compact {
            self.reading.check_gaps(&mut progress.lock(), batches, config.log.delete_retention_ms, now_ms())?;
        }
        let end = if batches.is_empty() { self.reading.position.end } else { self.append(batches)? };
        let source = Offset(answer.log_start_offset)..Offset(answer.high_watermark);
        self.reading.on_applied(&mut progress.lock(), &taken, end, source, Instant::now().into_std(), now_ms());
        self.backoff.reset();
        taken.halt.map_or(Ok(taken.bytes), Err)
    }

    /// Returns the log's new end.
    fn append(&self, batches: &[u8]) -> Result<Offset, Halt> {
        let append = |end, batches| self.copy.partition.append_copied(self.copy.leader_epoch, end, batches, now_ms());
        match append(self.reading.position.end, batches) {
            Err(error) if error.code == ErrorCode::CorruptMessage => {
                // The log refuses all batches for one. Those before it are taken one by one.
                let mut offset = self.reading.offset;
                let mut each = weir_protocol::records::batches(batches).map_while(Result::ok);
                let _ = each.try_fold(self.reading.position.end, |end, (header, batch)| {
                    append(end, batch).inspect(|_| offset = Offset(header.next_offset()))
                });
                Err(Halt::Unreadable { offset, reason: error.message.unwrap_or_default() })
            }
            appended => Ok(appended?),
        }
    }

    /// Moves the log start towards the source's. While deletions are held, only a full disk lets it move.
    pub(super) async fn follow_start(
        &mut self,
        tiering: Option<&Arc<Tiering>>,
        is_held: bool,
    ) -> Result<(), PartitionError> {
        let Copy { partition, progress, .. } = &*self.copy;
        let offsets = WholeLog::new(partition, tiering).offsets()?;
        let keeps_records = is_held && !partition.is_disk_full();
        let holds = partition.holds_of_copy();
        let now = Instant::now().into_std();
        let start = self.reading.next_start(&mut progress.lock(), offsets.high_watermark, keeps_records, holds, now);
        let Some(start) = start else { return Ok(()) };
        if offsets.start < start {
            if let Some(tiering) = tiering.filter(|_| partition.is_tiered()) {
                tiering.commit_start(partition, start).await?;
            }
            partition.delete_records(start)?;
        }
        self.reading.on_trimmed(start);
        Ok(())
    }

    /// Notes an answer without any records. Returns whether the source has offsets that it should have sent.
    pub(super) fn note_empty_answer(&self) -> bool {
        let Reading { offset, source_end, .. } = self.reading;
        let is_starved = self.due.is_none() && offset < source_end;
        if is_starved {
            self.copy.halt(Halt::Source(format!("it sends no batch for offsets {offset} to {}", source_end + -1)));
        }
        is_starved
    }

    /// Whether [`Self::follow_start`] has work.
    pub(super) fn has_pending_start(&self) -> bool {
        self.due.is_none() && self.reading.pending_start.is_some()
    }
}
