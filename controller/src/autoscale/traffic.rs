//! The load of each partition, from the reports of the leaders.

use std::collections::BTreeMap;

use weir_protocol::ids::TopicPartition;

use super::{PartitionTraffic, Reports};
use crate::image::MetadataImage;

/// The largest size that is believed, so that sums of sizes fit their type.
pub(crate) const MAX_SIZE_BYTES: u64 = 1 << 44;

/// The load of one partition.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Rates {
    pub(super) in_bytes_per_s: u64,
    pub(super) out_bytes_per_s: u64,
    pub(super) size_bytes: u64,
}

/// The partitions that have been reported and still exist.
#[derive(Debug, Default)]
pub(super) struct Traffic(BTreeMap<TopicPartition, Rates>);

impl Traffic {
    /// Takes a sample. A rate is the mean of this sample and the rate before, because clients send in bursts. A size
    /// stays until a leader reports another.
    pub(super) fn on_sample(&mut self, image: &MetadataImage, reports: &Reports) {
        for rates in self.0.values_mut() {
            rates.in_bytes_per_s /= 2;
            rates.out_bytes_per_s /= 2;
        }
        for reported in reports.values().flat_map(|load| &load.partitions) {
            let PartitionTraffic { partition, in_bytes_per_s, out_bytes_per_s, size_bytes, .. } = reported;
            let rates = self.0.entry(partition.clone()).or_default();
            rates.in_bytes_per_s = rates.in_bytes_per_s.saturating_add(in_bytes_per_s / 2);
            rates.out_bytes_per_s = rates.out_bytes_per_s.saturating_add(out_bytes_per_s / 2);
            rates.size_bytes = MAX_SIZE_BYTES.min(*size_bytes);
        }
        self.0.retain(|name, _| image.partition_by_name(&name.topic, name.partition).is_some());
    }

    pub(super) fn of(&self, partition: &TopicPartition) -> Rates {
        self.0.get(partition).copied().unwrap_or_default()
    }

    /// The number of replicas of the partitions that clients use.
    pub(super) fn busy_replicas(&self, image: &MetadataImage) -> usize {
        let busy = self.0.iter().filter(|(_, rates)| rates.in_bytes_per_s > 0 || rates.out_bytes_per_s > 0);
        let busy = busy.filter_map(|(name, _)| image.partition_by_name(&name.topic, name.partition));
        busy.map(|partition| partition.target_replication_factor()).sum()
    }
}
