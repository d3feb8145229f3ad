//! `weir serve --restore`: brings a cluster back from its bucket, during the start of its nodes.
//!
//! 1. Each node takes the cluster's id from the bucket, and checks that it can read the newest backup (`source`).
//! 2. The quorum forms as that of a new cluster. The node of the active controller takes the further steps, and all others
//!    wait. The stage is in the metadata, so any node can continue after an interruption.
//! 3. It makes sure that no cluster still makes backups there. It takes a new generation, which stops a former cluster, and
//!    only then chooses the backup.
//! 4. It turns the backup's copies into pointers (`pointers`), and restores settings, users and ACLs.
//! 5. The brokers register and enter service, with their listeners still closed. It then places the topics on them.
//!
//! Each replica starts from its pointer as any new replica does, so no tiered log is downloaded.

pub(super) mod pointers;
mod read_only;
pub(super) mod source;

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use tokio::runtime::Runtime;
use tokio::time::sleep;
use weir_broker::cluster::deletion_hold;
use weir_broker::peers::controller_client::answer_to;
use weir_broker::process::{StartError, StartInterrupt};
use weir_bucket::BucketError;
use weir_client::one_thread_runtime;
use weir_config::BrokerConfig;
use weir_config::in_metadata::layers;
use weir_controller::decide::RestoreRequest;
use weir_controller::image::{MetadataImage, StepBack};
use weir_controller::record::RestoreStage;
use weir_coordinator::is_internal;
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_quorum::{Controller, SubmitError};

use super::room::NoRoom;
use super::{generation, time};
use source::{BackedUpCluster, Backup};

pub use read_only::join as join_read_only;
pub use source::choose_cluster;

/// Interval of the look at the stage.
const LOOK_INTERVAL: Duration = Duration::from_millis(10);

/// Time without a further broker after which fewer brokers than before count as all.
const BROKER_PATIENCE: Duration = Duration::from_secs(5);

/// The same once there are as many as before: more may be about to come.
const BROKER_SETTLE: Duration = Duration::from_secs(1);

/// Interval between the log lines of a node that waits.
const REMINDER_INTERVAL: Duration = Duration::from_secs(10);

/// The most topics that a log line names.
const MAX_NAMED_TOPICS: usize = 10;

/// The reason why a cluster is not restored.
#[derive(Debug, thiserror::Error)]
pub(super) enum RestoreError {
    #[error("a restore needs the settings of the bucket on every node: set bucket.url")]
    NoBucket,
    #[error("cannot restore: {0}")]
    Store(#[from] BucketError),
    #[error("cannot restore: {0} holds no backup; check that bucket.url has the prefix that the former cluster had")]
    NoBackup(String),
    #[error(
        "cannot restore: {url} holds the backups of several clusters: {clusters}; choose one with -o cluster.id=ID"
    )]
    SeveralClusters { url: String, clusters: String },
    #[error("cannot restore: {url} has no backup of cluster.id={id}, only of {clusters}; name one of these")]
    OtherCluster { url: String, id: String, clusters: String },
    #[error(
        "cannot restore: {dirs} holds data of cluster {id}, which is not the one to restore from {url}; start it without \
         --restore, or keep these directories and give it new, empty ones"
    )]
    OtherDisks { url: String, id: String, dirs: String },
    #[error(
        "cannot restore: {0} holds records of the former cluster, which would mix with those of the backup. Keep that directory, \
         and give this node a new, empty one. If the cluster runs and this node only lacks its metadata, start without --restore"
    )]
    FormerRecords(PathBuf),
    #[error(
        "cannot restore to {at}: another node has chosen the later backup of {cut}. Stop all nodes, and start each on empty \
         directories with the same --restore-at and with --take-over"
    )]
    OtherTime { at: String, cut: String },
    #[error(
        "cannot restore: the cluster on these disks has topics already; stop all nodes and give them empty directories, or \
         start this one without --restore"
    )]
    NotEmpty,
    #[error(
        "cannot restore: this node is of the cluster {0}, which was begun without --restore; to restore an earlier \
         one, stop all nodes and give them empty directories, and to keep this one, start without --restore"
    )]
    NeverRestored(Arc<str>),
    #[error(
        "cannot restore: the backup of {0}, with which this restore began, is gone; stop all nodes, and begin again with \
         empty directories"
    )]
    BackupGone(String),
    #[error("cannot restore: the backup has {name} at level {level}, from a newer release; upgrade this node")]
    NewerFeature { name: Arc<str>, level: i16 },
    #[error(
        "cannot restore: no backup is as old as {at}; the oldest is that of {oldest}. Without --restore-at or restore.at, the newest is used"
    )]
    TooEarly { at: String, oldest: String },
    #[error(
        "cannot restore: the cluster was restored to the backup of {cut} before, and has made backups up to {newest} \
         since. If --restore-at or restore.at is left from then, remove it to get the newest backup. To go back again \
         and discard the later writes, add --take-over"
    )]
    RestoredBefore { cut: String, newest: String },
    #[error(
        "cannot restore: a running cluster is still making backups in {url}, the last at {cut}, and a restore would end them. \
         Check bucket.url. To try a restore beside that cluster, add --read-only. To replace it, stop it first, or add --take-over"
    )]
    StillRunning { url: String, cut: String },
    #[error(
        "this cluster is a read-only restore, and must not write to its bucket: start every node with --read-only, or with \
         restore.read.only=true"
    )]
    ReadOnlyCluster,
    #[error(
        "restore.read.only is set, but this node's cluster is not a read-only restore: remove the setting, or start \
         all nodes on empty directories with --restore --read-only"
    )]
    WritingCluster,
    #[error(
        "cannot restore: as one of {brokers} broker(s), this one {source}. Give it larger disks, or start more brokers with \
         --restore-brokers"
    )]
    NoRoom { brokers: usize, source: NoRoom },
    #[error("cannot restore: {path} cannot be written: {source}")]
    Overlay { path: PathBuf, source: io::Error },
    #[error("cannot restore: {0}")]
    Controller(String),
}

impl From<RestoreError> for StartError {
    fn from(error: RestoreError) -> Self {
        Self::Part(Box::new(error))
    }
}

/// A restore that this node waits for, or carries out.
pub struct Restore<'a> {
    runtime: Runtime,
    interrupt: &'a StartInterrupt,
    steps: Steps<'a>,
}

struct Steps<'a> {
    controller: &'a Controller,
    config: &'a BrokerConfig,
    source: BackedUpCluster,
    /// Read by a node that takes steps.
    backup: Option<Backup>,
    /// The number of brokers in service, and the time at which it last changed.
    brokers: (usize, Instant),
}

impl<'a> Restore<'a> {
    /// Returns once settings, users and ACLs are restored; at once and with `None` if there is nothing to restore. A restore
    /// that has begun is continued also without `--restore`.
    pub fn begin(
        config: &'a BrokerConfig,
        controller: &'a Controller,
        interrupt: &'a StartInterrupt,
    ) -> Result<Option<Self>, StartError> {
        let state = controller.image().bucket().state();
        if config.restore.is_some() && state.ordinal() == 1 {
            return Err(RestoreError::NeverRestored(controller.cluster_id().clone()).into());
        }
        if state.restore == RestoreStage::None && (config.restore.is_none() || state.generation != 0) {
            if let Some(at_ms) = config.restore.and_then(|options| options.at_ms) {
                tell_ignored(&controller.image(), at_ms);
            }
            return Ok(None);
        }
        let steps = Steps {
            controller,
            source: BackedUpCluster::open(config, controller.cluster_id().clone())?,
            config,
            backup: None,
            brokers: (0, Instant::now()),
        };
        let mut restore = Self { runtime: runtime()?, interrupt, steps };
        restore.run_until(|stage| stage != RestoreStage::Begun)?;
        Ok(Some(restore))
    }

    /// Returns once the topics are restored too. A broker is in service before it calls this.
    pub fn finish(mut self) -> Result<(), StartError> {
        self.run_until(|stage| stage == RestoreStage::None)
    }

    fn run_until(&mut self, is_reached: fn(RestoreStage) -> bool) -> Result<(), StartError> {
        self.runtime.block_on(async {
            tokio::select! {
                outcome = self.steps.run_until(is_reached) => Ok(outcome?),
                () = self.interrupt.interrupted() => Err(StartError::Interrupted),
            }
        })
    }
}

fn runtime() -> Result<Runtime, StartError> {
    one_thread_runtime().map_err(StartError::Thread)
}

impl Steps<'_> {
    async fn run_until(&mut self, is_reached: fn(RestoreStage) -> bool) -> Result<(), RestoreError> {
        let mut reminded = Instant::now();
        loop {
            let image = self.controller.image();
            let state = image.bucket().state();
            if let RestoreStage::Chosen { cut_ms } = state.restore
                && let Some(at_ms) =
                    self.config.restore.and_then(|options| options.at_ms).filter(|at_ms| *at_ms < cut_ms)
            {
                return Err(RestoreError::OtherTime { at: time(at_ms), cut: time(cut_ms) });
            }
            if state.generation != 0 && is_reached(state.restore) {
                return Ok(());
            }
            if state.generation == 0 && image.topic_count() > 0 {
                return Err(RestoreError::NotEmpty);
            }
            if let Some(failure) = self.controller.failure() {
                return Err(RestoreError::Controller(format!("the controller has stopped: {failure}")));
            }
            if self.controller.active_controller() == Some(self.controller.node_id()) {
                self.take_step(&image).await?;
            }
            if reminded.elapsed() >= REMINDER_INTERVAL {
                reminded = Instant::now();
                let (brokers, wanted) = (in_service(&image), self.wanted_brokers());
                tracing::info!(
                    brokers,
                    wanted,
                    "the restore waits for other nodes; each must be started with --restore, on empty directories"
                );
            }
            sleep(LOOK_INTERVAL).await;
        }
    }

    fn wanted_brokers(&self) -> Option<usize> {
        self.config.restore?.brokers
    }

    async fn take_step(&mut self, image: &MetadataImage) -> Result<(), RestoreError> {
        let state = image.bucket().state();
        let is_read_only = read_only::overlay(self.config).is_some();
        if state.generation != 0 {
            read_only::check_agreement(self.config, image)?;
        }
        match (state.restore, &self.backup) {
            (RestoreStage::None, _) => {
                self.source.check_readable().await?;
                if !is_read_only && !self.config.restore.is_some_and(|options| options.takes_over) {
                    self.source.check_not_repeated().await?;
                    self.source.check_stopped().await?;
                }
                let generation = generation::after(self.source.newest_generation().await?);
                self.submit(RestoreRequest::Begin { generation, is_read_only }).await
            }
            (RestoreStage::Begun, Some(Backup { cut_ms, image })) => {
                let hold = deletion_hold::from_now(
                    StepBack::Restore,
                    layers(self.config.node_id, &self.config.settings, image),
                );
                self.submit(RestoreRequest::Settings { cut_ms: *cut_ms, backup: image.clone(), hold: Some(hold) }).await
            }
            (RestoreStage::Begun, None) => {
                if !is_read_only {
                    self.source.take_over(state.generation).await?;
                }
                self.backup = Some(self.source.newest_backup(state).await?);
                Ok(())
            }
            (RestoreStage::Chosen { cut_ms }, Some(backup)) if backup.cut_ms == cut_ms => {
                let backup = backup.image.clone();
                if self.has_all_brokers(image, &backup) {
                    self.submit(RestoreRequest::Topics { backup: backup.clone() }).await?;
                    let image = self.controller.image();
                    if image.bucket().state().restore == RestoreStage::None {
                        tell(&image, &backup, cut_ms);
                    }
                }
                Ok(())
            }
            (RestoreStage::Chosen { cut_ms }, _) => {
                self.backup = Some(self.source.backup_of(cut_ms, state).await?);
                Ok(())
            }
        }
    }

    fn has_all_brokers(&mut self, image: &MetadataImage, backup: &MetadataImage) -> bool {
        let brokers = in_service(image);
        if brokers != self.brokers.0 {
            self.brokers = (brokers, Instant::now());
        }
        let is_alone = self.controller.peer_service().is_none();
        let patience = if brokers >= in_service(backup) { BROKER_SETTLE } else { BROKER_PATIENCE };
        brokers > 0
            && (is_alone || self.wanted_brokers().map_or(self.brokers.1.elapsed() >= patience, |it| brokers >= it))
    }

    /// A step that another active controller or another set of brokers has overtaken is simply taken again.
    async fn submit(&self, request: RestoreRequest) -> Result<(), RestoreError> {
        const FOR_NOW: [ErrorCode; 2] = [ErrorCode::BrokerNotAvailable, ErrorCode::InvalidReplicationFactor];
        match self.controller.submit(request.into()).await.and_then(answer_to::<RestoreRequest>) {
            Err(SubmitError::NotController { .. } | SubmitError::TimedOut) => Ok(()),
            Ok(Err(error)) if FOR_NOW.contains(&error.code) => Ok(()),
            answer => generation::in_answer(answer).map(drop).map_err(RestoreError::Controller),
        }
    }
}

fn in_service(image: &MetadataImage) -> usize {
    image.brokers().filter(|broker| broker.is_active()).count()
}

/// Logs that the cluster was restored without regard to this node's `restore.at`.
fn tell_ignored(image: &MetadataImage, at_ms: i64) {
    let Some(from) = image.bucket().backups().restored_from.filter(|from| from.cut_ms != at_ms) else { return };
    tracing::warn!(
        "--restore-at has no effect: this cluster is restored already, from the backup of {}. To restore to another time, start \
         all nodes on new, empty directories",
        time(from.cut_ms)
    );
}

/// Logs what has come back, and what has not.
fn tell(image: &MetadataImage, backup: &MetadataImage, cut_ms: i64) {
    let age = Duration::from_secs(u64::try_from(now_ms().saturating_sub(cut_ms) / 1_000).unwrap_or(0));
    tracing::info!(
        topics = image.topic_count(),
        brokers = in_service(image),
        "the cluster is restored from the backup of {}: writes after that time are missing, at most those of {}",
        time(cut_ms),
        humantime::format_duration(age)
    );
    let warn = |topics: Vec<&str>, what: &str| {
        if !topics.is_empty() {
            let names = topics[..topics.len().min(MAX_NAMED_TOPICS)].join(",");
            tracing::warn!(count = topics.len(), names, "{what}");
        }
    };
    let emptied = backup.topics().filter(|topic| !is_internal(&topic.name)).filter(|topic| {
        let mut pointers =
            topic.partitions().filter_map(|(index, _)| backup.bucket().pointer(topic.id, index)).peekable();
        !backup.is_tiered(&topic.name) && pointers.peek().is_some() && pointers.all(|it| it.end.manifest.is_none())
    });
    warn(emptied.map(|it| &*it.name).collect(), "topics of which the backup has no copy have come back empty");
    let thinned = backup
        .topics()
        .filter(|it| image.topic(it.id).is_some_and(|now| now.replication_factor() < it.replication_factor()));
    warn(
        thinned.map(|it| &*it.name).collect(),
        "topics have fewer replicas than before, because there are fewer brokers",
    );
}
