//! Binds a broker's listeners: for clients, for controllers and for HTTP.

use std::net::SocketAddr;
use std::sync::Arc;

use weir_broker::net::{self, BoundNetwork, ListenerSecurity, NetworkConfig};
use weir_broker::process::StartError;
use weir_broker::security::Security;
use weir_broker::security::settings::check_controller_principal;
use weir_broker::security::tls::Certificates;
use weir_config::connection_limits::connection_limits;
use weir_config::effective::Layers;
use weir_config::{BrokerConfig, ListenerConfig, key};

use super::controller;
use super::host::BoundWeb;
use super::security::login_max_bytes;
use crate::observe::http;

/// Listeners that are bound, and accept no connection yet.
pub(super) struct Listeners {
    pub(super) network: BoundNetwork,
    /// On a node with other controllers.
    pub(super) controllers: Option<BoundNetwork>,
    pub(super) http: Option<http::Bound>,
    pub(super) web: Option<BoundWeb>,
    /// The name and the address of each listener of clients, then of controllers.
    pub(super) addresses: Vec<(Arc<str>, SocketAddr)>,
}

impl Listeners {
    pub(super) fn bind(
        config: &BrokerConfig,
        security: &Security,
        certificates: &Arc<Certificates>,
    ) -> Result<Self, StartError> {
        let network = bind(config, certificates)?;
        let controllers = controller::bind(config, certificates)?;
        check_controller_principal(config, security)?;
        let addresses = [&network].into_iter().chain(&controllers).flat_map(BoundNetwork::local_addresses).collect();
        Ok(Self {
            network,
            controllers,
            http: http::bind(config)?,
            web: BoundWeb::bind(config, certificates)?,
            addresses,
        })
    }
}

/// Binds the client listeners.
fn bind(config: &BrokerConfig, certificates: &Arc<Certificates>) -> Result<BoundNetwork, StartError> {
    let settings = &config.settings;
    let buffer = |key| usize::try_from(settings.number(key)).ok();
    let network = NetworkConfig {
        network_threads: config.network_threads,
        // The host names in `max.connections.per.ip.overrides` are looked up before the first connection is accepted.
        connection_limits: connection_limits(Layers::of_settings(settings), |_| Vec::new())?,
        connections_max_idle: config.connections_max_idle,
        socket_listen_backlog_size: settings.get(key!("socket.listen.backlog.size")),
        socket_send_buffer_bytes: buffer(key!("socket.send.buffer.bytes")),
        socket_receive_buffer_bytes: buffer(key!("socket.receive.buffer.bytes")),
        socket_request_max_bytes: config.max_request_bytes,
        queued_max_request_bytes: match settings.number(key!("queued.max.request.bytes")) {
            0 => u64::MAX,
            bytes => u64::try_from(bytes).unwrap_or(NetworkConfig::DEFAULT_QUEUED_MAX_REQUEST_BYTES),
        },
        login_max_bytes: login_max_bytes(config),
        ..NetworkConfig::default()
    };
    let listeners = net_listeners(config, &config.listeners, certificates)?;
    Ok(BoundNetwork::bind(network, listeners)?)
}

/// Converts the configuration of listeners for the network.
pub(super) fn net_listeners(
    config: &BrokerConfig,
    listeners: &[ListenerConfig],
    certificates: &Arc<Certificates>,
) -> Result<Vec<net::ListenerConfig>, StartError> {
    let listener = |listener: &ListenerConfig| {
        let security = if listener.protocol.uses_tls() {
            ListenerSecurity::Tls(certificates.accepting(&listener.name, listener.protocol)?)
        } else {
            ListenerSecurity::Plaintext
        };
        let name = listener.name.as_str().into();
        // Clients that have a listener of their own cannot shut other brokers out.
        let is_protected = listeners.len() > 1 && listener.name == config.inter_broker_listener;
        Ok(net::ListenerConfig {
            name,
            host: listener.host.clone(),
            port: listener.port,
            security,
            uses_sasl: listener.protocol.uses_sasl(),
            is_protected,
        })
    };
    listeners.iter().map(listener).collect()
}
