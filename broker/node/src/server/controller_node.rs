//! A node that is only a controller: it votes and leads in the metadata quorum, answers administration requests
//! (KIP-919), and holds no partition.
//!
//! It starts and stops like a broker, without everything that serves data. It uses only the directory of the metadata
//! log.

use std::net::SocketAddr;
use std::sync::Arc;

use weir_broker::api::networks::ControllerNetwork;
use weir_broker::cluster::administration::Administration;
use weir_broker::cluster::client_address::ClientAddresses;
use weir_broker::metering::quota::Quotas;
use weir_broker::metering::request_metrics::RequestMetrics;
use weir_broker::process::expiry_clock::ExpiryClock;
use weir_broker::process::lazy_thread::LazyThread;
use weir_broker::process::troubles::Troubles;
use weir_broker::process::{StartError, StartInterrupt};
use weir_broker::security::settings as security_settings;
use weir_broker::security::tls::Certificates;
use weir_config::BrokerConfig;
use weir_copies::backup::Restore;
use weir_protocol::ids::BrokerEpoch;
use weir_storage::manager::{LogManager, LogManagerConfig};

use super::at_rest;
use super::controller::{self, RunningController};
use super::disks::log_manager_config;
use super::security::start_security;
use super::step_back;
use crate::api::table::TABLE;
use crate::observe::http::{self, Harm, HttpServer, Monitored, Text};
use crate::observe::metrics::render_controller;
use crate::observe::restarts;
use crate::server::data_dirs;
use crate::server::tasks::balancer_thread;
use crate::serverless::Scaling;

/// A running controller without a broker.
pub struct ControllerNode {
    administration: Arc<Administration>,
    network: Option<ControllerNetwork>,
    logs: Arc<LogManager>,
    addresses: Vec<(Arc<str>, SocketAddr)>,
    http: HttpServer,
    scaling: Option<Scaling>,
    balancer: LazyThread,
}

impl ControllerNode {
    /// Starts the node. Returns once its controller leads or follows.
    pub(super) fn start(config: &BrokerConfig, interrupt: &StartInterrupt) -> Result<Self, StartError> {
        let troubles = Troubles::default();
        at_rest::begin(config, &troubles)?;
        let security = Arc::new(security_settings::security(config, &troubles)?.0);
        let certificates = Certificates::new(config, &security, &troubles);
        let bound = controller::bind(config, &certificates)?;
        security_settings::check_controller_principal(config, &security)?;
        let addresses = bound.iter().flat_map(|bound| bound.local_addresses()).collect();
        let http_listener = http::bind(config)?;
        data_dirs::look_at(config)?;
        let logs = LogManagerConfig { dirs: config.directories(), ..log_manager_config(config)? };
        let logs = Arc::new(step_back::noting_a_copy(config, || Ok(LogManager::open(logs)?))?);
        let http = HttpServer::start(http_listener).map_err(StartError::Thread)?;
        let RunningController { controller, network, client } =
            controller::start(config, &security, &logs, bound, &certificates, interrupt)?;
        logs.record_cluster_id(controller.cluster_id())?;
        step_back::settle(config, &controller)?;
        if let Some(restore) = Restore::begin(config, &controller, interrupt)? {
            restore.finish()?;
        }
        security_settings::check_master_key(config, &controller.image())?;
        certificates.join(&controller);
        let administration = Arc::new(Administration {
            quotas: Quotas::follow(&controller, config.node_id, &config.settings),
            id: config.node_id,
            settings: config.settings.clone(),
            controller_client: client,
            controller,
            reconfigurer: None,
            certificates,
            requests: RequestMetrics::default(),
            client_addresses: ClientAddresses::default(),
            security,
            troubles,
            newest_backup_ms: Default::default(),
            clock: Arc::new(ExpiryClock::since(None)),
        });
        start_security(&administration);
        if let Some(network) = &network {
            network.set_apis(administration.clone(), TABLE);
        }
        http.has_started(Arc::new(Monitor(administration.clone())));
        let scaling = Scaling::start(config, &administration)?;
        let balancer = balancer_thread(&administration);
        Ok(Self { administration, network, logs, addresses, http, scaling, balancer })
    }

    pub(super) fn addresses(&self) -> &[(Arc<str>, SocketAddr)] {
        &self.addresses
    }

    pub(super) fn http_address(&self) -> Option<SocketAddr> {
        self.http.address()
    }

    pub(super) fn cluster_id(&self) -> Arc<str> {
        Arc::clone(self.administration.controller.cluster_id())
    }

    /// Stops the node; an active controller hands over first.
    pub(super) fn shutdown(self) {
        drop(self.scaling);
        self.balancer.abandon();
        drop(self.http);
        // An active controller hands over before it stops, and must stay reachable for that.
        self.administration.controller.shutdown();
        self.network.into_iter().for_each(ControllerNetwork::shutdown);
        self.administration.security.audit.flush();
        self.logs.close(true, BrokerEpoch::NONE);
    }
}

/// Health and metrics of a node that is only a controller.
struct Monitor(Arc<Administration>);

impl Monitored for Monitor {
    fn unreadiness(&self) -> Option<String> {
        if let Some(failure) = self.0.controller.failure() {
            return Some(format!("the controller has stopped: {failure}"));
        }
        if let Some(full) = self.0.controller.disk_full() {
            return Some(full);
        }
        self.0.controller.active_controller().is_none().then(|| "no active controller is known".to_owned())
    }

    fn backlog(&self) -> Option<String> {
        restarts::backlog(&self.0)
    }

    fn harm_of_stop(&self) -> Harm {
        Box::pin(restarts::harm_of_stop(Arc::clone(&self.0)))
    }

    fn outage_of_stop(&self) -> Option<String> {
        restarts::outage_of_stop(&self.0)
    }

    fn exposition(self: Arc<Self>) -> Text {
        Box::pin(async move { render_controller(&self.0) })
    }
}
