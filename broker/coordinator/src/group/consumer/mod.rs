//! A consumer group (KIP-848, Kafka's `ConsumerGroup`): a group with epochs whose members subscribe to topics, by name or by
//! regular expression, and get partitions for themselves alone.

pub(crate) mod assignor;
pub(crate) mod pattern;

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_controller::image::MetadataImage;
use weir_protocol::messages::StrBytes;

use super::epochs::{Counts, EpochGroup, EpochMember, Kind};
use super::group_type::GroupType;
use super::ids::GroupId;
use super::record::{ConsumerRecord, CoordinatorRecord, MemberSubscription, ResolvedPattern, TopicIdPartition};
use super::state::Group;
use super::timeline::NamedUnit;

/// A consumer group.
pub type ConsumerGroup = EpochGroup<Consumer>;

/// A member of a consumer group.
pub type ConsumerMember = EpochMember<Consumer>;

/// The topics and patterns of a consumer group.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Consumer {
    patterns: BTreeMap<StrBytes, Arc<ResolvedPattern>>,
    /// Members that name each topic, and patterns that match it.
    topics: Counts<StrBytes>,
    /// Members that subscribe to each pattern.
    pattern_members: Counts<StrBytes>,
}

impl Kind for Consumer {
    const TYPE: GroupType = GroupType::Consumer;

    type Unit = TopicIdPartition;
    type Subscription = MemberSubscription;
    /// A regular expression with the topics that match it.
    type Own = (StrBytes, Option<ResolvedPattern>);

    fn of(group: &Group) -> Option<&Arc<ConsumerGroup>> {
        if let Group::Consumer(group) = group { Some(group) } else { None }
    }

    fn record(group: GroupId, record: ConsumerRecord) -> CoordinatorRecord {
        CoordinatorRecord::Consumer { group, record: Box::new(record) }
    }

    fn topics(&self) -> impl Iterator<Item = &StrBytes> {
        self.topics.keys()
    }

    fn named<'a>(unit: &'a TopicIdPartition, image: &'a MetadataImage) -> Option<NamedUnit<'a>> {
        Some(NamedUnit { source: &image.topic(unit.topic)?.name, is_task: false, partition: unit.index })
    }

    fn replay(&mut self, (pattern, resolved): Self::Own) {
        self.topics.extend(resolved.iter().flat_map(|resolved| resolved.topics.iter().cloned()));
        let old = match resolved {
            Some(resolved) => self.patterns.insert(pattern, Arc::new(resolved)),
            None => self.patterns.remove(&pattern),
        };
        old.iter().flat_map(|old| &old.topics).for_each(|topic| self.topics.remove(topic));
    }

    fn is_tombstone((_, resolved): &Self::Own) -> bool {
        resolved.is_none()
    }

    fn tombstones(&self) -> Vec<Self::Own> {
        self.patterns.keys().map(|pattern| (pattern.clone(), None)).collect()
    }

    fn index(&mut self, subscription: &MemberSubscription) {
        self.topics.extend(subscription.topics.iter().cloned());
        self.pattern_members.extend(subscription.pattern.clone());
    }

    fn forget(&mut self, subscription: &MemberSubscription) {
        subscription.topics.iter().for_each(|topic| self.topics.remove(topic));
        if let Some(pattern) = &subscription.pattern {
            self.pattern_members.remove(pattern);
        }
    }
}

impl ConsumerGroup {
    /// Kafka's name of the group's state.
    pub fn state(&self) -> &'static str {
        self.progress()
    }

    /// The topics that any member subscribes to, by name or by a resolved pattern, in no order.
    pub(crate) fn topics(&self) -> impl Iterator<Item = &StrBytes> {
        self.own().topics.keys()
    }

    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.own().topics.contains(topic.as_bytes())
    }

    /// The topics of one member; one may occur twice. A pattern that is not resolved yet matches nothing.
    pub(crate) fn topics_of<'a>(&'a self, member: &'a ConsumerMember) -> impl Iterator<Item = &'a StrBytes> {
        member.subscription.topics.iter().chain(self.matches_of(member))
    }

    /// Whether one member subscribes to the topic.
    pub(crate) fn subscribes(&self, member: &ConsumerMember, topic: &str) -> bool {
        let contains = |names: &[StrBytes]| names.binary_search_by(|name| name.as_str().cmp(topic)).is_ok();
        contains(&member.subscription.topics) || contains(self.matches_of(member))
    }

    fn matches_of(&self, member: &ConsumerMember) -> &[StrBytes] {
        let resolved = member.subscription.pattern.as_ref().and_then(|pattern| self.resolved(pattern));
        resolved.map_or(&[], |resolved| &resolved.topics)
    }

    /// The patterns that members subscribe to, in no order.
    pub(crate) fn subscribed_patterns(&self) -> impl Iterator<Item = &StrBytes> {
        self.own().pattern_members.keys()
    }

    pub(crate) fn has_pattern(&self, pattern: &StrBytes) -> bool {
        self.own().pattern_members.contains(pattern)
    }

    pub(crate) fn has_unresolved_pattern(&self) -> bool {
        self.subscribed_patterns().any(|pattern| self.resolved(pattern).is_none())
    }

    /// The patterns that have a record.
    pub(crate) fn resolved_patterns(&self) -> impl Iterator<Item = &StrBytes> {
        self.own().patterns.keys()
    }

    pub(crate) fn resolved(&self, pattern: &StrBytes) -> Option<&ResolvedPattern> {
        self.own().patterns.get(pattern).map(Arc::as_ref)
    }
}
