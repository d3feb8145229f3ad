//! The shell around [`weir_controller::hand_over`]: postpones the requests that need a hand-over, and calls the brokers.
//!
//! One hand-over runs at a time, beside the loop, and serves all requests that were postponed before it began. At its end
//! all postponed requests are decided again. Those that it has not prepared get the next one.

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
use weir_controller::hand_over::{Notice, Plan, STILL_IN_SERVICE, Step};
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
    /// The replicas that hold writes in vain.
    left_over: Plan,
    /// The task that takes the steps. It returns its plan.
    running: Option<JoinHandle<Plan>>,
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
        let response = ControllerResponse::BrokerHeartbeat(Ok(STILL_IN_SERVICE));
        Some((submission, Decision { records: Vec::new(), response }))
    }

    /// Begins the next hand-over unless one runs, and returns its plan at its end. May be dropped and called again.
    pub(super) async fn next_prepared(&mut self) -> Plan {
        let has_work = !self.wanted.is_empty() || !self.left_over.is_empty();
        if let Some(callers) = self.callers.as_ref().filter(|_| has_work && self.running.is_none()) {
            let steps = callers.clone().take_steps(take(&mut self.left_over), take(&mut self.wanted));
            self.running = Some(tokio::spawn(steps.boxed()));
        }
        let Some(running) = &mut self.running else { return std::future::pending().await };
        let plan = running.await.unwrap_or_default();
        self.running = None;
        plan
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
    if !prepared.is_empty() && active.deciding_term().await.is_ok() {
        active.hand_overs.left_over = prepared.left_over(&active.publication.image(), &active.hand_overs.wanted);
    }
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
    async fn take_steps(self, left_over: Plan, plan: Plan) -> Plan {
        self.ask_all(Step::Resume, &left_over).await;
        for step in Step::BEFORE_ELECTION {
            self.ask_all(step, &plan).await;
        }
        plan
    }

    async fn ask_all(&self, step: Step, plan: &Plan) {
        let calls = plan.by_broker().into_iter().map(async |(broker, notices)| {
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
