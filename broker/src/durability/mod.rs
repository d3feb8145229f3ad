//! Keeps records safe beyond their replicas, in the bucket.
//!
//! [`tiering`] has uploads, reads from the bucket, retention of tiered logs, the sweep and the rewriting of objects. Backups
//! and the scrub build on it, in the crate `weir_copies`.

pub mod tiering;

use std::sync::{Arc, OnceLock};

use tiering::Tiering;

/// A broker's handles to its work with the bucket.
#[derive(Default)]
pub struct Durability {
    /// Set before the first request, if the node has a bucket.
    tiering: OnceLock<Arc<Tiering>>,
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
}
