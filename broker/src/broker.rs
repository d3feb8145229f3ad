//! The parts of a broker that every API uses: metadata, partitions, coordinators, sessions.
//!
//! Decides nothing: the controller decides, partitions append, coordinators coordinate. This joins them and offers the
//! few actions that several APIs share.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use tokio::sync::{SetOnce, oneshot};
use tokio::time::Instant;
use weir_config::in_metadata::topic_config;
use weir_config::internal_topics::{coordinator_topic, usage_topic};
use weir_config::{Settings, TopicConfig};
use weir_controller::decide::{CreateTopicsRequest, CreateTopicsResponse, NewTopic, Request};
use weir_controller::image::MetadataImage;
use weir_private::cost::BucketRequests;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, PartitionIndex, TopicId};
use weir_protocol::own_topics::USAGE_TOPIC;
use weir_quorum::Controller;
use weir_storage::manager::LogManager;

use weir_coordinator::group::GroupCoordinator;
use weir_coordinator::is_internal;

use crate::cluster::administration::Administration;
use crate::cluster::departures::Departures;
use crate::cluster::lifecycle::Lifecycle;
use crate::cluster::retention_holds::RetentionHolds;
use crate::cluster::stored_secrets::StoredSecrets;
use crate::cluster::survey::Surveys;
use crate::cluster::uncreated_topics::UncreatedTopics;
use crate::console::Console;
use crate::coordinators::Coordinators;
use crate::coordinators::transactions::Transactions;
use crate::deliveries::Deliveries;
use crate::durability::Durability;
use crate::metering::clients::Clients;
use crate::metering::telemetry::Telemetry;
use crate::metering::usage::Stored;
use crate::metering::zones::ZoneMeter;
use crate::partition::fetch_session::FetchSessionCache;
use crate::partition::log_dir_moves::LogDirMoves;
use crate::partition::{LeaderWorkers, Partition, PartitionError, PartitionTable, until_flushed};
use crate::peers::other_metadata_than;
use crate::queues::Queues;
use crate::relay::Relay;
use crate::replication::Replicas;
use crate::validation::Validation;

/// A running broker, as its APIs see it.
pub struct Broker {
    // The node.
    /// The part that administration APIs use, with the broker's id, settings and controller.
    pub administration: Arc<Administration>,
    pub lifecycle: Lifecycle,
    pub loaded: AtomicBool,
    pub auto_create_topics: bool,
    pub fetch_max_bytes: usize,

    // Partitions and their replication.
    pub logs: Arc<LogManager>,
    pub partitions: Arc<PartitionTable>,
    pub sessions: FetchSessionCache,
    /// The fetch sessions of followers, which consumers cannot crowd out.
    pub follower_sessions: FetchSessionCache,
    pub replicas: Arc<Replicas>,
    /// Replicas that move between log directories.
    pub moves: Arc<LogDirMoves>,

    // Work that follows the leadership of a partition.
    pub coordinators: Arc<Coordinators>,
    pub groups: Arc<GroupCoordinator>,
    pub transactions: Arc<Transactions>,
    pub queues: Arc<Queues>,
    /// Owned here: the threads that call them hold weak references, so that they end with the broker.
    pub leader_workers: Arc<LeaderWorkers>,

    // Metering.
    pub telemetry: Telemetry,
    pub clients: Clients,
    pub zones: ZoneMeter,

    // The cluster.
    pub departures: Arc<Departures>,
    pub retention_holds: Arc<RetentionHolds>,
    pub surveys: Surveys,
    pub uncreated_topics: UncreatedTopics,
    pub secrets: Arc<StoredSecrets>,

    // Features with a module of their own.
    pub durability: Durability,
    /// Set once the cluster has had a relayed topic.
    pub relay: OnceLock<Arc<Relay>>,
    pub validation: Validation,
    pub console: Console,

    // A client of this broker, which can therefore only be made after it.
    /// Set when the services start. An earlier request waits for it.
    pub deliveries: Arc<SetOnce<Deliveries>>,
}

impl std::fmt::Debug for Broker {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Broker").field("id", &self.id()).finish_non_exhaustive()
    }
}

impl AsRef<Administration> for Broker {
    fn as_ref(&self) -> &Administration {
        &self.administration
    }
}

impl Broker {
    /// `node.id`.
    pub fn id(&self) -> BrokerId {
        self.administration.id
    }

    /// The settings of the configuration file.
    pub fn settings(&self) -> &Settings {
        &self.administration.settings
    }

    pub fn controller(&self) -> &Controller {
        &self.administration.controller
    }

    /// The current metadata.
    pub fn image(&self) -> Arc<MetadataImage> {
        self.administration.image()
    }

    /// Resolves once the metadata is newer than `image`; never, if the controller has stopped.
    pub(crate) async fn other_metadata_than(&self, image: &MetadataImage) {
        other_metadata_than(self.controller(), image).await;
    }

    /// The reason why the broker does not serve everything yet, if there is one.
    pub fn unreadiness(&self) -> Option<String> {
        if let Some(failure) = self.controller().failure() {
            return Some(format!("the controller has stopped: {failure}"));
        }
        if let Some(full) = self.controller().disk_full() {
            return Some(full);
        }
        if let Some(reason) = self.lifecycle.unreadiness(self.controller(), &self.image()) {
            let troubles = self.logs.directory_troubles();
            return Some([vec![reason], troubles].concat().join("; "));
        }
        (!self.loaded.load(Ordering::Acquire)).then(|| "logs are being recovered".to_owned())
    }

    pub fn set_loaded(&self) {
        self.loaded.store(true, Ordering::Release);
    }

    /// Sends a change to the active controller.
    pub async fn submit<R: Request>(&self, request: R) -> Result<R::Answer, ErrorCode> {
        self.administration.submit(request).await
    }

    /// The effective settings of a topic.
    pub fn topic_config(&self, image: &MetadataImage, topic: &str) -> TopicConfig {
        topic_config(self.id(), self.settings(), image, topic)
    }

    /// The logs that this broker leads, by topic. Waits for no disk.
    pub fn stored(&self) -> BTreeMap<Arc<str>, Stored> {
        let mut topics = BTreeMap::<_, Stored>::new();
        for (partition, registration) in self.partitions.registered(&self.image()) {
            if registration.leader == self.id() && !is_internal(&partition.topic().name) {
                let stored = topics.entry(partition.topic().name.clone()).or_default();
                stored.partitions += 1;
                stored.bytes += partition.opened_log().map_or(0, |log| log.size_bytes());
            }
        }
        topics
    }

    /// The requests to the bucket since the start, without deletions, which stores do not charge.
    pub fn bucket_requests(&self) -> BucketRequests {
        let Some(figures) = self.durability.tiering().map(|it| &it.figures) else { return BucketRequests::default() };
        let [puts, lists, gets] =
            [&figures.puts, &figures.lists, &figures.gets].map(|requests| requests.count.load(Ordering::Relaxed));
        BucketRequests { writes: puts + lists, reads: gets }
    }

    /// Whether this broker leads the partition as far as it knows, but has been unheard for so long that another may
    /// lead.
    pub fn is_cut_off(&self, topic: TopicId, index: PartitionIndex) -> bool {
        self.partitions.is_cut_off(topic, index)
    }

    /// Waits until the records that were appended in `leader_epoch` are `flushed`, if a flush was asked for, and until
    /// it is certain that this broker led in that epoch then.
    pub async fn still_led(
        &self,
        partition: &Partition,
        leader_epoch: LeaderEpoch,
        flushed: Option<oneshot::Receiver<io::Result<()>>>,
        deadline: Instant,
    ) -> Result<(), PartitionError> {
        if let Some(flushed) = flushed {
            until_flushed(flushed, deadline).await?;
        }
        let certain = tokio::time::timeout_at(deadline, self.lifecycle.presence().until_certain());
        certain.await.map_err(|_| PartitionError::from(ErrorCode::RequestTimedOut))?;
        if partition.leads_since(leader_epoch) { Ok(()) } else { Err(ErrorCode::NotLeaderOrFollower.into()) }
    }

    /// Creates topics that clients asked for by name: internal topics as their coordinators need them, others with
    /// default settings. Failures are logged, and clients see that the topic is missing.
    pub async fn create_automatically(&self, names: Vec<String>) {
        self.note_automatic_creation(self.submit(self.automatic_creation(names)).await);
    }

    /// The request that creates these topics with the defaults. In serverless mode, the cluster grows for their replicas.
    pub(crate) fn automatic_creation(&self, names: Vec<String>) -> CreateTopicsRequest {
        let brokers = self.image().broker_count();
        let topics = names.into_iter().map(|name| match coordinator_topic(&name, self.settings(), brokers) {
            Some(topic) => topic,
            None if name == USAGE_TOPIC => usage_topic(self.settings(), &self.image()),
            None => NewTopic {
                name: name.into(),
                num_partitions: -1,
                replication_factor: -1,
                assignments: Vec::new(),
                configs: Vec::new(),
            },
        });
        let topics: Vec<_> = topics.collect();
        // Clients ask again until the topic exists.
        let shortfalls = topics.iter().filter_map(|topic| self.administration.shortfall(topic));
        shortfalls.filter(|it| it.can_be_met()).for_each(|it| self.administration.ask_for_brokers(it.replicas));
        CreateTopicsRequest { topics, validate_only: false }
    }

    /// Logs the outcome of that request, and reports an internal topic that was rejected to `weir health`.
    pub(crate) fn note_automatic_creation(&self, outcome: Result<CreateTopicsResponse, ErrorCode>) {
        let Ok(response) = outcome else { return };
        for topic in response.topics {
            match topic.outcome {
                Ok(_) => self.administration.warn_of_zones([&*topic.name]),
                Err(error) if error.code == ErrorCode::TopicAlreadyExists => {}
                Err(error) => {
                    let is_own = coordinator_topic(&topic.name, self.settings(), 1).is_some()
                        || self.administration.security.is_topic_of_brokers(&topic.name);
                    if !is_own || self.uncreated_topics.note(&self.image(), &topic.name, &error) {
                        tracing::warn!(topic = %topic.name, %error, "a topic could not be created automatically");
                    }
                }
            }
        }
    }
}
