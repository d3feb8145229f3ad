//! Decides when a share group needs an epoch, and which partitions its members get.

use std::collections::BTreeMap;

use weir_controller::image::Topic;
use weir_protocol::messages::StrBytes;
use weir_protocol::ordered::Ordered;

use super::Draft;
use crate::group::epochs::{EpochMember, Kind};
use crate::group::ids::MemberId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{CurrentAssignment, MemberSubscription, Partitions, ShareRecord, TopicIdPartition};
use crate::group::share::Share;
use crate::group::share::assignor::{self, SharedTopic};

impl Draft {
    /// Stores what a member tells about itself, and begins an epoch if that or new metadata needs one. Returns whether the
    /// member's topics have changed.
    pub(super) fn subscribe(&mut self, member_id: &MemberId, updated: Option<MemberSubscription>) -> bool {
        let is_new = self.group.member(member_id).is_none();
        let has_other_topics =
            updated.as_ref().is_some_and(|new| new.topics != self.member(member_id).subscription.topics);
        if updated.is_some() {
            self.write(ShareRecord::Subscription(member_id.clone(), updated));
        }
        let cause = match has_other_topics {
            true if is_new => Some(RebalanceCause::Joined(member_id.clone())),
            true => Some(RebalanceCause::Resubscribed(member_id.clone())),
            false => self.find_outdated_targets(Self::has_complete_targets),
        };
        if let Some(cause) = cause {
            self.begin_epoch(&cause);
        }
        has_other_topics
    }

    /// Whether each member has a target, and each subscribed partition is in one. In a group that is not divided, each is in
    /// the targets of all its subscribers. Stored targets may give it to only some of them.
    fn has_complete_targets(&self) -> bool {
        let targeted = self.group.members().flat_map(|(_, member)| member.targeted()).into_set();
        let topics = self.group.own().topics().filter_map(|name| self.image.topic_by_name(name));
        let pairs_of = |member: &EpochMember<Share>| self.topics_of(member).map(Topic::partition_count).sum::<usize>();
        let pairs = self.group.members().map(|(_, member)| pairs_of(member)).sum();
        let is_divided = assignor::team_count(self.group.members().len(), usize::MAX, pairs) > 1;
        let is_whole = |member: &EpochMember<Share>| is_divided || member.targeted().count() >= pairs_of(member);
        self.group.members().all(|(_, member)| member.target.is_some() && is_whole(member))
            && topics.flat_map(|topic| partitions(topic)).all(|partition| targeted.contains(&partition))
    }

    /// The member's topics that exist.
    fn topics_of<'a>(&'a self, member: &'a EpochMember<Share>) -> impl Iterator<Item = &'a Topic> {
        member.subscription.topics.iter().filter_map(|name| self.image.topic_by_name(name)).map(|topic| &**topic)
    }

    /// Writes new targets if the present ones are outdated, and old enough.
    pub(super) fn assign_if_due(&mut self) {
        if !self.group.needs_target() || !self.may_assign() {
            return;
        }
        let mut subscribers: BTreeMap<&StrBytes, Vec<usize>> = BTreeMap::new();
        for (place, (_, member)) in self.group.members().enumerate() {
            member.subscription.topics.iter().for_each(|name| subscribers.entry(name).or_default().push(place));
        }
        let topics = subscribers.into_iter().filter_map(|(name, subscribers)| {
            let topic = self.image.topic_by_name(name)?;
            Some(SharedTopic { id: topic.id, partitions: topic.partition_count() as i32, subscribers })
        });
        let previous: Vec<_> = self.group.members().map(|(_, member)| member.target.as_ref()).collect();
        let targets = assignor::assign(&topics.collect::<Vec<_>>(), &previous);
        self.write_targets(assignor::NAME, targets);
    }

    /// Gives one member a target while those of the others stay: the share of a team, and the partitions that no other member
    /// has. So members that join together write a few records each.
    pub(super) fn assign_in_advance(&mut self, member_id: &MemberId) {
        let member = self.member(member_id);
        let all = self.topics_of(&member).flat_map(partitions).into_set();
        let members = self.group.members().len();
        let teams = assignor::team_count(members, all.len(), members * all.len());
        let is_taken = |(place, partition): &(usize, TopicIdPartition)| {
            place % teams == members % teams || self.group.other_holders(&member, partition) == 0
        };
        let target: Partitions = all.into_iter().enumerate().filter(is_taken).map(|(_, it)| it).into_set();
        if member.target.as_ref() != Some(&target) {
            self.write(ShareRecord::Target(member_id.clone(), Some(target)));
        }
    }

    /// The member's next assignment, which is its whole target at once; `None` if it keeps its present one.
    pub(super) fn next_assignment(&self, member: &EpochMember<Share>, is_starting: bool) -> Option<CurrentAssignment> {
        if self.group.is_reconciled(member) && !is_starting {
            return None;
        }
        let existing = member.targeted().filter(|partition| self.image.topic(partition.topic).is_some());
        let (epoch, previous_epoch) = (self.group.target_epoch().epoch, member.current.epoch);
        let assigned = existing.map(|partition| (partition, 0)).collect();
        let next = CurrentAssignment { epoch, previous_epoch, assigned, ..CurrentAssignment::default() };
        (epoch != previous_epoch || next.assigned != member.current.assigned).then_some(next)
    }
}

fn partitions(topic: &Topic) -> impl Iterator<Item = TopicIdPartition> {
    topic.partitions().map(|(index, _)| TopicIdPartition { topic: topic.id, index: index.0 })
}
