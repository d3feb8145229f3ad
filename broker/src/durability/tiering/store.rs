//! The bucket as this cluster uses it: it counts the requests, and reports the store's failures to `weir health`.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use weir_bucket::layout::Folder;
use weir_bucket::{Bucket, BucketError, Buffers, Listed, RingKeys};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::bucket::ObjectId;

use super::Figures;
use super::failed_deletions::FailedDeletions;
use super::figures::Requests;
use crate::process::troubles::Troubles;

/// A bucket with connections of its own.
pub struct Store {
    bucket: Bucket,
    cluster_id: Arc<str>,
    figures: Arc<Figures>,
    troubles: Troubles,
    /// The key of the trouble that a failed request raises and the next success clears.
    trouble: &'static str,
    is_failing: AtomicBool,
    deletions: FailedDeletions,
    /// Whether the last check has opened every ring key in the bucket.
    opens_all_keys: AtomicBool,
    standing: Mutex<Standing>,
}

/// A broker's right to the bucket, as its last look there has found it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Standing {
    /// It has not looked yet, or the bucket lacks the cluster's objects. A directory whose volume is not mounted would take
    /// records, and lose them.
    #[default]
    Unconfirmed,
    /// Another cluster has written there: a restored one, a copy of this one, or this one before it went back in time.
    Foreign,
    /// The cluster is a read-only restore.
    ReadOnly,
    /// The bucket is the cluster's.
    Own,
    /// The broker has also read the cluster's newest backup there, so it shares the bucket and its keys with the others.
    Proved,
}

impl Store {
    pub(super) fn new(
        bucket: Bucket,
        cluster_id: Arc<str>,
        troubles: Troubles,
        figures: Arc<Figures>,
        trouble: &'static str,
    ) -> Self {
        let deletions = FailedDeletions::new(troubles.clone(), trouble);
        Self {
            bucket,
            cluster_id,
            figures,
            troubles,
            trouble,
            is_failing: false.into(),
            deletions,
            opens_all_keys: false.into(),
            standing: Mutex::default(),
        }
    }

    /// The name of an object of this cluster.
    pub fn name(&self, folder: Folder, object: ObjectId) -> String {
        folder.name(&self.cluster_id, object)
    }

    /// The bucket itself, for code that also runs during a restore at the start. Its requests are not counted.
    pub fn bucket(&self) -> &Bucket {
        &self.bucket
    }

    /// Memory for large objects.
    pub(super) fn buffers(&self) -> &Buffers {
        self.bucket.buffers()
    }

    /// Whether the objects that this broker writes are encrypted.
    pub fn encrypts(&self) -> bool {
        self.bucket.encrypts()
    }

    pub fn standing(&self) -> Standing {
        *self.standing.lock()
    }

    pub fn set_standing(&self, standing: Standing) {
        *self.standing.lock() = standing;
    }

    /// Whether this broker may write and delete objects.
    pub fn is_own(&self) -> bool {
        matches!(self.standing(), Standing::Own | Standing::Proved)
    }

    /// Whether this broker may drop segments because they are in the bucket.
    pub fn is_proved(&self) -> bool {
        self.standing() == Standing::Proved && self.opens_all_keys.load(Ordering::Acquire)
    }

    /// Counts the ring keys. Its success says nothing about writes, so it ends no report.
    pub(super) async fn ring_keys(&self) -> Result<RingKeys, BucketError> {
        let outcome = self.bucket.ring_keys().await;
        self.figures.lists.count((!matches!(outcome, Err(BucketError::Store { .. }))).then_some(0));
        outcome
    }

    /// Stores the ring keys again that have left the bucket. Asks nothing without a master key.
    pub async fn replace_lost_keys(&self) -> Result<(), BucketError> {
        if self.encrypts() {
            self.noted(&self.figures.lists, self.bucket.replace_lost_keys().await, |()| 0)
        } else {
            Ok(())
        }
    }

    pub(super) fn set_opens_all_keys(&self, opens_all: bool) {
        self.opens_all_keys.store(opens_all, Ordering::Release);
    }

    /// Whether another cluster owns the bucket, and may delete what this one needs.
    pub fn is_superseded(&self) -> bool {
        self.standing() == Standing::Foreign
    }

    pub async fn put(&self, name: &str, content: Vec<Bytes>) -> Result<(), BucketError> {
        let bytes = content.iter().map(|piece| piece.len() as u64).sum();
        self.noted(&self.figures.puts, self.bucket.put(name, content).await, |()| bytes)
    }

    pub async fn get_range(&self, name: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        self.noted(&self.figures.gets, self.bucket.get_range(name, range).await, |bytes| bytes.len() as u64)
    }

    pub(super) async fn get_up_to(&self, name: &str, range: Range<u64>) -> Result<Bytes, BucketError> {
        self.noted(&self.figures.gets, self.bucket.get_up_to(name, range).await, |bytes| bytes.len() as u64)
    }

    /// Whether this broker can read the start of an object. A failure is no trouble of the store: it may lack the key.
    pub async fn can_read(&self, name: &str) -> bool {
        let read = self.bucket.get_range(name, 0..1).await;
        self.figures.gets.count(read.as_ref().ok().map(|bytes| bytes.len() as u64));
        read.is_ok()
    }

    pub async fn get(&self, name: &str) -> Result<Bytes, BucketError> {
        self.noted(&self.figures.gets, self.bucket.get(name).await, |bytes| bytes.len() as u64)
    }

    pub async fn list_folder(&self, path: &str) -> Result<Vec<Listed>, BucketError> {
        self.noted(&self.figures.lists, self.bucket.list(path).await, |_| 0)
    }

    /// The objects of a folder, sorted, without any that this cluster has not named.
    pub async fn list(&self, folder: Folder) -> Result<Vec<ObjectId>, BucketError> {
        let path = folder.path(&self.cluster_id);
        let prefix = format!("{path}/");
        let id_of = move |object: Listed| ObjectId::parse(object.name.strip_prefix(&prefix)?);
        let mut objects = self.noted(&self.figures.lists, self.bucket.list_as(&path, id_of).await, |_| 0)?;
        objects.dedup();
        Ok(objects)
    }

    /// Passes each object below `path` to `add`, however many there are.
    pub(super) async fn fold<T: Clone + Send + 'static>(
        &self,
        path: &str,
        empty: T,
        add: fn(&mut T, Listed),
    ) -> Result<T, BucketError> {
        self.noted(&self.figures.lists, self.bucket.fold(path, empty, add).await, |_| 0)
    }

    pub async fn delete(&self, names: &[String]) -> Result<(), BucketError> {
        let outcome = self.bucket.delete(names).await;
        self.figures.deletes.count(outcome.is_ok().then_some(0));
        match &outcome {
            Ok(()) if names.is_empty() => {}
            Ok(()) => self.deletions.clear(),
            Err(error) => self.deletions.on_failure(error),
        }
        outcome
    }

    fn noted<T>(
        &self,
        requests: &Requests,
        outcome: Result<T, BucketError>,
        bytes: impl FnOnce(&T) -> u64,
    ) -> Result<T, BucketError> {
        requests.count(outcome.as_ref().ok().map(bytes));
        self.deletions.forget_old();
        match &outcome {
            Ok(_) if self.is_failing.swap(false, Ordering::Relaxed) => {
                tracing::info!(bucket = self.bucket.url(), "the bucket answers again");
                self.troubles.clear(self.trouble);
            }
            // The caller knows whether an object should have been there.
            Ok(_) => {}
            Err(error) if is_of_object(error) => {}
            Err(error) => self.report_failure(error),
        }
        outcome
    }

    /// Whether the last request has failed, which is on the node's list of troubles.
    pub fn is_failing(&self) -> bool {
        self.is_failing.load(Ordering::Relaxed)
    }

    fn report_failure(&self, error: &BucketError) {
        // This trouble covers them, and ends with the outage.
        self.deletions.clear();
        let trouble = Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("The bucket {} fails: {error}", self.bucket.url()),
            effect: "Records stay on disk until they are uploaded, readers of old records wait, and backups can fall behind.".to_owned(),
            next: "run `weir bucket check` with this node's settings".to_owned(),
        };
        if self.is_failing.swap(true, Ordering::Relaxed) {
            self.troubles.raise_unlogged(self.trouble, trouble);
        } else {
            self.troubles.raise(self.trouble, trouble);
        }
    }

    /// Reports an object that a pointer reaches and that cannot be used.
    pub(super) fn report_object(&self, error: &BucketError) {
        let trouble = Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("An object in the bucket {} cannot be read: {error}", self.bucket.url()),
            effect: "Consumers cannot get past its records.".to_owned(),
            next: "restore the object from an earlier version or a copy of the bucket. If it is gone for good, `weir \
                   topic skip-lost` names the lost offsets and skips only those"
                .to_owned(),
        };
        self.troubles.raise(OBJECT_TROUBLE, trouble);
    }

    /// Reports a copy that a restored replica needs, and that cannot be used.
    pub(super) fn report_copy(&self, error: &BucketError) {
        let trouble = Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("A backup's copy in the bucket {} cannot be read: {error}", self.bucket.url()),
            effect: "The restored partition that needs it is offline.".to_owned(),
            next: "restore the object from an earlier version or a copy of the bucket. If it is gone for good, `weir \
                   topic skip-lost` names the lost offsets and skips only those"
                .to_owned(),
        };
        self.troubles.raise(OBJECT_TROUBLE, trouble);
    }

    /// Ends either report.
    pub(super) fn clear_object(&self) {
        self.troubles.clear(OBJECT_TROUBLE);
    }
}

const OBJECT_TROUBLE: &str = "bucket object";

/// Whether an object will never be read again, not even by a later release.
pub fn is_lost(error: &BucketError) -> bool {
    matches!(error, BucketError::Missing { .. } | BucketError::Damaged { .. })
}

/// Whether the store has answered, and the fault lies in one object.
pub fn is_of_object(error: &BucketError) -> bool {
    matches!(error, BucketError::Missing { .. } | BucketError::Damaged { .. } | BucketError::Newer { .. })
}
