//! The decisions of serverless mode, in their order: take a sample, set the target, change the fleet, move replicas,
//! call the provisioner.
//!
//! An [`Autoscaler`] lasts as long as its node is the active controller.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use weir_protocol::ids::{BrokerId, Offset};

use super::census::{Absences, Census, Replicas};
use super::demand::Demand;
use super::disks::{Disks, noted_as_short};
use super::hot_topics::HotTopics;
use super::provisioning::Provisioning;
use super::spreading::Spreading;
use super::target::{Bounds, History, Target};
use super::traffic::Traffic;
use super::{BrokerLoad, Decision, Fleet, Measure, Outcome, Policy, ProvisionerCall, Stage, Status, staffing, status};
use crate::decide::{ControllerRequest, CreatePartitionsRequest, NoteFleetRequest, UnregisterBrokerRequest};
use crate::image::MetadataImage;

/// Interval between samples of the load.
pub const SAMPLE_INTERVAL_MS: i64 = 1_000;

/// Decisions that are remembered.
const MAX_DECISIONS: usize = 20;

/// The newest report of each broker that has been heard lately.
pub type Reports = BTreeMap<BrokerId, Arc<BrokerLoad>>;

/// What the shell does next.
#[derive(Debug, Default)]
pub struct Steps {
    /// Requests to this node's controller, in order. Each is decided before the next call of [`Autoscaler::next`]. One
    /// that is refused needs no report: the metadata tell.
    pub requests: Vec<ControllerRequest>,
    /// A call of the provisioner. Its outcome goes to [`Autoscaler::on_outcome`].
    pub call: Option<ProvisionerCall>,
    /// New decisions, for the log.
    pub decisions: Vec<Decision>,
}

/// The state of scaling on the active controller.
#[derive(Debug)]
pub struct Autoscaler {
    sample_ms: i64,
    /// The replicas as of this offset of the metadata.
    replicas: (Option<Offset>, Replicas),
    absences: Absences,
    history: History,
    traffic: Traffic,
    disks: Disks,
    hot_topics: HotTopics,
    spreading: Spreading,
    provisioning: Provisioning,
    decisions: VecDeque<Decision>,
    status: Status,
}

impl Autoscaler {
    /// Begins without a history. All times but `wall_ms` are of one clock that never goes back, and not negative.
    pub fn new(now_ms: i64) -> Self {
        Self {
            sample_ms: now_ms,
            replicas: Default::default(),
            absences: Absences::default(),
            history: History::new(now_ms),
            traffic: Traffic::default(),
            disks: Disks::default(),
            hot_topics: HotTopics::default(),
            spreading: Spreading::new(),
            provisioning: Provisioning::default(),
            decisions: VecDeque::new(),
            status: Status::default(),
        }
    }

    /// The time of the next sample. [`Autoscaler::next`] is due then, and after a change of the metadata or an outcome.
    pub fn next_deadline_ms(&self) -> i64 {
        self.sample_ms
    }

    /// The explanation of the last decision.
    pub fn status(&self) -> &Status {
        &self.status
    }

    /// Takes the outcome of the provisioner's call.
    pub fn on_outcome(&mut self, now_ms: i64, policy: &Policy, outcome: Outcome) {
        self.provisioning.on_outcome(now_ms, policy.first_id, outcome);
    }

    /// Decides on the next steps. `wall_ms` is the time since 1970.
    pub fn next(
        &mut self,
        (now_ms, wall_ms): (i64, i64),
        policy: &Policy,
        image: &MetadataImage,
        mut reports: Reports,
    ) -> Steps {
        reports.retain(|id, _| image.is_active(*id));
        let (fleet, applied) = (Fleet::of(image), image.applied().map(|applied| applied.offset));
        if applied.is_none() || applied != self.replicas.0 {
            self.replicas = (applied, Replicas::of(image));
        }
        self.absences.update(now_ms, image, &fleet);
        let census = Census { now_ms, image, policy, fleet, replicas: &self.replicas.1, absences: &self.absences };
        let mut steps = Steps::default();
        let mut changes = Vec::new();

        if now_ms >= self.sample_ms {
            self.sample_ms = (self.sample_ms + SAMPLE_INTERVAL_MS).max(now_ms + SAMPLE_INTERVAL_MS / 2);
            let (loads, is_moving) = (reports.values().map(|load| &**load), !census.replicas.moving.is_empty());
            self.history.on_sample(now_ms, Demand::of(loads, &policy.capacity, is_moving));
            self.traffic.on_sample(image, &reports);
            self.disks.on_sample(&census, &reports);
            for topic in self.hot_topics.on_sample(&census, &self.traffic) {
                let change = format!("topic {} grows to {} partitions", topic.name, topic.count);
                changes.push((change, "its partitions are near their limit".to_owned()));
                steps.requests.push(CreatePartitionsRequest { topics: vec![topic], validate_only: false }.into());
            }
        }

        let bounds = self.bounds(&census, &reports);
        let target = self.history.target((now_ms, wall_ms), policy, &bounds);
        let listing = self.provisioning.listing();
        let (after, short_of_disk) = (staffing::next_fleet(&census, target.brokers, listing), self.disks.short());
        if after != census.fleet || short_of_disk != noted_as_short(image) {
            changes.extend(changes_of_fleet(&census, &after, &target, bounds.present));
            steps.requests.push(NoteFleetRequest { before: census.fleet.clone(), after, short_of_disk }.into());
        } else {
            let gone = census.fleet.in_stage(Stage::Retired).filter(|id| staffing::is_gone(&census, *id, listing));
            steps.requests.extend(gone.map(|broker| UnregisterBrokerRequest { broker }.into()));
            steps.requests.extend(self.spreading.next(&census, &reports, &self.traffic));
            steps.call = self.provisioning.next_call(&census);
        }

        steps.decisions.extend(changes.into_iter().map(|(change, reason)| Decision {
            time_ms: wall_ms,
            change,
            reason,
        }));
        self.decisions.extend(steps.decisions.iter().cloned());
        self.decisions.drain(..self.decisions.len().saturating_sub(MAX_DECISIONS));
        self.status = self.explain(&census, &reports, wall_ms, target, &bounds);
        steps
    }

    fn bounds(&self, census: &Census<'_>, reports: &Reports) -> Bounds {
        let (policy, replicas) = (census.policy, census.replicas.total());
        let for_replicas = policy.brokers_for(replicas as f64 / policy.capacity.replicas as f64);
        let useful = match self.history.measure() {
            Measure::Writes | Measure::Reads => self.traffic.busy_replicas(census.image),
            Measure::Requests | Measure::Cpu => replicas,
        };
        Bounds {
            present: census.staff().count(),
            safe: staffing::fewest_safe(census),
            roomy: Target::new(for_replicas, format!("{replicas} replicas need {for_replicas}"))
                .at_least(self.disks.fewest_brokers(policy)),
            useful: useful.max(1),
            hold: hold(census, reports),
        }
    }

    fn explain(&self, census: &Census<'_>, reports: &Reports, wall_ms: i64, target: Target, bounds: &Bounds) -> Status {
        let policy = census.policy;
        let floor = policy.floor.max(policy.schedule.floor_at(wall_ms));
        let fewest = floor.min(policy.ceiling).max(bounds.safe.brokers);
        let mut problems = self.provisioning.problems(census);
        problems.extend(self.spreading.problems(census));
        problems.extend(self.disks.problems(reports));
        if floor > policy.ceiling {
            problems.push(format!("the floor of {floor} is above the ceiling: raise serverless.brokers.max"));
        }
        Status {
            outlook: status::outlook(census, &self.history, target.brokers, fewest),
            target: target.brokers,
            reason: target.reason,
            floor,
            ceiling: policy.ceiling,
            load: status::load(census, reports),
            brokers: status::brokers(census, reports),
            moving_partitions: census.replicas.moving.len(),
            copied_replicas: self.spreading.copies(),
            problems,
            decisions: self.decisions.iter().cloned().collect(),
        }
    }
}

/// The reason why no broker may begin to leave now, if there is one. An added broker without replicas, such as one that
/// never started, holds nothing up.
fn hold(census: &Census<'_>, reports: &Reports) -> Option<String> {
    let carrying = || census.staff().filter(|id| census.replicas.on(*id) > 0);
    if let Some(id) = carrying().find(|id| !reports.contains_key(id)) {
        return Some(format!("broker {id} reports no load: it is away, or does not run with --mode serverless"));
    }
    if let Some(partition) = &census.replicas.ailing {
        return Some(format!("{partition} lacks a replica in sync"));
    }
    if let Some((id, _)) = reports.iter().find(|(_, load)| load.lagging_partitions > 0) {
        return Some(format!("followers of broker {id} lag"));
    }
    let filling = reports.iter().find(|(_, load)| load.full_in_s.is_some());
    filling.map(|(id, _)| format!("the disk of broker {id} is running full"))
}

/// The decisions in a change of the fleet, each with its reason.
fn changes_of_fleet(census: &Census<'_>, after: &Fleet, target: &Target, present: usize) -> Vec<(String, String)> {
    let mut changes = Vec::new();
    if target.brokers != present {
        changes.push((format!("{present} -> {} brokers", target.brokers), target.reason.clone()));
    }
    for id in after.in_stage(Stage::Leaving) {
        let reason = match census.fleet.stage(id) {
            None => "the provisioner has it, and the cluster did not ask for it".to_owned(),
            Some(Stage::Serving) if census.is_lost(id) => {
                format!("it has not been in service for {} s", census.policy.lost_after_ms / 1000)
            }
            Some(_) => continue,
        };
        changes.push((format!("broker {id} leaves"), reason));
    }
    changes
}
