//! Reads the state of openraft: the leader, the last answer of each member, and the reason why it has ended.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::{Instant, RaftMetrics};

use super::RaftNode;
use super::types::{RaftNodeId, RaftTypes};
use crate::failure::{ControllerFailure, SubmitError};
use crate::peers::transport::PeerAddress;
use crate::publisher::Publication;

/// The leader and its address, if this node knows them.
pub(crate) fn known_leader(raft: &RaftNode) -> Option<PeerAddress> {
    let metrics = raft.server_metrics();
    let metrics = metrics.borrow_watched();
    let leader = metrics.current_leader?;
    metrics.membership_config.membership().get_node(&leader).map(|node| node.address(leader))
}

/// Time since a member last acknowledged something to this leader, if it ever did.
pub(crate) fn acknowledged_ago(metrics: &RaftMetrics<RaftTypes>, member: &RaftNodeId) -> Option<Duration> {
    let acknowledged = (*metrics.heartbeat.as_ref()?.get(member)?)?;
    Some(acknowledged.elapsed())
}

/// The error for a submission that can no longer be served.
pub(crate) fn stopped(publication: &Publication) -> SubmitError {
    match publication.failure() {
        Some(failure) => SubmitError::Failed(Arc::clone(failure)),
        None => SubmitError::ShuttingDown,
    }
}

/// Like [`stopped`], for a caller that found openraft ended: first records why it ended.
pub(crate) fn ended(raft: &RaftNode, publication: &Publication) -> SubmitError {
    if let Err(fatal) = &raft.metrics().borrow_watched().running_state {
        fail(publication, fatal);
    }
    stopped(publication)
}

/// Records the failure that ended openraft, unless one is recorded already or openraft was asked to stop.
pub(crate) fn fail(publication: &Publication, fatal: &Fatal<RaftTypes>) {
    match fatal {
        Fatal::Stopped => {}
        Fatal::StorageError(error) => publication.fail(ControllerFailure::Storage { reason: error.to_string() }),
        Fatal::Panicked => {
            publication.fail(ControllerFailure::Ended { reason: "a task of the quorum panicked".into() })
        }
    }
}
