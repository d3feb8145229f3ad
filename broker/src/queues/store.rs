//! Brings a queue's requests for its state to the coordinator of its group, on this broker or another.
//!
//! ```text
//! request  group string  topic_id uuid  partition i32  state request
//! answer   error i16  [state]
//! ```
//!
//! Both are in compact form; [`weir_coordinator::share`] draws their last parts.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::sleep;
use weir_coordinator::group::{GroupCoordinator, TopicIdPartition};
use weir_coordinator::share::{State, StateRequest};
use weir_coordinator::{CONSUMER_OFFSETS, Reply};
use weir_private::numbers::PrivateApi;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::error_code::ErrorCode;

use super::{Queue, QueueParts};
use crate::peers::{Purpose, until_replaced};

/// The version of [`PrivateApi::ShareState`].
pub(crate) const STATE_VERSION: i16 = 0;

/// Time that another broker has for its answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause before a request is repeated grows by this with each attempt, up to [`MAX_PAUSES`] times.
const PAUSE: Duration = Duration::from_millis(10);
const MAX_PAUSES: u32 = 50;

/// Repeats a request until the coordinator has decided it.
pub(super) async fn ask(queue: &Queue, request: &StateRequest) -> Result<State, ErrorCode> {
    let (topic, index) = queue.partition.key();
    let partition = TopicIdPartition { topic, index: index.get() };
    let mut attempts = 0_u32;
    loop {
        let code = match ask_once(&queue.parts, &queue.group, partition, request).await {
            Err(ErrorCode::UnknownTopicOrPartition) => return Err(ErrorCode::UnknownTopicOrPartition),
            Err(code) if !matches!(code, ErrorCode::FencedLeaderEpoch | ErrorCode::FencedStateEpoch) => code,
            decided => return decided,
        };
        attempts = attempts.saturating_add(1);
        if attempts == MAX_PAUSES {
            let (group, partition) = (&*queue.group, queue.partition.topic_partition());
            tracing::warn!(group, %partition, error = code.name(), "a share group waits for its coordinator");
        }
        sleep(PAUSE * attempts.min(MAX_PAUSES)).await;
    }
}

async fn ask_once(
    QueueParts { node, groups, peers, .. }: &QueueParts,
    group: &str,
    partition: TopicIdPartition,
    request: &StateRequest,
) -> Result<State, ErrorCode> {
    let home = (CONSUMER_OFFSETS.name, groups.runtime().partition_of(group));
    // Before the first group, no state exists.
    let leader = node.image().partition_by_name(home.0, home.1).ok_or(ErrorCode::UnknownTopicOrPartition)?.leader;
    if leader == node.id {
        return groups.share_state(group, partition, request).await;
    }
    let mut body = Writer::flexible(Vec::new());
    body.string(group);
    body.uuid(&partition.topic);
    body.i32(partition.index);
    request.put(&mut body);
    let answer = tokio::select! {
        biased;
        answer = peers.ask_private(leader, Purpose::Queues, PrivateApi::ShareState, STATE_VERSION, body.written()) => {
            answer.map_err(|_| ErrorCode::NetworkException)?
        }
        () = until_replaced(&node.controller, leader, home) => return Err(ErrorCode::NotCoordinator),
        () = sleep(ANSWER_TIMEOUT) => return Err(ErrorCode::RequestTimedOut),
    };
    let mut reader = Reader::flexible(&answer);
    match reader.i16().map_or(ErrorCode::UnknownServerError, ErrorCode::from_code) {
        ErrorCode::None => State::read_last(&mut reader).map_err(|_| ErrorCode::UnknownServerError),
        code => Err(code),
    }
}

/// Answers the request of another broker, unless its sender is not `allowed` to ask. Fails if it cannot be read.
pub(crate) fn answer_leader(
    groups: &GroupCoordinator,
    allowed: Result<(), ErrorCode>,
    body: &[u8],
) -> Result<Reply<Bytes>, ReadError> {
    if let Err(code) = allowed {
        return Ok(Reply::Ready(encode(Err(code))));
    }
    let mut reader = Reader::flexible(body);
    let group: &str = reader.string("the group")?;
    let partition = TopicIdPartition { topic: reader.uuid()?, index: reader.i32()? };
    Ok(groups.share_state(group, partition, &StateRequest::read(&mut reader)?).map(encode))
}

fn encode(outcome: Result<State, ErrorCode>) -> Bytes {
    let mut out = Writer::flexible(Vec::new());
    out.i16(outcome.as_ref().err().map_or(0, |code| code.code()));
    outcome.iter().for_each(|state| state.put_last(&mut out));
    out.freeze()
}
