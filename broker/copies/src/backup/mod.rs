//! Backups of the whole cluster in the bucket, and the restore from them.
//!
//! A backup is the metadata, and the end of every partition at one *cut*. It also has a *copy* of each partition's records up to
//! the cut, as far as no pointer covers them. A copy is a log in the bucket like a tiered one, and later backups continue it
//! (`broker/durability/tiering/copies.rs`).
//!
//! ```text
//! CLUSTER/generations/GENERATION                  one for each cluster that has owned these objects
//! CLUSTER/backups/heads/GENERATION-NUMBER-TIME    a complete backup, with the pointers of its copies
//! ```
//!
//! # A backup
//!
//! The active broker with the lowest id is the `driver`. It takes every broker through the `steps`, each on all brokers
//! before the next; `participant` is their side.
//!
//! 1. Each broker uploads what is waiting, so that little is left to copy.
//! 2. Each holds back its coordinator's transaction markers, until none is under way.
//! 3. Each notes the high watermarks of `__consumer_offsets`, and then those of all other partitions. So no group's offset
//!    lies beyond its log, and each transaction has all its markers or none. Then markers go on.
//! 4. The driver takes the image, and gives the attempt up if a leader has changed (`cut`).
//! 5. Each broker continues its `copies` up to the cut.
//! 6. The driver announces the backup in the metadata, and writes the `head`.
//! 7. `tidy` deletes old backups and lets the sweep of tiered storage run, as the `keeper` decides.
//!
//! Two drivers at once only make each other's attempts fail. All of this runs on the thread `weir-bucket`; `restore` runs during
//! a node's start.
//!
//! | other files | own |
//! |---|---|
//! | `attempt` | the driver's calls up to the cut |
//! | `ownership`, `generation` | the check that the bucket is still this cluster's |
//! | `coverage` | which topics are copied |
//! | `history` | which backups are kept |
//! | `inherited` | the defaults of topics that were in effect |
//! | `reuse` | the copies that the next backup continues |
//! | `scan` | the transactions and the gaps among batches |
//! | `bare` | the copies of backups up to format 4 |
//! | `room` | whether a restore fits the disks |
//! | `requests`, `commands` | backups on request and at a stop; `weir backup` |
//!
//! # Invariants
//!
//! - No object is deleted while a kept backup reaches it.
//! - A backup has each transaction with all its markers or with none.
//! - A cluster writes and deletes objects only while the newest backup in the bucket is one that its metadata have
//!   announced. A broker drops no segment before it has read a backup there.
//! - After a step back in time, retention, the sweep and provisioners delete nothing until the hold ends
//!   (`broker/cluster/deletion_hold.rs`).
//! - The sweep judges by the oldest kept backup: a settled object that this backup does not reach is reached by no
//!   later one. A new generation, a restored topic and an undo are the exceptions, so the first backups after those count too
//!   (`keeper`).
//! - A copy does not tier its topic. Tiering would change how the topic's replicas start, and rule out its compaction.

mod attempt;
mod bare;
mod commands;
mod copies;
mod coverage;
mod cut;
mod driver;
mod generation;
mod head;
mod history;
mod inherited;
mod keeper;
mod lost;
mod ownership;
mod participant;

mod requests;
mod restore;
mod reuse;
mod room;
mod scan;
mod steps;
#[cfg(test)]
mod tests;
mod tidy;
mod topic_restore;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use tokio::sync::{Notify, mpsc, watch};
use weir_bucket::BucketError;
use weir_client::timestamp::format as time;
use weir_config::in_metadata::stored_default_retention;
use weir_private::troubles::{Facts, Severity, Trouble};

use coverage::Coverage;
use head::{Head, HeadName};
use weir_broker::cluster::administration::Administration;

use weir_broker::coordinators::transactions::Transactions;
use weir_broker::durability::tiering::{Standing, Tiering, is_lost};
use weir_bucket::BucketConfig;
use weir_config::bucket::BucketSettings;
use weir_storage::manager::LogManager;

pub use coverage::without_bucket;
pub use generation::is_taken_over;
pub use lost::Losses;
pub(crate) use lost::Thorough;
pub use restore::{Restore, choose_cluster, join_read_only};
pub use steps::{Answer, Call};
pub use topic_restore::Payer;

/// The most calls that wait for this broker.
const MAX_WAITING_CALLS: usize = 8;

/// A backup is overdue after two upload intervals, but not sooner than this: a change of leaders takes seconds.
const MIN_OVERDUE: Duration = Duration::from_secs(10);

/// A broker's part in the backups.
pub struct Backups {
    node: Arc<Administration>,
    tiering: Arc<Tiering>,
    /// Also gives access to the partitions and to other brokers.
    transactions: Arc<Transactions>,
    /// `bucket.upload.interval.ms`.
    interval: Duration,
    calls: mpsc::Sender<participant::Queued>,
    status: Mutex<Status>,
    pub losses: Arc<Losses>,
    ownership: tokio::sync::Mutex<ownership::Ownership>,
    /// Has the driver begin an attempt, and any other broker look at the bucket.
    wake: Notify,
    wanted: Mutex<requests::Wanted>,
    attempted: watch::Sender<requests::Attempted>,
    logs: Arc<LogManager>,
    /// The bucket, if it is a directory.
    directory: Option<PathBuf>,
}

struct Status {
    /// The time at which this broker heard of the last backup, or else started.
    since: Instant,
    /// The cause of the last failure since then.
    failure: Option<String>,
}

impl Backups {
    /// Starts the tasks on the runtime of `tiering`. They end with it.
    pub fn start(
        node: Arc<Administration>,
        tiering: Arc<Tiering>,
        transactions: Arc<Transactions>,
        logs: Arc<LogManager>,
        settings: &BucketSettings,
    ) -> Arc<Self> {
        let runtime = tiering.runtime().clone();
        let interval = settings.upload_interval;
        let directory = if let BucketConfig::Directory(path) = &settings.bucket { Some(path.clone()) } else { None };
        let (calls, queue) = mpsc::channel(MAX_WAITING_CALLS);
        let status = Mutex::new(Status { since: Instant::now(), failure: None });
        let losses = Losses::start(node.clone(), transactions.partitions.clone(), tiering.clone(), interval);
        let backups = Arc::new(Self {
            node,
            tiering,
            transactions,
            interval,
            calls,
            status,
            losses,
            ownership: Default::default(),
            wake: Notify::new(),
            wanted: Mutex::default(),
            attempted: watch::Sender::new(None),
            logs,
            directory,
        });
        let watched = Arc::downgrade(&backups);
        backups.node.troubles.watch_all(move || watched.upgrade().map(|it| it.troubles()).unwrap_or_default());
        runtime.spawn(participant::run(backups.clone(), queue));
        runtime.spawn(driver::run(backups.clone()));
        backups
    }

    fn cluster_id(&self) -> &str {
        self.node.controller.cluster_id()
    }

    fn is_driver(&self) -> bool {
        self.node.image().driving_broker() == Some(self.node.id())
    }

    /// `bucket.backup.retention.ms`, or a longer one that an undo may bring back. A jump of the clock does not count as time.
    fn retention_ms(&self) -> i64 {
        let image = self.node.image();
        let retention_ms = stored_default_retention(self.node.id(), &self.node.settings, &image).backups_ms;
        retention_ms.saturating_add(image.undo().skipped_ms(weir_protocol::clock::now_ms()))
    }

    /// Reads a head; `None` if it is missing or damaged.
    async fn read_head(&self, name: HeadName) -> Result<Option<Head>, BucketError> {
        let path = name.path(self.cluster_id());
        let content = self.tiering.store.get(&path).await;
        match content.and_then(|content| Head::decode(&content).map_err(|error| error.in_object(path))) {
            Err(error) if is_lost(&error) => Ok(None),
            other => other.map(Some),
        }
    }

    /// Notes the time of a new backup's cut, or the reason why there is none.
    fn note(&self, outcome: Result<i64, String>) {
        let mut status = self.status.lock();
        match outcome {
            Ok(cut_ms) => {
                self.node.newest_backup_ms.fetch_max(cut_ms, Ordering::Relaxed);
                *status = Status { since: Instant::now(), failure: None };
            }
            Err(reason) => status.failure = Some(reason),
        }
    }

    /// The driver also names the topics without a copy, because its setting counts.
    fn troubles(&self) -> Vec<Trouble> {
        let image = self.node.image();
        let is_copying = self.is_driver() && (self.tiering.store.is_own() || self.tiering.store.is_superseded());
        let without_copy = is_copying.then(|| Coverage::of(&self.node, &image).topics_without_copy(&self.node));
        self.trouble().into_iter().chain(without_copy.and_then(|topics| coverage::note(&topics))).collect()
    }

    fn trouble(&self) -> Option<Trouble> {
        let status = self.status.lock();
        let store = &self.tiering.store;
        let has_own_trouble = matches!(store.standing(), Standing::Foreign | Standing::ReadOnly) || store.is_failing();
        if status.since.elapsed() < MIN_OVERDUE.max(2 * self.interval) || has_own_trouble {
            return None;
        }
        let since = match self.node.newest_backup_ms.load(Ordering::Relaxed) {
            0 => "yet".to_owned(),
            cut_ms => format!("since {}", time(cut_ms)),
        };
        let otherwise = "uploads take long, as they do with a backlog under remote.log.manager.copy.max.bytes.per.second, \
                         or the broker with the lowest id has no bucket.url";
        let reason = status.failure.as_deref().unwrap_or(otherwise).trim_end_matches('.');
        Some(Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("The cluster has made no backup {since} ({reason})"),
            effect: "A restore would lack all later writes, and no object in the bucket is deleted.".to_owned(),
            next: "remove that cause; backups then continue by themselves".to_owned(),
        })
    }
}
