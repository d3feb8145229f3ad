//! The time for which a broker leads the partitions of each topic. A pure core.
//!
//! A partition has one leader at a time, so the times of all brokers add up to those of the partitions, however
//! leaderships move and however many replicas there are.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::ids::TopicId;

/// The logs of a topic that a broker leads at some moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stored {
    pub(crate) partitions: u64,
    pub bytes: u64,
}

/// A topic's figures for one interval.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Held {
    pub(super) topic: Arc<str>,
    pub(super) partition_ms: u64,
    pub(super) stored_bytes: u64,
    pub(super) stored_byte_seconds: u64,
}

#[derive(Debug, Default)]
struct Led {
    name: Arc<str>,
    partitions: u64,
    /// The time up to which `total_ms` counts.
    counted_at_ms: i64,
    total_ms: u64,
    /// The part of `total_ms` that earlier intervals have taken.
    taken_ms: u64,
    /// The mean size of its logs, when the broker last led some at the end of an interval.
    partition_bytes: u64,
}

impl Led {
    fn total_ms_at(&self, now_ms: i64) -> u64 {
        self.total_ms + self.partitions * (now_ms - self.counted_at_ms).max(0) as u64
    }

    fn count_until(&mut self, now_ms: i64) {
        (self.total_ms, self.counted_at_ms) = (self.total_ms_at(now_ms), now_ms);
    }
}

/// The topics of which the broker leads a partition, or has led one in this interval.
#[derive(Debug, Default)]
pub(super) struct Leaderships {
    topics: BTreeMap<TopicId, Led>,
}

impl Leaderships {
    /// Notes that the broker leads this many partitions of a topic from now on.
    pub(super) fn set(&mut self, (id, name): (TopicId, &Arc<str>), partitions: u64, now_ms: i64) {
        if partitions > 0 || self.topics.contains_key(&id) {
            let led = self.topics.entry(id).or_insert_with(|| Led { name: name.clone(), ..Led::default() });
            led.count_until(now_ms);
            led.partitions = partitions;
        }
    }

    /// Ends an interval, at which the broker leads the logs in `stored`.
    pub(super) fn take(&mut self, stored: &BTreeMap<Arc<str>, Stored>, now_ms: i64) -> Vec<Held> {
        let mut held = Vec::new();
        self.topics.retain(|_, led| {
            led.count_until(now_ms);
            let partition_ms = led.total_ms - std::mem::replace(&mut led.taken_ms, led.total_ms);
            let stored = stored.get(&led.name).filter(|_| led.partitions > 0).copied().unwrap_or_default();
            led.partition_bytes = stored.bytes.checked_div(stored.partitions).unwrap_or(led.partition_bytes);
            let stored_byte_seconds = (led.partition_bytes as f64 * partition_ms as f64 / 1e3) as u64;
            if partition_ms > 0 {
                held.push(Held {
                    topic: led.name.clone(),
                    partition_ms,
                    stored_bytes: stored.bytes,
                    stored_byte_seconds,
                });
            }
            led.partitions > 0
        });
        held
    }

    /// The time of each topic's partitions in milliseconds, since the broker began to lead some.
    pub(super) fn totals(&self, now_ms: i64) -> BTreeMap<Arc<str>, u64> {
        let mut totals = BTreeMap::new();
        self.topics.values().for_each(|led| *totals.entry(led.name.clone()).or_default() += led.total_ms_at(now_ms));
        totals
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_that_moves_is_counted_once() {
        let (name, id) = (Arc::<str>::from("orders"), TopicId::from_u128(1));
        let stored = |partitions| BTreeMap::from([(name.clone(), Stored { partitions, bytes: partitions * 100 })]);
        let figures = |held: Vec<Held>| -> Vec<_> {
            held.iter().map(|it| (it.partition_ms, it.stored_bytes, it.stored_byte_seconds)).collect()
        };
        let (mut first, mut second) = (Leaderships::default(), Leaderships::default());
        first.set((id, &name), 2, 0);
        second.set((id, &name), 0, 0);
        assert_eq!(figures(first.take(&stored(2), 60_000)), [(120_000, 200, 12_000)]);
        first.set((id, &name), 0, 70_000);
        second.set((id, &name), 2, 70_000);
        assert_eq!(figures(first.take(&BTreeMap::new(), 120_000)), [(20_000, 0, 2_000)]);
        assert_eq!(figures(second.take(&stored(2), 120_000)), [(100_000, 200, 10_000)]);
        assert_eq!(figures(first.take(&BTreeMap::new(), 180_000)), []);
        assert_eq!(figures(second.take(&stored(2), 100_000)), [], "a clock that goes back adds nothing");
    }
}
