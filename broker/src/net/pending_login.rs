//! The limits of connections that have not logged in yet, on a listener with SASL.
//!
//! Their frames are small, and take their memory from a budget of their own, so that they cannot starve the clients that
//! are known. Their time and their number are bounded too.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::time::Instant;

use super::config::NetworkConfig;
use super::frame_reader::FrameReader;
use super::memory_budget::{MemoryBudget, Reservation};

/// The most bytes that the incomplete frames of all such connections of a listener hold, beyond a few kilobytes each.
const MAX_FRAME_MEMORY_BYTES: u64 = 32 << 20;

/// The connections of one listener that have not logged in.
#[derive(Debug)]
pub(super) struct PendingLogins {
    count: AtomicUsize,
    memory: Arc<MemoryBudget>,
}

/// One of them. It is counted until this is dropped.
#[derive(Debug)]
pub(super) struct PendingLogin {
    all: Arc<PendingLogins>,
    /// The time at which the connection is closed.
    pub(super) deadline: Instant,
}

impl PendingLogins {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self { count: AtomicUsize::new(0), memory: Arc::new(MemoryBudget::new(MAX_FRAME_MEMORY_BYTES)) })
    }

    /// Counts a new connection; `None` if there are too many.
    pub(super) fn admit(self: &Arc<Self>, config: &NetworkConfig) -> Option<PendingLogin> {
        let earlier = self.count.fetch_add(1, Ordering::Relaxed);
        let login = PendingLogin { all: self.clone(), deadline: Instant::now() + config.login_timeout };
        (earlier < config.max_pending_logins).then_some(login)
    }
}

impl PendingLogin {
    /// The reader of this connection's first frames.
    pub(super) fn reader(&self, config: &NetworkConfig) -> FrameReader {
        let max_bytes = config.login_max_bytes.min(config.socket_request_max_bytes);
        FrameReader::new(max_bytes, Reservation::new(self.all.memory.clone()))
    }
}

impl Drop for PendingLogin {
    fn drop(&mut self) {
        self.all.count.fetch_sub(1, Ordering::Relaxed);
    }
}
