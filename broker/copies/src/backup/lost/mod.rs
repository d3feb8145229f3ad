//! Records whose objects are missing or corrupt: a loss costs only its own offsets, and is named until it ends.
//!
//! A restore, a leader and `weir backup verify` take the same three steps for a partition:
//!
//! 1. `survey` divides its offsets into entries that can be read, and losses.
//! 2. `salvage` looks for the lost records: on the leader's disk, in the manifests and copies of backups, and in the tables
//!    of contents of the data objects.
//! 3. `output` writes a manifest with all that was found. The remaining losses are [flagged](weir_bucket::layout::Entry::flagged)
//!    in it, so that the next leader knows them.
//!
//! Only `weir topic skip-lost` gives offsets up.
//!
//! | other files | own |
//! |---|---|
//! | `objects` | reads and writes, in a broker or during a restore |
//! | `loss` | a loss, and its words |
//! | `sources`, `lineage` | the places in the bucket that may hold lost records, and which of them are this cluster's |
//! | `producers` | the producers at the end of a rebuilt manifest |
//! | `copy` | the parts of a backup's copy |
//! | `repair` | the three steps for a tiered partition that this broker leads |
//! | `restored` | the same for a restored partition that waits for its copies |
//! | `watch` | the routine check of listings against pointers, and the repairs that follow |
//! | `thorough` | the check that reads the objects, for the scrub |
//! | `report` | the trouble for `weir health` |
//! | `jobs`, `verify` | the work of the commands |

pub(super) mod copy;
mod jobs;
pub(super) mod lineage;
pub(super) mod loss;
pub(super) mod objects;
pub(super) mod output;
pub(super) mod producers;
mod repair;
mod report;
pub(super) mod restored;
pub(super) mod salvage;
pub(super) mod sources;
pub(super) mod survey;
mod thorough;
mod verify;
mod watch;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use weir_bucket::BucketError;
use weir_controller::decide::ApiError;

use loss::Loss;
pub(crate) use thorough::Thorough;
use weir_broker::cluster::administration::Administration;
use weir_broker::durability::tiering::{Pointers, Tiering, copy_key};
use weir_broker::partition::{Partition, PartitionKey, PartitionTable};

/// A broker's knowledge of the lost records in the partitions that it leads.
pub struct Losses {
    node: Arc<Administration>,
    partitions: Arc<PartitionTable>,
    tiering: Arc<Tiering>,
    known: Mutex<BTreeMap<PartitionKey, Vec<Loss>>>,
    /// The copies that cannot be read whole, by the keys of their logs.
    damaged_copies: Mutex<BTreeSet<PartitionKey>>,
    jobs: Mutex<jobs::Jobs>,
}

/// The reason why a repair has not ended.
#[derive(Debug, thiserror::Error)]
enum RepairError {
    #[error(transparent)]
    Store(#[from] BucketError),
    #[error("the controller has rejected the new manifest: {0}")]
    Rejected(ApiError),
}

impl Losses {
    /// Starts the routine check on the runtime of `tiering`. `interval` is `bucket.upload.interval.ms`.
    pub(super) fn start(
        node: Arc<Administration>,
        partitions: Arc<PartitionTable>,
        tiering: Arc<Tiering>,
        interval: Duration,
    ) -> Arc<Self> {
        let losses = Arc::new(Self {
            node,
            partitions,
            tiering,
            known: Mutex::default(),
            damaged_copies: Mutex::default(),
            jobs: Mutex::default(),
        });
        let watched = Arc::downgrade(&losses);
        losses.node.troubles.watch(move || watched.upgrade()?.trouble());
        losses.tiering.runtime().spawn(watch::run(losses.clone(), interval));
        losses
    }

    /// The logs in the bucket that this broker checks: the tiered ones that it leads, and the copies if it makes the backups.
    /// There are none while another cluster owns the bucket, and deletes what it does not need.
    pub(crate) fn logs(&self) -> Pointers {
        if self.tiering.store.is_superseded() {
            return Pointers::new();
        }
        let mut logs = self.tiering.copies();
        let partitions = self.partitions.all();
        let led = partitions.iter().filter(|partition| self.leads(partition));
        logs.extend(led.filter_map(|partition| Some((partition.key(), partition.tiered_pointer()?))));
        logs.retain(|_, pointer| !pointer.is_empty());
        logs
    }

    /// The partitions that the next backup must copy anew.
    pub(super) fn take_damaged_copies(&self) -> Vec<PartitionKey> {
        std::mem::take(&mut *self.damaged_copies.lock()).into_iter().map(copy_key).collect()
    }

    /// Whether the metadata name this broker as the leader. A restored partition may not be served yet.
    fn leads(&self, partition: &Partition) -> bool {
        let (topic_id, index) = partition.key();
        self.node.image().partition(topic_id, index).is_some_and(|it| it.leader == self.node.id())
    }
}

impl From<ApiError> for RepairError {
    fn from(error: ApiError) -> Self {
        Self::Rejected(error)
    }
}
