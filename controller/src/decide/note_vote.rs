//! NoteVote: records that an operator removed a controller's vote, or gave it one (KIP-853).
//!
//! The voters themselves are in the membership of the quorum. This request records that an operator removed a vote:
//! configuration files still name the controller, and would give the vote back at its next start. The record is a
//! config of all brokers: a build that does not know it keeps it, and Kafka's tools show it.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::ids::BrokerId;
use weir_protocol::ordered::Ordered;

use super::{Context, Decision, config_changes};
use crate::image::{ConfigResource, MetadataImage};

/// The config that lists the controllers whose vote an operator removed.
pub const REMOVED_VOTERS: &str = "controller.quorum.removed.voters";

/// Records that an operator gave or removed a vote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteVoteRequest {
    /// The controller's `node.id`.
    pub voter: BrokerId,
    /// Whether its vote is removed, until an operator gives it back.
    pub is_removed: bool,
}

/// Whether the request changed the list of removed voters.
pub type NoteVoteResponse = bool;

pub(super) fn decide(
    image: &MetadataImage,
    request: &NoteVoteRequest,
    _context: &mut Context<'_>,
) -> Decision<NoteVoteResponse> {
    let mut voters = removed_voters(image);
    let is_news = if request.is_removed { voters.insert(request.voter) } else { voters.remove(&request.voter) };
    if !is_news {
        return Decision::unchanged(false);
    }
    let list = voters.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
    let value = (!voters.is_empty()).then(|| Arc::from(list));
    let record = config_changes::record(&ConfigResource::default_broker(), &REMOVED_VOTERS.into(), value);
    Decision { records: vec![record.into()], response: true }
}

/// The controllers whose vote an operator removed.
pub fn removed_voters(image: &MetadataImage) -> BTreeSet<BrokerId> {
    let set = image.configs(&ConfigResource::default_broker()).and_then(|configs| configs.get(REMOVED_VOTERS));
    let ids = set.into_iter().flat_map(|list| list.split(','));
    ids.filter_map(|id| id.trim().parse().ok().map(BrokerId)).into_set()
}
