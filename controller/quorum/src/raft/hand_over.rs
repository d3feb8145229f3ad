//! Hand-over of the leadership, before the leader stops or loses its vote.

use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;

use super::RaftNode;
use super::status::acknowledged_ago;
use super::types::RaftNodeId;

/// Time that a leader waits for its successor to take over.
const HAND_OVER_TIMEOUT: Duration = Duration::from_millis(500);

/// Time within which a voter must have been heard to be chosen as successor.
const SUCCESSOR_HEARD_WITHIN: Duration = Duration::from_secs(1);

/// Hands the leadership to the most up-to-date voter, so that the others need not detect first that this node is gone.
pub(crate) async fn hand_over(raft: &RaftNode) {
    let successor = {
        let metrics = raft.metrics();
        let metrics = metrics.borrow_watched();
        if metrics.state != ServerState::Leader {
            return;
        }
        let voters = metrics.membership_config.membership().voter_ids().filter(|voter| *voter != metrics.id);
        let heard = voters
            .filter(|voter| acknowledged_ago(&metrics, voter).is_some_and(|ago| ago < SUCCESSOR_HEARD_WITHIN))
            .collect::<Vec<_>>();
        let matched = |voter: &RaftNodeId| *metrics.replication.as_ref()?.get(voter)?;
        heard.into_iter().max_by_key(matched)
    };
    let Some(successor) = successor else { return };
    if raft.trigger().transfer_leader(successor).await.is_err() {
        return;
    }
    let mut server = raft.server_metrics();
    let handed_over =
        async { while server.borrow_watched().state == ServerState::Leader && server.changed().await.is_ok() {} };
    match tokio::time::timeout(HAND_OVER_TIMEOUT, handed_over).await {
        Ok(()) => tracing::info!(%successor, "handed the active controller over"),
        Err(_) => tracing::warn!(%successor, "no other voter took over as active controller in time"),
    }
}
