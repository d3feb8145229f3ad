//! Ended processes that nothing waits for. In a container they become children of its first process, which is the broker:
//! without this, each health check that leaves one behind would take a process id for good.

use rustix::process::{WaitOptions, wait};
use tokio::signal::unix::{SignalKind, signal};

/// The id of a container's first process.
pub(crate) const FIRST_PROCESS: u32 = 1;

/// Reaps orphaned processes, if this is the first process of a container.
pub async fn collect() {
    if std::process::id() != FIRST_PROCESS {
        return;
    }
    let Ok(mut ended) = signal(SignalKind::child()) else { return };
    while ended.recv().await.is_some() {
        // Several may have ended since the last signal.
        while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
    }
}
