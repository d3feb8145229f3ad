//! FindCoordinator (10): the broker that coordinates a key, such as a group (KIP-699).

use std::sync::Arc;

use weir_coordinator::transaction::{NOT_OFFERED, is_offered};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::find_coordinator_response::Coordinator;
use weir_protocol::messages::{BrokerId, FindCoordinatorRequest, FindCoordinatorResponse, StrBytes};

use crate::api::call::Call;
use crate::coordinators;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

/// First version with several keys in one request.
const FIRST_VERSION_WITH_BATCHES: i16 = 4;
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;

pub(in crate::api) fn handle(call: Call, request: FindCoordinatorRequest) -> Dispatch {
    let keys: Vec<String> = if call.version() >= FIRST_VERSION_WITH_BATCHES {
        request.coordinator_keys.iter().map(|key| key.to_string()).collect()
    } else {
        vec![request.key.to_string()]
    };
    let key_type = request.key_type;
    let topic = offered(&call, key_type).map(|coordinator| coordinator.topic().name);
    let missing = topic.filter(|topic| call.image().topic_by_name(topic).is_none());
    let Some(missing) = missing.filter(|_| keys.iter().any(|key| authorise(&call, key_type, key).is_ok())) else {
        return call.ready(&answer(&call, key_type, keys));
    };
    call.later(async move |call| {
        call.node.create_automatically(vec![missing.to_owned()]).await;
        answer(&call, key_type, keys)
    })
}

fn answer(call: &Call, key_type: i8, keys: Vec<String>) -> FindCoordinatorResponse {
    let coordinators: Vec<Coordinator> = keys.into_iter().map(|key| coordinator(call, key_type, key)).collect();
    if call.version() >= FIRST_VERSION_WITH_BATCHES {
        return FindCoordinatorResponse::default().with_coordinators(coordinators);
    }
    let only = coordinators.into_iter().next().unwrap_or_default();
    // Kafka returns the error code's message here, and the message of success is `NONE`.
    let message = if only.error_code == 0 { Some(StrBytes::from_static_str("NONE")) } else { only.error_message };
    FindCoordinatorResponse::default()
        .with_error_code(only.error_code)
        .with_error_message(message)
        .with_node_id(only.node_id)
        .with_host(only.host)
        .with_port(only.port)
}

fn coordinator(call: &Call, key_type: i8, key: String) -> Coordinator {
    let refused = |code: ErrorCode, message: &'static str| {
        Coordinator::default()
            .with_error_code(code.code())
            .with_error_message(Some(StrBytes::from_static_str(message)))
            .with_node_id(BrokerId(-1))
            .with_port(-1)
    };
    let found = match (offered(call, key_type), key_type) {
        _ if let Err(code) = authorise(call, key_type, &key) => Err(refused(code, code.message())),
        (Some(coordinator), _) => leader(call, coordinator.topic().name, || coordinator.partition_of(&key))
            .ok_or_else(|| refused(ErrorCode::CoordinatorNotAvailable, "The coordinator is not available.")),
        // The only code that every client treats as final: librdkafka retries after any other until its caller's
        // timeout.
        (None, TRANSACTION) => Err(refused(ErrorCode::TransactionalIdAuthorizationFailed, NOT_OFFERED)),
        (None, _) => Err(refused(ErrorCode::InvalidRequest, ErrorCode::InvalidRequest.message())),
    };
    found.unwrap_or_else(|refused| refused).with_key(StrBytes::from_string(key))
}

/// The coordinator for a type of keys, unless its feature is off.
fn offered(call: &Call, key_type: i8) -> Option<&Arc<dyn coordinators::Coordinator>> {
    let is_off = key_type == TRANSACTION && !is_offered(&call.image());
    call.node.coordinators.of_key_type(key_type).filter(|_| !is_off)
}

fn authorise(call: &Call, key_type: i8, key: &str) -> Result<(), ErrorCode> {
    match key_type {
        GROUP => call.authorise(Operation::Describe, Resource::Group(key)),
        TRANSACTION => call.authorise(Operation::Describe, Resource::TransactionalId(key)),
        _ => Ok(()),
    }
}

/// The leader of an internal topic's partition, which coordinates the keys in it.
fn leader(call: &Call, topic: &str, partition: impl FnOnce() -> PartitionIndex) -> Option<Coordinator> {
    let image = call.image();
    let topic = image.topic_by_name(topic)?;
    // The number of partitions is known once the topic exists.
    let index = partition();
    let leader = topic.partition(index)?.leader;
    if leader == call.node.id() && call.node.is_cut_off(topic.id, index) {
        // Another broker may coordinate the key by now. Brokers that the controller hears can name it.
        return None;
    }
    let broker = image.broker(leader).filter(|broker| !broker.fenced)?;
    let endpoint = call.endpoint(broker)?;
    let coordinator = Coordinator::default()
        .with_node_id(BrokerId(leader.get()))
        .with_host(StrBytes::from_string(endpoint.host.to_string()))
        .with_port(i32::from(endpoint.port));
    Some(coordinator)
}
