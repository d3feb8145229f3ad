//! Has the planner rebuild lost replicas, relieve disks or level the load, and explains its moves and its failures.

use std::collections::{BTreeMap, BTreeSet};

use rand_xoshiro::SplitMix64;
use rand_xoshiro::rand_core::{Rng, SeedableRng};
use weir_protocol::ids::TopicPartition;

use super::copying::Copying;
use super::problem::{Problem, TOO_BUSY};
use super::survey::Survey;
use crate::balance::{
    ClusterLoad, Goals, MAX_STEPS, PartitionLoad, Plan, PlannedMove, Reason, Resource, Step, Stuck, plan, plan_relief,
};
use crate::image::PartitionSet;

/// The part of the mean within which levelling ends. A new broker gets about that much less than its share.
const TOLERANCE: f64 = 0.05;

/// The least [`Plan::gain`] for which the load is levelled: that of one broker with a fifth more bytes than the mean. That is far
/// from the tolerance, so noise starts no further plan.
const WORTHWHILE_GAIN: f64 = 0.045;

/// The partitions that one plan may level, besides unusually heavy ones. The planner weighs each of them for every step.
const MAX_CANDIDATES: usize = 4_000;

/// A move with its reason.
#[derive(Debug)]
pub(super) struct Move {
    pub(super) planned: PlannedMove,
    pub(super) reason: String,
}

impl Move {
    pub(super) fn copying(&self, survey: Survey<'_>) -> Copying {
        Copying::of(survey, &self.planned.partition, self.planned.added().next())
    }
}

/// The outcome of a plan.
#[derive(Debug, Default)]
pub(super) struct Proposal {
    pub(super) moves: Vec<Move>,
    /// Whether the plan needs further moves after these.
    pub(super) is_partial: bool,
    pub(super) problems: Vec<Problem>,
}

/// The need for a plan that levels the load.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Need {
    /// It gains too little.
    None,
    /// The imbalance may pass by itself.
    IfLasting,
    /// A broker is nearly empty, or a partition could be in more zones.
    Now,
}

impl Proposal {
    /// Replaces the replicas on lost brokers.
    pub(super) fn rebuild(survey: Survey<'_>) -> Self {
        let lost = survey.watch.down();
        if lost.is_empty() {
            return Self::default();
        }
        let load = survey.load(&PartitionSet::new(), survey.policy.max_disk_percent);
        let mut plan = plan(&load, &Goals { drained: lost, is_levelled: false });
        for step in &mut plan.steps {
            // The order of the replicas may be an operator's.
            if let Reason::Drained { broker, successor } = step.reason {
                step.to = step.from.iter().map(|id| if *id == broker { successor } else { *id }).collect();
            }
        }
        let mut stuck: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for it in &plan.stuck {
            stuck.entry((it.broker, obstacle(survey, it))).or_default().push(&it.partition);
        }
        let problems = stuck.into_iter().map(|((broker, obstacle), partitions)| Problem::NotRebuilt {
            broker,
            first: partitions[0].clone(),
            more: partitions.len() - 1,
            obstacle,
        });
        Self::of(survey, &plan, problems.collect())
    }

    /// Moves replicas off filling disks.
    pub(super) fn relieve(survey: Survey<'_>) -> Self {
        let mut surplus_bytes = survey.surplus_bytes();
        if surplus_bytes.is_empty() {
            return Self::default();
        }
        let load = survey.load(&survey.image.pins(), survey.target_percent());
        let mut unrelieved: BTreeSet<_> = surplus_bytes.keys().copied().collect();
        for partition in &load.partitions {
            for (id, bytes) in surplus_bytes.iter_mut().filter(|(id, _)| survey.is_shedding(**id, partition)) {
                *bytes = bytes.saturating_sub(partition.size_bytes);
                unrelieved.remove(id);
            }
        }
        let plan = plan_relief(&load, &surplus_bytes, &|broker, name| survey.is_on_filling_disk(broker, name));
        unrelieved.retain(|id| !plan.steps.iter().any(|it| it.from.contains(id) && !it.to.contains(id)));
        Self::of(survey, &plan, unrelieved.into_iter().map(Problem::NotRelieved).collect())
    }

    /// Evens out replicas, leaderships, bytes and traffic.
    pub(super) fn level(survey: Survey<'_>, seed: u64) -> (Self, Need) {
        let mut load = survey.load(&survey.image.pins(), survey.target_percent());
        load.tolerance = Some(TOLERANCE);
        limit_candidates(&mut load, seed);
        let plan = plan(&load, &Goals { is_levelled: true, ..Goals::default() });
        let mut brokers = plan.before.iter().zip(&plan.after);
        let fills_broker =
            brokers.any(|(before, after)| after.amount(Resource::Replicas) > 2.0 * before.amount(Resource::Replicas));
        let need = if fills_broker || plan.steps.iter().any(|it| matches!(it.reason, Reason::Crowded { .. })) {
            Need::Now
        } else if plan.gain >= WORTHWHILE_GAIN || plan.steps.len() >= MAX_STEPS {
            Need::IfLasting
        } else {
            Need::None
        };
        let busy = load.partitions.iter().filter(|it| {
            let partition = survey.image.partition_by_name(&it.partition.topic, it.partition.partition);
            partition.is_some_and(|partition| survey.is_too_busy(partition.leader, it.write_bytes_per_s))
        });
        let mut proposal = Self::of(survey, &plan, too_busy(busy.map(|it| it.partition.clone())).into_iter().collect());
        proposal.is_partial |= load.partitions.len() > MAX_CANDIDATES;
        (proposal, need)
    }

    /// Combines the steps of each partition, as long as they add one replica at most. Such a move ends as soon as that replica is
    /// in sync, so its cancellation never drops a member of the ISR.
    fn of(survey: Survey<'_>, plan: &Plan, problems: Vec<Problem>) -> Self {
        let mut proposal = Self { is_partial: plan.steps.len() >= MAX_STEPS, problems, moves: Vec::new() };
        let mut places = BTreeMap::new();
        for step in &plan.steps {
            let Step { partition, from, to, replica_bytes, .. } = step.clone();
            let planned = PlannedMove { partition, from, to, replica_bytes };
            let reason = reason(survey, step);
            let place = *places.entry(&step.partition).or_insert(proposal.moves.len());
            let Some(earlier) = proposal.moves.get_mut(place) else {
                proposal.moves.push(Move { planned, reason });
                continue;
            };
            let planned = PlannedMove { from: earlier.planned.from.clone(), ..planned };
            if earlier.planned.to == step.from && planned.added().count() <= 1 {
                *earlier = Move { planned, reason: format!("{}; then {reason}", earlier.reason) };
            } else {
                proposal.is_partial = true;
            }
        }
        proposal.moves.retain(|it| it.planned.from != it.planned.to);
        let outrun = proposal.moves.extract_if(.., |it| !it.copying(survey).can_catch_up());
        proposal.problems.extend(too_busy(outrun.map(|it| it.planned.partition)));
        proposal
    }
}

/// Leaves a random sample of a large cluster's partitions movable, and each that has a thousandth of its bytes or traffic.
fn limit_candidates(load: &mut ClusterLoad, seed: u64) {
    let weights = |it: &PartitionLoad| [it.size_bytes as f64, it.write_bytes_per_s as f64 + it.read_bytes_per_s as f64];
    let totals = [0, 1].map(|kind| load.partitions.iter().map(|it| weights(it)[kind]).sum::<f64>());
    let count = load.partitions.len() as u64;
    let mut random = SplitMix64::seed_from_u64(seed);
    for partition in &mut load.partitions {
        let is_heavy = weights(partition).into_iter().zip(totals).any(|(weight, total)| weight > total / 1_000.0);
        partition.is_moving |= !is_heavy && random.next_u64() % count >= MAX_CANDIDATES as u64;
    }
}

fn reason(survey: Survey<'_>, step: &Step) -> String {
    match step.reason {
        Reason::Drained { broker, .. } => format!("broker {broker} has been down for balancer.broker.lost.ms"),
        Reason::Filling { broker, .. } if let Some(disk) = survey.filling_disk(broker) => {
            format!("the logs of broker {broker} take {} % of their space on a disk", disk.percent())
        }
        _ => step.reason.to_string(),
    }
}

/// The reason why a lost replica stays, with its remedy.
fn obstacle(survey: Survey<'_>, stuck: &Stuck) -> &'static str {
    let partition = survey.image.partition_by_name(&stuck.partition.topic, stuck.partition.partition);
    if !partition.is_some_and(|it| survey.image.is_active(it.leader)) {
        "there is no leader to copy from; see `weir health`"
    } else if partition.is_some_and(|it| it.is_reassigning()) {
        "a reassignment must end first; see `weir partition moves`"
    } else if stuck.is_moving {
        TOO_BUSY
    } else {
        "every other broker has a replica already, was drained or emptied, or lacks disk space; add a broker"
    }
}

/// The problem of the partitions whose copies would never catch up.
fn too_busy(mut busy: impl Iterator<Item = TopicPartition>) -> Option<Problem> {
    Some(Problem::TooBusy { first: busy.next()?, more: busy.count() })
}
