//! Answers requests on controller listeners: calls of the quorum's members, changes that other nodes forward, and
//! administration requests.
//!
//! Members are answered as soon as the quorum's log is open, long before this node leads or follows, because it can
//! become neither without answering them. Forwarded changes are taken once the controller is ready, and administration
//! requests (KIP-919) once the node is. Any other request closes the connection. The calls of nodes need
//! ClusterAction, and their content is still validated.

use std::collections::HashMap;
use std::rc::Rc;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

use bytes::Buf;
use parking_lot::Mutex;
use uuid::Uuid;
use weir_controller::autoscale::Claims;
use weir_controller::decide::ControllerRequest;
use weir_controller::image::MetadataImage;
use weir_private::framing::{self, PrivateRequest};
use weir_private::numbers::PrivateApi;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::{BrokerId, Offset};
use weir_quorum::forward::{ForwardRefusal, ForwardedOutcome, ForwardedQuorumRequest, ForwardedRequest, QuorumOutcome};
use weir_quorum::{Controller, PeerRpcKind, PeerService};

use super::session_calls::{SessionCalls, TakeCall};
use crate::net::{Connection, ConnectionContext, Dispatch, Frame, Handler, Response};
use crate::peers::load_exchange::{LoadExchange, OF_BALANCER};
use crate::security::access::Access;
use crate::security::gate::Gated;
use crate::security::{Operation, Resource, Security, Session, WithSession};

/// Version of all private APIs.
const VERSION: i16 = 0;

/// A forwarded change with the controller that decides it, and the answer to the load that came with it.
type Taken = (Arc<Controller>, ControllerRequest, Option<Claims>);

/// Handles the requests on controller listeners. `A` answers those of administrators.
pub(crate) struct ControllerListener<A> {
    security: Arc<Security>,
    service: PeerService,
    session_calls: Arc<SessionCalls>,
    /// Set once the controller is ready.
    controller: OnceLock<Arc<Controller>>,
    /// The administration APIs, set once the node is ready.
    apis: OnceLock<A>,
    sessions: Sessions,
    exchange: Arc<LoadExchange>,
}

/// The broker process heard over each connection: the last one that registered or sent a heartbeat there.
#[derive(Default)]
struct Sessions(Mutex<HashMap<u64, (BrokerId, Uuid)>>);

impl Sessions {
    /// Notes the broker that registers or sends a heartbeat over a connection.
    fn heard(&self, controller: &Controller, connection: u64, request: &ControllerRequest) {
        let image = controller.image();
        let process = match request {
            ControllerRequest::RegisterBroker(request) => Some((request.broker, request.incarnation_id)),
            ControllerRequest::BrokerHeartbeat(request) => image
                .broker(request.broker)
                .filter(|registered| registered.epoch == request.broker_epoch)
                .map(|registered| (registered.id, registered.incarnation_id)),
            _ => None,
        };
        let Some(process) = process else { return };
        let before = self.0.lock().insert(connection, process);
        if before == Some(process) {
            return;
        }
        controller.broker_session_opened(process.0, process.1);
        if let Some((broker, incarnation)) = before {
            controller.broker_session_closed(broker, incarnation);
        }
    }
}

impl<A: Handler<State: WithSession>> ControllerListener<A> {
    pub(crate) fn new(
        security: Arc<Security>,
        service: PeerService,
        session_calls: Arc<SessionCalls>,
        exchange: Arc<LoadExchange>,
    ) -> Self {
        Self {
            security,
            service,
            session_calls,
            controller: OnceLock::new(),
            apis: OnceLock::new(),
            sessions: Sessions::default(),
            exchange,
        }
    }

    /// Accepts forwarded changes from now on.
    pub(crate) fn set_controller(&self, controller: Arc<Controller>) {
        // Called once, by the server that made both.
        let _ = self.controller.set(controller);
    }

    /// Answers administration requests from now on.
    pub(crate) fn set_apis(&self, apis: A) {
        // Called once, by the server that made both.
        let _ = self.apis.set(apis);
    }

    fn answer(&self, connection: &Connection<A::State>, request: PrivateRequest) -> Result<Dispatch, String> {
        let access = Access::new(&self.security, connection, &request.api, None);
        // A node probes its own address before it has any metadata. A probe changes nothing, so it is then judged as if
        // there were no ACL.
        let probe = (PeerRpcKind::Probe as i16).to_be_bytes();
        let is_probe = matches!(request.api, PrivateApi::PeerCall) && request.body.starts_with(&probe);
        let image = || self.image().or_else(|| is_probe.then(Arc::default));
        if access.authorise(image, Operation::ClusterAction, Resource::Cluster).is_err() {
            return Err(format!(
                "{} is not a node of this cluster: if it is, add it to super.users",
                connection.state.session().principal()
            ));
        }
        if request.version != VERSION {
            return Err(format!("version {} of {:?} is not supported here", request.version, request.api));
        }
        let correlation_id = request.correlation_id;
        match request.api {
            PrivateApi::PeerCall => {
                let mut body = request.body;
                if body.len() < size_of::<i16>() {
                    return Err("a call of the quorum names no kind".to_owned());
                }
                let number = body.get_i16();
                let kind = PeerRpcKind::from_number(number);
                let kind = kind.ok_or_else(|| format!("a call of the quorum is of unknown kind {number}"))?;
                let answer = self.service.answer(kind, body);
                Ok(Dispatch::Waiting(Box::pin(async move { Response::private(correlation_id, answer.await) })))
            }
            PrivateApi::Submit => {
                let outcome = self.submit(connection.id, &request.body);
                Ok(Dispatch::Waiting(Box::pin(
                    async move { Response::private(correlation_id, outcome.await.encode()) },
                )))
            }
            PrivateApi::TakeCall => {
                let request = TakeCall::decode(request.body).ok_or("a member takes no call that way")?;
                let taken = Arc::clone(&self.session_calls).take(request);
                Ok(Dispatch::Waiting(Box::pin(async move { Response::private(correlation_id, taken.await) })))
            }
            PrivateApi::Accounts => Err("only brokers answer questions about users".to_owned()),
            PrivateApi::Autoscale => {
                let status = if *request.body == *OF_BALANCER {
                    serde_json::to_vec(&self.exchange.balancer_status())
                } else {
                    serde_json::to_vec(&self.exchange.status())
                };
                let status = status.map_err(|error| error.to_string())?;
                Ok(Dispatch::Ready(Response::private(correlation_id, status.into())))
            }
            PrivateApi::Usage => Err("only brokers answer questions about usage".to_owned()),
            PrivateApi::ActFor => Err("only brokers accept requests for a user".to_owned()),
            PrivateApi::Quorum => {
                let outcome = self.ask(&request.body);
                Ok(Dispatch::Waiting(Box::pin(
                    async move { Response::private(correlation_id, outcome.await.encode()) },
                )))
            }
            other => Err(format!("only brokers answer {other:?}")),
        }
    }
}

impl<A: Handler<State: WithSession>> ControllerListener<A> {
    /// Submits a forwarded change. It is decoded on the connection's thread, so that a large one does not hold up the
    /// quorum.
    fn submit(&self, connection: u64, body: &[u8]) -> impl Future<Output = ForwardedOutcome> + use<A> {
        let taken = self.take(connection, body);
        async move {
            let (controller, request, claims) = match taken {
                Ok(taken) => taken,
                Err(refusal) => return ForwardedOutcome::Refused(refusal),
            };
            match controller.submit(request).await {
                Ok(response) => {
                    let applied = controller.image().applied().map_or(Offset(-1), |applied| applied.offset);
                    ForwardedOutcome::Done { applied, response, claims }
                }
                Err(error) => ForwardedOutcome::Refused(error.into()),
            }
        }
    }

    fn take(&self, connection: u64, body: &[u8]) -> Result<Taken, ForwardRefusal> {
        let forwarded =
            ForwardedRequest::decode(body).map_err(|error| ForwardRefusal::Unreadable(error.to_string()))?;
        let controller = self.controller_of(&forwarded.cluster_id)?;
        self.sessions.heard(controller, connection, &forwarded.request);
        if let (ControllerRequest::BrokerHeartbeat(request), Some(clock_ms)) = (&forwarded.request, forwarded.clock_ms)
        {
            controller.broker_clock_heard(request.broker, request.broker_epoch, clock_ms, now_ms());
        }
        let claims = match (&forwarded.request, forwarded.load) {
            (ControllerRequest::BrokerHeartbeat(request), Some(load)) => {
                Some(self.exchange.on_report(Instant::now(), request.broker, load))
            }
            _ => None,
        };
        Ok((Arc::clone(controller), forwarded.request, claims))
    }

    /// Answers a request about the quorum itself.
    fn ask(&self, body: &[u8]) -> impl Future<Output = QuorumOutcome> + use<A> {
        let taken = ForwardedQuorumRequest::decode(body).map_err(|error| ForwardRefusal::Unreadable(error.to_string()));
        let asked = taken.and_then(|asked| Ok(self.controller_of(&asked.cluster_id)?.ask(asked.request)));
        async move {
            match asked {
                Err(refusal) => QuorumOutcome::Refused(refusal),
                Ok(asked) => asked.await.map_or_else(|error| QuorumOutcome::Refused(error.into()), QuorumOutcome::Done),
            }
        }
    }

    /// The controller, if it is ready and the request is for its cluster.
    fn controller_of(&self, cluster_id: &Arc<str>) -> Result<&Arc<Controller>, ForwardRefusal> {
        let controller = self.controller.get().ok_or(ForwardRefusal::NotController)?;
        let own = controller.cluster_id();
        if own != cluster_id {
            let reason = format!("the request is of cluster {cluster_id}, and this is cluster {own}");
            return Err(ForwardRefusal::Unreadable(reason));
        }
        Ok(controller)
    }
}

impl<A: Handler<State: WithSession>> Gated for ControllerListener<A> {
    fn image(&self) -> Option<Arc<MetadataImage>> {
        self.controller.get().map(|controller| controller.image())
    }
}

impl<A: Handler<State: WithSession>> Handler for ControllerListener<A> {
    type State = A::State;

    fn connected(&self, context: &ConnectionContext) -> A::State {
        A::State::new(Session::of(context))
    }

    fn dispatch(&self, connection: &Rc<Connection<A::State>>, mut frame: Frame) -> Dispatch {
        let answered = match (framing::is_private(frame.as_slice()), self.apis.get()) {
            (true, _) => framing::decode(frame.share())
                .map_err(|error| error.to_string())
                .and_then(|request| self.answer(connection, request)),
            (false, Some(apis)) => return apis.dispatch(connection, frame),
            (false, None) => Err("this node is not ready for administration requests".to_owned()),
        };
        answered.unwrap_or_else(|reason| {
            tracing::warn!(peer = %connection.peer_address, %reason, "a request to the controller was rejected; the connection is closed");
            Dispatch::Close
        })
    }

    fn disconnected(&self, connection: &Connection<A::State>) {
        let heard = self.sessions.0.lock().remove(&connection.id);
        if let (Some((broker, incarnation)), Some(controller)) = (heard, self.controller.get()) {
            controller.broker_session_closed(broker, incarnation);
        }
    }
}
