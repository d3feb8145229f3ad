//! One round a second: take a sample, make a plan if one is due, and start or cancel moves.

use std::collections::{BTreeMap, VecDeque};

use weir_private::balancer::{Decision, Status};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::Policy;
use super::agenda::Agenda;
use super::averages::Averages;
use super::copying::Copying;
use super::problem::Problem;
use super::proposal::Move;
use super::survey::Survey;
use super::watch::Watch;
use crate::autoscale::{Now, Reports, SAMPLE_INTERVAL_MS};
use crate::decide::{ControllerRequest, ControllerResponse, ElectLeadersRequest, ElectionType, RebalanceRequest};
use crate::image::MetadataImage;

/// Moves under way, including those without a leader to copy from.
const MAX_MOVES: usize = 256;
/// Decisions that are remembered.
const MAX_DECISIONS: usize = 100;
/// Intervals after which the operator is told that a move or a pause has not ended.
const SLOW_INTERVALS: i64 = 60;
/// Intervals in a window of the averages.
const AVERAGED_INTERVALS: i64 = 2;

/// The state of balancing. It lasts as long as its node is the active controller.
#[derive(Debug, Default)]
pub struct Balancer {
    averages: Averages,
    watch: Watch,
    agenda: Agenda,
    /// The decisions of the last request, until it is answered.
    requested: BTreeMap<TopicPartition, Decision>,
    decisions: VecDeque<Decision>,
    /// The time at which this controller first saw each move under way.
    seen_ms: BTreeMap<TopicPartition, i64>,
    /// The start of the present pause.
    paused_since_ms: Option<i64>,
    /// The problems of a move and of a pause that take long.
    delays: Vec<Problem>,
}

impl Balancer {
    /// Returns the requests of a round, in order. Their responses go to [`Balancer::on_response`] before the next round.
    pub fn next(
        &mut self,
        now: Now,
        policy: &Policy,
        image: &MetadataImage,
        mut reports: Reports,
    ) -> Vec<ControllerRequest> {
        reports.retain(|id, _| image.is_active(*id));
        self.averages.on_sample(image, &reports, AVERAGED_INTERVALS * policy.interval_ms / SAMPLE_INTERVAL_MS);
        let has_other_brokers = self.watch.renew(now.monotonic_ms, image);
        let survey = Survey { policy, image, reports: &reports, averages: &self.averages, watch: &self.watch };
        self.requested.clear();
        let mut decide = |partition: &TopicPartition, change: String, reason: String| {
            self.requested.insert(partition.clone(), Decision { time_ms: now.wall_ms, change, reason });
        };

        let mut request = RebalanceRequest::default();
        let mut elections = Vec::new();
        let mut copying = Vec::new();
        let seen_ms = std::mem::take(&mut self.seen_ms);
        let own = image.balancer_moves();
        for &(topic, index) in &own {
            let name = image.topic(topic).map(|topic| TopicPartition::new(topic.name.clone(), index));
            match name.zip(image.partition(topic, index)) {
                Some((name, partition)) if partition.is_reassigning() => {
                    self.seen_ms.insert(name.clone(), seen_ms.get(&name).copied().unwrap_or(now.monotonic_ms));
                    let claim = Copying::of(survey, &name, partition.adding_replicas().first().copied());
                    if let Some(reason) = claim.hopeless(now.monotonic_ms, survey, partition) {
                        decide(&name, format!("the move of {name} is cancelled"), reason);
                        request.cancelled.push(name);
                    } else if image.is_active(partition.leader) {
                        copying.push(claim);
                    }
                }
                ended => {
                    request.ended.push((topic, index));
                    elections.extend(ended.filter(|(_, it)| it.leader != it.preferred_leader()).map(|(name, _)| name));
                }
            }
        }

        if has_other_brokers {
            self.agenda.restart();
        }
        self.agenda.renew(now, survey, !own.is_empty());
        for Move { planned, reason } in self.agenda.take_moves(survey, copying, MAX_MOVES.saturating_sub(own.len())) {
            let change = format!("{} moves from {} to {}", planned.partition, list(&planned.from), list(&planned.to));
            decide(&planned.partition, change, reason);
            request.moves.push(planned);
        }

        self.watch.on_moves(now.monotonic_ms, &request.moves);
        self.note_delays(now.monotonic_ms, policy);

        let election =
            (!elections.is_empty()).then(|| ElectLeadersRequest::new(ElectionType::Preferred, Some(elections)));
        let request = (request != RebalanceRequest::default()).then(|| request.into());
        election.map(ControllerRequest::from).into_iter().chain(request).collect()
    }

    fn note_delays(&mut self, now_ms: i64, policy: &Policy) {
        let is_paused = policy.is_on && self.agenda.is_paused();
        self.paused_since_ms = is_paused.then_some(self.paused_since_ms.unwrap_or(now_ms));
        let over_ms = SLOW_INTERVALS * policy.interval_ms;
        let is_long = |since_ms: &i64| now_ms - since_ms > over_ms;
        let slow = self.seen_ms.iter().find(|(_, since_ms)| is_long(since_ms));
        let slow = slow.map(|(name, _)| Problem::SlowMove { partition: name.clone(), over_ms });
        let pause = self.paused_since_ms.filter(is_long).map(|_| Problem::LongPause { over_ms });
        self.delays = slow.into_iter().chain(pause).collect();
    }

    /// Takes the controller's response, and returns the decisions that have taken effect.
    pub fn on_response(&mut self, response: &ControllerResponse) -> Vec<Decision> {
        let ControllerResponse::Rebalance(accepted) = response else { return Vec::new() };
        let decisions: Vec<_> = accepted.iter().filter_map(|partition| self.requested.remove(partition)).collect();
        self.decisions.extend(decisions.iter().cloned());
        self.decisions.drain(..self.decisions.len().saturating_sub(MAX_DECISIONS));
        decisions
    }

    /// The explanation of the last round, without what the metadata tell: pins and moves under way.
    pub fn status(&self) -> Status {
        let problems = self.problems().map(Problem::to_string).collect();
        Status { decisions: self.decisions.iter().cloned().collect(), problems, ..self.agenda.status() }
    }

    /// The problems of the last round, for `weir health`. They are a note: its own checks judge brokers and disks.
    pub fn trouble(&self) -> Option<Trouble> {
        let summaries = self.problems().map(Problem::summary).into_set();
        (!summaries.is_empty()).then(|| Trouble {
            facts: Facts::default(),
            severity: Severity::Note,
            what: "the balancer has unsolved problems".to_owned(),
            effect: Vec::from_iter(summaries).join(" "),
            next: "`weir cluster balancer` names the causes and remedies".to_owned(),
        })
    }

    fn problems(&self) -> impl Iterator<Item = &Problem> {
        self.agenda.problems.iter().chain(&self.delays)
    }
}

fn list(brokers: &[BrokerId]) -> String {
    brokers.iter().map(ToString::to_string).collect::<Vec<_>>().join(",")
}
