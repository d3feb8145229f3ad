//! Begins a group's epochs, and stores the members' targets for them.
//!
//! Topics are compared by a hash that the log keeps, so a change is noticed that happened while no broker ran the group. Targets
//! are computed at most once in the group's assignment interval (KIP-1263), so that members that start together share the work.

use std::collections::BTreeSet;
use std::hash::Hasher;
use std::sync::Arc;

use siphasher::sip::SipHasher13;
use weir_protocol::messages::StrBytes;

use super::Draft;
use crate::group::epochs::Kind;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{AssignmentBasis, GroupEpoch, GroupRecord, TargetEpoch};

impl<K: Kind> Draft<K> {
    /// The reason why the group needs an epoch although no member has changed, if there is one.
    pub(crate) fn find_outdated_targets(&mut self, are_complete: impl FnOnce(&Self) -> bool) -> Option<RebalanceCause> {
        let has_checked = std::mem::replace(&mut self.watch.has_checked_targets, true);
        if self.has_new_metadata && self.compare_topics() != self.group.epoch().metadata_hash {
            return Some(RebalanceCause::TopicsChanged);
        }
        // A load skips a record that it cannot read, and the log may keep only the first batches of an operation.
        let is_sound = has_checked || self.group.needs_target() || are_complete(self);
        (!is_sound).then_some(RebalanceCause::IncompleteTargets)
    }

    pub(crate) fn begin_epoch(&mut self, cause: &RebalanceCause) {
        self.begin_epoch_on(self.group.epoch().basis.clone(), cause);
    }

    pub(crate) fn begin_epoch_on(&mut self, basis: AssignmentBasis, cause: &RebalanceCause) {
        let epoch = self.group.epoch().epoch.max(self.group.target_epoch().epoch).saturating_add(1);
        self.news.causes.push(cause.clone());
        let (metadata_hash, cause) = (self.compare_topics(), cause.to_string());
        tracing::info!(group = %self.id, epoch, members = self.group.members().len(), cause, "group rebalances");
        let cause = Some(StrBytes::from_string(cause));
        self.write(GroupRecord::GroupEpoch(Some(GroupEpoch { epoch, metadata_hash, cause, basis })));
    }

    /// Whether the present targets are old enough to be replaced, or there are none.
    pub(crate) fn may_assign(&self) -> bool {
        // A clock that was set back gives a negative age, which holds nothing up.
        let age_ms = self.now.wall_ms.saturating_sub(self.group.target_epoch().timestamp_ms);
        !(0..i64::from(self.watch.timing.assignment_interval_ms)).contains(&age_ms)
            || self.group.members().all(|(_, member)| member.target.is_none())
    }

    /// Writes those targets that have changed. They are given in the order of the members.
    pub(crate) fn write_targets(&mut self, assignor: &str, targets: Vec<BTreeSet<K::Unit>>) {
        let group = Arc::clone(&self.group);
        for ((id, member), target) in group.members().zip(targets) {
            if member.target.as_ref() != Some(&target) {
                self.note_target(id, Some(&target));
                self.write(GroupRecord::Target(id.clone(), Some(target)));
            }
        }
        let epoch = group.epoch().epoch;
        tracing::debug!(group = %self.id, epoch, assignor, "members have new targets");
        self.write(GroupRecord::TargetEpoch(Some(TargetEpoch { epoch, timestamp_ms: self.now.wall_ms })));
    }

    /// The hash of the subscribed topics that exist; 0 without any. Racks are left out: they move no partition.
    pub(crate) fn compare_topics(&mut self) -> i64 {
        self.has_new_metadata = false;
        self.watch.compared_at = self.image.applied().map(|applied| applied.offset);
        let hashes = self.group.own().topics().filter_map(|name| self.image.topic_by_name(name)).map(|topic| {
            let mut hasher = SipHasher13::new();
            hasher.write(topic.id.as_bytes());
            hasher.write(&(topic.partition_count() as u64).to_be_bytes());
            hasher.finish() as i64
        });
        // A sum does not depend on the order.
        hashes.fold(0, i64::wrapping_add)
    }
}
