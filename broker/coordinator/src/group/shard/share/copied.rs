//! The states of a share group for a link: whole at its source, and stored at its standby.
//!
//! A copied state never replaces progress that was made here. So the link remembers nothing.

use weir_controller::record::TopicLink;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{Offset, TopicPartition};

use super::Draft;
use crate::group::record::{GroupEpoch, ShareHead, ShareRecord, TopicIdPartition};
use crate::group::shard::{Effects, GroupCoordinatorShard, GroupError, Now};
use crate::share::{CopiedStates, Progress, Sequence, State};

impl GroupCoordinatorShard {
    /// The states of a group in the topics that exist.
    pub fn share_states_to_copy(&self, group: &str) -> CopiedStates {
        let states = self.durable.share_states();
        let image = self.cluster.image();
        let whole = states.progress(group).filter_map(|(partition, progress)| {
            let name = image.topic(partition.topic)?.name.clone();
            let pages = states.get(group, partition)?.1.pages().collect();
            Some((
                TopicPartition::new(name, partition.index),
                Some(State { base: Sequence::default(), progress, pages }),
            ))
        });
        CopiedStates(whole.collect())
    }

    /// Stores the states of the source's group, and creates the group if there is none. Refuses all of them with
    /// NON_EMPTY_GROUP if the group is in use here.
    pub fn copy_share_states(
        &mut self,
        now: Now,
        group: &str,
        copied: &CopiedStates,
        effects: &mut Effects,
    ) -> Result<(), GroupError> {
        let mut draft: Draft = self.draft_or_new(now, group)?;
        let image = draft.image.clone();
        let states = self.durable.share_states();
        let head_of = |partition| states.get(group, partition).and_then(|(_, stored)| stored.head);
        let is_own = |partition: TopicIdPartition| {
            let head = head_of(partition).filter(|_| image.topic(partition.topic).is_some());
            head.is_some_and(|head| is_own(&head, image.links().of_topic(partition.topic).map(|it| &**it)))
        };
        if !draft.group.is_empty() || states.progress(group).any(|(partition, _)| is_own(partition)) {
            return Err(ErrorCode::NonEmptyGroup.into());
        }
        let beginning = State { base: Sequence::default(), progress: Progress::at(Offset(0)), pages: Vec::new() };
        let mut records = Vec::new();
        for (name, state) in &copied.0 {
            let topic = image.topic_by_name(&name.topic).filter(|topic| topic.partition(name.partition).is_some());
            let origin = topic.and_then(|topic| Some((topic.id, image.links().of_topic(topic.id)?)));
            let (topic, origin) = origin.ok_or(ErrorCode::UnknownTopicOrPartition)?;
            let partition = TopicIdPartition { topic, index: name.partition.get() };
            let state = match (head_of(partition), state) {
                // A queue that was deleted after the promotion stays deleted.
                (None, _) if origin.is_promoted() => continue,
                (Some(_), None) => continue,
                (_, state) => state.as_ref().unwrap_or(&beginning),
            };
            records.extend(states.copy(&draft.id, partition, state));
        }
        if !records.is_empty() && self.durable.group(&draft.id).is_none() {
            draft.write(ShareRecord::GroupEpoch(Some(GroupEpoch::default())));
        }
        draft.records.extend(records);
        self.emit(draft, effects);
        Ok(())
    }
}

/// Whether a state has progress or a reset of this cluster. A link raises the leader epochs when it takes a topic over, so
/// progress from before that does not count.
fn is_own(head: &ShareHead, origin: Option<&TopicLink>) -> bool {
    match origin {
        None => true,
        Some(origin) if origin.is_promoted() => !head.is_copied(),
        Some(origin) => head.leader_epoch >= origin.first_own_epoch,
    }
}
