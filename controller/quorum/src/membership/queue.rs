//! The queue of changes of the quorum's membership, and the errors of such changes.
//!
//! The queue is served by `membership`, one step after the other.

use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use weir_protocol::ids::BrokerId;

use crate::peers::rpc::{Join, JoinAnswer};
use crate::raft::types::{ControllerEndpoint, RaftNodeId};

/// Most requests that may wait.
const MAX_WAITING_CHANGES: usize = 4_096;

/// Reason why the voters were not changed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum VoterChangeError {
    /// Another node leads, or none does.
    #[error("this node is not the active controller")]
    NotController {
        /// The active controller, if it is known.
        leader: Option<RaftNodeId>,
    },
    /// The node is a voter already (Kafka: DUPLICATE_VOTER).
    #[error("node {0} is a voter already")]
    DuplicateVoter(RaftNodeId),
    /// The node is no voter (Kafka: VOTER_NOT_FOUND).
    #[error("node {0} is no voter")]
    VoterNotFound(RaftNodeId),
    /// The quorum would have no voter left.
    #[error("node {0} is the last voter")]
    LastVoter(RaftNodeId),
    /// The new set of voters could not commit anything.
    #[error(
        "only {live} of the {voters} voters after the change answer, which is not a majority: no metadata could be changed any more"
    )]
    NoMajority {
        /// Number of voters after the change.
        voters: usize,
        /// Number of those voters that answer now.
        live: usize,
    },
    /// The change was not made in time, but may still be made later (Kafka: REQUEST_TIMED_OUT).
    #[error("the change was not carried out in time: {0}")]
    TimedOut(String),
    /// The quorum refused the change.
    #[error("the quorum rejected the change: {0}")]
    Refused(String),
}

/// A change, and the channel for its answer.
pub(super) enum Request {
    Join(Joining),
    Add(RaftNodeId, Vec<ControllerEndpoint>, oneshot::Sender<Result<(), VoterChangeError>>),
    Remove(RaftNodeId, oneshot::Sender<Result<(), VoterChangeError>>),
    /// A broker was unregistered and will not come back. This request has no answer.
    Unregistered(BrokerId),
}

/// A node that asks to join, and the channel for its answer.
pub(super) struct Joining {
    pub(super) node: RaftNodeId,
    pub(super) join: Join,
    pub(super) answer: oneshot::Sender<JoinAnswer>,
}

/// Sender of the queue of membership changes.
#[derive(Clone)]
pub(crate) struct MembershipQueue(mpsc::Sender<Request>);

impl MembershipQueue {
    /// Makes the queue, and the receiver that `membership` serves.
    pub(super) fn new() -> (Self, mpsc::Receiver<Request>) {
        let (queue, requests) = mpsc::channel(MAX_WAITING_CHANGES);
        (Self(queue), requests)
    }

    /// Asks for `node` to be taken in. The node repeats the request until it has joined.
    pub(crate) async fn join(&self, node: RaftNodeId, request: Join) -> JoinAnswer {
        let (answer, answered) = oneshot::channel();
        match self.0.try_send(Request::Join(Joining { node, join: request, answer })) {
            Ok(()) => answered.await.unwrap_or(JoinAnswer::Pending),
            Err(_) => JoinAnswer::Pending,
        }
    }

    pub(crate) async fn add(&self, voter: RaftNodeId, at: Vec<ControllerEndpoint>) -> Result<(), VoterChangeError> {
        let (answer, answered) = oneshot::channel();
        self.ask(Request::Add(voter, at, answer), answered).await
    }

    pub(crate) async fn remove(&self, voter: RaftNodeId) -> Result<(), VoterChangeError> {
        let (answer, answered) = oneshot::channel();
        self.ask(Request::Remove(voter, answer), answered).await
    }

    /// Reports that a broker was unregistered: its learner is forgotten sooner than a member that is merely silent.
    pub(crate) fn unregistered(&self, broker: BrokerId) {
        // A full queue drops the report. The learner is then removed later, by the timeout for silent learners.
        let _ = self.0.try_send(Request::Unregistered(broker));
    }

    async fn ask(
        &self,
        request: Request,
        answered: oneshot::Receiver<Result<(), VoterChangeError>>,
    ) -> Result<(), VoterChangeError> {
        let stopped = || VoterChangeError::NotController { leader: None };
        self.0.send(request).await.map_err(|_| stopped())?;
        answered.await.unwrap_or_else(|_| Err(stopped()))
    }
}
