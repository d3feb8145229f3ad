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
//! | `publisher`, `failure` | the publishers that are called with each change; failures that end a controller |
//!
//! Invariants: a request is answered only once its records are durable on a majority, applied here and passed to every
//! publisher. A record that cannot be applied stops the node and is never skipped. Only this module uses openraft, and
//! none of openraft's types leaves it or is serialized as it is.

mod active;
mod config;
mod disk;
mod failure;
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
pub use peers::service::PeerService;
pub use peers::transport::{PeerAddress, PeerError, PeerFuture, PeerRpcKind, PeerTransport};
pub use publisher::MetadataPublisher;
pub use raft::timing::QuorumTiming;
pub use raft::types::{ControllerEndpoint, ControllerNode, RaftNodeId};
pub use start::error::StartError;
pub use start::formation::ConfiguredVoters;
pub use start::sole_voter::SoleVoterError;
