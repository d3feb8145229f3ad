//! The confirmation of a follower's fetch session as a whole.
//!
//! Each request of a session repeats the position of every partition that it does not name. So the leader need not visit
//! the partitions whose follower has the whole log: they share the session's pulse, which is the time of its last request.
//!
//! A pulse stops for good as soon as it may be wrong for any of them. The session then reads all its partitions again, with
//! a new pulse (`api/records/fetch/watched.rs`).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

/// The pulse of one fetch session. Clones are equal, and share their state.
#[derive(Clone, Debug)]
pub struct Pulse(Arc<State>);

#[derive(Debug)]
struct State {
    last_ms: AtomicI64,
    is_stopped: AtomicBool,
}

impl Pulse {
    /// Notes a request of the session, unless the pulse has stopped.
    pub fn beat(&self, now_ms: i64) {
        if !self.is_stopped() {
            self.0.last_ms.store(now_ms, Ordering::Release);
        }
    }

    /// Makes later requests confirm nothing.
    pub fn stop(&self) {
        self.0.is_stopped.store(true, Ordering::Release);
    }

    /// Whether [`Self::stop`] was called.
    pub fn is_stopped(&self) -> bool {
        self.0.is_stopped.load(Ordering::Acquire)
    }

    /// The time of the last beat.
    pub(super) fn last_ms(&self) -> i64 {
        self.0.last_ms.load(Ordering::Acquire)
    }
}

impl Default for Pulse {
    fn default() -> Self {
        Self(Arc::new(State { last_ms: AtomicI64::new(i64::MIN), is_stopped: AtomicBool::new(false) }))
    }
}

impl PartialEq for Pulse {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for Pulse {}
