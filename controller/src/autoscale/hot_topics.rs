//! More partitions for a topic that is at the limit of those it has, and that allows more.
//!
//! The mean of the partitions counts: more partitions do not help a single hot key. The number doubles, so that a topic
//! grows seldom. Each growth sends keys to other partitions, which is why a topic must allow it.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::ids::TopicPartition;

use super::census::Census;
use super::traffic::{Rates, Traffic};
use crate::decide::{MAX_PARTITIONS_PER_REQUEST, NewPartitions};
use crate::image::Topic;
use crate::record::ConfigResourceType;

/// The config of a topic with the number of partitions up to which it may grow.
pub const MAX_PARTITIONS: &str = "serverless.partitions.max";

/// Share of a partition's limit from which it is hot.
const HOT: f64 = 0.8;
/// Time for which a topic must be hot.
const HOT_MS: i64 = 10_000;

/// Since when each topic that may grow has been hot.
#[derive(Debug, Default)]
pub(super) struct HotTopics(BTreeMap<Arc<str>, i64>);

impl HotTopics {
    /// Takes a sample. Returns the topics that should grow now.
    pub(super) fn on_sample(&mut self, census: &Census<'_>, traffic: &Traffic) -> Vec<NewPartitions> {
        let before = std::mem::take(&mut self.0);
        let mut growing = Vec::new();
        for (name, configs) in census.image.configured(ConfigResourceType::Topic) {
            let Some(most) = configs.get(MAX_PARTITIONS).and_then(|it| it.trim().parse::<usize>().ok()) else {
                continue;
            };
            let topic = census.image.topic_by_name(name).filter(|topic| topic.partition_count() < most);
            let Some(topic) = topic.filter(|topic| is_hot(census, traffic, topic)) else { continue };
            let since_ms = before.get(name).copied().unwrap_or(census.now_ms);
            if census.now_ms - since_ms < HOT_MS {
                self.0.insert(name.clone(), since_ms);
                continue;
            }
            let present = topic.partition_count();
            let count = i32::try_from(most.min(present + present.min(MAX_PARTITIONS_PER_REQUEST))).unwrap_or(i32::MAX);
            growing.push(NewPartitions { name: name.clone(), count, assignments: None });
        }
        growing
    }
}

fn is_hot(census: &Census<'_>, traffic: &Traffic, topic: &Topic) -> bool {
    let is_near = |rate: fn(Rates) -> u64, limit: u64| {
        let rates = topic.partitions().map(|(index, _)| traffic.of(&TopicPartition::new(topic.name.clone(), index)));
        rates.map(|rates| rate(rates) as f64).sum::<f64>() > HOT * limit as f64 * topic.partition_count() as f64
    };
    is_near(|rates| rates.in_bytes_per_s, census.policy.partition_in_bytes_per_s)
        || is_near(|rates| rates.out_bytes_per_s, census.policy.partition_out_bytes_per_s)
}
