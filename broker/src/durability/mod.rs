//! Keeps records safe beyond their replicas, in the bucket.
//!
//! [`tiering`] has uploads, reads from the bucket, retention of tiered logs, the sweep and the rewriting of objects. Backups
//! and the scrub build on it, in the crate `weir_copies`.

pub mod tiering;

use std::sync::{Arc, OnceLock};

use ahash::AHashMap;
use parking_lot::Mutex;
use weir_config::in_metadata::is_repartition;
use weir_protocol::ids::Offset;

use crate::partition::{Partition, PartitionKey};
use tiering::Tiering;

/// For each partition, the offset up to which a client has last had this broker delete records.
pub type Trims = Mutex<AHashMap<PartitionKey, Offset>>;

/// A broker's handles to its work with the bucket.
#[derive(Default)]
pub struct Durability {
    /// Set before the first request, if the node has a bucket.
    tiering: OnceLock<Arc<Tiering>>,
    /// Each backup reads them. Empty without a bucket.
    pub trims: Arc<Trims>,
}

impl Durability {
    /// Makes the work with the bucket available, once it has started.
    pub fn install(&self, tiering: Arc<Tiering>) {
        self.tiering.get_or_init(|| tiering);
    }

    /// Tiered storage, if the node has a bucket.
    pub fn tiering(&self) -> Option<&Arc<Tiering>> {
        self.tiering.get()
    }

    /// Notes that a client deletes records, so that the last backup with them is not thinned. Kafka Streams does so all the time.
    pub(crate) fn on_trim(&self, partition: &Partition, before: Offset) {
        if self.tiering().is_some() && !is_repartition(&partition.topic().name) {
            self.trims.lock().insert(partition.key(), before);
        }
    }
}
