//! The connections of this node to other nodes' controller listeners.
//!
//! A connection answers requests in their order, so traffic that must not wait for the rest has a connection of its
//! own: see [`Lane`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::time::Instant;
use weir_client::{Address, ClientConfig, Login, PrivateCallError, TlsConfig};
use weir_private::numbers::{PrivateApi, TROUBLES_TAG};
use weir_private::troubles::Trouble;
use weir_protocol::messages::DescribeClusterRequest;
use weir_quorum::forward::MAX_FORWARDED_BYTES;
use weir_quorum::{ControllerEndpoint, MAX_PEER_RPC_BYTES, PeerError};

use super::link::{LONGEST_PAUSE, Link};

/// The most links, one for each endpoint and lane. Beyond that, the closed ones are forgotten.
const MAX_LINKS: usize = 4_096;

/// Timeout for making a connection, with its TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The most unanswered requests on one connection; further ones wait.
const MAX_IN_FLIGHT: usize = 64;

/// The kinds of traffic that do not wait for each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Lane {
    /// Entries, heartbeats and votes of the quorum.
    Raft,
    /// Snapshots, and other slow calls between members.
    Bulk,
    /// Requests that brokers make for themselves: registrations, heartbeats, reports.
    Life,
    /// ISR changes. One that ends a move can wait for a hand-over, which no heartbeat may.
    Isr,
    /// The steps of hand-overs, from the active controller.
    HandOver,
    /// Changes of the metadata that clients ask for.
    Changes,
    /// Questions about the quorum, scaling and the balancer. Their time limits are short, and a timeout closes the
    /// connection: the changes on it would be sent twice.
    Questions,
    /// Requests for calls to this node, which has no listener that others could dial.
    Session,
    /// Questions for troubles, and for presence. A node that still starts closes the connection at the former.
    Troubles,
}

/// Connections to controllers. All of them run on one runtime.
pub struct PeerLinks {
    /// The settings for the first of `controller.listener.names`, and for every endpoint that `others` lacks.
    config: ClientConfig,
    /// The settings for further listeners, by name.
    others: BTreeMap<String, ClientConfig>,
    links: Mutex<BTreeMap<(String, u16, Lane), Link>>,
}

impl PeerLinks {
    pub fn new(tls: Option<TlsConfig>, login: Option<Login>) -> Self {
        let mut config = ClientConfig::new(Vec::new());
        (config.tls, config.login) = (tls, login);
        config.connect_timeout = CONNECT_TIMEOUT;
        config.max_in_flight = MAX_IN_FLIGHT;
        config.max_response_bytes = MAX_PEER_RPC_BYTES.max(MAX_FORWARDED_BYTES);
        Self { config, others: BTreeMap::new(), links: Mutex::default() }
    }

    /// Dials the endpoints of `listener` with `tls` and no login. While a cluster moves to another controller listener,
    /// some controllers are reached at the old one and some at the new.
    pub fn add_listener(&mut self, listener: &str, tls: Option<TlsConfig>) {
        self.others.insert(listener.to_owned(), ClientConfig { tls, login: None, ..self.config.clone() });
    }

    /// Calls the node that listens at `endpoint`. Must be awaited on the runtime that drives the links.
    pub(crate) async fn call(
        &self,
        endpoint: &ControllerEndpoint,
        lane: Lane,
        api: PrivateApi,
        body: &[u8],
        timeout: Duration,
    ) -> Result<Bytes, PeerError> {
        const VERSION: i16 = 0;
        let deadline = Instant::now() + timeout;
        let link = self.link(endpoint, lane);
        let connection = tokio::time::timeout(timeout, link.connection()).await.map_err(|_| PeerError::TimedOut)??;
        let left = deadline.saturating_duration_since(Instant::now());
        connection.call_private(api, VERSION, body, left).await.map_err(|error| match error {
            PrivateCallError::TimedOut => PeerError::TimedOut,
            other => PeerError::Unreachable(other.to_string()),
        })
    }

    /// Resolves once the connection to `endpoint` breaks, or at once if it is refused. Dials if there is no connection.
    /// Must be awaited on the runtime that drives the links.
    pub(crate) async fn until_broken(&self, endpoint: &ControllerEndpoint, lane: Lane) {
        let link = self.link(endpoint, lane);
        loop {
            match link.connection().await {
                Ok(connection) => return connection.until_closed().await,
                Err(PeerError::Refused) => return,
                Err(_) => tokio::time::sleep(LONGEST_PAUSE).await,
            }
        }
    }

    /// [`PeerLinks::call`] for callers on any thread: the call runs on `runtime`.
    pub(crate) async fn call_on(
        self: &Arc<Self>,
        runtime: &Handle,
        endpoint: ControllerEndpoint,
        lane: Lane,
        api: PrivateApi,
        body: Bytes,
        timeout: Duration,
    ) -> Result<Bytes, PeerError> {
        let links = Arc::clone(self);
        let call = runtime.spawn(async move { links.call(&endpoint, lane, api, &body, timeout).await });
        call.await.unwrap_or_else(|_| Err(PeerError::Unreachable("the node is stopping".to_owned())))
    }

    /// The troubles of the controller at `endpoint`; `None` if it tells none. Must be awaited on the runtime that drives
    /// the links.
    pub(crate) async fn troubles(&self, endpoint: &ControllerEndpoint, question: Bytes) -> Option<Vec<Trouble>> {
        const CONTROLLERS: i8 = 2;
        let request = DescribeClusterRequest::default().with_endpoint_type(CONTROLLERS);
        let request = request.with_unknown_tagged_field(TROUBLES_TAG, question);
        let connection = self.link(endpoint, Lane::Troubles).connection().await.ok()?;
        let response = connection.call(&request, 1).await.ok()?;
        serde_json::from_slice(response.unknown_tagged_fields.get(&TROUBLES_TAG)?).ok()
    }

    fn link(&self, endpoint: &ControllerEndpoint, lane: Lane) -> Link {
        let mut links = self.links.lock();
        if links.len() >= MAX_LINKS {
            links.retain(|_, link| link.is_open());
        }
        let key = (endpoint.host.clone(), endpoint.port, lane);
        let config = self.others.get(&endpoint.listener).unwrap_or(&self.config);
        let new = || Link::new(Address::new(&endpoint.host, endpoint.port), config.clone());
        links.entry(key).or_insert_with(new).clone()
    }
}
