//! The stored states of share partitions, and the records that begin, set and remove them.
//!
//! Kafka keeps them in a topic of their own, behind another coordinator. Here they lie with their group, so that a reset or
//! a deletion is one operation of one shard.

use std::collections::BTreeMap;

use bytes::Bytes;
use uuid::Uuid;
use weir_protocol::ids::Offset;

use crate::group::ids::GroupId;
use crate::group::record::{CoordinatorRecord, ShareHead, ShareStateRecord, TopicIdPartition};
use crate::share::{Progress, State};

/// The states of all share partitions of a shard.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ShareStates(BTreeMap<GroupId, BTreeMap<TopicIdPartition, StoredPartition>>);

/// The state of one share partition.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(in crate::group) struct StoredPartition {
    /// Missing only while a compacted log is loaded, or after a deletion that was cut short.
    pub(in crate::group) head: Option<ShareHead>,
    /// The number of the page in each slot.
    slots: BTreeMap<i32, i64>,
    /// The pages, by number and slot. While a log is loaded, a page may seem to lie in two.
    pages: BTreeMap<(i64, i32), Bytes>,
}

impl StoredPartition {
    /// The pages, by ascending number.
    pub(in crate::group) fn pages(&self) -> impl Iterator<Item = (i64, Bytes)> {
        self.pages.iter().map(|((number, _), bytes)| (*number, bytes.clone()))
    }

    /// The slot of a page, and its bytes.
    pub(in crate::group) fn page(&self, number: i64) -> Option<(i32, &Bytes)> {
        self.pages.range((number, i32::MIN)..=(number, i32::MAX)).next().map(|((_, slot), bytes)| (*slot, bytes))
    }

    pub(in crate::group) fn free_slots(&self) -> impl Iterator<Item = i32> {
        (0..).filter(|slot| !self.slots.contains_key(slot))
    }

    /// The records for changed pages. A new page takes the slot of one that has just gone, if there is one.
    pub(in crate::group) fn page_records(&self, changed: &[(i64, Bytes)]) -> Vec<ShareStateRecord> {
        let gone = changed.iter().filter(|(_, bytes)| bytes.is_empty());
        let mut vacated: Vec<i32> = gone.filter_map(|(number, _)| Some(self.page(*number)?.0)).collect();
        let (mut free, mut records) = (self.free_slots(), Vec::new());
        for (number, bytes) in changed.iter().filter(|(_, bytes)| !bytes.is_empty()) {
            let slot = match self.page(*number) {
                Some((_, old)) if old == bytes => continue,
                Some((slot, _)) => slot,
                None => vacated.pop().or_else(|| free.next()).expect("there are more slots than pages"),
            };
            records.push(ShareStateRecord::Page(slot, Some((*number, bytes.clone()))));
        }
        records.extend(vacated.into_iter().map(|slot| ShareStateRecord::Page(slot, None)));
        records
    }

    fn page_tombstones(&self) -> impl Iterator<Item = ShareStateRecord> {
        self.slots.keys().map(|slot| ShareStateRecord::Page(*slot, None))
    }
}

pub(in crate::group) fn record_of(
    group: &GroupId,
    partition: TopicIdPartition,
    record: ShareStateRecord,
) -> CoordinatorRecord {
    CoordinatorRecord::ShareState { group: group.clone(), partition, record }
}

impl ShareStates {
    /// The groups that have a state, in order.
    pub fn groups(&self) -> impl Iterator<Item = &GroupId> {
        self.0.keys()
    }

    /// The progress of a group in each of its partitions, in order.
    pub fn progress(&self, group: &str) -> impl Iterator<Item = (TopicIdPartition, Progress)> {
        let partitions = self.0.get(group).into_iter().flatten();
        partitions.filter_map(|(partition, stored)| Some((*partition, stored.head?.progress)))
    }

    pub(in crate::group) fn get(
        &self,
        group: &str,
        partition: TopicIdPartition,
    ) -> Option<(&GroupId, &StoredPartition)> {
        let (group, partitions) = self.0.get_key_value(group)?;
        Some((group, partitions.get(&partition)?))
    }

    pub(super) fn replay(&mut self, group: GroupId, partition: TopicIdPartition, record: ShareStateRecord) {
        let partitions = self.0.entry(group.clone()).or_default();
        let stored = partitions.entry(partition).or_default();
        match record {
            ShareStateRecord::Head(head) => stored.head = head,
            ShareStateRecord::Page(slot, page) => {
                if let Some(old) = stored.slots.remove(&slot) {
                    stored.pages.remove(&(old, slot));
                }
                if let Some((number, bytes)) = page {
                    stored.slots.insert(slot, number);
                    stored.pages.insert((number, slot), bytes);
                }
            }
        }
        debug_assert_eq!(stored.slots.len(), stored.pages.len(), "a page has no slot, or a slot no page");
        if stored.head.is_none() && stored.slots.is_empty() {
            partitions.remove(&partition);
        }
        if partitions.is_empty() {
            self.0.remove(&group);
        }
    }

    /// The records that give a group a state in each of a topic's partitions that has none. In a topic that is new to the
    /// group they begin by `share.auto.offset.reset`, and otherwise at 0: the topic has grown (KAFKA-20742).
    pub(in crate::group) fn begin(&self, group: &GroupId, topic: Uuid, partitions: i32) -> Vec<CoordinatorRecord> {
        let all = (0..partitions).map(|index| TopicIdPartition { topic, index });
        let missing: Vec<_> = all.filter(|it| self.get(group, *it).is_none_or(|(_, it)| it.head.is_none())).collect();
        let offset = if missing.len() == partitions as usize { Offset::NONE } else { Offset(0) };
        missing.into_iter().flat_map(|partition| self.set(group, partition, offset)).collect()
    }

    /// The records that make a group go on at `offset`, and fence the owner. The head comes first: pages that an
    /// interrupted operation leaves behind can only cause more deliveries.
    pub(in crate::group) fn set(
        &self,
        group: &GroupId,
        partition: TopicIdPartition,
        offset: Offset,
    ) -> Vec<CoordinatorRecord> {
        let stored = self.get(group, partition).map(|(_, stored)| stored);
        let sequence = stored.and_then(|stored| stored.head).map(|head| head.next_base()).unwrap_or_default();
        let head = ShareStateRecord::Head(Some(ShareHead { sequence, ..ShareHead::at(offset.max(Offset::NONE)) }));
        let pages = stored.into_iter().flat_map(StoredPartition::page_tombstones);
        [head].into_iter().chain(pages).map(|record| record_of(group, partition, record)).collect()
    }

    /// The records that replace a state by one that a link has copied, and fence the owner. The head comes last, as in a
    /// leader's write.
    pub(in crate::group) fn copy(
        &self,
        group: &GroupId,
        partition: TopicIdPartition,
        state: &State,
    ) -> Vec<CoordinatorRecord> {
        let absent = StoredPartition::default();
        let stored = self.get(group, partition).map_or(&absent, |(_, stored)| stored);
        let mut pages: BTreeMap<_, _> = stored.pages().map(|(number, _)| (number, Bytes::new())).collect();
        pages.extend(state.pages.iter().cloned());
        let mut records = stored.page_records(&Vec::from_iter(pages));
        if records.is_empty() && stored.head.is_some_and(|head| head.is_copied() && head.progress == state.progress) {
            return Vec::new();
        }
        let sequence = stored.head.map(|head| head.next_base()).unwrap_or_default();
        records.push(ShareStateRecord::Head(Some(ShareHead::copied(state.progress, sequence))));
        records.into_iter().map(|record| record_of(group, partition, record)).collect()
    }

    /// The records that remove a group's state in the topics that are `chosen`.
    pub(in crate::group) fn tombstones(
        &self,
        group: &GroupId,
        chosen: impl Fn(Uuid) -> bool,
    ) -> Vec<CoordinatorRecord> {
        let partitions = self.0.get(group).into_iter().flatten().filter(|(partition, _)| chosen(partition.topic));
        let records = partitions.flat_map(|(partition, stored)| {
            let records = [ShareStateRecord::Head(None)].into_iter().chain(stored.page_tombstones());
            records.map(|record| record_of(group, *partition, record))
        });
        records.collect()
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::ids::LeaderEpoch;

    use super::*;
    use crate::share::Sequence;

    const TOPIC: Uuid = Uuid::from_u128(7);
    const FIRST: TopicIdPartition = TopicIdPartition { topic: TOPIC, index: 0 };

    fn apply(states: &mut ShareStates, operation: impl FnOnce(&ShareStates, &GroupId) -> Vec<CoordinatorRecord>) {
        for record in operation(states, &"jobs".into()) {
            let CoordinatorRecord::ShareState { group, partition, record } = record else { panic!("{record:?}") };
            states.replay(group, partition, record);
        }
    }

    fn starts(states: &ShareStates) -> Vec<i64> {
        states.progress("jobs").map(|(_, progress)| progress.start.get()).collect()
    }

    /// A state at offset 5 with an owner and a page.
    fn in_use() -> ShareStates {
        let head =
            ShareHead { leader_epoch: LeaderEpoch(3), owner: 9, sequence: Sequence(4), ..ShareHead::at(Offset(5)) };
        let mut states = ShareStates::default();
        states.replay("jobs".into(), FIRST, ShareStateRecord::Page(0, Some((0, Bytes::from_static(&[0, 1, 0, 0])))));
        states.replay("jobs".into(), FIRST, ShareStateRecord::Head(Some(head)));
        states
    }

    /// KAFKA-20742.
    #[test]
    fn a_new_topic_begins_by_the_groups_setting_and_its_later_partitions_at_0() {
        let mut states = ShareStates::default();
        apply(&mut states, |states, group| states.begin(group, TOPIC, 2));
        apply(&mut states, |states, group| states.begin(group, TOPIC, 3));
        assert_eq!(starts(&states), [-1, -1, 0]);
    }

    /// KAFKA-20910.
    #[test]
    fn a_repeated_beginning_changes_nothing() {
        assert_eq!(in_use().begin(&"jobs".into(), TOPIC, 1), []);
    }

    /// KAFKA-19662, KAFKA-20034.
    #[test]
    fn an_offset_can_be_set_without_a_state_and_the_lag_is_known_at_once() {
        let mut states = ShareStates::default();
        apply(&mut states, |states, group| states.set(group, FIRST, Offset(4)));
        assert_eq!(states.progress("jobs").map(|(_, it)| it.lag(Offset(10))).collect::<Vec<_>>(), [Some(6)]);
    }

    #[test]
    fn a_reset_removes_the_pages_and_the_owner_and_passes_the_write_under_way() {
        let mut states = in_use();
        apply(&mut states, |states, group| states.set(group, FIRST, Offset(i64::MIN)));
        let head = Some(ShareHead { sequence: Sequence(6), ..ShareHead::at(Offset::NONE) });
        assert_eq!(states.get("jobs", FIRST).unwrap().1, &StoredPartition { head, ..StoredPartition::default() });
    }

    /// KAFKA-19198, KAFKA-19201, KAFKA-19695.
    #[test]
    fn a_deletion_leaves_nothing_of_its_topic_and_all_of_the_others() {
        let mut states = in_use();
        apply(&mut states, |states, group| states.begin(group, Uuid::max(), 1));
        apply(&mut states, |states, group| states.tombstones(group, |topic| topic == TOPIC));
        assert_eq!(starts(&states), [-1]);
        apply(&mut states, |states, group| states.tombstones(group, |topic| topic != TOPIC));
        assert_eq!(states, ShareStates::default());
    }

    #[test]
    fn the_pages_of_a_deletion_that_was_cut_short_go_when_the_group_begins_again() {
        let mut states = in_use();
        apply(&mut states, |states, group| states.tombstones(group, |_| true)[..1].to_vec());
        assert!(starts(&states).is_empty());
        apply(&mut states, |states, group| states.begin(group, TOPIC, 1));
        assert_eq!((starts(&states), states.get("jobs", FIRST).unwrap().1.pages().count()), (vec![-1], 0));
    }
}
