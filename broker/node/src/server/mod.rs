//! Assembles a broker from its parts, and takes it down again.
//!
//! `Server::start` and `Server::shutdown` list the steps. Listeners are bound first, so that a taken port is found before
//! anything is changed. Logs are recovered while connections are served, and each partition serves as soon as its own log
//! is ready. A stop goes the other way, and ends with every log flushed and marked clean.
//!
//! A feature that works in the background gets a row in `tasks`.

mod assemble;
mod at_rest;
mod bucket_feature;
mod controller;
mod controller_node;
mod data_dirs;
mod disks;
mod formatted;
mod host;
mod listeners;
mod metadata_dir;
mod node;
mod own_clients;
mod recovery;
mod security;
mod sole_voter;
mod step_back;
mod tasks;
#[cfg(test)]
mod tests;
mod without_zookeeper;
mod zone;

use std::net::SocketAddr;
use std::sync::Arc;

use weir_broker::api::networks::{BrokerNetwork, ControllerNetwork, GatedApis, InnerNetwork};
use weir_broker::broker::Broker;
use weir_broker::cluster::lifecycle;
use weir_broker::net::SuperviseThreads;
use weir_broker::process::lazy_thread::LazyThread;
use weir_broker::process::runtime_thread::RuntimeThread;
use weir_broker::process::troubles::Troubles;
use weir_broker::process::{StartError, StartInterrupt};
use weir_broker::security::tls::Certificates;
use weir_broker::security::{Security, settings as security_settings};
use weir_config::{BrokerConfig, serverless};
use weir_controller::image::STORAGE_VERSION_FEATURE;
use weir_controller::record::BrokerEndpoint;
use weir_copies::Copies;
use weir_copies::backup::{Restore, join_read_only};

use crate::api::table::{TABLE, private_table};
use crate::observe::http::HttpServer;
use crate::observe::metrics::Exposition;

use assemble::{Assembled, Foundation};
use disks::Disks;
pub use formatted::{Formatted, FormattedError};
use host::BoundWeb;
use host::delivery::DeliveryConfig;
use listeners::Listeners;
pub use node::Node;
use own_clients::OwnClients;
pub use sole_voter::{RecoverQuorumError, recover_quorum};
use tasks::{Stage, TaskInputs, Tasks};

/// A running broker.
pub struct Server {
    broker: Arc<Broker>,
    copies: Arc<Copies>,
    network: BrokerNetwork,
    /// Serves the services of this node, until the last of them has stopped.
    own_clients: OwnClients,
    /// Watches the threads of `network` and of `own_clients`.
    supervisor: Arc<dyn SuperviseThreads>,
    /// Network of the controller listeners, on a node with other controllers.
    controller_network: Option<ControllerNetwork>,
    addresses: Vec<(Arc<str>, SocketAddr)>,
    /// Registered for the client listeners. A node with other controllers may learn of its own registration later.
    endpoints: Vec<BrokerEndpoint>,
    http: HttpServer,
    /// Until the services take it.
    web: Option<BoundWeb>,
    delivery: DeliveryConfig,
    disks: Disks,
    /// Runs requests to the controller, and tasks that wait for replicas.
    side: RuntimeThread,
    /// Looks at disks and asks other brokers, for metrics.
    survey: LazyThread,
    tasks: Tasks,
}

impl Server {
    /// Starts a broker. Returns once it is registered and answers.
    fn start(
        config: &BrokerConfig,
        interrupt: &StartInterrupt,
        adapt: impl FnOnce(&mut Security),
    ) -> Result<Self, StartError> {
        let delivery = DeliveryConfig::of(config)?;
        let troubles = Troubles::default();
        at_rest::begin(config, &troubles)?;
        without_zookeeper::check(config, &troubles)?;
        let (mut security, audit_events) = security_settings::security(config, &troubles)?;
        adapt(&mut security);
        let security = Arc::new(security);
        let certificates = Certificates::new(config, &security, &troubles);

        let Listeners { network, controllers, http, web, addresses } =
            Listeners::bind(config, &security, &certificates)?;
        let disks = step_back::noting_a_copy(config, || Disks::open(config))?;
        let http = HttpServer::start(http).map_err(StartError::Thread)?;
        let side = RuntimeThread::spawn("weir-side").map_err(StartError::Thread)?;
        let survey = LazyThread::new("weir-survey");

        let quorum = controller::start(config, &security, disks.metadata(), controllers, &certificates, interrupt)?;
        disks.record_cluster_id(quorum.controller.cluster_id())?;
        step_back::settle(config, &quorum.controller)?;
        let restore = Restore::begin(config, &quorum.controller, interrupt)?;
        join_read_only(config, &quorum.controller)?;
        security_settings::check_broker_principal(config, &security, &quorum.controller.image())?;

        let Assembled { broker, decisions, file_tasks, peers } = assemble::broker(&Foundation {
            config,
            interrupt,
            troubles: &troubles,
            security: &security,
            certificates: &certificates,
            network: &network,
            disks: &disks,
            quorum: &quorum,
            side: side.handle(),
            survey: survey.handle(),
        })?;
        // A broker without `--restore` may learn only by its registration that a restore has begun.
        let restore =
            restore.map_or_else(|| Restore::begin(config, &quorum.controller, interrupt), |it| Ok(Some(it)))?;
        if let Some(restore) = restore {
            join_read_only(config, &quorum.controller)?;
            // Only brokers in service get replicas. Connections queue meanwhile, and no task creates a topic yet.
            broker.lifecycle.enter_service(broker.controller());
            restore.finish()?;
        }
        at_rest::tend_bucket(config, &troubles, &quorum.controller)?;
        let watched = Arc::downgrade(&quorum.controller);
        troubles.watch(move || controller::failure(&*watched.upgrade()?));
        let watched = Arc::downgrade(&broker.logs);
        troubles.watch(move || disks::slow_sync(&*watched.upgrade()?));
        let copies = Arc::new(Copies::default());
        http.has_started(Arc::new(Exposition::new(broker.clone(), copies.clone(), network.metrics())));
        if let Some(controllers) = &quorum.network {
            controllers.set_apis(broker.administration.clone(), TABLE);
        }
        bucket_feature::wait(config, &quorum.controller, interrupt);
        let endpoints = lifecycle::endpoints(config, &network.local_addresses());
        if let Some(web) = &web {
            web.announce(&config.settings, &endpoints, &broker.console.sign_in_links);
        }
        let apis = GatedApis::new(broker.clone(), TABLE, private_table(&copies));
        let in_process = InnerNetwork::new(&network, &config.inter_broker_listener, &apis);
        let own_clients =
            OwnClients::new(&config.inter_broker_listener, &endpoints, in_process, peers.clone(), &quorum.controller);
        let tasks = Tasks::start(TaskInputs {
            config,
            broker: &broker,
            copies: &copies,
            network: network.metrics(),
            side: side.handle(),
            own_clients: &own_clients,
            peers,
            decisions: Some(decisions),
            file_tasks: Some(file_tasks),
            audit_events,
        })?;

        broker.coordinators.expect_loads(&broker.partitions);
        if serverless::is_only_node(config) {
            broker.lifecycle.enter_service(broker.controller());
        }
        let network = BrokerNetwork::start(network, apis).map_err(StartError::Thread)?;
        let supervisor: Arc<dyn SuperviseThreads> =
            Arc::new(vec![network.supervisor(), own_clients.network.supervisor()]);
        broker.lifecycle.set_ready(&supervisor);
        let controller_network = quorum.network;
        Ok(Self {
            broker,
            copies,
            network,
            own_clients,
            supervisor,
            controller_network,
            addresses,
            endpoints,
            http,
            web,
            delivery,
            disks,
            side,
            survey,
            tasks,
        })
    }

    /// Stops the broker: has a last backup made, hands leaderships over, answers waiting requests, ends the controller,
    /// flushes every log and marks the directories clean.
    fn shutdown(mut self) {
        let broker = self.broker;
        let mut network = Some(self.network);
        if let Some(backups) = self.copies.backups.get() {
            // Other brokers take part through the listeners. A node without any closes them first, so that no write follows.
            let is_alone = broker.administration.controller_client.is_alone();
            network.take_if(|_| is_alone).into_iter().for_each(BrokerNetwork::shutdown);
            backups.before_stop(is_alone);
        }
        if let Some(relay) = broker.relay.get() {
            relay.begin_stop();
        }
        self.tasks.stop(Stage::InService);
        recovery::end_doubt(&broker);
        broker.lifecycle.stop();
        if let Some(relay) = broker.relay.get() {
            relay.finish_forwarding();
        }
        broker.coordinators.shutdown();
        drop(self.supervisor);
        network.into_iter().for_each(BrokerNetwork::shutdown);

        self.tasks.stop(Stage::WithoutClients);
        if broker.logs.has_stalled() {
            self.own_clients.network.abandon();
        } else {
            self.own_clients.network.shutdown();
        }
        self.http.stop();
        self.side.stop();
        self.survey.abandon();

        // An active controller hands over before it stops, and must stay reachable for that.
        broker.controller().shutdown();
        if let Some(network) = self.controller_network {
            network.shutdown();
        }

        broker.administration.security.audit.flush();
        broker.replicas.stop();
        broker.moves.stop();
        if broker.image().feature_level(STORAGE_VERSION_FEATURE) >= 1 {
            broker.logs.allow_lean_stop();
        }
        self.disks.close(broker.lifecycle.epoch());
        drop(self.copies);
        drop(broker);
        self.tasks.stop(Stage::Closed);
    }

    /// Each listener's name and the address it is bound to.
    fn addresses(&self) -> &[(Arc<str>, SocketAddr)] {
        &self.addresses
    }

    /// The address of this broker that the clients of a listener are told, in words.
    fn advertised(&self, listener: &str) -> Option<String> {
        let endpoint = self.endpoints.iter().find(|endpoint| *endpoint.name == *listener)?;
        Some(self.broker.administration.client_addresses.describe(endpoint))
    }

    /// The address that serves metrics and health.
    fn http_address(&self) -> Option<SocketAddr> {
        self.http.address()
    }

    /// The cluster's id.
    fn cluster_id(&self) -> Arc<str> {
        self.broker.controller().cluster_id().clone()
    }
}
