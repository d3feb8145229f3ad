//! Groups as the console shows them: a summary of each, and the rebalances of one.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use weir_protocol::messages::StrBytes;
use weir_protocol::ordered::Ordered;

use super::{ClassicGroup, ClassicState, GroupCoordinatorShard, GroupMetadataValue, GroupView};
use crate::group::epochs::{EpochGroup, Kind};
use crate::group::group_type::GroupType;
use crate::group::ids::{GroupId, MemberId};
use crate::group::record::{EmbeddedAssignment, MemberState};
use crate::group::timeline::{NamedUnit, Rebalance, Shifts};

/// A group of any kind, in brief.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GroupSummary {
    /// Its id.
    pub id: GroupId,
    /// Its kind.
    pub group_type: GroupType,
    /// Kafka's name of its state.
    pub state: StrBytes,
    /// The number of its members.
    pub members: usize,
    /// The topics that its members subscribe to, in no order.
    pub topics: Vec<StrBytes>,
    /// The wall-clock times at which its last rebalances ended, newest first. A running one has its start.
    pub rebalanced_ms: Vec<i64>,
}

/// The recent past of a group.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct GroupHistory {
    /// Its present state.
    pub summary: GroupSummary,
    /// Its rebalances, newest first.
    pub rebalances: Vec<Rebalance>,
    /// A member that the present rebalance waits for.
    pub awaited: Option<String>,
    /// The wall-clock time of its last commit.
    pub last_commit_ms: Option<i64>,
}

impl GroupCoordinatorShard {
    /// The summary of a group, if there is one.
    pub fn summary(&self, group_id: &str) -> Option<GroupSummary> {
        let ((id, stored), view) = (self.durable.entry(group_id)?, self.view(group_id)?);
        let (members, mut topics) = match view {
            GroupView::Live(group) => {
                (group.members().len(), group.subscribed_topics().into_iter().flatten().cloned().collect())
            }
            GroupView::Stored(_) => (0, Vec::new()),
            GroupView::Consumer(group) => members_and_topics(group),
            GroupView::Share(group) => members_and_topics(group),
            GroupView::Streams(group) => members_and_topics(group),
        };
        if let GroupView::Streams(group) = view {
            // A topology also names the topics that it only writes.
            topics.retain(|topic| group.is_subscribed_to(topic));
        }
        let end_ms = |it: &Rebalance| it.began.wall_ms.saturating_add_unsigned(it.took_ms.unwrap_or(0));
        let rebalanced_ms = self.soft.timeline.of(group_id).map(end_ms).collect();
        Some(GroupSummary {
            id: id.clone(),
            group_type: stored.group_type(),
            state: view.state(),
            members,
            topics,
            rebalanced_ms,
        })
    }

    /// The recent past of a group, if there is one.
    pub fn history(&self, group_id: &str) -> Option<GroupHistory> {
        let awaited = match self.view(group_id)? {
            GroupView::Live(group) => match group.state() {
                ClassicState::PreparingRebalance => {
                    group.members().find(|it| !it.is_awaiting_join()).map(|it| it.id.to_string())
                }
                ClassicState::CompletingRebalance => group.leader().map(MemberId::to_string),
                ClassicState::Empty | ClassicState::Stable => None,
            },
            GroupView::Stored(_) | GroupView::Share(_) => None,
            GroupView::Consumer(group) => awaited(group),
            GroupView::Streams(group) => awaited(group),
        };
        let offsets = self.durable.offsets().of_group(group_id).into_iter().flatten().flat_map(|(_, it)| it.values());
        Some(GroupHistory {
            summary: self.summary(group_id)?,
            rebalances: self.soft.timeline.of(group_id).cloned().collect(),
            awaited,
            last_commit_ms: offsets.map(|offset| offset.value.commit_timestamp_ms).max(),
        })
    }
}

fn members_and_topics<K: Kind>(group: &EpochGroup<K>) -> (usize, Vec<StrBytes>) {
    (group.members().len(), group.own().topics().cloned().collect())
}

/// A member that is behind its target, and does not itself wait for another.
fn awaited<K: Kind>(group: &EpochGroup<K>) -> Option<String> {
    let mut behind = group.members().filter(|(_, member)| !group.is_reconciled(member));
    behind.find(|(_, member)| member.current.state != MemberState::Unreleased).and_then(|(id, _)| group.name_of(id))
}

/// The differences between the stored generation of a classic group and its new one. Only consumers' assignments can be read.
pub(super) fn classic_shifts(stored: Option<&GroupMetadataValue>, group: &ClassicGroup) -> Shifts {
    let mut shifts = Shifts::default();
    if !group.uses_consumer_protocol() {
        return shifts;
    }
    let mut assignments: BTreeMap<&str, [Option<&Bytes>; 2]> = BTreeMap::new();
    for member in stored.iter().flat_map(|stored| &stored.members) {
        assignments.entry(&member.member_id).or_default()[0] = Some(&member.assignment);
    }
    for member in group.members() {
        assignments.entry(&member.id).or_default()[1] = Some(&member.assignment);
    }
    for (member, both) in assignments.into_iter().filter(|(_, [old, new])| old != new) {
        let both = both.map(|bytes| bytes.and_then(|bytes| EmbeddedAssignment::decode(bytes).ok()).unwrap_or_default());
        let [old, new] = both.each_ref().map(units);
        shifts.note(member, false, old.difference(&new).copied());
        shifts.note(member, true, new.difference(&old).copied());
    }
    shifts
}

fn units(assignment: &EmbeddedAssignment) -> BTreeSet<NamedUnit<'_>> {
    let topics = assignment.partitions.iter();
    topics
        .flat_map(|(topic, indexes)| {
            indexes.iter().map(|&partition| NamedUnit { source: topic, is_task: false, partition })
        })
        .into_set()
}
