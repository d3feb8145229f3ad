//! The connections to one broker for one API: a limit on those in use, and the idle ones.
//!
//! A socket is woken only by the runtime that opened it. That runtime may have ended, or its thread may wait for a disk,
//! so an idle connection goes back only to a task of the same runtime.

use std::collections::VecDeque;

use parking_lot::Mutex;
use tokio::runtime::{self, Handle};
use tokio::sync::{Semaphore, SemaphorePermit};
use weir_client::{Address, SerialConnection};

/// Most connections in use; further requests wait. Also the most idle ones; the oldest is closed for another.
const MAX_CONNECTIONS: usize = 64;

pub(super) struct Pool {
    turns: Semaphore,
    /// Oldest first, each with the runtime that opened it.
    idle: Mutex<VecDeque<(runtime::Id, SerialConnection)>>,
}

impl Default for Pool {
    fn default() -> Self {
        Self { turns: Semaphore::new(MAX_CONNECTIONS), idle: Mutex::default() }
    }
}

impl Pool {
    /// Waits until one more connection may be used.
    pub(super) async fn turn(&self) -> SemaphorePermit<'_> {
        self.turns.acquire().await.expect("the semaphore is never closed")
    }

    /// The connection to `address` that the present runtime has used last, if it is still usable.
    pub(super) fn take(&self, address: &Address) -> Option<SerialConnection> {
        let (runtime, mut idle) = (Handle::current().id(), self.idle.lock());
        idle.retain(|(_, connection)| connection.address() == address && !connection.is_session_ending());
        let newest = idle.iter().rposition(|(opener, _)| *opener == runtime)?;
        idle.remove(newest).map(|(_, connection)| connection)
    }

    /// Keeps a connection of the present runtime for a later request.
    pub(super) fn keep(&self, connection: SerialConnection) {
        let mut idle = self.idle.lock();
        if idle.len() == MAX_CONNECTIONS {
            idle.pop_front();
        }
        idle.push_back((Handle::current().id(), connection));
    }

    /// Closes every idle connection.
    pub(super) fn clear(&self) {
        self.idle.lock().clear();
    }
}
