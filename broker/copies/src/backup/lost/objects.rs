//! The objects of a cluster, for a broker or for a restore that has no broker yet.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use ahash::AHashMap;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::sleep;
use weir_broker::durability::tiering::{Tiering, is_lost};
use weir_broker::partition::PartitionKey;
use weir_bucket::layout::{Entry, Folder, LayoutError, Manifest, Part, decode_page};
use weir_bucket::{Bucket, BucketError};
use weir_protocol::bucket::{Extent, ObjectId};
use weir_protocol::ids::LeaderEpoch;

use crate::backup::head::{Head, HeadName};

/// The most objects whose state is remembered. Beyond that, some are probed more than once.
const MAX_VERDICTS: usize = 200_000;

/// The bytes that a request counts as at least, because stores charge for requests.
const MIN_REQUEST_BYTES: u64 = 256 << 10;

/// The way to the objects.
#[derive(Clone, Copy)]
pub(crate) enum Access<'a> {
    /// A bucket of a restore's own.
    Bucket(&'a Bucket),
    /// The stores of a broker, past its cache, which would hide damage.
    Stores(&'a Tiering),
    /// The same, with ranges read through the cache.
    Cache(&'a Tiering),
}

/// Reads and writes the objects of one cluster.
pub(crate) struct Objects<'a> {
    access: Access<'a>,
    cluster_id: &'a str,
    /// Whether a probe reads all of its object, and so finds corruption too.
    reads_whole: bool,
    progress: Option<&'a AtomicU64>,
    /// The most bytes that are read in a second.
    rate: Option<u64>,
    /// The error of each object that was probed, if it has one.
    verdicts: Mutex<AHashMap<(Folder, ObjectId), Option<BucketError>>>,
}

/// Separates the loss of an object, which is the inner error, from a failure of the store.
pub(crate) fn unless_lost<T>(outcome: Result<T, BucketError>) -> Result<Result<T, BucketError>, BucketError> {
    match outcome {
        Err(error) if !is_lost(&error) => Err(error),
        outcome => Ok(outcome),
    }
}

impl<'a> Objects<'a> {
    pub(crate) fn new(access: Access<'a>, cluster_id: &'a str) -> Self {
        Self { access, cluster_id, reads_whole: false, progress: None, rate: None, verdicts: Mutex::default() }
    }

    /// Has each probe read all of its object.
    pub(crate) fn reading_whole(self) -> Self {
        Self { reads_whole: true, ..self }
    }

    /// Adds the size of all that is read to `progress`.
    pub(crate) fn counting(self, progress: &'a AtomicU64) -> Self {
        Self { progress: Some(progress), ..self }
    }

    /// Has each read wait for as long as it takes at `rate` bytes per second.
    pub(crate) fn set_rate(&mut self, rate: u64) {
        self.rate = Some(rate.max(1));
    }

    pub(crate) fn name(&self, folder: Folder, object: ObjectId) -> String {
        folder.name(self.cluster_id, object)
    }

    /// The error of a backup's head.
    pub(crate) fn damaged_head(&self, head: HeadName, reason: impl ToString) -> BucketError {
        BucketError::Damaged { name: head.path(self.cluster_id), reason: reason.to_string() }
    }

    pub(crate) async fn get(&self, folder: Folder, at: Extent) -> Result<Bytes, BucketError> {
        let name = self.name(folder, at.object);
        self.counted(match self.access {
            Access::Bucket(bucket) => bucket.get_range(&name, at.range()).await,
            Access::Stores(tiering) => tiering.reads().get_range(&name, at.range()).await,
            Access::Cache(tiering) => tiering.cached(folder, at).await,
        })
        .await
    }

    async fn get_whole(&self, name: &str) -> Result<Bytes, BucketError> {
        self.counted(match self.access {
            Access::Bucket(bucket) => bucket.get(name).await,
            Access::Stores(tiering) | Access::Cache(tiering) => tiering.reads().get(name).await,
        })
        .await
    }

    async fn counted(&self, outcome: Result<Bytes, BucketError>) -> Result<Bytes, BucketError> {
        let bytes = outcome.as_ref().map_or(0, |bytes| bytes.len() as u64);
        if let Some(progress) = self.progress {
            progress.fetch_add(bytes, Ordering::Relaxed);
        }
        if let Some(rate) = self.rate {
            sleep(Duration::from_secs_f64(bytes.max(MIN_REQUEST_BYTES) as f64 / rate as f64)).await;
        }
        outcome
    }

    pub(crate) async fn put(&self, folder: Folder, object: ObjectId, content: Vec<Bytes>) -> Result<(), BucketError> {
        let name = self.name(folder, object);
        match self.access {
            Access::Bucket(bucket) => bucket.put(&name, content).await,
            Access::Stores(tiering) | Access::Cache(tiering) => tiering.store.put(&name, content).await,
        }
    }

    /// The data objects, sorted.
    pub(crate) async fn list_data(&self) -> Result<Vec<ObjectId>, BucketError> {
        match self.access {
            Access::Bucket(bucket) => {
                let path = Folder::Data.path(self.cluster_id);
                let mut listed = bucket.list_as(&path, |it| ObjectId::parse(it.name.rsplit('/').next()?)).await?;
                listed.dedup();
                Ok(listed)
            }
            Access::Stores(tiering) | Access::Cache(tiering) => tiering.reads().list(Folder::Data).await,
        }
    }

    /// The backups, the oldest first.
    pub(crate) async fn heads(&self) -> Result<Vec<HeadName>, BucketError> {
        let folder = HeadName::folder(self.cluster_id);
        Ok(HeadName::all_in(&match self.access {
            Access::Bucket(bucket) => bucket.list(&folder).await?,
            Access::Stores(tiering) | Access::Cache(tiering) => tiering.reads().list_folder(&folder).await?,
        }))
    }

    pub(in crate::backup) async fn head(&self, name: HeadName) -> Result<Head, BucketError> {
        let path = name.path(self.cluster_id);
        let bytes = self.get_whole(&path).await?;
        Head::decode(&bytes).map_err(|error| error.in_object(path))
    }

    /// The error of an object that is lost. Asks the store once for each object.
    pub(crate) async fn probe(&self, folder: Folder, object: ObjectId) -> Result<Option<BucketError>, BucketError> {
        let known = self.verdicts.lock().get(&(folder, object)).cloned();
        if let Some(verdict) = known {
            return Ok(verdict);
        }
        let read = if self.reads_whole {
            self.get_whole(&self.name(folder, object)).await
        } else {
            self.get(folder, Extent { object, position: 0, length: 1 }).await
        };
        let verdict = unless_lost(read)?.err();
        let mut verdicts = self.verdicts.lock();
        if verdicts.len() == MAX_VERDICTS {
            verdicts.clear();
        }
        verdicts.insert((folder, object), verdict.clone());
        Ok(verdict)
    }

    pub(crate) async fn manifest(&self, of: PartitionKey, at: Extent) -> Result<Manifest, BucketError> {
        let bytes = self.get(Folder::Manifests, at).await?;
        Manifest::decode(&bytes, of.0, of.1).map_err(|error| error.in_object(self.name(Folder::Manifests, at.object)))
    }

    pub(crate) async fn page(&self, page: &Entry) -> Result<Vec<Entry>, BucketError> {
        let bytes = self.get(Folder::Data, page.at).await?;
        decode_page(page, &bytes).map_err(|error| self.in_data(page.at.object, error))
    }

    /// Reads a part, and checks its index and its CRCs.
    pub(crate) async fn part(&self, part: &Entry) -> Result<Part, BucketError> {
        let bytes = self.get(Folder::Data, part.whole_extent()).await?;
        Part::stored(part, &bytes).map_err(|error| self.in_data(part.at.object, error))
    }

    /// The batches of a part, or of a bare copy.
    pub(crate) async fn batches(&self, part: &Entry) -> Result<Bytes, BucketError> {
        match part.folder() {
            Folder::Copies => self.get(Folder::Copies, part.at).await,
            _ => Ok(self.part(part).await?.batches().clone()),
        }
    }

    /// The leader epoch of the last record of a part or a page.
    pub(crate) async fn last_epoch(&self, mut entry: Entry) -> Result<LeaderEpoch, BucketError> {
        while entry.level > 0 {
            entry = self.page(&entry).await?.pop().expect("a page has entries");
        }
        Ok(self.part(&entry).await?.last_epoch)
    }

    pub(crate) fn in_data(&self, object: ObjectId, error: LayoutError) -> BucketError {
        error.in_object(self.name(Folder::Data, object))
    }
}
