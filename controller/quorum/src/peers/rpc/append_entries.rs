//! AppendEntries: entries for the follower's log, or none for a heartbeat.
//!
//! ```text
//! request   vote, log id before the entries, log id committed, int32 count, count x { entry as a batch }
//! answer    int8: 0 accepted, 1 accepted up to a log id, 2 the entry before them is missing, 3 a higher vote
//!           log id (1) or vote (3)
//! ```
//!
//! An entry is sent as a batch in the format of the log (see `entry_batch`), so the batch's CRC protects it.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use openraft::raft::{AppendEntriesRequest, AppendError, AppendResult, StreamAppendError};
use weir_protocol::clock::now_ms;

use super::wire::{get_count, get_i8, get_log_id, get_vote, put_count, put_log_id, put_vote};
use super::{Rpc, RpcDecodeError};
use crate::disk::entry_batch::{EntryError, batch_size, decode_batch, encode_entry};
use crate::peers::transport::PeerRpcKind;
use crate::raft::types::{Entry, LogId, RaftTypes, Vote};

#[derive(Debug)]
pub(crate) struct AppendEntries(pub(crate) AppendEntriesRequest<RaftTypes>);

/// A follower's answer.
#[derive(Debug, PartialEq)]
pub(crate) enum AppendAnswer {
    Accepted,
    AcceptedUpTo(Option<LogId>),
    /// It lacks the entry before those of the request.
    Conflict,
    HigherVote(Vote),
}

impl AppendAnswer {
    /// The answer to a request that ends at `last`.
    pub(crate) fn new(result: AppendResult<RaftTypes>, last: Option<LogId>) -> Self {
        match result {
            Ok(accepted) if accepted == last => Self::Accepted,
            Ok(accepted) => Self::AcceptedUpTo(accepted),
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }
}

impl AppendEntries {
    /// The answer as openraft takes it. Refuses a conflict before the first entry of the log, which no follower can have.
    pub(crate) fn result(&self, answer: AppendAnswer) -> Result<AppendResult<RaftTypes>, RpcDecodeError> {
        Ok(match (answer, self.0.prev_log_id) {
            (AppendAnswer::Accepted, _) => Ok(self.0.last_log_id()),
            (AppendAnswer::AcceptedUpTo(accepted), _) => Ok(accepted),
            (AppendAnswer::Conflict, Some(before)) => Err(StreamAppendError::Conflict(before).into()),
            (AppendAnswer::Conflict, None) => {
                return Err(RpcDecodeError::Entry("a conflict before the first entry of the log".into()));
            }
            (AppendAnswer::HigherVote(vote), _) => Err(AppendError::HigherVote(vote)),
        })
    }
}

impl Rpc for AppendEntries {
    const KIND: PeerRpcKind = PeerRpcKind::AppendEntries;
    type Answer = AppendAnswer;

    fn encode(&self, out: &mut BytesMut) -> Result<(), EntryError> {
        let request = &self.0;
        put_vote(out, &request.vote);
        put_log_id(out, request.prev_log_id);
        put_log_id(out, request.leader_commit);
        put_count(out, request.entries.len());
        let timestamp_ms = now_ms();
        for entry in &request.entries {
            out.put_slice(&encode_entry(entry, timestamp_ms)?);
        }
        Ok(())
    }

    fn decode(input: &mut Bytes) -> Result<Self, RpcDecodeError> {
        let vote = get_vote(input)?;
        let prev_log_id = get_log_id(input)?;
        let leader_commit = get_log_id(input)?;
        let mut entries = Vec::new();
        let mut expected = prev_log_id.map_or(0, |before| before.index().saturating_add(1));
        for _ in 0..get_count(input)? {
            let entry = get_entry(input)?;
            // The log asserts that entries follow one another, so a request in which they do not is refused here.
            if entry.log_id.index() != expected {
                return Err(RpcDecodeError::Entry(format!(
                    "entry {} is where entry {expected} belongs",
                    entry.log_id.index()
                )));
            }
            expected = expected.saturating_add(1);
            entries.push(entry);
        }
        Ok(Self(AppendEntriesRequest { vote, prev_log_id, entries, leader_commit }))
    }

    fn encode_answer(answer: &Self::Answer, out: &mut BytesMut) {
        match answer {
            AppendAnswer::Accepted => out.put_i8(0),
            AppendAnswer::AcceptedUpTo(up_to) => {
                out.put_i8(1);
                put_log_id(out, *up_to);
            }
            AppendAnswer::Conflict => out.put_i8(2),
            AppendAnswer::HigherVote(vote) => {
                out.put_i8(3);
                put_vote(out, vote);
            }
        }
    }

    fn decode_answer(input: &mut Bytes) -> Result<Self::Answer, RpcDecodeError> {
        Ok(match get_i8(input)? {
            0 => AppendAnswer::Accepted,
            1 => AppendAnswer::AcceptedUpTo(get_log_id(input)?),
            2 => AppendAnswer::Conflict,
            3 => AppendAnswer::HigherVote(get_vote(input)?),
            other => return Err(RpcDecodeError::UnknownValue("outcome", other.into())),
        })
    }
}

fn get_entry(input: &mut Bytes) -> Result<Entry, RpcDecodeError> {
    let overhead = input.first_chunk().ok_or(RpcDecodeError::Truncated)?;
    let size = batch_size(overhead)?;
    if size > input.remaining() {
        return Err(RpcDecodeError::Truncated);
    }
    Ok(decode_batch(&input.split_to(size))?.into_entry()?)
}
