//! DeleteTopics (20): deletes topics by name, or by id (KIP-516).

use weir_broker::api::call::Call;
use weir_broker::api::wire::{error_fields, owned, topic_name};
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_controller::decide::{DeleteTopicResult, DeleteTopicsRequest as Decide, TopicRef, Undoable};
use weir_controller::image::MetadataImage;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::delete_topics_response::DeletableTopicResult;
use weir_protocol::messages::{DeleteTopicsRequest, DeleteTopicsResponse, StrBytes};

/// First version in which topics are structs with a name or an id.
const FIRST_VERSION_WITH_IDS: i16 = 6;
/// First version that knows THROTTLING_QUOTA_EXCEEDED (KIP-599).
const FIRST_STRICT_VERSION: i16 = 5;

pub(in crate::api) fn handle(call: Call<Administration>, request: DeleteTopicsRequest) -> Dispatch {
    let mut topics: Vec<TopicRef> = if call.version() >= FIRST_VERSION_WITH_IDS {
        let topics = request.topics.iter();
        topics.map(|t| TopicRef { name: t.name.as_ref().map(|name| owned(&name.0)), topic_id: t.topic_id }).collect()
    } else {
        let names = request.topic_names.iter();
        names.map(|name| TopicRef { name: Some(owned(&name.0)), topic_id: uuid::Uuid::nil() }).collect()
    };
    let mut denied = Vec::new();
    let (may_delete_all, image) = (call.may(Operation::Delete, Resource::Cluster), call.image());
    topics.retain(|topic| {
        let name = topic.name.as_ref().or_else(|| Some(&image.topic(topic.topic_id)?.name));
        let needs_right = !may_delete_all || name.is_some_and(|name| call.access().is_topic_of_brokers(name));
        let refusal = needs_right.then(|| refusal(&call, &image, topic)).flatten();
        denied.extend(refusal.map(|code| {
            // A client that gave an id learns the name only if it may describe the topic.
            let told = name.filter(|name| topic.name.is_some() || call.may(Operation::Describe, Resource::Topic(name)));
            refused(topic, code).with_name(told.map(|name| topic_name(name)))
        }));
        refusal.is_none()
    });
    let decide =
        call.metered(Undoable(call.stamp(), Decide { topics: topics.clone() }), call.version() >= FIRST_STRICT_VERSION);
    call.later(async move |call| {
        let (outcome, throttle_time_ms) = call.submit_metered(decide).await;
        let mut responses: Vec<_> = match outcome {
            Ok(response) => response.topics.into_iter().map(answer).collect(),
            Err(code) => topics.iter().map(|topic| refused(topic, code)).collect(),
        };
        for name in responses.iter().filter(|topic| topic.error_code == 0).filter_map(|topic| topic.name.as_ref()) {
            call.access().note_change(|| format!("deleted the topic {}", name.0));
        }
        responses.extend(denied);
        DeleteTopicsResponse::default().with_responses(responses).with_throttle_time_ms(throttle_time_ms)
    })
}

/// The error of a client that may not delete this topic. Only one that may describe it learns that it does not exist.
fn refusal(call: &Call<Administration>, image: &MetadataImage, topic: &TopicRef) -> Option<ErrorCode> {
    let name = match &topic.name {
        Some(name) => name,
        // The controller refuses a topic without name and id.
        None if topic.topic_id.is_nil() => return None,
        None => match image.topic(topic.topic_id) {
            Some(known) => &known.name,
            None => return Some(ErrorCode::UnknownTopicId),
        },
    };
    let may_describe = call.authorise(Operation::Describe, Resource::Topic(name));
    if topic.name.is_some()
        && let Err(code) = may_describe
    {
        return Some(code);
    }
    let code = call.authorise(Operation::Delete, Resource::Topic(name)).err()?;
    let is_missing = image.topic_by_name(name).is_none();
    Some(if may_describe.is_ok() && is_missing { ErrorCode::UnknownTopicOrPartition } else { code })
}

fn refused(topic: &TopicRef, code: ErrorCode) -> DeletableTopicResult {
    DeletableTopicResult::default()
        .with_name(topic.name.as_deref().map(topic_name))
        .with_topic_id(topic.topic_id)
        .with_error_code(code.code())
        .with_error_message(Some(StrBytes::from_static_str(code.message())))
}

fn answer(result: DeleteTopicResult) -> DeletableTopicResult {
    let (code, message) = error_fields(&result.outcome);
    let (name, id) = match result.outcome {
        Ok(deleted) => (Some(deleted.name), deleted.topic_id),
        Err(_) => (result.topic.name, result.topic.topic_id),
    };
    DeletableTopicResult::default()
        .with_name(name.as_deref().map(topic_name))
        .with_topic_id(id)
        .with_error_code(code)
        .with_error_message(message)
}
