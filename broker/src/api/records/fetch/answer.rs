//! Builds Fetch responses. The records stay in their files.

use std::time::Instant;

use weir_private::numbers::ARRIVAL_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::fetch_response;
use weir_protocol::messages::fetch_response::{
    AbortedTransaction, EpochEndOffset, FetchableTopicResponse, LeaderIdAndEpoch, PartitionData,
};
use weir_protocol::messages::{BrokerId, FetchResponse, ProducerId, StrBytes, TopicName};

use super::read_partitions::{FetchResults, PartitionResult, Reference};
use super::{FetchParams, Requester};
use crate::api::call::Call;
use crate::api::leaders::{Leader, node_endpoints};
use crate::api::zones::Transfer;
use crate::durability::tiering::{FromBucket, WholeLog};
use crate::metering::clients::Direction;
use crate::net::{Chunk, FileSlice, Response};
use crate::partition::fetch_session::{FetchPartition, FetchPlan, NO_SESSION};
use crate::partition::{Partition, Read, ReplicaSide};

/// First version whose response contains the endpoints of the leaders that it names (KIP-951).
const FIRST_VERSION_WITH_ENDPOINTS: i16 = 16;

pub(super) fn refuse(call: &Call, code: ErrorCode) -> Response {
    call.reply(&FetchResponse::default().with_error_code(code.code()))
}

/// Builds the response, as far as a consumer's quotas allow.
pub(super) fn answer(call: &Call, plan: &FetchPlan, params: &FetchParams, results: FetchResults) -> Response {
    let limited = results.limited;
    let is_background = params.is_follower() && is_catching_up(plan, &results);
    let with_results = |throttle_time_ms| with_results(call, plan, params, results, throttle_time_ms);
    if params.is_follower() {
        call.connection.state.roll_call.set(call.node.partitions.local().last_roll_call().0);
        let response = with_results(0);
        if is_background { response.in_background() } else { response }
    } else {
        call.throttled_fetch(params.accounts.as_deref(), limited, with_results, |throttle_time_ms| {
            empty(call, plan, throttle_time_ms)
        })
    }
}

/// Whether a follower lacks committed records in each partition of which it gets any. No acknowledgement waits for it then.
fn is_catching_up(plan: &FetchPlan, results: &FetchResults) -> bool {
    plan.partitions.iter().zip(&results.partitions).all(|(wanted, result)| match result {
        PartitionResult::Read(_, read) => read.slice.is_none() || wanted.fetch_offset < read.high_watermark,
        PartitionResult::ByReference(..) => false,
        _ => true,
    })
}

/// Builds a response without partitions. A session goes on, and notes nothing as sent. None begins with such a response:
/// its fetcher would not know the partitions' state.
fn empty(call: &Call, plan: &FetchPlan, throttle_time_ms: i32) -> Response {
    if plan.started.is_some() {
        call.node.sessions.end(plan.session_id);
    }
    let session_id = if plan.incremental.is_some() { plan.session_id } else { NO_SESSION };
    let response = FetchResponse::default().with_session_id(session_id).with_throttle_time_ms(throttle_time_ms);
    encode(call, &response, Vec::new())
}

/// Builds the response, without the partitions whose state the fetcher's session already knows.
fn with_results(
    call: &Call,
    plan: &FetchPlan,
    params: &FetchParams,
    results: FetchResults,
    throttle_time_ms: i32,
) -> Response {
    let mut response =
        FetchResponse::default().with_session_id(plan.session_id).with_throttle_time_ms(throttle_time_ms);
    if results.throttled_bytes > 0 {
        let local = call.node.partitions.local();
        local.throttles().of(ReplicaSide::Leader).record(local.now_ms(), results.throttled_bytes as u64);
    }
    let mut records = Vec::new();
    let mut leaders = Vec::new();
    let mut session = plan.incremental.as_ref().or(plan.started.as_ref()).map(|session| session.lock());
    for (wanted, result) in plan.partitions.iter().zip(results.partitions) {
        if let Some(session) = &mut session {
            if params.by_id && result.may_rest(wanted, params) {
                session.rest(wanted);
            }
            if !session.must_answer(wanted, result.session_answer()) && plan.incremental.is_some() {
                continue;
            }
        }
        let (data, slice) = partition_data(call, wanted, result, params, &mut leaders);
        let is_same_topic = |topic: &&mut FetchableTopicResponse| {
            if params.by_id { topic.topic_id == wanted.topic_id } else { *topic.topic.0 == *wanted.topic }
        };
        match response.responses.last_mut().filter(is_same_topic) {
            Some(topic) => topic.partitions.push(data),
            None => {
                let topic = FetchableTopicResponse::default()
                    .with_topic(TopicName(StrBytes::from_string(wanted.topic.to_string())))
                    .with_topic_id(wanted.topic_id)
                    .with_partitions(vec![data]);
                response.responses.push(topic);
            }
        }
        records.push(slice);
    }
    if let Some(mut session) = session {
        session.shrink();
    }
    if call.version() >= FIRST_VERSION_WITH_ENDPOINTS && !leaders.is_empty() {
        response.node_endpoints = node_endpoints!(fetch_response, call, &leaders);
    }
    encode(call, &response, records)
}

fn encode(call: &Call, response: &FetchResponse, records: Vec<Option<Chunk>>) -> Response {
    match fetch_response::encode(&call.header, response, records) {
        Ok(chunks) => chunks.into_iter().filter_map(chunk).collect(),
        Err(error) => {
            tracing::error!(%error, peer = %call.connection.peer_address, "a fetch response could not be encoded");
            Response::close()
        }
    }
}

fn chunk(chunk: fetch_response::Chunk<Option<Chunk>>) -> Option<Chunk> {
    match chunk {
        fetch_response::Chunk::Bytes(bytes) => Some(Chunk::Bytes(bytes)),
        fetch_response::Chunk::Records(records) => records,
    }
}

/// Counts the records, and describes them.
fn with_read(
    data: PartitionData,
    call: &Call,
    params: &FetchParams,
    (partition, read): (&Partition, &Read),
    records: Option<Chunk>,
) -> (PartitionData, Option<Chunk>) {
    if !params.is_follower() {
        let (count, bytes) = records.as_ref().map_or((0, 0), |records| (read.record_count, records.len() as u64));
        call.count_records(Direction::Read, partition, count, bytes);
    }
    if let Some(bytes) = records.as_ref().filter(|_| !params.is_follower()).map(|records| records.len() as u64) {
        partition.traffic().consumed.add(read.record_count, bytes);
        if let Some(tenancy) = call.tenancy_in(partition) {
            tenancy.on_sent(partition.metered(), bytes, Instant::now());
        }
    }
    let transfer = match &params.requester {
        Requester::Consumer { rack } => Transfer::Fetch { rack },
        Requester::Follower { broker, .. } => Transfer::Replica(*broker),
    };
    call.count_transfer(transfer, partition.key().0, records.as_ref().map_or(0, Chunk::len));
    let aborted = params.reader.sees_aborted().then(|| {
        let aborted = read.aborted_transactions.iter().map(|aborted| {
            AbortedTransaction::default()
                .with_producer_id(ProducerId(aborted.producer_id.get()))
                .with_first_offset(aborted.first_offset.get())
        });
        aborted.collect()
    });
    let data = data
        .with_high_watermark(read.high_watermark.get())
        .with_last_stable_offset(read.last_stable_offset.get())
        .with_log_start_offset(read.log_start_offset.get())
        .with_aborted_transactions(aborted);
    (data, records)
}

fn partition_data(
    call: &Call,
    wanted: &FetchPartition,
    result: PartitionResult,
    params: &FetchParams,
    leaders: &mut Vec<Leader>,
) -> (PartitionData, Option<Chunk>) {
    let mut data = PartitionData::default()
        .with_partition_index(wanted.partition.get())
        .with_preferred_read_replica(BrokerId(-1))
        .with_aborted_transactions(None);
    match result {
        PartitionResult::Read(partition, mut read) => {
            // A follower that is in sync gets its records as they arrive.
            if params.is_follower()
                && wanted.fetch_offset < read.high_watermark
                && let Some(Ok(arrived_ms)) = read.slice.as_ref().map(|slice| slice.arrived_ms())
            {
                data.unknown_tagged_fields.insert(ARRIVAL_TAG, arrived_ms.to_be_bytes().to_vec().into());
            }
            let records = read.slice.take().map(|slice| Chunk::Records(FileSlice::from(slice)));
            with_read(data, call, params, (&partition, &read), records)
        }
        PartitionResult::FromBucket(partition, read, FromBucket::Batches(batches)) => {
            WholeLog::new(&partition, call.node.durability.tiering()).on_sent(&batches);
            let batches = (!batches.is_empty()).then_some(Chunk::Bytes(batches));
            with_read(data, call, params, (&partition, &read), batches)
        }
        PartitionResult::ByReference(partition, read, Reference { tag, message, .. }) => {
            if let Requester::Follower { broker, .. } = params.requester {
                call.count_transfer(Transfer::Replica(broker), partition.key().0, message.len());
            }
            let (mut data, _) = with_read(data, call, params, (&partition, &read), None);
            data.unknown_tagged_fields.insert(tag, message);
            (data, None)
        }
        PartitionResult::FromBucket(partition, read, FromBucket::Later) => {
            with_read(data, call, params, (&partition, &read), None)
        }
        PartitionResult::FromBucket(_, _, FromBucket::Unreadable(error)) => {
            partition_data(call, wanted, PartitionResult::Failed(error.into()), params, leaders)
        }
        PartitionResult::Elsewhere { replica, high_watermark, last_stable_offset, log_start_offset } => {
            let data = data
                .with_high_watermark(high_watermark.get())
                .with_last_stable_offset(last_stable_offset.get())
                .with_log_start_offset(log_start_offset.get())
                .with_preferred_read_replica(BrokerId(replica.get()));
            (data, None)
        }
        PartitionResult::Diverging { end, high_watermark, log_start_offset } => {
            let diverging = EpochEndOffset::default().with_epoch(end.epoch.get()).with_end_offset(end.end_offset.get());
            let data = data
                .with_high_watermark(high_watermark.get())
                .with_last_stable_offset(-1)
                .with_log_start_offset(log_start_offset.get())
                .with_diverging_epoch(diverging);
            (data, None)
        }
        PartitionResult::Failed(failure) => {
            // As in Kafka: empty if the partition was not found or not allowed, null if it was found and not read.
            let is_unknown =
                [ErrorCode::UnknownTopicOrPartition, ErrorCode::UnknownTopicId, ErrorCode::TopicAuthorizationFailed]
                    .contains(&failure.error.code);
            let mut data = data
                .with_aborted_transactions(is_unknown.then(Vec::new))
                .with_error_code(failure.error.code.code())
                .with_high_watermark(failure.high_watermark.get())
                .with_last_stable_offset(-1)
                .with_log_start_offset(failure.log_start_offset.get());
            if let Some(leader) = leader_of(call, wanted, failure.error.code) {
                data.current_leader = LeaderIdAndEpoch::default()
                    .with_leader_id(BrokerId(leader.id.get()))
                    .with_leader_epoch(leader.epoch.get());
                leaders.push(leader);
            }
            (data, None)
        }
    }
}

/// The current leader, if the error says that the fetcher has the wrong leader or epoch (KIP-951).
fn leader_of(call: &Call, wanted: &FetchPartition, code: ErrorCode) -> Option<Leader> {
    if !matches!(code, ErrorCode::NotLeaderOrFollower | ErrorCode::FencedLeaderEpoch) {
        return None;
    }
    let image = call.image();
    let registration = wanted.registration(&image)?;
    let id = call.leader_to_name(&image, (wanted.topic_id, &*wanted.topic), registration);
    // librdkafka reads uninitialised memory if a hint with the id -1 comes beside the hint of another partition.
    if id.get() < 0 {
        return None;
    }
    // A broker that refuses does not name itself as the leader, except to tell a client a newer epoch.
    (code == ErrorCode::FencedLeaderEpoch || id != call.node.id())
        .then_some(Leader { id, epoch: registration.leader_epoch })
}
