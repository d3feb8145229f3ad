//! The cluster as the consumer and the streams group see it: the one topic that members read, and short intervals.

use std::sync::{Arc, LazyLock};

use weir_controller::image::{MetadataDelta, MetadataImage};
use weir_controller::record::{MetadataRecord, PartitionRecord, TopicRecord};
use weir_coordinator::group::{ClusterView, GroupTiming, GroupType, StreamsSettings};
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex};

use super::{TOPIC, TOPIC_ID, TOPIC_PARTITIONS};

static IMAGE: LazyLock<Arc<MetadataImage>> = LazyLock::new(|| {
    let partition = |index| PartitionRecord::new(TOPIC_ID, PartitionIndex(index), vec![BrokerId(1)]);
    let topic = MetadataRecord::from(TopicRecord { name: TOPIC.into(), topic_id: TOPIC_ID });
    let mut image = MetadataImage::default();
    for record in [topic].into_iter().chain((0..TOPIC_PARTITIONS).map(|index| partition(index).into())) {
        MetadataDelta::default().apply(&mut image, &record).expect("a topic and its partitions");
    }
    image.set_applied(Offset(1), LeaderEpoch(1));
    Arc::new(image)
});

#[derive(Debug)]
pub(super) struct OneTopic;

impl ClusterView for OneTopic {
    fn image(&self) -> Arc<MetadataImage> {
        IMAGE.clone()
    }

    fn timing(&self, _: &MetadataImage, _: GroupType, _: &str) -> GroupTiming {
        GroupTiming { heartbeat_interval_ms: 300, session_timeout_ms: 1_500, assignment_interval_ms: 200 }
    }

    fn streams_settings(&self, _: &MetadataImage, _: &str) -> StreamsSettings {
        StreamsSettings { initial_delay_ms: 200, standby_replicas: 1, rack_tags: Vec::new() }
    }

    fn retention_ms(&self, _: &MetadataImage, _: &str) -> Option<i64> {
        Some(0)
    }
}
