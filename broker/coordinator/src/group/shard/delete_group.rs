//! DeleteGroups v0–v3, for one group: removes the group and its offsets, if it has no members.
//!
//! Its offsets in a deleted topic belong to that deletion. They stay, and come back with the topic.

use thiserror::Error;
use weir_protocol::error_code::ErrorCode;

use super::deleted_topics::hidden_topic;
use super::{Effects, Group, GroupCoordinatorShard, Now, Timer};
use crate::group::ids::GroupId;
use crate::group::record::CoordinatorRecord;

/// The reason why a group is not deleted.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
pub enum DeleteGroupError {
    /// No such group.
    #[error("no such group")]
    NoGroup,
    /// The group has members.
    #[error("the group has members")]
    NotEmpty,
}

impl DeleteGroupError {
    /// The error code for the administrator.
    pub fn code(self) -> ErrorCode {
        match self {
            DeleteGroupError::NoGroup => ErrorCode::GroupIdNotFound,
            DeleteGroupError::NotEmpty => ErrorCode::NonEmptyGroup,
        }
    }
}

impl GroupCoordinatorShard {
    /// Deletes one group: emits tombstones for its offsets, then for the group itself.
    pub fn delete_group(&mut self, now: Now, group_id: &str, effects: &mut Effects) -> Result<(), DeleteGroupError> {
        match self.view(group_id).map(|view| view.is_empty()) {
            None => return Err(DeleteGroupError::NoGroup),
            Some(false) => return Err(DeleteGroupError::NotEmpty),
            Some(true) => {}
        }
        let departure = self.unrecorded_departure(now, group_id, effects);
        effects.records.extend(departure);
        self.soft.timeline.forget(group_id);
        self.soft.known_partitions.remove(group_id);
        let group_id = GroupId::from(group_id);
        // Member ids that were handed out and not used become invalid; their sessions end without effect.
        if self.soft.classic.remove(&group_id).is_some() {
            self.soft.timers.cancel(&Timer::Join(group_id.clone()));
            self.soft.timers.cancel(&Timer::Sync(group_id.clone()));
        }
        let mut partitions = self.durable.pending().partitions_of(&group_id);
        for (topic, offsets) in self.durable.offsets().of_group(&group_id).into_iter().flatten() {
            partitions.extend(offsets.keys().map(|partition| (topic.clone(), *partition)));
        }
        for (topic, partition) in partitions.into_iter().filter(|(topic, _)| hidden_topic(topic).is_none()) {
            effects.records.push(CoordinatorRecord::offset_tombstone(&group_id, &topic, partition));
        }
        effects.records.extend(self.group_tombstones(&group_id));
        Ok(())
    }

    /// The tombstones of a group itself, whatever its type.
    pub(super) fn group_tombstones(&self, group_id: &GroupId) -> Vec<CoordinatorRecord> {
        match self.durable.group(group_id) {
            Some(Group::Consumer(group)) => group.tombstones(group_id),
            Some(Group::Share(group)) => {
                [self.durable.share_states().tombstones(group_id, |_| true), group.tombstones(group_id)].concat()
            }
            Some(Group::Streams(group)) => group.tombstones(group_id),
            _ => vec![CoordinatorRecord::GroupMetadata { group: group_id.clone(), value: None }],
        }
    }
}
