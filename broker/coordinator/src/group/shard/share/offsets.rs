//! AlterShareGroupOffsets and DeleteShareGroupOffsets, which need a group without members, and the states of deleted topics.

use std::collections::BTreeMap;

use uuid::Uuid;
use weir_private::numbers::{KEEP_STATE_TAG, PURGE_TAG};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::Offset;
use weir_protocol::messages::alter_share_group_offsets_response::{
    AlterShareGroupOffsetsResponsePartition as AlteredPartition, AlterShareGroupOffsetsResponseTopic as AlteredTopic,
};
use weir_protocol::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic as DeletedTopic;
use weir_protocol::messages::{AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest};
use weir_protocol::ordered::Ordered;

use super::Draft;
use crate::group::record::{GroupEpoch, ShareRecord, TopicIdPartition};
use crate::group::shard::{Effects, GroupCoordinatorShard, GroupError, Now};
use crate::group::share::Share;

impl GroupCoordinatorShard {
    /// Makes a group go on at the given offsets. Creates the group if there is none (KAFKA-19662). With
    /// [`PURGE_TAG`] it may have members: the new state fences their leaders, which then load it.
    pub fn alter_share_offsets(
        &mut self,
        now: Now,
        request: &AlterShareGroupOffsetsRequest,
        effects: &mut Effects,
    ) -> Result<Vec<AlteredTopic>, GroupError> {
        let mut draft: Draft = self.draft_or_new(now, &request.group_id)?;
        if !draft.group.is_empty() && !request.unknown_tagged_fields.contains_key(&PURGE_TAG) {
            return Err(ErrorCode::NonEmptyGroup.into());
        }
        // Of a partition that is named twice, the last offset counts.
        let (mut offsets, mut sizes, mut answers) = (BTreeMap::new(), BTreeMap::new(), Vec::new());
        for asked in &request.topics {
            let found = draft.image.topic_by_name(&asked.topic_name);
            let (topic, size) = found.map_or((Uuid::nil(), 0), |topic| (topic.id, topic.partition_count() as i32));
            let partitions = asked.partitions.iter().map(|partition| {
                let index = partition.partition_index;
                let answer = AlteredPartition::default().with_partition_index(index).with_error_message(None);
                if !(0..size).contains(&index) {
                    let (code, message) = GroupError::from(ErrorCode::UnknownTopicOrPartition).into_fields();
                    return answer.with_error_code(code).with_error_message(message);
                }
                sizes.insert(topic, size);
                offsets.insert(TopicIdPartition { topic, index }, Offset(partition.start_offset));
                answer
            });
            let answer = AlteredTopic::default().with_topic_name(asked.topic_name.clone()).with_topic_id(topic);
            answers.push(answer.with_partitions(partitions.collect()));
        }
        if !offsets.is_empty() && self.durable.group(&draft.id).is_none() {
            draft.write(ShareRecord::GroupEpoch(Some(GroupEpoch::default())));
        }
        let states = self.durable.share_states();
        if request.unknown_tagged_fields.contains_key(&KEEP_STATE_TAG) {
            for (partition, _) in states.progress(&draft.id).filter(|(_, progress)| progress.end != Offset::NONE) {
                offsets.remove(&partition);
            }
        }
        // The other partitions of a new topic begin by `share.auto.offset.reset`. Later they would pass for added ones.
        draft.records.extend(sizes.into_iter().flat_map(|(topic, size)| states.begin(&draft.id, topic, size)));
        draft
            .records
            .extend(offsets.into_iter().flat_map(|(partition, offset)| states.set(&draft.id, partition, offset)));
        self.emit(draft, effects);
        Ok(answers)
    }

    /// Gives a group a state in the partitions that were added to its topics. A link does that for the states that it copies.
    pub fn begin_added_partitions(&self, group: &str, effects: &mut Effects) -> Result<(), GroupError> {
        let (id, _) = self.existing::<Share>(group)?;
        let (states, image) = (self.durable.share_states(), self.cluster.image());
        let is_own = |partition: &TopicIdPartition| {
            let head = states.get(id, *partition).and_then(|(_, stored)| stored.head);
            let link = image.links().of_topic(partition.topic);
            head.is_some_and(|head| !head.is_copied()) && link.is_none_or(|link| link.is_promoted())
        };
        let own = states.progress(id).map(|(partition, _)| partition).filter(is_own).map(|it| it.topic).into_set();
        for topic in own.into_iter().filter_map(|topic| image.topic(topic)) {
            effects.records.extend(states.begin(id, topic.id, topic.partition_count() as i32));
        }
        Ok(())
    }

    /// Removes a group's state in whole topics.
    pub fn delete_share_offsets(
        &self,
        request: &DeleteShareGroupOffsetsRequest,
        effects: &mut Effects,
    ) -> Result<Vec<DeletedTopic>, GroupError> {
        let (id, group) = self.existing::<Share>(&request.group_id)?;
        if !group.is_empty() {
            return Err(ErrorCode::NonEmptyGroup.into());
        }
        let (states, image) = (self.durable.share_states(), self.cluster.image());
        let known = states.progress(id).map(|(partition, _)| partition.topic).into_set();
        let answers = request.topics.iter().map(|asked| {
            let answer = DeletedTopic::default().with_topic_name(asked.topic_name.clone()).with_error_message(None);
            let error = match image.topic_id(&asked.topic_name) {
                Some(topic) if known.contains(&topic) => return answer.with_topic_id(topic),
                Some(_) => {
                    GroupError::new(ErrorCode::UnknownTopicOrPartition, "There is no offset information to delete.")
                }
                None => ErrorCode::UnknownTopicOrPartition.into(),
            };
            let (code, message) = error.into_fields();
            answer.with_error_code(code).with_error_message(message)
        });
        let answers: Vec<DeletedTopic> = answers.collect();
        let chosen = answers.iter().map(|answer| answer.topic_id).into_set();
        effects.records.extend(states.tombstones(id, |topic| chosen.contains(&topic)));
        Ok(answers)
    }

    /// Removes the states of all groups in the topics that are gone.
    pub(in crate::group::shard) fn forget_share_states(&self, is_gone: impl Fn(Uuid) -> bool, effects: &mut Effects) {
        let states = self.durable.share_states();
        effects.records.extend(states.groups().flat_map(|group| states.tombstones(group, &is_gone)));
    }
}
