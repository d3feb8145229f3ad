//! AlterPartitionReassignments (45): assigns other replicas to partitions, or cancels such a reassignment (KIP-455,
//! KIP-860).

use weir_broker::api::call::Call;
use weir_broker::api::wire::{error_fields, our_broker_ids, owned, text, topic_name};
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::{
    AlterPartitionReassignmentsRequest as Decide, PartitionReassignment, PartitionReassignmentResult,
};
use weir_private::numbers::PLANNED_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::alter_partition_reassignments_response::{
    ReassignablePartitionResponse, ReassignableTopicResponse,
};
use weir_protocol::messages::{AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse};

pub(in crate::api) fn handle(call: Call<Administration>, request: AlterPartitionReassignmentsRequest) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Alter, Resource::Cluster) {
        return call.ready(&refused(&request, code));
    }
    if request.topics.is_empty() {
        // Kafka leaves the error message at its default here, an empty text.
        return call.ready(&AlterPartitionReassignmentsResponse::default());
    }
    let partitions = request.topics.iter().flat_map(|topic| {
        let name = owned(&topic.name.0);
        topic.partitions.iter().map(move |partition| PartitionReassignment {
            partition: TopicPartition::new(name.clone(), partition.partition_index),
            replicas: partition.replicas.as_deref().map(our_broker_ids),
        })
    });
    let allow_replication_factor_change = call.version() == 0 || request.allow_replication_factor_change;
    let is_planned = request.unknown_tagged_fields.contains_key(&PLANNED_TAG);
    let decide = Decide { partitions: partitions.collect(), allow_replication_factor_change, is_planned };
    call.later(async move |call| {
        let response = match call.node.submit(decide).await {
            Ok(response) => answer(response.partitions),
            Err(code) => failed(code),
        };
        response.with_allow_replication_factor_change(allow_replication_factor_change)
    })
}

/// Refuses the whole request, and with it each of its partitions.
fn refused(request: &AlterPartitionReassignmentsRequest, code: ErrorCode) -> AlterPartitionReassignmentsResponse {
    let topics = request.topics.iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            ReassignablePartitionResponse::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(code.code())
                .with_error_message(Some(text(code.message())))
        });
        ReassignableTopicResponse::default().with_name(topic.name.clone()).with_partitions(partitions.collect())
    });
    failed(code).with_responses(topics.collect())
}

fn failed(code: ErrorCode) -> AlterPartitionReassignmentsResponse {
    AlterPartitionReassignmentsResponse::default()
        .with_error_code(code.code())
        .with_error_message(Some(text(code.message())))
}

fn answer(results: Vec<PartitionReassignmentResult>) -> AlterPartitionReassignmentsResponse {
    let mut topics: Vec<ReassignableTopicResponse> = Vec::new();
    for result in results {
        let (code, message) = error_fields(&result.outcome);
        let partition = ReassignablePartitionResponse::default()
            .with_partition_index(result.partition.partition.get())
            .with_error_code(code)
            .with_error_message(message);
        match topics.last_mut().filter(|topic| *topic.name.0 == *result.partition.topic) {
            Some(topic) => topic.partitions.push(partition),
            None => topics.push(
                ReassignableTopicResponse::default()
                    .with_name(topic_name(&result.partition.topic))
                    .with_partitions(vec![partition]),
            ),
        }
    }
    AlterPartitionReassignmentsResponse::default().with_error_message(None).with_responses(topics)
}
