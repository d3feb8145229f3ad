//! Backups of the whole cluster in the bucket, and the restore from them.
//!
//! A backup is the metadata, and the end of every partition at one *cut*. For tiered and compacted partitions it also has
//! *copies* of the batches up to the cut that no pointer covers.
//!
//! ```text
//! CLUSTER/generations/GENERATION                  one for each cluster that has owned these objects
//! CLUSTER/backups/heads/GENERATION-NUMBER-TIME    a complete backup
//! CLUSTER/backups/copies/NUMBER-RANDOM            batches of many partitions; later backups name them again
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
//! 5. Each broker writes the `copies` that the last backup lacks.
//! 6. The driver writes the `head`, deletes old backups, and lets the sweep of tiered storage run.
//!
//! Two drivers at once only make each other's attempts fail. Every broker checks that the bucket is still its cluster's
//! (`generation`). All of this runs on the thread `weir-bucket`; `restore` runs during a node's start.

mod copies;
mod cut;
mod driver;
mod generation;
mod head;
mod lost;
mod participant;
mod restore;
mod steps;
mod topic_restore;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use weir_protocol::troubles::{Severity, Trouble};

use crate::cluster::administration::Administration;
use crate::coordinators::transactions::Transactions;
use crate::process::wall_clock::rfc3339 as time;
use crate::tiering::Tiering;

pub(crate) use generation::is_taken_over;
pub(crate) use restore::{Restore, choose_cluster};
pub(crate) use steps::{Answer, Call, VERSION};
pub(crate) use topic_restore::Payer;

/// The most calls that wait for this broker.
const MAX_WAITING_CALLS: usize = 8;

/// A backup is overdue after two upload intervals, but not sooner than this: a change of leaders takes seconds.
const MIN_OVERDUE: Duration = Duration::from_secs(10);

/// A broker's part in the backups.
pub(crate) struct Backups {
    node: Arc<Administration>,
    tiering: Arc<Tiering>,
    /// Also gives access to the partitions and to other brokers.
    transactions: Arc<Transactions>,
    /// `bucket.upload.interval.ms`.
    interval: Duration,
    calls: mpsc::Sender<participant::Queued>,
    status: Mutex<Status>,
    pub(crate) losses: Arc<lost::Losses>,
}

struct Status {
    /// The time at which this broker heard of the last backup, or else started.
    since: Instant,
    /// The cause of the last failure since then.
    failure: Option<String>,
}

impl Backups {
    /// Starts the tasks on `runtime`. They end with it.
    pub(crate) fn start(
        node: Arc<Administration>,
        tiering: Arc<Tiering>,
        transactions: Arc<Transactions>,
        interval: Duration,
        runtime: &Handle,
    ) -> Arc<Self> {
        let (calls, queue) = mpsc::channel(MAX_WAITING_CALLS);
        let status = Mutex::new(Status { since: Instant::now(), failure: None });
        let losses = lost::Losses::start(node.clone(), transactions.partitions.clone(), tiering.clone(), interval);
        let backups = Arc::new(Self { node, tiering, transactions, interval, calls, status, losses });
        let watched = Arc::downgrade(&backups);
        backups.node.troubles.watch(move || watched.upgrade()?.trouble());
        runtime.spawn(participant::run(backups.clone(), queue));
        runtime.spawn(driver::run(backups.clone()));
        backups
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

    fn trouble(&self) -> Option<Trouble> {
        let status = self.status.lock();
        let has_own_trouble = self.tiering.store.is_superseded() || self.tiering.store.is_failing();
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
            severity: Severity::Problem,
            what: format!("The cluster has made no backup {since} ({reason})"),
            effect: "A restore would lack all later writes, and no object in the bucket is deleted.".to_owned(),
            next: "remove that cause; backups then go on by themselves".to_owned(),
        })
    }
}
