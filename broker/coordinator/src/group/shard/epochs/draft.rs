//! The records of one operation on a group with epochs, and the group as it will be after their replay.
//!
//! The steps of an operation build on each other: a member joins, so the epoch grows, so the targets change. Each step
//! reads what the earlier ones wrote, from a copy of the group that the same replay keeps current. The shard's own group
//! stays as it is, so a draft can be dropped at any point. The copy is made at the first write.

use std::sync::Arc;

use weir_controller::image::MetadataImage;

use super::Watch;
use super::news::News;
use crate::clock::Now;
use crate::group::config::GroupConfig;
use crate::group::epochs::{EpochGroup, EpochMember, Kind};
use crate::group::ids::{GroupId, MemberId};
use crate::group::record::{CoordinatorRecord, GroupRecord};

/// An operation under way: its records, the group after them, and the time and metadata by which it decides.
pub(crate) struct Draft<K: Kind> {
    pub(crate) id: GroupId,
    pub(crate) group: Arc<EpochGroup<K>>,
    pub(crate) records: Vec<CoordinatorRecord>,
    pub(crate) news: News,
    pub(crate) now: Now,
    pub(crate) image: Arc<MetadataImage>,
    /// Whether `image` is newer than the one with which the group's topics were last compared.
    pub(crate) has_new_metadata: bool,
    pub(crate) watch: Watch,
    pub(crate) config: Arc<GroupConfig>,
}

impl<K: Kind> Draft<K> {
    pub(crate) fn write(&mut self, record: GroupRecord<K>) {
        Arc::make_mut(&mut self.group).replay(record.clone());
        self.write_last(record);
    }

    /// Writes a record that no later step reads. That spares the copy of the group in most heartbeats of a rebalance.
    pub(crate) fn write_last(&mut self, record: GroupRecord<K>) {
        if let GroupRecord::Current(id, Some(current)) = &record {
            self.news.on_step(id, current);
        }
        self.records.push(K::record(self.id.clone(), record));
    }

    /// A member; one without subscription and units if it is about to join.
    pub(crate) fn member(&self, member_id: &str) -> Arc<EpochMember<K>> {
        self.group.member(member_id).map(|(_, member)| Arc::clone(member)).unwrap_or_default()
    }

    /// Writes all records of a member.
    pub(crate) fn add_member(&mut self, id: &MemberId, member: EpochMember<K>) {
        self.write(GroupRecord::Subscription(id.clone(), Some(member.subscription)));
        self.write(GroupRecord::Target(id.clone(), Some(member.target.unwrap_or_default())));
        self.write(GroupRecord::Current(id.clone(), Some(member.current)));
    }

    /// Writes the tombstones of a member, in the order that Kafka demands of a log.
    pub(crate) fn remove_member(&mut self, id: &MemberId) {
        self.note_target(id, None);
        self.write(GroupRecord::Current(id.clone(), None));
        self.write(GroupRecord::Target(id.clone(), None));
        self.write(GroupRecord::Subscription(id.clone(), None));
    }
}
