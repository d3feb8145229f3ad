//! The offsets of deleted topics.
//!
//! While a deletion can be undone, they are stored under [`hidden_name`]. So a new topic of the same name does not overwrite
//! them, and no client finds them. They move back with their topic, whichever name that gets.
//!
//! A tombstone would also remove the offset of an open transaction, whose other writes are then committed without it. So such a
//! partition keeps its key until the transaction has ended.

use std::collections::{BTreeMap, BTreeSet};

use weir_controller::image::MetadataImage;
use weir_protocol::ids::TopicId;
use weir_protocol::messages::StrBytes;

use super::{Effects, GroupCoordinatorShard};
use crate::DeletedTopic;
use crate::group::record::{CoordinatorRecord, OffsetCommitKey, OffsetCommitValue};

/// No topic's name has this character.
const HIDDEN_PREFIX: char = '~';

/// The name under which the offsets of a hidden topic are stored.
pub(super) fn hidden_name(topic_id: TopicId) -> StrBytes {
    StrBytes::from_string(format!("{HIDDEN_PREFIX}{topic_id}"))
}

/// The topic with this hidden name.
pub(crate) fn hidden_topic(name: &str) -> Option<TopicId> {
    name.strip_prefix(HIDDEN_PREFIX)?.parse().ok()
}

impl GroupCoordinatorShard {
    /// Moves the offsets of these topics, and all others that are misplaced, to the names that the topics have now. Removes those
    /// of topics that are gone for good. An offset without a topic id is matched by name alone.
    pub(super) fn follow_topics(&mut self, topics: &[DeletedTopic], effects: &mut Effects) {
        let image = self.cluster.image();
        let mut removed = BTreeSet::new();
        let mut moved = BTreeMap::new();
        let mut awaits_marker = false;
        for topic in topics.iter().chain(&self.misplaced_topics(&image)) {
            let hidden = hidden_name(topic.id);
            let present = match image.topic(topic.id) {
                Some(back) => Some(StrBytes::from_string(back.name.to_string())),
                None => image.undo().hides_topic(topic.id).then(|| hidden.clone()),
            };
            let committed = self.durable.offsets().iter().map(|group| (group, true));
            for ((group_id, offsets), is_committed) in
                committed.chain(self.durable.pending().iter().map(|it| (it, false)))
            {
                let former = [&topic.name, &hidden].into_iter().filter(|name| Some(*name) != present.as_ref());
                for (name, partitions) in former.filter_map(|name| offsets.get_key_value(name)) {
                    for (&partition, offset) in partitions.iter().filter(|(_, it)| !it.is_of_another_topic(topic.id)) {
                        if present.is_some() && self.durable.pending().holds(group_id, name, partition) {
                            awaits_marker = true;
                        } else {
                            removed.insert((group_id, name, partition));
                        }
                        let Some(present) = present.as_ref().filter(|_| is_committed) else { continue };
                        let there = self.durable.offsets().get(group_id, present, partition);
                        let committed_ms = offset.value.commit_timestamp_ms;
                        if there.is_none_or(|it| {
                            it.is_of_another_topic(topic.id) || it.value.commit_timestamp_ms < committed_ms
                        }) {
                            // Only the record version without an expiration time has a topic id.
                            let value = OffsetCommitValue {
                                topic_id: topic.id,
                                expire_timestamp_ms: None,
                                ..offset.value.clone()
                            };
                            moved.insert((group_id, present.clone(), partition), value);
                        }
                    }
                }
            }
        }
        // The tombstones come first: a topic may take the name that another has just left.
        let tombstones = removed.into_iter();
        effects.records.extend(
            tombstones.map(|(group, name, partition)| CoordinatorRecord::offset_tombstone(group, name, partition)),
        );
        effects.records.extend(moved.into_iter().map(|((group, topic, partition), value)| {
            CoordinatorRecord::OffsetCommit {
                key: OffsetCommitKey { group: group.clone(), topic, partition },
                value: Some(value),
            }
        }));
        self.soft.awaits_marker = awaits_marker;
    }

    /// The topics with offsets under a name that they no longer have: a transaction was open, or no broker ran this shard when
    /// the topic was deleted, came back, or went for good.
    fn misplaced_topics(&self, image: &MetadataImage) -> Vec<DeletedTopic> {
        if image.applied().is_none() {
            return Vec::new();
        }
        let mut misplaced = BTreeSet::new();
        let groups = self.durable.offsets().iter().chain(self.durable.pending().iter());
        for (name, offsets) in groups.flat_map(|(_, topics)| topics) {
            if let Some(id) = hidden_topic(name) {
                misplaced.extend((!image.undo().hides_topic(id)).then_some((name, id)));
            } else {
                let named = image.topic_id(name);
                let ids = offsets.values().map(|offset| offset.value.topic_id);
                misplaced.extend(ids.filter(|id| Some(*id) != named && image.keeps_topic(*id)).map(|id| (name, id)));
            }
        }
        misplaced.into_iter().map(|(name, id)| DeletedTopic { name: name.clone(), id }).collect()
    }
}
