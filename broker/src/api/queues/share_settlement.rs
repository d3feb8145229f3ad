//! A ShareAcknowledge with [`SETTLEMENT_TAG`]: a purge, a redrive, or a change of a bookmark. It needs the rights of a member,
//! and no session.

use std::sync::Arc;

use tokio::time::timeout;
use weir_coordinator::share::Refusal;
use weir_private::groups::TOPIC_BOOKMARK_SUFFIX;
use weir_private::numbers::SETTLEMENT_TAG;
use weir_private::settlement::Settlement;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};

use super::share_call::{led_partition, on_wire, refusal, session_id, write_timeout};
use crate::api::call::Call;
use crate::net::Dispatch;
use crate::queues::Queue;

const OF_COPY: Refusal = Refusal {
    code: ErrorCode::InvalidRequest,
    message: "The topic is a link's copy that is not promoted, so its queues follow the source. Make the change at the \
              source, or here after `weir link promote`.",
};

pub(super) fn handle(call: Call, request: &ShareAcknowledgeRequest, field: &[u8]) -> Dispatch {
    let (queue, settlement) = match open(&call, request, field) {
        Ok(opened) => opened,
        Err(refusal) => return call.ready(&refused(refusal)),
    };
    let patience = write_timeout(&call);
    call.later(async move |_| {
        match timeout(patience, queue.settle(settlement)).await.unwrap_or(Err(ErrorCode::RequestTimedOut)) {
            Ok(done) => ShareAcknowledgeResponse::default().with_unknown_tagged_field(SETTLEMENT_TAG, done.encode()),
            Err(code) => refused(refusal(code)),
        }
    })
}

fn open(call: &Call, request: &ShareAcknowledgeRequest, field: &[u8]) -> Result<(Arc<Queue>, Settlement), Refusal> {
    let id = session_id(call, request.group_id.as_ref(), request.member_id.as_deref())?;
    let invalid = refusal(ErrorCode::InvalidRequest);
    let settlement = Settlement::decode(field).or(Err(invalid))?;
    let [topic] = &request.topics[..] else { return Err(invalid) };
    let [partition] = &topic.partitions[..] else { return Err(invalid) };
    let partition =
        led_partition(call, (topic.topic_id, PartitionIndex(partition.partition_index))).map_err(refusal)?;
    // The letters of a copy may be redriven to a topic that is promoted already.
    if partition.is_copy() && !id.group.ends_with(TOPIC_BOOKMARK_SUFFIX) {
        return Err(OF_COPY);
    }
    let queue = call.node.queues.open(&id.group, partition).map_err(|error| refusal(error.code))?;
    Ok((queue, settlement))
}

/// The field is empty, and shows that this broker knows settlements.
fn refused(refusal: Refusal) -> ShareAcknowledgeResponse {
    let (code, message) = on_wire(Err(refusal));
    let response = ShareAcknowledgeResponse::default().with_error_code(code).with_error_message(message);
    response.with_unknown_tagged_field(SETTLEMENT_TAG, bytes::Bytes::new())
}
