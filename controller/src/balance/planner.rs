//! Makes a plan: empties drained brokers, spreads crowded partitions over zones, then levels uneven brokers, the best
//! step first.

pub(super) mod relief;
pub(super) mod replication;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::busy_topics::BusyTopics;
use super::load::{ClusterLoad, PartitionLoad};
use super::plan::{BrokerSummary, Plan, Reason, Step, Stuck};
use super::resource::{Load, Resource};
use super::totals::{HotSpot, TOLERANCE, Totals};

/// Number of steps at which a plan stops levelling a cluster; the next plan does the rest.
pub const MAX_STEPS: usize = 1_000;

/// Least gain that makes a step worthwhile.
const MIN_GAIN: f64 = 1e-6;

/// Gain that justifies copying as many bytes as a broker holds on average.
const COPY_COST: f64 = 0.05;

/// Goals of a plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Goals {
    /// Brokers to empty.
    pub drained: BTreeSet<BrokerId>,
    /// Whether to level the load of the other brokers.
    pub is_levelled: bool,
}

/// Makes a plan that reaches the goals.
pub fn plan(load: &ClusterLoad, goals: &Goals) -> Plan {
    let mut planner = Planner::new(load, goals);
    let before = planner.summary();
    planner.drain();
    let mut gain = 0.0;
    if goals.is_levelled {
        // Draining may have given a leadership to a broker that takes no replicas, whose load no longer counts.
        // Measuring again gives the means that the next plan will find.
        (planner.totals, planner.busy) = measure(load, goals, &planner.replicas);
        let strain = planner.totals.whole_strain();
        planner.spread();
        // Leaderships first, as they cost nothing. Steps of one kind may make room for the other; the loop ends because
        // every step reduces the excesses.
        let mut made = usize::MAX;
        while made != planner.steps.len() {
            made = planner.steps.len();
            planner.level_leaders();
            planner.level_replicas();
        }
        gain = strain - planner.totals.whole_strain();
    }
    Plan { before, after: planner.summary(), steps: planner.steps, stuck: planner.stuck, gain }
}

struct Planner<'a> {
    load: &'a ClusterLoad,
    goals: &'a Goals,
    totals: Totals,
    busy: BusyTopics,
    /// Replicas of each partition after the steps so far, in the order of the load.
    replicas: Vec<Vec<BrokerId>>,
    /// Bytes that may still be copied to each broker whose free space is known.
    room: BTreeMap<BrokerId, u64>,
    steps: Vec<Step>,
    stuck: Vec<Stuck>,
}

/// A possible step.
struct Candidate {
    partition: usize,
    to: Vec<BrokerId>,
    gain: f64,
    reason: Reason,
}

impl<'a> Planner<'a> {
    fn new(load: &'a ClusterLoad, goals: &'a Goals) -> Self {
        let replicas: Vec<_> = load.partitions.iter().map(|it| it.replicas.clone()).collect();
        let (totals, busy) = measure(load, goals, &replicas);
        // A tenth of the free space is kept for records that arrive while replicas are copied.
        let room = load.brokers.iter().filter_map(|(id, broker)| Some((*id, broker.free_bytes? / 10 * 9)));
        let room = room.into_map();
        Self { load, goals, totals, busy, replicas, room, steps: Vec::new(), stuck: Vec::new() }
    }

    /// Empties the drained brokers, the largest partitions first, as they are the hardest to place.
    fn drain(&mut self) {
        let mut order: Vec<usize> = (0..self.replicas.len()).collect();
        order.sort_by_key(|index| std::cmp::Reverse(self.partition(*index).size_bytes));
        for index in order {
            let is_moving = self.partition(index).is_moving;
            for broker in self.replicas[index].clone() {
                if self.goals.drained.contains(&broker) && (is_moving || !self.drain_one(index, broker)) {
                    let partition = self.partition(index).partition.clone();
                    self.stuck.push(Stuck { partition, broker, is_moving });
                }
            }
        }
    }

    /// Moves one replica off a drained broker. Returns false if no other broker can take it.
    fn drain_one(&mut self, index: usize, broker: BrokerId) -> bool {
        let partition = self.partition(index);
        let stay: Vec<BrokerId> = self.replicas[index].iter().copied().filter(|id| *id != broker).collect();
        let with = |id: BrokerId| stay.iter().copied().chain([id]).collect::<Vec<_>>();
        let [replica, leader] = [replica_load(partition, false), leader_load(partition)];
        let cost = |id: BrokerId| self.cost(index, id, &replica);
        let candidates = self.totals.brokers().filter(|id| !stay.contains(id) && self.has_room(*id, partition));
        let best = candidates.min_by(|a, b| {
            let crowding = |id: BrokerId| self.crowding(&with(id));
            // Brokers within the tolerance all cost nothing. They take turns, so that they copy in parallel.
            let bytes = |id: BrokerId| self.totals.amount(id, Resource::DiskBytes);
            crowding(*a).cmp(&crowding(*b)).then(cost(*a).total_cmp(&cost(*b))).then(bytes(*a).total_cmp(&bytes(*b)))
        });
        let Some(successor) = best else { return false };
        let mut to = with(successor);
        if self.replicas[index].first() == Some(&broker) {
            // The remaining replicas already have the data: the one whose broker has most to spare leads.
            let cost = |id: BrokerId| self.cost(index, id, &leader);
            let in_sync = stay.iter().enumerate().filter(|(_, id)| self.totals.takes(**id));
            if let Some((place, _)) = in_sync.min_by(|a, b| cost(*a.1).total_cmp(&cost(*b.1))) {
                to[..=place].rotate_right(1);
            }
        }
        self.make(index, to, Reason::Drained { broker, successor });
        true
    }

    /// Spreads partitions over more zones where possible.
    fn spread(&mut self) {
        for index in 0..self.replicas.len() {
            while self.steps.len() < MAX_STEPS
                && let Some(step) = self.spreading(index)
            {
                self.make(index, step.to, step.reason);
            }
        }
    }

    /// The step that reduces a partition's crowding most.
    fn spreading(&self, index: usize) -> Option<Candidate> {
        let partition = self.partition(index);
        if partition.is_moving {
            return None;
        }
        let replicas = &self.replicas[index];
        let crowding = self.crowding(replicas);
        let mut best: Option<(usize, Candidate)> = None;
        for (place, from) in replicas.iter().enumerate().filter(|(_, id)| self.totals.takes(**id)) {
            for to in self.totals.brokers().filter(|id| !replicas.contains(id) && self.has_room(*id, partition)) {
                let after = replaced(replicas, place, to);
                let crowded = self.crowding(&after);
                if crowded >= crowding {
                    continue;
                }
                let gain = self.gain(index, *from, to, &replica_load(partition, place == 0));
                let is_better = |(best, candidate): &(usize, Candidate)| {
                    crowded < *best || (crowded == *best && gain > candidate.gain)
                };
                if best.as_ref().is_none_or(is_better) {
                    let reason = Reason::Crowded { zone: self.zone(*from), other: self.zone(to) };
                    best = Some((crowded, Candidate { partition: index, to: after, gain, reason }));
                }
            }
        }
        best.map(|(_, candidate)| candidate)
    }

    fn level_leaders(&mut self) {
        self.level(Resource::is_of_leaders, Self::other_leaders);
    }

    fn level_replicas(&mut self) {
        self.level(|_| true, Self::other_replicas);
    }

    /// Makes the best step for the worst hot spot that has one, until none has one.
    fn level(
        &mut self,
        is_meant: impl Fn(Resource) -> bool,
        candidates: impl Fn(&Self, HotSpot, &mut dyn FnMut(Candidate)),
    ) {
        while self.steps.len() < MAX_STEPS {
            let spots = self.totals.hot_spots().into_iter().chain(self.busy.hot_spots());
            let spots = spots.filter(|spot| is_meant(spot.resource));
            let step = spots.map(|spot| self.best(spot, &candidates)).find_map(|step| step);
            let Some(step) = step else { return };
            self.make(step.partition, step.to, step.reason);
        }
    }

    fn best(
        &self,
        spot: HotSpot,
        candidates: &impl Fn(&Self, HotSpot, &mut dyn FnMut(Candidate)),
    ) -> Option<Candidate> {
        let mut best: Option<Candidate> = None;
        candidates(self, spot, &mut |candidate| {
            if candidate.gain > best.as_ref().map_or(MIN_GAIN, |best| best.gain) {
                best = Some(candidate);
            }
        });
        best
    }

    /// Considers other preferred leaders for the partitions that the spot's broker leads, or could lead.
    fn other_leaders(&self, spot: HotSpot, consider: &mut dyn FnMut(Candidate)) {
        for (index, replicas) in self.replicas.iter().enumerate() {
            let partition = self.partition(index);
            let leader = replicas.first().filter(|leader| !partition.is_moving && self.totals.takes(**leader));
            let Some(&leader) = leader else { continue };
            if !self.is_of(index, spot) || (spot.excess > 0.0) != (leader == spot.broker) {
                continue;
            }
            for (place, &other) in replicas.iter().enumerate().skip(1) {
                if !self.totals.takes(other) || (spot.excess < 0.0 && other != spot.broker) {
                    continue;
                }
                let gain = self.gain(index, leader, other, &leader_load(partition));
                let mut to = replicas.clone();
                to.swap(0, place);
                consider(Candidate { partition: index, to, gain, reason: self.uneven(spot, leader, other) });
            }
        }
    }

    /// Considers other brokers for the replicas that the spot's broker has, or could have.
    fn other_replicas(&self, spot: HotSpot, consider: &mut dyn FnMut(Candidate)) {
        let mean_bytes = self.totals.mean(Resource::DiskBytes).max(1.0);
        for (index, replicas) in self.replicas.iter().enumerate() {
            let partition = self.partition(index);
            if partition.is_moving || !self.is_of(index, spot) || (spot.excess > 0.0) != replicas.contains(&spot.broker)
            {
                continue;
            }
            let crowding = self.crowding(replicas);
            let cost = COPY_COST * partition.size_bytes as f64 / mean_bytes;
            for (place, &from) in replicas.iter().enumerate().filter(|(_, id)| self.totals.takes(**id)) {
                if spot.excess > 0.0 && from != spot.broker {
                    continue;
                }
                let load = replica_load(partition, place == 0);
                for to in self.totals.brokers() {
                    if replicas.contains(&to) || (spot.excess < 0.0 && to != spot.broker) {
                        continue;
                    }
                    let gain = self.gain(index, from, to, &load) - cost;
                    if gain <= MIN_GAIN || !self.has_room(to, partition) {
                        continue;
                    }
                    let after = replaced(replicas, place, to);
                    if self.crowding(&after) <= crowding {
                        let reason = self.uneven(spot, from, to);
                        consider(Candidate { partition: index, to: after, gain, reason });
                    }
                }
            }
        }
    }

    fn uneven(&self, spot: HotSpot, most: BrokerId, least: BrokerId) -> Reason {
        let topic = spot.topic.map(|place| self.busy.get(place));
        let (resource, totals) = (spot.resource, topic.map_or(&self.totals, |(_, totals)| totals));
        let with_amount = |broker| (broker, totals.amount(broker, resource));
        let (most, least, mean) = (with_amount(most), with_amount(least), totals.mean(resource));
        Reason::Uneven { resource, most, least, mean, topic: topic.map(|(name, _)| name.clone()) }
    }

    /// Whether a partition can relieve the spot.
    fn is_of(&self, index: usize, spot: HotSpot) -> bool {
        spot.topic.is_none_or(|place| self.busy.is_of(index, place))
    }

    /// Decrease of the strain on all brokers if `load` of a partition moves; negative if the strain grows.
    fn gain(&self, index: usize, from: BrokerId, to: BrokerId, load: &Load) -> f64 {
        self.totals.gain(from, to, load) + self.busy.gain(index, from, to, load)
    }

    /// Strain that `load` of a partition adds to a broker.
    fn cost(&self, index: usize, broker: BrokerId, load: &Load) -> f64 {
        let strain = |sign| self.totals.strain(broker, load, sign) + self.busy.strain(index, broker, load, sign);
        strain(1.0) - strain(0.0)
    }

    /// Adds a step to the plan and updates the loads.
    fn make(&mut self, index: usize, to: Vec<BrokerId>, reason: Reason) {
        let partition = self.partition(index);
        let from = std::mem::replace(&mut self.replicas[index], to.clone());
        for (replicas, sign) in [(&from, -1.0), (&to, 1.0)] {
            for (load, id) in loads(partition, replicas) {
                self.totals.add(id, &load, sign);
                self.busy.add(index, id, &load, sign);
            }
        }
        for added in to.iter().filter(|id| !from.contains(id)) {
            if let Some(room) = self.room.get_mut(added) {
                *room = room.saturating_sub(partition.size_bytes);
            }
        }
        let (replica_bytes, partition) = (partition.size_bytes, partition.partition.clone());
        self.steps.push(Step { partition, from, to, replica_bytes, reason });
    }

    fn partition(&self, index: usize) -> &'a PartitionLoad {
        &self.load.partitions[index]
    }

    fn has_room(&self, broker: BrokerId, partition: &PartitionLoad) -> bool {
        self.room.get(&broker).is_none_or(|room| *room >= partition.size_bytes.max(1))
    }

    fn zone(&self, broker: BrokerId) -> Option<Arc<str>> {
        self.load.brokers.get(&broker).and_then(|broker| broker.rack.clone())
    }

    /// Measures how crowded replicas are in their zones: the sum of the squares of their number in each zone, least for
    /// an even spread.
    fn crowding(&self, replicas: &[BrokerId]) -> usize {
        let rack = |id: &BrokerId| self.load.brokers.get(id).and_then(|broker| broker.rack.as_deref());
        let with = |zone: Option<&str>| replicas.iter().filter(|id| rack(id) == zone).count();
        replicas.iter().map(|id| with(rack(id))).sum()
    }

    fn summary(&self) -> Vec<BrokerSummary> {
        let mut totals = self.load.brokers.keys().map(|id| (*id, Load::default())).into_map();
        for (partition, replicas) in self.load.partitions.iter().zip(&self.replicas) {
            for (load, id) in loads(partition, replicas) {
                let total = totals.entry(id).or_default();
                total.iter_mut().zip(load).for_each(|(total, amount)| *total += amount);
            }
        }
        let with_names = |load: Load| Resource::ALL.into_iter().zip(load).collect();
        totals.into_iter().map(|(broker, load)| BrokerSummary { broker, amounts: with_names(load) }).collect()
    }
}

/// Measures the load of each broker, in total and of each busy topic, if partitions have these replicas.
fn measure(load: &ClusterLoad, goals: &Goals, replicas: &[Vec<BrokerId>]) -> (Totals, BusyTopics) {
    let takes =
        |id: &BrokerId| !goals.drained.contains(id) && load.brokers.get(id).is_some_and(|broker| broker.takes_replicas);
    let is_spread = |id: &BrokerId| takes(id) || goals.drained.contains(id);
    let mut total = Load::default();
    for (partition, replicas) in load.partitions.iter().zip(replicas) {
        for (replica, id) in loads(partition, replicas) {
            if is_spread(&id) {
                total.iter_mut().zip(replica).for_each(|(total, amount)| *total += amount);
            }
        }
    }
    let mut totals =
        Totals::new(load.brokers.keys().copied().filter(takes), &total, load.tolerance.unwrap_or(TOLERANCE));
    let mut busy = BusyTopics::of(&load.partitions, replicas, is_spread, &totals);
    for (index, (partition, replicas)) in load.partitions.iter().zip(replicas).enumerate() {
        for (replica, id) in loads(partition, replicas) {
            totals.add(id, &replica, 1.0);
            busy.add(index, id, &replica, 1.0);
        }
    }
    (totals, busy)
}

/// Load of a replica on its broker.
fn replica_load(partition: &PartitionLoad, leads: bool) -> Load {
    let (size, rate) = (partition.size_bytes as f64, partition.write_bytes_per_s as f64);
    let [leaders, leader_rate] = if leads { [1.0, rate + partition.read_bytes_per_s as f64] } else { [0.0, 0.0] };
    [1.0, size, rate, leaders, leader_rate]
}

/// Load that leading adds to that of the replica.
fn leader_load(partition: &PartitionLoad) -> Load {
    [0.0, 0.0, 0.0, 1.0, partition.write_bytes_per_s as f64 + partition.read_bytes_per_s as f64]
}

/// Load of each replica, with its broker.
fn loads(partition: &PartitionLoad, replicas: &[BrokerId]) -> impl Iterator<Item = (Load, BrokerId)> {
    replicas.iter().enumerate().map(|(place, id)| (replica_load(partition, place == 0), *id))
}

fn replaced(replicas: &[BrokerId], place: usize, by: BrokerId) -> Vec<BrokerId> {
    let mut replaced = replicas.to_vec();
    replaced[place] = by;
    replaced
}
