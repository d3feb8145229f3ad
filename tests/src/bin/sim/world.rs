//! The simulated world: one seed decides what happens, in which order, and what goes wrong.
//!
//! Time is a number. Messages are lost, late, repeated and overtaken. Processes end and come back. Machines freeze, and
//! come back believing that no time has passed for the others. Every clock has its own time of day and its own speed.
//! `faults` has the other faults, and the way in which the world is healed. After each event the rules of `checker` and
//! `metadata_rules` hold, and once the world is healed, every partition and group works.

use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use uuid::Uuid;
use weir_config::Settings;
use weir_config::catalog::Catalog;
use weir_controller::image::DIRECTORY_UNASSIGNED;
use weir_protocol::ids::BrokerId;

use crate::Scene;
use crate::broker::Broker;
use crate::checker::Checker;
use crate::controller::Controller;
use crate::coordination::records::Records;
use crate::cuts::Cuts;
use crate::directories::DIRECTORIES;
use crate::faults::Faults;
use crate::group::member::Member;
use crate::group::wire::{GroupRequest, Question};
use crate::group::{MEMBERS, administrator};
use crate::maintenance::{Maintenance, Postponed};
use crate::message::{Address, Message};
use crate::metadata_rules;
use crate::planted::Bug;
use crate::replica::Outbox;
use crate::schedule::Schedule;
use crate::topics::{COORDINATOR_PARTITION, PARTITIONS};
use crate::transaction::ledger::Ledger;
use crate::transaction::producer::Producers;
use crate::transaction::rules::TransactionRules;

pub(crate) const BROKERS: i32 = 3;
/// How long faults happen, and how long the world then has to recover.
pub(crate) const FAULTS_MS: i64 = 30_000;
const HEALING_MS: i64 = 20_000;
/// How long after the last fault it is first checked whether the world has healed, and how often after that. Most seeds
/// end once it has healed. One of this many goes on to the end, to check that the world stays whole.
const HEALED_AFTER_MS: i64 = 1_000;
const HEALED_CHECK_INTERVAL_MS: i64 = 500;
const SEEDS_PER_LONG_ONE: u64 = 8;
const BROKER_TICK_MS: i64 = 100;
const CONTROLLER_TICK_MS: i64 = 100;
const PRODUCE_INTERVAL_MS: i64 = 25;
const MEMBER_INTERVAL_MS: i64 = 80;
const ADMINISTRATE_INTERVAL_MS: i64 = 150;
/// One of this many seeds has groups: their coordinator is the real one, and takes nearly as long as everything else.
const SEEDS_PER_GROUPS: u64 = 2;
/// Clocks differ by up to an hour.
const MAX_SKEW_MS: i64 = 3_600_000;
/// Clocks run fast or slow by up to this much.
const MAX_DRIFT_PERCENT: i64 = 3;

/// The kind of work of a world's clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Load {
    /// They produce.
    Records,
    /// They produce, and are members of groups.
    Groups,
    /// They produce in transactions.
    Transactions,
    /// They produce with every `acks`, and nothing fails.
    Maintenance,
}

pub(crate) enum Event {
    Deliver {
        from: Address,
        to: Address,
        /// Boxed, because it is moved often on its way.
        message: Box<Message>,
    },
    BrokerTick(usize),
    ControllerTick,
    Produce,
    Member(usize),
    Administrate,
    Producers,
    Fault,
    PlannedChange,
    Restart(usize),
    /// An operator unregisters a broker that is gone for good.
    Unregister(usize),
    /// An operator elects leaders where there are none, even if that loses records.
    ElectByHand,
}

/// The machine under a broker.
pub(crate) struct Machine {
    pub(crate) broker: Broker,
    pub(crate) alive: bool,
    /// Whether it never comes back.
    pub(crate) is_gone: bool,
    pub(crate) frozen_until_ms: i64,
    skew_ms: i64,
    drift_percent: i64,
}

impl Machine {
    /// The time as this machine knows it.
    pub(crate) fn clock_ms(&self, now_ms: i64) -> i64 {
        now_ms + now_ms * self.drift_percent / 100 + self.skew_ms
    }
}

/// Result of a seed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    /// Digest of all events, in order.
    pub(crate) digest: u64,
    pub(crate) events: u64,
    pub(crate) acknowledged: usize,
    /// Committed records that no replica had any more, or that an allowed unclean election gave up.
    pub(crate) lost: usize,
    /// Answers to groups' members and administrators that reported committed state.
    pub(crate) answered: u64,
    /// Transactions that markers have ended.
    pub(crate) ended: usize,
    pub(crate) faults: u64,
}

impl Outcome {
    pub(crate) fn add(&mut self, other: &Self) {
        self.events += other.events;
        self.acknowledged += other.acknowledged;
        self.lost += other.lost;
        self.answered += other.answered;
        self.ended += other.ended;
        self.faults += other.faults;
    }
}

pub(crate) struct World {
    pub(crate) random: SmallRng,
    pub(crate) now_ms: i64,
    schedule: Schedule<Event>,
    pub(crate) controller: Controller,
    pub(crate) machines: Vec<Machine>,
    /// Empty between events; kept so that nothing is allocated for each.
    outbox: Outbox,
    pub(crate) cuts: Cuts,
    pub(crate) loss_percent: u32,
    pub(crate) faults: Faults,
    pub(crate) checker: Checker,
    bug: Option<Bug>,
    pub(crate) members: Vec<Member>,
    pub(crate) producers: Vec<Producers>,
    pub(crate) ledger: Ledger,
    pub(crate) maintenance: Maintenance,
    administrator_requests: u64,
    /// The last offset that a client wanted to commit.
    next_offset: i64,
    pub(crate) next_value: u64,
    /// The last value that was sent while faults happened.
    pub(crate) last_value_before_healing: u64,
    /// Time at which the seed ends if the world has healed by then.
    ends_ms: i64,
    digest: u64,
    is_traced: bool,
}

/// Runs one seed to its end, or to the first broken rule.
pub(crate) fn run(scene: Scene, seed: u64, bug: Option<Bug>) -> Result<Outcome, String> {
    run_in(World::new(scene, seed, bug))
}

/// The same, printing each fault and the metadata records that follow.
pub(crate) fn trace(scene: Scene, seed: u64) -> Result<Outcome, String> {
    run_in(World { is_traced: true, ..World::new(scene, seed, None) })
}

fn run_in(mut world: World) -> Result<Outcome, String> {
    let mut events = 0;
    while let Some(event) = world.schedule.next() {
        world.now_ms = world.schedule.now_ms();
        if world.now_ms > world.ends_ms {
            if world.ends_ms >= FAULTS_MS + HEALING_MS || world.check_healed().is_ok() {
                break;
            }
            world.ends_ms += HEALED_CHECK_INTERVAL_MS;
        }
        world.note(world.now_ms as u64);
        world.perform(event);
        world.drive_hand_over();
        events += 1;
        if let Some(broken) = world.checker.broken() {
            return Err(format!("at {} ms: {broken}", world.now_ms));
        }
    }
    world.check_all()?;
    world.check_healed().map_err(|ailing| world.describe(&ailing))?;
    world.check_indexes()?;
    world.check_answers()?;
    let ended = world.checker.transactions.as_ref().map_or(0, TransactionRules::ended);
    let Checker { acknowledged, lost, .. } = world.checker;
    let answered = world.checker.groups.answered;
    Ok(Outcome { digest: world.digest, events, acknowledged, lost, answered, ended, faults: world.faults.count })
}

/// The settings of a cluster of several nodes, whose topics get three replicas.
static CATALOG: LazyLock<Arc<Catalog>> = LazyLock::new(|| {
    let settings = Settings::load(None, std::iter::empty(), &["default.replication.factor=3".to_owned()]);
    Arc::new(Catalog::new(settings.expect("a setting of Kafka's").0))
});

impl World {
    fn new(scene: Scene, seed: u64, bug: Option<Bug>) -> Self {
        let mut random = SmallRng::seed_from_u64(seed);
        let load = match scene {
            Scene::Transactions => Load::Transactions,
            Scene::Maintenance => Load::Maintenance,
            _ if seed % SEEDS_PER_GROUPS == 1 || bug.and_then(Bug::group_rule).is_some() => Load::Groups,
            _ => Load::Records,
        };
        let has_groups = load == Load::Groups;
        let members: &[_] = if has_groups { &MEMBERS } else { &[] };
        let records = Records::default();
        let mut all_directories = BTreeMap::new();
        let machine = |id: BrokerId| {
            let directories: [Uuid; DIRECTORIES] = std::array::from_fn(|_| fresh_id(&mut random));
            all_directories.insert(id, directories.to_vec());
            let incarnation = fresh_id(&mut random);
            Machine {
                broker: Broker::new(id, incarnation, directories, CATALOG.clone(), records.clone(), has_groups, bug),
                alive: true,
                is_gone: false,
                frozen_until_ms: 0,
                skew_ms: random.random_range(-MAX_SKEW_MS..MAX_SKEW_MS),
                drift_percent: random.random_range(-MAX_DRIFT_PERCENT..=MAX_DRIFT_PERCENT),
            }
        };
        let machines: Vec<_> = (1..=BROKERS).map(BrokerId).map(machine).collect();
        let faults = Faults::new(&mut random, load);
        let mut world = Self {
            random,
            now_ms: 0,
            schedule: Schedule::new(),
            controller: Controller::new(CATALOG.clone(), &all_directories),
            machines,
            outbox: Outbox::default(),
            cuts: Cuts::default(),
            loss_percent: 0,
            faults,
            checker: Checker::new(records, bug),
            bug,
            members: members
                .iter()
                .enumerate()
                .map(|(number, (group, instance))| Member::new(number, group, *instance))
                .collect(),
            producers: Vec::new(),
            ledger: Ledger::default(),
            maintenance: Maintenance::default(),
            administrator_requests: 0,
            next_offset: 0,
            next_value: 0,
            last_value_before_healing: 0,
            ends_ms: FAULTS_MS + if seed.is_multiple_of(SEEDS_PER_LONG_ONE) { HEALING_MS } else { HEALED_AFTER_MS },
            digest: 0xcbf2_9ce4_8422_2325,
            is_traced: false,
        };
        if bug == Some(Bug::ElectOutsideIsr) {
            PARTITIONS.iter().for_each(|partition| {
                world.set_config(partition.topic, metadata_rules::UNCLEAN_ELECTION, Some("true"))
            });
        }
        for index in 0..world.machines.len() {
            world.schedule(index as i64, Event::BrokerTick(index));
        }
        world.schedule(0, Event::ControllerTick);
        match load {
            Load::Transactions => world.begin_transactions(bug),
            Load::Records | Load::Groups | Load::Maintenance => world.schedule(2_000, Event::Produce),
        }
        for index in 0..world.members.len() {
            world.schedule(1_500 + index as i64, Event::Member(index));
        }
        if has_groups {
            world.schedule(2_000, Event::Administrate);
        }
        if load == Load::Maintenance {
            world.controller.postponed = Some(Postponed::default());
            world.machines.iter_mut().for_each(|machine| machine.broker.has_acks_1 = true);
            world.schedule(3_000, Event::PlannedChange);
        } else {
            world.schedule(3_000, Event::Fault);
        }
        world
    }

    pub(crate) fn schedule(&mut self, after_ms: i64, event: Event) {
        self.schedule.add(after_ms, event);
    }

    pub(crate) fn trace(&self, what: impl FnOnce() -> String) {
        if self.is_traced {
            println!("{} ms: {}", self.now_ms, what());
        }
    }

    /// Adds an event to the digest.
    fn note(&mut self, what: u64) {
        self.digest = (self.digest.rotate_left(5) ^ what).wrapping_mul(0x517c_c1b7_2722_0a95);
    }

    pub(crate) fn goes_wrong(&self) -> bool {
        self.now_ms < FAULTS_MS && !self.has_maintenance()
    }

    fn has_maintenance(&self) -> bool {
        self.controller.postponed.is_some()
    }

    fn perform(&mut self, event: Event) {
        match event {
            Event::Deliver { from, to, message } => self.deliver(from, to, message),
            Event::BrokerTick(index) => {
                let wait_ms = self.machines[index].frozen_until_ms - self.now_ms;
                if wait_ms > 0 {
                    return self.schedule(wait_ms, Event::BrokerTick(index));
                }
                self.with_broker(index, |broker, now_ms, out| broker.on_tick(now_ms, out));
                let jitter_ms = self.random.random_range(0..10);
                self.schedule(BROKER_TICK_MS + jitter_ms, Event::BrokerTick(index));
            }
            Event::ControllerTick => {
                self.administer(|controller, now_ms| controller.on_tick(now_ms));
                self.schedule(CONTROLLER_TICK_MS, Event::ControllerTick);
            }
            Event::Produce => {
                self.produce();
                self.schedule(PRODUCE_INTERVAL_MS, Event::Produce);
            }
            Event::Member(index) => {
                self.run_member(index);
                let jitter_ms = self.random.random_range(0..20);
                self.schedule(MEMBER_INTERVAL_MS + jitter_ms, Event::Member(index));
            }
            Event::Administrate => {
                let request = administrator::request(&mut self.random, &mut self.next_offset);
                self.administrator_requests += 1;
                self.ask_groups(Address::Administrator, self.administrator_requests, request);
                self.schedule(ADMINISTRATE_INTERVAL_MS, Event::Administrate);
            }
            Event::Producers => self.run_producers(),
            Event::Fault if self.goes_wrong() => {
                let after_ms = self.go_wrong();
                self.schedule(after_ms, Event::Fault);
            }
            Event::Fault => {
                self.last_value_before_healing = self.next_value;
                self.heal();
            }
            Event::PlannedChange => self.make_planned_changes(),
            Event::Restart(index) => self.restart(index),
            Event::Unregister(index) => self.unregister(index),
            Event::ElectByHand => self.elect_by_hand(),
        }
    }

    /// Lets the controller act, and checks the rules afterwards.
    pub(crate) fn administer<T>(&mut self, act: impl FnOnce(&mut Controller, i64) -> T) -> T {
        let before = self.controller.log.len();
        let outcome = act(&mut self.controller, self.now_ms);
        if self.controller.log.len() > before {
            self.trace(|| format!("{:?}", &self.controller.log[before..]));
            self.check_metadata();
        }
        outcome
    }

    /// Checks the rules of the metadata.
    fn check_metadata(&mut self) {
        let image = &self.controller.image;
        for election in std::mem::take(&mut self.controller.unclean_elections) {
            let is_planted = self.bug == Some(Bug::ElectOutsideIsr);
            let is_allowed = self.faults.elects_by_hand
                || !is_planted && metadata_rules::allows_unclean_election(image, election.partition);
            let registration = &self.controller.partitions[election.partition];
            let is_placed_anew = registration.directory_of(election.leader) == Some(DIRECTORY_UNASSIGNED);
            // The log of an unregistered broker no longer counts.
            let replicas = &registration.replicas;
            self.trace(|| {
                let replicas = self.machines.iter().map(|machine| machine.broker.describe(election.partition));
                format!("{election:?}; {}", replicas.collect::<Vec<_>>().join("; "))
            });
            let brokers = self.machines.iter().map(|machine| &machine.broker);
            let counts = |broker: &&Broker| replicas.contains(&broker.id) && image.broker(broker.id).is_some();
            self.checker.check_unclean_election(election, (is_allowed, is_placed_anew), brokers.filter(counts));
        }
        for (partition, registration) in self.controller.partitions.iter().enumerate() {
            if self.controller.is_interrupted {
                break;
            }
            if let Some(broken) = metadata_rules::broken(image, partition, registration) {
                self.checker.break_rule(broken);
            }
        }
        self.check_isr();
    }

    pub(crate) fn with_broker(&mut self, index: usize, act: impl FnOnce(&mut Broker, i64, &mut Outbox)) {
        let machine = &mut self.machines[index];
        if !machine.alive {
            return;
        }
        let mut out = std::mem::take(&mut self.outbox);
        let clock_ms = machine.clock_ms(self.now_ms);
        act(&mut machine.broker, clock_ms, &mut out);
        self.checker.check_claims(&mut machine.broker, &out.claims);
        let from = Address::Broker(machine.broker.id);
        for (to, message) in out.messages.drain(..) {
            match &*message {
                Message::GroupAnswered { question, answer } => self.checker.groups.check_answer(question, answer),
                Message::Produced { partition, value, outcome: Ok((epoch, offset)) } => {
                    self.checker.acknowledge(*partition, *epoch, *offset, *value);
                }
                _ => {}
            }
            self.send(from, to, message);
        }
        match &*out.claims {
            _ if std::mem::take(&mut out.has_less) => self.check_isr(),
            [] => {}
            [claim] => self.check_isr_of(claim.partition),
            _ => self.check_isr(),
        }
        out.claims.clear();
        self.outbox = out;
    }

    pub(crate) fn send(&mut self, from: Address, to: Address, message: Box<Message>) {
        if let Some(rules) = &mut self.checker.transactions {
            rules.check_message(&message);
            if matches!(*message, Message::AskTransactions(_) | Message::TransactionAnswered { .. }) {
                self.trace(|| format!("{from:?} to {to:?}: {message:?}"));
            }
        }
        let cut = self.cuts.is_cut(from, to, self.now_ms);
        let lost = self.goes_wrong() && self.random.random_range(0..100) < self.loss_percent;
        if cut || lost {
            return;
        }
        if self.goes_wrong() && self.random.random_range(0..100) < 3 {
            let late_ms = self.random.random_range(0..2_000);
            self.schedule(late_ms, Event::Deliver { from, to, message: message.clone() });
        }
        let late = self.goes_wrong() && self.random.random_range(0..100 * self.faults.rarity.pow(2) as i32) < 5;
        let after_ms = self.random.random_range(0..if late { 800 } else { 4 });
        self.schedule(after_ms, Event::Deliver { from, to, message });
    }

    fn deliver(&mut self, from: Address, to: Address, message: Box<Message>) {
        match to {
            Address::Controller if let Message::StepDone(broker) = *message => self.maintenance.on_step_done(broker),
            Address::Controller => {
                let answer = self.administer(|controller, now_ms| controller.on_message(now_ms, *message));
                if let Some((to, answer)) = answer {
                    self.send(Address::Controller, to, Box::new(answer));
                }
            }
            Address::Client if self.has_maintenance() => match *message {
                Message::Produced { partition, value, outcome } => {
                    self.maintenance.on_answer(partition, value, outcome.is_ok());
                }
                Message::Written { partition, value } => self.maintenance.on_answer(partition, value, true),
                _ => {}
            },
            Address::Client => {
                if let Message::Produced { value, outcome: Ok(_), .. } = *message {
                    self.note(value);
                }
            }
            Address::Member(index) => {
                if let Message::GroupAnswered { question, answer } = *message {
                    self.members[index].on_answer(self.now_ms, question.id, &answer);
                    self.note(question.id);
                }
            }
            Address::Producer(_) => {
                if let Message::TransactionAnswered { call, answer } = *message {
                    self.answer_producer(call, answer);
                    self.note(call.number);
                }
            }
            // The rules have checked the answer already.
            Address::Administrator => {}
            Address::Broker(id) => {
                let Some(index) = self.machines.iter().position(|machine| machine.broker.id == id) else { return };
                let wait_ms = self.machines[index].frozen_until_ms - self.now_ms;
                if wait_ms > 0 {
                    let jitter_ms = self.random.random_range(0..20);
                    return self.schedule(wait_ms + jitter_ms, Event::Deliver { from, to, message });
                }
                if !matches!(&*message, Message::AskTransactions(call) if self.is_spared(call, &self.machines[index].broker))
                {
                    self.hand_over(index, *message);
                }
            }
        }
    }

    /// Hands a message to a broker. Each change of the metadata is a step of its own: the rules compare what a leader
    /// claims with its log after the step, and the next change may take the replica away, with its log.
    fn hand_over(&mut self, index: usize, message: Message) {
        let Message::Metadata { from, commits } = message else {
            return self.with_broker(index, |broker, now_ms, out| broker.on_message(now_ms, message, out));
        };
        for (from, commit) in (from..).zip(commits) {
            let change = Message::Metadata { from, commits: vec![commit] };
            self.with_broker(index, |broker, now_ms, out| broker.on_message(now_ms, change, out));
        }
    }

    /// The broker that a client takes for the leader: mostly the right one.
    pub(crate) fn leader_for_client(&mut self, partition: usize) -> BrokerId {
        let somebody = BrokerId(self.random.random_range(1..=BROKERS));
        let wrong = self.random.random_range(0..10) == 0;
        self.controller.leader_of(partition).filter(|_| !wrong).unwrap_or(somebody)
    }

    /// A member goes on, leaves its group, or crashes.
    fn run_member(&mut self, index: usize) {
        let member = &mut self.members[index];
        let fate = if self.now_ms < FAULTS_MS { self.random.random_range(0..400) } else { u32::MAX };
        let request = match fate {
            0 => {
                member.crash(self.now_ms, self.random.random_range(0..4_000));
                None
            }
            1 if member.is_stable() => Some(member.leave(self.now_ms, self.random.random_range(0..6_000))),
            _ => member.next_request(self.now_ms, &mut self.next_offset),
        };
        if let Some((id, request)) = request {
            self.ask_groups(Address::Member(index), id, request);
        }
    }

    fn ask_groups(&mut self, from: Address, id: u64, request: GroupRequest) {
        let leader = self.leader_for_client(COORDINATOR_PARTITION);
        let reported = self.checker.groups.reported();
        let question = Question { from, id, reported, coordinator: None, request: request.into() };
        self.send(from, Address::Broker(leader), Message::AskGroups(question).into());
    }

    fn produce(&mut self) {
        let partition = self.random.random_range(0..COORDINATOR_PARTITION);
        let leader = self.leader_for_client(partition);
        self.next_value += 1;
        let message = Message::Produce { partition, value: self.next_value };
        self.send(Address::Client, Address::Broker(leader), message.into());
    }

    /// Checks that each replica in sync has every committed record.
    pub(crate) fn check_isr(&mut self) {
        (0..PARTITIONS.len()).for_each(|partition| self.check_isr_of(partition));
    }

    fn check_isr_of(&mut self, partition: usize) {
        for machine in &self.machines {
            self.checker.check_isr(partition, &self.controller.partitions[partition], &machine.broker);
        }
    }
}

/// A random id.
pub(crate) fn fresh_id(random: &mut SmallRng) -> Uuid {
    Uuid::from_u128(random.random())
}

#[cfg(test)]
mod tests {
    use weir_broker::partition::decide::LocalLog;
    use weir_controller::record::PartitionChangeRecord;
    use weir_protocol::ids::Offset;

    use super::*;
    use crate::replica::Role;
    use crate::topics::ORDERS;

    const PARTITION: usize = 0;

    /// Whether the broker follows the partition's leader, has committed records, and knows all metadata.
    fn follows(world: &World, index: usize) -> bool {
        let broker = &world.machines[index].broker;
        let replica = &broker.replicas[PARTITION];
        let is_follower = matches!(replica.role, Role::Follower { .. });
        is_follower && replica.log.high_watermark() > Offset(0) && broker.applied == world.controller.log.len()
    }

    #[test]
    fn a_broker_may_learn_at_once_that_it_led_and_that_its_replica_is_gone() {
        crate::in_runtime(|| {
            let mut world = World::new(Scene::Cluster, 2, None);
            let index = loop {
                let event = world.schedule.next().expect("the brokers' ticks go on");
                world.now_ms = world.schedule.now_ms();
                world.perform(event);
                if let Some(index) = (0..world.machines.len()).find(|index| follows(&world, *index)) {
                    break index;
                }
            };
            let (id, from) = (world.machines[index].broker.id, world.machines[index].broker.applied);
            let before = Arc::clone(&world.controller.partitions[PARTITION]);
            let others: Vec<_> = before.replicas.iter().copied().filter(|replica| *replica != id).collect();
            let change = PartitionChangeRecord::new(ORDERS.id, PARTITIONS[PARTITION].index);
            let elected = PartitionChangeRecord { leader: Some(id), ..change.clone() };
            let (replicas, isr) = (Some(others.clone()), Some(others));
            let removed = PartitionChangeRecord { leader: Some(before.leader), replicas, isr, ..change };
            let commits = [elected, removed].map(|change| Arc::new(vec![change.into()])).to_vec();
            world.deliver(Address::Controller, Address::Broker(id), Message::Metadata { from, commits }.into());
            assert_eq!(world.checker.broken(), None);
            assert_eq!(world.machines[index].broker.replicas[PARTITION].log.log_end_offset(), Offset(0));
        });
    }
}
