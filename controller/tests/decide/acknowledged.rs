//! Acknowledged records are not lost while a disk still has them, whichever machines lose power, and in whichever order
//! they return.
//!
//! A model of one partition. A power cut takes the unflushed records of a machine's log, directories stop answering,
//! disks fill up and are replaced, and a leader acknowledges the records that every in-sync replica has. The
//! controller's decisions are the real ones. Unclean elections are forbidden.

use std::collections::BTreeMap;

use proptest::prelude::*;
use uuid::Uuid;
use weir_controller::decide::{
    AlterPartitionRequest, AssignReplicasToDirsRequest, BrokerHeartbeatRequest, ControllerResponse, FenceBrokerRequest,
    IsrMember, LogReport, LogState, PartitionIsrChange, RegisterBrokerRequest, ReplicaDirectory, ReportLogsRequest,
    TopicIsrChanges, UnregisterBrokerRequest, awaits_reports,
};
use weir_controller::image::{
    ConfigResource, DIRECTORY_UNASSIGNED, ELIGIBLE_LEADER_REPLICAS_FEATURE, PartitionRegistration,
};
use weir_controller::record::{BrokerFeature, FeatureLevelRecord, LeaderRecoveryState};
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex};

use crate::decide::cluster::{Cluster, ORDERS, directory};

/// A record: the leader epoch in which it was appended, and its content.
type Record = (LeaderEpoch, u32);

/// A machine and the broker on it.
struct Machine {
    /// Broker epoch of the running process, if one runs.
    epoch: Option<BrokerEpoch>,
    incarnation: u128,
    /// `directory` holds the log. `spare` has no replicas; it leaves the broker a directory when the first one does not
    /// answer.
    directory: Uuid,
    spare: Uuid,
    /// Whether `directory` answers.
    answers: bool,
    /// Whether its disk has no room for clients' records.
    is_full: bool,
    log: Vec<Record>,
    flushed: usize,
    log_state: LogState,
    /// Epoch of the process that closed the log, if the last one stopped cleanly.
    closed_by: Option<BrokerEpoch>,
}

#[derive(Clone, Copy, Debug)]
enum Step {
    /// The leader appends a record, and the in-sync replicas fetch it.
    Write,
    /// The leader appends a record that no replica fetches.
    Append,
    /// A follower fetches, and stays in or out of the ISR.
    Fetch(i32),
    /// The in-sync replicas fetch, without a new record. Records of earlier leaders are then acknowledged to producers
    /// that retry.
    Commit,
    /// A follower catches up and joins the ISR.
    CatchUp(i32),
    /// The leader removes a member from the ISR.
    Shrink(i32),
    Flush(i32),
    /// Power is cut. The number counts the unflushed records that reached the disk nevertheless.
    CutPower(i32, usize),
    Kill(i32),
    Stop(i32),
    /// The controller fences a broker that it has not heard for a session.
    Fence(i32),
    /// The process starts and registers.
    Start(i32),
    /// The broker asks to serve.
    Serve(i32),
    /// The directory with the log stops answering, or answers again.
    Stall(i32),
    /// The disk with the log fills up, or has room again.
    Fill(i32),
    /// A machine that is down gets empty disks.
    ReplaceDisk(i32),
    /// An operator unregisters a broker that is down: it is gone for good, and its disk too.
    Unregister(i32),
    /// Every broker that serves reports how far its log reaches.
    Report,
}

struct World {
    cluster: Cluster,
    machines: BTreeMap<i32, Machine>,
    acknowledged: Vec<Record>,
    /// The last report of each broker, as the active controller keeps it.
    reports: BTreeMap<BrokerId, (BrokerEpoch, LogReport)>,
    min_isr: usize,
    next_value: u32,
    next_incarnation: u128,
    /// Whether a disk was replaced or given up, so that an operator may have to decide.
    lost_disks: bool,
}

impl World {
    fn new(replicas: &[i32], min_isr: usize) -> Self {
        let mut cluster = Cluster::of(&[]);
        cluster.apply(FeatureLevelRecord { name: ELIGIBLE_LEADER_REPLICAS_FEATURE.into(), level: 1 });
        let cluster =
            cluster.with_config(ConfigResource::default_broker(), "min.insync.replicas", &min_isr.to_string());
        let machine = |id: &i32| Machine {
            epoch: None,
            incarnation: 0,
            directory: directory(*id),
            spare: directory(100 + *id),
            answers: true,
            is_full: false,
            log: Vec::new(),
            flushed: 0,
            log_state: LogState::Intact,
            closed_by: None,
        };
        let mut world = Self {
            cluster,
            machines: replicas.iter().map(|id| (*id, machine(id))).collect(),
            acknowledged: Vec::new(),
            reports: BTreeMap::new(),
            min_isr,
            next_value: 0,
            next_incarnation: 0,
            lost_disks: false,
        };
        for id in replicas {
            world.start(*id);
            world.heartbeat(*id, false);
        }
        world.cluster = world.cluster.with_topic("orders", ORDERS, &[replicas]);
        world
    }

    fn partition(&self) -> PartitionRegistration {
        self.cluster.partition(ORDERS, 0).clone()
    }

    /// Whether the broker runs, is in service with its present epoch, and can reach its log.
    fn serves(&self, id: i32) -> bool {
        let (machine, registered) = (&self.machines[&id], self.cluster.image.broker(BrokerId(id)));
        let is_in_service = registered.is_some_and(|it| Some(it.epoch) == machine.epoch && it.is_active());
        is_in_service && machine.answers
    }

    /// The leader, if it can act as one.
    fn leader(&self) -> Option<i32> {
        Some(self.partition().leader.get()).filter(|id| self.machines.contains_key(id) && self.serves(*id))
    }

    fn perform(&mut self, step: Step) {
        match step {
            Step::Write => {
                self.append();
                self.commit();
            }
            Step::Append => self.append(),
            Step::Fetch(id) => {
                if let Some(leader) = self.leader().filter(|leader| *leader != id) {
                    self.fetch(id, leader);
                }
            }
            Step::Commit => self.commit(),
            Step::CatchUp(id) => self.catch_up(id),
            Step::Shrink(id) => {
                let isr =
                    self.partition().isr.iter().map(|member| member.get()).filter(|member| *member != id).collect();
                self.alter_isr(isr);
            }
            Step::Flush(id) => {
                let machine = self.machine(id);
                machine.flushed = machine.log.len();
            }
            Step::CutPower(id, kept) => {
                let machine = self.machine(id);
                machine.log.truncate(machine.flushed + kept);
                machine.flushed = machine.log.len();
                (machine.epoch, machine.answers) = (None, true);
                (machine.log_state, machine.closed_by) = (LogState::TailsMayBeLost, None);
            }
            Step::Kill(id) => (self.machine(id).epoch, self.machine(id).answers) = (None, true),
            Step::Stop(id) => self.stop(id),
            Step::Fence(id) => {
                let Some(broker_epoch) = self.cluster.image.broker(BrokerId(id)).map(|it| it.epoch) else { return };
                self.cluster.decide(FenceBrokerRequest { broker: BrokerId(id), broker_epoch });
            }
            Step::Start(id) if self.machines[&id].epoch.is_none() => self.start(id),
            Step::Start(_) => {}
            Step::Serve(id) => self.serve(id),
            Step::Stall(id) => self.stall(id),
            Step::Fill(id) => {
                self.machine(id).is_full ^= true;
                self.serve(id);
            }
            Step::ReplaceDisk(id) if self.machines[&id].epoch.is_none() => self.replace_disk(id),
            Step::ReplaceDisk(_) => {}
            Step::Unregister(id) if self.machines[&id].epoch.is_none() => {
                self.cluster.decide(UnregisterBrokerRequest { broker: BrokerId(id) });
                self.replace_disk(id);
            }
            Step::Unregister(_) => {}
            Step::Report => self.report(),
        }
    }

    fn machine(&mut self, id: i32) -> &mut Machine {
        self.machines.get_mut(&id).unwrap()
    }

    fn append(&mut self) {
        let Some(leader) = self.leader() else { return };
        self.next_value += 1;
        let record = (self.partition().leader_epoch, self.next_value);
        self.machine(leader).log.push(record);
    }

    /// The in-sync replicas fetch. If they are enough and all have fetched, every record of the leader is acknowledged.
    fn commit(&mut self) {
        let Some(leader) = self.leader() else { return };
        let partition = self.partition();
        let followers = partition.isr.iter().map(|id| id.get()).filter(|id| *id != leader).collect::<Vec<_>>();
        followers.iter().for_each(|id| self.fetch(*id, leader));
        let enough = partition.isr.len() >= self.min_isr.min(partition.replicas.len());
        if enough && partition.eligible_leader_replicas().is_empty() && followers.iter().all(|id| self.serves(*id)) {
            let log = &self.machines[&leader].log;
            self.acknowledged
                .extend(log.iter().filter(|record| !self.acknowledged.contains(record)).copied().collect::<Vec<_>>());
        }
    }

    /// The follower truncates its log to the part that it shares with the leader's, and copies the rest.
    fn fetch(&mut self, id: i32, leader: i32) {
        if self.serves(id) {
            let led = self.machines[&leader].log.clone();
            let machine = self.machine(id);
            let common = machine.log.iter().zip(&led).take_while(|(own, led)| own == led).count();
            machine.flushed = machine.flushed.min(common);
            machine.log = led;
        }
    }

    fn catch_up(&mut self, id: i32) {
        let Some(leader) = self.leader().filter(|leader| *leader != id && self.serves(id)) else { return };
        self.fetch(id, leader);
        let mut isr: Vec<_> = self.partition().isr.iter().map(|member| member.get()).collect();
        if !isr.contains(&id) {
            isr.push(id);
            self.alter_isr(isr);
        }
    }

    fn alter_isr(&mut self, isr: Vec<i32>) {
        let Some(leader) = self.leader().filter(|leader| isr.contains(leader)) else { return };
        let partition = self.partition();
        let epoch = |id: i32| self.cluster.image.broker(BrokerId(id)).map_or(BrokerEpoch::NONE, |it| it.epoch);
        let member = |id: &i32| IsrMember { broker: BrokerId(*id), broker_epoch: epoch(*id) };
        let change = PartitionIsrChange {
            partition: PartitionIndex(0),
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            new_isr: isr.iter().map(member).collect(),
            leader_recovery_state: LeaderRecoveryState::Recovered,
        };
        let topics = vec![TopicIsrChanges { topic_id: ORDERS, partitions: vec![change] }];
        let request = AlterPartitionRequest { broker: BrokerId(leader), broker_epoch: epoch(leader), topics };
        self.cluster.decide(request);
    }

    fn start(&mut self, id: i32) {
        self.next_incarnation += 1;
        self.machine(id).incarnation = self.next_incarnation;
        self.register(id);
        let machine = self.machine(id);
        (machine.log_state, machine.closed_by) = (LogState::Intact, None);
    }

    fn register(&mut self, id: i32) {
        let machine = &self.machines[&id];
        let feature = |name: &str, max_supported_level| BrokerFeature {
            name: name.into(),
            min_supported_level: 0,
            max_supported_level,
        };
        let directories = [(machine.answers, machine.directory), (true, machine.spare)];
        let request = RegisterBrokerRequest {
            broker: BrokerId(id),
            cluster_id: "cluster".into(),
            incarnation_id: Uuid::from_u128(machine.incarnation),
            endpoints: vec![],
            features: vec![feature("metadata.version", 29), feature(ELIGIBLE_LEADER_REPLICAS_FEATURE, 1)],
            rack: None,
            log_dirs: directories.iter().filter(|(answers, _)| *answers).map(|(_, directory)| *directory).collect(),
            fenced: true,
            log_state: machine.log_state,
            previous_broker_epoch: machine.closed_by,
            earlier_session_open: false,
        };
        let ControllerResponse::RegisterBroker(Ok(epoch)) = self.cluster.decide(request).1 else {
            panic!("broker {id} could not register")
        };
        self.machine(id).epoch = Some(epoch);
    }

    fn heartbeat(&mut self, id: i32, want_shut_down: bool) -> bool {
        let machine = &self.machines[&id];
        let Some(broker_epoch) = machine.epoch else { return false };
        let request = BrokerHeartbeatRequest {
            broker: BrokerId(id),
            broker_epoch,
            current_metadata_offset: Offset(i64::MAX),
            want_fence: false,
            want_shut_down,
            offline_log_dirs: if machine.answers { vec![] } else { vec![machine.directory] },
            cordoned_log_dirs: None,
            full_log_dirs: if machine.is_full { vec![machine.directory] } else { vec![] },
        };
        match self.cluster.decide(request).1 {
            ControllerResponse::BrokerHeartbeat(Ok(state)) => state.should_shut_down,
            _ => false,
        }
    }

    fn serve(&mut self, id: i32) {
        self.heartbeat(id, false);
        self.tell_directory(id);
    }

    /// A broker reports the directory in which it found its log, or in which it made a new one. It makes none if the
    /// log should be in another directory, and reports no empty log if the only log was lost.
    fn tell_directory(&mut self, id: i32) {
        let machine = &self.machines[&id];
        let registered = self.partition().directory_of(BrokerId(id));
        let may_be_empty = registered == Some(DIRECTORY_UNASSIGNED);
        let is_told = machine.answers && (may_be_empty || !machine.log.is_empty());
        let Some(broker_epoch) = machine.epoch.filter(|_| is_told) else { return };
        if registered.is_some_and(|registered| registered != machine.directory) {
            let directory = machine.directory;
            let assignments = vec![ReplicaDirectory { topic_id: ORDERS, partition: PartitionIndex(0), directory }];
            self.cluster.decide(AssignReplicasToDirsRequest { broker: BrokerId(id), broker_epoch, assignments });
        }
    }

    fn stop(&mut self, id: i32) {
        if (0..3).any(|_| self.heartbeat(id, true)) {
            let machine = self.machine(id);
            machine.closed_by = machine.epoch.take().filter(|_| machine.answers);
            if !machine.answers {
                machine.log_state = LogState::TailsMayBeLost;
            }
            machine.answers = true;
        }
    }

    fn stall(&mut self, id: i32) {
        if self.machines[&id].epoch.is_none() {
            return;
        }
        self.machine(id).answers ^= true;
        if self.machines[&id].answers { self.register(id) } else { self.serve(id) }
    }

    fn replace_disk(&mut self, id: i32) {
        self.lost_disks = true;
        self.next_incarnation += 1;
        let machine = self.machines.get_mut(&id).unwrap();
        machine.directory = Uuid::from_u64_pair(0xd2, self.next_incarnation as u64);
        machine.spare = Uuid::from_u64_pair(0xd3, self.next_incarnation as u64);
        machine.log.clear();
        machine.flushed = 0;
        (machine.log_state, machine.closed_by) = (LogState::TailsMayBeLost, None);
    }

    fn report(&mut self) {
        for id in self.machines.keys().copied().collect::<Vec<_>>() {
            let partition = self.partition();
            if !awaits_reports(&partition) {
                self.reports.clear();
                return;
            }
            let Some(broker_epoch) = self.machines[&id].epoch.filter(|_| self.serves(id)) else { continue };
            let log = &self.machines[&id].log;
            let begins = |at: usize| at == 0 || log[at - 1].0 != log[at].0;
            let epochs: Vec<_> =
                (0..log.len()).filter(|at| begins(*at)).map(|at| (log[at].0, Offset(at as i64))).collect();
            let report = LogReport {
                topic_id: ORDERS,
                partition: PartitionIndex(0),
                leader_epoch: partition.leader_epoch,
                last_epoch: log.last().map_or(LeaderEpoch::NONE, |(epoch, _)| *epoch),
                log_end: Offset(log.len() as i64),
                epochs,
            };
            self.reports.insert(BrokerId(id), (broker_epoch, report.clone()));
            let others = self.reports.iter().filter(|(broker, _)| **broker != BrokerId(id));
            let request = ReportLogsRequest {
                broker: BrokerId(id),
                broker_epoch,
                logs: vec![report],
                others: others.map(|(broker, (epoch, report))| (*broker, *epoch, report.clone())).collect(),
            };
            self.cluster.decide(request);
        }
    }

    /// Whether two logs have different records at one offset.
    fn logs_disagree(&self) -> bool {
        let logs = || self.machines.values().map(|machine| &machine.log);
        logs().any(|log| logs().any(|other| log.iter().zip(other).any(|(own, its)| own != its)))
    }

    /// Checks that the leader has every acknowledged record that any disk still has, because the other replicas are
    /// about to truncate their logs to the leader's.
    fn check(&self) -> Result<(), TestCaseError> {
        let Some(leader) = self.leader() else { return Ok(()) };
        let led = &self.machines[&leader].log;
        for record in self.acknowledged.iter().filter(|record| !led.contains(record)) {
            let holder = self.machines.iter().find(|(_, machine)| machine.log.contains(record));
            let holder = holder.map(|(id, _)| id);
            prop_assert_eq!(holder, None, "{:?} is lost: {} leads, {:?}", record, leader, self.partition());
        }
        Ok(())
    }
}

fn any_step(brokers: i32) -> impl Strategy<Value = Step> {
    let broker = 1..=brokers;
    prop_oneof![
        8 => Just(Step::Write),
        2 => Just(Step::Append),
        2 => broker.clone().prop_map(Step::Fetch),
        2 => Just(Step::Commit),
        6 => broker.clone().prop_map(Step::CatchUp),
        1 => broker.clone().prop_map(Step::Shrink),
        3 => broker.clone().prop_map(Step::Flush),
        4 => (broker.clone(), 0..3usize).prop_map(|(id, kept)| Step::CutPower(id, kept)),
        1 => broker.clone().prop_map(Step::Kill),
        1 => broker.clone().prop_map(Step::Stop),
        4 => broker.clone().prop_map(Step::Fence),
        8 => broker.clone().prop_map(Step::Start),
        8 => broker.clone().prop_map(Step::Serve),
        1 => broker.clone().prop_map(Step::Stall),
        2 => broker.clone().prop_map(Step::Fill),
        1 => broker.clone().prop_map(Step::ReplaceDisk),
        1 => broker.prop_map(Step::Unregister),
        3 => Just(Step::Report),
    ]
}

fn run(replicas: &[i32], min_isr: usize, steps: &[Step]) -> Result<(), TestCaseError> {
    let mut world = World::new(replicas, min_isr);
    for step in steps {
        world.perform(*step);
        world.check()?;
    }
    for id in replicas {
        if !world.machines[id].answers {
            world.perform(Step::Stall(*id));
        }
        world.perform(Step::Start(*id));
        world.perform(Step::Serve(*id));
        world.check()?;
    }
    world.perform(Step::Report);
    world.check()?;
    let is_undecided = world.lost_disks || (min_isr == 1 && world.logs_disagree());
    prop_assert!(world.leader().is_some() || is_undecided, "there is no leader: {:?}", world.partition());
    Ok(())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 2_000, ..ProptestConfig::default() })]

    #[test]
    fn no_acknowledged_record_that_a_disk_still_has_is_lost(
        steps in prop::collection::vec(any_step(3), 0..80),
        min_isr in 1..=3usize,
    ) {
        run(&[1, 2, 3], min_isr, &steps)?;
    }

    #[test]
    fn nor_where_there_are_four_replicas(
        steps in prop::collection::vec(any_step(4), 0..80),
        min_isr in 1..=4usize,
    ) {
        run(&[1, 2, 3, 4], min_isr, &steps)?;
    }

    #[test]
    fn nor_where_there_are_two_replicas(
        steps in prop::collection::vec(any_step(2), 0..60),
        min_isr in 1..=2usize,
    ) {
        run(&[1, 2], min_isr, &steps)?;
    }
}

#[test]
fn of_two_logs_that_disagree_neither_is_taken_where_either_may_have_been_acknowledged() {
    use Step::*;
    let steps = [Append, Fetch(3), Fence(1), Append, Fence(2), Commit, CutPower(3, 0)];
    run(&[1, 2, 3], 1, &steps).unwrap();
}
