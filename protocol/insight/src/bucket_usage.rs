//! The size of a cluster's objects in its bucket, beside the size of its records there.

use serde::{Deserialize, Serialize};
use weir_protocol::private_api::PrivateApi;

use crate::Question;

/// Asks for the sizes. Needs Describe on the cluster.
#[derive(Debug, Serialize, Deserialize)]
pub struct ShowBucketUsage {
    /// Whether the broker lists the bucket now. If that takes too long, it answers as of its last sweep.
    pub lists: bool,
}

impl Question for ShowBucketUsage {
    const API: PrivateApi = PrivateApi::BucketUsage;
    type Answer = Usage;
}

/// The answer.
#[derive(Debug, Serialize, Deserialize)]
pub struct Usage {
    /// The bucket.
    pub url: String,
    /// The sizes, if the broker has listed the bucket or is the one that sweeps it.
    pub space: Option<Space>,
}

/// The sizes at one time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Space {
    /// The time of the listing, in milliseconds since 1970.
    pub measured_ms: i64,
    /// The number of the objects of tiered topics: data and manifests.
    pub objects: u64,
    /// Their size.
    pub stored_bytes: u64,
    /// The size of the batches in them that have not expired.
    pub live_bytes: u64,
    /// The size of those objects that only kept backups need, as of the last sweep; `None` before the first one.
    pub kept_bytes: Option<u64>,
    /// The size of the backups' own objects: their heads, and the copies of records that are not uploaded.
    pub backup_bytes: u64,
}
