//! Reasons why a controller did not start, each one sentence on which an operator can act.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::disk::metadata_log::MetadataLogError;
use crate::disk::quorum_state::QuorumStateError;
use crate::disk::snapshot_file::SnapshotError;
use crate::failure::ControllerFailure;
use crate::raft::types::RaftNodeId;

/// Advice for a metadata log that cannot be used (see `disk::identity`). A node that is alone has the only copy.
pub(crate) const REPLACE_FOLDER: &str = "if there are other controllers, move the folder __cluster_metadata-0 out of the log directory, and this node comes back as another member of their quorum and gets the metadata from them; if there are none, no other node has the metadata: keep the folder, and put a backup in its place, which lacks what was changed since it was made";

/// Reason why a controller did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The directory cannot be used.
    #[error("{path}: {source}")]
    Directory {
        /// The directory.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
    /// The vote cannot be read.
    #[error(transparent)]
    Vote(#[from] QuorumStateError),
    /// There are snapshots, but none can be read.
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    /// The metadata log cannot be opened.
    #[error(transparent)]
    Log(#[from] MetadataLogError),
    /// The log was lost, and no other node is known to have the metadata.
    #[error(
        "the metadata log {directory} is gone, and the configuration names no other controller to get the metadata from: this node would start an empty cluster; put it back from a copy; or, to start over, set log.dirs to other directories and keep these, which hold the records of every topic"
    )]
    LogLost {
        /// The folder of the metadata log.
        directory: PathBuf,
    },
    /// There is a log but no vote: this node may have voted, and does not know for which candidate.
    #[error(
        "{directory} holds a metadata log but no quorum-state; a node that forgets its vote could vote twice, so it does not start; {REPLACE_FOLDER}"
    )]
    VoteLost {
        /// The folder of the metadata log.
        directory: PathBuf,
    },
    /// The directory was copied, or its `meta.properties` replaced.
    #[error(
        "the metadata log {directory} belongs to voter(s) {voters}, but this is node {node}: node.id or directory.id changed since the cluster was formed"
    )]
    ForeignNode {
        /// The folder of the metadata log.
        directory: PathBuf,
        /// This node.
        node: RaftNodeId,
        /// The voters.
        voters: String,
    },
    /// The metadata belongs to another cluster than the one in `meta.properties`, or else in `cluster.id`.
    #[error(
        "the metadata log {directory} belongs to cluster {found}, but meta.properties or cluster.id names cluster {expected}"
    )]
    ForeignCluster {
        /// The folder of the metadata log.
        directory: PathBuf,
        /// Cluster id in `meta.properties`, or in `cluster.id`.
        expected: Arc<str>,
        /// Cluster id in the log.
        found: Arc<str>,
    },
    /// The configured controllers belong to another cluster than this node.
    #[error(
        "this node belongs to cluster {expected}, but the configured controllers belong to cluster {found}: they are another cluster's, or its meta.properties or cluster.id is"
    )]
    ForeignPeers {
        /// Cluster id of this node.
        expected: Arc<str>,
        /// Cluster id of the configured controllers.
        found: Arc<str>,
    },
    /// Another process with this node's ids already takes part in the quorum.
    #[error(
        "another process with node.id and directory.id {node} takes part in the metadata quorum ({reason}): the data directory is a copy, or in use twice"
    )]
    SecondProcess {
        /// The ids that both processes have.
        node: RaftNodeId,
        /// Reason that a peer gave.
        reason: String,
    },
    /// The active controller does not take this node in.
    #[error("the active controller does not admit this node: {reason}")]
    Denied {
        /// Reason that the active controller gave.
        reason: String,
    },
    /// The log belongs to a quorum of several members, but the configuration names no other member.
    #[error(
        "the metadata log {directory} belongs to a quorum of several members ({voters}), but the configuration names no controller to reach: set controller.quorum.voters or controller.quorum.bootstrap.servers"
    )]
    NoPeersConfigured {
        /// The folder of the metadata log.
        directory: PathBuf,
        /// The voters.
        voters: String,
    },
    /// The controller was stopped before it was ready.
    #[error("the controller was stopped before it had joined the metadata quorum")]
    Stopped,
    /// The controller's thread could not be started.
    #[error("the controller's thread could not start: {0}")]
    Thread(io::Error),
    /// The log holds a record that this node cannot apply, or the disk failed.
    #[error("{0}")]
    Failed(Arc<ControllerFailure>),
    /// openraft did not start, or did not become leader.
    #[error("the metadata quorum did not start: {reason}")]
    Quorum {
        /// Description of the problem.
        reason: String,
    },
}
