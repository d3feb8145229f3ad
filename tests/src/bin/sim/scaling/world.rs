//! The steps of the world: some minutes of faults, then a steady load until the cluster is as it should be and stays so.

use std::fmt;
use std::sync::Arc;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use weir_controller::autoscale::{self, Capacity, Policy, ProvisionerCall, Reports, SAMPLE_INTERVAL_MS, Stage};
use weir_controller::decide::ControllerRequest;
use weir_protocol::ids::BrokerId;

use super::brokers::Brokers;
use super::driver::{Deposed, Driver};
use super::faults::Fault;
use super::load::{CAPACITY_BYTES_PER_S, Load};
use super::metadata::Metadata;
use super::provisioner::Provisioner;
use super::rules::{self, Act, Watch};
use crate::planted::Bug;

pub(super) const TICK_MS: i64 = 500;
pub(super) const FIRST_ID: BrokerId = BrokerId(5_000);
const FAULTS_MS: i64 = 300_000;
const TRAP_INTERVAL_MS: i64 = 100_000;
/// The most time to heal. A shortage of disk stays noted for ten minutes, and levelling may pause for as long.
const HEALING_MS: i64 = 1_200_000;
/// Time for which a healed cluster must make no request.
const STILL_MS: i64 = 60_000;

/// What happened in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub(crate) faults: u64,
    /// Brokers that were added, and that were retired.
    pub(crate) added: u64,
    pub(crate) retired: u64,
    pub(crate) moves: u64,
    pub(crate) calls: u64,
}

pub(super) struct World {
    pub(super) now_ms: i64,
    pub(super) rng: SmallRng,
    pub(super) bug: Option<Bug>,
    pub(super) policy: Policy,
    /// The zones of the operator's brokers.
    pub(super) zones: Vec<Arc<str>>,
    pub(super) metadata: Metadata,
    pub(super) brokers: Brokers,
    pub(super) provisioner: Provisioner,
    pub(super) load: Load,
    /// The reports that the active controller has.
    pub(super) reports: Reports,
    pub(super) driver: Driver,
    pub(super) deposed: Option<Deposed>,
    /// Faults that wait for a broker in a stage.
    pub(super) traps: Vec<(Stage, Fault)>,
    pub(super) watch: Watch,
    pub(super) outcome: Outcome,
    /// The time of the autoscaler's last request.
    request_ms: i64,
    is_traced: bool,
}

impl Outcome {
    pub(crate) fn add(&mut self, other: &Self) {
        self.faults += other.faults;
        self.added += other.added;
        self.retired += other.retired;
        self.moves += other.moves;
        self.calls += other.calls;
    }
}

/// Runs a seed. Returns the first rule that is broken.
pub(crate) fn run(seed: u64, bug: Option<Bug>) -> Result<Outcome, String> {
    World::new(seed, bug).run()
}

/// Runs a seed, and prints its faults, decisions, requests and calls.
pub(crate) fn trace(seed: u64) -> Result<Outcome, String> {
    World { is_traced: true, ..World::new(seed, None) }.run()
}

impl World {
    fn new(seed: u64, bug: Option<Bug>) -> Self {
        let mut rng = SmallRng::seed_from_u64(seed);
        let zones: Vec<Arc<str>> = ["a", "b", "c"].map(Arc::from)[..rng.random_range(0..4)].to_vec();
        let mut provisioner = Provisioner::default();
        provisioner.ignores_handles = bug == Some(Bug::IgnoreHandles);
        let mut world = Self {
            now_ms: 0,
            bug,
            policy: policy(&zones, &mut rng),
            zones,
            metadata: Metadata::new(rng.random()),
            brokers: Brokers::default(),
            provisioner,
            load: Load::new(&mut rng),
            reports: Reports::new(),
            driver: Driver::new(0),
            deposed: None,
            traps: Vec::new(),
            watch: Watch::default(),
            outcome: Outcome::default(),
            request_ms: 0,
            is_traced: false,
            rng,
        };
        let operators = world.rng.random_range(1..=3);
        (1..=operators).for_each(|id| world.add_by_hand(BrokerId(id)));
        // One round to register, and one to be unfenced.
        (0..2).for_each(|_| world.brokers.keep_sessions(0, &mut world.metadata));
        let (partitions, replicas) = (world.rng.random_range(4..12), world.rng.random_range(1..=operators as usize));
        world.create_topic(partitions, replicas, false);
        world
    }

    fn run(mut self) -> Result<Outcome, String> {
        self.note(&(&self.policy, &self.load, &self.brokers.machines));
        match self.suffer().and_then(|()| self.heal()) {
            Ok(()) => Ok(self.outcome),
            Err(breach) => {
                self.note(&(self.driver.autoscaler.status(), &self.policy, &self.load));
                self.metadata
                    .partitions
                    .iter()
                    .for_each(|it| self.note(&(&it.name, &it.state.replicas, &it.state.isr)));
                Err(format!("at {} ms: {breach}", self.now_ms))
            }
        }
    }

    fn suffer(&mut self) -> Result<(), String> {
        let faults_per_tick = self.rng.random_range(0.01..0.12);
        while self.now_ms < FAULTS_MS {
            if self.now_ms % TRAP_INTERVAL_MS == 0 {
                self.lay_trap();
            }
            self.tick(faults_per_tick)?;
        }
        Ok(())
    }

    fn heal(&mut self) -> Result<(), String> {
        self.traps.clear();
        self.provisioner.illnesses.clear();
        self.load.settle(&mut self.rng);
        loop {
            for _ in 0..STILL_MS / TICK_MS / 4 {
                self.tick(0.0)?;
            }
            let is_calm = self.provisioner.is_idle() && self.deposed.is_none();
            let is_still = is_calm && self.now_ms - self.request_ms.max(FAULTS_MS) >= STILL_MS;
            let healed = self.is_healed().and_then(|()| rules::check(is_still, || "the cluster does not rest".into()));
            if healed.is_ok() || self.now_ms >= FAULTS_MS + HEALING_MS {
                return healed;
            }
        }
    }

    fn tick(&mut self, faults_per_tick: f64) -> Result<(), String> {
        self.now_ms += TICK_MS;
        let now_ms = self.now_ms;
        self.provisioner.land(now_ms, &mut self.brokers, &self.metadata, &mut self.rng)?;
        self.brokers.keep_sessions(now_ms, &mut self.metadata);
        let rates = self.rates();
        self.brokers.replicate(now_ms, &mut self.metadata, &rates);
        if now_ms % SAMPLE_INTERVAL_MS == 0 {
            self.reports = self.brokers.reports(now_ms, &self.metadata, &rates);
            self.load.advance(now_ms, &mut self.rng);
        }
        if self.rng.random_bool(faults_per_tick) {
            self.cause_any_fault();
        }
        let problems = &self.driver.autoscaler.status().problems;
        self.watch.is_explained(
            (now_ms, &self.policy),
            &self.metadata,
            if self.bug == Some(Bug::HideProblems) { &[] } else { problems },
        )?;
        self.drive()?;
        self.drive_deposed()?;
        rules::keeps_data(&self.metadata, &self.brokers)
    }

    /// The bytes a second that clients write to each partition.
    pub(super) fn rates(&self) -> Vec<u64> {
        self.load.rates(self.metadata.partitions.iter().map(|it| it.state.target_replication_factor()))
    }

    /// Decides a request of the active controller's autoscaler.
    pub(super) fn submit(&mut self, request: ControllerRequest) -> Result<(), String> {
        self.note(&request);
        self.request_ms = self.now_ms;
        self.watch.count(self.now_ms, Act::Request)?;
        if let ControllerRequest::AlterPartitionReassignments(request) = &request {
            self.watch.keeps_replicas_and_zones((self.now_ms, &self.policy), &self.metadata, request)?;
            self.outcome.moves += request.partitions.len() as u64;
        }
        // The preferred replica may lead already.
        let must_change = !matches!(request, ControllerRequest::ElectLeaders(_));
        let (offset, before) = (self.metadata.offset, self.metadata.fleet.clone());
        let response = self.metadata.decide(request);
        if must_change && self.metadata.offset == offset {
            self.note(&response);
            self.watch.count(self.now_ms, Act::RefusedRequest)?;
        }
        let entered = |stage| self.metadata.fleet.in_stage(stage).filter(|id| before.stage(*id) != Some(stage)).count();
        self.outcome.added += entered(Stage::Serving) as u64;
        self.outcome.retired += entered(Stage::Retired) as u64;
        rules::fleet_may_change(&before, &self.metadata, &self.brokers, &self.policy)
    }

    /// Calls the provisioner. Returns the outcome and its time.
    pub(super) fn call(&mut self, call: ProvisionerCall) -> Result<(i64, autoscale::Outcome), String> {
        self.outcome.calls += 1;
        self.watch.count(self.now_ms, Act::Call)?;
        let outcome = self.provisioner.call(self.now_ms, call.clone(), &mut self.brokers, &mut self.rng);
        self.note(&(call, &outcome));
        self.provisioner.land(self.now_ms, &mut self.brokers, &self.metadata, &mut self.rng)?;
        Ok(outcome)
    }

    pub(super) fn note(&self, event: &dyn fmt::Debug) {
        if self.is_traced {
            println!("{:>7} {event:?}", self.now_ms);
        }
    }
}

/// Settings whose times are short, so that a run has many changes.
fn policy(zones: &[Arc<str>], rng: &mut SmallRng) -> Policy {
    Policy {
        floor: 1,
        ceiling: rng.random_range(3..10),
        schedule: Default::default(),
        capacity: Capacity {
            written_bytes_per_s: CAPACITY_BYTES_PER_S,
            consumed_bytes_per_s: CAPACITY_BYTES_PER_S,
            requests_per_s: 1_000,
            cpu_percent: 100,
            replicas: 1_000,
        },
        headroom: 0.15,
        scale_in_after_ms: rng.random_range(3_000..20_000),
        sleep_after_ms: 10_000,
        lost_after_ms: rng.random_range(15_000..100_000),
        first_id: FIRST_ID,
        nodes: Vec::new(),
        zones: if rng.random() { zones.to_vec() } else { Vec::new() },
        partition_in_bytes_per_s: CAPACITY_BYTES_PER_S / 2,
        partition_out_bytes_per_s: CAPACITY_BYTES_PER_S,
        max_partitions: usize::MAX,
        adds_disks: rng.random(),
        is_stacked: false,
    }
}
