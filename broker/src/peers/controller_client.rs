//! The client through which every change of the metadata reaches the active controller, wherever it is.
//!
//! Decides nothing. The caller is answered once the change is durable, applied and published by the active controller
//! and visible on this node, or learns that no controller could be reached in time. While there is no active
//! controller, or if it dies with a request in hand, the request is sent again to the next one, as Kafka's brokers do:
//! a change may be requested twice, and the caller may get an error that its own first attempt caused.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep, timeout_at};
use weir_controller::autoscale::Status;
use weir_controller::decide::{ControllerRequest, ControllerResponse, Request};
use weir_private::balancer;
use weir_private::numbers::PrivateApi;
use weir_private::troubles::Trouble;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::Offset;
use weir_quorum::forward::{
    ForwardDecodeError, ForwardRefusal, ForwardedOutcome, ForwardedQuorumRequest, ForwardedRequest, QuorumOutcome,
};
use weir_quorum::{Controller, QuorumRequest, QuorumResponse, ReplicaState, SubmitError};

use crate::peers::load_exchange::{LoadExchange, OF_BALANCER};
use crate::peers::quorum::{Lane, PeerLinks};

/// Time limit for a change, unless the caller sets another.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(30);

/// Interval between attempts while no other active controller appears.
const RETRY_INTERVAL: Duration = Duration::from_millis(20);

/// Time limit of one attempt. It ends sooner for a vanished host, once another node leads.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

/// Time that an answer waits for the change to be visible on this node. If the node is further behind, the answer does
/// not wait.
const VISIBLE_TIMEOUT: Duration = Duration::from_secs(2);

/// Time limit for the status of scaling: longer than an election.
const STATUS_TIMEOUT: Duration = Duration::from_secs(5);

/// Time for which a broker waits for the troubles of controllers.
const TROUBLES_TIMEOUT: Duration = Duration::from_secs(1);

/// Time after which a voter that is asked for its state counts as unavailable.
const PRESENCE_TIMEOUT: Duration = Duration::from_secs(1);

/// No active controller is known, or it did not answer.
const NO_ACTIVE_CONTROLLER: SubmitError = SubmitError::NotController { leader: None };

/// Sends requests to the active controller.
pub struct ControllerClient {
    controller: Arc<Controller>,
    /// Connections to other controllers, if the node has any.
    links: Option<Arc<PeerLinks>>,
    exchange: Arc<LoadExchange>,
}

impl ControllerClient {
    pub fn new(controller: Arc<Controller>, links: Option<Arc<PeerLinks>>, exchange: Arc<LoadExchange>) -> Self {
        Self { controller, links, exchange }
    }

    /// The figures that ride on this node's heartbeats.
    pub fn exchange(&self) -> &LoadExchange {
        &self.exchange
    }

    /// Whether this node is a cluster by itself.
    pub fn is_alone(&self) -> bool {
        self.links.is_none()
    }

    /// Asks for a change. The answer comes after the change is durable, applied and published.
    ///
    /// Dropping the future does not withdraw the request.
    pub async fn submit<R: Request>(&self, request: R) -> Result<R::Answer, SubmitError> {
        self.submit_by(request.into(), Instant::now() + DEFAULT_TIMEOUT).await.and_then(answer_to::<R>)
    }

    /// Like [`Self::submit`], but logs a failure and returns its code for a client.
    pub(crate) async fn change<R: Request>(&self, request: R) -> Result<R::Answer, ErrorCode> {
        self.submit(request).await.map_err(log_failure)
    }

    /// [`ControllerClient::submit`], tried until `deadline`.
    pub(crate) async fn submit_by(
        &self,
        request: ControllerRequest,
        deadline: Instant,
    ) -> Result<ControllerResponse, SubmitError> {
        // A broker's own requests are answered without waiting for the change here, so that a broker that is behind is
        // heard all the same.
        let is_seen = lane(&request) == Lane::Changes;
        self.submit_until(request, deadline, is_seen).await
    }

    /// [`ControllerClient::submit`] for a broker's own requests. With `is_seen`, it is answered once this node has
    /// applied the metadata on which the active controller based its answer.
    pub(crate) async fn submit_for_itself<R: Request>(
        &self,
        request: R,
        is_seen: bool,
    ) -> Result<R::Answer, SubmitError> {
        self.submit_until(request.into(), Instant::now() + DEFAULT_TIMEOUT, is_seen).await.and_then(answer_to::<R>)
    }

    async fn submit_until(
        &self,
        request: ControllerRequest,
        deadline: Instant,
        is_seen: bool,
    ) -> Result<ControllerResponse, SubmitError> {
        let Some(links) = &self.links else { return self.controller.submit(request).await };
        let mut forwarding = Forwarding { lane: lane(&request), request, body: None };
        loop {
            let active = self.controller.active_controller();
            let attempt = async {
                match active {
                    Some(active) if active != self.controller.node_id() => {
                        tokio::select! {
                            // An answer that has arrived counts, whichever node leads by now.
                            biased;
                            answer = self.forward(links, &mut forwarding, deadline) => answer,
                            // The node that was asked may be gone for good, and another can be asked now.
                            () = self.controller.active_controller_other_than(Some(active)) => Err(NO_ACTIVE_CONTROLLER),
                        }
                    }
                    None if self.controller.failure().is_none() => Err(NO_ACTIVE_CONTROLLER),
                    // This node's own controller answers in a bounded time, and is not asked again before that.
                    _ => {
                        self.report_to_own_controller(&forwarding.request);
                        self.controller.submit(forwarding.request.clone()).await.map(|response| (response, None))
                    }
                }
            };
            let outcome = timeout_at(deadline, attempt).await.unwrap_or(Err(SubmitError::TimedOut));
            match outcome {
                Err(SubmitError::NotController { .. }) => {}
                Err(error) => return Err(error),
                Ok((response, applied)) => {
                    if let Some(applied) = applied.filter(|_| is_seen) {
                        self.until_visible(applied).await;
                    }
                    return Ok(response);
                }
            }
            let pause = async {
                tokio::select! {
                    () = self.controller.active_controller_other_than(active) => {}
                    () = sleep(RETRY_INTERVAL) => {}
                }
            };
            timeout_at(deadline, pause).await.map_err(|_| SubmitError::TimedOut)?;
        }
    }

    /// Hands over the load that a heartbeat would carry to another node.
    fn report_to_own_controller(&self, request: &ControllerRequest) {
        if let ControllerRequest::BrokerHeartbeat(heartbeat) = request
            && let Some(load) = self.exchange.take_report()
        {
            self.exchange.on_answer(self.exchange.on_report(std::time::Instant::now(), heartbeat.broker, load));
        }
    }

    /// The active controller's explanation of the cluster's size; `None` if none is given in time.
    pub async fn scaling_status(&self) -> Option<Status> {
        self.status(LoadExchange::status, &[]).await
    }

    /// The same for the state of the balancer.
    pub async fn balancer_status(&self) -> Option<balancer::Status> {
        self.status(LoadExchange::balancer_status, OF_BALANCER).await
    }

    async fn status<S: DeserializeOwned>(
        &self,
        local: fn(&LoadExchange) -> Option<S>,
        body: &'static [u8],
    ) -> Option<S> {
        let deadline = Instant::now() + STATUS_TIMEOUT;
        loop {
            let status = if self.controller.active_controller() == Some(self.controller.node_id()) {
                local(&self.exchange)
            } else {
                let links = self.links.as_ref()?;
                let answer =
                    self.call_active(links, Lane::Questions, PrivateApi::Autoscale, body.into(), deadline).await;
                answer.ok().and_then(|answer| serde_json::from_slice(&answer).ok())
            };
            if status.is_some() || timeout_at(deadline, sleep(RETRY_INTERVAL)).await.is_err() {
                return status;
            }
        }
    }

    /// The troubles of the nodes that are only controllers, which clients cannot ask. One that is silent has none.
    pub async fn troubles_of_controllers(&self, asked: Bytes) -> Vec<Trouble> {
        let Some(links) = &self.links else { return Vec::new() };
        let (image, deadline) = (self.controller.image(), Instant::now() + TROUBLES_TIMEOUT);
        let mut questions = Vec::new();
        for voter in self.controller.describe_quorum().voters().filter(|it| image.broker(it.id.node_id).is_none()) {
            let (links, endpoint, asked) = (Arc::clone(links), voter.endpoints.first().cloned(), asked.clone());
            let question = async move { timeout_at(deadline, links.troubles(&endpoint?, asked)).await.ok()? };
            questions.push((voter.id.node_id, self.controller.runtime().spawn(question)));
        }
        let mut troubles = Vec::new();
        for (id, question) in questions {
            troubles.extend(question.await.ok().flatten().into_iter().flatten().map(|it| it.of_controller(id)));
        }
        troubles
    }

    /// Whether another voter answers now, and is not stopping. The active controller would notice a stop only seconds later.
    pub async fn is_present(&self, voter: &ReplicaState) -> bool {
        let (Some(links), Some(endpoint)) = (&self.links, voter.endpoints.first().cloned()) else { return false };
        let cluster_id = Arc::clone(self.controller.cluster_id());
        let body = ForwardedQuorumRequest { cluster_id, request: QuorumRequest::Describe }.encode();
        let runtime = self.controller.runtime();
        let answer = links.call_on(runtime, endpoint, Lane::Troubles, PrivateApi::Quorum, body, PRESENCE_TIMEOUT).await;
        let outcome = answer.ok().and_then(|answer| QuorumOutcome::decode(&answer).ok());
        matches!(outcome, Some(QuorumOutcome::Done(_) | QuorumOutcome::Refused(ForwardRefusal::NotController)))
    }

    /// Waits until a change made by another node is visible here.
    async fn until_visible(&self, applied: Offset) {
        let visible = self.controller.until_applied(applied);
        if tokio::time::timeout(VISIBLE_TIMEOUT, visible).await.is_err() {
            tracing::warn!(offset = applied.get(), "a change was made and is not yet visible on this node");
        }
    }

    /// Waits until this node has applied the active controller's log as it is now, but no longer than [`VISIBLE_TIMEOUT`].
    pub(crate) async fn catch_up(&self) {
        let deadline = Instant::now() + VISIBLE_TIMEOUT;
        let Ok(QuorumResponse::Described(quorum)) = self.ask(QuorumRequest::Describe, deadline).await else { return };
        // The high watermark of a new leader can be below what its predecessor has committed.
        let leader = quorum.replicas.iter().find(|member| Some(member.id) == quorum.leader);
        if let Some(end) = leader.and_then(|leader| leader.log_end_offset) {
            let _ = timeout_at(deadline, self.controller.until_applied(Offset(end as i64 - 1))).await;
        }
    }

    /// Sends a request about the quorum itself to the active controller, until `deadline`.
    pub async fn ask(&self, request: QuorumRequest, deadline: Instant) -> Result<QuorumResponse, SubmitError> {
        loop {
            let attempt = async {
                match (self.controller.active_controller(), &self.links) {
                    (Some(active), Some(links)) if active != self.controller.node_id() => {
                        self.forward_question(links, request.clone(), deadline).await
                    }
                    _ => self.controller.ask(request.clone()).await,
                }
            };
            match timeout_at(deadline, attempt).await.unwrap_or(Err(SubmitError::TimedOut)) {
                Err(SubmitError::NotController { .. }) => {}
                outcome => return outcome,
            }
            timeout_at(deadline, sleep(RETRY_INTERVAL)).await.map_err(|_| SubmitError::TimedOut)?;
        }
    }

    async fn forward_question(
        &self,
        links: &Arc<PeerLinks>,
        request: QuorumRequest,
        deadline: Instant,
    ) -> Result<QuorumResponse, SubmitError> {
        let cluster_id = Arc::clone(self.controller.cluster_id());
        let lane = if matches!(request, QuorumRequest::Describe) { Lane::Questions } else { Lane::Changes };
        let body = ForwardedQuorumRequest { cluster_id, request }.encode();
        let answer = self.call_active(links, lane, PrivateApi::Quorum, body, deadline).await?;
        match QuorumOutcome::decode(&answer) {
            Ok(QuorumOutcome::Done(response)) => Ok(response),
            Ok(QuorumOutcome::Refused(refusal)) => Err(refusal.into()),
            Err(error) => Err(undecodable_answer(&error)),
        }
    }

    /// Sends the request to the active controller. Returns the answer, and the metadata offset from which on the change
    /// is visible.
    async fn forward(
        &self,
        links: &Arc<PeerLinks>,
        forwarding: &mut Forwarding,
        deadline: Instant,
    ) -> Result<(ControllerResponse, Option<Offset>), SubmitError> {
        let body = forwarding.body(self.controller.cluster_id(), &self.exchange);
        let answer = self.call_active(links, forwarding.lane, PrivateApi::Submit, body, deadline).await?;
        match ForwardedOutcome::decode(&answer) {
            Ok(ForwardedOutcome::Done { applied, response, claims }) => {
                if let Some(claims) = claims {
                    self.exchange.on_answer(claims);
                }
                Ok((response, Some(applied)))
            }
            Ok(ForwardedOutcome::Refused(refusal)) => Err(refusal.into()),
            Err(error) => Err(undecodable_answer(&error)),
        }
    }

    async fn call_active(
        &self,
        links: &Arc<PeerLinks>,
        lane: Lane,
        api: PrivateApi,
        body: Bytes,
        deadline: Instant,
    ) -> Result<Bytes, SubmitError> {
        let address = self.controller.active_controller_address().ok_or(NO_ACTIVE_CONTROLLER)?;
        let endpoint = address.endpoints.first().cloned().ok_or(NO_ACTIVE_CONTROLLER)?;
        let timeout = deadline.saturating_duration_since(Instant::now()).min(ATTEMPT_TIMEOUT);
        let answer = links.call_on(self.controller.runtime(), endpoint, lane, api, body, timeout).await;
        answer.map_err(|error| {
            tracing::debug!(%address, %error, "the active controller did not answer");
            NO_ACTIVE_CONTROLLER
        })
    }
}

/// The answer to a request of type `R`. The answer to another request is a bug, which clients see as UNKNOWN_SERVER_ERROR.
pub fn answer_to<R: Request>(response: ControllerResponse) -> Result<R::Answer, SubmitError> {
    R::answer(response).ok_or_else(wrong_answer)
}

fn wrong_answer() -> SubmitError {
    tracing::error!("the controller answered another request");
    SubmitError::Undecidable("the active controller answered another request".to_owned())
}

fn log_failure(error: SubmitError) -> ErrorCode {
    tracing::warn!(%error, "the controller did not make a change");
    error.error_code()
}

fn undecodable_answer(error: &ForwardDecodeError) -> SubmitError {
    SubmitError::Undecidable(format!("the answer of the active controller is unusable: {error}"))
}

/// A request being forwarded to another node.
struct Forwarding {
    request: ControllerRequest,
    lane: Lane,
    /// Encoded once for all attempts, except for a heartbeat, which carries the time and the load.
    body: Option<Bytes>,
}

impl Forwarding {
    fn body(&mut self, cluster_id: &Arc<str>, exchange: &LoadExchange) -> Bytes {
        let clock_ms = matches!(self.request, ControllerRequest::BrokerHeartbeat(_)).then(now_ms);
        if let (Some(body), None) = (&self.body, clock_ms) {
            return body.clone();
        }
        let (cluster_id, request) = (Arc::clone(cluster_id), self.request.clone());
        let load = clock_ms.and_then(|_| exchange.take_report());
        let body = ForwardedRequest { cluster_id, request, clock_ms, load }.encode();
        self.body = Some(body.clone());
        body
    }
}

/// The lane of a request. A broker's own requests never wait behind a client's slow change.
fn lane(request: &ControllerRequest) -> Lane {
    match request {
        ControllerRequest::RegisterBroker(_)
        | ControllerRequest::BrokerHeartbeat(_)
        | ControllerRequest::AssignReplicasToDirs(_)
        | ControllerRequest::AllocateProducerIds(_)
        | ControllerRequest::ReportLogs(_) => Lane::Life,
        ControllerRequest::AlterPartition(_) => Lane::Isr,
        _ => Lane::Changes,
    }
}
