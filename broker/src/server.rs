//! Assembles a broker from its parts, and takes it down again.
//!
//! Order of a start: listeners are bound (so a taken port is found before anything is changed), directories are locked,
//! the controller leads or follows, the broker registers, connections are served. Logs are recovered meanwhile, and
//! each partition serves as soon as its own log is ready. A stop goes the other way, and ends with every log flushed
//! and marked clean.

mod controller;
mod controller_node;
mod coordinators;
mod metadata_dir;
mod node;
mod security;
mod sole_voter;
#[cfg(test)]
mod tests;

use std::net::SocketAddr;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, OnceLock, mpsc};
use std::thread::JoinHandle;
use std::time::Instant;

use parking_lot::Mutex;
use tokio::sync::Notify;
use weir_controller::quorum::Controller;
use weir_controller::record::BrokerEndpoint;
use weir_protocol::ids::{BrokerEpoch, TopicId, TopicPartition};
use weir_storage::manager::{Assignment, CleanerConfig, LogManager, LogManagerConfig, OnOffline};

use crate::administration::Administration;
use crate::api::{Apis, ControllerApis};
use crate::broker::{Broker, Randomness};
use crate::client_address::ClientAddresses;
use crate::config::connection_limits::connection_limits;
use crate::config::effective::Layers;
use crate::config::in_metadata::topic_config;
use crate::config::{BrokerConfig, ListenerConfig, serverless};
use crate::controller_client::ControllerClient;
use crate::coordinator::Coordinators;
use crate::departures::Departures;
use crate::fetch_session::FetchSessionCache;
use crate::files::{self, FileTask};
use crate::gate::Gate;
use crate::http::{self, HttpServer};
use crate::lifecycle::{self, Lifecycle};
use crate::log_dir_moves::{LogDirMoves, copy_bytes_per_second};
use crate::lost_logs;
use crate::metrics::Exposition;
use crate::net::{self, BoundNetwork, ListenerSecurity, Network, NetworkConfig};
use crate::partition::{LocalBroker, PartitionTable, Throttles};
use crate::producer_ids::ProducerIds;
use crate::publisher::Publisher;
use crate::quorum::ControllerListener;
use crate::quota::Quotas;
use crate::reconfigure::Reconfigurer;
use crate::replicas::{ImageSource, OtherReplicas, ReplicaDependencies, ReplicaSettings, Replicas};
use crate::replication::is_outdated;
use crate::request_metrics::RequestMetrics;
use crate::runtime_thread::RuntimeThread;
use crate::security_settings::{self, Dialled};
use crate::serverless::{Scaling, Sensor};
use crate::start::{StartError, StartInterrupt, data_dirs, without_zookeeper};
use crate::survey::{Leaders, Surveyor, Surveys};
use crate::tls_settings::Certificates;
use crate::transaction::{DiskThreads, Peers, abort_hanging_transactions, finish_transactions};
use crate::troubles::Troubles;
use crate::usage::UsageWriter;

use controller::RunningController;
pub use node::Node;
use security::{login_max_bytes, start_audit_topic, start_security};
pub use sole_voter::{RecoverQuorumError, recover_quorum};

/// The most fetch sessions of followers. Each follower keeps `num.replica.fetchers` of them for each of its log
/// directories.
const MAX_FOLLOWER_SESSIONS: usize = 4000;

/// A running broker.
pub struct Server {
    broker: Arc<Broker>,
    network: Network<Gate<Apis>>,
    /// Network of the controller listeners, on a node with other controllers.
    controller_network: Option<Network<Gate<ControllerListener>>>,
    addresses: Vec<(Arc<str>, SocketAddr)>,
    /// Registered for the client listeners. A node with other controllers may learn of its own registration later.
    endpoints: Vec<BrokerEndpoint>,
    http: HttpServer,
    /// Holds the directory of the metadata log, if it is not one of the broker's log directories.
    metadata_logs: Option<LogManager>,
    /// Runs group timers, and tasks that wait for replicas.
    side: RuntimeThread,
    timers: RuntimeThread,
    /// Writes and sends the markers of transactions.
    markers: RuntimeThread,
    /// Searches for transactions that no coordinator knows.
    hanging: RuntimeThread,
    /// Looks at disks and asks other brokers, for metrics.
    survey: RuntimeThread,
    /// Writes audit events to their topic, if they have one.
    audit: Option<RuntimeThread>,
    /// Writes the usage to its topic, in serverless mode.
    usage: Option<UsageWriter>,
    files: JoinHandle<()>,
    /// The parts of serverless mode.
    serverless: (Option<Scaling>, Option<Sensor>),
}

impl Server {
    /// Starts a broker. Returns once it is registered and answers.
    fn start(config: BrokerConfig, interrupt: &StartInterrupt) -> Result<Self, StartError> {
        let troubles = Troubles::default();
        without_zookeeper::check(&config, &troubles)?;
        let (security, audit_events) = security_settings::security(&config, &troubles)?;
        let security = Arc::new(security);
        let certificates = Certificates::new(&config, &security, &troubles);
        let network = bind(&config, &certificates)?;
        let controllers = controller::bind(&config, &certificates)?;
        security_settings::check_controller_principal(&config, &security)?;
        let mut addresses = network.local_addresses();
        let broker_listeners = addresses.len();
        addresses.extend(controllers.iter().flat_map(|controllers| controllers.local_addresses()));
        let endpoints = lifecycle::endpoints(&config, &addresses[..broker_listeners]);
        let http_listener = http::bind(&config)?;
        let directory_failed = Arc::new(Notify::new());
        let told = Arc::clone(&directory_failed);
        let on_offline: OnOffline = Arc::new(move |_, _| told.notify_one());
        data_dirs::look_at(&config)?;
        metadata_dir::inspect(&config)?;
        let other_replicas = Arc::new(OnceLock::new());
        let log_config = LogManagerConfig {
            on_offline: Some(on_offline),
            cleaner: config.cleaner.clone(),
            cleaned_everywhere: Some(OtherReplicas::question(other_replicas.clone())),
            ..log_manager_config(&config)
        };
        let logs = Arc::new(LogManager::open(log_config)?);
        let metadata_logs = metadata_dir::open(&config, &logs)?;
        let http = HttpServer::start(http_listener).map_err(StartError::Thread)?;
        let side = RuntimeThread::spawn("weir-side").map_err(StartError::Thread)?;
        let survey = RuntimeThread::spawn("weir-survey").map_err(StartError::Thread)?;
        let RunningController { controller, network: controller_network, client: controller_client } =
            controller::start(
                &config,
                &security,
                metadata_logs.as_ref().unwrap_or(&logs),
                controllers,
                &certificates,
                interrupt,
            )?;
        metadata_logs.iter().chain([&*logs]).try_for_each(|logs| logs.record_cluster_id(controller.cluster_id()))?;
        security_settings::check_stored_settings(&config, &controller.image())?;
        security_settings::check_broker_principal(&config, &security, &controller.image())?;
        let replica_settings = replica_settings(&config, &certificates)?;
        let client = |purpose| replica_settings.client(format!("broker-{}-{purpose}", config.node_id));
        let local = local_broker(&config, &replica_settings, &logs);
        let leaders = Leaders::new(replica_settings.listener.clone(), client("lag"));
        let partitions = Arc::new(PartitionTable::new(local));
        let arrivals = partitions.local().committed().clone();
        let image = image_source(&controller);
        // It is set only here.
        let _ = other_replicas.set(OtherReplicas::new(
            &partitions,
            image.clone(),
            &replica_settings,
            survey.handle().clone(),
        ));
        let [peers, audit_peers, usage_peers] =
            ["transactions", "audit", "usage"].map(|it| Peers::new(replica_settings.listener.clone(), client(it)));
        let coordinators::Started { groups, transactions, decisions, coordinators } =
            coordinators::start(config.node_id, &config.settings, &controller, &partitions, side.handle());
        let (files, tasks) = mpsc::channel();
        let metadata = (image, &controller_client);
        let replicas = start_replicas(replica_settings, &partitions, metadata, &coordinators, &files, &side)?;
        let lifecycle = Lifecycle::start(lifecycle::Parts {
            config: &config,
            controller: controller.clone(),
            client: controller_client.clone(),
            logs: logs.clone(),
            addresses: &addresses[..broker_listeners],
            interrupt,
            replicas: replicas.clone(),
            changed: directory_failed,
        })?;
        let moves =
            Arc::new(LogDirMoves::new(logs.clone(), copy_bytes_per_second(Layers::of_settings(&config.settings))));
        let reconfigurer = Arc::new(Reconfigurer {
            id: config.node_id,
            settings: config.settings.clone(),
            quota: network.connection_quota(),
            logs: logs.clone(),
            partitions: partitions.clone(),
            hosts: Mutex::default(),
        });
        let departures = Arc::new(Departures::new(config.node_id, lifecycle.epoch(), Instant::now()));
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
        // Settings that were changed in an earlier run apply before the first connection is accepted.
        reconfigurer.apply_limits(&controller.image());
        if reconfigurer.must_look_up_hosts(&controller.image()) {
            reconfigurer.look_up_hosts(&controller.image());
        }
        certificates.join(&controller);
        let administration = Arc::new(Administration {
            quotas: Quotas::follow(&controller, config.node_id, &config.settings),
            id: config.node_id,
            settings: config.settings.clone(),
            controller,
            controller_client,
            reconfigurer: Some(reconfigurer),
            certificates,
            requests: RequestMetrics::default(),
            client_addresses: ClientAddresses::new(&config),
            security: security.clone(),
            troubles,
        });
        start_security(&administration);
        network.connection_quota().limit_addresses(administration.quotas.clone());
        let surveyor = Surveyor::new(administration.clone(), logs.clone(), groups.clone(), partitions.clone(), leaders);
        let broker = Arc::new(Broker {
            administration,
            surveys: Surveys::new(survey.handle().clone(), surveyor),
            lifecycle,
            logs: logs.clone(),
            partitions,
            arrivals,
            sessions: FetchSessionCache::new(
                config.settings.number("max.incremental.fetch.session.cache.slots") as usize
            ),
            follower_sessions: FetchSessionCache::new(MAX_FOLLOWER_SESSIONS),
            replicas,
            moves,
            departures,
            coordinators,
            groups,
            transactions,
            transaction_peers: peers,
            producer_ids: ProducerIds::default(),
            auto_create_topics: config.settings.flag("auto.create.topics.enable"),
            fetch_max_bytes: config.settings.number("fetch.max.bytes") as usize,
            random: Randomness::new(),
            loaded: AtomicBool::new(false),
        });
        http.has_started(Arc::new(Exposition::new(broker.clone(), network.metrics())));
        let timers = RuntimeThread::spawn("weir-timers").map_err(StartError::Thread)?;
        broker.coordinators.spawn_timers(timers.handle());
        let markers = RuntimeThread::spawn("weir-markers").map_err(StartError::Thread)?;
        let disks = DiskThreads::spawn(&broker.logs).map_err(StartError::Thread)?;
        markers.handle().spawn(finish_transactions(broker.clone(), disks, decisions));
        let hanging = RuntimeThread::spawn("weir-hanging").map_err(StartError::Thread)?;
        hanging.handle().spawn(abort_hanging_transactions(broker.clone()));
        let audit = start_audit_topic(&broker, audit_peers, audit_events).map_err(StartError::Thread)?;
        let usage = UsageWriter::start(&broker, usage_peers, &config.log_dirs).map_err(StartError::Thread)?;
        let files = spawn_files_thread(broker.clone(), tasks)?;
        if let Some(controllers) = &controller_network {
            controllers.handler().inner.set_apis(Arc::new(ControllerApis::new(broker.administration.clone())));
        }
        let sensor = Sensor::start(&broker, network.metrics()).map_err(StartError::Thread)?;
        let scaling = Scaling::start(&config, &broker.administration)?;
        broker.coordinators.expect_loads(&broker.partitions);
        if serverless::is_only_node(&config) {
            broker.lifecycle.enter_service(broker.controller());
        }
        let network =
            network.start(Arc::new(Gate { inner: Apis::new(broker.clone()), security })).map_err(StartError::Thread)?;
        broker.lifecycle.set_ready(&network.supervisor());
        Ok(Self {
            broker,
            network,
            controller_network,
            addresses,
            endpoints,
            http,
            metadata_logs,
            side,
            timers,
            markers,
            hanging,
            survey,
            audit,
            usage,
            files,
            serverless: (scaling, sensor),
        })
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

    /// Stops the broker: hands leaderships over, answers waiting requests, ends the controller, flushes every log and
    /// marks the directories clean.
    fn shutdown(self) {
        // Added processes stop while the controller can still let them go.
        drop(self.serverless);
        // Events that are still queued for the topic are lost; the file gets all.
        drop(self.audit);
        end_doubt(&self.broker);
        self.broker.lifecycle.stop();
        self.broker.coordinators.shutdown();
        self.network.shutdown();
        if let Some(usage) = self.usage {
            usage.finish();
        }
        self.http.stop();
        self.side.stop();
        self.timers.stop();
        // Its tasks hold the broker. They append, so they end before the logs are closed.
        drop((self.markers, self.hanging));
        self.survey.abandon();
        // An active controller hands over before it stops, and must stay reachable for that.
        self.broker.controller().shutdown();
        if let Some(network) = self.controller_network {
            network.shutdown();
        }
        self.broker.administration.security.audit.flush();
        self.broker.replicas.stop();
        self.broker.moves.stop();
        self.broker.logs.close(true, self.broker.lifecycle.epoch());
        if let Some(metadata_logs) = self.metadata_logs {
            metadata_logs.close(true, BrokerEpoch::NONE);
        }
        // The publisher, which sends tasks to the files thread, ended with the controller: the thread ends after its
        // last task.
        drop(self.broker);
        drop(self.files);
        drop(self.http);
        drop(self.side);
        drop(self.timers);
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
        socket_listen_backlog_size: settings.number("socket.listen.backlog.size") as i32,
        socket_send_buffer_bytes: buffer("socket.send.buffer.bytes"),
        socket_receive_buffer_bytes: buffer("socket.receive.buffer.bytes"),
        socket_request_max_bytes: config.max_request_bytes,
        queued_max_request_bytes: match settings.number("queued.max.request.bytes") {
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
fn net_listeners(
    config: &BrokerConfig,
    listeners: &[ListenerConfig],
    certificates: &Arc<Certificates>,
) -> Result<Vec<net::ListenerConfig>, StartError> {
    let listener = |listener: &ListenerConfig| {
        let security = match listener.protocol.uses_tls() {
            false => ListenerSecurity::Plaintext,
            true => ListenerSecurity::Tls(certificates.accepting(&listener.name, listener.protocol)?),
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

/// Settings of logs without a cleaner, such as the metadata log.
fn log_manager_config(config: &BrokerConfig) -> LogManagerConfig {
    let settings = &config.settings;
    LogManagerConfig {
        cleaner: CleanerConfig { enable: false, ..CleanerConfig::default() },
        recovery_threads_per_dir: settings.number("num.recovery.threads.per.data.dir") as usize,
        checkpoint_interval_ms: settings.number("log.flush.offset.checkpoint.interval.ms"),
        high_watermark_checkpoint_interval_ms: settings.number("replica.high.watermark.checkpoint.interval.ms"),
        retention_check_interval_ms: settings.number("log.retention.check.interval.ms"),
        producer_id_expiration_ms: settings.number("producer.id.expiration.ms"),
        file_delete_delay_ms: settings.number("log.segment.delete.delay.ms") as u64,
        ..LogManagerConfig::new(config.log_dirs.clone(), config.node_id)
    }
}

/// This broker, as its partitions see it.
fn local_broker(config: &BrokerConfig, replication: &ReplicaSettings, logs: &Arc<LogManager>) -> LocalBroker {
    let burst_seconds = config.settings.number("replication.quota.window.size.seconds").max(1) as u64;
    let throttles =
        Throttles::new(burst_seconds.saturating_mul(1_000)).for_moves(config.settings.flag(serverless::ENABLE));
    LocalBroker::new(config.node_id, logs.clone(), replication.max_lag_ms, throttles)
}

/// Settings of replication, and of the connections between brokers.
fn replica_settings(config: &BrokerConfig, certificates: &Arc<Certificates>) -> Result<ReplicaSettings, StartError> {
    let settings = &config.settings;
    let name = &config.inter_broker_listener;
    // A node that is a cluster by itself dials no other node, and needs no trust store.
    let encrypted = Dialled::Brokers.listener(config).filter(|(_, protocol)| protocol.uses_tls());
    let tls = encrypted.map(|(name, protocol)| certificates.dialling(name, protocol)).transpose()?;
    Ok(ReplicaSettings::new(settings, name.clone(), tls, security_settings::own_login(config, Dialled::Brokers)?))
}

/// Access to the metadata, for parts that the controller holds through its publisher: a strong reference would be a
/// cycle.
fn image_source(controller: &Arc<Controller>) -> ImageSource {
    let controller = Arc::downgrade(controller);
    Arc::new(move || controller.upgrade().map_or_else(Arc::default, |controller| controller.image()))
}

fn start_replicas(
    settings: ReplicaSettings,
    partitions: &Arc<PartitionTable>,
    (image, client): (ImageSource, &Arc<ControllerClient>),
    coordinators: &Arc<Coordinators>,
    files: &mpsc::Sender<FileTask>,
    side: &RuntimeThread,
) -> Result<Arc<Replicas>, StartError> {
    let replicas = Replicas::start(ReplicaDependencies {
        settings,
        partitions: partitions.clone(),
        image,
        controller: client.clone(),
        coordinators: Arc::downgrade(coordinators),
        files: files.clone(),
        runtime: side.handle().clone(),
    });
    Ok(Arc::new(replicas.map_err(StartError::Thread)?))
}

/// Starts the thread that recovers the logs on disk, and then runs the file tasks that follow from metadata changes.
fn spawn_files_thread(broker: Arc<Broker>, tasks: mpsc::Receiver<FileTask>) -> Result<JoinHandle<()>, StartError> {
    let thread = std::thread::Builder::new().name("weir-files".into());
    let work = move || {
        load(&broker);
        // A thread that held the broker or a coordinator would never end: both hold the controller, which holds the sender
        // of the tasks.
        let coordinators = Arc::downgrade(&broker.coordinators);
        drop(broker);
        files::work(&tasks, &coordinators);
    };
    thread.spawn(work).map_err(StartError::Thread)
}

/// Lets the next start trust the logs, if every replica is in sync.
fn end_doubt(broker: &Broker) {
    let image = broker.image();
    let is_in_sync = || {
        let mut partitions = image.topics().flat_map(|topic| topic.partitions()).map(|(_, partition)| partition);
        partitions.all(|it| it.isr.contains(&broker.id()) || !it.replicas.contains(&broker.id()))
    };
    if broker.logs.is_in_doubt() && broker.lifecycle.unreadiness(broker.controller(), &image).is_none() && is_in_sync()
    {
        broker.logs.trust_logs();
    }
}

fn load(broker: &Broker) {
    let image = broker.image();
    let assign = |partition: &TopicPartition, topic_id: Option<TopicId>| {
        let known = image.topic_by_name(&partition.topic);
        let known = known.filter(|topic| topic_id.is_none_or(|id| id == topic.id));
        let registration = known.and_then(|topic| topic.partition(partition.partition));
        match (known, registration) {
            (Some(topic), Some(registration)) if registration.replicas.contains(&broker.id()) => {
                let config = topic_config(broker.id(), broker.settings(), &image, &partition.topic);
                if is_outdated(broker.id(), registration) {
                    if config.log.cleanup.compact {
                        return Assignment::Stray;
                    }
                    // The topic may have been compacted in the meantime.
                    broker.logs.doubt_logs();
                }
                Assignment::Ours { topic_id: topic.id, config: Arc::new(config.log) }
            }
            _ => Assignment::Stray,
        }
    };
    let directory_of =
        |name: &TopicPartition| image.partition_by_name(&name.topic, name.partition)?.directory_of(broker.id());
    lost_logs::report(broker, &image);
    let summary = broker.logs.load_registered(&assign, &directory_of, &|_| {});
    broker.set_loaded();
    broker.logs.acknowledge_last_stop();
    broker.moves.resume(broker.partitions.all().into_iter());
    if summary.stray > 0 || summary.failed > 0 {
        tracing::warn!(online = summary.online, stray = summary.stray, failed = summary.failed, "logs recovered");
    } else if summary.online > 0 {
        tracing::info!(online = summary.online, "logs recovered");
    }
}
