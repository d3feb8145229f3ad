//! Decides which records a fetch gets.
//!
//! The caller asks where to read ([`SharePartition::next_read`]), reads the log without holding the core, and shows it
//! the batches ([`SharePartition::acquire`]). Only records in those batches are acquired, whatever has happened meanwhile.
//!
//! - The window counts held records, not the distance from the start, so one slow record stops no other.
//! - Each member that fetches may hold an equal share of the window.
//! - From half the limit of deliveries on, a record is suspected of crashing its consumers. Suspects travel only with their
//!   like, half as many each time and alone the last time, so that one of them takes no other along (KAFKA-17541).
//! - A suspect's last delivery waits for this leader's [`Turn`](super::Turn), so that it takes no record of another leader
//!   along. A fetch with an exact limit need not wait: that mode is for clients that ask one leader at a time.

use std::ops::Range;

use weir_private::settlement::MAX_UNFINISHED;
use weir_protocol::ids::Offset;

use super::ledger::{Entry, Fate, KeyHash, Kind, MemberNumber, State};
use super::{Rules, SharePartition};
use crate::clock::Now;

/// Limits of the ledger, beside [`MAX_UNFINISHED`]. At one of them, no new record is looked at until others are finished. Finished
/// records count too while their keys or pages wait for a write. One read may exceed the limit of pages.
pub(super) const MAX_PAGES: usize = 50_000;
pub(super) const MAX_BLOCKED: usize = 100_000;

/// A batch of the log.
#[derive(Clone, Debug)]
pub struct Batch {
    /// The offsets that it spans.
    pub offsets: Range<Offset>,
    /// Its records.
    pub content: Content,
}

/// The records of a batch that members may get.
#[derive(Clone, Debug)]
pub enum Content {
    /// One at each offset, with no key or time that matters.
    Plain,
    /// These, in order. None if the batch is a marker or aborted.
    Listed(Vec<Facts>),
}

/// The parts of a record that decide when it is delivered.
#[derive(Clone, Copy, Debug)]
pub struct Facts {
    /// Its offset.
    pub offset: Offset,
    /// Its key, if the group keeps the order by key.
    pub key: Option<KeyHash>,
    /// The wall-clock time before which it is not delivered, or 0, or [`Facts::UNREADABLE_TIME`].
    pub not_before_ms: i64,
}

impl Facts {
    /// Stands for a due time that cannot be read. The record is due at once, and is counted.
    pub const UNREADABLE_TIME: i64 = -1;
}

impl Batch {
    fn has(&self, offset: Offset) -> bool {
        match &self.content {
            Content::Plain => self.offsets.contains(&offset),
            Content::Listed(records) => records.binary_search_by_key(&offset, |facts| facts.offset).is_ok(),
        }
    }

    fn records(&self, from: Offset) -> impl Iterator<Item = Facts> {
        let (plain, listed) = match &self.content {
            Content::Plain => (self.offsets.start.max(from).get()..self.offsets.end.get(), &[][..]),
            Content::Listed(records) => (0..0, &records[records.partition_point(|facts| facts.offset < from)..]),
        };
        plain.map(|offset| Facts { offset: Offset(offset), key: None, not_before_ms: 0 }).chain(listed.iter().copied())
    }
}

/// What a fetch still wants, over all its partitions.
#[derive(Clone, Copy, Debug)]
pub struct Demand {
    member: MemberNumber,
    records: usize,
    /// Whether `records` holds even within a batch.
    is_exact: bool,
    /// Whether the member may be fetching from other leaders too.
    takes_turns: bool,
    /// The deliveries of the suspects that the fetch has got, or 0 if it has got other records; `None` while it
    /// has none.
    suspicion: Option<u8>,
}

impl Demand {
    /// A fetch of `max_records`. Unless that `is_exact`, the last batch is completed as far as the window allows.
    pub fn new(member: MemberNumber, max_records: usize, is_exact: bool) -> Self {
        Self { member, records: max_records, is_exact, takes_turns: !is_exact, suspicion: None }
    }

    /// The number of records that it still wants.
    pub fn records(&self) -> usize {
        self.records
    }
}

/// Neighbouring records that a member has acquired.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Acquired {
    /// Their offsets.
    pub offsets: Range<Offset>,
    /// The number of this delivery, from 1.
    pub delivery_count: i16,
}

/// The acquisition of one read.
struct Taking<'a> {
    demand: &'a mut Demand,
    rules: Rules,
    /// Places in the window.
    room: usize,
    /// Set at the first record that is refused: no later one passes it.
    has_ended: bool,
    acquired: Vec<Acquired>,
}

impl Rules {
    /// The number of ended deliveries from which a record is a suspect.
    fn suspect_from(&self) -> u8 {
        self.delivery_limit.div_ceil(2).max(2)
    }

    fn is_last_of_suspect(&self, deliveries: u8) -> bool {
        deliveries >= self.suspect_from() && deliveries.saturating_add(1) >= self.delivery_limit
    }
}

impl Taking<'_> {
    /// Acquires a record of `batch`, if the fetch may have it.
    fn take(&mut self, offset: Offset, deliveries: u8, batch: &Batch) -> bool {
        let demand = &mut *self.demand;
        let threshold = self.rules.suspect_from();
        let suspicion = if deliveries >= threshold { deliveries } else { 0 };
        if demand.suspicion.is_none() && suspicion > 0 && self.room > 0 && !self.has_ended {
            let halved = (batch.offsets.end - batch.offsets.start).unbounded_shr((deliveries - threshold + 1).into());
            let most = if self.rules.is_last_of_suspect(deliveries) { 1 } else { halved.max(1) as usize };
            (demand.records, demand.is_exact) = (demand.records.min(most), true);
        }
        let is_begun = self.acquired.last().is_some_and(|last| last.offsets.end > batch.offsets.start);
        let is_wanted = demand.records > 0 || is_begun && !demand.is_exact;
        self.has_ended |= !is_wanted || self.room == 0 || demand.suspicion.is_some_and(|it| it != suspicion);
        if self.has_ended {
            return false;
        }
        (demand.records, demand.suspicion) = (demand.records.saturating_sub(1), Some(suspicion));
        self.room -= 1;
        let delivery_count = i16::from(deliveries) + 1;
        match self.acquired.last_mut() {
            Some(last) if last.offsets.end == offset && last.delivery_count == delivery_count => {
                last.offsets.end = offset + 1;
            }
            _ => self.acquired.push(Acquired { offsets: offset..offset + 1, delivery_count }),
        }
        true
    }
}

impl SharePartition {
    /// The offset at or after `from` at which the fetch should read, and the number of records that it may get. `None`
    /// if it can get none; [`Self::take_news`] tells when that may have changed. The member counts as a fetcher from now on.
    pub fn next_read(&mut self, demand: &Demand, from: Offset) -> Option<(Offset, usize)> {
        if !self.fetchers.contains_key(&demand.member) {
            let awaited = self.need_write();
            self.fetchers.insert(demand.member, awaited);
        }
        let records = self.ask_room(demand).min(demand.records);
        if records == 0 {
            return None;
        }
        if let Some((offset, _)) = self.ledger.entries_of(Kind::Available, from).next() {
            return Some((offset, records));
        }
        (from <= self.end && !self.is_full()).then_some((self.end, records))
    }

    /// Acquires records of `batches`, which are all that the log has from `from` to their end.
    pub fn acquire(&mut self, now: Now, demand: &mut Demand, from: Offset, batches: &[Batch]) -> Vec<Acquired> {
        let Some(last) = batches.last() else { return Vec::new() };
        let (member, rules) = (demand.member, self.books.rules);
        let (room, held) = (self.ask_room(demand), State::Held { member, until_ms: now.monotonic_ms + rules.lock_ms });
        let mut taking = Taking { demand, rules, room, has_ended: false, acquired: Vec::new() };
        if self.ledger.entries_of(Kind::Available, from).next().is_some_and(|(first, _)| first < last.offsets.end) {
            self.take_again(&mut taking, held, now, from..last.offsets.end, batches);
        }
        if (from..last.offsets.end).contains(&self.end) && !self.is_full() {
            self.take_new(&mut taking, held, now, batches);
        }
        if taking.room < room {
            debug_assert!(self.may_fetch(member), "a member gets records before the write that follows its arrival");
            debug_assert!(
                self.ledger.count(Kind::Held) <= rules.window,
                "members hold more records than the window allows"
            );
            *self.books.held.entry(member).or_default() += room - taking.room;
        }
        self.need_report(now);
        taking.acquired
    }

    /// Acquires available records of the ledger, and finishes those that compaction has removed.
    fn take_again(
        &mut self,
        taking: &mut Taking<'_>,
        held: State,
        now: Now,
        offsets: Range<Offset>,
        batches: &[Batch],
    ) {
        let next_turn_ms = taking.rules.turn.next_ms(now.wall_ms).filter(|_| taking.demand.takes_turns);
        let mut has_finished = false;
        self.ledger.update(offsets, |offset, entry| {
            if entry.state != State::Available {
                return Fate::Unfinished;
            }
            let batch = &batches[batches.partition_point(|batch| batch.offsets.end <= offset)];
            if !batch.has(offset) {
                has_finished = true;
                return self.books.finish(offset, entry);
            }
            if let Some(until_ms) = next_turn_ms.filter(|_| taking.rules.is_last_of_suspect(entry.deliveries)) {
                entry.state = State::Delayed { until_ms };
            } else if taking.take(offset, entry.deliveries, batch) {
                entry.state = held;
            }
            Fate::Unfinished
        });
        if has_finished {
            self.need_write();
        }
    }

    /// Moves the end up to the first record that could be delivered and is not taken, or that has no place in the ledger.
    fn take_new(&mut self, taking: &mut Taking<'_>, held: State, now: Now, batches: &[Batch]) {
        let (from, mut entries, mut blocked) = (self.end, Vec::new(), 0);
        'batches: for batch in batches.iter().filter(|batch| batch.offsets.end > from) {
            for Facts { offset, key, not_before_ms } in batch.records(from) {
                let state = State::from_time(not_before_ms, now.wall_ms);
                let is_blocked = key.is_some_and(|key| self.first_with(key).is_some());
                let is_due = state == State::Available && !is_blocked;
                if self.is_full_with(entries.len(), blocked) || is_due && !taking.take(offset, 0, batch) {
                    self.end = offset;
                    break 'batches;
                }
                blocked += usize::from(is_blocked);
                self.books.unreadable_times += i64::from(not_before_ms == Facts::UNREADABLE_TIME);
                let entry = Entry::new(offset, if is_due { held } else { state }, key);
                entries.push((offset, Entry { state: self.behind_key(offset, entry), ..entry }));
            }
            self.end = batch.offsets.end;
        }
        self.ledger.append(&entries);
    }

    /// The room of a fetch. Without any it is starved, unless it has records already: then it does not wait.
    fn ask_room(&mut self, demand: &Demand) -> usize {
        let room = self.room(demand.member);
        if room == 0 && demand.suspicion.is_none() && self.may_fetch(demand.member) {
            self.starved.insert(demand.member);
        }
        room
    }

    /// Whether a member is a fetcher, and the write that followed its arrival is confirmed.
    fn may_fetch(&self, member: MemberNumber) -> bool {
        self.fetchers.get(&member).is_some_and(|awaited| *awaited <= self.confirmed)
    }

    /// The number of records that a member may acquire now.
    pub(super) fn room(&self, member: MemberNumber) -> usize {
        if !self.may_fetch(member) {
            return 0;
        }
        let (window, own) = (self.books.rules.window, self.books.held.get(&member).copied().unwrap_or(0));
        let of_share = window.div_ceil(self.fetchers.len()).saturating_sub(own);
        of_share.min(window.saturating_sub(self.ledger.count(Kind::Held)))
    }

    pub(super) fn is_full(&self) -> bool {
        self.is_full_with(0, 0)
    }

    /// Whether the ledger is at a limit once it has `more` records, of which some are `blocked`.
    fn is_full_with(&self, more: usize, blocked: usize) -> bool {
        let ledger = &self.ledger;
        self.keys.len().max(ledger.len() + more) >= MAX_UNFINISHED
            || ledger.page_count().max(ledger.changed_count()) >= MAX_PAGES
            || ledger.count(Kind::Blocked) + blocked >= MAX_BLOCKED
    }
}
