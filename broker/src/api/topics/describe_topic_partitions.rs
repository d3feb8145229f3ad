//! DescribeTopicPartitions (75): describes topics page by page, with their eligible leader replicas (KIP-966).
//!
//! Before it answers that a topic does not exist, the broker catches up with the active controller: another broker may
//! have just created the topic. Metadata does not, because every client polls it.

use std::time::Duration;

use tokio::time::Instant;
use weir_config::key;
use weir_controller::decide::CreateTopicsRequest;
use weir_controller::image::{MetadataImage, Topic};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use weir_protocol::messages::{DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse, TopicName};

use super::metadata::PartitionView;
use super::names::{is_internal, is_valid_topic_name};
use crate::api::call::Call;
use crate::api::wire::{broker_ids, topic_name};
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

/// Time limit for reaching the active controller. Without one, the broker answers from the metadata that it has.
const CONTROLLER_TIMEOUT: Duration = Duration::from_secs(2);

pub(in crate::api) fn handle(call: Call, request: DescribeTopicPartitionsRequest) -> Dispatch {
    let image = call.image();
    // The time of the answer must not tell a client without the right whether a topic exists.
    let is_missing =
        |name: &str| image.topic_by_name(name).is_none() && call.allows(Operation::Describe, Resource::Topic(name));
    if !request.topics.iter().any(|topic| is_missing(&topic.name)) {
        return call.ready(&answer(&call, &request));
    }
    call.later(async move |call| {
        // A change is answered once this node has the controller's metadata, also a change of nothing.
        let nothing = CreateTopicsRequest::default().into();
        let _ =
            call.node.administration.controller_client.submit_by(nothing, Instant::now() + CONTROLLER_TIMEOUT).await;
        answer(&call, &request)
    })
}

fn answer(call: &Call, request: &DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let image = call.image();
    let mut names: Vec<String> = if !request.topics.is_empty() {
        request.topics.iter().map(|topic| topic.name.to_string()).collect()
    } else {
        image.topics().map(|topic| topic.name.to_string()).collect()
    };
    names.sort_unstable();
    names.dedup();
    let (first_name, first_index) = match &request.cursor {
        Some(cursor) if cursor.partition_index < 0 => return refused(request),
        Some(cursor) => (cursor.topic_name.to_string(), cursor.partition_index as usize),
        None => (String::new(), 0),
    };
    names.retain(|name| *name >= first_name);
    let denied = names.extract_if(.., |name| {
        if request.topics.is_empty() {
            !call.may(Operation::Describe, Resource::Topic(name))
        } else {
            call.authorise(Operation::Describe, Resource::Topic(name)).is_err()
        }
    });
    // A client that asks for all topics does not learn of those that it may not describe.
    let denied: Vec<_> = denied.filter(|_| !request.topics.is_empty()).collect();
    // The most partitions on one page, whatever the client asks for.
    let most = call.node.settings().get::<usize>(key!("max.request.partition.size.limit"));
    let limit = (request.response_partition_limit.max(1) as usize).min(most);
    let mut page = Page { call, image: &image, left: limit, response: DescribeTopicPartitionsResponse::default() };
    for name in names {
        let from = if name == first_name { first_index } else { 0 };
        if !page.add(&name, from) {
            break;
        }
    }
    page.response.topics.extend(denied.iter().map(|name| failed(name, ErrorCode::TopicAuthorizationFailed)));
    page.response
}

/// Answers an invalid cursor with an error for every requested topic, because the response has no error code of its
/// own.
fn refused(request: &DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let topics = request.topics.iter().map(|topic| failed(&topic.name, ErrorCode::InvalidRequest));
    DescribeTopicPartitionsResponse::default().with_topics(topics.collect())
}

fn failed(topic: &str, code: ErrorCode) -> DescribeTopicPartitionsResponseTopic {
    DescribeTopicPartitionsResponseTopic::default().with_name(Some(topic_name(topic))).with_error_code(code.code())
}

struct Page<'a> {
    call: &'a Call,
    image: &'a MetadataImage,
    /// Number of partitions that still fit on the page.
    left: usize,
    response: DescribeTopicPartitionsResponse,
}

impl Page<'_> {
    /// Adds a topic, starting at partition `from`. Returns whether there may be room for more.
    fn add(&mut self, name: &str, from: usize) -> bool {
        let wire_name = topic_name(name);
        let operations = self.call.authorised_operations(Resource::Topic(name));
        let Some(topic) = self.image.topic_by_name(name) else {
            let code = if is_valid_topic_name(name) {
                ErrorCode::UnknownTopicOrPartition
            } else {
                ErrorCode::InvalidTopicException
            };
            self.response.topics.push(failed(name, code).with_topic_authorized_operations(operations));
            return true;
        };
        if self.left == 0 {
            self.response.next_cursor = Some(cursor(wire_name, from));
            return false;
        }
        let partitions = self.partitions(topic, from);
        let end = from + partitions.len();
        self.left -= partitions.len();
        let described = DescribeTopicPartitionsResponseTopic::default()
            .with_name(Some(wire_name.clone()))
            .with_topic_id(topic.id)
            .with_is_internal(is_internal(name))
            .with_partitions(partitions)
            .with_topic_authorized_operations(operations);
        self.response.topics.push(described);
        if end < topic.partition_count() {
            self.response.next_cursor = Some(cursor(wire_name, end));
            return false;
        }
        true
    }

    fn partitions(&self, topic: &Topic, from: usize) -> Vec<DescribeTopicPartitionsResponsePartition> {
        let partitions = topic.partitions().skip(from).take(self.left).map(|(index, registration)| {
            let view = PartitionView::new(self.call, self.image, topic.id, (index, registration));
            DescribeTopicPartitionsResponsePartition::default()
                .with_error_code(view.error.code())
                .with_partition_index(index.get())
                .with_leader_id(view.leader)
                .with_leader_epoch(registration.leader_epoch.get())
                .with_replica_nodes(broker_ids(&registration.replicas))
                .with_isr_nodes(broker_ids(&registration.isr))
                .with_eligible_leader_replicas(Some(broker_ids(registration.eligible_leader_replicas())))
                .with_last_known_elr(Some(broker_ids(registration.last_known_elr())))
                .with_offline_replicas(view.offline)
        });
        partitions.collect()
    }
}

fn cursor(topic: TopicName, index: usize) -> Cursor {
    Cursor::default().with_topic_name(topic).with_partition_index(index as i32)
}
