//! The metadata quorum: Raft (openraft) over a log on disk, and the controller that decides on top of it.
//!
//! | module | owns |
//! |---|---|
//! | `handle`, `config` | the controller as the rest of the process sees it: submit, subscribe, shut down; its settings |
//! | `start` | the order of a start, and the controller's thread; how a cluster is formed, and how a node joins one |
//! | `active` | the active controller's loop (decide, propose once, answer) and its duties |
//! | `membership` | changes of the members of the quorum, and of its voters |
//! | `raft` | openraft: its types, stores, network and timers |
//! | `disk` | the log, the vote and the snapshots as files |
//! | `peers` | calls between members |
//! | `forward` | requests that a node forwards to the active controller |
//! | `publisher`, `failure` | the publishers that are called with each change; failures that end a controller |
//!
//! # Invariants
//!
//! - A request is answered only once its records are fsynced on a majority, applied here and passed to every publisher.
//! - A decision of one term is never proposed in another, and no change of the quorum's members runs beside a proposal.
//! - A record that cannot be applied stops the node and is never skipped.
//! - At a start, a node fsyncs its log and its vote before it relies on them, because the last process may have been
//!   killed before its fsync.
//! - A node that meets a record or feature level of a newer release stops before it applies any part of that entry. At
//!   a start, it stops before it writes any metadata.
//! - A member of the quorum is a node with its directory. A node that returns without its directory or its metadata log
//!   is another member.
//! - Two processes of one member, as after a copy of its directory, never take part together. While the first is heard,
//!   the second is rejected and stands for no election.
//! - Voters change only if a majority of the new voters answers. Only an operator gives back a vote that an operator
//!   removed.
//! - Only this crate uses openraft, and none of openraft's types leaves it or is serialized as it is.

mod active;
mod config;
mod disk;
mod failure;
pub mod forward;
mod handle;
mod membership;
mod peers;
mod publisher;
mod raft;
mod start;
#[cfg(test)]
mod tests;

pub use active::broker_watch::{BrokerDialer, LivenessConfig};
pub use config::{ControllerConfig, PeerConfig};
pub use disk::identity::MemberRecord;
pub use disk::metadata_log::{CLUSTER_METADATA_FOLDER, CLUSTER_METADATA_TOPIC, MetadataLogError};
pub use disk::quorum_state::QuorumStateError;
pub use disk::readable::OfNewerBuild;
pub use disk::snapshot_file::SnapshotError;
pub use failure::{ControllerFailure, SubmitError};
pub use handle::describe::{QuorumDescription, ReplicaState};
pub use handle::requests::{QuorumRequest, QuorumResponse};
pub use handle::{Controller, ControllerStats, StartAbort, StartingController};
pub use membership::queue::VoterChangeError;
pub use peers::rpc::MAX_PEER_RPC_BYTES;
pub use peers::service::{LocalReplicas, PeerService};
pub use peers::transport::{PeerAddress, PeerError, PeerFuture, PeerRpcKind, PeerTransport};
pub use publisher::MetadataPublisher;
pub use raft::timing::QuorumTiming;
pub use raft::types::{ControllerEndpoint, ControllerNode, RaftNodeId};
pub use start::error::StartError;
pub use start::formation::ConfiguredVoters;
pub use start::sole_voter::SoleVoterError;
