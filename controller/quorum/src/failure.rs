//! Failures that stop a controller, and errors that a submission gets instead of an answer.
//!
//! Owns the errors of the running controller and their Kafka codes. A failure is final. The node is fenced until it is
//! restarted: it publishes no further change and answers every submission with the failure.

use std::sync::Arc;

use weir_protocol::error_code::ErrorCode;

use super::disk::readable::OfNewerBuild;
use super::raft::types::RaftNodeId;

/// Failure that ended the controller.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ControllerFailure {
    /// The metadata log, the vote or a snapshot could not be written, made durable or read.
    #[error(
        "the metadata log failed: {reason}; nothing that was acknowledged is lost, but this node can change no metadata until its disk works and it is restarted"
    )]
    Storage {
        /// The I/O error, and where it happened.
        reason: String,
    },
    /// A committed record that this node cannot apply.
    #[error(
        "the metadata record at offset {offset} (epoch {epoch}) cannot be applied: {reason}; this node stops applying metadata here and is fenced"
    )]
    Replay {
        /// The offset of its log entry.
        offset: u64,
        /// The term of its log entry.
        epoch: u64,
        /// The record of the entry that cannot be applied, and the reason.
        reason: String,
    },
    /// The metadata contains something that this build does not know.
    #[error("{place}: {found}; this node stops applying metadata here and is fenced")]
    OfNewerBuild {
        /// Place in the log or in a snapshot.
        place: String,
        /// Description of the unknown record or feature level.
        found: OfNewerBuild,
    },
    /// The quorum has gone back in time, and this node has not.
    #[error(
        "this node has applied metadata up to offset {offset} that the active controller lacks, as after recover-quorum or a \
         disk snapshot; it is fenced. Stop it, move only its folder __cluster_metadata-0 away, and start it again"
    )]
    Ahead {
        /// The offset of the last entry that it has applied.
        offset: u64,
    },
    /// A defect: a task of the quorum ended that should run until the node stops.
    #[error("the quorum ended unexpectedly: {reason}")]
    Ended {
        /// Known details.
        reason: String,
    },
}

/// Reason why a request to the controller has no answer.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SubmitError {
    /// Another node is the active controller, or none is.
    #[error("this node is not the active controller")]
    NotController {
        /// The active controller, if it is known.
        leader: Option<RaftNodeId>,
    },
    /// No active controller answered before the deadline; whether the request was carried out is unknown.
    #[error("no active controller answered in time")]
    TimedOut,
    /// The controller is stopping; whether the request was carried out is unknown if it was already taken.
    #[error("the controller is shutting down")]
    ShuttingDown,
    /// The controller stopped because of a failure; whether the request was carried out is unknown.
    #[error("{0}")]
    Failed(Arc<ControllerFailure>),
    /// The requested change does not fit into one atomic change.
    #[error("the change is too large: {0}")]
    TooLarge(String),
    /// A defect: the decision made a record that the image refuses. Nothing was changed.
    #[error("the controller decided on a record that it cannot apply: {0}")]
    Undecidable(String),
}

impl SubmitError {
    /// Error code for a Kafka client.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            Self::NotController { .. } | Self::ShuttingDown | Self::Failed(_) => ErrorCode::NotController,
            Self::TimedOut => ErrorCode::RequestTimedOut,
            Self::TooLarge(_) => ErrorCode::PolicyViolation,
            Self::Undecidable(_) => ErrorCode::UnknownServerError,
        }
    }
}
