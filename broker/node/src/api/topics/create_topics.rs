//! CreateTopics (19): KIP-4, KIP-464 (defaults), KIP-525 (effective configs in the answer).
//!
//! In serverless mode, a topic with more replicas than there are brokers waits for the cluster to grow. In any mode, one with the
//! default replicas waits for a cluster that is still forming.

use std::collections::HashMap;
use std::time::Duration;

use weir_broker::api::call::Call;
use weir_broker::api::wire::{our_broker_ids, owned, text, topic_name};
use weir_broker::cluster::administration::Administration;
use weir_broker::cluster::growth::Shortfall;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_client::host::{REGISTRY_FORMAT_KEY, SCHEMAS_TOPIC};
use weir_config::definition::Update;
use weir_config::internal_topics::{announced_brokers, first_replicas};
use weir_controller::decide::{
    ApiError, CreateTopicResult, CreateTopicsRequest as Decide, CreatedTopic, NewTopic, ReplicaAssignment,
    awaited_brokers,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::create_topics_request::CreatableTopic;
use weir_protocol::messages::create_topics_response::{CreatableTopicConfigs, CreatableTopicResult};
use weir_protocol::messages::{CreateTopicsRequest, CreateTopicsResponse, StrBytes};

/// First version whose answer describes the created topic.
const FIRST_VERSION_WITH_DETAILS: i16 = 5;
/// First version that knows THROTTLING_QUOTA_EXCEEDED (KIP-599).
const FIRST_STRICT_VERSION: i16 = 6;
/// The longest wait for new brokers: below the 30 s after which clients give a request up.
const MAX_GROWTH_WAIT: Duration = Duration::from_secs(20);

pub(in crate::api) fn handle(call: Call<Administration>, mut request: CreateTopicsRequest) -> Dispatch {
    let may_create_all = call.may(Operation::Create, Resource::Cluster);
    let may_create = |topic: &str| {
        (may_create_all && !call.access().is_topic_of_brokers(topic))
            || call.authorise(Operation::Create, Resource::Topic(topic)).is_ok()
    };
    let denied: Vec<_> = request.topics.extract_if(.., |topic| !may_create(&topic.name)).collect();
    for topic in request.topics.iter_mut().filter(|topic| is_of_own_registry(topic)) {
        topic.replication_factor = first_replicas(&call.node.settings, &call.image());
    }
    let names: Vec<_> = request.topics.iter().map(|topic| owned(&topic.name.0)).collect();
    let decide =
        Decide { topics: request.topics.iter().map(new_topic).collect(), validate_only: request.validate_only };
    let (validate_only, timeout_ms) = (request.validate_only, request.timeout_ms);
    let short = decide.topics.iter().filter_map(|topic| Some((call.node.shortfall(topic)?, topic.clone())));
    let short: Vec<_> = short.collect();
    let has_defaults = decide.topics.iter().any(|topic| topic.replication_factor == -1 && topic.assignments.is_empty());
    let awaited = awaited_brokers(&call.image(), announced_brokers(&call.node.settings)).filter(|_| has_defaults);
    let decide = call.metered(decide, call.version() >= FIRST_STRICT_VERSION);
    call.later(async move |call| {
        if let Some(brokers) = awaited {
            // The other half is left for the controller, so that the client gets its reason.
            call.node.wait_for_brokers(brokers, patience(timeout_ms) / 2).await;
        }
        let (outcome, mut throttle_time_ms) = call.submit_metered(decide).await;
        let mut topics: Vec<_> = match outcome {
            Ok(mut response) => {
                let wait_ms = create_after_growth(&call, short, validate_only, timeout_ms, &mut response.topics).await;
                throttle_time_ms = throttle_time_ms.max(wait_ms);
                if !validate_only {
                    let created = response.topics.iter().filter(|topic| topic.outcome.is_ok());
                    let created = created.map(|topic| &*topic.name);
                    created.clone().for_each(|name| call.access().note_created_topic(name));
                    call.node.warn_of_zones(created);
                }
                response.topics.into_iter().map(|result| answer(&call, result)).collect()
            }
            Err(code) => names.iter().map(|name| refused(name, code)).collect(),
        };
        topics.extend(denied.iter().map(|topic| {
            refused(&topic.name, ErrorCode::TopicAuthorizationFailed)
                .with_error_message(Some("Authorization failed.".into()))
        }));
        CreateTopicsResponse::default().with_topics(topics).with_throttle_time_ms(throttle_time_ms)
    })
}

/// Decides the `short` topics again that were refused for their replicas, once the cluster has grown for them, and replaces
/// their `results`. A validation waits for nothing. Returns the time for which the client must wait.
async fn create_after_growth(
    call: &Call<Administration>,
    short: Vec<(Shortfall, NewTopic)>,
    validate_only: bool,
    timeout_ms: i32,
    results: &mut [CreateTopicResult],
) -> i32 {
    let mut short: HashMap<_, _> = short.into_iter().map(|it| (it.1.name.clone(), it)).collect();
    let (mut topics, mut waiting) = (Vec::new(), Vec::new());
    for CreateTopicResult { name, outcome } in results {
        let is_refused = outcome.as_ref().is_err_and(|error| error.code == ErrorCode::InvalidReplicationFactor);
        let Some((shortfall, topic)) = short.remove(name).filter(|_| is_refused) else { continue };
        *outcome = Err(unmet(shortfall));
        if shortfall.can_be_met() {
            topics.push(if validate_only { NewTopic { replication_factor: 1, ..topic } } else { topic });
            waiting.push((shortfall.replicas, outcome));
        }
    }
    let Some(most) = waiting.iter().map(|(replicas, _)| *replicas).max() else { return 0 };
    if !validate_only {
        call.node.ask_for_brokers(most);
        call.node.wait_for_brokers(most, patience(timeout_ms)).await;
    }
    let decide = call.metered(Decide { topics, validate_only }, call.version() >= FIRST_STRICT_VERSION);
    let (Ok(again), wait_ms) = call.submit_metered(decide).await else { return 0 };
    for ((replicas, outcome), result) in waiting.into_iter().zip(again.topics) {
        match result.outcome {
            Ok(created) if validate_only => {
                *outcome = Ok(CreatedTopic { replication_factor: replicas as i16, ..created })
            }
            Ok(created) => {
                call.node.controller_client.exchange().got_replicas(replicas);
                *outcome = Ok(created);
            }
            Err(error) if error.code == ErrorCode::InvalidReplicationFactor => {}
            Err(error) => *outcome = Err(error),
        }
    }
    wait_ms
}

/// The longest wait for brokers in a request with this timeout.
fn patience(timeout_ms: i32) -> Duration {
    // Several clients send no timeout by default.
    let asked = u64::try_from(timeout_ms).ok().filter(|ms| *ms > 0).map(Duration::from_millis);
    asked.map_or(MAX_GROWTH_WAIT, |asked| asked.min(MAX_GROWTH_WAIT))
}

/// The answer for a topic whose brokers have not come.
fn unmet(shortfall: Shortfall) -> ApiError {
    let Shortfall { replicas, ceiling } = shortfall;
    if shortfall.can_be_met() {
        let message = format!(
            "The cluster is growing to {replicas} brokers for this topic: try again. `weir cluster autoscale` shows the progress."
        );
        return ApiError::new(ErrorCode::RequestTimedOut, message);
    }
    let message = format!(
        "The target replication factor of {replicas} cannot be reached because the cluster may have only {ceiling} broker(s): \
         raise serverless.brokers.max."
    );
    ApiError::new(ErrorCode::InvalidReplicationFactor, message)
}

/// Whether this is the topic of Weir's schema registry, with its replicas left to the cluster.
fn is_of_own_registry(topic: &CreatableTopic) -> bool {
    let is_marked = || topic.configs.iter().any(|config| config.name.as_str() == REGISTRY_FORMAT_KEY);
    topic.name.as_str() == SCHEMAS_TOPIC
        && topic.replication_factor == -1
        && topic.assignments.is_empty()
        && is_marked()
}

fn new_topic(topic: &CreatableTopic) -> NewTopic {
    let assignments = topic.assignments.iter().map(|assignment| ReplicaAssignment {
        partition: PartitionIndex(assignment.partition_index),
        brokers: our_broker_ids(&assignment.broker_ids),
    });
    let configs = topic.configs.iter().map(|config| (owned(&config.name), config.value.as_ref().map(owned)));
    NewTopic {
        name: owned(&topic.name.0),
        num_partitions: topic.num_partitions,
        replication_factor: topic.replication_factor,
        assignments: assignments.collect(),
        configs: configs.collect(),
    }
}

fn refused(name: &str, code: ErrorCode) -> CreatableTopicResult {
    CreatableTopicResult::default()
        .with_name(topic_name(name))
        .with_error_code(code.code())
        .with_error_message(Some(StrBytes::from_static_str(code.message())))
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_configs(Some(Vec::new()))
}

fn answer(call: &Call<Administration>, result: CreateTopicResult) -> CreatableTopicResult {
    let CreateTopicResult { name, outcome } = result;
    let created = match outcome {
        Ok(created) => created,
        Err(error) => {
            return refused(&name, error.code).with_error_message(error.message.map(StrBytes::from_string));
        }
    };
    let answer = CreatableTopicResult::default().with_name(topic_name(&name)).with_error_message(None);
    if call.version() < FIRST_VERSION_WITH_DETAILS {
        return answer;
    }
    let answer = answer.with_topic_id(created.topic_id);
    if let Err(code) = call.authorise(Operation::DescribeConfigs, Resource::Topic(&name)) {
        return answer.with_topic_config_error_code(code.code());
    }
    answer
        .with_num_partitions(created.num_partitions)
        .with_replication_factor(created.replication_factor)
        .with_configs(Some(effective_configs(call, &created)))
}

fn effective_configs(call: &Call<Administration>, created: &CreatedTopic) -> Vec<CreatableTopicConfigs> {
    let values = call.node.topic_values_with(&call.image(), &created.configs);
    let configs = values.into_iter().map(|value| {
        CreatableTopicConfigs::default()
            .with_name(StrBytes::from_static_str(value.definition.name))
            .with_value(value.value.map(text))
            .with_read_only(value.definition.update == Update::ReadOnly)
            .with_config_source(value.source as i8)
            .with_is_sensitive(value.definition.is_sensitive())
    });
    configs.collect()
}
