//! Cancels a start: a wait for the metadata quorum or for the registration ends at once.

use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::Notify;
use weir_quorum::StartAbort;

/// Cancels a start from another thread. Clones cancel the same start.
#[derive(Clone, Default)]
pub struct StartInterrupt {
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    state: Mutex<State>,
    notify: Notify,
}

#[derive(Default)]
struct State {
    interrupted: bool,
    waits_for_quorum: Option<StartAbort>,
}

impl StartInterrupt {
    /// Cancels the start. A running broker is not affected.
    pub fn interrupt(&self) {
        let mut state = self.shared.state.lock();
        state.interrupted = true;
        if let Some(abort) = state.waits_for_quorum.take() {
            abort.abort();
        }
        self.shared.notify.notify_one();
    }

    /// Whether the start has been cancelled.
    pub fn is_interrupted(&self) -> bool {
        self.shared.state.lock().interrupted
    }

    /// Makes an interruption abort the wait for the quorum, at once if the start is cancelled already.
    pub fn abort_with(&self, abort: StartAbort) {
        let mut state = self.shared.state.lock();
        if state.interrupted {
            abort.abort();
        }
        state.waits_for_quorum = Some(abort);
    }

    /// Notes that the wait for the quorum is over.
    pub fn quorum_found(&self) {
        self.shared.state.lock().waits_for_quorum = None;
    }

    /// Resolves once the start is cancelled. For one waiter at a time.
    pub async fn interrupted(&self) {
        while !self.is_interrupted() {
            self.shared.notify.notified().await;
        }
    }
}

impl std::fmt::Debug for StartInterrupt {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("StartInterrupt").field("interrupted", &self.is_interrupted()).finish_non_exhaustive()
    }
}
