//! Takes frames: decodes each request, and hands it to the handler in its API's row.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;

use weir_controller::image::MetadataImage;
use weir_private::framing;
use weir_private::numbers::PrivateApi;
use weir_protocol::api::ApiKey;
use weir_protocol::messages::{RequestKind, StrBytes};
use weir_protocol::request::{self, RequestError, RequestHeader};
use weir_protocol::response;

use super::call::Call;
use super::cluster::roster;
use super::connection_state::{Connection, ConnectionState};
use super::private_call::{PrivateCall, refuse_private};
use super::table::{self, Api, ApiHandler, ListenerKind, PrivateRow};
use super::throttling::meter_without_call;
use crate::broker::Broker;
use crate::cluster::administration::Administration;
use crate::metering::request_metrics::RequestMetrics;
use crate::net::{ConnectionContext, Dispatch, Frame, Handler};
use crate::security::gate::Gated;
use crate::security::{Session, WithSession};

/// Every API of a broker, on the listeners for clients and brokers.
pub(super) struct Apis {
    broker: Arc<Broker>,
    administrative: &'static [Api],
    private: Vec<PrivateRow>,
}

impl Apis {
    /// The APIs of this crate, and those with an `administrative` or a `private` row.
    pub(super) fn new(broker: Arc<Broker>, administrative: &'static [Api], mut private: Vec<PrivateRow>) -> Self {
        private.splice(..0, table::private_table());
        Self { broker, administrative, private }
    }
}

impl Gated for Apis {
    fn image(&self) -> Option<Arc<MetadataImage>> {
        Some(self.broker.image())
    }
}

impl Handler for Apis {
    type State = ConnectionState;

    fn connected(&self, context: &ConnectionContext) -> ConnectionState {
        ConnectionState::new(Session::of(context))
    }

    fn dispatch(&self, connection: &Rc<Connection>, mut frame: Frame) -> Dispatch {
        let (arrived, administration) = (Instant::now(), &self.broker.administration);
        if framing::is_private(frame.as_slice()) {
            let request = framing::decode(frame.share()).ok();
            // The handler of ShareState meters only senders that are no brokers. Those of the relay disconnect them.
            let unmetered =
                [PrivateApi::ShareState, PrivateApi::RelayLoad, PrivateApi::Forwarded, PrivateApi::RouteChange];
            if request.as_ref().is_none_or(|request| !unmetered.contains(&request.api)) {
                meter_without_call(connection, &administration.quotas, arrived);
            }
            let row_of = |api| self.private.iter().find(|row| row.key == api);
            return match request.and_then(|request| Some((row_of(request.api)?, request))) {
                Some((row, request)) => {
                    let dispatched = (row.handler)(PrivateCall {
                        node: administration.clone(),
                        broker: self.broker.clone(),
                        connection: connection.clone(),
                        request,
                        authorises: row.authorises,
                        administrative: self.administrative,
                    });
                    if row.runs_alone() { alone(connection, dispatched) } else { dispatched }
                }
                None => refuse_private(connection),
            };
        }
        dispatch_kafka(&self.broker, self.administrative, connection, frame, arrived)
    }

    fn turn_ended(&self, connection: &Connection, began: Instant) {
        if let Some(accounts) = connection.state.accounts.get() {
            accounts.end_turn(&self.broker.administration.quotas, began);
        }
    }

    fn disconnected(&self, connection: &Connection) {
        roster::leave(&self.broker, connection);
        if connection.state.has_share_session.get() {
            self.broker.queues.sessions.on_disconnected(connection.id);
        }
        if connection.state.telemetry.borrow().is_some() {
            self.broker.telemetry.reports.remove(connection.id);
        }
    }

    fn is_producer(&self, state: &ConnectionState) -> bool {
        state.activity.borrow().acks.is_some_and(|acks| acks != 0)
    }

    fn shutting_down(&self) {
        self.broker.partitions.local().close();
    }
}

/// Dispatches a request of one of Kafka's APIs on a broker.
pub(super) fn dispatch_kafka(
    broker: &Arc<Broker>,
    administrative: &'static [Api],
    connection: &Rc<Connection>,
    mut frame: Frame,
    arrived: Instant,
) -> Dispatch {
    let administration = &broker.administration;
    let (handler, header, request) = match open(connection, &mut frame, administrative, &administration.requests, Some)
    {
        Ok(opened) => opened,
        Err(refused) => {
            meter_without_call(connection, &administration.quotas, arrived);
            return refused;
        }
    };
    roster::on_request(broker, connection, &header, arrived);
    let (node, connection, api) = (broker.clone(), connection.clone(), header.api_key);
    let call = Call { node, connection, listener_kind: ListenerKind::Broker, header, administrative };
    if !call.meter(&request, frame.len(), arrived) {
        return Dispatch::Close;
    }
    let dispatched = match handler {
        ApiHandler::Broker(answer) => answer(call, request, frame),
        ApiHandler::AnyNode(answer) => answer(call.administering(), request, frame),
    };
    timed(administration, api, arrived, dispatched)
}

/// The APIs for administrators, on controller listeners (KIP-919).
#[derive(Debug)]
pub(crate) struct ControllerApis {
    administration: Arc<Administration>,
    administrative: &'static [Api],
}

impl ControllerApis {
    /// The APIs that `administration` answers.
    pub(crate) fn new(administration: Arc<Administration>, administrative: &'static [Api]) -> Self {
        Self { administration, administrative }
    }
}

impl Handler for ControllerApis {
    type State = ConnectionState;

    fn connected(&self, context: &ConnectionContext) -> ConnectionState {
        ConnectionState::new(Session::of(context))
    }

    fn dispatch(&self, connection: &Rc<Connection>, mut frame: Frame) -> Dispatch {
        let offered = |handler| match handler {
            ApiHandler::AnyNode(answer) => Some(answer),
            ApiHandler::Broker(_) => None,
        };
        let arrived = Instant::now();
        let administrative = self.administrative;
        let requests = &self.administration.requests;
        let (answer, header, request) = match open(connection, &mut frame, administrative, requests, offered) {
            Ok(opened) => opened,
            Err(refused) => return refused,
        };
        let (node, connection, api) = (self.administration.clone(), connection.clone(), header.api_key);
        let call = Call { node, connection, listener_kind: ListenerKind::Controller, header, administrative };
        call.meter(&request, frame.len(), arrived);
        timed(&self.administration, api, arrived, answer(call, request, frame))
    }
}

/// Holds the later requests of a connection until this one has its answer.
fn alone(connection: &Rc<Connection>, dispatched: Dispatch) -> Dispatch {
    let Dispatch::Waiting(response) = dispatched else { return dispatched };
    let hold = connection.hold_later_requests();
    Dispatch::Waiting(Box::pin(async move {
        let _hold = hold;
        response.await
    }))
}

/// Notes the duration of a request that has run its ordered stage, and of its waiting stage once that has ended.
fn timed(administration: &Arc<Administration>, api: ApiKey, arrived: Instant, dispatched: Dispatch) -> Dispatch {
    let (requests, work) = (&administration.requests, arrived.elapsed());
    requests.note_work(api, work);
    let Dispatch::Waiting(response) = dispatched else {
        requests.note_total(api, work);
        return dispatched;
    };
    let administration = Arc::clone(administration);
    Dispatch::Waiting(Box::pin(async move {
        let response = response.await;
        administration.requests.note_total(api, arrived.elapsed());
        response
    }))
}

/// Decodes a request. Returns it with its handler, if the listener has `offered` it, or else the action to take.
fn open<H>(
    connection: &Connection,
    frame: &mut Frame,
    administrative: &'static [Api],
    requests: &RequestMetrics,
    offered: impl FnOnce(ApiHandler) -> Option<H>,
) -> Result<(H, RequestHeader, RequestKind), Dispatch> {
    let mut bytes = frame.share();
    let mut header = request::decode_header(&mut bytes).map_err(|error| refused(connection, requests, &error))?;
    let Some(handler) = table::find(administrative, header.api_key).and_then(|api| offered(api.handler)) else {
        tracing::warn!(
            peer = %connection.peer_address, api = ?header.api_key, version = header.api_version,
            "an API that is not advertised was requested; the connection is closed"
        );
        return Err(Dispatch::Close);
    };
    let body = request::decode_body(&header, &mut bytes).map_err(|error| refused(connection, requests, &error))?;
    requests.count(header.api_key);
    // From here on, the frame stays alive only where an API keeps part of it on purpose.
    drop(bytes);
    header.client_id = header.client_id.map(|id| StrBytes::from_string(id.as_str().to_owned()));
    Ok((handler, header, body))
}

/// Closes the connection of a request that cannot be decoded, as Kafka does. An ApiVersions request of an unsupported
/// version is answered instead (KIP-511).
fn refused(connection: &Connection, requests: &RequestMetrics, error: &RequestError) -> Dispatch {
    if let RequestError::UnsupportedApi { api, correlation_id } = error
        && api.is_api_versions()
        && let Ok(answer) = response::unsupported_api_versions(*correlation_id)
    {
        return Dispatch::Ready(answer.into());
    }
    requests.count_refused();
    tracing::warn!(peer = %connection.peer_address, %error, "a request was rejected; the connection is closed");
    Dispatch::Close
}
