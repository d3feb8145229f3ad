//! More partitions for a topic that is at the limit of those it has, and that allows more.
//!
//! The mean of the partitions counts: more partitions do not help a single hot key. The number doubles, so that a topic
//! grows seldom. Each growth sends keys to other partitions, which is why a topic must allow it.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::census::Census;
use super::{PartitionTraffic, Reports};
use crate::decide::{MAX_PARTITIONS_PER_REQUEST, NewPartitions};
use crate::image::Topic;
use crate::record::ConfigResourceType;

/// The config of a topic with the number of partitions up to which it may grow.
pub const MAX_PARTITIONS: &str = "serverless.partitions.max";

/// Share of a partition's limit from which it is hot.
const HOT: f64 = 0.8;
/// Time for which a topic must be hot.
const HOT_MS: i64 = 10_000;
/// The most that one partition counts for in a sample, in shares of its limit. So neither a wrong report nor a single
/// partition makes a topic hot.
const MAX_SHARE: f64 = 1.5;

/// The heat of each topic that may grow.
#[derive(Debug, Default)]
pub(super) struct HotTopics(BTreeMap<Arc<str>, Heat>);

#[derive(Clone, Copy, Debug)]
struct Heat {
    /// The use of its partitions' limits: the mean of the last sample and the use before, because clients send in bursts.
    share: f64,
    /// The last time at which it was not hot.
    cool_ms: i64,
}

impl HotTopics {
    /// Takes a sample. Returns the topics that should grow now.
    pub(super) fn on_sample(&mut self, census: &Census<'_>, reports: &Reports) -> Vec<NewPartitions> {
        let before = std::mem::take(&mut self.0);
        let (mut growing, mut room) = (Vec::new(), None);
        for (name, configs) in census.image.configured(ConfigResourceType::Topic) {
            let Some(most) = configs.get(MAX_PARTITIONS).and_then(|it| it.trim().parse::<usize>().ok()) else {
                continue;
            };
            let topic = census.image.topic_by_name(name).filter(|topic| topic.partition_count() < most);
            let Some(topic) = topic else { continue };
            let mut heat = before.get(name).copied().unwrap_or(Heat { share: 0.0, cool_ms: census.now_ms });
            heat.share = f64::midpoint(heat.share, share(census, reports, topic));
            if heat.share <= HOT {
                heat.cool_ms = census.now_ms;
            }
            if census.now_ms - heat.cool_ms < HOT_MS {
                self.0.insert(name.clone(), heat);
                continue;
            }
            let present = topic.partition_count();
            let all = || census.image.topics().map(|topic| topic.partition_count()).sum();
            let room = room.get_or_insert_with(|| census.policy.max_partitions.saturating_sub(all()));
            let added = present.min(most - present).min(*room).min(MAX_PARTITIONS_PER_REQUEST);
            *room -= added;
            let count = i32::try_from(present + added).ok().filter(|_| added > 0);
            growing.extend(count.map(|count| NewPartitions { name: name.clone(), count, assignments: None }));
        }
        growing
    }
}

/// The mean use of the limits of a topic's partitions, by these reports.
fn share(census: &Census<'_>, reports: &Reports, topic: &Topic) -> f64 {
    let share = |it: &PartitionTraffic| {
        let written = it.in_bytes_per_s as f64 / census.policy.partition_in_bytes_per_s as f64;
        written.max(it.out_bytes_per_s as f64 / census.policy.partition_out_bytes_per_s as f64).min(MAX_SHARE)
    };
    let partitions = reports.values().flat_map(|load| &load.partitions).filter(|it| it.partition.topic == topic.name);
    partitions.map(share).sum::<f64>() / topic.partition_count() as f64
}
