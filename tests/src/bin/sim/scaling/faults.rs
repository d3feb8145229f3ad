//! What happens to the cluster besides its load: faults, and an operator's changes.

use std::sync::Arc;

use rand::RngExt;
use rand::seq::{IndexedRandom, IteratorRandom, SliceRandom};
use weir_controller::autoscale::{MAX_PARTITIONS, Stage};
use weir_controller::decide::{
    AlterPartitionReassignmentsRequest, CreateTopicsRequest, DeleteTopicsRequest, NewTopic, PartitionReassignment,
    ReplicaAssignment, TopicRef, UnregisterBrokerRequest,
};
use weir_protocol::ids::{BrokerId, PartitionIndex};

use super::driver::{Deposed, Driver};
use super::provisioner::Illness;
use super::world::{FIRST_ID, World};

const MAX_OPERATORS_BROKERS: usize = 4;
const MAX_PARTITIONS_IN_ALL: usize = 30;
/// The longest time that a fault lasts.
const MAX_FAULT_MS: i64 = 60_000;

#[derive(Clone, Copy, Debug)]
pub(super) enum Fault {
    Kill,
    /// A broker's machine is gone, with its disk.
    Destroy,
    /// A broker never runs again.
    Break,
    /// An operator unregisters a broker that comes back.
    Unregister,
    FillDisk,
    ReplaceController,
    Provisioner,
    /// The provisioner's next calls land late, and its lists hide instances.
    LoseTrack,
    WrongReport,
    AddByHand,
    CreateTopic,
    AssignTopic,
    Reassign,
    DeleteTopic,
    ChangeBounds,
}

/// The faults, each with its weight.
const FAULTS: [(Fault, u32); 15] = [
    (Fault::Kill, 5),
    (Fault::Destroy, 1),
    (Fault::Break, 1),
    (Fault::Unregister, 1),
    (Fault::FillDisk, 1),
    (Fault::ReplaceController, 2),
    (Fault::Provisioner, 5),
    (Fault::LoseTrack, 1),
    (Fault::WrongReport, 3),
    (Fault::AddByHand, 1),
    (Fault::CreateTopic, 1),
    (Fault::AssignTopic, 2),
    (Fault::Reassign, 2),
    (Fault::DeleteTopic, 2),
    (Fault::ChangeBounds, 2),
];

impl World {
    /// Causes a fault, or lays it as a trap for the next broker that enters a stage.
    pub(super) fn cause_any_fault(&mut self) {
        let fault = FAULTS.choose_weighted(&mut self.rng, |(_, weight)| *weight).expect("weights").0;
        match [Some(Stage::Leaving), Some(Stage::Retired), None, None].choose(&mut self.rng).copied().flatten() {
            Some(stage) => self.traps.push((stage, fault)),
            None => self.cause(fault),
        }
    }

    /// Lays traps for a scale-in, where a fault can do the most harm.
    pub(super) fn lay_trap(&mut self) {
        let fault = if self.rng.random() { Fault::ReplaceController } else { Fault::LoseTrack };
        self.traps.extend([(Stage::Leaving, Fault::Kill), (Stage::Retired, fault)]);
    }

    /// Causes a fault that has waited for a stage which a broker is in now.
    pub(super) fn spring_trap(&mut self) {
        let is_sprung = |(stage, _): &(Stage, Fault)| self.metadata.fleet.in_stage(*stage).next().is_some();
        if let Some(place) = self.traps.iter().position(is_sprung) {
            let (_, fault) = self.traps.remove(place);
            self.cause(fault);
        }
    }

    fn cause(&mut self, fault: Fault) {
        self.outcome.faults += 1;
        let until_ms = self.now_ms + self.rng.random_range(1_000..MAX_FAULT_MS);
        let id = *self.brokers.machines.keys().choose(&mut self.rng).expect("an operator's broker");
        self.note(&(fault, id, until_ms));
        match fault {
            Fault::Kill | Fault::Destroy | Fault::Break | Fault::Unregister => self.stop(fault, id, until_ms),
            Fault::FillDisk => self.brokers.machine(id, None).full_until_ms = until_ms,
            Fault::ReplaceController => {
                let driver = std::mem::replace(&mut self.driver, Driver::new(self.now_ms));
                let wakes_ms = until_ms + self.rng.random_range(0..4 * MAX_FAULT_MS);
                if self.deposed.as_ref().is_none_or(|it| it.retired().next().is_none()) {
                    self.deposed = Some(Deposed { driver, image: self.metadata.image.clone(), wakes_ms });
                }
                self.reports.clear();
                self.watch.on_new_controller();
            }
            Fault::Provisioner => {
                let illness = (*Illness::ALL.choose(&mut self.rng).expect("illnesses"), self.rng.random(), until_ms);
                self.note(&illness);
                self.provisioner.illnesses.push(illness);
            }
            Fault::LoseTrack => {
                self.provisioner
                    .illnesses
                    .extend([(Illness::LandsLate, 0.5, until_ms), (Illness::Hides, 0.5, until_ms)]);
            }
            Fault::WrongReport => self.falsify_report(id),
            Fault::AddByHand if self.brokers.operators().count() < MAX_OPERATORS_BROKERS => {
                let base = if self.rng.random() { 1 } else { FIRST_ID.get() + 1_000 };
                self.add_by_hand(BrokerId(base + self.brokers.operators().count() as i32));
            }
            Fault::CreateTopic | Fault::AssignTopic if self.metadata.partitions.len() < MAX_PARTITIONS_IN_ALL => {
                let (partitions, replicas) = (self.rng.random_range(1..6), self.rng.random_range(1..=3));
                self.create_topic(partitions, replicas, matches!(fault, Fault::AssignTopic));
            }
            Fault::Reassign => {
                let partition = self.metadata.partitions.choose(&mut self.rng).expect("a partition");
                let (partition, count) = (partition.name.clone(), partition.state.target_replication_factor());
                let replicas = self.rng.random_bool(0.8).then(|| self.any_brokers(count));
                let partitions = vec![PartitionReassignment { partition, replicas }];
                let allow_replication_factor_change = false;
                self.metadata.decide(AlterPartitionReassignmentsRequest {
                    partitions,
                    allow_replication_factor_change,
                    is_planned: true,
                });
            }
            Fault::DeleteTopic => {
                let later = self.metadata.image.topics().skip(1).choose(&mut self.rng);
                let topics = later.map(|topic| TopicRef::id(topic.id)).into_iter().collect();
                self.metadata.decide(DeleteTopicsRequest { topics });
            }
            Fault::ChangeBounds => {
                (self.policy.floor, self.policy.ceiling) = (self.rng.random_range(1..5), self.rng.random_range(1..10));
            }
            Fault::AddByHand | Fault::CreateTopic | Fault::AssignTopic => {}
        }
    }

    /// Ends a broker's process. Worse happens only to a broker whose data other brokers have.
    fn stop(&mut self, fault: Fault, id: BrokerId, until_ms: i64) {
        let is_other = |other: &BrokerId| *other != id && self.brokers.runs(*other, self.now_ms);
        let mut held = self.metadata.partitions.iter().filter(|it| it.state.replicas.contains(&id));
        // Another replica that a move adds is not enough: the move may be called off.
        let is_spare = held
            .all(|it| it.state.isr.iter().any(|other| is_other(other) && !it.state.adding_replicas().contains(other)));
        // A broker that the cluster never learnt of would leave a registration that looks like an operator's.
        let is_added = self.metadata.fleet.stage(id).is_some();
        let machine = self.brokers.machine(id, None);
        machine.runs_from_ms = machine.is_operators.then_some(until_ms);
        match fault {
            Fault::Destroy if is_spare && is_added => drop(self.brokers.machines.remove(&id)),
            Fault::Break if is_spare && !machine.is_operators => machine.is_broken = true,
            Fault::Unregister if is_spare => return drop(self.metadata.decide(UnregisterBrokerRequest { broker: id })),
            _ => return,
        }
        self.metadata.fence(id);
    }

    fn falsify_report(&mut self, id: BrokerId) {
        let figure = [0, 1 << 30, u64::MAX].choose(&mut self.rng).copied().unwrap_or(0);
        let Some(load) = self.reports.get_mut(&id).map(Arc::make_mut) else { return };
        (load.written_bytes_per_s, load.requests_per_s, load.stored_bytes) = (figure, figure, figure);
        (load.free_bytes, load.full_in_s) = (Some(figure), Some(figure));
        load.partitions.iter_mut().for_each(|it| (it.in_bytes_per_s, it.size_bytes) = (figure, figure));
    }

    pub(super) fn add_by_hand(&mut self, id: BrokerId) {
        let zone = self.zones.choose(&mut self.rng).cloned();
        let machine = self.brokers.machine(id, zone);
        (machine.is_operators, machine.runs_from_ms) = (true, Some(self.now_ms));
    }

    /// Names sort in the order of creation. The controller may refuse the topic.
    pub(super) fn create_topic(&mut self, partitions: i32, replicas: usize, is_assigned: bool) {
        let name = format!("topic-{:06}", self.metadata.offset).into();
        let most = self.rng.random_bool(0.3).then(|| (MAX_PARTITIONS.into(), Some("12".into())));
        let (assignments, configs) = (Vec::new(), most.into_iter().collect());
        let mut topic =
            NewTopic { name, num_partitions: partitions, replication_factor: replicas as i16, assignments, configs };
        if is_assigned {
            (topic.num_partitions, topic.replication_factor) = (-1, -1);
            let assign =
                |index| ReplicaAssignment { partition: PartitionIndex(index), brokers: self.any_brokers(replicas) };
            topic.assignments = (0..partitions).map(assign).collect();
        }
        self.metadata.decide(CreateTopicsRequest { topics: vec![topic], validate_only: false });
    }

    /// Up to `count` registered brokers, in whatever stage.
    fn any_brokers(&mut self, count: usize) -> Vec<BrokerId> {
        let mut brokers = self.metadata.image.brokers().map(|broker| broker.id).sample(&mut self.rng, count);
        brokers.shuffle(&mut self.rng);
        brokers
    }
}
