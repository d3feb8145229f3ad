//! Tiered storage: records move to the bucket, and are read from there (KIP-405, KIP-950, KIP-956, KIP-1023, KIP-1241).
//!
//! The controller commits a pointer for each partition, and the bucket holds the list of its parts
//! ([`weir_bucket::layout`]). All work with the store runs on the thread `weir-bucket`, which exists only with
//! `bucket.url`. No append, replication or read of a disk waits for it.
//!
//! # An upload
//!
//! 1. `uploader` starts a round twice in each `bucket.upload.interval.ms`, and sooner if much is waiting. A round ends at
//!    the last stable offset that each partition had at its start.
//! 2. `packing` reads the batches, checks their CRCs, and packs the parts of all partitions into a few objects.
//! 3. The objects are written, then the new manifests, and then the controller moves the pointers. It refuses a leader
//!    whose epoch is over, so whatever fails before that step leaves only objects that nothing names.
//! 4. `retention` lets every replica delete the segments below the pointer's end. The leader also has the start of the
//!    whole log raised.
//! 5. `sweep` deletes the objects that no pointer has reached for an interval, and that no kept backup needs.
//! 6. `rewrite` copies what is left of objects that are mostly dead, and merges small parts.
//!
//! # A read
//!
//! 1. Every reader asks `whole_log`, the one log over disk and bucket. It passes an offset that is not on disk to `reader`.
//! 2. `reader` follows manifest, pages and index to a chunk, as far as they are in the `cache`. It never waits: a miss
//!    starts a request, and the fetch is answered with its other partitions, or waits in the purgatory.
//! 3. Each read also asks for the chunks after its own, so a consumer finds them there.
//!
//! | other files | own |
//! |---|---|
//! | `decide` | the pure rules: how far to upload, what has expired, which objects are garbage |
//! | `store` | the bucket with this cluster's names, and the troubles of the store |
//! | `loader`, `windows` | reads through the cache; one request for the small ranges of an object |
//! | `splice` | new parts in the place of old ones |
//! | `copies` | the logs that backups write |
//! | `cut_back` | drops the records of a failover drill |
//! | `failed_deletions`, `ring_keys` | the troubles of deletions that fail, and of keys that this broker cannot open |
//! | `search`, `epochs`, `disk_look_up` | look-ups by time and by leader epoch, and those that wait for the disk |
//! | `starts` | replicas that start after the records in the bucket |
//! | `download` | replicas of a restored cluster that are not tiered |
//! | `findings` | the damage that readers have met, and pointers that the metadata may have lost |
//! | `recent_uploads` | the new parts of a partition, for the check for lost objects |
//! | `figures` | counters and gauges |
//!
//! # Invariants
//!
//! - A partition has one log. Fetch, ListOffsets, OffsetForLeaderEpoch, queues, search and links reach it only through
//!   `WholeLog`. The test of imports checks that.
//! - The records that a pointer covers are final. A replica that lacks or contradicts them starts over after them
//!   before it leads. Only an operator who ends a failover drill has a pointer's end go back.
//! - No segment leaves a disk early unless the pointer covers it. No object is deleted while a pointer or a kept backup
//!   reaches it.
//! - The controller stores each new start of a tiered log before the records below it leave a disk. A gap or a lost
//!   object costs only its own offsets, and only an operator gives them up.
//! - Uploads keep no state of their own, and so are no `LeaderWork`. Each round begins from the pointers.

mod cache;
mod copies;
mod cut_back;
pub mod decide;
mod disk_look_up;
mod download;
mod epochs;
mod failed_deletions;
mod figures;
mod findings;
mod loader;
mod packing;
mod reader;
mod recent_uploads;
mod retention;
mod rewrite;
mod ring_keys;
mod search;
mod splice;
mod starts;
mod store;
mod sweep;
#[cfg(test)]
mod test_log;
mod uploader;
mod whole_log;
mod windows;

use std::ops::Range;
use std::sync::{Arc, Weak};
use std::time::Duration;

use ahash::AHashMap;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::{Notify, watch};
use weir_bucket::{Bucket, BucketError, Retries};
use weir_config::bucket::BucketSettings;
use weir_config::in_metadata::layers;
use weir_config::{Key, Text, key};
use weir_controller::decide::{ApiError, MAX_POINTER_MOVES, MovePointersRequest, PointerChange, PointerMove};
use weir_controller::image::{BucketImage, MetadataDelta, MetadataImage};
use weir_controller::record::{BucketPointer, PointerStart};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset};
use weir_quorum::MetadataPublisher;

use crate::cluster::administration::Administration;
use crate::partition::decide::Throttle;
use crate::partition::{LeaderWorkers, Partition, PartitionError, PartitionKey, PartitionTable};

pub use copies::{Pointers, copy_key};
pub use cut_back::Kept;
pub use figures::Lag;
pub(crate) use figures::{Figures, Requests};
pub use packing::{OBJECT_BYTES, new_object_id, pack_manifests};
pub(crate) use search::Sought;
pub use splice::{MAX_SWAPS, is_worth_another_swap};
pub use store::{Standing, Store, is_lost, is_of_object};
pub use uploader::Paused;
pub use whole_log::{FromBucket, ReadRequest, WholeLog, WholeRead};
pub(crate) use whole_log::{LookUp, Position};

use loader::Loader;
use reader::ManifestsInUse;
use uploader::Uploader;

/// Number of backups that are kept however short their retention is.
pub const KEPT_BACKUPS: usize = 3;

/// The part of a quota's rate that may pass at once.
const QUOTA_BURST_MS: u64 = 1_000;

/// The tiered storage of a broker.
pub struct Tiering {
    node: Arc<Administration>,
    partitions: Arc<PartitionTable>,
    workers: Weak<LeaderWorkers>,
    settings: BucketSettings,
    runtime: Handle,
    /// For uploads and the sweep. The loader has connections of its own.
    pub store: Store,
    loader: Arc<Loader>,
    /// The loader of the sweep and of splices.
    upkeep: Arc<Loader>,
    uploader: tokio::sync::Mutex<Uploader>,
    /// Notified when pointers have moved, so that segments may be deleted.
    pointers_moved: Arc<Notify>,
    /// The objects that are needed, as of the newest backup.
    backed_up: watch::Sender<Option<Arc<Reach>>>,
    fetch_quota: Mutex<Throttle>,
    manifests_in_use: Mutex<ManifestsInUse>,
    /// The copies that the next backup continues, by their [`copy_key`].
    copies: Mutex<Pointers>,
    /// Locked by a backup, and by a splice of copies.
    copying: tokio::sync::Mutex<()>,
    pub findings: findings::Findings,
    pub figures: Arc<Figures>,
}

/// For each partition, the offsets that were uploaded and cannot be read from the bucket, in their order.
pub type Lost = AHashMap<PartitionKey, Vec<Range<Offset>>>;

/// The pointers by which the sweep judges. An object is garbage only if it is settled and unreached in all of them.
pub struct Reach {
    /// The cluster's own, which a complete backup has followed.
    pub present: BucketImage,
    /// The pointers of some kept backups. No other one reaches a settled object that these do not.
    pub kept: Vec<BucketImage>,
}

/// The parts that tiering starts from.
pub struct TieringParts {
    pub node: Arc<Administration>,
    pub partitions: Arc<PartitionTable>,
    pub workers: Weak<LeaderWorkers>,
    pub settings: BucketSettings,
    pub runtime: Handle,
}

impl Tiering {
    /// Starts the tasks on `parts.runtime`. They end with it. `open` opens the bucket, and asks the store nothing.
    pub fn start(
        parts: TieringParts,
        open: &dyn Fn(Retries) -> Result<Bucket, BucketError>,
    ) -> Result<Arc<Self>, BucketError> {
        let TieringParts { node, partitions, workers, settings, runtime } = parts;
        let figures = Arc::new(Figures::default());
        let cluster_id = node.controller.cluster_id().clone();
        let store = |trouble, retries| {
            Ok(Store::new(open(retries)?, cluster_id.clone(), node.troubles.clone(), figures.clone(), trouble))
        };
        let wakes = partitions.local().committed().clone();
        let loader = Loader::new(store("bucket reads", Retries::Quick)?, settings.cache_bytes, runtime.clone(), wakes);
        // Its requests are too rare to end a trouble in time, and the other stores report the same failures.
        let unreported = Store::new(
            open(Retries::Patient)?,
            cluster_id.clone(),
            Default::default(),
            figures.clone(),
            "bucket sweeps",
        );
        let tiering = Arc::new(Self {
            store: store("bucket writes", Retries::Patient)?,
            loader: Arc::new(loader),
            upkeep: Arc::new(Loader::for_upkeep(unreported, runtime.clone())),
            uploader: Default::default(),
            pointers_moved: Arc::default(),
            backed_up: watch::Sender::new(None),
            fetch_quota: Mutex::new(Throttle::new(QUOTA_BURST_MS)),
            manifests_in_use: Mutex::new(ManifestsInUse::new(settings.sweep_interval)),
            copies: Mutex::default(),
            copying: Default::default(),
            findings: findings::Findings::default(),
            figures,
            node,
            partitions,
            workers,
            settings,
            runtime,
        });
        tiering.node.controller.subscribe(Box::new(OnPointers(tiering.pointers_moved.clone())));
        tiering.runtime.spawn(uploader::run(tiering.clone()));
        tiering.runtime.spawn(retention::delete_segments(tiering.clone()));
        tiering.runtime.spawn(retention::expire_parts(tiering.clone()));
        tiering.runtime.spawn(ring_keys::run(tiering.clone()));
        tiering.runtime.spawn(starts::run(tiering.clone()));
        tiering.runtime.spawn(sweep::run(tiering.clone()));
        Ok(tiering)
    }

    /// Tells the sweep of a complete backup. Only one broker of a cluster calls this, and only after it has seen that the
    /// bucket is still its cluster's.
    pub fn on_backup(&self, reach: Reach) {
        self.backed_up.send_replace(Some(Arc::new(reach)));
    }

    /// The runtime on which the stores are used.
    pub fn runtime(&self) -> &Handle {
        &self.runtime
    }

    /// The store for reads. A success there does not end the report of failing writes.
    pub fn reads(&self) -> &Store {
        &self.loader.store
    }

    /// `remote.fetch.max.wait.ms`.
    pub(crate) fn fetch_wait(&self) -> Duration {
        Duration::from_millis(self.setting(key!("remote.fetch.max.wait.ms")))
    }

    /// `remote.list.offsets.request.timeout.ms`.
    pub(crate) fn search_timeout(&self) -> Duration {
        Duration::from_millis(self.setting(key!("remote.list.offsets.request.timeout.ms")))
    }

    /// The size of the read cache, in bytes.
    pub fn cached_bytes(&self) -> u64 {
        self.loader.cached_bytes()
    }

    /// Commits `before` as the start of a log that this broker leads, for DeleteRecords. Needs no store.
    pub async fn commit_start(&self, partition: &Partition, before: Offset) -> Result<(), PartitionError> {
        let (log, leader_epoch) = partition.log_as_leader(LeaderEpoch::NONE)?;
        if before > log.high_watermark() {
            // It was checked under an earlier leadership.
            return Err(ErrorCode::NotLeaderOrFollower.into());
        }
        let epoch = log.epoch_for_offset(before)?.unwrap_or(LeaderEpoch::NONE);
        drop(log);
        self.trim(partition, leader_epoch, before, epoch).await
    }

    /// Has the controller commit the start of a linked partition that is about to start over at `offset`.
    pub async fn commit_new_start(&self, partition: &Partition, offset: Offset) -> Result<(), PartitionError> {
        self.trim(partition, partition.check_leadership(LeaderEpoch::NONE)?, offset, LeaderEpoch::NONE).await
    }

    /// Moves the pointer's start to `offset`, whose record is of `epoch`.
    async fn trim(
        &self,
        partition: &Partition,
        leader_epoch: LeaderEpoch,
        offset: Offset,
        epoch: LeaderEpoch,
    ) -> Result<(), PartitionError> {
        let trim = PointerChange::Trim(start_at(offset, epoch));
        let moved = self.move_pointers(vec![pointer_move(partition, leader_epoch, trim)]).await;
        match moved.into_iter().next() {
            Some(Ok(())) => Ok(()),
            // Tiering was switched off meanwhile.
            Some(Err(error)) if error.code == ErrorCode::InvalidUpdateVersion => Ok(()),
            Some(Err(error)) if error.code == ErrorCode::NotLeaderOrFollower => Err(error.code.into()),
            _ => Err(PartitionError::new(ErrorCode::RequestTimedOut, "The controller has not stored the new start.")),
        }
    }

    /// Has the controller replace a pointer, unless it has moved. This broker need not lead the partition.
    pub async fn replace_pointer(
        &self,
        (topic_id, partition): PartitionKey,
        before: Option<BucketPointer>,
        after: BucketPointer,
    ) -> Result<(), ApiError> {
        let change = PointerChange::Replace { before, after };
        let asked = PointerMove { topic_id, partition, leader_epoch: LeaderEpoch::NONE, change };
        self.move_pointers(vec![asked]).await.pop().expect("an outcome for each move")
    }

    /// Asks the controller to move pointers, and returns the outcome of each move.
    async fn move_pointers(&self, moves: Vec<PointerMove>) -> Vec<Result<(), ApiError>> {
        let mut outcomes = Vec::with_capacity(moves.len());
        for moves in moves.chunks(MAX_POINTER_MOVES) {
            let request = MovePointersRequest { broker: self.node.id(), moves: moves.to_vec() };
            let reason = match self.node.controller_client.submit(request).await {
                Ok(moved) if moved.len() == moves.len() => {
                    outcomes.extend(moved);
                    continue;
                }
                Ok(_) => "The controller answered another request.".to_owned(),
                Err(error) => format!("The controller does not answer: {error}."),
            };
            outcomes.extend(moves.iter().map(|_| Err(ApiError::new(ErrorCode::RequestTimedOut, reason.clone()))));
        }
        outcomes
    }

    /// The tiered partitions with a replica here.
    fn tiered(&self) -> Vec<Arc<Partition>> {
        let mut partitions = self.partitions.all();
        partitions.retain(|partition| partition.is_tiered());
        partitions
    }

    /// The present value of a number that can be changed while the broker runs.
    pub fn setting(&self, key: Key<Text>) -> u64 {
        layers(self.node.id(), &self.node.settings, &self.node.image()).text(key).parse().unwrap_or(u64::MAX)
    }
}

/// Notifies when pointers have moved.
struct OnPointers(Arc<Notify>);

impl MetadataPublisher for OnPointers {
    fn on_delta(&self, delta: &MetadataDelta, _image: &Arc<MetadataImage>) {
        if !delta.pointers.is_empty() {
            self.0.notify_one();
        }
    }
}

/// A start whose size and time the next walk over the manifest fills in.
fn start_at(offset: Offset, epoch: LeaderEpoch) -> PointerStart {
    PointerStart { offset, epoch, bytes: 0, oldest_ms: PointerStart::UNKNOWN_MS }
}

fn pointer_move(partition: &Partition, leader_epoch: LeaderEpoch, change: PointerChange) -> PointerMove {
    PointerMove { topic_id: partition.topic().id, partition: partition.index(), leader_epoch, change }
}

/// Runs work that may wait for a disk on another thread. `None` if the broker stops.
pub async fn on_disk<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    tokio::task::spawn_blocking(work).await.ok()
}
