//! The copy's half of the model of a link, whose histories are in `driver/tests.rs`.
//!
//! [`Leader`] stands for the shells `cursor`, `difference` and `fetcher`: it calls the real cores, and does what they decide
//! to a log in memory. Before each change of that log it checks the promises against the true logs of both sides.

mod log;
mod source;

use std::ops::Range;
use std::time::{Duration, Instant};

use fastrand::Rng;
use weir_controller::decide::EPOCH_MARGIN;
use weir_protocol::ids::{LeaderEpoch, Offset, TopicId, TopicPartition};
use weir_protocol::records::batches;

use super::decide::{CopyPosition, Difference, SourceLog, are_different};
use super::progress::Progress;
use super::reading::Reading;
use super::resume::{Resumption, Situation};
use super::search::{Search, Step, needs_last_batch, needs_search};
use super::{Halt, Standing, leader_of};
use log::{Batch, Log, Removal};

pub(in crate::link) use source::SourceCluster;

pub(in crate::link) const TOPIC: &str = "orders";
pub(in crate::link) const DELETE_RETENTION_MS: i64 = 3_600_000;
const FIRST_OWN_EPOCH: LeaderEpoch = LeaderEpoch(EPOCH_MARGIN);

#[derive(Clone, Copy, Debug)]
pub(in crate::link) struct Clock {
    pub(in crate::link) now: Instant,
    pub(in crate::link) ms: i64,
}

impl Clock {
    pub(in crate::link) fn advance(&mut self, ms: i64) {
        self.now += Duration::from_millis(ms as u64);
        self.ms += ms;
    }
}

/// The properties of the topic.
#[derive(Clone, Copy, Debug)]
pub(in crate::link) struct Kind {
    pub(in crate::link) is_compacted: bool,
    pub(in crate::link) has_followers: bool,
}

/// An answer to a fetch, on its way.
#[derive(Debug)]
struct Answer {
    records: Vec<u8>,
    extent: Range<Offset>,
    trimmed_to: Offset,
    /// The offset and the time of each tombstone that the source has removed.
    tombstones: Vec<(Offset, i64)>,
}

/// The leader of the copy, with its log.
#[derive(Debug)]
pub(in crate::link) struct Leader {
    pub(in crate::link) log: Log,
    pub(in crate::link) high_watermark: Offset,
    pub(in crate::link) source_topic_id: TopicId,
    /// The note in the metadata that the copy has reached the source's first record.
    pub(in crate::link) has_begun: bool,
    /// The incarnation of the source from which it fetches, unless it is due for a comparison.
    pub(in crate::link) fetches_from: Option<u32>,
    /// The changes of the log that were no appends.
    pub(in crate::link) events: Vec<&'static str>,
    kind: Kind,
    last_write_ms: Option<i64>,
    progress: Progress,
    source_epoch: LeaderEpoch,
    reading: Reading,
    answer: Option<Answer>,
    /// The offsets that an operator was shown and has given up, until the copy goes on.
    given_up: Option<Vec<Range<Offset>>>,
    /// The copy may lack tombstones from before this time.
    owes_tombstones_from_ms: i64,
}

impl Leader {
    pub(in crate::link) fn new(kind: Kind, source: &SourceCluster) -> Self {
        Self {
            log: Log::empty_at(Offset(0)),
            high_watermark: Offset(0),
            source_topic_id: source.topic_id,
            has_begun: false,
            fetches_from: None,
            events: Vec::new(),
            kind,
            last_write_ms: None,
            progress: Progress::default(),
            source_epoch: LeaderEpoch::NONE,
            reading: Reading::new(),
            answer: None,
            given_up: None,
            owes_tombstones_from_ms: 0,
        }
    }

    pub(in crate::link) fn standing(&self, clock: Clock) -> Standing {
        self.progress.standing(clock.now)
    }

    /// Takes the fetcher's next step: a comparison, a request, or the arrival of its answer.
    pub(in crate::link) fn turn(&mut self, source: &SourceCluster, rng: &mut Rng, clock: Clock) {
        self.progress.has_begun |= self.has_begun;
        let outcome = if let Some(answer) = self.answer.take() {
            self.apply(&answer, clock)
        } else if self.fetches_from.is_some() {
            self.fetch(source, rng)
        } else if self.progress.is_cut {
            self.progress = self.progress.successor();
            self.reading = Reading::new();
            Ok(())
        } else {
            self.compare(source, clock)
        };
        if let Err(halt) = outcome {
            self.halt(&halt, clock);
        }
    }

    pub(in crate::link) fn lose_answer(&mut self, clock: Clock) {
        self.halt(&Halt::Source("it does not answer".to_owned()), clock);
    }

    pub(in crate::link) fn pause(&mut self, clock: Clock) {
        self.progress.note_pause(clock.ms);
        self.end_fetches();
        self.reading = Reading::new();
    }

    /// Gives way to a leader that knows nothing, and may lack the records beyond the high watermark.
    pub(in crate::link) fn restart(&mut self, loses_tail: bool) {
        if loses_tail && self.high_watermark < self.log.end {
            self.log.truncate(self.high_watermark);
        }
        self.progress = Progress::default();
        self.given_up = None;
        self.end_fetches();
        self.reading = Reading::new();
        // The new leader takes the last write for the last time at which the copy did not lag.
        self.owes_tombstones_from_ms = self.last_write_ms.unwrap_or(0);
    }

    /// Lets the cleaner pass over the replicated records.
    pub(in crate::link) fn compact(&mut self) {
        self.log.compacted_to = self.high_watermark;
    }

    /// Accepts the loss that the present stop names. Returns whether that ends it.
    pub(in crate::link) fn resync(&mut self, stop: &Halt) -> bool {
        let is_accepted = self.progress.accept_loss();
        if is_accepted {
            self.given_up.get_or_insert_default().extend(stop.dropped());
            self.owes_tombstones_from_ms = i64::MAX;
        }
        is_accepted
    }

    fn halt(&mut self, halt: &Halt, clock: Clock) {
        self.progress.halt(halt, clock.now, clock.ms);
        self.end_fetches();
    }

    fn end_fetches(&mut self) {
        self.fetches_from = None;
        self.answer = None;
    }

    fn compare(&mut self, cluster: &SourceCluster, clock: Clock) -> Result<(), Halt> {
        let (_, source_epoch) = leader_of(&TopicPartition::new(TOPIC, 0), self.source_topic_id, &cluster.metadata())?;
        if std::mem::replace(&mut self.source_epoch, source_epoch) != source_epoch {
            self.reading = Reading::new();
        }
        let Log { start, end, .. } = self.log;
        let epoch = self.log.epochs.latest_epoch().filter(|_| start < end).unwrap_or(LeaderEpoch::NONE);
        let position = CopyPosition { start, end, epoch };
        let source = SourceLog { start: cluster.log.start, end: cluster.log.end, epoch_end: cluster.epoch_end(epoch) };
        let has_other_last_batch = needs_last_batch(position, source) && self.other_batch(cluster, end + -1).is_some();
        let mut difference = Difference { at: end, is_within_epoch: false };
        if needs_search(position, source, has_other_last_batch) {
            difference = self.search(cluster, Search::new(position, source));
            difference.at = difference.at.min(end + -1);
        }
        let situation = Situation {
            position,
            source,
            source_epoch,
            leader_epoch: FIRST_OWN_EPOCH,
            first_own_epoch: FIRST_OWN_EPOCH,
            final_end: Offset(0),
            last_write_ms: self.last_write_ms,
            is_tiered: false,
            has_followers: self.kind.has_followers,
            is_repartition: false,
        };
        let is_compacted = difference.at < self.log.compacted_to;
        let Resumption { passed, truncate_at } = situation.resume(&self.progress, difference, is_compacted)?;
        if let Some(at) = truncate_at {
            assert!(!is_compacted, "a truncation keeps a log that compaction has made depend on the dropped records");
            self.check_drop(at, Offset(0));
            self.events.push("truncation");
            self.log.truncate(at);
            self.high_watermark = self.high_watermark.min(at);
            self.progress.note_cut();
        } else {
            self.reading.begin(&mut self.progress, &situation, passed, clock.ms);
            self.fetches_from = Some(cluster.incarnation);
        }
        if self.progress.is_verified {
            assert_eq!(
                self.log.first_foreign_to(&cluster.log),
                None,
                "a verified copy has other records than its source"
            );
        }
        Ok(())
    }

    fn search(&self, source: &SourceCluster, mut search: Search) -> Difference {
        for _ in 0..100 {
            match search.next() {
                Step::OwnEpochEnd(theirs) => {
                    let own = match self.log.epochs.latest_epoch() {
                        Some(latest) if latest < theirs.epoch => (latest, self.log.end),
                        _ => self.log.epochs.end_offset_for(theirs.epoch, self.log.end),
                    };
                    search.on_own_epoch_end(theirs, own);
                }
                Step::SourceEpochEnd(common) => search.on_source_epoch_end(source.epoch_end(common.epoch)),
                Step::CompareBatches(offset) => search.on_batches(offset, self.other_batch(source, offset)),
                Step::Found(difference) => return difference,
            }
        }
        panic!("the search does not end");
    }

    fn other_batch(&self, source: &SourceCluster, offset: Offset) -> Option<Offset> {
        let ours = self.log.read(offset).next()?;
        let theirs = source.log.read(offset).next()?;
        are_different(&ours.header, &theirs.header, offset).then_some(ours.offsets.start)
    }

    fn fetch(&mut self, source: &SourceCluster, rng: &mut Rng) -> Result<(), Halt> {
        let Log { start, end, .. } = source.log;
        if self.fetches_from != Some(source.incarnation) || !(start..=end).contains(&self.reading.offset) {
            return Err(Halt::Source("it answers with an error".to_owned()));
        }
        let sent = Vec::from_iter(source.log.read(self.reading.offset).take(rng.usize(1..7)).map(|it| &*it.bytes));
        let mut records = sent.concat();
        if sent.len() > 1 && rng.bool() {
            records.pop();
        }
        let tombstones = source.log.batches.iter().filter(|batch| batch.removal == Some(Removal::Tombstone));
        let tombstones = tombstones.map(|batch| (batch.offsets.start, batch.written_ms)).collect();
        self.answer = Some(Answer { records, extent: start..end, trimmed_to: source.trimmed_to, tombstones });
        Ok(())
    }

    fn apply(&mut self, answer: &Answer, clock: Clock) -> Result<(), Halt> {
        let (taken, restart_at) = self.reading.take(&answer.records, FIRST_OWN_EPOCH)?;
        if let Some(start) = restart_at {
            self.check_drop(self.log.start, answer.trimmed_to);
            let may_skip = self.given_up.is_some() || self.log.end == Offset(0) && !self.has_begun;
            assert!(start <= self.log.end || may_skip, "offsets {} to {start} are skipped silently", self.log.end);
            self.events.push("new start");
            self.log = Log::empty_at(start);
            self.high_watermark = start;
            self.owes_tombstones_from_ms = self.owes_tombstones_from_ms.max(clock.ms);
            self.reading.on_restart(&mut self.progress, self.source_epoch, start, clock.ms)?;
        }
        let records = &answer.records[..taken.bytes];
        if self.kind.is_compacted {
            self.reading.check_gaps(&mut self.progress, records, DELETE_RETENTION_MS, clock.ms)?;
        }
        let Log { start, end, .. } = self.log;
        for batch in batches(records) {
            self.log.append(Batch::parse(batch.unwrap().1, clock.ms));
            self.last_write_ms = Some(clock.ms);
        }
        if start == end {
            // It has no key that an earlier tombstone deletes.
            self.owes_tombstones_from_ms = self.owes_tombstones_from_ms.max(clock.ms);
        }
        for &(offset, written_ms) in answer.tombstones.iter().filter(|(offset, _)| (end..self.log.end).contains(offset))
        {
            assert!(written_ms <= self.owes_tombstones_from_ms, "the tombstone at {offset} is skipped silently");
        }
        self.reading.on_applied(&mut self.progress, &taken, self.log.end, answer.extent.clone(), clock.now, clock.ms);
        self.given_up = None;
        if self.log.end >= answer.extent.end {
            self.owes_tombstones_from_ms = self.owes_tombstones_from_ms.min(clock.ms);
        }
        if let Some(start) =
            self.reading.next_start(&mut self.progress, self.high_watermark, false, Vec::new(), clock.now)
        {
            assert!(start <= self.high_watermark, "a trim passes records that are not replicated");
            let is_trimmed =
                self.log.read(self.log.start).all(|it| it.offsets.end > start || it.offsets.end <= answer.trimmed_to);
            assert!(is_trimmed, "the copy deletes records before {start}, which the source has lost and not trimmed");
            self.events.push("trim");
            self.log.trim(start);
            self.reading.on_trimmed(start);
        }
        taken.halt.map_or(Ok(()), Err)
    }

    /// Checks that each record from `first` on was given up by an operator, or trimmed at the source.
    fn check_drop(&self, first: Offset, trimmed_to: Offset) {
        for offset in (first.max(trimmed_to).get()..self.log.end.get()).map(Offset) {
            let is_given_up = self.given_up.iter().flatten().any(|named| named.contains(&offset));
            assert!(is_given_up, "offset {offset} is dropped, and the operator has given up {:?}", self.given_up);
        }
    }
}
