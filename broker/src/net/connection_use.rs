//! The last use of a connection, and whether it must end: to make room for others, because its login is revoked, or
//! because the broker stops.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering, fence};
use std::task::Waker;
use std::time::Duration;

use tokio::time::Instant;

/// The bits of `ConnectionUse::dismissal`. They share a byte, so that a connection's turn checks all with one load.
const DISPLACED: u8 = 1;
const REVOKED: u8 = 2;
const STOPPED: u8 = 4;

/// State that a connection's task shares with the quota and with its thread.
#[derive(Debug)]
pub(super) struct ConnectionUse {
    /// Start of the clock of `last_used_us`.
    epoch: Instant,
    /// Microseconds after `epoch`.
    last_used_us: AtomicU64,
    makes_way: AtomicBool,
    dismissal: AtomicU8,
    /// Wakes the connection's task; set once the task has begun.
    waker: OnceLock<Waker>,
}

impl ConnectionUse {
    pub(super) fn new(epoch: Instant, now: Instant) -> Self {
        let it = Self {
            epoch,
            last_used_us: AtomicU64::new(0),
            makes_way: AtomicBool::new(false),
            dismissal: AtomicU8::new(0),
            waker: OnceLock::new(),
        };
        it.note(now);
        it
    }

    /// Notes that bytes were received or sent.
    pub(super) fn note(&self, now: Instant) {
        self.last_used_us.store((now - self.epoch).as_micros() as u64, Ordering::Relaxed);
    }

    pub(super) fn last_used(&self) -> Instant {
        self.epoch + Duration::from_micros(self.last_used_us.load(Ordering::Relaxed))
    }

    /// Sets the waker of the connection's task, which calls this before its first check of
    /// [`ConnectionUse::makes_way`].
    pub(super) fn begins(&self, waker: Waker) {
        // A connection has only one task, so the waker is not set yet.
        let _ = self.waker.set(waker);
        // Pairs with the fences in `make_way` and `dismiss`: either the task sees the flag, or they see the waker.
        fence(Ordering::SeqCst);
    }

    /// Wakes the connection's task, if it has begun.
    pub(super) fn wake(&self) {
        if let Some(waker) = self.waker.get() {
            waker.wake_by_ref();
        }
    }

    /// Whether the connection must end to make room for others.
    pub(super) fn makes_way(&self) -> bool {
        self.makes_way.load(Ordering::Acquire)
    }

    /// Whether the connection is displaced or stopped, or its login is revoked.
    pub(super) fn is_dismissed(&self) -> bool {
        self.dismissal.load(Ordering::Acquire) != 0
    }

    /// Whether the connection must end because it is the oldest of too many that have not logged in.
    pub(super) fn is_displaced(&self) -> bool {
        self.dismissal.load(Ordering::Acquire) & DISPLACED != 0
    }

    /// Ends the connection for that reason.
    pub(super) fn displace(&self) {
        self.dismiss(DISPLACED);
    }

    /// Ends the connection because its login or its certificate is revoked.
    pub(super) fn revoke(&self) {
        self.dismiss(REVOKED);
    }

    /// Whether its login or its certificate is revoked.
    pub(super) fn is_revoked(&self) -> bool {
        self.dismissal.load(Ordering::Acquire) & REVOKED != 0
    }

    /// Ends the connection because the broker stops, and the time for answers is over.
    pub(super) fn stop(&self) {
        self.dismiss(STOPPED);
    }

    fn dismiss(&self, cause: u8) {
        self.dismissal.fetch_or(cause, Ordering::Release);
        fence(Ordering::SeqCst);
        self.wake();
    }

    /// Ends the connection to make room for others.
    pub(super) fn make_way(&self) {
        self.makes_way.store(true, Ordering::Release);
        fence(Ordering::SeqCst);
        self.wake();
    }
}
