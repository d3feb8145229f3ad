//! Vote and PreVote, which have the same format and differ only in their kind.
//!
//! ```text
//! request   vote, log id of the last entry, bool whether the leader asked for this election
//! answer    vote, log id of the last entry, bool granted
//! ```

use bytes::{Bytes, BytesMut};
use openraft::raft::{VoteRequest, VoteResponse};

use super::wire::{get_bool, get_log_id, get_vote, put_bool, put_log_id, put_vote};
use super::{Rpc, RpcDecodeError};
use crate::disk::entry_batch::EntryError;
use crate::peers::transport::PeerRpcKind;
use crate::raft::types::{RaftTypes, Vote};

/// Asks a peer for its vote or, if `PRE_VOTE`, whether it would give it.
#[derive(Debug, PartialEq)]
pub(crate) struct VoteCall<const PRE_VOTE: bool> {
    /// Without `leadership_transfer_from`.
    pub(crate) request: VoteRequest<RaftTypes>,
    is_transfer: bool,
}

pub(crate) type RequestVote = VoteCall<false>;

pub(crate) type PreVote = VoteCall<true>;

impl<const PRE_VOTE: bool> VoteCall<PRE_VOTE> {
    pub(crate) fn with(mut request: VoteRequest<RaftTypes>) -> Self {
        let is_transfer = request.leadership_transfer_from.take().is_some();
        Self { request, is_transfer }
    }

    /// The request for a voter whose vote is `own`. A term has one leader, and its successor asks for the next term. So the
    /// term tells whether this voter's leader began the transfer.
    pub(crate) fn for_voter(self, own: Vote) -> VoteRequest<RaftTypes> {
        let is_next_term = own.leader_id.term.checked_add(1) == Some(self.request.vote.leader_id.term);
        VoteRequest { leadership_transfer_from: (self.is_transfer && is_next_term).then_some(own), ..self.request }
    }
}

impl<const PRE_VOTE: bool> Rpc for VoteCall<PRE_VOTE> {
    const KIND: PeerRpcKind = if PRE_VOTE { PeerRpcKind::PreVote } else { PeerRpcKind::Vote };
    type Answer = VoteResponse<RaftTypes>;

    fn encode(&self, out: &mut BytesMut) -> Result<(), EntryError> {
        put_vote(out, &self.request.vote);
        put_log_id(out, self.request.last_log_id);
        put_bool(out, self.is_transfer);
        Ok(())
    }

    fn decode(input: &mut Bytes) -> Result<Self, RpcDecodeError> {
        Ok(Self { request: VoteRequest::new(get_vote(input)?, get_log_id(input)?), is_transfer: get_bool(input)? })
    }

    fn encode_answer(answer: &Self::Answer, out: &mut BytesMut) {
        put_answer(out, answer);
    }

    fn decode_answer(input: &mut Bytes) -> Result<Self::Answer, RpcDecodeError> {
        get_answer(input)
    }
}

fn put_answer(out: &mut BytesMut, answer: &VoteResponse<RaftTypes>) {
    put_vote(out, &answer.vote);
    put_log_id(out, answer.last_log_id);
    put_bool(out, answer.vote_granted);
}

fn get_answer(input: &mut Bytes) -> Result<VoteResponse<RaftTypes>, RpcDecodeError> {
    let (vote, last_log_id) = (get_vote(input)?, get_log_id(input)?);
    Ok(VoteResponse { vote, last_log_id, vote_granted: get_bool(input)? })
}
