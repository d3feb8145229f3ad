//! WriteTxnMarkers (27): ends transactions in partitions that this broker leads. Coordinators send it, and so do
//! administrators who abort a hanging transaction (KIP-664).

use weir_coordinator::{Marker, Producer, Reply};
use weir_private::numbers::{MARKER_ATTEMPT_TAG, RAISING_MARKER_TAG};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::marker_attempt::MarkerAttempt;
use weir_protocol::messages::write_txn_markers_request::{WritableTxnMarker, WritableTxnMarkerTopic};
use weir_protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use weir_protocol::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};

use crate::api::call::Call;
use crate::coordinators::transactions::append_marker;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

pub(in crate::api) fn handle(call: Call, mut request: WriteTxnMarkersRequest) -> Dispatch {
    for topic in request.markers.iter_mut().flat_map(|written| &mut written.topics) {
        topic.partition_indexes.sort_unstable();
        topic.partition_indexes.dedup();
    }
    let authorised = if call.may(Operation::ClusterAction, Resource::Cluster) {
        Ok(())
    } else {
        call.authorise(Operation::Alter, Resource::Cluster)
    };
    let mut replies = Vec::new();
    for written in &request.markers {
        let marker = authorised.and_then(|()| marker(written));
        for topic in &written.topics {
            for (place, index) in topic.partition_indexes.iter().enumerate() {
                replies.push(
                    match marker.and_then(|marker| Ok(Marker { attempt: attempt(topic, place)?, ..marker })) {
                        Ok(marker) => {
                            append_marker(&call.node.transactions, marker, &topic.name, PartitionIndex(*index))
                        }
                        Err(code) => Reply::Ready(code),
                    },
                );
            }
        }
    }
    call.later(async move |_| {
        let mut codes = Vec::with_capacity(replies.len());
        for reply in replies {
            codes.push(reply.await);
        }
        let mut codes = codes.into_iter();
        let results = request.markers.into_iter().map(|written| result(written, &mut codes));
        WriteTxnMarkersResponse::default().with_markers(results.collect())
    })
}

fn marker(written: &WritableTxnMarker) -> Result<Marker, ErrorCode> {
    if written.producer_id.0 < 0 || written.producer_epoch < 0 {
        return Err(ErrorCode::InvalidRequest);
    }
    Ok(Marker {
        producer: Producer::new(written.producer_id.0, written.producer_epoch),
        committed: written.transaction_result,
        coordinator_epoch: written.coordinator_epoch,
        raises_epoch: written.transaction_version >= 2
            || written.unknown_tagged_fields.contains_key(&RAISING_MARKER_TAG),
        attempt: None,
    })
}

/// The coordinator's attempt for the topic's partition in this place; `None` if the request has none.
fn attempt(topic: &WritableTxnMarkerTopic, place: usize) -> Result<Option<MarkerAttempt>, ErrorCode> {
    let field = topic.unknown_tagged_fields.get(&MARKER_ATTEMPT_TAG);
    field.map(|field| MarkerAttempt::read(field, place).ok_or(ErrorCode::InvalidRequest)).transpose()
}

/// The answer for one marker, with the next `codes` for its partitions.
pub(in crate::api) fn result(
    written: WritableTxnMarker,
    codes: &mut impl Iterator<Item = ErrorCode>,
) -> WritableTxnMarkerResult {
    let topics = written.topics.into_iter().map(|topic| {
        let partitions = topic.partition_indexes.into_iter().zip(&mut *codes).map(|(index, code)| {
            WritableTxnMarkerPartitionResult::default().with_partition_index(index).with_error_code(code.code())
        });
        WritableTxnMarkerTopicResult::default().with_name(topic.name).with_partitions(partitions.collect())
    });
    WritableTxnMarkerResult::default().with_producer_id(written.producer_id).with_topics(topics.collect())
}
