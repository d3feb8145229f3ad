//! The part of the image that tells which topics were restored from a backup, and whose objects they have inherited.

use std::sync::Arc;

use imbl::{OrdMap, OrdSet};
use weir_protocol::ids::TopicId;

use super::{BucketImage, MetadataImage, ReplayError};
use crate::record::{MetadataRecord, TopicOrigin, TopicOriginRecord};

/// The origins of the restored topics that exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Origins {
    by_topic: OrdMap<TopicId, Arc<TopicOrigin>>,
    /// Each ancestor with each of its heirs. The sweep looks up every part of an object here.
    heirs: OrdSet<(TopicId, TopicId)>,
}

impl Origins {
    pub(super) fn remove(&mut self, topic_id: TopicId) {
        if let Some(origin) = self.by_topic.remove(&topic_id) {
            for ancestor in &origin.ancestors {
                self.heirs.remove(&(*ancestor, topic_id));
            }
        }
    }

    pub(super) fn to_records(&self) -> impl Iterator<Item = MetadataRecord> {
        self.by_topic.iter().map(|(id, origin)| TopicOriginRecord { topic_id: *id, origin: origin.clone() }.into())
    }
}

impl BucketImage {
    /// The origin of a topic that was restored from a backup.
    pub fn origin(&self, topic_id: TopicId) -> Option<&Arc<TopicOrigin>> {
        self.origins.by_topic.get(&topic_id)
    }

    /// All restored topics, each with its origin.
    pub fn origins(&self) -> impl Iterator<Item = (TopicId, &Arc<TopicOrigin>)> {
        self.origins.by_topic.iter().map(|(id, origin)| (*id, origin))
    }

    /// The other topics whose manifests may name parts that were uploaded for `topic_id`: those that were restored from
    /// it, directly or through further restores. A part has the same partition and offsets in all of them.
    pub fn heirs(&self, topic_id: TopicId) -> impl Iterator<Item = TopicId> {
        let all = (topic_id, TopicId::nil())..=(topic_id, TopicId::from_u128(u128::MAX));
        self.origins.heirs.range(all).map(|(_, heir)| *heir)
    }
}

impl MetadataImage {
    pub(super) fn put_origin(&mut self, record: &TopicOriginRecord) -> Result<(), ReplayError> {
        let topic_id = record.topic_id;
        if !self.keeps_topic(topic_id) {
            return Err(ReplayError::UnknownTopic { record: "TopicOriginRecord", topic_id });
        }
        let origins = &mut self.bucket.origins;
        origins.remove(topic_id);
        origins.heirs.extend(record.origin.ancestors.iter().map(|ancestor| (*ancestor, topic_id)));
        origins.by_topic.insert(topic_id, record.origin.clone());
        Ok(())
    }
}
