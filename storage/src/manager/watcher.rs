//! Forwards events from the logs of a directory to the manager's threads.
//!
//! Called by appending threads, some of which hold a log's lock. Wakes the housekeeper on the first change after a
//! rest, wakes the flusher when the directory's budget of appended bytes is spent or appends wait, and tells the node's
//! owner of a directory that failed or has no room. Does nothing else.

use std::sync::{Arc, Weak};

use super::config::OnOffline;
use super::directory::Directory;
use super::state::Alarm;
use crate::context::ContextWatcher;

struct Watcher {
    directory: Weak<Directory>,
    alarm: Arc<Alarm>,
    on_offline: Option<OnOffline>,
}

/// Sets the watcher of a directory's logs.
pub(super) fn watch(directory: &Arc<Directory>, alarm: &Arc<Alarm>, on_offline: Option<OnOffline>) {
    let watcher = Watcher { directory: Arc::downgrade(directory), alarm: Arc::clone(alarm), on_offline };
    directory.context.set_watcher(Box::new(watcher));
}

impl std::fmt::Debug for Watcher {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Watcher").finish_non_exhaustive()
    }
}

impl ContextWatcher for Watcher {
    fn on_activity(&self) {
        self.alarm.ring();
    }

    fn on_budget_spent(&self) {
        if let Some(directory) = self.directory.upgrade() {
            directory.flushes.ask(|round| round.relieve = true);
        }
    }

    fn on_unflushed_limit(&self) {
        if let Some(directory) = self.directory.upgrade() {
            directory.flushes.ask(|round| round.catch_up = true);
        }
    }

    fn on_offline(&self, reason: &str) {
        if let (Some(directory), Some(tell)) = (self.directory.upgrade(), &self.on_offline) {
            tell(directory.id, reason);
        }
    }

    fn on_out_of_room(&self) {
        // The housekeeper looks for room from now on.
        self.alarm.ring();
        if let (Some(directory), Some(tell)) = (self.directory.upgrade(), &self.on_offline) {
            tell(directory.id, "no room is left");
        }
    }
}
