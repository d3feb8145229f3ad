//! The interface between the network and the layer that answers requests.
//!
//! A request has two stages, as in Redpanda's request handling. [`Handler::dispatch`] is the ordered stage, which runs
//! synchronously while the frame arrives. For a request that it cannot answer at once, it returns a future, the waiting
//! stage. Futures of one connection are polled only by that connection's task, on one thread, so they need not be
//! `Send`.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Instant;

use super::context::{Connection, ConnectionContext};
use super::frame::Frame;
use super::response::Response;

/// The waiting stage of a request, which resolves to the response. It is dropped unresolved if the connection ends
/// first.
pub type WaitingResponse = Pin<Box<dyn Future<Output = Response>>>;

/// Resolves when the login of a connection stops being valid.
pub type Revocation = Pin<Box<dyn Future<Output = ()>>>;

/// Result of a request's ordered stage.
pub enum Dispatch {
    /// The request is answered.
    Ready(Response),
    /// The request is answered later. Later requests of the connection still run their ordered stage; their answers
    /// wait for this one.
    Waiting(WaitingResponse),
    /// The request gets no answer (Produce with `acks=0`).
    None,
    /// The request cannot be answered: the connection closes after the answers to earlier requests have been sent.
    Close,
}

impl fmt::Debug for Dispatch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Dispatch::Ready(response) => f.debug_tuple("Ready").field(response).finish(),
            Dispatch::Waiting(_) => f.write_str("Waiting"),
            Dispatch::None => f.write_str("None"),
            Dispatch::Close => f.write_str("Close"),
        }
    }
}

/// The request side of the broker, shared by every network thread.
pub trait Handler: Send + Sync + 'static {
    /// The handler's state of one connection. It never leaves the connection's thread.
    type State: 'static;

    /// Makes the state of a connection before its first request, after its TLS handshake.
    fn connected(&self, context: &ConnectionContext) -> Self::State;

    /// Whether the client has logged in. Asked only on a listener with SASL, where a connection has tighter limits of
    /// size and time until then.
    fn has_logged_in(&self, _state: &Self::State) -> bool {
        false
    }

    /// The event that ends the connection, if its login can be revoked. Asked once, when the client has logged in with SASL.
    fn revocation(&self, _connection: &Rc<Connection<Self::State>>) -> Option<Revocation> {
        None
    }

    /// Whether the requests in flight are still answered after the client's login or certificate is revoked.
    fn answers_after_revocation(&self, _state: &Self::State) -> bool {
        false
    }

    /// Whether the client has sent records. It would send them again if a stop dropped their acknowledgements.
    fn is_producer(&self, _state: &Self::State) -> bool {
        false
    }

    /// Runs the ordered stage of one request: called in arrival order for each connection, on the connection's thread.
    ///
    /// `frame` is the request without its four length bytes. This must not block, and may run for as long as an append
    /// to the page cache takes. The connection may be kept (`Rc::clone`) by a waiting response.
    fn dispatch(&self, connection: &Rc<Connection<Self::State>>, frame: Frame) -> Dispatch;

    /// Called at the end of each turn of a connection on its thread. All time since `began` went into receiving, handling
    /// and answering its requests.
    fn turn_ended(&self, _connection: &Connection<Self::State>, _began: Instant) {}

    /// Called after a connection has ended and its waiting responses have been dropped.
    fn disconnected(&self, _connection: &Connection<Self::State>) {}

    /// Called once at the start of a shutdown, from the thread that shuts the network down. Every waiting response
    /// should resolve at once (parked fetches with the data they have).
    fn shutting_down(&self) {}
}
