//! The state that the APIs keep for each connection. The network holds it, and never looks inside.

use std::cell::{Cell, OnceCell, RefCell};
use std::time::Instant;

use weir_protocol::ids::BrokerId;

use super::records::fetch::Watched;
use super::relay::forwarding::Forwarding;
use super::relay::inlets::Inlets;
use super::relay::receiving::Receiving;
use super::zones::Tallies;
use crate::metering::clients::Activity;
use crate::metering::quota::ConnectionAccounts;
use crate::metering::telemetry::Instance;
use crate::net;
use crate::security::{Session, WithSession};

/// A connection, as the APIs see it.
pub(super) type Connection = net::Connection<ConnectionState>;

/// The state of one connection.
#[derive(Debug)]
pub struct ConnectionState {
    /// The client's identity, and the state of its login.
    pub session: Session,
    /// The accounts of the client's quotas.
    pub(super) accounts: ConnectionAccounts,
    /// Its requests and records, for the list of clients.
    pub(super) activity: RefCell<Activity>,
    /// The client id under which it is in that list.
    pub(super) client_id: RefCell<Option<Box<str>>>,
    /// The counters of its traffic between zones.
    pub(super) tallies: RefCell<Option<Box<Tallies>>>,
    /// The broker that has passed the client on.
    pub(super) passed_on_by: Cell<Option<BrokerId>>,
    /// Set once this broker has stood in for a leader.
    pub(super) forwarding: OnceCell<Box<Forwarding>>,
    /// Set once a client that names its zone has produced while the relay runs.
    pub(super) inlets: OnceCell<Box<RefCell<Inlets>>>,
    /// Set if a stand-in forwards the requests.
    pub(super) receiving: OnceCell<Box<Receiving>>,
    /// Set by the ApiVersions handler.
    pub client_software: OnceCell<ClientSoftware>,
    /// Whether the client can connect again to the address that it has used, once that has been asked.
    pub(super) can_use_address_again: OnceCell<bool>,
    /// Whether the client has sent a Metadata request over this connection.
    pub(super) has_asked_for_metadata: Cell<bool>,
    /// The number of the broker's last roll call when a follower's fetch was last answered here.
    pub(super) roll_call: Cell<u64>,
    /// The partitions that its last fetch has watched. The next one takes them.
    pub(super) watched: RefCell<Option<Box<Watched>>>,
    /// Whether a share session may end with this connection.
    pub(super) has_share_session: Cell<bool>,
    /// The client instance, while a subscription asks it for metrics.
    pub(super) telemetry: RefCell<Option<Box<Instance>>>,
}

impl ConnectionState {
    /// Whether a stand-in forwards the requests. It has charged their quotas.
    pub(super) fn is_forwarded(&self) -> bool {
        self.receiving.get().is_some()
    }
}

/// The software that a client names in ApiVersions (KIP-511).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientSoftware {
    /// `client_software_name`.
    pub name: String,
    /// `client_software_version`.
    pub version: String,
}

impl ClientSoftware {
    /// Whether it is Weir's own client.
    pub(super) fn is_weir(&self) -> bool {
        self.name == "weir"
    }

    /// Whether it is librdkafka, or a binding that gives its own name: `rdkafka-ruby`, `confluent-kafka-python`.
    pub(super) fn is_librdkafka(&self) -> bool {
        const BINDINGS: [&str; 4] = ["python", "go", "dotnet", "javascript"];
        self.name.contains("rdkafka")
            || self.name.strip_prefix("confluent-kafka-").is_some_and(|language| BINDINGS.contains(&language))
    }
}

impl WithSession for ConnectionState {
    fn new(session: Session) -> Self {
        Self {
            session,
            accounts: ConnectionAccounts::default(),
            activity: RefCell::new(Activity::new(Instant::now())),
            client_id: RefCell::new(None),
            tallies: RefCell::new(None),
            passed_on_by: Cell::new(None),
            forwarding: OnceCell::new(),
            inlets: OnceCell::new(),
            receiving: OnceCell::new(),
            client_software: OnceCell::new(),
            can_use_address_again: OnceCell::new(),
            has_asked_for_metadata: Cell::new(false),
            roll_call: Cell::new(0),
            watched: RefCell::new(None),
            has_share_session: Cell::new(false),
            telemetry: RefCell::new(None),
        }
    }

    fn session(&self) -> &Session {
        &self.session
    }
}
