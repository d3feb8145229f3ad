//! A change of topics by a client that has a `controller_mutation_rate` (KIP-599).
//!
//! Each partition that is created or deleted is one mutation, also with `validate_only`, as in Kafka. A topic that is
//! refused for another reason costs nothing. The topic that uses up the allowance still passes as a whole.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;

use super::{ApiError, Context, ControllerRequest, ControllerResponse, Decision};
use crate::image::MetadataImage;
use crate::record::MetadataRecord;

/// CreateTopics, CreatePartitions or DeleteTopics, with the client whose quota pays for it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MeteredRequest {
    /// The client's user.
    pub user: Arc<str>,
    /// Its client id.
    pub client_id: Arc<str>,
    /// Whether the client understands THROTTLING_QUOTA_EXCEEDED. If not, it is refused nothing and only has to wait.
    pub is_strict: bool,
    /// The change.
    pub request: Box<ControllerRequest>,
    /// Mutations that the quota has left, below zero in debt; `None` for no limit. The active controller sets it.
    #[serde(skip)]
    pub allowance: Option<f64>,
}

/// The answer to the change, and its cost.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MeteredResponse {
    /// The answer.
    pub response: Box<ControllerResponse>,
    /// Number of mutations that passed.
    pub mutations: usize,
    /// Whether the quota refused a topic.
    pub is_exceeded: bool,
    /// Time for which the client has to wait. The active controller sets it.
    pub throttle_time_ms: i32,
}

/// The mutations of one request, as far as it is decided.
struct Tally {
    allowance: Option<f64>,
    mutations: usize,
    /// Names of the topics that the quota refused.
    refused: BTreeSet<Arc<str>>,
}

impl Tally {
    /// Counts the mutations of a topic that passed all other checks, or refuses it.
    fn count<T>(&mut self, topic: Arc<str>, mutations: usize, outcome: &mut Result<T, ApiError>) {
        if self.allowance.is_some_and(|allowance| allowance < self.mutations as f64) {
            *outcome = Err(ErrorCode::ThrottlingQuotaExceeded.into());
            self.refused.insert(topic);
        } else {
            self.mutations += mutations;
        }
    }
}

pub(super) fn decide(
    image: &MetadataImage,
    metered: &MeteredRequest,
    context: &mut Context<'_>,
) -> Decision<MeteredResponse> {
    let Decision { mut records, mut response } = super::decide(image, &metered.request, context);
    let allowance = metered.allowance.filter(|_| metered.is_strict);
    let mut tally = Tally { allowance, mutations: 0, refused: BTreeSet::new() };
    let partitions = |name: &str| image.topic_by_name(name).map_or(0, |topic| topic.partition_count());
    match (&*metered.request, &mut response) {
        (_, ControllerResponse::CreateTopics(response)) => {
            for topic in &mut response.topics {
                let Ok(created) = &topic.outcome else { continue };
                tally.count(topic.name.clone(), created.num_partitions as usize, &mut topic.outcome);
            }
        }
        (ControllerRequest::CreatePartitions(request), ControllerResponse::CreatePartitions(response)) => {
            // The answers are in the order of the request, and a topic that passed is in it once.
            let mut asked = request.topics.iter();
            for topic in response.topics.iter_mut().filter(|topic| topic.outcome.is_ok()) {
                let count = asked.find(|it| it.name == topic.name).map_or(0, |it| it.count as usize);
                tally.count(topic.name.clone(), count.saturating_sub(partitions(&topic.name)), &mut topic.outcome);
            }
        }
        (_, ControllerResponse::DeleteTopics(response)) => {
            for topic in &mut response.topics {
                let Ok(deleted) = &topic.outcome else { continue };
                tally.count(deleted.name.clone(), partitions(&deleted.name), &mut topic.outcome);
            }
        }
        _ => {}
    }
    // The records are in the order of the topics, and every topic after a refused one is refused.
    let is_refused = |record| topic_of(image, record).is_some_and(|name| tally.refused.contains(name));
    let kept = records.iter().position(is_refused).unwrap_or(records.len());
    records.truncate(kept);
    let (mutations, is_exceeded) = (tally.mutations, !tally.refused.is_empty());
    let response = MeteredResponse { response: Box::new(response), mutations, is_exceeded, throttle_time_ms: 0 };
    Decision { records, response }
}

/// The name of the topic that a record creates, deletes or, if the topic exists, extends.
fn topic_of<'a>(image: &'a MetadataImage, record: &'a MetadataRecord) -> Option<&'a Arc<str>> {
    match record {
        MetadataRecord::Topic(record) => Some(&record.name),
        MetadataRecord::Partition(record) => image.topic(record.topic_id).map(|topic| &topic.name),
        MetadataRecord::RemoveTopic(record) => image.topic(record.topic_id).map(|topic| &topic.name),
        _ => None,
    }
}
