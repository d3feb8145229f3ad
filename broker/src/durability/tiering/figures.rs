//! Counters and gauges of tiered storage.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;
use weir_private::bucket_usage::Space;

/// The requests of one kind.
#[derive(Debug, Default)]
pub struct Requests {
    pub count: AtomicU64,
    pub errors: AtomicU64,
    pub bytes: AtomicU64,
}

impl Requests {
    /// Counts a request that moved this many bytes, or failed.
    pub(crate) fn count(&self, bytes: Option<u64>) {
        self.count.fetch_add(1, Ordering::Relaxed);
        self.errors.fetch_add(u64::from(bytes.is_none()), Ordering::Relaxed);
        self.bytes.fetch_add(bytes.unwrap_or(0), Ordering::Relaxed);
    }
}

/// The uploaded and the pending records of a topic, in the partitions that this broker leads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    pub uploaded_bytes: u64,
    pub pending_bytes: u64,
    pub pending_records: u64,
}

/// All figures of a broker.
#[derive(Debug, Default)]
pub struct Figures {
    pub puts: Requests,
    pub gets: Requests,
    pub lists: Requests,
    pub deletes: Requests,
    /// Replicas that started after the records in the bucket.
    pub starts: AtomicU64,
    /// The size of the batches that were copied into new objects.
    pub rewritten_bytes: AtomicU64,
    /// The number of this broker's last sweep, and the sizes after it.
    pub(super) space: Mutex<Option<(u32, Space)>>,
    /// By topic. Measured with the deletion of segments, which goes on while the store is away.
    pub lags: Mutex<BTreeMap<Arc<str>, Lag>>,
}
