//! SIGHUP at a node: an orderly stop, after which the process ends by that signal, so that systemd starts it again.
//!
//! A process that would not end at SIGHUP does not stop at it either: one under `nohup`, and the first one of a container.

use std::{future, io, process};

use tokio::signal::unix::{Signal, SignalKind, signal};

use super::interrupted::end_by;
use super::orphans::FIRST_PROCESS;

/// The watch for SIGHUP.
pub struct Hangup {
    /// `None` where the signal is ignored.
    signal: Option<Signal>,
    is_received: bool,
}

impl Hangup {
    /// Handles the signal from now on, unless it is ignored. Needs a runtime.
    pub fn watch() -> io::Result<Self> {
        let is_ignored = weir_os::ignores_signal(SignalKind::hangup().as_raw_value());
        let is_watched = process::id() != FIRST_PROCESS && is_ignored == Some(false);
        Ok(Self { signal: is_watched.then(|| signal(SignalKind::hangup())).transpose()?, is_received: false })
    }

    /// Resolves at the signal.
    pub async fn recv(&mut self) {
        let Some(signal) = &mut self.signal else { return future::pending().await };
        signal.recv().await;
        self.is_received = true;
    }

    /// Ends the process by the signal, if that was received.
    pub fn pass_on(self) {
        if self.is_received {
            end_by(SignalKind::hangup());
        }
    }
}
