//! A leader of the partition: the real core, in a shell that acts as the broker's `queues` does.
//!
//! A fetch reads in one tick and acquires in the next, so other requests come between. It sleeps until the core has news or
//! the log grows. The leader does not learn that it was replaced, except from the coordinator.

use std::collections::BTreeMap;

use rand::RngExt;
use weir_coordinator::clock::Now;
use weir_coordinator::share::{
    Acknowledgement, Batch, Content, Demand, MemberNumber, Rules, Sequence, SharePartition, State, StateRequest,
};
use weir_private::settlement::{Revival, Settled, Settlement};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};

use super::network::{Event, Verdicts};
use super::rules::{Applied, Locks, Rule};
use super::world::Surroundings;
use crate::coordination::clock::WALL_MS;
use crate::planted::Bug;

/// The longest wait of a fetch.
pub(super) const MAX_WAIT_MS: i64 = 150;
/// The largest error of a leader's wall clock.
pub(super) const MAX_SKEW_MS: i64 = 20;
/// Time after which a request to the coordinator is repeated.
const RETRY_MS: i64 = 60;

pub(super) struct Leader {
    pub(super) epoch: LeaderEpoch,
    /// The time at which it stops, once it has a successor.
    pub(super) ends_ms: i64,
    /// The error of its wall clock.
    skew_ms: i64,
    owner: i64,
    queue: Option<Queue>,
    /// The request that the coordinator has not decided, with its id and the time of its next attempt.
    asked: Option<(u64, StateRequest, i64)>,
    fetches: BTreeMap<MemberNumber, Fetch>,
}

/// A core, and all that ends with it.
struct Queue {
    core: SharePartition,
    locks: Locks,
    unconfirmed: Vec<(Sequence, Applied)>,
    revivals: Vec<(Sequence, Revival)>,
}

struct Fetch {
    demand: Demand,
    deadline_ms: i64,
    is_woken: bool,
    /// The offset of the read under way, and its batches.
    read: Option<(Offset, Vec<Batch>)>,
    offsets: Vec<Offset>,
}

impl Leader {
    pub(super) fn new(epoch: LeaderEpoch, skew_ms: i64) -> Self {
        Self { epoch, ends_ms: i64::MAX, skew_ms, owner: 0, queue: None, asked: None, fetches: BTreeMap::new() }
    }

    fn now(&self, around: &Surroundings) -> Now {
        Now { monotonic_ms: around.now_ms(), wall_ms: WALL_MS + around.now_ms() + self.skew_ms }
    }

    /// Drops the core. The next fetch opens another.
    pub(super) fn close(&mut self) {
        (self.queue, self.asked) = (None, None);
        self.fetches.clear();
    }

    pub(super) fn wake_fetches(&mut self) {
        self.fetches.values_mut().for_each(|fetch| fetch.is_woken = true);
    }

    pub(super) fn on_fetch(&mut self, member: MemberNumber, demand: Demand, around: &mut Surroundings) {
        if self.queue.is_none() && self.asked.is_none() {
            self.owner = around.rng.random_range(1..i64::MAX);
            let open = StateRequest::Open { owner: self.owner, leader_epoch: self.epoch };
            self.asked = Some((around.rng.random(), open, 0));
        }
        let deadline_ms = around.now_ms() + MAX_WAIT_MS;
        let fetch = Fetch { demand, deadline_ms, is_woken: true, read: None, offsets: Vec::new() };
        self.fetches.entry(member).or_insert(fetch);
    }

    pub(super) fn on_acknowledge(&mut self, member: MemberNumber, verdicts: &Verdicts, around: &mut Surroundings) {
        let now = self.now(around);
        let Some(queue) = &mut self.queue else { return };
        let runs = || verdicts.chunk_by(|one, next| one.0 + 1 == next.0);
        let codes: Vec<Vec<i8>> = runs().map(|run| run.iter().map(|(_, verdict)| *verdict as i8).collect()).collect();
        let all: Vec<_> = (runs().zip(&codes))
            .map(|(run, types)| Acknowledgement { first: run[0].0, last: run[run.len() - 1].0, types })
            .collect();
        Acknowledgement::check_all(&all, true).expect("members send well-formed acknowledgements");
        let Ok(sequence) = queue.core.acknowledge(now, member, &all) else { return };
        let applied = around.history.on_acknowledged(&mut queue.locks, now, member, verdicts);
        if around.plants(Bug::ConfirmBeforeWrite) {
            around.history.on_confirmed(&applied);
        }
        queue.unconfirmed.push((sequence, applied));
    }

    /// The first unfinished record of its core.
    pub(super) fn start(&self) -> Option<Offset> {
        self.queue.as_ref().map(|queue| queue.core.progress().start)
    }

    pub(super) fn on_revive(&mut self, revival: &Revival, around: &mut Surroundings) {
        let now = self.now(around);
        let has_records = revival.letters.iter().all(|letter| Offset(letter.record) >= around.log.start);
        let Some(queue) = self.queue.as_mut().filter(|_| has_records) else { return };
        let log = if around.plants(Bug::ReviveAgain) { around.rng.random() } else { revival.log };
        let (repeated, sequence) = match queue.core.settle(now, &Settlement::Revive(Revival { log, ..revival.clone() }))
        {
            (Some(Settled::Done), sequence) => (Vec::new(), sequence),
            (Some(Settled::Repeated(letters)), sequence) => (letters, sequence),
            (Some(Settled::Full) | None, _) => return,
        };
        for letter in revival.letters.iter().filter(|letter| !repeated.contains(&letter.offset)) {
            around.history.on_revived(&mut queue.locks, letter, self.epoch == around.leader_epoch);
        }
        queue.revivals.push((sequence, revival.clone()));
    }

    pub(super) fn on_session_end(&mut self, member: MemberNumber, around: &Surroundings) {
        let now = self.now(around);
        self.fetches.remove(&member);
        let Some(queue) = &mut self.queue else { return };
        queue.core.on_gone(now, member);
        queue.locks.on_gone(member);
        if around.plants(Bug::EndWrongSession) {
            queue.core.on_gone(now, MemberNumber(member.0 + 1));
        }
    }

    pub(super) fn on_answer(&mut self, id: u64, answer: Result<State, ErrorCode>, around: &mut Surroundings) {
        let is_decided = answer != Err(ErrorCode::CoordinatorNotAvailable);
        let Some((_, request, _)) = self.asked.take_if(|(asked, ..)| *asked == id && is_decided) else { return };
        match (request, answer) {
            (StateRequest::Open { .. }, Ok(stored)) => self.open(&stored, around),
            (StateRequest::Write { sequence, .. }, answer) if answer.is_ok() || around.plants(Bug::IgnoreFencing) => {
                let now = self.now(around);
                self.queue.as_mut().expect("a write has a core").on_written(now, sequence, around);
            }
            _ => self.close(),
        }
    }

    fn open(&mut self, stored: &State, around: &Surroundings) {
        let window = around.rules.window + usize::from(around.plants(Bug::WidenWindow));
        let delivery_limit = around.rules.delivery_limit + u8::from(around.plants(Bug::DeliverOnceMore));
        let backoff_ms = if around.plants(Bug::SkipBackoff) { 0 } else { around.rules.backoff_ms };
        let rules = Rules { window, delivery_limit, backoff_ms, ..around.rules };
        let core = SharePartition::open(stored, around.log.end(), self.epoch, rules).expect("its pages can be read");
        self.queue = Some(Queue { core, locks: Locks::default(), unconfirmed: Vec::new(), revivals: Vec::new() });
        self.wake_fetches();
    }

    pub(super) fn on_tick(&mut self, around: &mut Surroundings) {
        let (now, epoch) = (self.now(around), self.epoch);
        if let Some(queue) = &mut self.queue {
            if queue.core.progress().start < around.log.start {
                queue.core.on_log_start(around.log.start);
            }
            if queue.core.next_deadline_ms(now).is_some_and(|due_ms| due_ms <= now.monotonic_ms) {
                queue.core.on_timeout(now);
                if let Some((sequence, changes)) = queue.core.begin_write(now) {
                    let write = StateRequest::Write { owner: self.owner, sequence, changes };
                    self.asked = Some((around.rng.random(), write, 0));
                }
            }
            let has_news = queue.core.take_news() && !around.plants(Bug::DropNews);
            self.fetches.retain(|member, fetch| {
                fetch.is_woken |= has_news;
                let goes_on = queue.advance(now, epoch, *member, fetch, around);
                if !goes_on {
                    let offsets = std::mem::take(&mut fetch.offsets);
                    around.network.send(Event::Records { from: epoch, member: *member, offsets });
                }
                goes_on
            });
        }
        if let Some((id, request, due_ms)) = self.asked.as_mut().filter(|(.., due_ms)| *due_ms <= now.monotonic_ms) {
            around.network.send(Event::StateRequest { from: epoch, id: *id, request: request.clone() });
            *due_ms = now.monotonic_ms + RETRY_MS;
        }
    }
}

impl Queue {
    /// Confirms acknowledgements, and writes dead letters. A write of letters that fails may have stored them.
    fn on_written(&mut self, now: Now, written: Sequence, around: &mut Surroundings) {
        self.core.on_written(now);
        let confirmed = self.unconfirmed.extract_if(.., |(awaited, _)| *awaited <= written);
        confirmed.for_each(|(_, applied)| around.history.on_confirmed(&applied));
        for (_, revival) in self.revivals.extract_if(.., |(awaited, _)| *awaited <= written) {
            around.history.on_redriven(&revival.letters);
            if around.rng.random_bool(0.5) {
                around.letters.settle(&revival);
            }
        }
        let dying: Vec<_> = self.core.dying(3).iter().map(|record| record.offset).collect();
        if dying.is_empty() {
            return;
        }
        let has_failed = now.monotonic_ms < around.letters_fail_until_ms;
        if !has_failed || around.rng.random_bool(0.1) {
            for offset in &dying {
                around.history.on_dead_letter(*offset, around.letters.write(*offset, &around.log, now.wall_ms));
            }
        }
        if has_failed && !around.plants(Bug::FinishWithoutLetter) {
            self.core.need_write();
        } else {
            self.core.on_dead(&dying);
        }
    }

    /// Takes one step of a fetch. Returns whether it goes on.
    fn advance(
        &mut self,
        now: Now,
        epoch: LeaderEpoch,
        member: MemberNumber,
        fetch: &mut Fetch,
        around: &mut Surroundings,
    ) -> bool {
        let is_over = now.monotonic_ms >= fetch.deadline_ms;
        let from = if let Some((offset, batches)) = fetch.read.take() {
            for acquired in self.core.acquire(now, &mut fetch.demand, offset, &batches) {
                for offset in (acquired.offsets.start.get()..acquired.offsets.end.get()).map(Offset) {
                    let (facts, is_current) = (around.log.records.get(&offset), epoch == around.leader_epoch);
                    let delivery = (offset, acquired.delivery_count);
                    around.history.on_delivered(&mut self.locks, now, member, delivery, facts, is_current);
                    fetch.offsets.push(offset);
                }
            }
            batches[batches.len() - 1].offsets.end
        } else if std::mem::take(&mut fetch.is_woken) {
            Offset(0)
        } else {
            let missed = is_over.then(|| self.read(&fetch.demand, Offset(0), around)).flatten().map(|read| read.0);
            let text = || format!("a fetch of {member:?} has slept although it could read at {missed:?}");
            around.history.check(Rule::FetchesWake, missed.is_none(), text);
            return !is_over;
        };
        fetch.read = self.read(&fetch.demand, from, around);
        fetch.read.is_some() || fetch.offsets.is_empty() && !is_over
    }

    fn read(&mut self, demand: &Demand, from: Offset, around: &mut Surroundings) -> Option<(Offset, Vec<Batch>)> {
        let (offset, _) = self.core.next_read(demand, from)?;
        let mut batches = around.log.read(offset, around.rng.random_range(1..6));
        for batch in &mut batches {
            let Content::Listed(records) = &mut batch.content else { continue };
            for facts in records {
                facts.key.take_if(|_| around.plants(Bug::IgnoreKeys));
                facts.not_before_ms *= i64::from(!around.plants(Bug::IgnoreTimes));
            }
        }
        (!batches.is_empty()).then_some((offset, batches))
    }
}
