//! The decisions of serverless mode, in their order: take a sample, set the target, change the fleet, move replicas,
//! call the provisioner.
//!
//! An [`Autoscaler`] lasts as long as its node is the active controller.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use weir_protocol::ids::BrokerId;

use super::census::{Census, LastCensus};
use super::demand::Demand;
use super::disks::{Disks, noted_as_short};
use super::hot_topics::HotTopics;
use super::kept_disks::KeptDisks;
use super::provisioning::Provisioning;
use super::spreading::Spreading;
use super::target::{Bounds, History, Target};
use super::traffic::Traffic;
use super::{BrokerLoad, Decision, Measure, Outcome, Policy, ProvisionerCall, Stage, Status, staffing, status};
use crate::decide::{
    ConfigOperation, ConfigOperationType, ControllerRequest, CreatePartitionsRequest, IncrementalAlterConfigsRequest,
    NoteFleetRequest, ResourceConfigOperations, UnregisterBrokerRequest,
};
use crate::image::{ConfigResource, MetadataImage};
use crate::moves::RATE_CONFIGS;

/// Interval between samples of the load.
pub const SAMPLE_INTERVAL_MS: i64 = 1_000;

/// Decisions that are remembered.
const MAX_DECISIONS: usize = 20;

/// The newest report of each broker that has been heard lately.
pub type Reports = BTreeMap<BrokerId, Arc<BrokerLoad>>;

/// The present time, by two clocks.
#[derive(Clone, Copy, Debug)]
pub struct Now {
    /// Milliseconds on a clock that never goes back; not negative.
    pub monotonic_ms: i64,
    /// Milliseconds since 1970, for the schedule and for explanations.
    pub wall_ms: i64,
}

/// The next actions of the shell.
#[derive(Debug, Default)]
pub struct Steps {
    /// Requests to this node's controller, in order. Each is decided before the next call of [`Autoscaler::next`]. One
    /// that is refused needs no report: the metadata tell.
    pub requests: Vec<ControllerRequest>,
    /// A call of the provisioner. Its outcome goes to [`Autoscaler::on_outcome`].
    pub call: Option<ProvisionerCall>,
    /// A request that changes nothing, and that this node's controller must accept before the call is made; if it does
    /// not, the call has failed. It comes with each removal: a controller that has been replaced, and does not know it
    /// yet, may take a new broker for the retired one that had its id.
    pub permit: Option<NoteFleetRequest>,
    /// New decisions, for the log.
    pub decisions: Vec<Decision>,
}

/// The state of scaling on the active controller.
#[derive(Debug)]
pub struct Autoscaler {
    sample_ms: i64,
    deadline_ms: i64,
    census: LastCensus,
    /// The last demand that was measured while no replica moved.
    undisturbed: Demand,
    history: History,
    traffic: Traffic,
    disks: Disks,
    kept: KeptDisks,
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
            deadline_ms: now_ms,
            census: LastCensus::default(),
            undisturbed: Demand::default(),
            history: History::new(now_ms),
            traffic: Traffic::default(),
            disks: Disks::default(),
            kept: KeptDisks::default(),
            hot_topics: HotTopics::default(),
            spreading: Spreading::new(),
            provisioning: Provisioning::default(),
            decisions: VecDeque::new(),
            status: Status::default(),
        }
    }

    /// The time at which [`Autoscaler::next`] is due. It is also due after a change of the metadata or an outcome.
    pub fn next_deadline_ms(&self) -> i64 {
        self.deadline_ms
    }

    /// The explanation of the last decision.
    pub fn status(&self) -> &Status {
        &self.status
    }

    /// Takes the outcome of the provisioner's call.
    pub fn on_outcome(&mut self, now_ms: i64, policy: &Policy, outcome: Outcome) {
        self.provisioning.on_outcome(now_ms, policy.first_id, outcome);
    }

    /// Decides on the next steps.
    pub fn next(&mut self, now: Now, policy: &Policy, image: &MetadataImage, mut reports: Reports) -> Steps {
        let Now { monotonic_ms: now_ms, wall_ms } = now;
        reports.retain(|id, _| image.is_active(*id));
        let census = self.census.renew(now_ms, image, policy);
        let mut steps = Steps::default();
        if now_ms >= self.sample_ms {
            self.take_sample(&census, &reports);
            self.grow_topics(&census, &reports, wall_ms, &mut steps);
        }
        let bounds = self.bounds(&census, &reports);
        let target = self.history.target(now, policy, &bounds);
        self.kept.renew(image, &census.fleet, &reports, wall_ms);
        let after = staffing::next_fleet(&census, target.brokers, &self.provisioning, &self.spreading, &self.kept);
        self.provisioning.follow(&census, &after);
        self.provisioning
            .note_whole(now_ms, weakness(&census, &reports).is_none() && census.replicas.moving.is_empty());
        let starting_zones = staffing::starting_zones(&census, &after);
        let note =
            NoteFleetRequest { before: census.fleet.clone(), after, short_of_disk: self.disks.short(), starting_zones };
        if note.after != note.before
            || note.short_of_disk != noted_as_short(image)
            || note.starting_zones != census.starting_zones
        {
            let changes = staffing::changes(&census, &note.after, &target).into_iter();
            steps.decisions.extend(changes.map(|(change, reason)| Decision { time_ms: wall_ms, change, reason }));
            steps.requests.push(note.into());
        } else {
            self.carry_out(&census, &reports, note, &mut steps);
        }
        self.decisions.extend(steps.decisions.iter().cloned());
        self.decisions.drain(..self.decisions.len().saturating_sub(MAX_DECISIONS));
        self.deadline_ms = self.sample_ms.min(self.provisioning.next_deadline_ms(now_ms).unwrap_or(i64::MAX));
        self.status = self.explain(&census, &reports, wall_ms, target, &bounds);
        steps
    }

    fn take_sample(&mut self, census: &Census<'_>, reports: &Reports) {
        let (now_ms, capacity) = (census.now_ms, &census.policy.capacity);
        self.sample_ms = (self.sample_ms + SAMPLE_INTERVAL_MS).max(now_ms + SAMPLE_INTERVAL_MS / 2);
        let demand = |is_moving| Demand::of(reports.values().map(|load| &**load), capacity, is_moving);
        if census.replicas.moving.is_empty() {
            self.undisturbed = demand(false);
            self.history.on_sample(now_ms, self.undisturbed);
        } else {
            // Requests and processor time cannot grow the cluster now, but they still keep the brokers that they need.
            let (bytes, all) = (demand(true), demand(false));
            let brokers = all.brokers.min(self.undisturbed.brokers);
            self.history.on_sample(now_ms, if brokers > bytes.brokers { Demand { brokers, ..all } } else { bytes });
        }
        self.traffic.on_sample(census.image, reports);
        self.disks.on_sample(census, reports);
    }

    fn grow_topics(&mut self, census: &Census<'_>, reports: &Reports, time_ms: i64, steps: &mut Steps) {
        for topic in self.hot_topics.on_sample(census, reports) {
            let change = format!("topic {} grows to {} partitions", topic.name, topic.count);
            steps.decisions.push(Decision { time_ms, change, reason: "its partitions are near their limit".into() });
            steps.requests.push(CreatePartitionsRequest { topics: vec![topic], validate_only: false }.into());
        }
    }

    /// Makes brokers and replicas follow the fleet, as the metadata have `noted` it.
    fn carry_out(&mut self, census: &Census<'_>, reports: &Reports, noted: NoteFleetRequest, steps: &mut Steps) {
        let gone = census.fleet.in_stage(Stage::Retired).filter(|id| self.provisioning.is_gone(census, *id));
        for broker in gone.filter(|id| census.image.broker(*id).is_some()) {
            steps.requests.extend(undo_drain(census.image, broker));
            steps.requests.push(UnregisterBrokerRequest { broker }.into());
        }
        steps.requests.extend(self.spreading.next(census, reports, &self.traffic));
        steps.call = self.provisioning.next_call(census, &self.kept);
        steps.permit = matches!(steps.call, Some(ProvisionerCall::Remove(_))).then_some(noted);
    }

    fn bounds(&self, census: &Census<'_>, reports: &Reports) -> Bounds {
        let (policy, replicas) = (census.policy, census.replicas.total());
        let for_replicas = policy.brokers_for(replicas as f64 / policy.capacity.replicas as f64);
        let useful = match self.history.measure() {
            Measure::Writes | Measure::Reads => self.traffic.busy_replicas(census.image),
            Measure::Requests | Measure::Cpu => replicas,
        };
        let wanted = reports.values().map(|load| load.wanted_replicas).max().unwrap_or(0);
        let (present, awaited) = (census.staff().count(), census.awaited());
        let for_topic = if wanted > present + awaited { wanted - awaited } else { wanted.min(present) };
        Bounds {
            present,
            awaited,
            safe: staffing::fewest_safe(census),
            roomy: Target::new(for_replicas, format!("{replicas} replicas need {for_replicas}"))
                .at_least(self.disks.fewest_brokers(policy))
                .at_least(Target::new(for_topic, format!("a new topic requests {wanted} replicas")))
                .at_least(staffing::fewest_to_restore(census)),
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
        problems.extend(staffing::problems(census, target.brokers, &self.spreading));
        problems.extend(self.disks.problems(reports));
        problems.extend(self.kept.problems(&census.fleet));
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

/// The request that removes the cordon and the throttle of a drained broker. They would otherwise hold for the next broker
/// with that id.
fn undo_drain(image: &MetadataImage, broker: BrokerId) -> Option<ControllerRequest> {
    let resource = ConfigResource::broker(broker);
    let set = image.configs(&resource)?;
    let keys = RATE_CONFIGS.into_iter().chain(["cordoned.log.dirs"]).filter(|key| set.get(*key).is_some());
    let delete = |key: &str| ConfigOperation { key: key.into(), operation: ConfigOperationType::Delete, value: None };
    let operations: Vec<_> = keys.map(delete).collect();
    if operations.is_empty() {
        return None;
    }
    let resources = vec![ResourceConfigOperations { resource, operations }];
    Some(IncrementalAlterConfigsRequest { resources, validate_only: false }.into())
}

/// The reason why no broker may begin to leave now, if there is one.
fn hold(census: &Census<'_>, reports: &Reports) -> Option<String> {
    let filling = reports.iter().find(|(_, load)| load.full_in_s.is_some());
    weakness(census, reports).or_else(|| filling.map(|(id, _)| format!("the disk of broker {id} is running full")))
}

/// The reason why the cluster could not do without some broker, if there is one. An added broker without replicas, such as
/// one that never started, is none.
fn weakness(census: &Census<'_>, reports: &Reports) -> Option<String> {
    let mut counted_on = census.staff().filter(|id| census.replicas.on(*id) > 0 || census.fleet.stage(*id).is_none());
    if let Some(id) = counted_on.find(|id| !reports.contains_key(id)) {
        return Some(format!("broker {id} reports no load: it is unreachable, or does not run with --mode serverless"));
    }
    if let Some(partition) = &census.replicas.ailing {
        return Some(format!("{partition} lacks a replica in sync"));
    }
    let lagging = reports.iter().find(|(_, load)| load.lagging_partitions > 0);
    lagging.map(|(id, _)| format!("followers of broker {id} lag"))
}
