//! A WriteTxnMarkers with [`SEAL_TAG`]: fences the producer of a shipment of dead letters, and counts its records.
//!
//! The fence is an abort marker without a transaction, which consumers skip. Its epoch is one more than the count, so a
//! repeated request gets the same answer. Write on the topic suffices, because a batch of a higher epoch would fence the
//! producer too, and no transaction has a shipment's id.

use bytes::Bytes;
use weir_coordinator::{Marker, Producer, Reply};
use weir_private::numbers::SEAL_TAG;
use weir_private::settlement::FIRST_SHIPMENT_ID;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, ProducerId};
use weir_protocol::messages::write_txn_markers_response::{
    WritableTxnMarkerPartitionResult, WritableTxnMarkerResult, WritableTxnMarkerTopicResult,
};
use weir_protocol::messages::{WriteTxnMarkersRequest, WriteTxnMarkersResponse};
use weir_storage::log::Admission;

use crate::api::call::Call;
use crate::api::topics::names::is_internal;
use crate::coordinators::transactions::append_admitted_marker;
use crate::net::Dispatch;
use crate::partition::{FIRST_SELF_ASSIGNED_ID, Placement};
use crate::security::{Operation, Resource};

// A partition rejects the batches of such a producer once it may have forgotten their seal.
const _: () = assert!(FIRST_SHIPMENT_ID == FIRST_SELF_ASSIGNED_ID);

pub(super) fn handle(call: Call, request: &WriteTxnMarkersRequest) -> Dispatch {
    match seal(&call, request) {
        Ok((count, replicated)) => call.later(async move |_| response(replicated.await, count)),
        Err(code) => call.ready(&response(code, 0)),
    }
}

fn seal(call: &Call, request: &WriteTxnMarkersRequest) -> Result<(i16, Reply<ErrorCode>), ErrorCode> {
    let invalid = ErrorCode::InvalidRequest;
    let [asked] = &request.markers[..] else { return Err(invalid) };
    let [topic] = &asked.topics[..] else { return Err(invalid) };
    let [index] = topic.partition_indexes[..] else { return Err(invalid) };
    call.authorise(Operation::Write, Resource::Topic(&topic.name))?;
    let id = asked.producer_id.0;
    if id < FIRST_SHIPMENT_ID || is_internal(&topic.name) {
        return Err(invalid);
    }
    let partition = match call.node.partitions.find(&call.image(), &topic.name, PartitionIndex(index)) {
        Placement::Local(partition) => partition,
        Placement::Elsewhere(_) => return Err(ErrorCode::NotLeaderOrFollower),
        Placement::Unknown => return Err(ErrorCode::UnknownTopicOrPartition),
    };
    let known = partition.log().map_err(|error| error.code)?.producer(ProducerId(id));
    let known = known.or(Err(ErrorCode::KafkaStorageError))?;
    let last_sequence = known.map_or(-1, |it| it.last_sequence);
    let epoch = match known.map(|it| it.producer_epoch.get()) {
        Some(sealed @ 1..) => sealed,
        _ => i16::try_from(last_sequence.saturating_add(2)).or(Err(invalid))?,
    };
    let producer = Producer::new(id, epoch);
    let marker = Marker { producer, committed: false, coordinator_epoch: 0, raises_epoch: false, attempt: None };
    match append_admitted_marker(partition, marker, &Admission::AfterSequence(last_sequence)) {
        // A batch or another seal has come in between. The client repeats its request.
        Err(ErrorCode::TransactionCoordinatorFenced | ErrorCode::InvalidProducerEpoch) => {
            Err(ErrorCode::ConcurrentTransactions)
        }
        appended => Ok((epoch - 1, appended?)),
    }
}

fn response(code: ErrorCode, count: i16) -> WriteTxnMarkersResponse {
    let partition = WritableTxnMarkerPartitionResult::default().with_error_code(code.code());
    let topic = WritableTxnMarkerTopicResult::default().with_partitions(vec![partition]);
    WriteTxnMarkersResponse::default()
        .with_markers(vec![WritableTxnMarkerResult::default().with_topics(vec![topic])])
        .with_unknown_tagged_field(SEAL_TAG, Bytes::copy_from_slice(&count.to_be_bytes()))
}
