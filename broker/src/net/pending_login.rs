//! The limits of connections that have not logged in yet, on a listener with SASL.
//!
//! Their frames are small, and take their memory from a budget of their own, so that they cannot starve the clients that
//! are known. Their time is bounded, and so is their number: the oldest makes room for a new one, so that silent
//! connections keep no client out.
//!
//! On a listener with TLS alone, the handshake is the login, and only the number is bounded here. A new connection waits
//! until the oldest handshake has had its time, so that a burst of clients is slowed down and not cut off.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout_at};

use super::config::NetworkConfig;
use super::connection_use::ConnectionUse;
use super::frame_reader::FrameReader;
use super::memory_budget::{MemoryBudget, Reservation};

/// The most bytes that the incomplete frames of all such connections of a listener hold, beyond a few kilobytes each.
const MAX_FRAME_MEMORY_BYTES: u64 = 32 << 20;

/// The connections of one listener that have not logged in.
#[derive(Debug)]
pub(super) struct PendingLogins {
    /// Each with the time of its admission, by the connections' ids, which ascend.
    connections: Mutex<BTreeMap<u64, (Instant, Arc<ConnectionUse>)>>,
    /// Notified when there is room after there was none.
    freed: Notify,
    max: usize,
    timeout: Duration,
    handshake_grace: Duration,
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
    pub(super) fn new(config: &NetworkConfig) -> Arc<Self> {
        Arc::new(Self {
            connections: Mutex::default(),
            freed: Notify::new(),
            max: config.max_pending_logins,
            timeout: config.login_timeout,
            handshake_grace: config.tls_handshake_grace,
            memory: Arc::new(MemoryBudget::new(MAX_FRAME_MEMORY_BYTES)),
        })
    }

    /// Counts a new connection, and ends the oldest if there are too many.
    pub(super) fn admit(self: &Arc<Self>, id: u64, usage: &Arc<ConnectionUse>) -> PendingLogin {
        let now = Instant::now();
        let mut connections = self.connections.lock();
        if connections.len() >= self.max
            && let Some((_, (_, oldest))) = connections.pop_first()
        {
            oldest.displace();
        }
        connections.insert(id, (now, usage.clone()));
        PendingLogin { all: self.clone(), id, deadline: now + self.timeout }
    }

    /// The same, once there is room or the oldest has had its time. Only the listener's acceptor calls this.
    pub(super) async fn admit_handshake(self: &Arc<Self>, id: u64, usage: &Arc<ConnectionUse>) -> PendingLogin {
        while let Some(until) = self.full_until() {
            // The loop checks again after a notification and after a timeout.
            let _ = timeout_at(until, self.freed.notified()).await;
        }
        self.admit(id, usage)
    }

    fn full_until(&self) -> Option<Instant> {
        let connections = self.connections.lock();
        let (_, (admitted, _)) = connections.first_key_value().filter(|_| connections.len() >= self.max)?;
        Some(*admitted + self.handshake_grace).filter(|until| Instant::now() < *until)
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
        let mut connections = self.all.connections.lock();
        let was_full = connections.len() >= self.all.max;
        connections.remove(&self.id);
        drop(connections);
        if was_full {
            self.all.freed.notify_one();
        }
    }
}
