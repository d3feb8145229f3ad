//! The scene of planned changes: nothing fails, and an operator stops brokers, moves replicas and elects leaders.
//!
//! It has the brokers and the controller of [`crate::world`], whose rules hold too. Writes have `acks=1` or `acks=all`.
//!
//! | rule | broken when |
//! |---|---|
//! | nothing is lost | an acknowledged record is not in the last leader's log |
//! | nothing is doubled | a record that got an error is in that log, so that its retry would be a second one |
//! | nothing is overtaken | a broker still holds a write when clients can learn of the new leader |
//! | writes go on | a step of a hand-over reaches its limit |

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::mem::take;
use std::sync::Arc;

use rand::RngExt;
use weir_controller::decide::{BrokerHeartbeatRequest, ControllerRequest, ElectLeadersRequest, ElectionType};
use weir_controller::hand_over::{Plan, Round, Step};
use weir_controller::image::{BrokerRegistration, MetadataImage};
use weir_controller::record::MetadataRecord;
use weir_protocol::ids::{BrokerId, Offset};

use crate::message::{Address, Message};
use crate::world::{Event, FAULTS_MS, World};

/// The longest time between two looks of the operator.
const MAX_PAUSE_MS: i64 = 1_500;

/// Whether the write of this value is answered at its append.
pub(crate) fn has_acks_1(value: u64) -> bool {
    value.is_multiple_of(2)
}

/// The requests that the controller has postponed.
#[derive(Default)]
pub(crate) struct Postponed {
    requests: Vec<ControllerRequest>,
    wanted: Plan,
    prepared: Plan,
}

impl Postponed {
    /// Whether `records` must wait for a hand-over. If so, the request is decided again after it.
    pub(crate) fn takes(
        &mut self,
        image: &MetadataImage,
        request: &ControllerRequest,
        records: &[MetadataRecord],
    ) -> bool {
        let plan = Plan::of(image, request, records);
        if self.prepared.covers(&plan) {
            return false;
        }
        self.wanted.merge(plan);
        self.requests.push(request.clone());
        true
    }
}

/// The hand-over that runs, and the answers that clients got.
#[derive(Default)]
pub(crate) struct Maintenance {
    plan: Plan,
    /// The rounds that follow the present one.
    rounds: VecDeque<Round>,
    awaited: BTreeSet<BrokerId>,
    deadline_ms: i64,
    /// By partition and value: whether the write was acknowledged.
    answers: BTreeMap<(usize, u64), bool>,
}

impl Maintenance {
    fn is_idle(&self) -> bool {
        self.plan.is_empty() && self.rounds.is_empty() && self.awaited.is_empty()
    }

    pub(crate) fn on_answer(&mut self, partition: usize, value: u64, is_acknowledged: bool) {
        self.answers.insert((partition, value), is_acknowledged);
    }

    pub(crate) fn on_step_done(&mut self, broker: BrokerId) {
        self.awaited.remove(&broker);
    }
}

impl World {
    /// The operator makes one or two changes, if every replica is in sync.
    pub(crate) fn make_planned_changes(&mut self) {
        self.stop_brokers_that_may();
        if self.now_ms < FAULTS_MS && self.check_healed().is_ok() && self.maintenance.is_idle() {
            self.faults.count += 1;
            match self.random.random_range(0..4) {
                0 => self.ask_to_stop(),
                1 => self.elect_preferred(),
                2 => self.move_partition(),
                _ => {
                    self.move_partition();
                    self.elect_preferred();
                }
            }
        }
        let pause_ms = self.random.random_range(0..MAX_PAUSE_MS);
        self.schedule(pause_ms, Event::PlannedChange);
    }

    /// Ends the processes that have seen their leaderships move. They come back soon.
    fn stop_brokers_that_may(&mut self) {
        for index in 0..self.machines.len() {
            let broker = &self.machines[index].broker;
            let is_let_go =
                |it: &Arc<BrokerRegistration>| it.in_controlled_shutdown && Some(it.epoch) == broker.epoch();
            if broker.image.broker(broker.id).is_some_and(is_let_go) && self.maintenance.is_idle() {
                self.stop(index, MAX_PAUSE_MS);
            }
        }
    }

    fn ask_to_stop(&mut self) {
        let broker = &self.machines[self.random.random_range(0..self.machines.len())].broker;
        let Some(broker_epoch) = broker.epoch() else { return };
        let request = BrokerHeartbeatRequest {
            broker: broker.id,
            broker_epoch,
            current_metadata_offset: Offset(broker.applied as i64 - 1),
            want_fence: false,
            want_shut_down: true,
            offline_log_dirs: Vec::new(),
            cordoned_log_dirs: None,
            full_log_dirs: Vec::new(),
        };
        self.administer(|controller, _| controller.decide(request));
    }

    fn elect_preferred(&mut self) {
        self.administer(|controller, _| controller.decide(ElectLeadersRequest::new(ElectionType::Preferred, None)));
    }

    /// Takes the next step of the hand-over, or begins one.
    pub(crate) fn drive_hand_over(&mut self) {
        let Some(postponed) = &mut self.controller.postponed else { return };
        let Maintenance { plan, rounds, awaited, deadline_ms, .. } = &mut self.maintenance;
        if !awaited.is_empty() {
            if self.now_ms > *deadline_ms {
                self.checker.break_rule(format!("brokers {awaited:?} do not finish a step of a hand-over"));
            }
            return;
        }
        if plan.is_empty() && rounds.is_empty() && !postponed.wanted.is_empty() {
            *plan = take(&mut postponed.wanted);
            *rounds = plan.before_election().into();
        }
        if let Some(round) = rounds.pop_front() {
            self.begin_round(round);
        } else if !plan.is_empty() {
            postponed.prepared = take(plan);
            postponed.wanted = Plan::default();
            let requests = take(&mut postponed.requests);
            self.elect(requests);
        }
    }

    fn begin_round(&mut self, Round { step, calls }: Round) {
        let mut held = self.machines.iter().flat_map(|it| &it.broker.replicas).flat_map(|replica| &replica.held);
        if let Some(value) = held.next().filter(|_| step == Step::End) {
            self.checker.break_rule(format!("record {value} is still held when Metadata names the new leader"));
        }
        self.maintenance.deadline_ms = self.now_ms + step.limit().as_millis() as i64;
        for (broker, notices) in calls {
            self.maintenance.awaited.insert(broker);
            self.send(Address::Controller, Address::Broker(broker), Message::HandOver { step, notices }.into());
        }
    }

    fn elect(&mut self, requests: Vec<ControllerRequest>) {
        for request in requests {
            self.administer(|controller, _| controller.decide(request));
        }
        let Some(postponed) = &mut self.controller.postponed else { return };
        self.maintenance.rounds = take(&mut postponed.prepared).after_election(&self.controller.image).into();
    }

    /// Compares the answers with the leaders' logs.
    pub(crate) fn check_answers(&self) -> Result<(), String> {
        let mut stored = BTreeSet::new();
        for (partition, registration) in self.controller.partitions.iter().enumerate() {
            let leader = self.machines.iter().find(|it| it.broker.id == registration.leader);
            let entries = leader.iter().flat_map(|it| it.broker.replicas[partition].log.entries());
            stored.extend(entries.map(|entry| (partition, entry.value)));
        }
        for (&(partition, value), &is_acknowledged) in &self.maintenance.answers {
            if is_acknowledged != stored.contains(&(partition, value)) {
                let what =
                    if is_acknowledged { "was acknowledged, and is lost" } else { "got an error, and is stored" };
                return Err(format!("record {value} of partition {partition} {what}"));
            }
        }
        Ok(())
    }
}
