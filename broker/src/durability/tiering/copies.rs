//! The copies that backups make of partitions. In the bucket, a copy is a log like a tiered one: parts under a manifest.
//!
//! Its pointer is in the head of each backup, and not in the metadata. The broker that makes the backups also sweeps, and
//! keeps the pointers that the next backup continues here. So the sweep and the rewriting of objects treat all logs alike.

use std::collections::BTreeMap;

use tokio::sync::MutexGuard;
use weir_bucket::BucketError;
use weir_bucket::layout::Manifest;
use weir_controller::image::BucketImage;
use weir_controller::record::BucketPointer;
use weir_protocol::bucket::Extent;
use weir_protocol::ids::TopicId;

use super::Tiering;
use super::loader::Asker;
use crate::partition::PartitionKey;

/// Pointers by the keys of their logs.
pub type Pointers = BTreeMap<PartitionKey, BucketPointer>;

/// The key of a partition's copy, and for that key the partition's.
///
/// A copy has records whose transactions are still open, and others that were deleted before its topic was tiered. Under
/// a topic id of its own, no repair takes its parts for uploaded ones.
pub fn copy_key((topic_id, partition): PartitionKey) -> PartitionKey {
    (TopicId::from_u128(!topic_id.as_u128()), partition)
}

impl Tiering {
    /// The copies that the next backup continues. Only the broker that makes it has any.
    pub fn copies(&self) -> Pointers {
        self.copies.lock().clone()
    }

    /// One of the [copies](Self::copies).
    pub fn copy(&self, key: PartitionKey) -> Option<BucketPointer> {
        self.copies.lock().get(&key).copied()
    }

    /// Replaces all copies.
    pub fn set_copies(&self, pointers: Pointers) {
        *self.copies.lock() = pointers;
    }

    /// Waits for the end of a splice of copies, and lets no other begin until the result is dropped. A caller that also
    /// pauses the uploads does that second.
    pub async fn hold_copies(&self) -> MutexGuard<'_, ()> {
        self.copying.lock().await
    }

    /// Reads the manifest of a copy. The manifests in one object share a request.
    pub async fn manifest_of_copy(&self, key: PartitionKey, at: Extent) -> Result<Manifest, BucketError> {
        let manifest = self.upkeep.until_loaded(|| self.upkeep.manifest(key, at, Asker::TASK)).await;
        self.upkeep.spend(at);
        manifest
    }

    /// All present logs in the bucket: those of the metadata, and the copies.
    pub(super) fn logs(&self) -> BucketImage {
        self.node.image().bucket().clone().with_pointers(self.copies())
    }

    /// The present pointer of one of the [logs](Self::logs).
    pub(super) fn log(&self, key: PartitionKey) -> Option<BucketPointer> {
        self.copy(key).or_else(|| self.node.image().bucket().pointer(key.0, key.1).copied())
    }

    /// Replaces the pointer of a copy, unless it has moved. Returns whether it has not.
    pub(super) fn swap_copy(&self, key: PartitionKey, before: BucketPointer, after: BucketPointer) -> bool {
        let mut copies = self.copies.lock();
        copies.get_mut(&key).filter(|pointer| **pointer == before).map(|pointer| *pointer = after).is_some()
    }
}
