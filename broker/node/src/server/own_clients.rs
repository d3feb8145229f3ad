//! Makes the clients by which services inside this node use the cluster.
//!
//! A service speaks Kafka through [`weir_client`], so ACLs, quotas, limits and the audit log apply with no code of its own.
//!
//! | the client acts | on this node, over a socket pair | on another broker, after the node's login |
//! |---|---|---|
//! | for a user | it is that user | the node passes the user on |
//! | as the node | nothing is checked, charged or audited | it has the rights of the node's principal |
//! | for the cluster | likewise | nothing is checked, charged or audited there either |

use std::sync::{Arc, Weak};
use std::time::Duration;
use std::{fmt, io};

use weir_broker::api::networks::InnerNetwork;
use weir_broker::net::{InProcessClient, User};
use weir_broker::peers::{Peers, Purpose};
use weir_client::{Address, Client, ClientConfig, ClientError, Dialler, Dialling, Socket};
use weir_controller::record::BrokerEndpoint;
use weir_quorum::Controller;

/// Time that the node itself waits for an answer, and a batch of its own for the replicas.
const NODE_TIMEOUT: Duration = Duration::from_secs(10);

/// The source of clients. Neither it nor a client keeps a broker alive that has stopped.
#[derive(Clone)]
pub(super) struct OwnClients {
    /// This broker's endpoint on the listener that brokers use among themselves.
    address: Address,
    pub(super) network: InnerNetwork,
    peers: Arc<Peers>,
    controller: Weak<Controller>,
}

impl OwnClients {
    /// The clients of a broker that registers `endpoints`, and is dialled by other brokers on `listener`.
    pub(super) fn new(
        listener: &str,
        endpoints: &[BrokerEndpoint],
        network: InnerNetwork,
        peers: Arc<Peers>,
        controller: &Arc<Controller>,
    ) -> Self {
        let endpoint = endpoints.iter().find(|endpoint| *endpoint.name == *listener);
        let endpoint = endpoint.expect("the configuration names one of the broker's listeners");
        let address = Address::new(&*endpoint.host, endpoint.port);
        Self { address, network, peers, controller: Arc::downgrade(controller) }
    }

    /// A client that is the node itself. It tries each operation once, and dials nothing until it is used.
    pub(super) fn of_node(&self, purpose: Purpose) -> Client {
        let config = self.config(purpose, None);
        Client::new(ClientConfig { request_timeout: NODE_TIMEOUT, max_attempts: 1, ..config })
    }

    /// The settings of a service's client that is the node itself.
    pub(super) fn of_service(&self) -> ClientConfig {
        self.config(Purpose::Service, None)
    }

    /// The settings of a client that every broker takes for its own node.
    pub(super) fn of_cluster(&self) -> ClientConfig {
        self.config(Purpose::Service, Some(InProcessClient::Node))
    }

    /// The settings of a client that acts for `user`.
    pub(super) fn for_user(&self, user: User, client_id: String) -> ClientConfig {
        ClientConfig { client_id, ..self.config(Purpose::Service, Some(InProcessClient::User(user))) }
    }

    fn config(&self, purpose: Purpose, passed_on: Option<InProcessClient>) -> ClientConfig {
        ClientConfig {
            client_id: self.peers.client_id(purpose),
            dialler: Some(Arc::new(OwnDialler { node: self.clone(), purpose, passed_on })),
            connect_timeout: purpose.connect_timeout(),
            ..ClientConfig::new(vec![self.address.clone()])
        }
    }
}

struct OwnDialler {
    node: OwnClients,
    purpose: Purpose,
    /// The client that other brokers are told of; `None` leaves it at the node's principal.
    passed_on: Option<InProcessClient>,
}

impl Dialler for OwnDialler {
    fn dial<'a>(&'a self, address: &'a Address) -> Dialling<'a> {
        let failed = |source| ClientError::Connect { address: address.clone(), source: Arc::new(source) };
        Box::pin(async move {
            if *address == self.node.address {
                let client = self.passed_on.clone().unwrap_or(InProcessClient::Node);
                let (reader, writer) = self.node.network.connect(client).map_err(failed)?.into_split();
                return Ok(Socket { reader: Box::new(reader), writer: Box::new(writer), usable_until: None });
            }
            let controller =
                self.node.controller.upgrade().ok_or_else(|| failed(io::Error::other("this node has stopped")))?;
            self.node.peers.open(controller, address, self.purpose, self.passed_on.as_ref()).await
        })
    }
}

impl fmt::Debug for OwnDialler {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OwnDialler")
            .field("purpose", &self.purpose)
            .field("passed_on", &self.passed_on)
            .finish_non_exhaustive()
    }
}

#[cfg(test)]
mod registry_tests;
#[cfg(test)]
mod tests;
