//! Starts this node's controller: alone, or together with the others of its quorum.
//!
//! With other controllers, members must be answered before this node can lead or follow. So its controller listeners
//! are served first, on a network thread that carries no data, and then the start waits for the quorum. A node that is
//! only a broker has no controller listener: it opens sessions with the controllers and is called over them.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;
use weir_broker::api::networks::ControllerNetwork;
use weir_broker::cluster::features::FEATURES;
use weir_broker::net::{BoundNetwork, NetworkConfig};
use weir_broker::peers::controller_client::ControllerClient;
use weir_broker::peers::load_exchange::LoadExchange;
use weir_broker::peers::quorum::{PeerLinks, SessionCalls, Sessions, TcpPeerTransport, liveness_config};
use weir_broker::process::{StartError, StartInterrupt};
use weir_broker::security::Security;
use weir_broker::security::sealed_settings;
use weir_broker::security::settings::{Dialled, own_login};
use weir_broker::security::tls::Certificates;
use weir_config::catalog::Catalog;
use weir_config::connection_limits::ConnectionLimits;
use weir_config::connection_limits::listener_limits;
use weir_config::effective::Layers;
use weir_config::internal_topics::{OFFSETS_KEYS, TOPIC_KEYS, announced_brokers};
use weir_config::{BrokerConfig, QuorumConfig, SecurityProtocol, Settings, host_name, key};
use weir_controller::decide::Defaults;
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::ordered::Ordered;
use weir_protocol::own_topics::{DELIVERIES_TOPIC, USAGE_TOPIC};
use weir_quorum::forward::MAX_FORWARDED_BYTES;
use weir_quorum::{
    ConfiguredVoters, Controller, ControllerConfig, ControllerEndpoint, MAX_PEER_RPC_BYTES, MemberRecord, PeerConfig,
    StartError as ControllerError,
};
use weir_storage::manager::{LogManager, MetadataLogRecord};

use super::listeners::net_listeners;
use super::security::login_max_bytes;

/// The most connections to the controller listeners: a few from each node, and tools.
const MAX_CONNECTIONS: usize = 16_384;

/// The most bytes that requests on controller listeners may hold in all, while they are received or wait.
const MAX_QUEUED_BYTES: u64 = 256 << 20;

/// Replication factor of a topic for which neither the request nor the configuration sets one, if there are enough
/// brokers.
const DEFAULT_REPLICATION_FACTOR: i16 = 3;

/// The largest size of a frame's header.
const HEADER_BYTES: usize = 64 * 1024;

/// A controller, and its connections to others.
pub(super) struct RunningController {
    pub(super) controller: Arc<Controller>,
    /// The controller listeners, on a node with other controllers.
    pub(super) network: Option<ControllerNetwork>,
    pub(super) client: Arc<ControllerClient>,
}

/// Binds the controller listeners of a node with other controllers.
pub(super) fn bind(
    config: &BrokerConfig,
    certificates: &Arc<Certificates>,
) -> Result<Option<BoundNetwork>, StartError> {
    let Some(quorum) = config.quorum.as_ref().filter(|quorum| !quorum.listeners.is_empty()) else { return Ok(None) };
    let network = NetworkConfig {
        thread_name: "weir-peers",
        network_threads: 1,
        connection_limits: ConnectionLimits {
            max: MAX_CONNECTIONS,
            ..listener_limits(Layers::of_settings(&config.settings))
        },
        socket_send_buffer_bytes: None,
        socket_receive_buffer_bytes: None,
        socket_request_max_bytes: MAX_PEER_RPC_BYTES.max(MAX_FORWARDED_BYTES) + HEADER_BYTES,
        queued_max_request_bytes: MAX_QUEUED_BYTES,
        login_max_bytes: login_max_bytes(config),
        ..NetworkConfig::default()
    };
    let listeners = net_listeners(config, &quorum.listeners, certificates)?;
    Ok(Some(BoundNetwork::bind(network, listeners)?))
}

/// Starts the controller. Returns once it leads or follows a leader, and its image is complete.
pub(super) fn start(
    config: &BrokerConfig,
    security: &Arc<Security>,
    logs: &LogManager,
    bound: Option<BoundNetwork>,
    certificates: &Arc<Certificates>,
    interrupt: &StartInterrupt,
) -> Result<RunningController, StartError> {
    let Some(quorum) = &config.quorum else {
        let controller = Arc::new(Controller::start(controller_config(config, logs))?);
        let client = Arc::new(ControllerClient::new(controller.clone(), None, Arc::default()));
        return Ok(RunningController { controller, network: None, client });
    };
    let links = Arc::new(links(config, quorum, certificates)?);
    let exchange = Arc::new(LoadExchange::default());
    let session_calls = Arc::new(SessionCalls::default());
    let ports = bound.iter().flat_map(|bound| bound.local_addresses());
    let ports: Vec<u16> = ports.map(|(_, address)| address.port()).collect();
    let base = controller_config(config, logs);
    let transport = Arc::new(TcpPeerTransport::new(Arc::clone(&links), Arc::clone(&session_calls)));
    let starting = Controller::launch(ControllerConfig {
        endpoints: quorum.endpoints(config.node_id, &ports, &host_name().unwrap_or_else(|| "localhost".to_owned())),
        peers: Some(PeerConfig {
            transport: transport.clone(),
            voters: quorum.voters.clone(),
            may_vote: config.roles.controller,
            auto_join: config.settings.flag(key!("controller.quorum.auto.join.enable")),
            timing: quorum.timing,
            liveness: config.roles.controller.then(|| liveness_config(&config.settings)),
            leader_rebalance_interval: leader_rebalance_interval(&config.settings),
        }),
        ..base
    })?;
    let member = starting.node_id();
    let service = starting.peer_service().ok_or(StartError::Controller(ControllerError::Stopped))?;
    let (mut network, mut sessions) = (None, None);
    match bound {
        Some(bound) => {
            let started = ControllerNetwork::start(bound, security.clone(), service, session_calls, exchange.clone());
            network = Some(started.map_err(StartError::Thread)?);
        }
        None => {
            let _on_its_runtime = starting.runtime().enter();
            let sessions = sessions.insert(Sessions::new(member, Arc::clone(&links), service));
            transport.set_own_sessions(sessions);
            sessions.keep(configured_endpoints(&quorum.voters));
        }
    }
    interrupt.abort_with(starting.abort_handle());
    let ready = starting.ready();
    interrupt.quorum_found();
    let controller = match ready {
        Ok(controller) => Arc::new(controller),
        Err(error) => {
            network.into_iter().for_each(ControllerNetwork::shutdown);
            return Err(if interrupt.is_interrupted() { StartError::Interrupted } else { error.into() });
        }
    };
    if let Some(network) = &network {
        network.set_controller(Arc::clone(&controller));
    }
    if let Some(sessions) = sessions {
        let configured = configured_endpoints(&quorum.voters);
        controller.runtime().spawn(sessions.follow(configured, Arc::downgrade(&controller)));
    }
    let client = Arc::new(ControllerClient::new(controller.clone(), Some(links), exchange));
    Ok(RunningController { controller, network, client })
}

/// The controllers' addresses in the configuration.
fn configured_endpoints(voters: &ConfiguredVoters) -> Vec<ControllerEndpoint> {
    match voters {
        ConfiguredVoters::Named(voters) => voters.values().flatten().cloned().collect(),
        ConfiguredVoters::Bootstrap(servers) => servers.clone(),
    }
}

/// The part of a controller's configuration that is the same with and without other controllers.
pub(super) fn controller_config(config: &BrokerConfig, logs: &LogManager) -> ControllerConfig {
    let settings = &config.settings;
    let dirs = logs.dirs();
    let metadata_dir = dirs.iter().find(|dir| dir.path == config.metadata_log_dir).unwrap_or(&dirs[0]);
    let default_replication =
        settings.set("default.replication.factor").map(|_| settings.get::<i16>(key!("default.replication.factor")));
    let supported = FEATURES.iter().map(|feature| (Arc::from(feature.name), (feature.min, feature.max)));
    let automatic = FEATURES.iter().filter(|feature| feature.is_automatic).map(|feature| Arc::from(feature.name));
    ControllerConfig {
        node_id: config.node_id,
        directory_id: metadata_dir.id,
        member_record: logs.metadata_log_record(metadata_dir.id).map(|record| Arc::new(Recorded(record)) as _),
        directory: metadata_dir.path.clone(),
        keyring: logs.keyring(metadata_dir.id),
        cluster_id: cluster_id(config, logs),
        endpoints: Vec::new(),
        peers: None,
        catalog: Arc::new(Catalog::new(settings.clone()).checking(sealed_settings::check)),
        defaults: Defaults {
            num_partitions: settings.get(key!("num.partitions")),
            replication_factor: default_replication.unwrap_or(DEFAULT_REPLICATION_FACTOR),
            replication_follows_brokers: default_replication.is_none(),
            announced_brokers: announced_brokers(settings),
            has_master_key: config.is_encrypted(),
            internal_replication: internal_replication(settings),
            delete_topic_enable: settings.flag(key!("delete.topic.enable")),
            supported_features: supported.into_map(),
            automatic_features: automatic.into_set(),
            auto_finalize_features: settings.flag(key!("auto.finalize.features.enable")),
            finalize_delay: Defaults::FINALIZE_DELAY,
            balances_if_new: weir_config::balancer::is_on_if_new(settings),
            mutation_window: weir_broker::metering::quota::window(
                settings,
                key!("controller.quota.window.num"),
                key!("controller.quota.window.size.seconds"),
            ),
        },
    }
}

/// The id of this node's cluster, if it is known. `cluster.id` only names a new cluster. No directory gets that id
/// before this node belongs to the cluster, so that a failed first start leaves nothing that a later one must obey.
fn cluster_id(config: &BrokerConfig, logs: &LogManager) -> Option<Arc<str>> {
    let (recorded, configured) = (logs.cluster_id(), config.cluster_id.clone());
    if let (Some(recorded), Some(configured)) = (&recorded, &configured)
        && recorded != configured
    {
        tracing::warn!(
            "cluster.id={configured} has no effect: the data of this node belongs to cluster {recorded}, which keeps \
             its id"
        );
    }
    recorded.or(configured).map(Arc::from)
}

/// `meta.properties` of the directory that holds the metadata log.
struct Recorded(MetadataLogRecord);

impl MemberRecord for Recorded {
    fn member(&self) -> Option<Uuid> {
        self.0.id()
    }

    fn set_member(&self, id: Uuid) -> io::Result<()> {
        self.0.set_id(id)
    }
}

/// Replication factor of internal topics, once that many brokers are in service.
fn internal_replication(settings: &Settings) -> BTreeMap<Arc<str>, i16> {
    let of_coordinators =
        TOPIC_KEYS.into_iter().map(|keys| (keys.topic.name.into(), settings.get(keys.replication_factor)));
    let of_weir =
        [USAGE_TOPIC, DELIVERIES_TOPIC].map(|name| (name.into(), settings.get(OFFSETS_KEYS.replication_factor)));
    of_coordinators.chain(of_weir).into_map()
}

fn leader_rebalance_interval(settings: &Settings) -> Option<Duration> {
    let seconds = settings.number(key!("leader.imbalance.check.interval.seconds")).unsigned_abs();
    settings.flag(key!("auto.leader.rebalance.enable")).then(|| Duration::from_secs(seconds))
}

/// The connections to other controllers' listeners.
fn links(
    config: &BrokerConfig,
    quorum: &QuorumConfig,
    certificates: &Arc<Certificates>,
) -> Result<PeerLinks, StartError> {
    let tls = |name, protocol: SecurityProtocol| {
        protocol.uses_tls().then(|| certificates.dialling(name, protocol)).transpose()
    };
    let first = tls(&quorum.listener_name, quorum.protocol)?;
    let mut links = PeerLinks::new(first, own_login(config, Dialled::Controllers)?);
    for (name, protocol) in &quorum.other_listeners {
        if protocol.uses_sasl() {
            tracing::info!(
                listener = name,
                "connections to controllers on this listener use the settings of the first listener"
            );
            continue;
        }
        // A further listener may be for tools alone, and then needs no settings for dialling.
        match tls(name, *protocol) {
            Ok(tls) => links.add_listener(name, tls),
            Err(error) => tracing::info!(listener = name, %error, "controllers cannot be reached on this listener"),
        }
    }
    Ok(links)
}

/// The trouble of a node that no longer applies metadata.
pub(super) fn failure(controller: &Controller) -> Option<Trouble> {
    controller.failure().map(|failure| Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: "The metadata of this node are no longer updated".to_owned(),
        effect: format!("All else that it reports may be out of date. The cause: {failure}."),
        next: "remove that cause, and restart the node".to_owned(),
    })
}
