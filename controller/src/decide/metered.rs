//! A change of topics by a client that has a `controller_mutation_rate` (KIP-599), or by any client in serverless mode.
//!
//! Each partition that is created or deleted is one mutation, also with `validate_only`, as in Kafka. A topic that is
//! refused for another reason costs nothing. The topic that uses up the allowance still passes as a whole.
//! Internal topics count against no limit of serverless mode.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;

use super::{ApiError, Context, ControllerRequest, ControllerResponse, Decision};
use crate::image::MetadataImage;
use crate::record::MetadataRecord;

const MAX_PARTITIONS_KEY: &str = "serverless.limit.partitions";
const MAX_MUTATIONS_KEY: &str = "serverless.limit.partition.mutations";

/// The limits of serverless mode, as the broker that was asked knows them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterLimits {
    /// The most partitions in the cluster.
    pub max_partitions: Option<u64>,
    /// The most mutations of all users in five minutes.
    pub max_mutations: Option<u64>,
    /// Those of them that the user has left, below zero in debt. The active controller sets it.
    #[serde(skip)]
    pub allowance: Option<f64>,
}

/// CreateTopics, RestoreTopic, CreatePartitions or DeleteTopics, with the client whose quota pays for it.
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
    /// The limits, in serverless mode.
    #[serde(default)]
    pub limits: Option<ClusterLimits>,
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
    /// The key of the limit of serverless mode that refused a topic, if one did.
    #[serde(default)]
    pub refused_by: Option<Arc<str>>,
}

/// The mutations of one request, as far as it is decided.
struct Tally<'a> {
    allowance: Option<f64>,
    limits: ClusterLimits,
    internal_topics: &'a BTreeMap<Arc<str>, i16>,
    mutations: usize,
    /// Partitions of the cluster, with those that have passed; 0 if they have no limit.
    partitions: u64,
    /// Names of the topics that were refused.
    refused: BTreeSet<Arc<str>>,
    is_exceeded: bool,
    refused_by: Option<&'static str>,
}

impl Tally<'_> {
    /// Counts the partitions that a topic gains, or refuses it. It has passed all other checks.
    fn add<T>(&mut self, topic: Arc<str>, added: usize, outcome: &mut Result<T, ApiError>) {
        let counted = if self.internal_topics.contains_key(&topic) { 0 } else { added as u64 };
        let partitions = self.partitions;
        if let Some(max) = self.limits.max_partitions.filter(|max| counted > 0 && partitions + counted > *max) {
            let message = format!(
                "The cluster has {partitions} partitions, and {added} more would exceed {MAX_PARTITIONS_KEY}={max}. \
                 Delete topics, or raise that limit."
            );
            *outcome = Err(ApiError::new(ErrorCode::PolicyViolation, message));
            self.refused_by = Some(MAX_PARTITIONS_KEY);
            self.refused.insert(topic);
            return;
        }
        self.count(topic, added, outcome);
        self.partitions += if outcome.is_ok() { counted } else { 0 };
    }

    /// Counts the mutations of a topic that passed all other checks, or refuses it.
    fn count<T>(&mut self, topic: Arc<str>, mutations: usize, outcome: &mut Result<T, ApiError>) {
        let is_used_up = |allowance: Option<f64>| allowance.is_some_and(|allowance| allowance < self.mutations as f64);
        let code = ErrorCode::ThrottlingQuotaExceeded;
        if is_used_up(self.allowance) {
            *outcome = Err(code.into());
        } else if is_used_up(self.limits.allowance) && !self.internal_topics.contains_key(&topic) {
            let message =
                format!("Partitions are created or deleted faster than {MAX_MUTATIONS_KEY} allows. Try later.");
            *outcome = Err(ApiError::new(code, message));
            self.refused_by = Some(MAX_MUTATIONS_KEY);
        } else {
            self.mutations += mutations;
            return;
        }
        self.is_exceeded = true;
        self.refused.insert(topic);
    }
}

pub(super) fn decide(
    image: &MetadataImage,
    metered: &MeteredRequest,
    context: &mut Context<'_>,
) -> Decision<MeteredResponse> {
    let Decision { mut records, mut response } = super::decide(image, &metered.request, context);
    let (limits, internal_topics) = (metered.limits.unwrap_or_default(), &context.defaults.internal_replication);
    let limited = || image.topics().filter(|topic| !internal_topics.contains_key(&topic.name));
    let mut tally = Tally {
        allowance: metered.allowance.filter(|_| metered.is_strict),
        limits: ClusterLimits { allowance: limits.allowance.filter(|_| metered.is_strict), ..limits },
        internal_topics,
        mutations: 0,
        partitions: limits.max_partitions.map_or(0, |_| limited().map(|topic| topic.partition_count() as u64).sum()),
        refused: BTreeSet::new(),
        is_exceeded: false,
        refused_by: None,
    };
    let partitions = |name: &str| image.topic_by_name(name).map_or(0, |topic| topic.partition_count());
    match (&*metered.request, &mut response) {
        (_, ControllerResponse::CreateTopics(response)) => {
            for topic in &mut response.topics {
                let Ok(created) = &topic.outcome else { continue };
                tally.add(topic.name.clone(), created.num_partitions as usize, &mut topic.outcome);
            }
        }
        (_, ControllerResponse::RestoreTopic(topic)) => {
            if let Ok(created) = &topic.outcome {
                tally.add(topic.name.clone(), created.num_partitions as usize, &mut topic.outcome);
            }
        }
        (ControllerRequest::CreatePartitions(request), ControllerResponse::CreatePartitions(response)) => {
            // The answers are in the order of the request, and a topic that passed is in it once.
            let mut asked = request.topics.iter();
            for topic in response.topics.iter_mut().filter(|topic| topic.outcome.is_ok()) {
                let count = asked.find(|it| it.name == topic.name).map_or(0, |it| it.count as usize);
                tally.add(topic.name.clone(), count.saturating_sub(partitions(&topic.name)), &mut topic.outcome);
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
    // The records of a topic stand together, and the first of them tells the topic.
    let mut is_refused = false;
    records.retain(|record| {
        is_refused = topic_of(image, record).map_or(is_refused, |name| tally.refused.contains(name));
        !is_refused
    });
    let Tally { mutations, is_exceeded, refused_by, .. } = tally;
    let (response, refused_by) = (Box::new(response), refused_by.map(Arc::from));
    let response = MeteredResponse { response, mutations, is_exceeded, throttle_time_ms: 0, refused_by };
    Decision { records, response }
}

/// The name of the topic that a record creates, deletes or, if the topic exists, extends.
fn topic_of<'a>(image: &'a MetadataImage, record: &'a MetadataRecord) -> Option<&'a Arc<str>> {
    match record {
        MetadataRecord::Topic(record) => Some(&record.name),
        MetadataRecord::Partition(record) => image.topic(record.topic_id).map(|topic| &topic.name),
        MetadataRecord::RemoveTopic(record) => image.topic(record.topic_id).map(|topic| &topic.name),
        MetadataRecord::Undo(record) => image.topic(record.change.as_ref()?.topic_id()?).map(|topic| &topic.name),
        _ => None,
    }
}
