//! OffsetDelete v0: removes offsets of topics that no member of the group subscribes to.

use std::collections::{BTreeMap, BTreeSet};

use thiserror::Error;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::OffsetDeleteRequest;
use weir_protocol::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};

use super::{Effects, GroupCoordinatorShard, GroupView, Now};
use crate::group::classic::CONSUMER_PROTOCOL_TYPE;
use crate::group::ids::GroupId;
use crate::group::record::CoordinatorRecord;

/// The reason why a whole delete request is refused.
#[derive(Clone, Copy, Debug, Eq, Error, PartialEq)]
pub enum OffsetDeleteError {
    /// No such group.
    #[error("no such group")]
    NoGroup,
    /// The group has members whose subscriptions are not known.
    #[error("the group has members whose subscriptions are not known")]
    NotEmpty,
}

impl OffsetDeleteError {
    /// The error code for the administrator.
    pub fn code(self) -> ErrorCode {
        match self {
            OffsetDeleteError::NoGroup => ErrorCode::GroupIdNotFound,
            OffsetDeleteError::NotEmpty => ErrorCode::NonEmptyGroup,
        }
    }
}

impl GroupCoordinatorShard {
    /// Handles an OffsetDelete. Topics and partitions without an offset are answered without an error.
    pub fn delete_offsets(
        &mut self,
        now: Now,
        request: &OffsetDeleteRequest,
        effects: &mut Effects,
    ) -> Result<Vec<OffsetDeleteResponseTopic>, OffsetDeleteError> {
        let view = self.view(request.group_id.as_str()).filter(|view| !matches!(view, GroupView::Share(_)));
        let view = view.ok_or(OffsetDeleteError::NoGroup)?;
        let is_consumer = view.protocol_type().is_some_and(|name| name.as_str() == CONSUMER_PROTOCOL_TYPE);
        if !view.is_empty() && !is_consumer && !matches!(view, GroupView::Streams(_)) {
            return Err(OffsetDeleteError::NotEmpty);
        }
        let departure = self.unrecorded_departure(now, &request.group_id, effects);
        effects.records.extend(departure);
        let group_id = GroupId::from(request.group_id.as_str());
        let mut topics = Vec::with_capacity(request.topics.len());
        let mut deleted: BTreeMap<&str, BTreeSet<i32>> = BTreeMap::new();
        for topic in &request.topics {
            let subscribed = view.is_subscribed_to(&topic.name);
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for partition in topic.partitions.iter().map(|partition| partition.partition_index) {
                if !subscribed && self.has_offset(&group_id, &topic.name, partition) {
                    effects.records.push(CoordinatorRecord::offset_tombstone(&group_id, &topic.name, partition));
                    deleted.entry(topic.name.as_str()).or_default().insert(partition);
                }
                let code = if subscribed { ErrorCode::GroupSubscribedToTopic } else { ErrorCode::None };
                partitions.push(
                    OffsetDeleteResponsePartition::default()
                        .with_partition_index(partition)
                        .with_error_code(code.code()),
                );
            }
            topics.push(OffsetDeleteResponseTopic::default().with_name(topic.name.clone()).with_partitions(partitions));
        }
        for (topic, partitions) in deleted {
            self.know_all_partitions(&group_id, topic, &partitions, effects);
        }
        Ok(topics)
    }

    fn has_offset(&self, group_id: &str, topic: &str, partition: i32) -> bool {
        self.durable.offsets().get(group_id, topic, partition).is_some()
            || self.durable.pending().holds(group_id, topic, partition)
    }
}
