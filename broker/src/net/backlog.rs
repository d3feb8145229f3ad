//! The requests of a connection that are not done: those in its socket, and those whose answers wait.

use std::cell::Cell;
use std::future::poll_fn;
use std::task::Poll;

/// The connection's task keeps it up to date, for other tasks of its thread.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    pub(super) is_empty: Cell<bool>,
    pub(super) is_urgent: Cell<bool>,
    /// Whether the waiting stage that is being polled is behind another.
    pub(super) is_behind: Cell<bool>,
}

impl Backlog {
    /// Whether the connection has ended, or its last turn found the socket empty between two requests.
    pub(crate) fn is_empty(&self) -> bool {
        self.is_empty.get()
    }

    /// Lets a waiting stage wait until its answer would be sent at once. It needs no waker: the connection polls all
    /// stages in their order whenever one is woken.
    pub(crate) async fn earlier_answers(&self) {
        poll_fn(|_| if self.is_behind.get() { Poll::Pending } else { Poll::Ready(()) }).await;
    }

    /// Sets whether the connection may have more requests in flight than usual, from its next turn on.
    pub(crate) fn set_urgent(&self, is_urgent: bool) {
        self.is_urgent.set(is_urgent);
    }
}
