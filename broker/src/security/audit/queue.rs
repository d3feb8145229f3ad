//! The events that wait for one destination. An event leaves the queue only when the destination has stored it.
//!
//! | events that wait | a new change | any other new event |
//! |---|---|---|
//! | fewer than [`MAX_QUEUED_EVENTS`] | is queued | is queued |
//! | fewer than [`MAX_QUEUED_CHANGES`] | is queued | is dropped |
//! | more | is refused before it is made; one that was under way is queued, up to twice that number | is dropped |
//!
//! The second half of the room for changes is for super users, so that no other user can keep them from acting.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bytes::Bytes;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use weir_private::troubles::{Facts, Severity, Trouble};

use crate::process::troubles::Troubles;

const MAX_QUEUED_EVENTS: usize = 16_384;
const MAX_QUEUED_CHANGES: usize = 100_000;
/// The longest wait of a node that stops.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(3);
const DRAIN_POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The end that takes events.
#[derive(Debug)]
pub(super) struct Queue {
    /// The setting that names the destination.
    setting: &'static str,
    lines: UnboundedSender<Bytes>,
    waiting: Arc<AtomicUsize>,
}

/// The end of the task that writes them.
#[derive(Debug)]
pub struct Backlog {
    setting: &'static str,
    pub lines: UnboundedReceiver<Bytes>,
    waiting: Arc<AtomicUsize>,
    troubles: Troubles,
}

impl Queue {
    pub(super) fn new(setting: &'static str, troubles: &Troubles) -> (Self, Backlog) {
        let (sender, lines) = unbounded_channel();
        let waiting = Arc::new(AtomicUsize::new(0));
        let backlog = Backlog { setting, lines, waiting: waiting.clone(), troubles: troubles.clone() };
        (Self { setting, lines: sender, waiting }, backlog)
    }

    /// Returns false if the line is dropped.
    pub(super) fn push(&self, line: Bytes, is_change: bool) -> bool {
        let limit = if is_change { 2 * MAX_QUEUED_CHANGES } else { MAX_QUEUED_EVENTS };
        let add = |waiting| (waiting < limit).then_some(waiting + 1);
        self.waiting.try_update(Ordering::Relaxed, Ordering::Relaxed, add).is_ok() && self.lines.send(line).is_ok()
    }

    pub(super) fn has_room_for_changes(&self, is_super_user: impl Fn() -> bool) -> bool {
        let waiting = self.waiting.load(Ordering::Relaxed);
        waiting < MAX_QUEUED_CHANGES / 2 || waiting < MAX_QUEUED_CHANGES && is_super_user()
    }

    /// Blocks until the destination has stored every event, or for [`DRAIN_TIMEOUT`].
    pub(super) fn drain(&self) {
        let deadline = Instant::now() + DRAIN_TIMEOUT;
        while let events @ 1.. = self.waiting.load(Ordering::Acquire) {
            if Instant::now() >= deadline || self.lines.is_closed() {
                return tracing::warn!(events, "the node stops, and {} has not taken all audit events", self.setting);
            }
            std::thread::sleep(DRAIN_POLL_INTERVAL);
        }
    }
}

impl Backlog {
    /// Notes that the destination has stored `lines`, and empties them.
    pub fn on_stored(&self, lines: &mut Vec<Bytes>) {
        self.troubles.clear(self.setting);
        self.waiting.fetch_sub(lines.len(), Ordering::Release);
        lines.clear();
    }

    /// Tells the log and `weir health` that the destination takes no events.
    pub fn on_failure(&self, cause: &dyn std::fmt::Display) {
        let trouble = Trouble {
            facts: Facts::default(),
            severity: Severity::Problem,
            what: format!("audit events cannot be written to {}: {cause}", self.setting),
            effect: format!(
                "They wait in memory, and a stop loses them. From {MAX_QUEUED_EVENTS} on, only changes are kept. From \
                 {} on, the node rejects changes, and from {MAX_QUEUED_CHANGES} on also those of super users.",
                MAX_QUEUED_CHANGES / 2
            ),
            next: "remove the cause; the node keeps trying".to_owned(),
        };
        self.troubles.raise(self.setting, trouble);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_destination_that_is_stuck_drops_other_events_and_then_stops_changes_with_room_to_spare() {
        let (queue, mut backlog) = Queue::new("audit.log.file", &Troubles::default());
        assert_eq!((0..).take_while(|_| queue.push(Bytes::new(), false)).count(), MAX_QUEUED_EVENTS);
        for is_super_user in [false, true] {
            assert!(queue.has_room_for_changes(|| is_super_user));
            while queue.has_room_for_changes(|| is_super_user) {
                assert!(queue.push(Bytes::new(), true));
            }
        }
        assert_eq!((0..).take_while(|_| queue.push(Bytes::new(), true)).count(), MAX_QUEUED_CHANGES);
        let mut lines = Vec::from_iter(std::iter::from_fn(|| backlog.lines.try_recv().ok()));
        assert!(!queue.has_room_for_changes(|| true), "events count until they are stored");
        backlog.on_stored(&mut lines);
        assert!(queue.has_room_for_changes(|| true) && queue.push(Bytes::new(), false));
    }
}
