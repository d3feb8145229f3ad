//! The shell around [`weir_controller::hand_over`]: postpones the requests that need a hand-over, and calls the brokers.
//!
//! One hand-over runs at a time, beside the loop, and serves all requests that were postponed before it began. Once its
//! replicas have drained, all postponed requests are decided again. Those that it has not prepared get the next one.

use std::collections::VecDeque;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use weir_controller::decide::{ControllerRequest, ControllerResponse, Decision};
use weir_controller::hand_over::{Notice, Plan, Round, STILL_IN_SERVICE, Step};
use weir_controller::image::MetadataImage;
use weir_protocol::ids::BrokerId;

use super::{ActiveController, Submission};
use crate::peers::client::{CallError, PeerClient};
use crate::peers::rpc::HandOver;
use crate::peers::service::PeerService;
use crate::raft::RaftNode;

/// Time for a call and its answer to travel, beyond the limit of its step.
const TRAVEL_TIME: Duration = Duration::from_millis(100);

/// The hand-overs of the active controller.
#[derive(Default)]
pub(crate) struct HandOvers {
    /// `None` on a node without peers, which has no other replica to hand over to.
    callers: Option<Callers>,
    /// The requests that wait for a hand-over. Their clients' connections limit them, and a broker has at most one heartbeat
    /// here.
    postponed: Vec<Submission>,
    /// The hand-over that they need, until it begins.
    wanted: Plan,
    /// The task that makes the calls. It returns the plan that it has prepared, or an empty one after an election.
    running: Option<JoinHandle<Plan>>,
    /// Whether that task follows an election.
    is_settling: bool,
    /// The hand-over that has just ended, while its requests are decided again.
    prepared: Plan,
}

impl HandOvers {
    pub(crate) fn with_peers(callers: Callers) -> Self {
        Self { callers: Some(callers), ..Self::default() }
    }

    /// Returns the submission with the decision to carry out now; `None` if it waits for a hand-over.
    pub(super) fn admit(
        &mut self,
        image: &MetadataImage,
        submission: Submission,
        decision: Decision,
    ) -> Option<(Submission, Decision)> {
        let sender = heartbeat_sender(&submission);
        if sender.is_some() {
            self.postponed.retain(|earlier| heartbeat_sender(earlier) != sender);
        }
        // A broker must not stop before it has answered the writes that it held. It asks again within milliseconds.
        let lets_go =
            matches!(decision.response, ControllerResponse::BrokerHeartbeat(Ok(state)) if state.should_shut_down);
        let has_handed_over =
            sender.and_then(|id| image.broker(id)).is_some_and(|it| it.in_controlled_shutdown && !it.fenced);
        if self.is_settling && lets_go && has_handed_over {
            return Some((submission, still_in_service()));
        }
        let plan = Plan::of(image, &submission.request, &decision.records);
        if self.callers.is_none() || self.prepared.covers(&plan) {
            return Some((submission, decision));
        }
        self.wanted.merge(plan);
        if sender.is_none() {
            self.postponed.push(submission);
            return None;
        }
        let (answer, _) = oneshot::channel();
        self.postponed.push(Submission { request: submission.request.clone(), answer });
        Some((submission, still_in_service()))
    }

    /// Begins the next hand-over when none runs, and returns its plan once it is prepared. May be dropped and called again.
    pub(super) async fn next_prepared(&mut self) -> Plan {
        loop {
            if self.running.is_none() && !self.wanted.is_empty() {
                let plan = take(&mut self.wanted);
                self.run(plan.before_election(), plan);
            }
            let Some(running) = &mut self.running else { return std::future::pending().await };
            let plan = running.await.unwrap_or_default();
            self.running = None;
            if !take(&mut self.is_settling) {
                return plan;
            }
        }
    }

    fn run(&mut self, rounds: Vec<Round>, prepared: Plan) {
        let Some(callers) = self.callers.clone() else { return };
        let task = async move {
            for round in rounds {
                callers.ask_all(round).await;
            }
            prepared
        };
        self.running = Some(tokio::spawn(task.boxed()));
    }
}

/// Decides the postponed requests again, after the hand-over of `prepared`.
pub(super) async fn elect(active: &mut ActiveController, prepared: Plan) {
    let postponed = VecDeque::from(take(&mut active.hand_overs.postponed));
    active.hand_overs.wanted = Plan::default();
    active.hand_overs.prepared = prepared;
    active.serve(postponed).await;
    let prepared = take(&mut active.hand_overs.prepared);
    // Otherwise the election may still be committed, so the holds stay until their limit.
    if active.deciding_term().await.is_ok() {
        active.hand_overs.is_settling = true;
        active.hand_overs.run(prepared.after_election(&active.publication.image()), Plan::default());
    }
}

fn still_in_service() -> Decision {
    Decision { records: Vec::new(), response: ControllerResponse::BrokerHeartbeat(Ok(STILL_IN_SERVICE)) }
}

fn heartbeat_sender(submission: &Submission) -> Option<BrokerId> {
    match &submission.request {
        ControllerRequest::BrokerHeartbeat(heartbeat) => Some(heartbeat.broker),
        _ => None,
    }
}

/// The ways to the brokers. Each is a member of the quorum, with or without a vote.
#[derive(Clone)]
pub(crate) struct Callers {
    pub(crate) raft: RaftNode,
    pub(crate) client: PeerClient,
    /// Answers for this node's own broker.
    pub(crate) service: PeerService,
}

impl Callers {
    async fn ask_all(&self, Round { step, calls }: Round) {
        let calls = calls.into_iter().map(async |(broker, notices)| {
            let partitions = notices.len();
            let cause = match self.ask(broker, step, notices).await {
                Ok(true) => return,
                Ok(false) => "its replicas were not done in time".to_owned(),
                Err(error) => error.to_string(),
            };
            tracing::warn!(%broker, ?step, partitions, cause, "a hand-over goes on without a broker, as a failover would");
        });
        join_all(calls).await;
    }

    async fn ask(&self, broker: BrokerId, step: Step, notices: Vec<Notice>) -> Result<bool, CallError> {
        if broker == self.client.identity.id.node_id {
            return Ok(self.service.hand_over(step, notices).await);
        }
        let membership = Arc::clone(&self.raft.server_metrics().borrow_watched().membership_config);
        // A node that has lost its disk is listed twice for a while. Only the live member answers.
        let members = membership.membership().nodes().filter(|(id, _)| id.node_id == broker);
        let request = HandOver { step, notices };
        let calls = members.map(|(id, node)| self.client.call(node.address(*id), &request, step.limit() + TRAVEL_TIME));
        let mut outcome = Err(crate::PeerError::Unreachable("it is no member of the quorum".to_owned()).into());
        for answer in join_all(calls).await {
            outcome = outcome.or(answer.map(|(_, is_done)| is_done));
        }
        outcome
    }
}
