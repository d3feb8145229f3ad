//! The size of a cluster's objects in its bucket, beside the size of its records there.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use weir_protocol::codec::{ReadError, Reader, Writer};

use crate::Question;
use crate::numbers::PrivateApi;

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

/// The share of a partition that is in the bucket, and the share that waits for its upload.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BucketUsage {
    /// Size of the batches in the bucket.
    pub uploaded_bytes: i64,
    /// Size of the batches that are only on disk.
    pub pending_bytes: i64,
    /// The time of the oldest record that is only on disk, in milliseconds since 1970; -1 if there is none.
    pub oldest_pending_ms: i64,
}

impl BucketUsage {
    /// The content of the tagged field. A later release may add numbers at the end.
    pub fn encode(&self) -> Bytes {
        let mut out = Writer::flexible(Vec::new());
        out.i64(self.uploaded_bytes);
        out.i64(self.pending_bytes);
        out.i64(self.oldest_pending_ms);
        out.freeze()
    }

    /// Reads the tagged field.
    pub fn decode(bytes: &[u8]) -> Result<Self, ReadError> {
        let mut input = Reader::flexible(bytes);
        Ok(Self { uploaded_bytes: input.i64()?, pending_bytes: input.i64()?, oldest_pending_ms: input.i64()? })
    }
}
