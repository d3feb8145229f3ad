//! The faults of the simulated world, and how it is healed.
//!
//! Each seed leaves out some kinds of faults, so that the others meet in every combination. Machines lose power, alone
//! or together, and come back in any order, with their disks or with empty ones; some never come back, and are
//! unregistered. Disks stop answering, fill up or fail. Meanwhile an operator changes settings, moves partitions and
//! stops brokers.

use rand::RngExt;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use weir_controller::decide::{
    AlterPartitionReassignmentsRequest, ConfigOperation, ConfigOperationType, ElectLeadersRequest, ElectionType,
    IncrementalAlterConfigsRequest, PartitionReassignment, ResourceConfigOperations, UnregisterBrokerRequest,
};
use weir_controller::image::{ConfigResource, DIRECTORY_LOST};
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};

use crate::broker::PAST_CHANGES;
use crate::cuts::Cuts;
use crate::directories::DIRECTORIES;
use crate::message::Address;
use crate::metadata_rules::{MIN_INSYNC, UNCLEAN_ELECTION, min_insync};
use crate::topics::{ORDERS, PAIRS, PARTITIONS, Topic, number};
use crate::world::{BROKERS, Event, Load, Machine, World, fresh_id};

const INTERVAL_MS: i64 = 600;
/// How long a fault lasts, at most.
const MAX_DURATION_MS: i64 = 4_000;
/// How long after the last fault an operator elects leaders where the cluster cannot.
const BY_HAND_AFTER_MS: i64 = 8_000;

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// A process ends.
    Crash,
    /// A broker is stopped in order.
    Stop,
    Freeze,
    CutLink,
    LoseMessages,
    /// A machine is cut off from all others.
    Isolate,
    LosePower,
    /// Several machines lose power at once, or all.
    LosePowerTogether,
    /// A machine comes back with empty disks.
    LoseDisks,
    /// A broker that is away is unregistered, and may come back nevertheless.
    Unregister,
    StallDisk,
    FillDisk,
    FailDisk,
    /// The thread that takes roles gets to an older change of the metadata after a newer one, and is held up there.
    HoldUpRoles,
    ChangeSettings,
    Move,
    /// A machine's time of day is changed.
    StepClock,
    /// The controller dies during a change that it makes in parts.
    InterruptChange,
}

const ALL: [(Fault, u32); 18] = [
    (Fault::Crash, 3),
    (Fault::Stop, 1),
    (Fault::Freeze, 2),
    (Fault::CutLink, 2),
    (Fault::LoseMessages, 2),
    (Fault::Isolate, 2),
    (Fault::LosePower, 3),
    (Fault::LosePowerTogether, 1),
    (Fault::LoseDisks, 1),
    (Fault::Unregister, 1),
    (Fault::StallDisk, 1),
    (Fault::FillDisk, 2),
    (Fault::FailDisk, 1),
    (Fault::HoldUpRoles, 2),
    (Fault::ChangeSettings, 1),
    (Fault::Move, 1),
    (Fault::StepClock, 1),
    (Fault::InterruptChange, 1),
];

impl Fault {
    /// Whether the fault can replace a leader that does not notice it, or that comes back soon.
    fn deposes(self) -> bool {
        use Fault::{Crash, CutLink, Freeze, Isolate, LoseMessages, LosePower};
        matches!(self, Crash | Freeze | CutLink | LoseMessages | Isolate | LosePower)
    }

    /// Whether every committed record survives the fault, together with any others of this kind.
    fn loses_nothing(self) -> bool {
        use Fault::{Crash, CutLink, Freeze, HoldUpRoles, Isolate, LoseMessages, Move, StallDisk, StepClock, Stop};
        matches!(
            self,
            Crash | Stop | Freeze | CutLink | LoseMessages | Isolate | StallDisk | HoldUpRoles | Move | StepClock
        )
    }
}

/// The faults of one seed.
pub(crate) struct Faults {
    /// Each kind as many times as its weight.
    kinds: Vec<Fault>,
    /// The factor by which faults are rarer than at the full rate. Lost and late messages are rarer by its square.
    pub(crate) rarity: u32,
    pub(crate) count: u64,
    /// Whether an operator is electing leaders even where that loses records.
    pub(crate) elects_by_hand: bool,
}

impl Faults {
    /// Draws the kinds of faults; with groups, only those that replace leaders. No rule of transactions holds once
    /// committed records are lost.
    pub(crate) fn new(random: &mut SmallRng, load: Load) -> Self {
        let is_chosen = |(fault, _): &&(Fault, u32)| match load {
            Load::Groups => fault.deposes(),
            Load::Transactions => fault.loses_nothing() && random.random_range(0..4) > 0,
            Load::Maintenance => false,
            Load::Records => random.random_range(0..3) > 0,
        };
        let chosen = ALL.iter().filter(is_chosen);
        let mut kinds: Vec<_> = chosen.flat_map(|(fault, weight)| vec![*fault; *weight as usize]).collect();
        if kinds.is_empty() {
            kinds.push(Fault::Crash);
        }
        // A transaction needs several partitions at once. Few would end if every seed had its faults at the full rate.
        let rarity = if load == Load::Transactions { random.random_range(1..=4) } else { 1 };
        Self { kinds, rarity, count: 0, elects_by_hand: false }
    }

    fn has(&self, fault: Fault) -> bool {
        self.kinds.contains(&fault)
    }
}

impl World {
    /// Causes a fault. Returns the time to the next.
    pub(crate) fn go_wrong(&mut self) -> i64 {
        self.faults.count += 1;
        let fault = self.faults.kinds[self.random.random_range(0..self.faults.kinds.len())];
        let index = self.random.random_range(0..self.machines.len());
        let for_ms = self.random.random_range(50..MAX_DURATION_MS);
        self.strike(fault, index, for_ms);
        (INTERVAL_MS / 2 + self.random.random_range(0..INTERVAL_MS)) * i64::from(self.faults.rarity)
    }

    fn strike(&mut self, fault: Fault, index: usize, for_ms: i64) {
        let id = self.machines[index].broker.id;
        self.trace(|| format!("{fault:?}, broker {id}, {for_ms} ms"));
        match fault {
            Fault::Crash => self.end(index, for_ms),
            Fault::Stop => self.stop(index, for_ms),
            Fault::Freeze => self.machines[index].frozen_until_ms = self.now_ms + for_ms,
            Fault::CutLink => {
                let from = Address::Broker(id);
                let to = match self.random.random_range(0..=BROKERS) {
                    0 => Address::Controller,
                    id => Address::Broker(BrokerId(id)),
                };
                self.cuts.cut(from, to, self.now_ms + for_ms);
                if self.random.random_range(0..2) == 0 {
                    self.cuts.cut(to, from, self.now_ms + for_ms);
                }
            }
            Fault::LoseMessages => self.loss_percent = self.random.random_range(0..30) / self.faults.rarity.pow(2),
            Fault::Isolate => {
                let others = (1..=BROKERS).map(|other| Address::Broker(BrokerId(other)));
                for other in others.chain([Address::Controller]) {
                    self.cuts.cut(Address::Broker(id), other, self.now_ms + for_ms);
                    self.cuts.cut(other, Address::Broker(id), self.now_ms + for_ms);
                }
            }
            Fault::LosePower => self.cut_power(index, for_ms),
            Fault::LosePowerTogether => {
                let spared = self.random.random_range(0..self.machines.len() * 2);
                for index in (0..self.machines.len()).filter(|index| *index != spared) {
                    let for_ms = self.random.random_range(50..MAX_DURATION_MS);
                    self.cut_power(index, for_ms);
                }
            }
            Fault::LoseDisks if !self.machines[index].alive && self.is_on_others(id) => {
                let directories = std::array::from_fn(|_| fresh_id(&mut self.random));
                self.machines[index].broker.lose_disks(directories);
            }
            Fault::Unregister if !self.machines[index].alive => self.unregister(index),
            Fault::StallDisk => {
                let disk = self.random.random_range(0..DIRECTORIES);
                self.with_broker(index, |broker, now_ms, _| broker.stall_disk(disk, now_ms, for_ms));
            }
            Fault::FillDisk => {
                let disk = self.random.random_range(0..DIRECTORIES);
                self.with_broker(index, |broker, now_ms, _| broker.fill_disk(disk, now_ms, for_ms));
            }
            Fault::FailDisk => {
                let disk = self.random.random_range(0..DIRECTORIES);
                self.with_broker(index, |broker, _, out| broker.fail_disk(disk, out));
            }
            Fault::HoldUpRoles => {
                let changes = self.random.random_range(1..PAST_CHANGES);
                self.with_broker(index, |broker, now_ms, out| broker.hold_up_roles(changes, now_ms, for_ms, out));
            }
            Fault::ChangeSettings => self.change_settings(),
            Fault::Move => self.move_partition(),
            Fault::StepClock => {
                let by_ms = self.random.random_range(-3_600_000..3_600_000);
                self.machines[index].broker.set_time_of_day(by_ms);
            }
            Fault::InterruptChange => self.controller.dies_over_parts = true,
            Fault::LoseDisks | Fault::Unregister => {}
        }
    }

    /// The process ends, and another begins after a while.
    fn end(&mut self, index: usize, for_ms: i64) {
        if self.machines[index].alive {
            self.machines[index].alive = false;
            self.schedule(for_ms, Event::Restart(index));
        }
    }

    pub(crate) fn stop(&mut self, index: usize, for_ms: i64) {
        let Machine { broker, alive: true, .. } = &mut self.machines[index] else { return };
        broker.stop();
        let (id, epoch) = (broker.id, broker.epoch());
        if let Some(epoch) = epoch {
            self.administer(|controller, _| controller.let_go(id, epoch));
        }
        self.end(index, for_ms);
    }

    fn cut_power(&mut self, index: usize, for_ms: i64) {
        if self.machines[index].alive {
            let random = &mut self.random;
            self.machines[index].broker.cut_power(|| random.random_range(0..1_000));
            self.end(index, for_ms);
        }
    }

    /// Whether other replicas have everything that this broker has, as far as the controller knows.
    fn is_on_others(&self, id: BrokerId) -> bool {
        self.controller.partitions.iter().all(|partition| {
            let holders = partition.isr.iter().chain(partition.eligible_leader_replicas());
            !partition.replicas.contains(&id) || holders.into_iter().any(|holder| *holder != id)
        })
    }

    pub(crate) fn unregister(&mut self, index: usize) {
        let broker = self.machines[index].broker.id;
        self.administer(|controller, _| controller.decide(UnregisterBrokerRequest { broker }));
    }

    pub(crate) fn set_config(&mut self, topic: &Topic, key: &str, value: Option<&str>) {
        let operation = if value.is_some() { ConfigOperationType::Set } else { ConfigOperationType::Delete };
        let operations = vec![ConfigOperation { key: key.into(), operation, value: value.map(Into::into) }];
        let resources = vec![ResourceConfigOperations { resource: ConfigResource::topic(topic.name), operations }];
        let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
        self.administer(|controller, _| controller.decide(request));
    }

    fn change_settings(&mut self) {
        let topic = if self.random.random_range(0..2) == 0 { &ORDERS } else { &PAIRS };
        let (key, values) = match self.random.random_range(0..3) {
            0 => (UNCLEAN_ELECTION, [Some("true"), None, None]),
            _ => (MIN_INSYNC, [Some("1"), Some("2"), None]),
        };
        let value = values[self.random.random_range(0..values.len())];
        self.set_config(topic, key, value);
    }

    /// Moves a partition to other brokers, or cancels such a move. A move is not cancelled where none of the remaining
    /// replicas is in sync: with unclean elections allowed, the cluster would give up committed records (as Kafka does)
    /// without a trace that a rule could check.
    pub(crate) fn move_partition(&mut self) {
        let index = PartitionIndex(self.random.random_range(0..PAIRS.partitions as i32));
        let mut brokers: Vec<_> = (1..=BROKERS).map(BrokerId).collect();
        brokers.shuffle(&mut self.random);
        brokers.truncate(PAIRS.replicas);
        let replicas = (self.random.random_range(0..4) > 0).then_some(brokers);
        let registration = &self.controller.partitions[number(PAIRS.id, index)];
        if replicas.is_none() && registration.isr.iter().all(|id| registration.adding_replicas().contains(id)) {
            return;
        }
        let partition = TopicPartition { topic: PAIRS.name.into(), partition: index };
        let request = AlterPartitionReassignmentsRequest {
            partitions: vec![PartitionReassignment { partition, replicas }],
            allow_replication_factor_change: false,
            is_planned: true,
        };
        self.administer(|controller, _| controller.decide(request));
    }

    /// Ends all faults. The brokers come back in any order; at most one never does, and is unregistered.
    pub(crate) fn heal(&mut self) {
        self.cuts = Cuts::default();
        self.loss_percent = 0;
        self.controller.dies_over_parts = false;
        let may_go = self.faults.has(Fault::Unregister) && !self.faults.has(Fault::LoseDisks);
        let mut gone = may_go.then(|| self.random.random_range(0..self.machines.len() * 2));
        for index in 0..self.machines.len() {
            self.machines[index].frozen_until_ms = self.now_ms;
            if self.machines[index].alive && self.machines[index].broker.has_failed_disk() {
                self.machines[index].alive = false;
            }
            let after_ms = self.random.random_range(0..MAX_DURATION_MS);
            if !self.machines[index].alive && gone.take_if(|gone| *gone == index).is_some() {
                self.machines[index].is_gone = true;
                self.schedule(after_ms, Event::Unregister(index));
            } else if !self.machines[index].alive {
                self.schedule(after_ms, Event::Restart(index));
            }
        }
        self.schedule(BY_HAND_AFTER_MS, Event::ElectByHand);
    }

    /// An operator elects leaders by hand. This gives up records that were only on lost disks, or on a broker that was
    /// unregistered, and decides between logs that disagree.
    pub(crate) fn elect_by_hand(&mut self) {
        let is_lost = |partition: &usize| {
            let registration = &self.controller.partitions[*partition];
            let last_known = registration.last_known_elr();
            let is_gone = !last_known.iter().any(|id| self.controller.image.broker(*id).is_some());
            let may_disagree = min_insync(&self.controller.image, *partition) == 1;
            let is_lost = is_gone || may_disagree || registration.directories.contains(&DIRECTORY_LOST);
            !registration.has_leader() && is_lost
        };
        let lost: Vec<_> = (0..PARTITIONS.len()).filter(is_lost).collect();
        if lost.is_empty() {
            return;
        }
        let named = lost.iter().map(|partition| PARTITIONS[*partition]);
        let named = named.map(|it| TopicPartition { topic: it.topic.name.into(), partition: it.index }).collect();
        let request = ElectLeadersRequest::new(ElectionType::Unclean, Some(named));
        self.faults.elects_by_hand = true;
        self.administer(|controller, _| controller.decide(request));
        self.faults.elects_by_hand = false;
    }

    pub(crate) fn restart(&mut self, index: usize) {
        if self.machines[index].alive || self.machines[index].is_gone {
            return;
        }
        let incarnation = fresh_id(&mut self.random);
        let repairs = !self.goes_wrong() || self.random.random_range(0..2) == 0;
        let random = &mut self.random;
        let machine = &mut self.machines[index];
        if repairs {
            machine.broker.repair_disks(|| random.random_range(0..1_000));
        }
        machine.broker.restart(incarnation);
        machine.alive = true;
    }
}
