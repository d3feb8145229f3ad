//! The connection that a request came over, as handlers see it.

use std::cell::{Cell, OnceCell};
use std::net::SocketAddr;
use std::ops::Deref;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Instant;

use rustls::pki_types::CertificateDer;
use weir_config::SecurityProtocol;

use super::backlog::Backlog;

/// The identity of a client inside this process.
#[derive(Debug, Clone)]
pub enum InProcessClient {
    /// The node itself.
    Node,
    /// A service that acts for a user.
    User(User),
}

/// A user whom a service has authenticated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct User {
    /// The name of the user's principal, without `User:`.
    pub name: String,
    /// The address from which the user has reached the service, for the hosts in ACLs and for the audit log.
    pub address: SocketAddr,
}

/// One connection with the handler's state for it. Lives on the connection's thread, behind an `Rc`.
#[derive(Debug)]
pub struct Connection<S> {
    pub(super) context: ConnectionContext,
    /// The value that [`Handler::connected`](super::Handler::connected) returned.
    pub state: S,
}

/// The network's facts about a connection, and the handler's means to pause it.
#[derive(Debug)]
pub struct ConnectionContext {
    /// Unique in this process, and rising in the order of acceptance.
    pub id: u64,
    /// The listener's name, by default `PLAINTEXT`.
    pub listener: Arc<str>,
    /// The security protocol.
    pub security_protocol: SecurityProtocol,
    /// The local address of the connection.
    pub local_address: SocketAddr,
    /// The client's address.
    pub peer_address: SocketAddr,
    /// See [`ConnectionContext::client_host`].
    pub(super) client_host: OnceCell<String>,
    /// The certificate chain that a TLS client sent, leaf first; empty if it sent none.
    pub peer_certificates: Vec<CertificateDer<'static>>,
    /// The name in that certificate, mapped by `ssl.principal.mapping.rules`; `None` if the client sent none.
    pub(crate) certificate_name: Option<String>,
    /// The client, if it is inside this process.
    pub(crate) in_process: Option<Box<InProcessClient>>,
    /// The number of [`Hold`]s that exist.
    pub(super) holds: Cell<u32>,
    /// The end of the last mute by [`ConnectionContext::mute_until`].
    pub(super) muted_until: Cell<Option<Instant>>,
    /// Set by [`ConnectionContext::read_to_end`].
    pub(super) reads_to_end: Cell<bool>,
    /// The requests that are not done.
    pub(crate) backlog: Backlog,
}

/// Keeps later requests of a connection from their ordered stage until it is dropped.
#[derive(Debug)]
pub(crate) struct Hold<S>(Rc<Connection<S>>);

impl<S> Drop for Hold<S> {
    fn drop(&mut self) {
        self.0.holds.set(self.0.holds.get() - 1);
    }
}

impl<S> Connection<S> {
    /// Extends the ordered stage of the current request into its waiting stage, which must own the result.
    pub(crate) fn hold_later_requests(self: &Rc<Self>) -> Hold<S> {
        self.holds.set(self.holds.get() + 1);
        Hold(self.clone())
    }
}

impl<S> Deref for Connection<S> {
    type Target = ConnectionContext;

    fn deref(&self) -> &ConnectionContext {
        &self.context
    }
}

impl ConnectionContext {
    /// The client's address as Kafka prints it: `/127.0.0.1`.
    pub(crate) fn client_host(&self) -> &str {
        self.client_host.get_or_init(|| format!("/{}", self.peer_address.ip()))
    }

    /// Mutes the connection from the end of the current request's ordered stage, whenever its answer is sent.
    pub(crate) fn mute_until(&self, until: Instant) {
        self.muted_until.set(self.muted_until.get().max(Some(until)));
    }

    /// Has all requests handled that the client sent before it closed the connection, even behind a full pipeline. A client
    /// that awaits no answers takes them for delivered.
    pub(crate) fn read_to_end(&self) {
        self.reads_to_end.set(true);
    }

    /// A context for handler tests: a loopback plaintext connection.
    #[cfg(test)]
    pub(crate) fn for_tests(id: u64) -> ConnectionContext {
        let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
        ConnectionContext { id, ..Self::outside_network("PLAINTEXT", loopback, loopback) }
    }

    /// The context of a connection that no network thread serves. It has no id.
    pub fn outside_network(listener: &str, local_address: SocketAddr, peer_address: SocketAddr) -> Self {
        ConnectionContext {
            id: 0,
            listener: Arc::from(listener),
            security_protocol: SecurityProtocol::Plaintext,
            local_address,
            peer_address,
            client_host: OnceCell::new(),
            peer_certificates: Vec::new(),
            certificate_name: None,
            in_process: None,
            holds: Cell::new(0),
            muted_until: Cell::new(None),
            reads_to_end: Cell::new(false),
            backlog: Default::default(),
        }
    }
}
