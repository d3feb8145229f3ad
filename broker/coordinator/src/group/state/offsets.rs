//! Committed offsets by group, topic and partition, and those of transactions that have not ended.
//!
//! Changed only by replay. No level of the maps is ever empty: an entry is removed with its last child.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use uuid::Uuid;
use weir_protocol::ids::{Offset, ProducerId};
use weir_protocol::messages::StrBytes;
use weir_protocol::ordered::Ordered;

use crate::group::ids::GroupId;
use crate::group::record::{OffsetCommitKey, OffsetCommitValue};

/// One committed offset, as the coordinator stores it.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct OffsetAndMetadata {
    /// The offset of its record in the log: of a plain and a transactional commit, the later record wins.
    pub record_offset: Offset,
    /// The committed offset with its metadata.
    pub value: OffsetCommitValue,
}

impl OffsetAndMetadata {
    /// Whether the offset was committed for a topic of the same name but with another id than `expected`. A zero id
    /// matches any.
    pub fn is_of_another_topic(&self, expected: Uuid) -> bool {
        !self.value.topic_id.is_nil() && !expected.is_nil() && self.value.topic_id != expected
    }
}

/// A group's offsets, by topic and partition.
pub type TopicOffsets = BTreeMap<StrBytes, BTreeMap<i32, OffsetAndMetadata>>;

/// Offsets of many groups.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Offsets {
    by_group: BTreeMap<GroupId, TopicOffsets>,
}

impl Offsets {
    /// One offset.
    pub fn get(&self, group: &str, topic: &str, partition: i32) -> Option<&OffsetAndMetadata> {
        self.by_group.get(group)?.get(topic.as_bytes())?.get(&partition)
    }

    /// All offsets of a group.
    pub fn of_group(&self, group: &str) -> Option<&TopicOffsets> {
        self.by_group.get(group)
    }

    /// All groups with an offset.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (&GroupId, &TopicOffsets)> {
        self.by_group.iter()
    }

    /// The groups with an offset that follow `last` in the order of their ids; all of them without `last`.
    pub(crate) fn after(&self, last: Option<&GroupId>) -> impl Iterator<Item = (&GroupId, &TopicOffsets)> {
        self.by_group.range::<GroupId, _>((last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded))
    }

    pub(super) fn put(&mut self, key: OffsetCommitKey, offset: OffsetAndMetadata) {
        self.by_group.entry(key.group).or_default().entry(key.topic).or_default().insert(key.partition, offset);
    }

    pub(super) fn remove(&mut self, group: &str, topic: &str, partition: i32) {
        let Some(topics) = self.by_group.get_mut(group) else { return };
        let Some(partitions) = topics.get_mut(topic.as_bytes()) else { return };
        partitions.remove(&partition);
        if partitions.is_empty() {
            topics.remove(topic.as_bytes());
        }
        if topics.is_empty() {
            self.by_group.remove(group);
        }
    }
}

/// Offsets committed inside transactions that have not ended, by producer.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct PendingOffsets {
    by_producer: BTreeMap<i64, Offsets>,
}

impl PendingOffsets {
    /// Whether an open transaction has an offset for this partition, so that its committed offset is not stable.
    pub fn holds(&self, group: &str, topic: &str, partition: i32) -> bool {
        self.by_producer.values().any(|offsets| offsets.get(group, topic, partition).is_some())
    }

    /// Whether any open transaction has an offset of the group.
    pub fn holds_group(&self, group: &str) -> bool {
        self.by_producer.values().any(|offsets| offsets.of_group(group).is_some())
    }

    /// The partitions of a group with pending offsets.
    pub(crate) fn partitions_of(&self, group: &str) -> BTreeSet<(StrBytes, i32)> {
        let topics = self.by_producer.values().filter_map(|offsets| offsets.of_group(group)).flatten();
        topics.flat_map(|(topic, partitions)| partitions.keys().map(|partition| (topic.clone(), *partition))).into_set()
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&GroupId, &TopicOffsets)> {
        self.by_producer.values().flat_map(Offsets::iter)
    }

    pub(super) fn put(&mut self, producer: ProducerId, key: OffsetCommitKey, offset: OffsetAndMetadata) {
        self.by_producer.entry(producer.0).or_default().put(key, offset);
    }

    pub(super) fn remove(&mut self, group: &str, topic: &str, partition: i32) {
        for offsets in self.by_producer.values_mut() {
            offsets.remove(group, topic, partition);
        }
        self.by_producer.retain(|_, offsets| !offsets.by_group.is_empty());
    }

    /// Removes and returns a producer's offsets at the end of its transaction.
    pub(super) fn take(&mut self, producer: ProducerId) -> Option<Offsets> {
        self.by_producer.remove(&producer.0)
    }
}

impl IntoIterator for Offsets {
    type Item = (OffsetCommitKey, OffsetAndMetadata);
    type IntoIter = Box<dyn Iterator<Item = Self::Item>>;

    fn into_iter(self) -> Self::IntoIter {
        Box::new(self.by_group.into_iter().flat_map(|(group, topics)| {
            topics.into_iter().flat_map(move |(topic, partitions)| {
                let group = group.clone();
                partitions.into_iter().map(move |(partition, offset)| {
                    (OffsetCommitKey { group: group.clone(), topic: topic.clone(), partition }, offset)
                })
            })
        }))
    }
}
