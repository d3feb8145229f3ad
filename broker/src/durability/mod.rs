//! Keeps records safe beyond their replicas: copies them to the bucket, and checks that every copy stays readable.
//!
//! | module | owns |
//! |---|---|
//! | [`tiering`] | uploads, reads from the bucket, retention of tiered logs, the sweep and the rewriting of objects |
//! | `backup` | backups, the check that the bucket is this cluster's, restores |
//! | `scrub` | finds corruption in logs and objects, and repairs it from other copies |
//!
//! `backup` and `scrub` import `tiering`, and not each other. Without a bucket, only the scrub of the disks runs.

pub(crate) mod backup;
pub(crate) mod scrub;
pub mod tiering;

use std::sync::{Arc, OnceLock};

use backup::Backups;
use tiering::Tiering;

/// A broker's handles to these modules.
#[derive(Default)]
pub(crate) struct Durability {
    /// Set before the first request, if the node has a bucket.
    bucket: OnceLock<(Arc<Tiering>, Arc<Backups>)>,
    pub(crate) scrub_figures: Arc<scrub::Figures>,
}

impl Durability {
    /// Makes the work with the bucket available, once it has started.
    pub(crate) fn install(&self, tiering: Arc<Tiering>, backups: Arc<Backups>) {
        self.bucket.get_or_init(|| (tiering, backups));
    }

    /// Tiered storage, if the node has a bucket.
    pub(crate) fn tiering(&self) -> Option<&Arc<Tiering>> {
        self.bucket.get().map(|(tiering, _)| tiering)
    }

    /// The backups, if the node has a bucket.
    pub(crate) fn backups(&self) -> Option<&Arc<Backups>> {
        self.bucket.get().map(|(_, backups)| backups)
    }
}
