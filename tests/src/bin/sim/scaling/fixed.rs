//! The world of the balancer: the same brokers and metadata in a cluster of a fixed size.
//!
//! Brokers join, restart, break and are upgraded; disks fill; the load changes; the active controller is replaced; an operator
//! creates topics, moves partitions and cancels moves. Faults strike between a round and the decision of its requests. Afterwards
//! the cluster must be repaired, and then rest for an hour under a noisy load.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, IteratorRandom};
use rand::{RngExt, SeedableRng};
use weir_controller::autoscale::{Now, SAMPLE_INTERVAL_MS};
use weir_controller::balancer::{Balancer, Policy};
use weir_controller::decide::{
    AlterPartitionReassignmentsRequest, ControllerRequest, ControllerResponse, CreateTopicsRequest, NewTopic,
    PartitionReassignment,
};
use weir_controller::image::PartitionRegistration;
use weir_protocol::ids::{BrokerId, TopicPartition};

use super::brokers::Brokers;
use super::metadata::Metadata;
use super::rules::{check, keeps_data};
use crate::planted::Bug;

const FAULTS_MS: i64 = 900_000;
const HOUR_MS: i64 = 3_600_000;
const LOST_MS: i64 = 40_000;
const MAX_BROKERS: usize = 8;
const MAX_PARTITIONS: usize = 24;

struct World {
    now_ms: i64,
    rng: SmallRng,
    bug: Option<Bug>,
    zones: Vec<Arc<str>>,
    metadata: Metadata,
    brokers: Brokers,
    balancer: Balancer,
    /// The mean bytes a second of each partition, in their order.
    rates: Vec<u64>,
    /// The time until which broker 1 runs another release.
    upgrade_ms: i64,
    /// The last time at which each broker was in service.
    active_ms: BTreeMap<BrokerId, i64>,
    /// The partitions that the operator has placed, each with whether the last reassignment is the operator's.
    placed: BTreeMap<TopicPartition, bool>,
    /// The times of the balancer's decisions.
    decided_ms: Vec<i64>,
    is_traced: bool,
}

/// Runs a seed. Returns the number of decisions, or the first rule that is broken.
pub(crate) fn run(seed: u64, bug: Option<Bug>, is_traced: bool) -> Result<usize, String> {
    let mut rng = SmallRng::seed_from_u64(seed);
    let mut world = World {
        now_ms: 0,
        bug,
        zones: ["a", "b", "c"].map(Arc::from)[..rng.random_range(0..4)].to_vec(),
        metadata: Metadata::new(rng.random()),
        brokers: Brokers::default(),
        balancer: Balancer::default(),
        rates: Vec::new(),
        upgrade_ms: 0,
        active_ms: BTreeMap::new(),
        placed: BTreeMap::new(),
        decided_ms: Vec::new(),
        is_traced,
        rng,
    };
    (0..3).for_each(|_| world.add_broker());
    // One round to register, and one to be unfenced.
    (0..2).for_each(|_| world.brokers.keep_sessions(0, &mut world.metadata));
    world.create_topic();
    world.live().map_err(|breach| format!("at {} ms: {breach}; {}", world.now_ms, world.balancer.status().reason))?;
    Ok(world.decided_ms.len())
}

impl World {
    fn live(&mut self) -> Result<(), String> {
        let faults_per_round = self.rng.random_range(0.01..0.1);
        while self.now_ms < FAULTS_MS {
            self.round(faults_per_round)?;
        }
        while self.now_ms < self.decided_ms.last().map_or(FAULTS_MS, |last_ms| FAULTS_MS.max(*last_ms)) + HOUR_MS {
            self.round(0.0)?;
            check(self.now_ms < 4 * HOUR_MS, || "the cluster does not rest".to_owned())?;
        }
        let image = &self.metadata.image;
        self.metadata.partitions.iter().filter(|it| it.state.has_leader()).try_for_each(|it| {
            let has_spare = image.brokers().any(|broker| {
                broker.is_active()
                    && !image.emptied_brokers().contains(&broker.id)
                    && !it.state.replicas.contains(&broker.id)
            });
            let is_whole = it.state.replicas.iter().all(|id| image.is_active(*id));
            let is_done = if it.state.is_reassigning() {
                self.placed.get(&it.name) == Some(&true)
            } else {
                is_whole || !has_spare
            };
            check(is_done, || format!("{} is not repaired: {:?}", it.name, it.state))
        })
    }

    fn round(&mut self, fault_chance: f64) -> Result<(), String> {
        self.now_ms += SAMPLE_INTERVAL_MS;
        let now_ms = self.now_ms;
        self.rates.resize_with(self.metadata.partitions.len(), || self.rng.random_range(0..1_000_000));
        let rates: Vec<_> = self.rates.iter().map(|rate| rate * self.rng.random_range(80..=120) / 100).collect();
        self.brokers.keep_sessions(now_ms, &mut self.metadata);
        self.brokers.replicate(now_ms, &mut self.metadata, &rates);
        self.active_ms.extend(self.metadata.image.brokers().filter(|it| it.is_active()).map(|it| (it.id, now_ms)));
        let mut reports = self.brokers.reports(now_ms, &self.metadata, &rates);
        let is_mixed = now_ms < self.upgrade_ms && self.metadata.image.is_active(BrokerId(1));
        if let Some(report) = reports.get_mut(&BrokerId(1)).filter(|_| is_mixed && self.bug != Some(Bug::HideRelease)) {
            Arc::make_mut(report).release = "next".to_owned();
        }
        let mut holders = self.metadata.partitions.iter().flat_map(|it| &it.state.replicas);
        let must_pause = is_mixed || holders.any(|id| (1..LOST_MS).contains(&self.down_ms(*id)));
        let lost_after_ms = Some(if self.bug == Some(Bug::RebuildAtOnce) { 0 } else { LOST_MS });
        let policy = Policy {
            is_on: true,
            interval_ms: 10_000,
            lost_after_ms,
            max_disk_percent: 80,
            move_bytes_per_s: 8_000_000,
        };
        let now = Now { monotonic_ms: now_ms, wall_ms: now_ms };
        let requests = self.balancer.next(now, &policy, &self.metadata.image, reports);
        let mut is_replaced = false;
        if self.rng.random_bool(if requests.is_empty() { fault_chance } else { 4.0 * fault_chance }) {
            is_replaced = self.rng.random_bool(0.1);
            self.cause_fault();
        }
        requests.into_iter().try_for_each(|request| self.submit(request, must_pause))?;
        if is_replaced {
            self.balancer = Balancer::default();
        }
        keeps_data(&self.metadata, &self.brokers)
    }

    /// Decides a request of the balancer, and judges each change of replicas.
    fn submit(&mut self, request: ControllerRequest, must_pause: bool) -> Result<(), String> {
        let before = self.metadata.partitions.clone();
        let decisions = self.balancer.on_response(&self.metadata.decide(request));
        if self.is_traced {
            decisions.iter().for_each(|it| println!("{:>8} {}: {}", self.now_ms, it.change, it.reason));
        }
        let after = self.metadata.partitions.clone();
        for (old, new) in before.iter().zip(&*after).filter(|(old, new)| old.state.replicas != new.state.replicas) {
            self.decided_ms.push(self.now_ms);
            let is_explained = decisions.iter().any(|it| it.change.contains(&format!("{} ", old.name)));
            let breach = self.breach(&old.name, &old.state, &new.state, must_pause);
            if let Some(breach) = breach.or((!is_explained).then_some("has no explanation")) {
                return Err(format!("the change of {} to {:?} {breach}", old.name, new.state.replicas));
            }
            self.placed.entry(old.name.clone()).and_modify(|is_last| *is_last = false);
        }
        Ok(())
    }

    fn breach(
        &self,
        name: &TopicPartition,
        old: &PartitionRegistration,
        new: &PartitionRegistration,
        must_pause: bool,
    ) -> Option<&'static str> {
        let target = &new.replicas[..new.target_replication_factor()];
        let zones = |ids: &[BrokerId]| {
            let serving = ids.iter().filter(|id| self.down_ms(**id) == 0);
            serving.map(|id| &self.brokers.machines[id].zone).collect::<BTreeSet<_>>().len()
        };
        let only_rebuilds = old.replicas.iter().zip(target).all(|(from, to)| from == to || self.down_ms(*from) > 0);
        let is_start = !old.is_reassigning();
        let rules = [
            (new.isr.len() < old.isr.len(), "shrinks the ISR"),
            (target.len() != old.target_replication_factor(), "changes the replication factor"),
            (is_start && must_pause, "starts during an outage or an upgrade"),
            (is_start && zones(target) < zones(&old.replicas), "loses a zone"),
            (is_start && self.placed.contains_key(name) && !only_rebuilds, "undoes an operator's move"),
            (!is_start && self.placed.get(name) == Some(&true), "cancels an operator's move"),
        ];
        rules.into_iter().find_map(|(is_broken, breach)| is_broken.then_some(breach))
    }

    fn down_ms(&self, broker: BrokerId) -> i64 {
        self.active_ms.get(&broker).map_or(i64::MAX, |active_ms| self.now_ms - active_ms)
    }

    fn cause_fault(&mut self) {
        let until_ms = self.now_ms + self.rng.random_range(1_000..2 * LOST_MS);
        let has_broken = self.brokers.machines.values().any(|it| it.is_broken);
        let machine = self.brokers.machines.values_mut().choose(&mut self.rng).expect("a broker");
        match self.rng.random_range(0..12) {
            0 | 1 => machine.runs_from_ms = Some(until_ms),
            // A second one could be an outage without an end.
            2 if !has_broken && self.now_ms > FAULTS_MS / 2 => machine.is_broken = true,
            3 => machine.full_until_ms = until_ms,
            4 => self.upgrade_ms = until_ms,
            5 if self.brokers.machines.len() < MAX_BROKERS => self.add_broker(),
            6 if self.metadata.partitions.len() < MAX_PARTITIONS => self.create_topic(),
            7 | 8 => self.place(),
            _ => self.rates.truncate(self.rng.random_range(0..MAX_PARTITIONS)),
        }
    }

    fn add_broker(&mut self) {
        let id = BrokerId(self.brokers.machines.len() as i32 + 1);
        self.brokers.machine(id, self.zones.choose(&mut self.rng).cloned()).runs_from_ms = Some(self.now_ms);
    }

    /// Names sort in the order of creation.
    fn create_topic(&mut self) {
        let topic = NewTopic {
            name: format!("topic-{:06}", self.metadata.offset).into(),
            num_partitions: self.rng.random_range(4..12),
            replication_factor: self.rng.random_range(1..=3),
            assignments: Vec::new(),
            configs: Vec::new(),
        };
        self.metadata.decide(CreateTopicsRequest { topics: vec![topic], validate_only: false });
    }

    /// The operator moves a partition, or cancels its move.
    fn place(&mut self) {
        let Some(chosen) = self.metadata.partitions.choose(&mut self.rng) else { return };
        let partition = chosen.name.clone();
        let brokers = self.metadata.image.brokers().map(|it| it.id);
        let replicas = brokers.sample(&mut self.rng, chosen.state.target_replication_factor());
        let replicas = (!chosen.state.is_reassigning() || self.rng.random()).then_some(replicas);
        let response = self.metadata.decide(AlterPartitionReassignmentsRequest {
            partitions: vec![PartitionReassignment { partition: partition.clone(), replicas }],
            allow_replication_factor_change: false,
            is_planned: self.bug == Some(Bug::ForgetPins),
        });
        if matches!(response, ControllerResponse::AlterPartitionReassignments(it) if it.partitions[0].outcome.is_ok()) {
            self.placed.insert(partition, true);
        }
    }
}
