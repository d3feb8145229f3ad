//! The networks that serve the APIs, each with the gate before its handler.
//!
//! A network is generic over its handler, and generic code gets the optimisation of the crate that instantiates it. These
//! types have no parameter, so every network loop is compiled here, whichever crate starts it.

use std::io;
use std::sync::Arc;

use tokio::net::UnixStream;
use weir_quorum::{Controller, PeerService};

use super::dispatch::{Apis, ControllerApis};
use super::table::{Api, PrivateRow};
use crate::broker::Broker;
use crate::cluster::administration::Administration;
use crate::net::{BoundNetwork, InProcessClient, InProcessNetwork, Network, SuperviseThreads};
use crate::peers::load_exchange::LoadExchange;
use crate::peers::quorum::{ControllerListener, SessionCalls};
use crate::security::Security;
use crate::security::gate::Gate;

/// All APIs of a broker, behind the gate.
pub struct GatedApis(Arc<Gate<Apis>>);

impl GatedApis {
    /// The APIs of this crate, and those with an `administrative` or a `private` row.
    pub fn new(broker: Arc<Broker>, administrative: &'static [Api], private: Vec<PrivateRow>) -> Self {
        let security = broker.administration.security.clone();
        Self(Arc::new(Gate { inner: Apis::new(broker, administrative, private), security }))
    }
}

/// The network of the listeners for clients and brokers.
pub struct BrokerNetwork(Network<Gate<Apis>>);

impl BrokerNetwork {
    /// Starts the network threads and accepts connections.
    pub fn start(bound: BoundNetwork, apis: GatedApis) -> io::Result<Self> {
        bound.start(apis.0).map(Self)
    }

    /// The supervisor of the network threads.
    pub fn supervisor(&self) -> Arc<dyn SuperviseThreads> {
        self.0.supervisor()
    }

    /// See [`Network::shutdown`].
    pub fn shutdown(self) {
        self.0.shutdown();
    }
}

/// The network for clients inside this process. Its thread starts with the first connection.
#[derive(Clone)]
pub struct InnerNetwork(Arc<InProcessNetwork<Gate<Apis>>>);

impl InnerNetwork {
    /// A network with the settings of `beside`. The APIs see its connections as those of `listener`.
    pub fn new(beside: &BoundNetwork, listener: &str, apis: &GatedApis) -> Self {
        Self(Arc::new(InProcessNetwork::new(beside, listener, apis.0.clone())))
    }

    /// Opens a connection of `client`, and returns the client's end, which belongs to the caller's runtime.
    pub fn connect(&self, client: InProcessClient) -> io::Result<UnixStream> {
        self.0.connect(client)
    }

    /// The supervisor of the network thread.
    pub fn supervisor(&self) -> Arc<dyn SuperviseThreads> {
        self.0.clone()
    }

    /// Whether no thread has been started.
    pub fn is_unused(&self) -> bool {
        self.0.is_unused()
    }

    /// Stops as [`Network::shutdown`] does, and refuses later connections.
    pub fn shutdown(&self) {
        self.0.shutdown();
    }

    /// Stops without waiting for the thread, which a disk may hold.
    pub fn abandon(&self) {
        self.0.abandon();
    }
}

/// The network of the controller listeners.
pub struct ControllerNetwork(Network<Gate<ControllerListener<ControllerApis>>>);

impl ControllerNetwork {
    /// Starts the network thread, which answers the members of the quorum at once.
    pub fn start(
        bound: BoundNetwork,
        security: Arc<Security>,
        service: PeerService,
        session_calls: Arc<SessionCalls>,
        exchange: Arc<LoadExchange>,
    ) -> io::Result<Self> {
        let inner = ControllerListener::new(security.clone(), service, session_calls, exchange);
        bound.start(Arc::new(Gate { inner, security })).map(Self)
    }

    /// Accepts forwarded changes from now on.
    pub fn set_controller(&self, controller: Arc<Controller>) {
        self.0.handler().inner.set_controller(controller);
    }

    /// Answers the APIs that need no broker from now on, also those with an `administrative` row.
    pub fn set_apis(&self, administration: Arc<Administration>, administrative: &'static [Api]) {
        self.0.handler().inner.set_apis(ControllerApis::new(administration, administrative));
    }

    /// See [`Network::shutdown`].
    pub fn shutdown(self) {
        self.0.shutdown();
    }
}
