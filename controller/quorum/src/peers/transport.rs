//! The interface between the quorum and the network that carries its calls.
//!
//! Owns [`PeerTransport`], which the owner of the sockets implements, and the types that both sides share. This crate
//! opens no socket: a call is a kind and some bytes to an address, its answer some bytes. The format of the bytes is in
//! `rpc`.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use weir_controller::liveness::DialOutcome;

use crate::raft::types::{ControllerEndpoint, RaftNodeId};

/// Future that a call to a peer returns.
pub type PeerFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Kind of a call to a peer. The numbers go over the wire and never change their meaning.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(i16)]
pub enum PeerRpcKind {
    /// Append entries; a heartbeat if there are none (Raft: AppendEntries).
    AppendEntries = 0,
    /// Ask for a vote (Raft: RequestVote).
    Vote = 1,
    /// Ask whether the peer would vote for the caller, without a new term (Raft: pre-vote).
    PreVote = 2,
    /// Send a part of a snapshot.
    SnapshotChunk = 3,
    /// Hand the leadership over to the peer.
    TransferLeader = 4,
    /// Ask for the peer's identity, and for the cluster and the leader that it knows.
    Probe = 5,
    /// Ask the leader to take the caller into the quorum.
    Join = 6,
    /// Ask which feature levels the peer supports.
    Features = 7,
    /// Ask a broker to take a step of a hand-over of partitions.
    HandOver = 8,
}

impl PeerRpcKind {
    /// Every kind.
    pub const ALL: [Self; 9] = [
        Self::AppendEntries,
        Self::Vote,
        Self::PreVote,
        Self::SnapshotChunk,
        Self::TransferLeader,
        Self::Probe,
        Self::Join,
        Self::Features,
        Self::HandOver,
    ];

    /// Whether the call belongs to the consensus: a node that makes or answers it acts as a member of the quorum.
    pub(crate) fn is_of_members(self) -> bool {
        !matches!(self, Self::Probe | Self::Join)
    }

    /// Finds the kind of a number.
    pub fn from_number(number: i16) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| *kind as i16 == number)
    }
}

/// Target of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PeerAddress {
    /// The member that should answer; `None` while only an address is known. A member without endpoints is reached by
    /// this id alone, over the session that it opened.
    pub id: Option<RaftNodeId>,
    /// The member's controller listeners, the preferred one first.
    pub endpoints: Vec<ControllerEndpoint>,
}

impl fmt::Display for PeerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.id, self.endpoints.first()) {
            (Some(id), Some(endpoint)) => write!(f, "node {} at {endpoint}", id.node_id),
            (Some(id), None) => write!(f, "node {}", id.node_id),
            (None, Some(endpoint)) => write!(f, "{endpoint}"),
            (None, None) => f.write_str("nobody"),
        }
    }
}

/// Reason why a call to a peer has no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// The host is up, but no process listens at the port.
    #[error("connection refused")]
    Refused,
    /// The peer cannot be reached.
    #[error("unreachable: {0}")]
    Unreachable(String),
    /// No answer arrived in time. It is unknown whether the peer carried the call out.
    #[error("no answer in time")]
    TimedOut,
    /// The peer closed the connection before it read the call, because of authentication or the protocol.
    #[error("rejected: {0}")]
    Rejected(String),
}

/// Carries calls to peers.
///
/// A call may be lost, late or carried out twice; the quorum stays safe in each case. Calls are made on the
/// controller's own runtime, which drives timers and sockets.
pub trait PeerTransport: Send + Sync + 'static {
    /// Sends `body` to `peer` and returns the answer; fails after `timeout`.
    fn call(
        &self,
        peer: PeerAddress,
        kind: PeerRpcKind,
        body: Bytes,
        timeout: Duration,
    ) -> PeerFuture<Result<Bytes, PeerError>>;

    /// Resolves once an open connection to `peer` breaks, or at once if the peer's listener refuses one. Never resolves
    /// for a peer that cannot be dialled.
    fn until_broken(&self, peer: PeerAddress) -> PeerFuture<()>;

    /// Finds out whether a process listens at the address of `peer`, then closes the connection.
    fn dial(&self, peer: PeerAddress) -> PeerFuture<DialOutcome>;
}
