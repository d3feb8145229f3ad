//! The steps of the world: some seconds of records and faults, then calm until the group has finished every record.

use std::collections::BTreeSet;
use std::fmt;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use weir_coordinator::share::{Demand, MemberNumber, Rules};
use weir_protocol::ids::LeaderEpoch;

use super::leader::{Leader, MAX_SKEW_MS};
use super::log::Log;
use super::member::Member;
use super::network::{Event, Network};
use super::redrive::Letters;
use super::rules::{History, Rule};
use super::store::Store;
use crate::coordination::clock::WALL_MS;
use crate::planted::Bug;

const TICK_MS: i64 = 5;
const FAULTS_MS: i64 = 6_000;
/// The most time that the group has for its backlog afterwards.
const HEALING_MS: i64 = 120_000;

/// What happened in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(super) faults: u64,
    pub(super) records: u64,
    pub(super) deliveries: u64,
    pub(super) dead_letters: u64,
    pub(super) redriven: u64,
}

impl Outcome {
    pub(crate) fn add(&mut self, other: &Self) {
        self.faults += other.faults;
        self.records += other.records;
        self.deliveries += other.deliveries;
        self.dead_letters += other.dead_letters;
        self.redriven += other.redriven;
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { faults, records, deliveries, dead_letters, redriven } = self;
        write!(
            f,
            "{faults} faults, {records} records in queues, {deliveries} deliveries, {dead_letters} dead letters, {redriven} redriven"
        )
    }
}

/// The parts of the world that members, leaders and the coordinator share.
pub(super) struct Surroundings {
    pub(super) rng: SmallRng,
    pub(super) network: Network,
    pub(super) log: Log,
    pub(super) letters: Letters,
    pub(super) rules: Rules,
    /// The epoch of the current leader.
    pub(super) leader_epoch: LeaderEpoch,
    pub(super) letters_fail_until_ms: i64,
    pub(super) history: History,
    bug: Option<Bug>,
}

impl Surroundings {
    pub(super) fn now_ms(&self) -> i64 {
        self.network.schedule.now_ms()
    }

    pub(super) fn plants(&self, bug: Bug) -> bool {
        self.bug == Some(bug)
    }

    /// Whether a step fails, as often as a message is lost.
    pub(super) fn has_fault(&mut self) -> bool {
        self.rng.random_bool(self.network.fault_rate)
    }
}

#[derive(Clone, Copy, Debug)]
enum Fault {
    CrashMember,
    StallMember,
    ChangeLeader,
    /// The leader drops its core, and opens another in the same epoch.
    CloseQueue,
    ChangeCoordinator,
    FailDeadLetters,
    ApplyRetention,
}

const FAULTS: [Fault; 7] = [
    Fault::CrashMember,
    Fault::StallMember,
    Fault::ChangeLeader,
    Fault::CloseQueue,
    Fault::ChangeCoordinator,
    Fault::FailDeadLetters,
    Fault::ApplyRetention,
];

struct World {
    around: Surroundings,
    store: Store,
    /// The current leader is the last.
    leaders: Vec<Leader>,
    members: Vec<Member>,
    /// The members whose sessions have ended. Leaders refuse their late requests.
    gone: BTreeSet<MemberNumber>,
    faults_per_tick: f64,
    is_traced: bool,
}

/// Runs a seed. Returns the first rule that is broken.
pub(crate) fn run(seed: u64, bug: Option<Bug>) -> Result<Outcome, String> {
    World::new(seed, bug).run()
}

/// Runs a seed, and prints its faults and messages.
pub(crate) fn trace(seed: u64) -> Result<Outcome, String> {
    World { is_traced: true, ..World::new(seed, None) }.run()
}

impl World {
    fn new(seed: u64, bug: Option<Bug>) -> Self {
        let mut rng = SmallRng::seed_from_u64(seed);
        let rules = Rules {
            lock_ms: rng.random_range(100..600),
            delivery_limit: rng.random_range(2..7),
            window: rng.random_range(3..40),
            backoff_ms: rng.random_range(0..3) * 30,
            max_backoff_ms: 200,
            has_dead_letters: true,
            ..Rules::default()
        };
        Self {
            store: Store::new(),
            leaders: vec![Leader::new(LeaderEpoch(0), 0)],
            members: (0..rng.random_range(1..6)).map(|number| Member::new(MemberNumber(number))).collect(),
            gone: BTreeSet::new(),
            faults_per_tick: rng.random_range(0.005..0.05),
            is_traced: false,
            around: Surroundings {
                network: Network::new(SmallRng::from_rng(&mut rng)),
                log: Log::default(),
                letters: Letters::default(),
                leader_epoch: LeaderEpoch(0),
                letters_fail_until_ms: 0,
                history: History::new(rules, bug.and_then(Bug::queue_rule)),
                rules,
                rng,
                bug,
            },
        }
    }

    fn run(mut self) -> Result<Outcome, String> {
        self.note(&self.around.rules);
        self.around.network.schedule.add(0, Event::Tick);
        while self.around.history.breach.is_none() && self.around.now_ms() < FAULTS_MS + HEALING_MS {
            let event = self.around.network.schedule.next().expect("a tick is always ahead");
            self.handle(event);
            if self.around.now_ms() >= FAULTS_MS && self.has_finished() {
                break;
            }
        }
        let (has_finished, progress, now_ms) = (self.has_finished(), self.store.progress(), self.around.now_ms());
        let Surroundings { mut history, log, .. } = self.around;
        history.check(Rule::NothingIsLost, has_finished, || format!("the group is stuck at {progress:?}"));
        history.on_finished(log.records.into_keys());
        history.breach.map_or(Ok(history.outcome), |breach| Err(format!("at {now_ms} ms: {breach}")))
    }

    fn has_finished(&self) -> bool {
        let is_quiet =
            self.leaders.iter().all(|leader| leader.start().is_none_or(|start| start >= self.around.log.end()));
        is_quiet && self.store.progress().lag(self.around.log.end()) == Some(0)
    }

    fn handle(&mut self, event: Event) {
        if !matches!(event, Event::Tick) {
            self.note(&event);
        }
        let (around, leaders) = (&mut self.around, self.leaders.iter_mut());
        let named = |epoch| move |leader: &&mut Leader| leader.epoch == epoch;
        match event {
            Event::Tick => self.tick(),
            Event::Fetch { member, .. } | Event::Acknowledge { member, .. } if self.gone.contains(&member) => {}
            Event::Fetch { to, member, max_records, is_exact } => {
                let demand = Demand::new(member, max_records, is_exact);
                leaders.filter(named(to)).for_each(|leader| leader.on_fetch(member, demand, around));
            }
            Event::Acknowledge { to, member, verdicts } => {
                leaders.filter(named(to)).for_each(|leader| leader.on_acknowledge(member, &verdicts, around));
            }
            Event::Records { from, member, offsets } => {
                if let Some(member) = self.members.iter_mut().find(|it| it.number == member) {
                    member.on_records(from, offsets, around);
                }
            }
            Event::Revive { to, revival } => leaders.filter(named(to)).for_each(|it| it.on_revive(&revival, around)),
            Event::SessionEnd(member) => {
                self.gone.insert(member);
                leaders.for_each(|leader| leader.on_session_end(member, around));
            }
            Event::StateRequest { from, id, request } => self.store.on_request(from, id, &request, around),
            Event::StateAnswer { to, id, answer } => {
                leaders.filter(named(to)).for_each(|leader| leader.on_answer(id, answer.clone(), around));
            }
        }
    }

    fn tick(&mut self) {
        let now_ms = self.around.now_ms();
        self.around.network.schedule.add(TICK_MS, Event::Tick);
        if now_ms >= FAULTS_MS {
            self.around.network.fault_rate = 0.0;
        } else if self.around.rng.random_bool(self.faults_per_tick) {
            let fault = FAULTS[self.around.rng.random_range(0..FAULTS.len())];
            self.cause(fault);
        } else if self.around.rng.random_bool(0.08) {
            self.produce();
        } else if self.around.rng.random_bool(0.03)
            && let Some(revival) = self.around.letters.revival(&self.around.log, &mut self.around.rng)
        {
            self.around.network.send(Event::Revive { to: self.around.leader_epoch, revival });
        }
        let around = &mut self.around;
        self.leaders.retain(|leader| leader.ends_ms > now_ms);
        self.leaders.iter_mut().for_each(|leader| leader.on_tick(around));
        self.members.iter_mut().for_each(|member| member.on_tick(around));
        self.store.on_tick(around);
    }

    fn produce(&mut self) {
        let (wall_ms, Surroundings { log, rng, history, .. }) = (WALL_MS + self.around.now_ms(), &mut self.around);
        let end = log.end();
        log.produce(wall_ms, rng);
        log.records.range(end..).for_each(|(_, facts)| history.on_produced(facts));
        self.leaders.iter_mut().for_each(Leader::wake_fetches);
    }

    fn cause(&mut self, fault: Fault) {
        self.note(&fault);
        let around = &mut self.around;
        around.history.outcome.faults += 1;
        let (lasts_ms, place) = (around.rng.random_range(0..800), around.rng.random_range(0..self.members.len()));
        let (until_ms, leader) = (around.now_ms() + lasts_ms, self.leaders.last_mut().expect("one leader is current"));
        match fault {
            Fault::CrashMember => {
                let (old, count) = (self.members[place].number, self.members.len() as u32);
                around.network.schedule.add(lasts_ms / 4, Event::SessionEnd(old));
                self.members[place] = Member::new(MemberNumber(old.0 + count));
            }
            Fault::StallMember => self.members[place].acts_ms = until_ms,
            Fault::ChangeLeader => {
                leader.ends_ms = until_ms;
                around.leader_epoch.0 += 1;
                self.leaders
                    .push(Leader::new(around.leader_epoch, around.rng.random_range(-MAX_SKEW_MS..=MAX_SKEW_MS)));
            }
            Fault::CloseQueue => leader.close(),
            Fault::ChangeCoordinator => self.store.change_coordinator(around),
            Fault::FailDeadLetters => around.letters_fail_until_ms = until_ms,
            Fault::ApplyRetention => {
                let held = self.leaders.iter().filter_map(Leader::start).fold(self.store.progress().start, Ord::min);
                let start = if around.plants(Bug::ExpireUnfinished) { around.log.end() } else { held };
                around.log.start = around.log.start.max(start);
            }
        }
    }

    fn note(&self, event: &dyn fmt::Debug) {
        if self.is_traced {
            println!("{:>7} {event:?}", self.around.now_ms());
        }
    }
}
