//! The cluster around a shard: topics that a test creates, grows and deletes, and the settings of its groups.

use std::sync::{Arc, Mutex};

use uuid::Uuid;
use weir_controller::image::{ConfigResource, DELETION_HOLD, DeletionHold, MetadataDelta, MetadataImage, StepBack};
use weir_controller::record::{
    ConfigRecord, ConfigResourceType, MetadataRecord, PartitionRecord, RemoveTopicRecord, TopicRecord,
};
use weir_coordinator::group::{ClusterView, GroupTiming, GroupType, StreamsSettings};
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};

#[derive(Debug, Default)]
pub(crate) struct Cluster(Mutex<(Arc<MetadataImage>, GroupTiming, StreamsSettings)>);

impl ClusterView for Cluster {
    fn image(&self) -> Arc<MetadataImage> {
        self.0.lock().expect("unpoisoned").0.clone()
    }

    fn timing(&self, _: &MetadataImage, _: GroupType, _: &str) -> GroupTiming {
        self.0.lock().expect("unpoisoned").1
    }

    fn streams_settings(&self, _: &MetadataImage, _: &str) -> StreamsSettings {
        self.0.lock().expect("unpoisoned").2.clone()
    }

    fn retention_ms(&self, image: &MetadataImage, topic: &str) -> Option<i64> {
        let set = image.topic_configs(topic).and_then(|set| set.get("retention.ms")?.parse().ok());
        Some(set.unwrap_or(0)).filter(|ms| *ms >= 0)
    }
}

impl Cluster {
    /// Applies records as one entry of the metadata log.
    fn change(&self, records: impl IntoIterator<Item = MetadataRecord>) {
        let offset = self.next_offset();
        let mut locked = self.0.lock().expect("unpoisoned");
        let image = Arc::make_mut(&mut locked.0);
        for record in records {
            MetadataDelta::default().apply(image, &record).expect("a record that fits");
        }
        image.set_applied(Offset(offset), LeaderEpoch(1));
    }

    fn next_offset(&self) -> i64 {
        self.image().applied().map_or(1, |applied| applied.offset.get() + 1)
    }

    pub(crate) fn id(&self, topic: &str) -> Uuid {
        self.image().topic_id(topic).expect("the topic exists")
    }

    /// Creates the topic if it is missing, and gives it this many partitions.
    pub(crate) fn grow(&self, topic: &str, partitions: i32) {
        if self.image().topic_id(topic).is_none() {
            let topic_id = Uuid::from_u128(1_000 + self.next_offset() as u128);
            self.change([TopicRecord { name: topic.into(), topic_id }.into()]);
        }
        let (topic_id, count) =
            (self.id(topic), self.image().topic_by_name(topic).map_or(0, |it| it.partition_count()));
        self.change((count as i32..partitions).map(|index| {
            MetadataRecord::from(PartitionRecord::new(topic_id, PartitionIndex(index), vec![BrokerId(1)]))
        }));
    }

    pub(crate) fn hold_deletions(&self, until_ms: i64) {
        let ConfigResource { resource_type, name: resource_name } = ConfigResource::default_broker();
        let value = Some(DeletionHold { cause: StepBack::Restore, since_ms: 0, until_ms }.to_string().into());
        self.change([ConfigRecord { resource_type, resource_name, name: DELETION_HOLD.into(), value }.into()]);
    }

    pub(crate) fn set_retention(&self, topic: &str, ms: i64) {
        let (resource_type, value) = (ConfigResourceType::Topic, Some(ms.to_string().into()));
        self.change([
            ConfigRecord { resource_type, resource_name: topic.into(), name: "retention.ms".into(), value }.into()
        ]);
    }

    pub(crate) fn delete(&self, topic: &str) {
        self.change([RemoveTopicRecord { topic_id: self.id(topic) }.into()]);
    }

    pub(crate) fn set_streams(&self, settings: StreamsSettings) {
        self.0.lock().expect("unpoisoned").2 = settings;
        self.change([]);
    }

    pub(crate) fn set_timing(&self, timing: GroupTiming) {
        self.0.lock().expect("unpoisoned").1 = timing;
        self.change([]);
    }
}
