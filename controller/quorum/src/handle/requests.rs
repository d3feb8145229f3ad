//! Requests about the quorum itself, which only the active controller can serve.

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};

use super::Controller;
use super::describe::QuorumDescription;
use crate::failure::SubmitError;
use crate::membership::queue::VoterChangeError;
use crate::raft::types::{ControllerEndpoint, RaftNodeId};

/// A question about the quorum, or a change of its voters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuorumRequest {
    /// Describe the members and how far each has replicated (Kafka: DescribeQuorum).
    Describe,
    /// Give a node a vote (Kafka: AddRaftVoter, KIP-853).
    AddVoter {
        /// The node.
        voter: RaftNodeId,
        /// Its controller listeners.
        endpoints: Vec<ControllerEndpoint>,
    },
    /// Remove a node's vote; the node stays as a learner (Kafka: RemoveRaftVoter, KIP-853).
    RemoveVoter {
        /// The node.
        voter: RaftNodeId,
    },
}

/// Answer to a [`QuorumRequest`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum QuorumResponse {
    /// The quorum as its leader sees it.
    Described(QuorumDescription),
    /// Outcome of a change of the voters.
    VotersChanged(Result<(), VoterChangeError>),
}

impl Controller {
    /// Serves a request about the quorum. Fails with the leader's id if this node is not the active controller.
    pub fn ask(&self, request: QuorumRequest) -> BoxFuture<'static, Result<QuorumResponse, SubmitError>> {
        let described = self.describe_quorum();
        let own = self.node_id();
        let change = match request {
            QuorumRequest::Describe => None,
            QuorumRequest::AddVoter { voter, endpoints } => Some(self.add_voter(voter, endpoints)),
            QuorumRequest::RemoveVoter { voter } => Some(self.remove_voter(voter)),
        };
        Box::pin(async move {
            if described.leader != Some(own) {
                return Err(SubmitError::NotController { leader: described.leader });
            }
            match change {
                None => Ok(QuorumResponse::Described(described)),
                Some(change) => match change.await {
                    Err(VoterChangeError::NotController { leader }) => Err(SubmitError::NotController { leader }),
                    outcome => Ok(QuorumResponse::VotersChanged(outcome)),
                },
            }
        })
    }
}
