//! A group with epochs as its records describe it: what consumer, share and streams groups have in common.
//!
//! Three epochs chase each other. The group's epoch grows with every change of members, subscriptions or topics. An
//! assignor then computes a target for every member, and the target's epoch catches up. Each member approaches its
//! target by itself (`reconcile`), and has the target's epoch once it has given up what it has to.
//!
//! ```text
//!   Empty ──► Assigning ──► Reconciling ──► Stable ──► Assigning ...
//! ```
//!
//! Only [`EpochGroup::replay`] changes a group. The indexes count, so they are right in whatever order compaction has
//! left the records: a member may seem to hold a unit twice while the log is loaded, but not at its end.

mod counts;
mod kind;
pub(crate) mod reconcile;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub(crate) use counts::Counts;
pub use kind::{Kind, Subscription};

use super::ids::{GroupId, InstanceId, MemberId};
use super::record::{CoordinatorRecord, CurrentAssignment, GroupEpoch, GroupRecord, MemberState, TargetEpoch};

/// The epoch with which a member leaves.
pub(crate) const LEAVE_EPOCH: i32 = -1;
/// The epoch of a static member that has left, and keeps its units for its successor.
pub(crate) const STATIC_LEAVE_EPOCH: i32 = -2;
/// The rebalance timeout of a heartbeat that leaves it out.
pub(crate) const SAME_TIMEOUT: i32 = -1;

/// A group. Members are shared between copies, so that an operation can work on a copy.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EpochGroup<K: Kind> {
    epoch: GroupEpoch,
    target_epoch: TargetEpoch,
    members: BTreeMap<MemberId, Arc<EpochMember<K>>>,
    /// Members that hold each unit.
    holders: Counts<K::Unit>,
    /// Members with each instance id.
    static_members: BTreeMap<InstanceId, Vec<MemberId>>,
    own: K,
}

/// A member of a group with epochs.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct EpochMember<K: Kind> {
    /// Its description of itself.
    pub subscription: K::Subscription,
    /// The units that it is to get; `None` until the first assignment after it has joined.
    pub target: Option<BTreeSet<K::Unit>>,
    /// The units that it has.
    pub current: CurrentAssignment<K::Unit>,
}

impl<K: Kind> Default for EpochGroup<K> {
    fn default() -> Self {
        let (epoch, target_epoch, members, holders, static_members, own) = Default::default();
        Self { epoch, target_epoch, members, holders, static_members, own }
    }
}

impl<K: Kind> Default for EpochMember<K> {
    fn default() -> Self {
        Self { subscription: K::Subscription::default(), target: None, current: CurrentAssignment::default() }
    }
}

impl<K: Kind> EpochMember<K> {
    /// Whether the member speaks the classic protocol.
    pub fn is_classic(&self) -> bool {
        self.subscription.classic_session_timeout_ms().is_some()
    }

    pub(crate) fn targeted(&self) -> impl Iterator<Item = K::Unit> {
        self.target.iter().flatten().cloned()
    }
}

impl<K: Kind> EpochGroup<K> {
    /// The group's epoch.
    pub fn epoch(&self) -> &GroupEpoch {
        &self.epoch
    }

    /// The epoch of the members' targets.
    pub fn target_epoch(&self) -> TargetEpoch {
        self.target_epoch
    }

    /// All members, by id.
    pub fn members(&self) -> impl ExactSizeIterator<Item = (&MemberId, &EpochMember<K>)> + Clone {
        self.members.iter().map(|(id, member)| (id, &**member))
    }

    pub(crate) fn own(&self) -> &K {
        &self.own
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.members.is_empty()
    }

    /// A member with its id.
    pub(crate) fn member(&self, member_id: &str) -> Option<(&MemberId, &Arc<EpochMember<K>>)> {
        self.members.get_key_value(member_id)
    }

    /// A member's name for people. Its id is random, so the name has the client's id and only the start of that.
    pub(crate) fn name_of(&self, member_id: &str) -> Option<String> {
        let client = self.member(member_id)?.1.subscription.client_id();
        Some(if member_id.starts_with(client) { member_id.to_owned() } else { format!("{client}-{member_id:.8}") })
    }

    /// The member with this instance id.
    pub(crate) fn static_member(&self, instance_id: &str) -> Option<(&MemberId, &Arc<EpochMember<K>>)> {
        self.member(self.static_members.get(instance_id)?.last()?)
    }

    /// Kafka's name of the step of a rebalance that the group has reached.
    pub(crate) fn progress(&self) -> &'static str {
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

    pub(crate) fn is_reconciled(&self, member: &EpochMember<K>) -> bool {
        member.current.state == MemberState::Stable && member.current.epoch == self.target_epoch.epoch
    }

    /// The number of members other than this one that hold the unit.
    pub(crate) fn other_holders(&self, member: &EpochMember<K>, unit: &K::Unit) -> u32 {
        self.holders.count(unit).saturating_sub(u32::from(member.current.held_since(unit).is_some()))
    }

    /// Whether a member other than this one holds the unit. After an upgrade, two may have to give up the same.
    pub(crate) fn is_held_by_other(&self, member: &EpochMember<K>, unit: &K::Unit) -> bool {
        self.other_holders(member, unit) > 0
    }

    /// The tombstones that remove the whole group, in the order that Kafka demands of a log.
    pub(crate) fn tombstones(&self, id: &GroupId) -> Vec<CoordinatorRecord> {
        let members = || self.members.keys().cloned();
        let records = (members().map(|id| GroupRecord::Current(id, None)))
            .chain(members().map(|id| GroupRecord::Target(id, None)))
            .chain([GroupRecord::TargetEpoch(None)])
            .chain(members().map(|id| GroupRecord::Subscription(id, None)))
            .chain(self.own.tombstones().into_iter().map(GroupRecord::Own))
            .chain([GroupRecord::GroupEpoch(None)]);
        records.map(|record| K::record(id.clone(), record)).collect()
    }

    /// Applies one record. The tombstone of the group's epoch is the caller's: it removes the group.
    pub(crate) fn replay(&mut self, record: GroupRecord<K>) {
        match record {
            GroupRecord::GroupEpoch(epoch) => self.epoch = epoch.unwrap_or_default(),
            GroupRecord::TargetEpoch(epoch) => self.target_epoch = epoch.unwrap_or_default(),
            GroupRecord::Subscription(id, Some(subscription)) => {
                self.index_subscription(&id, &subscription);
                let old = std::mem::replace(&mut self.member_mut(&id).subscription, subscription);
                self.forget_subscription(&id, &old);
            }
            GroupRecord::Subscription(id, None) => {
                let Some(member) = self.members.remove(&id) else { return };
                self.forget_subscription(&id, &member.subscription);
                member.current.held().for_each(|unit| self.holders.remove(&unit));
            }
            GroupRecord::Target(id, None) | GroupRecord::Current(id, None) if self.member(&id).is_none() => {}
            GroupRecord::Target(id, target) => self.member_mut(&id).target = target,
            GroupRecord::Current(id, current) => {
                let current = current.unwrap_or_default();
                self.holders.extend(current.held());
                let old = std::mem::replace(&mut self.member_mut(&id).current, current);
                old.held().for_each(|unit| self.holders.remove(&unit));
            }
            GroupRecord::Own(record) => self.own.replay(record),
        }
    }

    /// The member, which is created if its other records come first.
    fn member_mut(&mut self, id: &MemberId) -> &mut EpochMember<K> {
        Arc::make_mut(self.members.entry(id.clone()).or_default())
    }

    fn index_subscription(&mut self, id: &MemberId, subscription: &K::Subscription) {
        self.own.index(subscription);
        if let Some(instance_id) = subscription.instance_id() {
            self.static_members.entry(instance_id.clone()).or_default().push(id.clone());
        }
    }

    fn forget_subscription(&mut self, id: &MemberId, subscription: &K::Subscription) {
        self.own.forget(subscription);
        let Some(instance_id) = subscription.instance_id() else { return };
        let Some(ids) = self.static_members.get_mut(instance_id) else { return };
        if let Some(place) = ids.iter().position(|known| known == id) {
            ids.remove(place);
        }
        if ids.is_empty() {
            self.static_members.remove(instance_id);
        }
    }
}
