//! Makes the parts of a broker, and joins them.

use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, mpsc};
use std::time::Instant;

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::mpsc::UnboundedReceiver;
use weir_broker::broker::Broker;
use weir_broker::cluster::administration::Administration;
use weir_broker::cluster::client_address::ClientAddresses;
use weir_broker::cluster::departures::Departures;
use weir_broker::cluster::lifecycle::{self, Lifecycle};
use weir_broker::cluster::publisher::Publisher;
use weir_broker::cluster::reconfigure::Reconfigurer;
use weir_broker::cluster::retention_holds::RetentionHolds;
use weir_broker::cluster::stored_secrets::StoredSecrets;
use weir_broker::cluster::survey::{Leaders, Surveyor, Surveys};
use weir_broker::cluster::uncreated_topics::UncreatedTopics;
use weir_broker::console::Console;
use weir_broker::console::history::Ledger;
use weir_broker::coordinators::transactions::Transactions;
use weir_broker::coordinators::{self, ProducerIds};
use weir_broker::metering::quota::Quotas;
use weir_broker::metering::request_metrics::RequestMetrics;
use weir_broker::metering::telemetry::Telemetry;
use weir_broker::metering::zones::ZoneMeter;
use weir_broker::net::BoundNetwork;
use weir_broker::partition::fetch_session::FetchSessionCache;
use weir_broker::partition::log_dir_moves::{LogDirMoves, copy_bytes_per_second};
use weir_broker::partition::{LeaderWorkers, LocalBroker, PartitionTable, Throttles};
use weir_broker::peers::{ImageSource, PeerListener, Peers};
use weir_broker::process::expiry_clock::ExpiryClock;
use weir_broker::process::lazy_thread::LazyHandle;
use weir_broker::process::troubles::Troubles;
use weir_broker::process::{StartError, StartInterrupt};
use weir_broker::queues::Queues;
use weir_broker::replication::files::FileTask;
use weir_broker::replication::{OtherReplicas, ReplicaDependencies, ReplicaSettings, Replicas};
use weir_broker::security::Security;
use weir_broker::security::settings::{self as security_settings, Dialled};
use weir_broker::security::tls::Certificates;
use weir_broker::validation::Validation;
use weir_config::effective::Layers;
use weir_config::{BrokerConfig, key, serverless};
use weir_coordinator::transaction::Decided;
use weir_quorum::Controller;
use weir_storage::manager::LogManager;

use super::controller::RunningController;
use super::disks::Disks;
use super::security::start_security;

/// The most fetch sessions of followers. Each follower keeps `num.replica.fetchers` of them for each of its log
/// directories.
const MAX_FOLLOWER_SESSIONS: usize = 4000;

/// The parts of a node that exist before its broker.
pub(super) struct Foundation<'a> {
    pub(super) config: &'a BrokerConfig,
    pub(super) interrupt: &'a StartInterrupt,
    pub(super) troubles: &'a Troubles,
    pub(super) security: &'a Arc<Security>,
    pub(super) certificates: &'a Arc<Certificates>,
    pub(super) network: &'a BoundNetwork,
    pub(super) disks: &'a Disks,
    pub(super) quorum: &'a RunningController,
    pub(super) side: &'a Handle,
    pub(super) survey: &'a LazyHandle,
}

/// A broker that is registered, and the queues that its tasks must read.
pub(super) struct Assembled {
    pub(super) broker: Arc<Broker>,
    pub(super) decisions: UnboundedReceiver<Decided>,
    pub(super) file_tasks: mpsc::Receiver<FileTask>,
    pub(super) peers: Arc<Peers>,
}

/// Makes the broker, and registers it.
pub(super) fn broker(node: &Foundation<'_>) -> Result<Assembled, StartError> {
    let (config, controller, logs) = (node.config, &node.quorum.controller, &node.disks.logs);
    let replica_settings = ReplicaSettings::new(&config.settings);
    let peers =
        Arc::new(Peers::new(config.node_id, image_source(controller), peer_listener(config, node.certificates)?));
    // Before any log is opened.
    let clock = Arc::new(ExpiryClock::since(logs.last_checkpoint_ms()));
    let (of_logs, image) = (clock.clone(), image_source(controller));
    logs.set_expiry_clock(Arc::new(move || of_logs.expiry_ms(&image())));
    let retention_holds = RetentionHolds::install(config.node_id, &config.settings, image_source(controller), logs);
    let partitions = node.partitions(&replica_settings, &peers);
    let coordinators::Started { groups, transactions, decisions, coordinators } =
        coordinators::start(config.node_id, &config.settings, controller, &partitions, node.side, clock.clone());
    let transactions = Arc::new(Transactions {
        id: config.node_id,
        coordinator: transactions,
        producer_ids: ProducerIds::new(config.node_id, controller.clone(), node.quorum.client.clone()),
        controller: controller.clone(),
        controller_client: node.quorum.client.clone(),
        logs: logs.clone(),
        partitions: partitions.clone(),
        coordinators: coordinators.clone(),
        peers: peers.clone(),
        holds: Default::default(),
    });
    let queues = Arc::new(Queues::new(config.settings.get(key!("group.share.max.share.sessions"))));
    let leader_workers = Arc::new(LeaderWorkers(vec![coordinators.clone(), queues.clone()]));
    let (files, file_tasks) = mpsc::channel();
    let replicas = node.replicas(replica_settings, &peers, &partitions, &leader_workers, &files)?;
    controller.set_replicas(replicas.for_hand_overs());
    let lifecycle = node.register(&replicas)?;
    let moves = Arc::new(LogDirMoves::new(logs.clone(), copy_bytes_per_second(Layers::of_settings(&config.settings))));
    let departures = Arc::new(Departures::new(config.node_id, lifecycle.epoch(), Instant::now()));
    let reconfigurer = node.reconfigurer(&partitions);
    controller.subscribe(Box::new(Publisher {
        id: config.node_id,
        settings: config.settings.clone(),
        partitions: partitions.clone(),
        reconfigurer: reconfigurer.clone(),
        files,
        replicas: replicas.clone(),
        departures: departures.clone(),
        moves: moves.clone(),
    }));
    let administration = node.administration(reconfigurer, clock);
    let leaders = Leaders { id: config.node_id, partitions: partitions.clone(), peers: peers.clone() };
    let surveyor = Surveyor::new(administration.clone(), logs.clone(), groups.clone(), leaders);
    let secrets = Arc::new(StoredSecrets::new(administration.clone(), &config.metadata_log_dir));
    let uncreated_topics = UncreatedTopics::new(&administration);
    let broker = Arc::new(Broker {
        administration,
        lifecycle,
        loaded: AtomicBool::new(false),
        auto_create_topics: config.settings.flag(key!("auto.create.topics.enable")),
        fetch_max_bytes: config.settings.get(key!("fetch.max.bytes")),
        logs: logs.clone(),
        partitions,
        sessions: FetchSessionCache::new(
            config.settings.get::<usize>(key!("max.incremental.fetch.session.cache.slots")),
        ),
        follower_sessions: FetchSessionCache::new(MAX_FOLLOWER_SESSIONS),
        replicas,
        moves,
        coordinators,
        groups,
        transactions,
        queues,
        leader_workers,
        telemetry: Telemetry::new(config.settings.get(key!("telemetry.max.bytes"))),
        clients: Default::default(),
        zones: ZoneMeter::new(config),
        departures,
        retention_holds,
        surveys: Surveys::new(node.survey.clone(), surveyor),
        uncreated_topics,
        secrets,
        durability: Default::default(),
        relay: OnceLock::new(),
        validation: Validation::default(),
        console: Console {
            history: Ledger::new(config.settings.get(key!("console.history.interval.ms"))).into(),
            sign_in_links: Default::default(),
            searches: Default::default(),
        },
        deliveries: Default::default(),
    });
    Ok(Assembled { broker, decisions, file_tasks, peers })
}

impl Foundation<'_> {
    fn partitions(&self, settings: &ReplicaSettings, peers: &Arc<Peers>) -> Arc<PartitionTable> {
        let partitions = Arc::new(PartitionTable::new(local_broker(self.config, settings, &self.disks.logs)));
        let image = image_source(&self.quorum.controller);
        self.disks
            .other_replicas
            .get_or_init(|| OtherReplicas::new(&partitions, image, peers.clone(), self.survey.clone()));
        partitions
    }

    fn replicas(
        &self,
        settings: ReplicaSettings,
        peers: &Arc<Peers>,
        partitions: &Arc<PartitionTable>,
        workers: &Arc<LeaderWorkers>,
        files: &mpsc::Sender<FileTask>,
    ) -> Result<Arc<Replicas>, StartError> {
        let replicas = Replicas::start(ReplicaDependencies {
            settings,
            peers: peers.clone(),
            partitions: partitions.clone(),
            image: image_source(&self.quorum.controller),
            controller: self.quorum.client.clone(),
            workers: Arc::downgrade(workers),
            files: files.clone(),
            runtime: self.side.clone(),
        });
        Ok(Arc::new(replicas.map_err(StartError::Thread)?))
    }

    /// Registers the broker, and starts its heartbeats.
    fn register(&self, replicas: &Arc<Replicas>) -> Result<Lifecycle, StartError> {
        Lifecycle::start(lifecycle::Parts {
            config: self.config,
            controller: self.quorum.controller.clone(),
            client: self.quorum.client.clone(),
            logs: self.disks.logs.clone(),
            addresses: &self.network.local_addresses(),
            interrupt: self.interrupt,
            replicas: replicas.clone(),
            changed: self.disks.failed.clone(),
        })
    }

    fn reconfigurer(&self, partitions: &Arc<PartitionTable>) -> Arc<Reconfigurer> {
        Arc::new(Reconfigurer {
            id: self.config.node_id,
            settings: self.config.settings.clone(),
            quota: self.network.connection_quota(),
            logs: self.disks.logs.clone(),
            partitions: partitions.clone(),
            hosts: Mutex::default(),
        })
    }

    /// Makes the part that administration APIs use, and applies the settings that were changed in an earlier run: they
    /// must hold before the first connection is accepted.
    fn administration(&self, reconfigurer: Arc<Reconfigurer>, clock: Arc<ExpiryClock>) -> Arc<Administration> {
        let (config, controller) = (self.config, &self.quorum.controller);
        reconfigurer.apply_limits(&controller.image());
        if reconfigurer.must_look_up_hosts(&controller.image()) {
            reconfigurer.look_up_hosts(&controller.image());
        }
        self.certificates.join(controller);
        let administration = Arc::new(Administration {
            quotas: Quotas::follow(controller, config.node_id, &config.settings),
            id: config.node_id,
            settings: config.settings.clone(),
            controller: controller.clone(),
            controller_client: self.quorum.client.clone(),
            reconfigurer: Some(reconfigurer),
            certificates: self.certificates.clone(),
            requests: RequestMetrics::default(),
            client_addresses: ClientAddresses::new(config),
            security: self.security.clone(),
            troubles: self.troubles.clone(),
            newest_backup_ms: Default::default(),
            clock,
        });
        start_security(&administration);
        self.network.connection_quota().limit_addresses(administration.quotas.clone());
        administration
    }
}

/// This broker, as its partitions see it.
fn local_broker(config: &BrokerConfig, replication: &ReplicaSettings, logs: &Arc<LogManager>) -> LocalBroker {
    let burst_seconds = config.settings.number(key!("replication.quota.window.size.seconds")).max(1) as u64;
    let throttles =
        Throttles::new(burst_seconds.saturating_mul(1_000)).for_moves(config.settings.flag(serverless::ENABLE));
    LocalBroker::new(config.node_id, logs.clone(), replication.max_lag_ms, throttles)
        .flushing_unreplicated(config.settings.flag(key!("log.flush.unreplicated.enable")))
}

/// The listener on which other brokers are dialled.
fn peer_listener(config: &BrokerConfig, certificates: &Arc<Certificates>) -> Result<PeerListener, StartError> {
    // A node that is a cluster by itself dials no other node, and needs no trust store.
    let encrypted = Dialled::Brokers.listener(config).filter(|(_, protocol)| protocol.uses_tls());
    let tls = encrypted.map(|(name, protocol)| certificates.dialling(name, protocol)).transpose()?;
    let login = security_settings::own_login(config, Dialled::Brokers)?;
    Ok(PeerListener { name: config.inter_broker_listener.clone(), tls, login })
}

/// Access to the metadata, for parts that the controller holds through its publisher: a strong reference would be a
/// cycle.
fn image_source(controller: &Arc<Controller>) -> ImageSource {
    let controller = Arc::downgrade(controller);
    Arc::new(move || controller.upgrade().map_or_else(Arc::default, |controller| controller.image()))
}
