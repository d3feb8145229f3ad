//! Creates the repartition and changelog topics of a streams group, as if the member had sent CreateTopics.
//!
//! So its rights, its quota of mutations and the cluster's limits apply. A failure goes into the status of the same heartbeat,
//! and the next heartbeat tries again.

use std::time::Duration;

use weir_controller::decide::{CreateTopicsRequest, NewTopic};
use weir_coordinator::group::StreamsStatus;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::StreamsGroupHeartbeatResponse;
use weir_protocol::messages::streams_group_heartbeat_request::TopicInfo;

use crate::api::call::Call;
use crate::api::wire::{owned, text};
use crate::security::{Operation, Resource};

/// The longest wait for the controller: the member needs its answer long before its session ends.
const MAX_WAIT: Duration = Duration::from_secs(3);
/// The most topics that a status names.
const MAX_NAMED_TOPICS: usize = 3;
/// The most characters of the reason why a topic was not created. It may repeat a value of the client.
const MAX_REASON_CHARS: usize = 1_000;

/// Creates the topics, and returns the answer to the heartbeat with the outcome.
pub(super) async fn create(
    call: &Call,
    topics: &[TopicInfo],
    mut response: StreamsGroupHeartbeatResponse,
) -> StreamsGroupHeartbeatResponse {
    if topics.is_empty() {
        return response;
    }
    let denied = denied(call, topics);
    let failure = if denied.is_empty() {
        let submitted = tokio::time::timeout(MAX_WAIT, submit(call, topics)).await;
        let (failures, wait_ms) =
            submitted.unwrap_or_else(|_| (vec![ErrorCode::RequestTimedOut.message().to_owned()], 0));
        response.throttle_time_ms = wait_ms;
        (!failures.is_empty()).then(|| format!("Creation failed: {}.", summary(&failures)))
    } else {
        Some(format!("Unauthorized to CREATE on topics {}.", summary(&denied)))
    };
    let mut statuses = response.status.iter_mut().flatten();
    let status = statuses.find(|status| status.status_code == StreamsStatus::MissingInternalTopics as i8);
    if let Some((status, failure)) = status.zip(failure) {
        status.status_detail = text(format!("{}; {failure}", status.status_detail.as_str()));
    }
    response
}

fn denied(call: &Call, topics: &[TopicInfo]) -> Vec<String> {
    let may_create_all = call.may(Operation::Create, Resource::Cluster);
    let may_create = |topic: &str| {
        (may_create_all && !call.access().is_topic_of_brokers(topic))
            || call.authorise(Operation::Create, Resource::Topic(topic)).is_ok()
    };
    topics.iter().map(|topic| topic.name.as_str()).filter(|name| !may_create(name)).map(str::to_owned).collect()
}

/// Returns the failures in words, and the time for which the client must wait.
async fn submit(call: &Call, topics: &[TopicInfo]) -> (Vec<String>, i32) {
    let (administration, topics) = (&call.node.administration, topics.iter().map(new_topic).collect::<Vec<_>>());
    // In serverless mode the cluster grows for topics with more replicas than it has brokers.
    let shortfalls = topics.iter().filter_map(|topic| administration.shortfall(topic)).filter(|it| it.can_be_met());
    if let Some(brokers) = shortfalls.map(|shortfall| shortfall.replicas).max() {
        administration.ask_for_brokers(brokers);
    }
    let (outcome, wait_ms) =
        call.submit_metered(call.metered(CreateTopicsRequest { topics, validate_only: false }, true)).await;
    let results = match outcome {
        Ok(response) => response.topics,
        Err(code) => return (vec![code.message().to_owned()], wait_ms),
    };
    let created = results.iter().filter(|topic| topic.outcome.is_ok()).map(|topic| &*topic.name);
    created.clone().for_each(|name| call.access().note_created_topic(name));
    administration.warn_of_zones(created);
    let failures = results.iter().filter_map(|topic| {
        // Another member was quicker.
        let error = topic.outcome.as_ref().err().filter(|error| error.code != ErrorCode::TopicAlreadyExists)?;
        Some(format!(
            "{} ({:.MAX_REASON_CHARS$})",
            topic.name,
            error.message.as_deref().unwrap_or(error.code.message())
        ))
    });
    (failures.collect(), wait_ms)
}

fn new_topic(topic: &TopicInfo) -> NewTopic {
    NewTopic {
        name: owned(&topic.name),
        num_partitions: topic.partitions,
        // A topology names the broker's default with 0 too.
        replication_factor: if topic.replication_factor == 0 { -1 } else { topic.replication_factor },
        assignments: Vec::new(),
        configs: topic.topic_configs.iter().map(|config| (owned(&config.key), Some(owned(&config.value)))).collect(),
    }
}

fn summary(items: &[String]) -> String {
    match items.split_at_checked(MAX_NAMED_TOPICS) {
        Some((first, rest)) if !rest.is_empty() => format!("{} and {} more", first.join(", "), rest.len()),
        _ => items.join(", "),
    }
}
