//! Keeps the deliveries of a clone, a disk snapshot or a read-only restore from the targets of the original. Two clusters that
//! write one table delete each other's files.

use std::time::Duration;

use tokio::time::{sleep, timeout};
use weir_client::host::Identity;

use crate::halt::Halt;
use crate::job::{Definition, Node};
use crate::settings::Kind;

/// The longest wait for a broker's first look at its bucket. An unavailable store stops no delivery to another target.
const FIRST_LOOK_PATIENCE: Duration = Duration::from_secs(5);
const FIRST_LOOK_INTERVAL: Duration = Duration::from_millis(20);

/// Interval at which a running delivery asks again.
const LOOK_INTERVAL: Duration = Duration::from_millis(500);

/// Fails if this cluster must not change any target.
pub(super) fn check(node: &Node) -> Result<(), Halt> {
    match node.host.identity() {
        Identity::Sole | Identity::Unchecked => Ok(()),
        Identity::Doubtful => Err(Halt::wait(
            "another cluster with this id may deliver to the same target",
            "see what `weir health` says about the bucket",
        )),
        Identity::ReadOnly => Err(Halt::wait(
            "this cluster is a read-only restore, and the targets of deliveries are the original's",
            "use the original cluster",
        )),
    }
}

/// Runs `work` for as long as [`check`] passes.
pub(super) async fn while_sole(node: &Node, work: impl Future<Output = Result<(), Halt>>) -> Result<(), Halt> {
    let first_look = async {
        while node.host.identity() == Identity::Unchecked {
            sleep(FIRST_LOOK_INTERVAL).await;
        }
    };
    let _ = timeout(FIRST_LOOK_PATIENCE, first_look).await;
    let doubt = async {
        loop {
            check(node)?;
            sleep(LOOK_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        outcome = doubt => outcome,
        outcome = work => outcome,
    }
}

/// The stop for a reason of [`step_back`].
pub(super) fn stop_after_step_back(definition: &Definition, cause: &str) -> Halt {
    let retention =
        definition.options.get("keep-rows").map(|age| format!(" and that --keep-rows {age} is still right"));
    let next = format!(
        "make sure that no other cluster delivers there{}, and run `weir delivery resume {}`",
        retention.unwrap_or_default(),
        definition.name
    );
    Halt::stop(cause, next)
}

/// The reason why a delivery needs an operator's word, if the cluster has gone back in time since it last had one.
pub(super) fn step_back(node: &Node, definition: &Definition) -> Option<&'static str> {
    let is_outside = definition.options.kind() == Ok(Kind::Table) && definition.options.has("to");
    if definition.restores != node.host.restores() {
        Some("the cluster was restored from a backup, and the target may be ahead of it")
    } else if is_outside && node.host.copied_at_ms() > Some(definition.round_ms) {
        Some("the cluster has started from a copy of its disk, and the original may still write the table")
    } else {
        None
    }
}
