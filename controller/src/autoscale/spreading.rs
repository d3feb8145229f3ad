//! Moves of replicas and leaderships: off the brokers that leave, and onto those that have too little.
//!
//! [`balance`](crate::balance) makes the plans. Leaderships that need no copy move first, then the hottest partitions.
//! A cluster is levelled only while a broker is nearly empty or overloaded, and ever more seldom if that does not help:
//! a load that jumps between partitions is not chased. Brokers throttle the copies themselves.
//!
//! A plan takes each partition to be led by its preferred replica, which a broker's restart makes untrue. So an overloaded
//! broker gives such leaderships back, without waiting for the controller's own round.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::Reports;
use super::census::{Census, zone_count};
use super::demand::Demand;
use super::traffic::Traffic;
use crate::balance::{BrokerCapacity, ClusterLoad, Goals, PartitionLoad, PlannedMove, plan};
use crate::decide::{
    AlterPartitionReassignmentsRequest, ControllerRequest, ElectLeadersRequest, ElectionType, FullLogDirs,
    PartitionReassignment, returnable_leaderships,
};
use crate::moves::{MoveRun, MoveStep};

/// Moves under way at once.
const MAX_MOVES: usize = 32;
/// Time that a plan waits for brokers that are starting or have not reported, so that no partition moves twice.
const ARRIVAL_MS: i64 = 5_000;
/// Time out of service after which moves to a broker are called off.
const STALLED_MS: i64 = 10_000;
/// Time without a replica moved off a leaving broker after which the operator is told.
const PATIENCE_MS: i64 = 30_000;
/// Pause between plans that empty brokers.
const DRAIN_PAUSE_MS: i64 = 1_000;
/// Pause after the first plan that levels the same brokers. Each further one waits twice as long.
const FIRST_LEVEL_PAUSE_MS: i64 = 2_000;
const MAX_LEVEL_PAUSE_MS: i64 = 600_000;
/// Pause between rounds that return leaderships, and the most leaderships in a round.
const RETURN_PAUSE_MS: i64 = 1_000;
const MAX_RETURNS: usize = 100;
/// Multiples of the mean load below which a broker is nearly empty, and above which it can be relieved.
const LOW: f64 = 0.5;
const HIGH: f64 = 1.2;

/// The state of the moves.
#[derive(Debug)]
pub(super) struct Spreading {
    run: MoveRun,
    /// The brokers that take replicas, and those that leave, when the last plan was made.
    planned_for: (BTreeSet<BrokerId>, BTreeSet<BrokerId>),
    /// The time at which those brokers last changed.
    changed_ms: i64,
    drain_ms: i64,
    level_ms: i64,
    level_pause_ms: i64,
    return_ms: i64,
    /// Replicas on leaving brokers that the last plan could not place.
    stuck: Vec<(BrokerId, TopicPartition)>,
    /// The number of replicas on each leaving broker that has any, and since when.
    left: BTreeMap<BrokerId, (usize, i64)>,
    /// Replicas that the moves so far have added.
    copies: u64,
}

impl Spreading {
    pub(super) fn new() -> Self {
        let (planned_for, stuck, left) = Default::default();
        let run = MoveRun::new(Vec::new(), MAX_MOVES, None);
        Self {
            run,
            planned_for,
            changed_ms: 0,
            drain_ms: 0,
            level_ms: 0,
            level_pause_ms: FIRST_LEVEL_PAUSE_MS,
            return_ms: 0,
            stuck,
            left,
            copies: 0,
        }
    }

    /// The number of replicas that moves have been asked to copy.
    pub(super) fn copies(&self) -> u64 {
        self.copies
    }

    /// Whether the last plan found no other place for a replica of a leaving broker.
    pub(super) fn cannot_empty(&self, broker: BrokerId) -> bool {
        self.stuck.iter().any(|(id, _)| *id == broker)
    }

    /// Returns the next requests for the controller. `census` must already show the outcome of the previous requests.
    pub(super) fn next(&mut self, census: &Census<'_>, reports: &Reports, traffic: &Traffic) -> Vec<ControllerRequest> {
        let takers = census.staff().filter(|id| takes_replicas(census, reports, *id)).into_set();
        let stalled = self.stalled(census, reports);
        self.watch_progress(census);
        self.plan(census, reports, traffic, &takers);
        let mut requests: Vec<_> = reassignments(stalled.into_iter().map(|it| (it, None))).into_iter().collect();
        requests.extend(self.return_leaderships(census, reports, &takers));
        // A move without a leader to copy from must not keep others from their turns.
        let is_copying = |name: &TopicPartition| {
            let partition = census.image.partition_by_name(&name.topic, name.partition);
            partition.is_some_and(|it| it.is_reassigning() && census.image.is_active(it.leader))
        };
        for step in self.run.advance(is_copying) {
            match step {
                MoveStep::Throttle(_) => {}
                MoveStep::ElectPreferredLeaders(partitions) => requests.push(preferred_election(partitions)),
                MoveStep::Reassign(mut moves) => {
                    moves.retain(|it| is_current(census, it) && it.added().all(|id| takers.contains(&id)));
                    self.copies += moves.iter().flat_map(PlannedMove::added).count() as u64;
                    requests.extend(reassignments(moves.iter().map(|it| (it.partition.clone(), Some(it.to.clone())))));
                    self.run.on_started(moves);
                }
            }
        }
        requests
    }

    /// The election that gives leaderships of overloaded brokers back to preferred replicas with room, if one is due.
    fn return_leaderships(
        &mut self,
        census: &Census<'_>,
        reports: &Reports,
        takers: &BTreeSet<BrokerId>,
    ) -> Option<ControllerRequest> {
        let is_overloaded = |id: &BrokerId| load_of(census, reports, *id) > census.policy.usable();
        if census.now_ms < self.return_ms || !reports.keys().any(is_overloaded) {
            return None;
        }
        self.return_ms = census.now_ms + RETURN_PAUSE_MS;
        let relieves = |name: &TopicPartition| {
            census.image.partition_by_name(&name.topic, name.partition).is_some_and(|it| {
                let preferred = it.preferred_leader();
                is_overloaded(&it.leader) && takers.contains(&preferred) && !is_overloaded(&preferred)
            })
        };
        // No broker with a full disk is among the takers.
        let full = FullLogDirs::default();
        let partitions: Vec<_> =
            returnable_leaderships(census.image, &full).filter(relieves).take(MAX_RETURNS).collect();
        (!partitions.is_empty()).then(|| preferred_election(partitions))
    }

    fn watch_progress(&mut self, census: &Census<'_>) {
        let counts = census.fleet.departing().map(|id| (id, census.replicas.on(id))).filter(|(_, count)| *count > 0);
        let unchanged = |id, count| self.left.get(&id).copied().filter(|(before, _)| *before == count);
        self.left = counts.map(|(id, count)| (id, unchanged(id, count).unwrap_or((count, census.now_ms)))).into_map();
    }

    /// Replaces the waiting moves by those of a new plan, if one is due.
    fn plan(&mut self, census: &Census<'_>, reports: &Reports, traffic: &Traffic, takers: &BTreeSet<BrokerId>) {
        let now_ms = census.now_ms;
        let leaving = census.fleet.departing().into_set();
        if (takers, &leaving) != (&self.planned_for.0, &self.planned_for.1) {
            self.run.replace_waiting(Vec::new());
            self.planned_for = (takers.clone(), leaving.clone());
            (self.changed_ms, self.drain_ms, self.level_ms) = (now_ms, now_ms, now_ms);
            self.level_pause_ms = FIRST_LEVEL_PAUSE_MS;
            self.stuck.clear();
        }
        let is_arriving = |id| census.away_ms(id).is_some_and(|away_ms| away_ms < ARRIVAL_MS);
        let is_unheard = |id: &BrokerId| census.replicas.on(*id) > 0 && !reports.contains_key(id);
        let is_unheard = now_ms - self.changed_ms < ARRIVAL_MS && takers.iter().any(is_unheard);
        if self.run.has_waiting() || is_unheard || census.staff().any(is_arriving) {
            return;
        }
        let is_levelled = now_ms >= self.level_ms && is_uneven(census, reports, takers);
        if is_levelled {
            self.level_ms = now_ms + self.level_pause_ms;
            self.level_pause_ms = (self.level_pause_ms * 2).min(MAX_LEVEL_PAUSE_MS);
        } else if now_ms < self.drain_ms || leaving.iter().all(|id| census.replicas.on(*id) == 0) {
            return;
        }
        self.drain_ms = now_ms + DRAIN_PAUSE_MS;
        let plan = plan(&cluster_load(census, reports, traffic, takers), &Goals { drained: leaving, is_levelled });
        self.stuck = plan.stuck.iter().filter(|it| !it.is_moving).map(|it| (it.broker, it.partition.clone())).collect();
        let (mut moves, narrowing): (Vec<_>, Vec<_>) = plan.moves().into_iter().partition(|it| keeps_zones(census, it));
        for planned in narrowing {
            let leaving = planned.from.iter().filter(|id| census.fleet.is_departing(**id));
            self.stuck.extend(leaving.map(|id| (*id, planned.partition.clone())));
        }
        moves.retain(|it| is_current(census, it));
        moves.sort_by_key(|it| (it.added().next().is_some(), Reverse(heat(census, traffic, &it.partition))));
        self.run.replace_waiting(moves);
    }

    /// The moves to call off: those to a broker that leaves, is full or has been away for a while. An operator's move
    /// between the operator's brokers goes on.
    fn stalled(&self, census: &Census<'_>, reports: &Reports) -> Vec<TopicPartition> {
        let is_stalled = |name: &&TopicPartition| {
            let Some(partition) = census.image.partition_by_name(&name.topic, name.partition) else { return false };
            let (adding, removing) = (partition.adding_replicas(), partition.removing_replicas());
            // A move that removes more replicas than it adds also waits for those that stay.
            let is_missed =
                |id: &BrokerId| removing.len() > adding.len() && !removing.contains(id) && census.is_lost(*id);
            let awaited = partition.replicas.iter().filter(|id| adding.contains(id) || is_missed(id));
            let awaited = awaited.filter(|id| !partition.isr.contains(id));
            let is_added = |id: &BrokerId| census.fleet.stage(*id).is_some();
            let is_own = self.run.is_under_way(name) || removing.iter().any(is_added);
            let mut awaited = awaited.filter(|id| is_own || is_added(id));
            let is_away = |id| census.image.broker(id).is_none() || census.away_ms(id) >= Some(STALLED_MS);
            // Without an old replica in sync, calling the move off would be an unclean election.
            partition.isr.iter().any(|id| !adding.contains(id))
                && awaited.any(|id| census.fleet.is_departing(*id) || is_full(reports, *id) || is_away(*id))
        };
        census.replicas.moving.iter().filter(is_stalled).cloned().collect()
    }

    /// Warnings about brokers that cannot be emptied, for the operator.
    pub(super) fn problems(&self, census: &Census<'_>) -> Vec<String> {
        let problem = |(id, (count, since_ms)): (&BrokerId, &(usize, i64))| {
            if let Some((_, partition)) = self.stuck.iter().find(|(broker, _)| broker == id) {
                let lack = format!("no other broker in a suitable zone is in service, has room and lacks {partition}");
                return Some(format!("broker {id} stays, because {lack}"));
            }
            if census.is_lost(*id) {
                return Some(format!("broker {id} is lost; its disk is kept until its replicas are on other brokers"));
            }
            let cause = "they are large, lack a leader, or have a replica on a broker that is gone";
            (census.now_ms - since_ms >= PATIENCE_MS)
                .then(|| format!("broker {id} still has {count} replicas: {cause}"))
        };
        self.left.iter().filter_map(problem).collect()
    }
}

fn takes_replicas(census: &Census<'_>, reports: &Reports, broker: BrokerId) -> bool {
    census.image.broker(broker).is_some_and(|it| it.is_active() && !it.is_cordoned()) && !is_full(reports, broker)
}

fn is_full(reports: &Reports, broker: BrokerId) -> bool {
    reports.get(&broker).is_some_and(|load| load.full_in_s == Some(0))
}

/// Whether a planned move can still be made: its partition has a leader to copy from and has not changed since, and
/// all its brokers are registered.
fn is_current(census: &Census<'_>, planned: &PlannedMove) -> bool {
    let partition = census.image.partition_by_name(&planned.partition.topic, planned.partition.partition);
    // The only replica stays its partition's leader after an orderly stop.
    partition
        .is_some_and(|it| census.image.is_active(it.leader) && !it.is_reassigning() && *it.replicas == *planned.from)
        && planned.to.iter().all(|id| census.image.broker(*id).is_some())
}

/// Whether a move leaves its partition in as many zones. A replica on a lost broker counts for nothing.
fn keeps_zones(census: &Census<'_>, planned: &PlannedMove) -> bool {
    let kept = planned.from.iter().filter(|id| planned.to.contains(id) || !census.is_lost(**id));
    zone_count(census.image, planned.to.iter()) >= zone_count(census.image, kept)
}

/// Whether a broker has far fewer replicas than the others, or far more load than they and than it should have.
fn is_uneven(census: &Census<'_>, reports: &Reports, takers: &BTreeSet<BrokerId>) -> bool {
    let mean = |of: &dyn Fn(&BrokerId) -> f64| takers.iter().map(of).sum::<f64>() / takers.len() as f64;
    let replicas = |id: &BrokerId| census.replicas.on(*id) as f64;
    let load = |id: &BrokerId| load_of(census, reports, *id);
    let is_short_of_disk = |id: &BrokerId| reports.get(id).is_some_and(|load| load.full_in_s.is_some());
    let (few, much) = (mean(&replicas) * LOW, (mean(&load) * HIGH).max(census.policy.usable()));
    takers.len() > 1 && takers.iter().any(|id| replicas(id) < few || load(id) > much || is_short_of_disk(id))
}

/// The bytes that a broker carries, as a share of its capacity.
fn load_of(census: &Census<'_>, reports: &Reports, broker: BrokerId) -> f64 {
    Demand::of(reports.get(&broker).map(|it| &**it).into_iter(), &census.policy.capacity, true).brokers
}

/// The load of a partition as bytes written a second: reads count by their share of a broker's capacity.
fn heat(census: &Census<'_>, traffic: &Traffic, partition: &TopicPartition) -> u64 {
    let (rates, capacity) = (traffic.of(partition), &census.policy.capacity);
    let reads = rates.out_bytes_per_s as f64 / capacity.consumed_bytes_per_s as f64;
    rates.in_bytes_per_s.max((reads * capacity.written_bytes_per_s as f64) as u64)
}

fn cluster_load(census: &Census<'_>, reports: &Reports, traffic: &Traffic, takers: &BTreeSet<BrokerId>) -> ClusterLoad {
    let mut load = ClusterLoad::default();
    for broker in census.image.brokers() {
        let free_bytes = reports.get(&broker.id).and_then(|it| Some(it.free_bytes?.saturating_add(it.uploaded_bytes)));
        let (rack, takes_replicas) = (broker.rack.clone(), takers.contains(&broker.id));
        load.brokers.insert(broker.id, BrokerCapacity { rack, takes_replicas, free_bytes });
    }
    for topic in census.image.topics() {
        for (index, partition) in topic.partitions() {
            let name = TopicPartition::new(topic.name.clone(), index);
            let (size_bytes, write_bytes_per_s) = (traffic.of(&name).size_bytes, heat(census, traffic, &name));
            let removing = partition.is_reassigning().then(|| partition.removing_replicas());
            let placed = PartitionLoad::new(name, &partition.replicas, removing);
            load.partitions.push(PartitionLoad { size_bytes, write_bytes_per_s, ..placed });
        }
    }
    load
}

fn preferred_election(partitions: Vec<TopicPartition>) -> ControllerRequest {
    ElectLeadersRequest::new(ElectionType::Preferred, Some(partitions)).into()
}

/// The request for these moves, if there are any. A move without replicas is called off.
fn reassignments(moves: impl Iterator<Item = (TopicPartition, Option<Vec<BrokerId>>)>) -> Option<ControllerRequest> {
    let partitions: Vec<_> = moves.map(|(partition, replicas)| PartitionReassignment { partition, replicas }).collect();
    let request =
        AlterPartitionReassignmentsRequest { partitions, allow_replication_factor_change: false, is_planned: true };
    (!request.partitions.is_empty()).then(|| request.into())
}
