//! The requests of a connection that have not finished their ordered stage, including those in its socket.

use std::cell::Cell;

/// The connection's task keeps it up to date, for other tasks of its thread.
#[derive(Debug, Default)]
pub(crate) struct Backlog {
    pub(super) is_empty: Cell<bool>,
    pub(super) is_urgent: Cell<bool>,
}

impl Backlog {
    /// Whether the connection has ended, or its last turn found the socket empty between two requests.
    pub(crate) fn is_empty(&self) -> bool {
        self.is_empty.get()
    }

    /// Sets whether the connection may have more requests in flight than usual, from its next turn on.
    pub(crate) fn set_urgent(&self, is_urgent: bool) {
        self.is_urgent.set(is_urgent);
    }
}
