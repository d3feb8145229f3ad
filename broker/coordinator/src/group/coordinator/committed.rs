//! Committed offsets: of all groups, for metrics, and of one group before they are deleted or replaced.

use std::cell::LazyCell;
use std::time::Instant;

use weir_private::undo::GroupOffset;

use super::GroupCoordinator;
use crate::group::ids::GroupId;
use crate::group::shard::hidden_topic;
use crate::group::state::TopicOffsets;

/// Most groups that are visited while their shard stays locked, so that a commit waits for microseconds.
const GROUPS_AT_ONCE: usize = 100;

impl GroupCoordinator {
    /// Returns the offsets of a group that a request deletes or replaces. `is_lost` selects them by topic, partition and offset.
    /// With `only_of_members`, the group must be empty. An offset must have been committed before the last member left, unless the
    /// group's last change `is_undone`.
    pub fn offsets_to_keep(
        &self,
        group_id: &str,
        only_of_members: bool,
        is_undone: impl Fn() -> bool,
        is_lost: impl Fn(&str, i32, i64) -> bool,
    ) -> Vec<GroupOffset> {
        let read = self.runtime.read(self.runtime.partition_of(group_id), |shard| {
            let until_ms = if only_of_members { shard.left_at_ms(group_id) } else { Some(i64::MAX) };
            let Some(until_ms) = until_ms else { return Vec::new() };
            let is_undone = LazyCell::new(is_undone);
            let topics = shard.durable().offsets().of_group(group_id);
            let topics = topics.into_iter().flatten().filter(|(topic, _)| hidden_topic(topic).is_none());
            let offsets =
                topics.flat_map(|(topic, offsets)| offsets.iter().map(move |(index, it)| (topic, *index, &it.value)));
            let lost = offsets.filter(|(topic, partition, value)| {
                is_lost(topic, *partition, value.offset) && (value.commit_timestamp_ms <= until_ms || *is_undone)
            });
            Vec::from_iter(lost.map(|(topic, partition, value)| GroupOffset {
                topic: topic.to_string(),
                topic_id: value.topic_id,
                partition,
                offset: value.offset,
                metadata: value.metadata.to_string(),
            }))
        });
        read.unwrap_or_default()
    }

    /// Calls `visit` with each group that this broker coordinates and its offsets. Leaves out shards that are busy until
    /// `deadline`. The shard is locked during a visit, but not all the time between two.
    pub fn for_each_with_offsets(&self, deadline: Instant, mut visit: impl FnMut(&GroupId, &TopicOffsets)) {
        for partition in self.runtime.partitions() {
            let mut last: Option<GroupId> = None;
            loop {
                let visited = self.runtime.read_until(partition, deadline, |shard| {
                    let groups = shard.durable().offsets().after(last.as_ref()).take(GROUPS_AT_ONCE);
                    groups.inspect(|(group, offsets)| visit(group, offsets)).last().map(|(group, _)| group.clone())
                });
                last = visited.flatten();
                if last.is_none() {
                    break;
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::sync::Arc;

    use weir_protocol::ids::{LeaderEpoch, PartitionIndex};
    use weir_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
    use weir_protocol::messages::{GroupId as WireGroupId, OffsetCommitRequest, StrBytes, TopicName};

    use super::*;
    use crate::clock::SystemClock;
    use crate::group::GroupConfig;
    use crate::tests::memory_log::MemoryLog;

    const PARTITION: PartitionIndex = PartitionIndex(0);

    /// A coordinator whose groups have one committed offset each.
    fn coordinator(groups: &[String]) -> GroupCoordinator {
        let log = Arc::new(MemoryLog::default());
        let coordinator = GroupCoordinator::new(GroupConfig::default(), log, SystemClock::start());
        coordinator.runtime.load(PARTITION, LeaderEpoch(1), std::iter::empty::<Result<_, Infallible>>()).unwrap();
        for group in groups {
            let partition = OffsetCommitRequestPartition::default().with_committed_offset(7);
            let topic = OffsetCommitRequestTopic::default()
                .with_name(TopicName(StrBytes::from_static_str("t")))
                .with_partitions(vec![partition]);
            let request = OffsetCommitRequest::default()
                .with_group_id(WireGroupId(StrBytes::from_string(group.clone())))
                .with_topics(vec![topic]);
            let committed = coordinator.runtime.run(PARTITION, |shard, now, effects| {
                shard.commit_offsets(now, 9, &request, effects).topics[0].partitions[0].error_code
            });
            assert_eq!(committed.map(|committed| committed.value), Ok(0));
        }
        coordinator
    }

    fn visited(coordinator: &GroupCoordinator) -> Vec<String> {
        let mut visited = Vec::new();
        coordinator.for_each_with_offsets(Instant::now(), |group, offsets| {
            assert_eq!(offsets.len(), 1);
            visited.push(group.as_str().to_owned());
        });
        visited
    }

    #[test]
    fn each_group_is_visited_once_however_many_there_are() {
        for count in [0, 1, GROUPS_AT_ONCE, 2 * GROUPS_AT_ONCE + 1] {
            let groups: Vec<_> = (0..count).map(|number| format!("group-{number:04}")).collect();
            assert_eq!(visited(&coordinator(&groups)), groups);
        }
    }

    #[test]
    fn a_busy_shard_is_left_out() {
        let coordinator = coordinator(&["g".to_owned()]);
        // The shard is locked while it is read.
        assert_eq!(coordinator.runtime.read(PARTITION, |_| visited(&coordinator)), Ok(Vec::new()));
    }
}
