//! The cluster as groups with epochs need it: topics with their partitions, and the settings of groups.

use std::fmt;
use std::sync::Arc;

use weir_controller::image::MetadataImage;

use super::config::{GroupTiming, StreamsSettings};
use super::group_type::GroupType;

/// Gives a shard the cluster's metadata. An operation takes one image and decides by that alone.
pub trait ClusterView: fmt::Debug + Send + Sync + 'static {
    /// The current metadata. Never blocks.
    fn image(&self) -> Arc<MetadataImage>;

    /// The intervals of a group, by its own settings in `image` or else by the broker's.
    fn timing(&self, image: &MetadataImage, group_type: GroupType, group_id: &str) -> GroupTiming;

    /// The further settings of a streams group, likewise.
    fn streams_settings(&self, image: &MetadataImage, group_id: &str) -> StreamsSettings;

    /// The age at which a topic's records are deleted; `None` if they are kept at any age.
    fn retention_ms(&self, image: &MetadataImage, topic: &str) -> Option<i64>;

    /// The time by which offsets expire while the wall clock shows `wall_ms`. It is earlier if that clock is in doubt.
    fn expiry_ms(&self, wall_ms: i64) -> i64 {
        wall_ms
    }
}

/// A cluster without topics or settings, which is all that classic groups need.
#[derive(Debug)]
pub(super) struct NoCluster;

impl ClusterView for NoCluster {
    fn image(&self) -> Arc<MetadataImage> {
        Arc::default()
    }

    fn timing(&self, _: &MetadataImage, _: GroupType, _: &str) -> GroupTiming {
        GroupTiming::default()
    }

    fn streams_settings(&self, _: &MetadataImage, _: &str) -> StreamsSettings {
        StreamsSettings::default()
    }

    fn retention_ms(&self, _: &MetadataImage, _: &str) -> Option<i64> {
        None
    }
}
