//! The node that `weir serve` runs: a broker, with or without a controller in it, or a controller alone
//! (`process.roles`).

use std::net::SocketAddr;
use std::sync::Arc;

use weir_broker::process::{StartError, StartInterrupt};
use weir_broker::security::Security;
use weir_client::host::{ConsoleSetup, DeliveryHost, DeliveryService, Host, WebListener};
use weir_client::validator::Validator;
use weir_config::BrokerConfig;
use weir_copies::backup::choose_cluster;
use weir_private::search::Schemas;

use super::Formatted;
use super::Server;
use super::controller_node::ControllerNode;
use super::host::ServiceHost;
use super::host::delivery::{self, DeliveryNode};
use super::zone;

/// The web listener with its console.
type Web = (WebListener, ConsoleSetup);

/// A running node.
pub enum Node {
    /// A broker, which may be a controller too.
    Broker(Box<Server>),
    /// A controller alone.
    Controller(Box<ControllerNode>),
}

impl Node {
    /// Starts the node that the configuration describes, and returns once it is up. `interrupt` ends a start that waits
    /// for other nodes.
    pub fn start(config: BrokerConfig, interrupt: &StartInterrupt) -> Result<Self, StartError> {
        Self::start_with(config, interrupt, |_| {})
    }

    /// Like [`Self::start`]. `adapt` may change a broker's security, which the settings describe; tests do.
    pub(crate) fn start_with(
        mut config: BrokerConfig,
        interrupt: &StartInterrupt,
        adapt: impl FnOnce(&mut Security),
    ) -> Result<Self, StartError> {
        choose_cluster(&mut config)?;
        Formatted::read(&config.metadata_log_dir)?.apply_to(&mut config);
        if config.roles.is_controller_only() {
            ControllerNode::start(&config, interrupt).map(|node| Self::Controller(Box::new(node)))
        } else {
            zone::take_from_kubernetes(&mut config)?;
            Server::start(&config, interrupt, adapt).map(|server| Self::Broker(Box::new(server)))
        }
    }

    /// Each listener's name and the address it is bound to.
    pub fn addresses(&self) -> &[(Arc<str>, SocketAddr)] {
        match self {
            Self::Broker(server) => server.addresses(),
            Self::Controller(node) => node.addresses(),
        }
    }

    /// The address of this broker that the clients of a listener are told, in words; `None` for a listener of controllers.
    pub fn advertised(&self, listener: &str) -> Option<String> {
        match self {
            Self::Broker(server) => server.advertised(listener),
            Self::Controller(_) => None,
        }
    }

    /// The address that serves metrics and health.
    pub fn http_address(&self) -> Option<SocketAddr> {
        match self {
            Self::Broker(server) => server.http_address(),
            Self::Controller(node) => node.http_address(),
        }
    }

    /// The cluster's id.
    pub fn cluster_id(&self) -> Arc<str> {
        match self {
            Self::Broker(server) => server.cluster_id(),
            Self::Controller(node) => node.cluster_id(),
        }
    }

    /// This node as the host of services; `None` on a controller alone. Only the first call gets the web listener.
    pub fn host(&mut self) -> Option<(Arc<dyn Host>, Option<Web>)> {
        let Self::Broker(server) = self else { return None };
        let host = service_host(server);
        let listener =
            server.web.take().map(|web| web.open(&host, &server.endpoints, &server.broker.console.sign_in_links));
        Some((host, listener))
    }

    /// This node as the host of deliveries; `None` on a controller alone.
    pub fn delivery_host(&self) -> Option<Arc<dyn DeliveryHost>> {
        let Self::Broker(server) = self else { return None };
        Some(Arc::new(DeliveryNode::new(service_host(server), server.delivery.clone(), &server.broker)))
    }

    /// Has `service` answer the commands and questions about deliveries. Until then, they wait.
    pub fn install_deliveries(&self, service: Arc<dyn DeliveryService>) {
        if let Self::Broker(server) = self {
            delivery::install(service, service_host(server), &server.broker);
        }
    }

    /// Has `validator` check the records of topics that ask for it. Until then, their producers are told to retry.
    pub fn install_validator(&self, validator: Arc<dyn Validator>) {
        if let Self::Broker(server) = self {
            server.broker.validation.install(validator);
        }
    }

    /// Has searches decode records with `schemas`. Until then, their clients are told to retry.
    pub fn install_schemas(&self, schemas: Arc<dyn Schemas>) {
        if let Self::Broker(server) = self {
            server.broker.console.searches.install(schemas);
        }
    }

    #[cfg(test)]
    pub(crate) fn broker(&self) -> &weir_broker::broker::Broker {
        let Self::Broker(server) = self else { panic!("the node is a controller alone") };
        &server.broker
    }

    /// Stops the node in an orderly way.
    pub fn shutdown(self) {
        match self {
            Self::Broker(server) => server.shutdown(),
            Self::Controller(node) => node.shutdown(),
        }
    }
}

fn service_host(server: &Server) -> Arc<ServiceHost> {
    Arc::new(ServiceHost {
        node: server.broker.administration.clone(),
        clients: server.own_clients.clone(),
        listener: server.web.as_ref().map(|web| web.secured_as()),
    })
}
