//! The core of a share partition: its members, its deadlines, its writes and its dead letters.

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::codec::ReadError;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::ledger::{Cause, Entry, Fate, KeyHash, Kind, Ledger, MemberNumber, State, offsets_of, page_of};
use super::revived::{REVIVED_PAGE, Revived};
use super::{Acknowledgement, Progress, Sequence, Turn, page, stored};
use crate::clock::Now;

/// Longest time for which the stored counts lag behind, if nothing else needs a write.
const REPORT_DELAY_MS: i64 = 1_000;

/// The settings of a group that the core applies.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Rules {
    /// `share.record.lock.duration.ms`.
    pub lock_ms: i64,
    /// `share.delivery.count.limit`.
    pub delivery_limit: u8,
    /// `share.partition.max.record.locks`: the most records that members hold at a time.
    pub window: usize,
    /// `share.renew.acknowledge.enable`.
    pub may_renew: bool,
    /// `share.backoff.ms`: the delay after a record's first delivery, which doubles with each further one.
    pub backoff_ms: i64,
    /// `share.backoff.max.ms`.
    pub max_backoff_ms: i64,
    /// Whether the group has a dead-letter topic.
    pub has_dead_letters: bool,
    /// The times for the last deliveries of suspects.
    pub turn: Turn,
}

impl Default for Rules {
    fn default() -> Self {
        Self {
            lock_ms: 30_000,
            delivery_limit: 5,
            window: 2_000,
            may_renew: true,
            backoff_ms: 0,
            max_backoff_ms: 900_000,
            has_dead_letters: false,
            turn: Turn::ALWAYS,
        }
    }
}

/// A record that needs a dead letter.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct DyingRecord {
    /// Its offset.
    pub offset: Offset,
    /// The number of its deliveries.
    pub deliveries: u8,
    /// The reason why it was given up.
    pub cause: Cause,
}

/// One partition, as one share group works it off.
#[derive(Debug)]
pub struct SharePartition {
    pub(super) ledger: Ledger,
    /// The first offset that was not looked at.
    pub(super) end: Offset,
    /// The unfinished records that have a key, and the finished ones whose write is not confirmed yet.
    pub(super) keys: BTreeSet<(KeyHash, Offset)>,
    /// The members that fetch from this partition, each with the write that it awaits.
    pub(super) fetchers: BTreeMap<MemberNumber, Sequence>,
    pub(super) books: Books,
    /// The last write that is confirmed.
    pub(super) confirmed: Sequence,
    /// The members whose fetches wait for places in the window.
    pub(super) starved: BTreeSet<MemberNumber>,
    pub(super) revived: Revived,
    leader_epoch: LeaderEpoch,
    /// The effects of the write under way, if there is one.
    writing: Option<Withheld>,
    /// The monotonic time by which the next write must begin.
    write_by_ms: Option<i64>,
    has_news: bool,
    /// Whether the ledger was at one of its limits when the news was last taken.
    was_full: bool,
}

/// The part of the core that changes together with entries of the ledger.
#[derive(Debug)]
pub(super) struct Books {
    pub(super) rules: Rules,
    /// The number of records that each member holds; never 0.
    pub(super) held: BTreeMap<MemberNumber, usize>,
    /// The effects of the next write.
    withheld: Withheld,
    given_up: i64,
    missed: i64,
    pub(super) unreadable_times: i64,
}

/// Effects that wait until their cause is stored, because the next owner could not take them back.
#[derive(Debug, Default)]
struct Withheld {
    /// The keys of finished records, which then let their successors go, unless they were blocked themselves.
    freed: Vec<(KeyHash, Offset, bool)>,
    /// The records that then get their dead letters.
    dying: BTreeSet<Offset>,
}

impl Books {
    pub(super) fn finish(&mut self, offset: Offset, entry: &Entry) -> Fate {
        let was_blocked = matches!(entry.state, State::Blocked { .. });
        self.withheld.freed.extend(entry.key.map(|key| (key, offset, was_blocked)));
        Fate::Finished
    }

    /// Finishes a record that a member may hold.
    pub(super) fn finish_anyway(&mut self, offset: Offset, entry: &Entry) -> Fate {
        if let State::Held { member, .. } = entry.state {
            self.unhold(member, 1);
        }
        self.finish(offset, entry)
    }

    pub(super) fn reset_counts(&mut self) {
        self.given_up = 0;
        self.missed = 0;
        self.unreadable_times = 0;
    }

    pub(super) fn unhold(&mut self, member: MemberNumber, count: usize) {
        debug_assert!(
            count <= self.held.get(&member).copied().unwrap_or(0),
            "a member loses locks that it does not have"
        );
        match self.held.get_mut(&member) {
            Some(held) if *held > count => *held -= count,
            _ => _ = self.held.remove(&member),
        }
    }

    /// Ends a delivery that did not finish the record.
    pub(super) fn release(&mut self, now: Now, offset: Offset, entry: &mut Entry) -> Fate {
        if entry.deliveries.saturating_add(1) >= self.rules.delivery_limit {
            return self.give_up(offset, entry, Cause::DeliveryLimit);
        }
        let factor = 2_i64.saturating_pow(entry.deliveries.into());
        let backoff_ms = self.rules.backoff_ms.saturating_mul(factor).min(self.rules.max_backoff_ms);
        entry.deliveries += 1;
        entry.state = State::from_time(now.wall_ms.saturating_add(backoff_ms), now.wall_ms);
        Fate::Unfinished
    }

    /// Ends the last delivery of a record.
    pub(super) fn give_up(&mut self, offset: Offset, entry: &mut Entry, cause: Cause) -> Fate {
        self.given_up += 1;
        (entry.deliveries, entry.state) = (entry.deliveries.saturating_add(1), State::Dying(cause));
        if !self.rules.has_dead_letters {
            return self.finish(offset, entry);
        }
        self.withheld.dying.insert(offset);
        Fate::Unfinished
    }
}

impl SharePartition {
    /// The core of the leader in `leader_epoch`, from the stored state, whose end must be known.
    ///
    /// The state counts only below `valid_end`, the end of the records that its writer saw too. Beyond it the log has
    /// other records after an unclean election or a restore. The first write is due at once: it stores where the group
    /// begins, and lets the dead letters of an earlier leader be written.
    pub fn open(
        stored: &stored::State,
        valid_end: Offset,
        leader_epoch: LeaderEpoch,
        rules: Rules,
    ) -> Result<Self, ReadError> {
        if let Some(pair) = stored.pages.windows(2).find(|pair| pair[0].0 >= pair[1].0) {
            return Err(ReadError::Value { field: "the next page's number", value: pair[1].0 });
        }
        let Progress { given_up, missed, unreadable_times, .. } = stored.progress;
        let mut core = Self {
            ledger: Ledger::default(),
            end: stored.progress.end.min(valid_end).max(Offset(0)),
            keys: BTreeSet::new(),
            fetchers: BTreeMap::new(),
            books: Books {
                rules,
                held: BTreeMap::new(),
                withheld: Withheld::default(),
                given_up,
                missed,
                unreadable_times,
            },
            confirmed: stored.base,
            starved: BTreeSet::new(),
            revived: Revived::default(),
            leader_epoch,
            writing: None,
            write_by_ms: None,
            has_news: false,
            was_full: false,
        };
        let last_page = page_of(core.end);
        for (number, bytes) in stored.pages.iter().filter(|(number, _)| (0..=last_page).contains(number)) {
            let mut entries = Vec::new();
            for mut entry in page::decode(bytes)? {
                let offset = offsets_of(*number).start + i64::from(entry.index);
                if offset < core.end {
                    entry.state = core.behind_key(offset, entry);
                    entries.push((offset, entry));
                }
            }
            core.ledger.append(&entries);
        }
        core.ledger.take_changed();
        for (number, bytes) in &stored.pages {
            if *number == REVIVED_PAGE {
                core.revived = Revived::decode(bytes)?;
            } else if !(0..last_page).contains(number) {
                // An interrupted write may have left pages that lie beyond the stored end.
                core.ledger.touch(*number);
            }
        }
        core.need_write();
        Ok(core)
    }

    /// Notes the key of a record that enters the ledger, and returns the record's state in the order by key.
    pub(super) fn behind_key(&mut self, offset: Offset, entry: Entry) -> State {
        let Some(key) = entry.key else { return entry.state };
        let is_blocked = self.first_with(key).is_some();
        self.keys.insert((key, offset));
        match entry.state {
            State::Available if is_blocked => State::Blocked { until_ms: 0 },
            State::Delayed { until_ms } if is_blocked => State::Blocked { until_ms },
            state => state,
        }
    }

    pub(super) fn first_with(&self, key: KeyHash) -> Option<Offset> {
        self.keys.range((key, Offset(0))..=(key, Offset(i64::MAX))).next().map(|(_, offset)| *offset)
    }

    /// Applies changed settings from now on.
    pub fn set_rules(&mut self, rules: Rules) {
        self.has_news |= std::mem::replace(&mut self.books.rules, rules) != rules;
    }

    /// A member no longer fetches from this partition. It may still acknowledge its records.
    pub fn on_forgotten(&mut self, member: MemberNumber) {
        self.starved.remove(&member);
        if self.fetchers.remove(&member).is_some() {
            self.note_room(self.ledger.count(Kind::Available));
        }
    }

    /// A member's session has ended. That counts as a delivery of its records.
    pub fn on_gone(&mut self, now: Now, member: MemberNumber) {
        self.on_forgotten(member);
        if self.books.held.contains_key(&member) {
            self.release_held(now, i64::MAX, |holder, _| holder == member);
        }
    }

    /// A member has passed none of the records that it still holds to a consumer. They lose no delivery.
    pub fn take_all_back(&mut self, member: MemberNumber) {
        if !self.books.held.contains_key(&member) {
            return;
        }
        for number in self.ledger.pages_due(Kind::Held, i64::MAX) {
            let page = offsets_of(number);
            self.take_back(member, &[Acknowledgement { first: page.start, last: page.end + -1, types: &[] }]);
        }
    }

    /// The log starts at `log_start`. Returns the number of offsets that the group has missed.
    pub fn on_log_start(&mut self, log_start: Offset) -> i64 {
        let mut missed = (log_start - self.end).max(0);
        self.end = self.end.max(log_start);
        self.ledger.update(Offset(0)..log_start, |offset, entry| match entry.state {
            State::Held { .. } | State::Dying(_) => Fate::Unfinished,
            State::Available | State::Delayed { .. } | State::Blocked { .. } => {
                missed += 1;
                self.books.finish(offset, entry)
            }
        });
        self.books.missed += missed;
        self.need_write();
        missed
    }

    /// The monotonic time of the next call of [`Self::on_timeout`], and then of [`Self::begin_write`].
    pub fn next_deadline_ms(&self, now: Now) -> Option<i64> {
        let monotonic = |wall_ms: i64| wall_ms.saturating_sub(now.wall_ms).saturating_add(now.monotonic_ms);
        let delay_ms = self.ledger.earliest_ms(Kind::Delayed).map(monotonic);
        let write_ms = self.write_by_ms.filter(|_| self.writing.is_none());
        [self.ledger.earliest_ms(Kind::Held), delay_ms, write_ms].into_iter().flatten().min()
    }

    /// Ends the locks and the delays that are over.
    pub fn on_timeout(&mut self, now: Now) {
        if self.ledger.earliest_ms(Kind::Held).is_some_and(|until_ms| until_ms <= now.monotonic_ms) {
            self.release_held(now, now.monotonic_ms, |_, until_ms| until_ms <= now.monotonic_ms);
        }
        for number in self.ledger.pages_due(Kind::Delayed, now.wall_ms) {
            self.ledger.update(offsets_of(number), |_, entry| {
                if let State::Delayed { until_ms } = entry.state {
                    entry.state = State::from_time(until_ms, now.wall_ms);
                }
                Fate::Unfinished
            });
            self.has_news = true;
            self.need_report(now);
        }
    }

    /// Releases the records whose member and end of lock are `chosen`. Their locks end by `latest_ms`.
    fn release_held(&mut self, now: Now, latest_ms: i64, chosen: impl Fn(MemberNumber, i64) -> bool) {
        let available = self.ledger.count(Kind::Available);
        for number in self.ledger.pages_due(Kind::Held, latest_ms) {
            self.ledger.update(offsets_of(number), |offset, entry| match entry.state {
                State::Held { member, until_ms } if chosen(member, until_ms) => {
                    self.books.unhold(member, 1);
                    self.books.release(now, offset, entry)
                }
                _ => Fate::Unfinished,
            });
        }
        self.note_room(available);
        self.need_write();
    }

    /// Makes news if more records are available than `before`, or a starved member has places again. News wakes every
    /// fetch that waits, so most verdicts must make none.
    pub(super) fn note_room(&mut self, before: usize) {
        if self.ledger.count(Kind::Available) > before || self.starved.iter().any(|member| self.room(*member) > 0) {
            self.has_news = true;
            self.starved.clear();
        }
    }

    /// Whether a fetch that found nothing may find something now. Each piece of news is told once.
    pub fn take_news(&mut self) -> bool {
        let is_full = self.is_full();
        let has_places_again = std::mem::replace(&mut self.was_full, is_full) && !is_full;
        std::mem::take(&mut self.has_news) || has_places_again
    }

    /// Asks for a write at once, and returns its number. It stores every change so far, and proves the ownership.
    pub fn need_write(&mut self) -> Sequence {
        self.write_by_ms = Some(i64::MIN);
        Sequence(self.confirmed.0 + 1 + i64::from(self.writing.is_some()))
    }

    pub(super) fn need_report(&mut self, now: Now) {
        self.write_by_ms.get_or_insert(now.monotonic_ms + REPORT_DELAY_MS);
    }

    /// The next write, if one is due and none is under way. The caller repeats it until it succeeds, and then calls
    /// [`Self::on_written`].
    pub fn begin_write(&mut self, now: Now) -> Option<(Sequence, stored::State)> {
        self.write_by_ms.take_if(|by_ms| *by_ms <= now.monotonic_ms && self.writing.is_none())?;
        debug_assert_eq!(
            self.books.held.values().sum::<usize>(),
            self.ledger.count(Kind::Held),
            "the members and the ledger count different locks"
        );
        self.writing = Some(std::mem::take(&mut self.books.withheld));
        let changed = self.ledger.take_changed().into_iter();
        let encode = |number| match number {
            REVIVED_PAGE => self.revived.encode(),
            _ => page::encode(self.ledger.page(number)),
        };
        let pages = changed.map(|number| (number, encode(number))).collect();
        let changes = stored::State { base: self.confirmed, progress: self.progress(), pages };
        Some((Sequence(self.confirmed.0 + 1), changes))
    }

    /// The write under way is replicated.
    pub fn on_written(&mut self, now: Now) {
        let freed = self.writing.take().expect("a write is under way").freed;
        self.confirmed.0 += 1;
        self.has_news |= self.fetchers.values().any(|awaited| *awaited == self.confirmed);
        freed.iter().for_each(|(key, offset, _)| _ = self.keys.remove(&(*key, *offset)));
        let ended = freed.iter().filter(|(.., was_blocked)| !was_blocked);
        let mut successors: Vec<_> = ended.filter_map(|(key, ..)| self.first_with(*key)).collect();
        successors.sort_unstable();
        self.ledger.update_each(&successors, |_, entry| {
            if let State::Blocked { until_ms } = entry.state {
                entry.state = State::from_time(until_ms, now.wall_ms);
            }
            Fate::Unfinished
        });
        if !successors.is_empty() {
            self.has_news = true;
            self.need_report(now);
        }
    }

    /// The first records that need dead letters, `most` at most. Each is stored as given up, so it is never delivered again.
    pub fn dying(&self, most: usize) -> Vec<DyingRecord> {
        let is_stored =
            |offset| !self.writing.iter().chain([&self.books.withheld]).any(|it| it.dying.contains(&offset));
        let dying = self.ledger.entries_of(Kind::Dying, Offset(0)).filter_map(|(offset, entry)| match entry.state {
            State::Dying(cause) if is_stored(offset) => {
                Some(DyingRecord { offset, deliveries: entry.deliveries, cause })
            }
            _ => None,
        });
        dying.take(most).collect()
    }

    /// The dead letters of the records at these sorted offsets are written, or no longer wanted.
    pub fn on_dead(&mut self, offsets: &[Offset]) {
        self.ledger.update_each(offsets, |offset, entry| match entry.state {
            State::Dying(_) => self.books.finish(offset, entry),
            _ => Fate::Unfinished,
        });
        self.need_write();
    }

    /// Whether the core can be dropped without a loss: it has no members, and nothing is left to write.
    pub fn is_idle(&self) -> bool {
        let has_work = self.write_by_ms.is_some() || self.writing.is_some() || self.ledger.count(Kind::Dying) > 0;
        !has_work && self.fetchers.is_empty() && self.books.held.is_empty()
    }

    /// The first unfinished record, or else the end.
    pub(super) fn start(&self) -> Offset {
        self.ledger.entries(Offset(0)).next().map_or(self.end, |(offset, _)| offset)
    }

    /// The present offsets and counts.
    pub fn progress(&self) -> Progress {
        let count = |kind| self.ledger.count(kind) as i64;
        Progress {
            written_in: self.leader_epoch,
            start: self.start(),
            end: self.end,
            unfinished: self.ledger.len() as i64,
            held: count(Kind::Held),
            delayed: count(Kind::Delayed) + count(Kind::Blocked),
            dying: count(Kind::Dying),
            given_up: self.books.given_up,
            missed: self.books.missed,
            unreadable_times: self.books.unreadable_times,
        }
    }
}
