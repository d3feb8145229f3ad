//! ElectLeaders (43): elects the preferred replicas of partitions, or any replica, as leaders (KIP-183, KIP-460).

use weir_broker::api::call::Call;
use weir_broker::api::wire::{error_fields, owned, topic_name};
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::{ApiError, ElectLeadersRequest as Decide, ElectionType, PartitionElectionResult};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::elect_leaders_response::{PartitionResult, ReplicaElectionResult};
use weir_protocol::messages::{ElectLeadersRequest, ElectLeadersResponse, StrBytes};

/// First version whose answer has an error code for the whole request; the codec fails if a lower version sets it.
const FIRST_WITH_ERROR_CODE: i16 = 1;

pub(in crate::api) fn handle(call: Call<Administration>, request: ElectLeadersRequest) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Alter, Resource::Cluster) {
        return call.ready(&failed(&call, &request, &code.into()));
    }
    let election_type = match request.election_type {
        0 => ElectionType::Preferred,
        1 => ElectionType::Unclean,
        other => {
            let error = ApiError::new(ErrorCode::InvalidRequest, format!("Unknown election type {other}"));
            return call.ready(&failed(&call, &request, &error));
        }
    };
    let partitions = request.topic_partitions.as_ref().map(|topics| {
        let all = topics.iter().flat_map(|topic| {
            let name = owned(&topic.topic.0);
            topic.partitions.iter().map(move |&index| TopicPartition::new(name.clone(), index))
        });
        all.collect()
    });
    let is_for_all = partitions.is_none();
    let decide = Decide::new(election_type, partitions);
    call.later(async move |call| match call.node.submit(decide).await {
        Ok(response) => answer(response.partitions, is_for_all),
        Err(code) => failed(&call, &request, &ApiError::bare(code)),
    })
}

/// Sets the error on each named partition, and on the whole answer, except in version 0, which has no field for that.
fn failed(call: &Call<Administration>, request: &ElectLeadersRequest, error: &ApiError) -> ElectLeadersResponse {
    let topics = request.topic_partitions.iter().flatten().map(|topic| {
        let partitions = topic.partitions.iter().map(|&index| {
            PartitionResult::default()
                .with_partition_id(index)
                .with_error_code(error.code.code())
                .with_error_message(error.message.clone().map(StrBytes::from_string))
        });
        ReplicaElectionResult::default().with_topic(topic.topic.clone()).with_partition_result(partitions.collect())
    });
    let response = ElectLeadersResponse::default().with_replica_election_results(topics.collect());
    if call.version() < FIRST_WITH_ERROR_CODE { response } else { response.with_error_code(error.code.code()) }
}

/// Builds the answer. If the request was for all partitions, those that needed no election are left out, as in Kafka.
fn answer(results: Vec<PartitionElectionResult>, is_for_all: bool) -> ElectLeadersResponse {
    let mut topics: Vec<ReplicaElectionResult> = Vec::new();
    for result in results {
        let (code, message) = error_fields(&result.outcome);
        if is_for_all && code == ErrorCode::ElectionNotNeeded.code() {
            continue;
        }
        let partition = PartitionResult::default()
            .with_partition_id(result.partition.partition.get())
            .with_error_code(code)
            .with_error_message(message);
        match topics.iter_mut().find(|topic| *topic.topic.0 == *result.partition.topic) {
            Some(topic) => topic.partition_result.push(partition),
            None => topics.push(
                ReplicaElectionResult::default()
                    .with_topic(topic_name(&result.partition.topic))
                    .with_partition_result(vec![partition]),
            ),
        }
    }
    ElectLeadersResponse::default().with_replica_election_results(topics)
}
