//! This node's identity in the quorum: it is the member whose log and vote its directory holds.
//!
//! A member is a node and a directory id (KIP-853), at first that of the directory itself. Owns the rules for a lost
//! log. A member that has lost entries it acknowledged, or its vote, must not vote again. If its log is lost and there
//! are other controllers to get the metadata from, the node takes a new id and comes back as another member, as with an
//! empty directory. Without other controllers it does not start, because it would begin an empty cluster. A node that
//! has its log but not its vote does not start either. The whole folder may be lost, so a record outside of it says
//! that there was one.
//!
//! Invariants: the first id is recorded only once a vote of its member is on the disk, so that a folder without a vote
//! is a lost one. A new id, which replaces a recorded one, is recorded before its first vote. Both are durable before
//! any peer gets an answer.

use std::io;
use std::path::Path;
use std::sync::Arc;

use uuid::Uuid;
use weir_storage::identity::random_uuid;

use super::quorum_state::QuorumStateFile;
use crate::config::ControllerConfig;
use crate::raft::types::{LogId, RaftNodeId};
use crate::start::error::StartError;

/// Record that a directory has held a metadata log, kept in `meta.properties`.
pub trait MemberRecord: Send + Sync {
    /// The directory id of the member whose log the directory holds or held; `None` if it never held one.
    fn member(&self) -> Option<Uuid>;

    /// Replaces that id; durable when it returns.
    fn set_member(&self, id: Uuid) -> io::Result<()>;
}

/// This node as a member of its quorum.
pub(crate) struct Member {
    pub(crate) id: RaftNodeId,
    /// Whether this node was another member before, whose log is lost. Its cluster exists somewhere, so this node forms
    /// none.
    pub(crate) lost_log: bool,
}

/// A member, and the record in which it is noted.
#[derive(Clone)]
pub(crate) struct RecordedMember {
    directory_id: Uuid,
    record: Arc<dyn MemberRecord>,
}

impl RecordedMember {
    /// Records that this member has voted.
    pub(crate) fn note(&self) -> io::Result<()> {
        match self.record.member() {
            Some(noted) if noted == self.directory_id => Ok(()),
            _ => self.record.set_member(self.directory_id),
        }
    }
}

impl std::fmt::Debug for RecordedMember {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("RecordedMember").field(&self.directory_id).finish()
    }
}

/// The record of this member, if `config` keeps one.
pub(crate) fn record_of(config: &ControllerConfig) -> Option<RecordedMember> {
    let record = Arc::clone(config.member_record.as_ref()?);
    Some(RecordedMember { directory_id: record.member().unwrap_or(config.directory_id), record })
}

/// Determines which member this node is from the contents of its `folder`: `vote`, and a log that ends with `last`.
pub(crate) fn determine_member(
    config: &ControllerConfig,
    folder: &Path,
    vote: &mut QuorumStateFile,
    last: Option<LogId>,
) -> Result<Member, StartError> {
    let unwritable = |source| StartError::Directory { path: config.directory.clone(), source };
    let recorded = config.member_record.as_ref().and_then(|record| record.member());
    let lost_log = match (vote.vote(), last) {
        // A node stores its vote for a leader before it takes an entry from that leader.
        (None, Some(last)) if recorded.is_some() || last.committed_leader_id().term > 0 => {
            record_of(config).map_or(Ok(()), |record| record.note()).map_err(unwritable)?;
            return Err(StartError::VoteLost { directory: folder.to_path_buf() });
        }
        (None, None) => recorded.is_some(),
        (Some(_), None) => !vote.given_without_log(),
        (_, Some(_)) => false,
    };
    let mut directory_id = recorded.unwrap_or(config.directory_id);
    if lost_log {
        let others = config.peers.as_ref().is_some_and(|peers| !peers.voters.addresses(config.node_id).is_empty());
        let Some(record) = config.member_record.as_ref().filter(|_| others) else {
            return Err(StartError::LogLost { directory: folder.to_path_buf() });
        };
        let former = RaftNodeId { node_id: config.node_id, directory_id };
        directory_id = random_uuid();
        record.set_member(directory_id).map_err(unwritable)?;
        vote.forget().map_err(unwritable)?;
        let id = RaftNodeId { node_id: config.node_id, directory_id };
        assert!(id != former && vote.vote().is_none(), "a node without its log is another member, which has not voted");
        tracing::warn!(
            directory = %folder.display(), %former, %id,
            "the metadata log is gone, and with it perhaps entries that this node has acknowledged: it joins the quorum as another member, once the other controllers are there"
        );
    }
    vote.record_in(record_of(config));
    Ok(Member { id: RaftNodeId { node_id: config.node_id, directory_id }, lost_log })
}
