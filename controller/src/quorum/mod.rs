//! The metadata quorum: Raft (openraft) over a log on disk, and the controller that decides on top of it.
//!
//! | file | owns |
//! |---|---|
//! | `controller` | the handle: start, submit, subscribe, shut down |
//! | `start`, `start_error` | the order of a start, and the controller's thread |
//! | `forming`, `formation`, `admission` | how a cluster is formed, and how a node joins one |
//! | `active` | the active controller's loop: decide, propose once, answer |
//! | `term` | when the active controller may decide, what it does first in its term, whether it still leads |
//! | `broker_watch`, `fencing` | liveness of brokers, with a clock and dials; fencing of dead ones |
//! | `broker_clocks` | brokers whose clocks differ |
//! | `rebalance`, `leaderless` | return of leaderships to preferred replicas; elections for partitions left without a leader |
//! | `feature_survey`, `finalizing` | the features that the other controllers support; features that are finalized without a request |
//! | `topic_news` | log lines about topics |
//! | `state_machine`, `publisher` | the applied image, and the publishers that are called with its changes |
//! | `log_store`, `metadata_log`, `flusher` | the Raft log: a storage log `__cluster_metadata-0`, fsynced before it counts |
//! | `quorum_state`, `member` | the vote, and the id with which this node is a member of the quorum |
//! | `disk_space` | the wait for free space on the disk of the metadata log |
//! | `snapshot_file` | snapshots |
//! | `entry_batch`, `membership_codec` | the byte formats of entries, snapshots and memberships |
//! | `peer`, `rpc` | the interface to the transport between members; the messages, and their bytes |
//! | `network`, `peer_client`, `incarnations`, `snapshot_receiver`, `peer_service` | outgoing and incoming calls |
//! | `membership`, `membership_queue` | the members of the quorum, and its voters |
//! | `upkeep`, `silence` | changes of the members that the leader makes without a request |
//! | `votes` | votes that an operator gives and removes |
//! | `sole_voter` | recovery of a quorum that has lost its majority for good |
//! | `addresses` | the current address of each member |
//! | `describe`, `quorum_request` | progress of each member; requests to the active controller about the quorum |
//! | `timing`, `clocks` | heartbeats and elections, off for a quorum of one; ticks only while they could have an effect |
//! | `leader_watch` | detection of the active controller's death, without waiting for an election timeout |
//! | `failure` | failures that end a controller |
//!
//! Invariants: a request is answered only once its records are durable on a majority, applied here and passed to every
//! publisher. A record that cannot be applied stops the node and is never skipped. Only this module uses openraft.

mod active;
mod addresses;
mod admission;
mod broker_clocks;
mod broker_watch;
mod clocks;
mod controller;
mod describe;
mod disk_space;
mod entry_batch;
mod failure;
#[cfg(test)]
mod failure_tests;
mod feature_survey;
mod fencing;
mod finalizing;
mod flusher;
mod formation;
mod forming;
mod incarnations;
mod internal_topics;
mod leader_watch;
mod leaderless;
mod log_reports;
mod log_store;
mod member;
mod membership;
mod membership_codec;
mod membership_queue;
mod metadata_log;
mod mutation_quotas;
mod network;
#[cfg(test)]
mod newer_build_tests;
mod peer;
mod peer_client;
mod peer_service;
mod publisher;
mod quorum_request;
mod quorum_state;
mod readable;
mod rebalance;
#[cfg(test)]
mod recovery_tests;
mod rpc;
mod silence;
mod snapshot_file;
mod snapshot_receiver;
mod sole_voter;
mod start;
mod start_error;
mod state_machine;
#[cfg(test)]
mod store_suite;
mod tail_check;
mod term;
mod timing;
mod topic_news;
mod types;
mod upkeep;
mod votes;

pub use broker_watch::{BrokerDialer, LivenessConfig};
pub use controller::{Controller, ControllerConfig, ControllerStats, PeerConfig, StartAbort, StartingController};
pub use describe::{QuorumDescription, ReplicaState};
pub use failure::{ControllerFailure, SubmitError};
pub use formation::ConfiguredVoters;
pub use member::MemberRecord;
pub use membership_queue::VoterChangeError;
pub use metadata_log::{CLUSTER_METADATA_FOLDER, CLUSTER_METADATA_TOPIC, MetadataLogError};
pub use peer::{PeerAddress, PeerError, PeerFuture, PeerRpcKind, PeerTransport};
pub use peer_service::PeerService;
pub use publisher::MetadataPublisher;
pub use quorum_request::{QuorumRequest, QuorumResponse};
pub use quorum_state::QuorumStateError;
pub use readable::OfNewerBuild;
pub use rpc::MAX_PEER_RPC_BYTES;
pub use snapshot_file::SnapshotError;
pub use sole_voter::SoleVoterError;
pub use start_error::StartError;
pub use timing::QuorumTiming;
pub use types::{ControllerEndpoint, ControllerNode, RaftNodeId};
