//! Takes a reading at each multiple of the interval.
//!
//! It has no thread of its own, and waits for no disk. Only the lag of groups needs one: that of the survey.

use std::sync::Arc;
use std::time::{Duration, Instant};

use ahash::AHashMap;
use futures_util::future::BoxFuture;
use parking_lot::RwLock;
use weir_client::host::DeliveryFigures;
use weir_controller::image::MetadataImage;
use weir_coordinator::CONSUMER_OFFSETS;
use weir_coordinator::group::GroupId;
use weir_private::groups::BOOKMARK_SUFFIX;
use weir_private::history::Lag;
use weir_protocol::clock::now_ms;
use weir_protocol::ids::TopicPartition;
use weir_storage::manager::LogManager;

use super::ledger::{Counters, Ledger, Reading};
use super::pace::PacedLags;
use super::partitions::Figures;
use crate::cluster::administration::Administration;
use crate::cluster::survey::{GroupLag, Surveys};
use crate::net::NetworkMetrics;
use crate::partition::{PartitionTable, Traffic};

/// The parts of a broker that are read, and the ledger that gets the readings.
pub struct Sampler<'a> {
    pub node: &'a Administration,
    pub partitions: &'a PartitionTable,
    pub logs: &'a LogManager,
    pub network: &'a NetworkMetrics,
    pub surveys: &'a Surveys,
    pub deliveries: &'a (dyn Fn() -> Vec<DeliveryFigures> + Sync),
    pub ledger: &'a RwLock<Ledger>,
}

impl<'a> Sampler<'a> {
    /// Runs until it is dropped. The ledger must not be off.
    pub fn run(self) -> BoxFuture<'a, ()> {
        Box::pin(self.sample())
    }

    async fn sample(self) {
        let (began, interval_ms) = (Instant::now(), self.ledger.read().interval_ms());
        let mut lags = PacedLags::default();
        let mut partition_lags = Arc::default();
        loop {
            tokio::time::sleep(Duration::from_millis((interval_ms - now_ms() % interval_ms).unsigned_abs())).await;
            let image = self.node.image();
            let has_groups = image.topic_by_name(CONSUMER_OFFSETS.name).is_some();
            let reading = Reading {
                // The nearest multiple: by the wall clock, a timer may fire a little early.
                time_ms: (now_ms() + interval_ms / 2) / interval_ms * interval_ms,
                uptime: began.elapsed(),
                topics: self.partitions.traffic().into_iter().map(|(name, it)| (name, counters(&it))).collect(),
                partition_bytes: self.partition_bytes(&image),
                deliveries: (self.deliveries)(),
                stored_bytes: self.logs.usage().iter().map(|dir| dir.size_bytes).sum(),
                connections: self.network.total(|thread| &thread.connections),
                brokers: image.brokers().filter(|broker| !broker.fenced).count(),
                ..Reading::default()
            };
            if has_groups && lags.is_used_up() {
                (lags, partition_lags) = self.survey(&image).await;
            }
            let reading = Reading { groups: lags.read(), partition_lags: Arc::clone(&partition_lags), ..reading };
            self.ledger.write().add(reading, |topic| image.topic_by_name(topic).is_some());
        }
    }

    fn partition_bytes(&self, image: &MetadataImage) -> Vec<(TopicPartition, u64)> {
        let names = self.ledger.read().largest_topics();
        let led = names.iter().filter_map(|name| image.topic_by_name(name)).flat_map(|topic| {
            let led = topic.partitions().filter(|(_, it)| it.leader == self.node.id);
            led.filter_map(|(index, _)| self.partitions.get(topic.id, index))
        });
        led.map(|it| (it.topic_partition(), it.traffic().produced.bytes())).collect()
    }

    /// The lag of all groups, and that of the largest by partition.
    async fn survey(&self, image: &MetadataImage) -> (PacedLags, Arc<AHashMap<GroupId, Figures>>) {
        let largest = self.ledger.read().largest_groups();
        let mut by_partition = AHashMap::<_, Figures>::new();
        let (mut groups, mut offsets) = (AHashMap::<_, Lag>::new(), 0);
        // The bookmark of a redrive reads nothing, so no record waits for it.
        let is_bookmark = |lag: &GroupLag| lag.backlog.is_some() && lag.group.ends_with(BOOKMARK_SUFFIX);
        let mut counted = Vec::new();
        for lag in self.surveys.lags(largest).await.into_iter().filter(|lag| !is_bookmark(lag)) {
            offsets += image.topic_by_name(&lag.topic).map_or(0, |topic| topic.partition_count());
            let seconds = lag.age_ms.unwrap_or(0) as f64 / 1000.0;
            for partition in &lag.partitions {
                let figure = partition
                    .records
                    .map(|it| (TopicPartition::new(lag.topic.clone(), partition.partition), it as f32));
                by_partition.entry(lag.group.clone()).or_default().extend(figure);
            }
            counted.push((lag.group.clone(), lag.topic));
            *groups.entry(lag.group).or_default() += Lag { records: lag.records as f64, seconds };
        }
        self.ledger.write().note_topics(counted, |topic| image.topic_by_name(topic).is_some());
        (PacedLags::new(groups, offsets), Arc::new(by_partition))
    }
}

fn counters(Traffic { produced, consumed }: &Traffic) -> Counters {
    [produced.bytes(), consumed.bytes(), produced.records(), consumed.records()]
}
