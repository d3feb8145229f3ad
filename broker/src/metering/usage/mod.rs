//! Counts a broker's usage in serverless mode, and cuts it into intervals for the topic `__weir_usage`.
//!
//! Each byte and each millisecond of a partition is in exactly one interval. Internal topics do not count.

mod leaderships;
mod traffic;

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_coordinator::is_internal;
use weir_private::usage::UsageRecord;
use weir_protocol::ids::BrokerId;

pub(crate) use leaderships::Stored;
use leaderships::{Held, Leaderships};
pub(crate) use traffic::Bytes;
use traffic::{Pair, Traffic};

/// The usage of one broker.
#[derive(Debug)]
pub struct Usage {
    id: BrokerId,
    traffic: Mutex<Traffic>,
    leaderships: Mutex<Leaderships>,
    /// The start of the open interval.
    start_ms: Mutex<i64>,
}

impl Usage {
    pub(crate) fn new(id: BrokerId, now_ms: i64) -> Self {
        Self { id, traffic: Mutex::default(), leaderships: Mutex::default(), start_ms: Mutex::new(now_ms) }
    }

    /// The counters of a principal's traffic with a topic.
    pub(crate) fn counters(&self, principal: &Arc<str>, topic: &Arc<str>) -> Arc<Bytes> {
        self.traffic.lock().counters(principal, topic)
    }

    /// Follows the leaderships in the metadata.
    pub(crate) fn on_delta(&self, delta: &MetadataDelta, image: &MetadataImage, now_ms: i64) {
        for (id, changed) in delta.topics.iter().filter(|(_, topic)| !is_internal(&topic.name)) {
            let partitions = image.topic(*id).into_iter().flat_map(|topic| topic.partitions());
            let led = partitions.filter(|(_, partition)| partition.leader == self.id).count();
            self.leaderships.lock().set((*id, &changed.name), led as u64, now_ms);
        }
    }

    /// The bytes in and out of each principal and topic.
    pub fn traffic(&self) -> Vec<(Pair, [u64; 2])> {
        self.traffic.lock().totals()
    }

    /// The time for which this broker has led each topic's partitions, in milliseconds.
    pub fn partition_times(&self, now_ms: i64) -> BTreeMap<Arc<str>, u64> {
        self.leaderships.lock().totals(now_ms)
    }

    /// The start of the interval that no record covers yet.
    pub fn open_since_ms(&self) -> i64 {
        *self.start_ms.lock()
    }

    /// Ends the open interval, and returns its records.
    pub fn end_interval(&self, stored: &BTreeMap<Arc<str>, Stored>, now_ms: i64) -> Vec<UsageRecord> {
        let start_ms = std::mem::replace(&mut *self.start_ms.lock(), now_ms).min(now_ms);
        let interval = UsageRecord { broker: self.id.get(), start_ms, end_ms: now_ms, ..UsageRecord::default() };
        let of_traffic = |((principal, topic), [bytes_in, bytes_out]): (Pair, [u64; 2])| {
            let (principal, topic) = (Some(principal.to_string()), topic.to_string());
            UsageRecord { principal, topic, bytes_in, bytes_out, ..interval.clone() }
        };
        let of_partitions = |Held { topic, partition_ms, stored_bytes, stored_byte_seconds }| UsageRecord {
            topic: topic.to_string(),
            partition_ms,
            stored_bytes,
            stored_byte_seconds,
            ..interval.clone()
        };
        let (traffic, held) = (self.traffic.lock().take(), self.leaderships.lock().take(stored, now_ms));
        traffic.into_iter().map(of_traffic).chain(held.into_iter().map(of_partitions)).collect()
    }
}
