//! The limits of connections that have not logged in yet, on a listener with SASL.
//!
//! Their frames are small, and take their memory from a budget of their own, so that they cannot starve the clients that
//! are known. Their time is bounded, and so is their number: the oldest makes room for a new one, so that silent
//! connections keep no client out.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::config::NetworkConfig;
use super::connection_use::ConnectionUse;
use super::frame_reader::FrameReader;
use super::memory_budget::{MemoryBudget, Reservation};

/// The most bytes that the incomplete frames of all such connections of a listener hold, beyond a few kilobytes each.
const MAX_FRAME_MEMORY_BYTES: u64 = 32 << 20;

/// The connections of one listener that have not logged in.
#[derive(Debug)]
pub(super) struct PendingLogins {
    /// By the connections' ids, which ascend.
    connections: Mutex<BTreeMap<u64, Arc<ConnectionUse>>>,
    memory: Arc<MemoryBudget>,
}

/// One of them. It is counted until this is dropped.
#[derive(Debug)]
pub(super) struct PendingLogin {
    all: Arc<PendingLogins>,
    id: u64,
    /// The time at which the connection is closed.
    pub(super) deadline: Instant,
}

impl PendingLogins {
    pub(super) fn new() -> Arc<Self> {
        Arc::new(Self { connections: Mutex::default(), memory: Arc::new(MemoryBudget::new(MAX_FRAME_MEMORY_BYTES)) })
    }

    /// Counts a new connection, and ends the oldest if there are too many.
    pub(super) fn admit(self: &Arc<Self>, id: u64, usage: &Arc<ConnectionUse>, config: &NetworkConfig) -> PendingLogin {
        let mut connections = self.connections.lock();
        if connections.len() >= config.max_pending_logins
            && let Some((_, oldest)) = connections.pop_first()
        {
            oldest.displace();
        }
        connections.insert(id, usage.clone());
        PendingLogin { all: self.clone(), id, deadline: Instant::now() + config.login_timeout }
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
        self.all.connections.lock().remove(&self.id);
    }
}
