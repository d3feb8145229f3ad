//! The groups and offsets of the log: the durable half of a shard.
//!
//! Only [`DurableState::replay`] and [`DurableState::replay_end_transaction`] change it, with the same records in the
//! same order on every broker that ever leads the partition. Replay validates nothing and cannot fail: operations
//! validate before they emit.

mod offsets;
pub(super) mod share_states;

use std::sync::Arc;

use ahash::AHashMap;
pub use offsets::{OffsetAndMetadata, Offsets, PendingOffsets, TopicOffsets};
pub use share_states::ShareStates;
use weir_protocol::ids::{Offset, ProducerId};

use super::consumer::ConsumerGroup;
use super::epochs::{EpochGroup, Kind};
use super::group_type::GroupType;
use super::ids::GroupId;
use super::record::{CoordinatorRecord, GroupMetadataValue, GroupRecord, OffsetCommitKey, OffsetCommitValue};
use super::share::ShareGroup;
use super::streams::StreamsGroup;

/// A group as stored in the log.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Group {
    /// A classic group's last stored generation; the default value for a group that only commits offsets.
    Classic(GroupMetadataValue),
    /// A group of the consumer protocol. An operation shares it while it reads.
    Consumer(Arc<ConsumerGroup>),
    /// A share group.
    Share(Arc<ShareGroup>),
    /// A streams group.
    Streams(Arc<StreamsGroup>),
}

impl Group {
    /// The protocol of its members.
    pub fn group_type(&self) -> GroupType {
        match self {
            Group::Classic(_) => GroupType::Classic,
            Group::Consumer(_) => GroupType::Consumer,
            Group::Share(_) => GroupType::Share,
            Group::Streams(_) => GroupType::Streams,
        }
    }

    /// The stored generation, if it is a classic group.
    pub fn as_classic(&self) -> Option<&GroupMetadataValue> {
        match self {
            Group::Classic(stored) => Some(stored),
            _ => None,
        }
    }
}

/// Groups and offsets of one `__consumer_offsets` partition.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct DurableState {
    /// Not a tree: each heartbeat looks here, and each id that a search compares is a miss of the processor's cache.
    groups: AHashMap<GroupId, Group>,
    offsets: Offsets,
    pending: PendingOffsets,
    share_states: ShareStates,
}

impl DurableState {
    /// Number of groups.
    pub(super) fn group_count(&self) -> usize {
        self.groups.len()
    }

    /// A group, if the log contains it.
    pub fn group(&self, group_id: &str) -> Option<&Group> {
        self.groups.get(group_id)
    }

    /// A group with its id.
    pub(super) fn entry(&self, group_id: &str) -> Option<(&GroupId, &Group)> {
        self.groups.get_key_value(group_id)
    }

    /// A classic group's stored generation.
    pub(super) fn classic(&self, group_id: &str) -> Option<&GroupMetadataValue> {
        self.group(group_id)?.as_classic()
    }

    /// All groups, sorted by id.
    pub fn groups(&self) -> impl Iterator<Item = (&GroupId, &Group)> {
        let mut groups: Vec<_> = self.groups.iter().collect();
        groups.sort_unstable_by_key(|(id, _)| *id);
        groups.into_iter()
    }

    /// Committed offsets.
    pub fn offsets(&self) -> &Offsets {
        &self.offsets
    }

    /// Offsets of transactions that have not ended.
    pub fn pending(&self) -> &PendingOffsets {
        &self.pending
    }

    /// The states of share partitions.
    pub fn share_states(&self) -> &ShareStates {
        &self.share_states
    }

    /// Applies one record at `offset`, written by a transactional `producer` or by none.
    pub(super) fn replay(&mut self, offset: Offset, producer: Option<ProducerId>, record: CoordinatorRecord) {
        match record {
            CoordinatorRecord::OffsetCommit { key, value: Some(value) } => {
                self.replay_offset(offset, producer, key, value);
            }
            CoordinatorRecord::OffsetCommit { key, value: None } => {
                self.offsets.remove(&key.group, &key.topic, key.partition);
                self.pending.remove(&key.group, &key.topic, key.partition);
            }
            CoordinatorRecord::GroupMetadata { group, value: Some(value) } => {
                self.groups.insert(group, Group::Classic(value));
            }
            CoordinatorRecord::GroupMetadata { group, value: None } => {
                if self.classic(&group).is_some() {
                    self.groups.remove(&group);
                }
            }
            CoordinatorRecord::Consumer { group, record } => self.replay_part(group, *record, Group::Consumer),
            CoordinatorRecord::Share { group, record } => self.replay_part(group, *record, Group::Share),
            CoordinatorRecord::Streams { group, record } => self.replay_part(group, *record, Group::Streams),
            CoordinatorRecord::ShareState { group, partition, record } => {
                self.share_states.replay(group, partition, record)
            }
            // The record stays in the log; this broker cannot use it.
            CoordinatorRecord::Unknown { .. } => {}
        }
    }

    /// Any part of a group creates the group, because compaction leaves the parts in any order. It replaces a group of another
    /// kind, such as the classic one that an earlier offset has created. A tombstone leaves such a group alone (KAFKA-20254).
    fn replay_part<K: Kind>(&mut self, id: GroupId, record: GroupRecord<K>, wrap: fn(Arc<EpochGroup<K>>) -> Group) {
        let found = self.groups.get(&id).and_then(K::of).cloned();
        if found.is_none() && record.is_tombstone() {
            return;
        }
        // Out of the map, the group has one owner, and is changed without a copy.
        self.groups.remove(&id);
        if !matches!(record, GroupRecord::GroupEpoch(None)) {
            let mut group = found.unwrap_or_default();
            Arc::make_mut(&mut group).replay(record);
            self.groups.insert(id, wrap(group));
        }
    }

    fn replay_offset(
        &mut self,
        record_offset: Offset,
        producer: Option<ProducerId>,
        key: OffsetCommitKey,
        value: OffsetCommitValue,
    ) {
        // A group that never had members is created by its first offset (a "simple" group).
        if !self.groups.contains_key(&key.group) {
            self.groups.insert(key.group.clone(), Group::Classic(GroupMetadataValue::default()));
        }
        let offset = OffsetAndMetadata { record_offset, value };
        match producer {
            Some(producer) => self.pending.put(producer, key, offset),
            None => self.offsets.put(key, offset),
        }
    }

    /// Ends a producer's transaction: its pending offsets become committed, unless a later commit outside a transaction
    /// exists.
    pub(super) fn replay_end_transaction(&mut self, producer: ProducerId, committed: bool) {
        let Some(pending) = self.pending.take(producer) else { return };
        if !committed {
            return;
        }
        for (key, offset) in pending {
            let existing = self.offsets.get(&key.group, &key.topic, key.partition);
            if existing.is_none_or(|existing| offset.record_offset > existing.record_offset) {
                self.offsets.put(key, offset);
            }
        }
    }
}
