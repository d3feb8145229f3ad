//! Gives a group the offset 0 in the partitions that are added to a topic which it reads. Without an offset its members would
//! apply `auto.offset.reset`, and skip the records that arrived before they noticed the partition (KAFKA-12261).
//!
//! A group *knows* the partitions that a topic had when the group began to read it, and those that it was given since. Each
//! offset stores their number, which a commit takes over from the offset of the group's last partition. So an increase is
//! noticed that happened while no broker ran the shard. An offset that lacks the number gets it at the periodic check, and
//! has it in memory until then.
//!
//! A group without offsets in the topic may never commit, and would read a stored offset at each of its starts. So nothing is
//! stored for it: OffsetFetch answers 0 until the group commits, or begins anew after it was empty.
//!
//! The offsets are written before a group's offsets are fetched or deleted, and by the periodic check. They are ordinary ones:
//! once an operator has deleted them, `auto.offset.reset` applies. Share groups follow the same rule with their states.

use std::collections::BTreeSet;

use ahash::AHashMap;
use uuid::Uuid;
use weir_controller::image::{MetadataImage, Topic};
use weir_protocol::messages::StrBytes;
use weir_protocol::ordered::Ordered;
use weir_protocol::own_topics::DELIVERY_GROUP_PREFIX;

use super::{Effects, GroupCoordinatorShard, GroupView, Now};
use crate::group::epochs::Kind;
use crate::group::ids::GroupId;
use crate::group::record::{CoordinatorRecord, EmbeddedAssignment, OffsetCommitKey, OffsetCommitValue};

/// The numbers of known partitions that no offset stores, by group and topic id.
pub(super) type KnownPartitions = AHashMap<GroupId, AHashMap<Uuid, i32>>;

impl GroupCoordinatorShard {
    /// Emits the offset 0 for each partition that the group does not know and has no offset in.
    pub fn begin_added_offsets(&mut self, now: Now, group_id: &str, effects: &mut Effects) {
        // A delivery keeps its own positions. Its offsets are receipts.
        if group_id.starts_with(DELIVERY_GROUP_PREFIX) {
            return;
        }
        let image = self.cluster.image();
        let topics = self.topics_read_by(&image, group_id);
        self.note_new_topics(&image, group_id, &topics);
        for topic in topics {
            if let Some(known) = self.known_partitions(group_id, topic)
                && known < count(topic)
                && self.has_offsets_in(group_id, topic)
            {
                self.begin_from(now, group_id, topic, known, effects);
            }
        }
    }

    /// Notes the known partitions of the topics that have no number yet. Members may have assigned the partitions from metadata
    /// that lack an increase, so their assignment counts instead of this broker's metadata.
    fn note_new_topics(&mut self, image: &MetadataImage, group_id: &str, topics: &[&Topic]) {
        let new: Vec<_> = topics.iter().filter(|topic| self.known_partitions(group_id, topic).is_none()).collect();
        if new.is_empty() {
            return;
        }
        let assigned = self.last_assigned(image, group_id);
        for topic in new {
            let known = assigned.get(topic.name.as_bytes()).map_or(count(topic), |last| last.saturating_add(1));
            self.soft.known_partitions.entry(GroupId::from(group_id)).or_default().insert(topic.id, known);
        }
    }

    fn begin_from(&self, now: Now, group_id: &str, topic: &Topic, known: i32, effects: &mut Effects) {
        let newest = self.offsets_in(group_id, topic).map(|(_, it)| it).max_by_key(|it| it.commit_timestamp_ms);
        let with_offset = self.offsets_in(group_id, topic).map(|(partition, _)| partition).into_set();
        let is_pending = |partition| self.durable.pending().holds(group_id, &topic.name, partition);
        for partition in (known..count(topic)).filter(|it| !with_offset.contains(it) && !is_pending(*it)) {
            let value = OffsetCommitValue {
                offset: 0,
                leader_epoch: -1,
                metadata: StrBytes::new(),
                // It expires with the others, and a link replaces it like them.
                commit_timestamp_ms: newest.map_or(now.wall_ms, |it| it.commit_timestamp_ms),
                is_copied: newest.is_some_and(|it| it.is_copied),
                expire_timestamp_ms: None,
                topic_id: topic.id,
                // The log may keep only the first batches of an operation.
                known_partitions: Some(partition + 1),
            };
            effects.records.push(record(group_id, topic, partition, value));
        }
    }

    /// Writes the number of known partitions into the offsets that lack it, so that a stopped group keeps it through a restart.
    pub(super) fn store_known_partitions(&self, group_id: &str, effects: &mut Effects) {
        let Some(noted) = self.soft.known_partitions.get(group_id) else { return };
        let image = self.cluster.image();
        for topic in self.topics_read_by(&image, group_id) {
            // An offset with an expiry time has a form without room for the number.
            if let Some(known) = noted.get(&topic.id)
                && let Some((partition, last)) = self.offsets_in(group_id, topic).next_back()
                && last.known_partitions.is_none()
                && last.expire_timestamp_ms.is_none()
            {
                self.rewrite_with_known(group_id, topic, (partition, last), *known, effects);
            }
        }
    }

    /// The number of known partitions for a commit.
    pub(super) fn known_at_commit(&self, group_id: &str, topic: &str) -> Option<i32> {
        let image = self.cluster.image();
        let topic = image.topic_by_name(topic)?;
        Some(self.known_partitions(group_id, topic).unwrap_or_else(|| count(topic)))
    }

    /// Makes a group know all partitions of a topic, so that it is not given the offsets again that are being `deleted`.
    pub(super) fn know_all_partitions(
        &mut self,
        group_id: &str,
        topic: &str,
        deleted: &BTreeSet<i32>,
        effects: &mut Effects,
    ) {
        let image = self.cluster.image();
        let Some(topic) = image.topic_by_name(topic) else { return };
        if let Some(noted) = self.soft.known_partitions.get_mut(group_id) {
            noted.remove(&topic.id);
        }
        if let Some((partition, last)) = self.offsets_in(group_id, topic).rfind(|(it, _)| !deleted.contains(it))
            && last.known_partitions.is_some_and(|known| known < count(topic))
        {
            self.rewrite_with_known(group_id, topic, (partition, last), count(topic), effects);
        }
    }

    /// Writes a group's last offset in a topic again, with `known` as the number of known partitions.
    fn rewrite_with_known(
        &self,
        group_id: &str,
        topic: &Topic,
        (partition, last): (i32, &OffsetCommitValue),
        known: i32,
        effects: &mut Effects,
    ) {
        // A later record would win over the offset of an open transaction.
        if !self.durable.pending().holds(group_id, &topic.name, partition) {
            let value = OffsetCommitValue { known_partitions: Some(known), ..last.clone() };
            effects.records.push(record(group_id, topic, partition, value));
        }
    }

    /// Whether a partition without an offset begins at 0: it was added under members that have not committed yet, or a member
    /// was assigned it while this broker's metadata still lack it.
    pub(super) fn begins_at_0(
        &self,
        group_id: &str,
        topic: &Topic,
        partition: i32,
        last_assigned: impl FnOnce() -> Option<i32>,
    ) -> bool {
        if partition >= count(topic) {
            return last_assigned().is_some_and(|last| partition <= last);
        }
        self.view(group_id).is_some_and(|view| !view.is_empty())
            && !self.has_offsets_in(group_id, topic)
            && self.known_partitions(group_id, topic).is_some_and(|known| partition >= known)
    }

    /// Forgets what earlier members knew of the topics in which they did not commit, if the group has no members.
    pub(super) fn before_first_member(&mut self, group_id: &str) {
        if self.view(group_id).is_none_or(|view| view.is_empty())
            && let Some((group_id, mut topics)) = self.soft.known_partitions.remove_entry(group_id)
        {
            let image = self.cluster.image();
            topics.retain(|id, _| image.topic(*id).is_some_and(|topic| self.has_offsets_in(&group_id, topic)));
            self.soft.known_partitions.insert(group_id, topics);
        }
    }

    /// Notes the known partitions of the groups that were loaded.
    pub(super) fn restore_known_partitions(&mut self) {
        let image = self.cluster.image();
        let groups: Vec<_> = self.durable.groups().map(|(group_id, _)| group_id.clone()).collect();
        for group_id in groups {
            let topics = self.topics_read_by(&image, &group_id);
            self.note_new_topics(&image, &group_id, &topics);
        }
    }

    /// Drops the notes of deleted topics, and of groups without members and offsets.
    pub(super) fn tidy_known_partitions(&mut self, image: &MetadataImage) {
        let mut notes = std::mem::take(&mut self.soft.known_partitions);
        notes.retain(|group_id, topics| {
            topics.retain(|id, _| image.topic(*id).is_some());
            self.durable.offsets().of_group(group_id).is_some() || self.view(group_id).is_some_and(|it| !it.is_empty())
        });
        self.soft.known_partitions = notes;
    }

    fn known_partitions(&self, group_id: &str, topic: &Topic) -> Option<i32> {
        let stored = self.offsets_in(group_id, topic).next_back().and_then(|(_, last)| last.known_partitions);
        stored.or_else(|| self.soft.known_partitions.get(group_id)?.get(&topic.id).copied())
    }

    fn has_offsets_in(&self, group_id: &str, topic: &Topic) -> bool {
        self.offsets_in(group_id, topic).next().is_some()
    }

    /// A group's offsets in a topic, by ascending partition.
    fn offsets_in(&self, group_id: &str, topic: &Topic) -> impl DoubleEndedIterator<Item = (i32, &OffsetCommitValue)> {
        let offsets = self.durable.offsets().of_group(group_id).and_then(|it| it.get(topic.name.as_bytes()));
        let own = offsets.into_iter().flatten().filter(|(_, offset)| !offset.is_of_another_topic(topic.id));
        own.map(|(partition, offset)| (*partition, &offset.value))
    }

    /// The topics in which a group has offsets, or to which its members subscribe.
    fn topics_read_by<'a>(&self, image: &'a MetadataImage, group_id: &str) -> Vec<&'a Topic> {
        let Some(view) = self.view(group_id) else { return Vec::new() };
        let mut names = match &view {
            GroupView::Live(group) => group.subscribed_topics().into_iter().flatten().into_set(),
            GroupView::Consumer(group) => group.topics().into_set(),
            GroupView::Streams(group) => group.own().topics().into_set(),
            GroupView::Stored(_) | GroupView::Share(_) => BTreeSet::new(),
        };
        names.extend(self.durable.offsets().of_group(group_id).into_iter().flat_map(|topics| topics.keys()));
        let topics = names.into_iter().filter_map(|name| image.topic_by_name(name)).map(|topic| &**topic);
        topics.filter(|it| self.has_offsets_in(group_id, it) || view.is_subscribed_to(&it.name)).collect()
    }

    /// The highest partition of each topic in the stored assignment of a classic group or a consumer group.
    pub(super) fn last_assigned(&self, image: &MetadataImage, group_id: &str) -> AHashMap<StrBytes, i32> {
        let mut last = AHashMap::new();
        let mut note = |topic: StrBytes, partition: i32| {
            if partition >= 0 {
                last.entry(topic).and_modify(|it: &mut i32| *it = partition.max(*it)).or_insert(partition);
            }
        };
        if let Some(GroupView::Consumer(group)) = self.view(group_id)
            // Outdated targets lack the partitions of the members that have left.
            && !group.needs_target()
        {
            let mut by_id = AHashMap::new();
            for unit in group.members().flat_map(|(_, member)| member.targeted()) {
                let last = by_id.entry(unit.topic).or_insert(unit.index);
                *last = unit.index.max(*last);
            }
            for (id, partition) in by_id {
                if let Some(topic) = image.topic(id) {
                    note(StrBytes::from_string(topic.name.to_string()), partition);
                }
            }
        }
        let members = self.durable.classic(group_id).into_iter().flat_map(|stored| &stored.members);
        let assignments = members.filter_map(|member| EmbeddedAssignment::decode(&member.assignment).ok());
        for (topic, partitions) in assignments.flat_map(|assignment| assignment.partitions) {
            note(topic, partitions.into_iter().max().unwrap_or(-1));
        }
        last
    }
}

fn count(topic: &Topic) -> i32 {
    topic.partition_count() as i32
}

fn record(group_id: &str, topic: &Topic, partition: i32, value: OffsetCommitValue) -> CoordinatorRecord {
    let topic = StrBytes::from_string(topic.name.to_string());
    let key = OffsetCommitKey { group: GroupId::from(group_id), topic, partition };
    CoordinatorRecord::OffsetCommit { key, value: Some(value) }
}
