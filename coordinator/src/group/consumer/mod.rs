//! A consumer group (KIP-848) as its records describe it (Kafka's `ConsumerGroup`), and the decisions about its
//! partitions.
//!
//! Three epochs chase each other. The group's epoch grows with every change of members, subscriptions or topics. An
//! `assignor` then computes a target for every member, and the target's epoch catches up. Each member approaches its
//! target by itself (`reconcile`), and has the target's epoch once it has given up what it has to.
//!
//! ```text
//!   Empty ──► Assigning ──► Reconciling ──► Stable ──► Assigning ...
//! ```
//!
//! Only [`ConsumerGroup::replay`] changes a group. The indexes count, so they are right in whatever order compaction has
//! left the records: a member may seem to hold a partition twice while the log is loaded, but not at its end.

pub(crate) mod assignor;
mod counts;
pub(crate) mod pattern;
pub(crate) mod reconcile;

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::messages::StrBytes;

use super::ids::{InstanceId, MemberId};
use super::record::{
    ConsumerRecord, CurrentAssignment, GroupEpoch, MemberState, MemberSubscription, Partitions, ResolvedPattern,
    TargetEpoch, TopicIdPartition,
};
use counts::Counts;

/// The epoch with which a member leaves.
pub(crate) const LEAVE_EPOCH: i32 = -1;
/// The epoch of a static member that has left, and keeps its partitions for its successor.
pub(crate) const STATIC_LEAVE_EPOCH: i32 = -2;

/// A consumer group. Members are shared between copies, so that an operation can work on a copy.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ConsumerGroup {
    epoch: GroupEpoch,
    target_epoch: TargetEpoch,
    members: BTreeMap<MemberId, Arc<ConsumerMember>>,
    patterns: BTreeMap<StrBytes, Arc<ResolvedPattern>>,
    /// Members that hold each partition.
    holders: Counts<TopicIdPartition>,
    /// Members that name each topic, and patterns that match it.
    topics: Counts<StrBytes>,
    /// Members that subscribe to each pattern.
    pattern_members: Counts<StrBytes>,
    /// Members with each instance id.
    static_members: BTreeMap<InstanceId, Vec<MemberId>>,
}

/// A member of a consumer group.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct ConsumerMember {
    /// Its description of itself.
    pub subscription: MemberSubscription,
    /// The partitions that it is to get; `None` until the first assignment after it has joined.
    pub target: Option<Partitions>,
    /// The partitions that it has.
    pub current: CurrentAssignment,
}

impl ConsumerMember {
    /// Whether the member speaks the classic protocol.
    pub fn is_classic(&self) -> bool {
        self.subscription.classic.is_some()
    }

    pub(crate) fn targeted(&self) -> impl Iterator<Item = TopicIdPartition> {
        self.target.iter().flatten().copied()
    }
}

impl ConsumerGroup {
    /// The group's epoch.
    pub fn epoch(&self) -> &GroupEpoch {
        &self.epoch
    }

    /// The epoch of the members' targets.
    pub fn target_epoch(&self) -> TargetEpoch {
        self.target_epoch
    }

    /// All members, by id.
    pub fn members(&self) -> impl ExactSizeIterator<Item = (&MemberId, &ConsumerMember)> + Clone {
        self.members.iter().map(|(id, member)| (id, &**member))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// A member with its id.
    pub(crate) fn member(&self, member_id: &str) -> Option<(&MemberId, &Arc<ConsumerMember>)> {
        self.members.get_key_value(member_id)
    }

    /// The member with this instance id.
    pub(crate) fn static_member(&self, instance_id: &str) -> Option<(&MemberId, &Arc<ConsumerMember>)> {
        self.member(self.static_members.get(instance_id)?.last()?)
    }

    /// Kafka's name of the group's state.
    pub fn state(&self) -> &'static str {
        match self.is_stable() {
            _ if self.is_empty() => "Empty",
            _ if self.needs_target() => "Assigning",
            false => "Reconciling",
            true => "Stable",
        }
    }

    /// Whether the targets are older than the group's epoch.
    pub(crate) fn needs_target(&self) -> bool {
        self.epoch.epoch > self.target_epoch.epoch
    }

    /// Whether every member has its target, and the targets are current.
    pub(crate) fn is_stable(&self) -> bool {
        !self.needs_target() && self.members.values().all(|member| self.is_reconciled(member))
    }

    pub(crate) fn is_reconciled(&self, member: &ConsumerMember) -> bool {
        member.current.state == MemberState::Stable && member.current.epoch == self.target_epoch.epoch
    }

    /// Whether a member other than this one holds the partition. After an upgrade, two may have to give up the same.
    pub(crate) fn is_held_by_other(&self, member: &ConsumerMember, partition: TopicIdPartition) -> bool {
        let CurrentAssignment { assigned, revoking, .. } = &member.current;
        self.holders.count(&partition)
            > u32::from(assigned.contains_key(&partition) || revoking.contains_key(&partition))
    }

    /// The topics that any member subscribes to, by name or by a resolved pattern, in no order.
    pub(crate) fn topics(&self) -> impl Iterator<Item = &StrBytes> {
        self.topics.keys()
    }

    pub(crate) fn is_subscribed_to(&self, topic: &str) -> bool {
        self.topics.contains(topic.as_bytes())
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
        self.pattern_members.keys()
    }

    pub(crate) fn has_pattern(&self, pattern: &StrBytes) -> bool {
        self.pattern_members.contains(pattern)
    }

    pub(crate) fn has_unresolved_pattern(&self) -> bool {
        self.subscribed_patterns().any(|pattern| self.resolved(pattern).is_none())
    }

    /// The patterns that have a record.
    pub(crate) fn resolved_patterns(&self) -> impl Iterator<Item = &StrBytes> {
        self.patterns.keys()
    }

    pub(crate) fn resolved(&self, pattern: &StrBytes) -> Option<&ResolvedPattern> {
        self.patterns.get(pattern).map(Arc::as_ref)
    }

    /// Applies one record. The tombstone of the group's epoch is the caller's: it removes the group.
    pub(crate) fn replay(&mut self, record: ConsumerRecord) {
        match record {
            ConsumerRecord::GroupEpoch(epoch) => self.epoch = epoch.unwrap_or_default(),
            ConsumerRecord::TargetEpoch(epoch) => self.target_epoch = epoch.unwrap_or_default(),
            ConsumerRecord::Subscription(id, Some(subscription)) => {
                self.index_subscription(&id, &subscription);
                let old = std::mem::replace(&mut self.member_mut(&id).subscription, subscription);
                self.forget_subscription(&id, &old);
            }
            ConsumerRecord::Subscription(id, None) => {
                let Some(member) = self.members.remove(&id) else { return };
                self.forget_subscription(&id, &member.subscription);
                member.current.held().for_each(|partition| self.holders.remove(&partition));
            }
            ConsumerRecord::Target(id, None) | ConsumerRecord::Current(id, None) if self.member(&id).is_none() => {}
            ConsumerRecord::Target(id, target) => self.member_mut(&id).target = target,
            ConsumerRecord::Current(id, current) => {
                let current = current.unwrap_or_default();
                self.holders.extend(current.held());
                let old = std::mem::replace(&mut self.member_mut(&id).current, current);
                old.held().for_each(|partition| self.holders.remove(&partition));
            }
            ConsumerRecord::Pattern(pattern, resolved) => {
                self.topics.extend(resolved.iter().flat_map(|resolved| resolved.topics.iter().cloned()));
                let old = match resolved {
                    Some(resolved) => self.patterns.insert(pattern, Arc::new(resolved)),
                    None => self.patterns.remove(&pattern),
                };
                old.iter().flat_map(|old| &old.topics).for_each(|topic| self.topics.remove(topic));
            }
        }
    }

    /// The member, which is created if its other records come first.
    fn member_mut(&mut self, id: &MemberId) -> &mut ConsumerMember {
        Arc::make_mut(self.members.entry(id.clone()).or_default())
    }

    fn index_subscription(&mut self, id: &MemberId, subscription: &MemberSubscription) {
        self.topics.extend(subscription.topics.iter().cloned());
        self.pattern_members.extend(subscription.pattern.clone());
        if let Some(instance_id) = &subscription.instance_id {
            self.static_members.entry(instance_id.clone()).or_default().push(id.clone());
        }
    }

    fn forget_subscription(&mut self, id: &MemberId, subscription: &MemberSubscription) {
        subscription.topics.iter().for_each(|topic| self.topics.remove(topic));
        if let Some(pattern) = &subscription.pattern {
            self.pattern_members.remove(pattern);
        }
        let Some(instance_id) = &subscription.instance_id else { return };
        let Some(ids) = self.static_members.get_mut(instance_id) else { return };
        if let Some(place) = ids.iter().position(|known| known == id) {
            ids.remove(place);
        }
        if ids.is_empty() {
            self.static_members.remove(instance_id);
        }
    }
}
