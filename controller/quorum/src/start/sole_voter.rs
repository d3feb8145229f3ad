//! Recovery of a quorum that has lost its majority for good: one remaining voter becomes the only one.
//!
//! Works on a directory that no process uses, and writes a membership there in which this node is the only voter. At
//! its next start the node leads at once, with the metadata that it has. Changes that it never received are lost, and a
//! change that was never acknowledged may take effect. The other nodes join again as their configurations say.
//!
//! If a lost voter came back with its old directory, and a majority with it, there would be two clusters with one id.
//! So the operator has to name the lost voters, and they must be all the others.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use openraft::vote::RaftLeaderId;
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::error::StartError;
use super::{Opened, open};
use crate::config::ControllerConfig;
use crate::disk::entry_batch::log_id;
use crate::disk::metadata_log::{EncodedEntries, MetadataLog};
use crate::handle::Controller;
use crate::raft::types::{Entry, EntryPayload, LeaderId, Membership, RaftNodeId, Vote};

/// Bytes of the log that are read at once.
const READ_BYTES: usize = 4 << 20;

/// The lost voters may have held elections without this node. No entry of theirs, which a broker may still have, must pass for
/// one of the new term.
const TERM_MARGIN: u64 = 1_000;

/// Reason why the node was not made the only voter.
#[derive(Debug, thiserror::Error)]
pub enum SoleVoterError {
    /// The directory cannot be used; a start would fail in the same way.
    #[error(transparent)]
    Start(#[from] StartError),
    /// The directory holds no metadata.
    #[error("node {0} holds no metadata of a cluster")]
    Blank(BrokerId),
    /// The named voters are not all the other voters.
    #[error("the other voters are {others}: all of them must be lost for good, and be named")]
    NotTheOthers {
        /// Ids of the other voters.
        others: String,
    },
    /// The node is the only voter already.
    #[error("node {0} is the only voter already")]
    Alone(BrokerId),
    /// The disk failed. The operation may be repeated.
    #[error("the metadata log cannot be changed: {0}")]
    Disk(#[from] io::Error),
}

impl Controller {
    /// Makes this node the only voter. `lost` holds the ids of all other voters, which must be lost for good.
    pub fn become_sole_voter(config: &ControllerConfig, lost: &BTreeSet<BrokerId>) -> Result<(), SoleVoterError> {
        let Opened { member, machine, log, vote, .. } = open(config)?;
        let last = log.last()?.ok_or(SoleVoterError::Blank(config.node_id))?;
        let membership = last_membership(&log)?.unwrap_or_else(|| machine.membership().membership().clone());
        let own = member.id;
        let others = membership.voter_ids().filter(|voter| *voter != own).map(|voter| voter.node_id);
        let others = others.into_set();
        if others.is_empty() {
            return Err(SoleVoterError::Alone(config.node_id));
        }
        if others != *lost {
            let others = others.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
            return Err(SoleVoterError::NotTheOthers { others });
        }
        let mut vote = vote.lock();
        let voted = vote.vote().map_or(0, |vote| vote.leader_id.term);
        let term = voted.max(last.committed_leader_id().term) + TERM_MARGIN;
        // The entry is written as if this node had been elected in a new term. The vote comes first: no log may be
        // newer than its node's vote.
        vote.save(Vote { leader_id: LeaderId::new(term, own), committed: false }, false)?;
        let payload = EntryPayload::Membership(alone(own, &membership)?);
        let entry = Entry { log_id: log_id(term, last.index() + 1), payload };
        if let Some(entries) = EncodedEntries::of([entry])? {
            log.write(&entries)?;
        }
        log.flush()?;
        log.close()?;
        Ok(())
    }
}

/// Makes the membership in which this node is the only voter, with the endpoints that it had.
fn alone(own: RaftNodeId, before: &Membership) -> io::Result<Membership> {
    let node = before.get_node(&own).cloned().unwrap_or_default();
    let nodes = BTreeMap::from([(own, node)]);
    Membership::new(vec![BTreeSet::from([own])], nodes).map_err(io::Error::other)
}

/// The last membership in the log, if there is one. It is in force whether it is committed or not.
fn last_membership(log: &MetadataLog) -> io::Result<Option<Membership>> {
    let mut found = None;
    let mut next = log.purged().map_or(0, |purged| purged.index() + 1);
    loop {
        let entries = log.read(next, u64::MAX, READ_BYTES)?;
        let Some(last) = entries.last() else { return Ok(found) };
        next = last.log_id.index() + 1;
        for entry in entries {
            if let EntryPayload::Membership(membership) = entry.payload {
                found = Some(membership);
            }
        }
    }
}
