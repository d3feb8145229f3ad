//! Further copies of records: backups, links to other clusters, and the repair of one copy from another.
//!
//! | module | owns |
//! |---|---|
//! | [`backup`] | backups, the check that the bucket is this cluster's, restores |
//! | [`link`] | copies of another cluster's topics |
//! | [`scrub`] | finds corruption in logs and objects, and repairs it from other copies |
//!
//! Only the scrub imports another, and no Produce or Fetch calls them. Without a bucket, there are no backups, and the scrub
//! reads only the disks.

#![expect(missing_docs, reason = "`weir_node` needs fields and constructors whose names and types say all")]

pub mod backup;
pub mod link;
pub mod scrub;

use std::fmt;
use std::sync::{Arc, OnceLock};

use backup::Backups;
use link::Links;

/// The handles by which a node's APIs and metrics reach these modules.
#[derive(Default)]
pub struct Copies {
    /// Set before the first request, if the node has a bucket.
    pub backups: OnceLock<Arc<Backups>>,
    /// Set before the first request.
    pub links: OnceLock<Arc<Links>>,
    /// The counters and gauges of the scrub.
    pub scrub_figures: Arc<scrub::Figures>,
}

impl fmt::Debug for Copies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Copies").finish_non_exhaustive()
    }
}
