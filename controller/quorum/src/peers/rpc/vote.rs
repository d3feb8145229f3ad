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
use crate::raft::types::RaftTypes;

/// Asks a peer for its vote or, if `PRE_VOTE`, whether it would give it.
#[derive(Debug, PartialEq)]
pub(crate) struct VoteCall<const PRE_VOTE: bool>(pub(crate) VoteRequest<RaftTypes>);

pub(crate) type RequestVote = VoteCall<false>;

pub(crate) type PreVote = VoteCall<true>;

impl<const PRE_VOTE: bool> VoteCall<PRE_VOTE> {
    pub(crate) fn with(request: VoteRequest<RaftTypes>) -> Self {
        Self(request)
    }
}

impl<const PRE_VOTE: bool> Rpc for VoteCall<PRE_VOTE> {
    const KIND: PeerRpcKind = if PRE_VOTE { PeerRpcKind::PreVote } else { PeerRpcKind::Vote };
    type Answer = VoteResponse<RaftTypes>;

    fn encode(&self, out: &mut BytesMut) -> Result<(), EntryError> {
        put_request(out, &self.0);
        Ok(())
    }

    fn decode(input: &mut Bytes) -> Result<Self, RpcDecodeError> {
        get_request(input).map(Self)
    }

    fn encode_answer(answer: &Self::Answer, out: &mut BytesMut) {
        put_answer(out, answer);
    }

    fn decode_answer(input: &mut Bytes) -> Result<Self::Answer, RpcDecodeError> {
        get_answer(input)
    }
}

fn put_request(out: &mut BytesMut, request: &VoteRequest<RaftTypes>) {
    put_vote(out, &request.vote);
    put_log_id(out, request.last_log_id);
    put_bool(out, request.leadership_transfer);
}

fn get_request(input: &mut Bytes) -> Result<VoteRequest<RaftTypes>, RpcDecodeError> {
    let (vote, last_log_id) = (get_vote(input)?, get_log_id(input)?);
    Ok(VoteRequest { vote, last_log_id, leadership_transfer: get_bool(input)? })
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
