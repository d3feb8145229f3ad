//! More partitions for a topic that is at the limit of those it has, and that allows more.
//!
//! The mean of the partitions counts: more partitions do not help a single hot key. The number doubles, so that a topic
//! grows seldom. Each growth sends keys to other partitions, which is why a topic must allow it.
//!
//! A partition whose clients wait is at its limit. A client that waits for one partition sends nothing to the others, so
//! they are throttled in turns: each counts until it is used without a wait, or until no partition of the topic is throttled.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use weir_protocol::ids::PartitionIndex;

use super::Reports;
use super::census::Census;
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
/// Time without a throttled partition that ends the turns.
const TURN_GAP_MS: i64 = 3_000;

/// The heat of each topic that may grow.
#[derive(Debug, Default)]
pub(super) struct HotTopics(BTreeMap<Arc<str>, Heat>);

#[derive(Debug, Default)]
struct Heat {
    /// The use of its partitions' limits: the mean of the last sample and the use before, because clients send in bursts.
    share: f64,
    /// The last time at which it was not hot.
    cool_ms: i64,
    /// The partitions whose last use was throttled, and the last time at which one was.
    throttled: BTreeSet<PartitionIndex>,
    throttled_ms: i64,
}

impl HotTopics {
    /// Takes a sample. Returns the topics that should grow now.
    pub(super) fn on_sample(&mut self, census: &Census<'_>, reports: &Reports) -> Vec<NewPartitions> {
        let mut before = std::mem::take(&mut self.0);
        let (mut growing, mut room) = (Vec::new(), None);
        for (name, configs) in census.image.configured(ConfigResourceType::Topic) {
            let Some(most) = configs.get(MAX_PARTITIONS).and_then(|it| it.trim().parse::<usize>().ok()) else {
                continue;
            };
            let topic = census.image.topic_by_name(name).filter(|topic| topic.partition_count() < most);
            let Some(topic) = topic else { continue };
            let mut heat = before.remove(name).unwrap_or(Heat { cool_ms: census.now_ms, ..Heat::default() });
            heat.on_sample(census, reports, topic);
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

impl Heat {
    fn on_sample(&mut self, census: &Census<'_>, reports: &Reports, topic: &Topic) {
        let (now_ms, policy) = (census.now_ms, census.policy);
        if now_ms - self.throttled_ms > TURN_GAP_MS {
            self.throttled.clear();
        }
        let mut sum = 0.0;
        for it in reports.values().flat_map(|load| &load.partitions).filter(|it| it.partition.topic == topic.name) {
            let written = it.in_bytes_per_s as f64 / policy.partition_in_bytes_per_s.max(1) as f64;
            let used = written.max(it.out_bytes_per_s as f64 / policy.partition_out_bytes_per_s.max(1) as f64);
            let index = it.partition.partition;
            if it.is_throttled {
                self.throttled.insert(index);
                self.throttled_ms = now_ms;
            } else if used > 0.0 {
                self.throttled.remove(&index);
            }
            sum += used.clamp(self.throttled.contains(&index).into(), MAX_SHARE);
        }
        self.share = f64::midpoint(self.share, sum / topic.partition_count() as f64);
        if self.share <= HOT {
            self.cool_ms = now_ms;
        }
    }
}
