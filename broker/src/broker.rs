//! The parts of a broker that every API uses: metadata, partitions, coordinators, sessions.
//!
//! Decides nothing: the controller decides, partitions append, coordinators coordinate. This joins them and offers the
//! few actions that several APIs share.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use tokio::sync::oneshot;
use tokio::time::Instant;
use weir_controller::decide::{ControllerRequest, ControllerResponse, CreateTopicsRequest, NewTopic};
use weir_controller::image::MetadataImage;
use weir_controller::quorum::Controller;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId};
use weir_protocol::usage::USAGE_TOPIC;
use weir_storage::manager::LogManager;

use crate::administration::Administration;
use crate::config::in_metadata::topic_config;
use crate::config::{Settings, TopicConfig};
use crate::coordinator::{Coordinators, internal_topic};
use crate::departures::Departures;
use crate::fetch_session::FetchSessionCache;
use crate::group::GroupCoordinator;
use crate::lifecycle::Lifecycle;
use crate::log_dir_moves::LogDirMoves;
use crate::partition::{Partition, PartitionError, PartitionKey, PartitionTable};
use crate::producer_ids::ProducerIds;
use crate::purgatory::Purgatory;
use crate::replicas::Replicas;
use crate::survey::Surveys;
use crate::transaction::{Peers, TransactionCoordinator};
use crate::usage::usage_topic;

/// A running broker, as its APIs see it.
pub struct Broker {
    /// The part that administration APIs use, with the broker's id, settings and controller.
    pub(crate) administration: Arc<Administration>,
    pub(crate) lifecycle: Lifecycle,
    pub(crate) logs: Arc<LogManager>,
    pub(crate) partitions: Arc<PartitionTable>,
    /// Fetches that wait for records, and produces that wait for replicas.
    pub(crate) arrivals: Arc<Purgatory<PartitionKey>>,
    pub(crate) sessions: FetchSessionCache,
    /// The fetch sessions of followers, which consumers cannot crowd out.
    pub(crate) follower_sessions: FetchSessionCache,
    pub(crate) replicas: Arc<Replicas>,
    /// Replicas that move between log directories.
    pub(crate) moves: Arc<LogDirMoves>,
    pub(crate) departures: Arc<Departures>,
    pub(crate) coordinators: Arc<Coordinators>,
    pub(crate) groups: Arc<GroupCoordinator>,
    pub(crate) transactions: TransactionCoordinator,
    pub(crate) transaction_peers: Peers,
    pub(crate) surveys: Surveys,
    pub(crate) producer_ids: ProducerIds,
    pub(crate) auto_create_topics: bool,
    pub(crate) fetch_max_bytes: usize,
    pub(crate) random: Randomness,
    pub(crate) loaded: AtomicBool,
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
    pub(crate) fn settings(&self) -> &Settings {
        &self.administration.settings
    }

    pub(crate) fn controller(&self) -> &Controller {
        &self.administration.controller
    }

    /// The current metadata.
    pub fn image(&self) -> Arc<MetadataImage> {
        self.administration.image()
    }

    /// Resolves once the metadata is newer than `image`; never, if the controller has stopped.
    pub(crate) async fn other_metadata_than(&self, image: &MetadataImage) {
        let applied = image.applied().map_or(-1, |applied| applied.offset.get());
        if self.controller().until_applied(Offset(applied + 1)).await.is_err() {
            std::future::pending().await
        }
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

    pub(crate) fn set_loaded(&self) {
        self.loaded.store(true, Ordering::Release);
    }

    /// A random id for a session.
    pub fn random_id(&self) -> i32 {
        self.random.next() as i32
    }

    /// Sends a change to the active controller.
    pub async fn submit(&self, request: impl Into<ControllerRequest>) -> Result<ControllerResponse, ErrorCode> {
        self.administration.submit(request).await
    }

    /// The effective settings of a topic.
    pub fn topic_config(&self, image: &MetadataImage, topic: &str) -> TopicConfig {
        topic_config(self.id(), self.settings(), image, topic)
    }

    /// Whether this broker leads the partition as far as it knows, but has been unheard for so long that another may
    /// lead.
    pub(crate) fn is_cut_off(&self, topic: TopicId, index: PartitionIndex) -> bool {
        self.partitions.get(topic, index).is_some_and(|partition| partition.is_found_cut_off())
    }

    /// Waits until everything below `required`, which was appended in `leader_epoch`, is `flushed`, if a flush was
    /// asked for, and acknowledged by the in-sync replicas. Ends at once when this broker no longer leads, or is cut
    /// off.
    pub async fn replicated(
        &self,
        partition: &Arc<Partition>,
        (required, leader_epoch): (Offset, LeaderEpoch),
        flushed: Option<oneshot::Receiver<io::Result<()>>>,
        deadline: Instant,
    ) -> Result<(), PartitionError> {
        if let Some(flushed) = flushed {
            until_flushed(flushed, deadline).await?;
        }
        if partition.is_committed(required, leader_epoch)? {
            return Ok(());
        }
        partition.until(Some(deadline), || partition.is_committed(required, leader_epoch)).await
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
        match partition.check_leadership(LeaderEpoch::NONE)? {
            epoch if epoch == leader_epoch => Ok(()),
            _ => Err(ErrorCode::NotLeaderOrFollower.into()),
        }
    }

    /// Creates topics that clients asked for by name: internal topics as their coordinators need them, others with
    /// default settings. Failures are logged, and clients see that the topic is missing.
    pub async fn create_automatically(&self, names: Vec<String>) {
        self.note_automatic_creation(self.submit(self.automatic_creation(names)).await);
    }

    /// The request that creates these topics with the defaults.
    pub(crate) fn automatic_creation(&self, names: Vec<String>) -> CreateTopicsRequest {
        let brokers = self.image().broker_count();
        let topics = names.into_iter().map(|name| match internal_topic(&name) {
            Some(topic) => topic.creation(self.settings(), brokers),
            None if name == USAGE_TOPIC => usage_topic(self.settings(), &self.image()),
            None => NewTopic {
                name: name.into(),
                num_partitions: -1,
                replication_factor: -1,
                assignments: Vec::new(),
                configs: Vec::new(),
            },
        });
        CreateTopicsRequest { topics: topics.collect(), validate_only: false }
    }

    /// Logs the outcome of that request.
    pub(crate) fn note_automatic_creation(&self, outcome: Result<ControllerResponse, ErrorCode>) {
        let Ok(ControllerResponse::CreateTopics(response)) = outcome else { return };
        for topic in response.topics {
            match topic.outcome {
                Ok(_) => self.administration.warn_of_zones([&*topic.name]),
                Err(error) if error.code == ErrorCode::TopicAlreadyExists => {}
                Err(error) => {
                    tracing::warn!(topic = %topic.name, %error, "a topic could not be created automatically");
                }
            }
        }
    }

    /// A new producer id, from a block that the controller allocated.
    pub async fn fresh_producer_id(&self) -> Result<ProducerId, ErrorCode> {
        self.producer_ids.take_or_refill(&self.administration).await
    }
}

async fn until_flushed(flushed: oneshot::Receiver<io::Result<()>>, deadline: Instant) -> Result<(), PartitionError> {
    match tokio::time::timeout_at(deadline, flushed).await {
        Ok(Ok(Ok(()))) => Ok(()),
        Ok(Ok(Err(error))) => Err(PartitionError::new(ErrorCode::KafkaStorageError, error)),
        Ok(Err(_)) => Err(ErrorCode::KafkaStorageError.into()),
        Err(_) => Err(ErrorCode::RequestTimedOut.into()),
    }
}

/// Random numbers that need not be secret: a counter hashed with SplitMix64, with a random start.
#[derive(Debug)]
pub(crate) struct Randomness(AtomicU64);

impl Randomness {
    pub(crate) fn new() -> Self {
        Self(AtomicU64::new(uuid::Uuid::new_v4().as_u64_pair().0))
    }

    pub(crate) fn next(&self) -> u64 {
        const GOLDEN_RATIO: u64 = 0x9e37_79b9_7f4a_7c15;
        let mut z = self.0.fetch_add(GOLDEN_RATIO, Ordering::Relaxed).wrapping_add(GOLDEN_RATIO);
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }
}
