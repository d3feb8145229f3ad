//! Computes the members' targets for the group's epoch (Kafka's `TargetAssignmentBuilder`).

use std::collections::BTreeMap;

use weir_controller::image::{MetadataImage, Topic};
use weir_protocol::ordered::Ordered;

use super::Draft;
use crate::group::config::ConsumerConfig;
use crate::group::consumer::assignor::{Assignor, GroupSpec, MemberSpec, Rack, TopicSpec};
use crate::group::consumer::{ConsumerGroup, ConsumerMember};
use crate::group::record::TopicIdPartition;

/// The offered assignor that most members ask for; of equals, and without any wish, the first that is offered.
pub(super) fn preferred_assignor(group: &ConsumerGroup, config: &ConsumerConfig) -> Assignor {
    let votes = |assignor: &Assignor| {
        group.members().filter(|(_, member)| member.subscription.assignor.as_deref() == Some(assignor.name())).count()
    };
    config.assignors.iter().copied().rev().max_by_key(votes).unwrap_or(Assignor::Uniform)
}

impl Draft {
    pub(super) fn assignor(&self) -> Assignor {
        preferred_assignor(&self.group, &self.config.consumer)
    }

    /// Whether each subscribed partition is in the target of exactly one member that subscribes to it.
    pub(super) fn has_complete_targets(&self) -> bool {
        let of_members = self.group.members().flat_map(|(_, member)| {
            member.targeted().filter(move |partition| self.subscribes(member, partition.topic))
        });
        let subscribed = self.group.topics().filter_map(|name| self.image.topic_by_name(name)).flat_map(|topic| {
            topic.partitions().map(move |(index, _)| TopicIdPartition { topic: topic.id, index: index.0 })
        });
        let (mut targeted, mut subscribed): (Vec<_>, Vec<_>) = (of_members.collect(), subscribed.collect());
        targeted.sort_unstable();
        subscribed.sort_unstable();
        targeted == subscribed
    }

    /// Writes new targets if the present ones are outdated, and old enough.
    pub(super) fn assign_if_due(&mut self) {
        if !self.group.needs_target() || !self.may_assign() {
            return;
        }
        let (group, assignor) = (self.group.clone(), self.assignor());
        self.write_targets(assignor.name(), assignor.assign(&spec(&group, &self.image)));
    }
}

fn spec<'a>(group: &'a ConsumerGroup, image: &MetadataImage) -> GroupSpec<'a> {
    let racks = group.members().filter_map(|(_, member)| member.subscription.rack.as_deref()).into_set();
    let racks: BTreeMap<&str, Rack> = racks.into_iter().zip(0..).into_map();
    let topics = group.topics().filter_map(|name| Some((name.as_str(), &**image.topic_by_name(name)?))).into_map();
    let places: BTreeMap<&str, usize> = topics.keys().copied().zip(0..).into_map();
    let member_spec = |(_, member): (_, &'a ConsumerMember)| {
        let mut topics: Vec<usize> =
            group.topics_of(member).filter_map(|it| places.get(it.as_str()).copied()).collect();
        topics.sort_unstable();
        topics.dedup();
        MemberSpec {
            instance_id: member.subscription.instance_id.as_deref(),
            rack: member.subscription.rack.as_deref().map(|rack| racks[rack]),
            topics,
            previous: member.target.as_ref(),
            assigned: &member.current.assigned,
        }
    };
    let topic_spec = |topic: &Topic| {
        let rack_of = |broker| racks.get(image.broker(broker)?.rack.as_deref()?).copied();
        let replicas = topic.partitions().map(|(_, partition)| partition.replicas.iter().copied());
        let racks = replicas.map(|brokers| brokers.filter(|_| !racks.is_empty()).filter_map(rack_of).collect());
        TopicSpec { id: topic.id, racks: racks.collect() }
    };
    GroupSpec {
        topics: topics.into_values().map(topic_spec).collect(),
        members: group.members().map(member_spec).collect(),
    }
}
