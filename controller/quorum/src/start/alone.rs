//! Start of a node without peers: it forms a quorum of one if it is blank, and elects itself at once.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use openraft::{RaftMetrics, ServerState};

use super::error::StartError;
use crate::config::ControllerConfig;
use crate::failure::SubmitError;
use crate::publisher::Publication;
use crate::raft::RaftNode;
use crate::raft::status::ended;
use crate::raft::types::{ControllerNode, RaftNodeId, RaftTypes};

/// Time limit for a node without peers to become the leader. It covers reading a log that has no snapshot.
const LEADING_TIMEOUT: Duration = Duration::from_secs(300);

/// Makes this node the leader and waits until its image is complete. Fails if the image has another cluster id than the
/// configuration.
pub(super) async fn lead_alone(
    config: &ControllerConfig,
    raft: &RaftNode,
    blank: bool,
    node_id: RaftNodeId,
    directory: PathBuf,
    publication: &Publication,
) -> Result<(), StartError> {
    let quorum = |reason: String| StartError::Quorum { reason };
    if blank {
        let node = ControllerNode { endpoints: config.endpoints.clone() };
        raft.initialize(BTreeMap::from([(node_id, node)])).await.map_err(|error| quorum(error.to_string()))?;
    } else {
        let voters = raft.with_raft_state(|state| state.membership_state.effective().voter_ids().collect::<Vec<_>>());
        let voters = voters.await.map_err(|error| quorum(error.to_string()))?;
        if !voters.contains(&node_id) {
            return Err(StartError::ForeignNode { directory, node: node_id, voters: names(&voters) });
        }
        if voters.len() > 1 {
            return Err(StartError::NoPeersConfigured { directory, voters: names(&voters) });
        }
    }
    raft.trigger().elect(false).await.map_err(|error| quorum(error.to_string()))?;
    // Once the entry that opens the term is applied, all entries before it are too. Only then may this node decide.
    let leading = |metrics: &RaftMetrics<RaftTypes>| {
        let opened =
            metrics.last_applied.is_some_and(|applied| applied.committed_leader_id().term == metrics.current_term);
        metrics.state == ServerState::Leader && opened
    };
    if let Err(error) = raft.wait(Some(LEADING_TIMEOUT)).metrics(leading, "this node leads").await {
        return Err(match ended(raft, publication) {
            SubmitError::Failed(failure) => StartError::Failed(failure),
            _ => quorum(error.to_string()),
        });
    }
    match (publication.image().cluster_id(), &config.cluster_id) {
        (Some(found), Some(expected)) if found != expected => {
            Err(StartError::ForeignCluster { directory, expected: Arc::clone(expected), found: Arc::clone(found) })
        }
        _ => Ok(()),
    }
}

fn names(voters: &[RaftNodeId]) -> String {
    voters.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}
