//! CreatePartitions (37): adds partitions to topics (KIP-195).

use weir_broker::api::call::Call;
use weir_broker::api::wire::{error_fields, our_broker_ids, owned, topic_name};
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::{CreatePartitionsRequest as Decide, NewPartitions};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use weir_protocol::messages::create_partitions_response::CreatePartitionsTopicResult;
use weir_protocol::messages::{CreatePartitionsRequest, CreatePartitionsResponse, StrBytes};

/// First version that knows THROTTLING_QUOTA_EXCEEDED (KIP-599).
const FIRST_STRICT_VERSION: i16 = 3;

pub(in crate::api) fn handle(call: Call<Administration>, mut request: CreatePartitionsRequest) -> Dispatch {
    let is_denied = |name: &str| call.authorise(Operation::Alter, Resource::Topic(name)).is_err();
    let denied: Vec<_> = request.topics.extract_if(.., |topic| is_denied(&topic.name)).collect();
    let topics: Vec<NewPartitions> = request.topics.iter().map(new_partitions).collect();
    let names: Vec<_> = topics.iter().map(|topic| topic.name.clone()).collect();
    let decide = Decide { topics, validate_only: request.validate_only };
    let decide = call.metered(decide, call.version() >= FIRST_STRICT_VERSION);
    call.later(async move |call| {
        let (outcome, throttle_time_ms) = call.submit_metered(decide).await;
        let refused = |name: &str, code: ErrorCode| {
            CreatePartitionsTopicResult::default()
                .with_name(topic_name(name))
                .with_error_code(code.code())
                .with_error_message(Some(StrBytes::from_static_str(code.message())))
        };
        let all_refused = |code| names.iter().map(|name| refused(name, code)).collect();
        let mut results: Vec<_> = match outcome {
            Ok(response) => {
                let results = response.topics.into_iter().map(|result| {
                    let (code, message) = error_fields(&result.outcome);
                    CreatePartitionsTopicResult::default()
                        .with_name(topic_name(&result.name))
                        .with_error_code(code)
                        .with_error_message(message)
                });
                results.collect()
            }
            Err(code) => all_refused(code),
        };
        results.extend(denied.iter().map(|topic| refused(&topic.name, ErrorCode::TopicAuthorizationFailed)));
        CreatePartitionsResponse::default().with_results(results).with_throttle_time_ms(throttle_time_ms)
    })
}

fn new_partitions(topic: &CreatePartitionsTopic) -> NewPartitions {
    let assignments = topic.assignments.as_ref();
    NewPartitions {
        name: owned(&topic.name.0),
        count: topic.count,
        assignments: assignments.map(|all| all.iter().map(|one| our_broker_ids(&one.broker_ids)).collect()),
    }
}
