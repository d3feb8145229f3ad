//! Begins a new epoch of a group when its members, their subscriptions or its topics have changed.
//!
//! Topics are compared by a hash that the log keeps, so a change is noticed that happened while no broker ran the group.

use std::hash::Hasher;

use siphasher::sip::SipHasher13;
use weir_protocol::messages::StrBytes;

use super::Draft;
use crate::group::ids::MemberId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{ConsumerRecord, GroupEpoch, MemberSubscription};

impl Draft {
    /// Stores what a member tells about itself, and begins an epoch if that or new metadata needs one. Returns whether the
    /// member's topics have changed.
    pub(super) fn subscribe(&mut self, member_id: &MemberId, updated: Option<MemberSubscription>) -> bool {
        let Some(new) = updated else {
            self.follow_topics();
            return false;
        };
        let (is_new, old) = (self.group.member(member_id).is_none(), self.member(member_id));
        let old = &old.subscription;
        let has_resubscribed = (&old.topics, &old.pattern) != (&new.topics, &new.pattern);
        // A pattern that is not resolved yet has no topics: the epoch begins when it gets some.
        let gets_topics = new.pattern.as_ref().is_some_and(|pattern| self.group.resolved(pattern).is_some());
        let has_other_topics = old.topics != new.topics || has_resubscribed && (old.pattern.is_some() || gets_topics);
        let assignor = (old.assignor != new.assignor).then(|| self.assignor());
        self.write(ConsumerRecord::Subscription(member_id.clone(), Some(new)));
        self.remove_unused_patterns();
        if has_other_topics {
            let cause = if is_new { RebalanceCause::Joined } else { RebalanceCause::Resubscribed };
            self.begin_epoch(&cause(member_id.clone()));
        } else if assignor.is_some_and(|before| before != self.assignor()) {
            self.begin_epoch(&RebalanceCause::ChangedAssignor(member_id.clone()));
        } else {
            self.follow_topics();
        }
        has_resubscribed
    }

    /// Begins an epoch if the targets no longer fit the subscribed topics.
    fn follow_topics(&mut self) {
        if let Some(cause) = self.find_outdated_targets() {
            self.begin_epoch(&cause);
        }
    }

    /// The reason why the group needs an epoch although no member has changed, if there is one.
    pub(super) fn find_outdated_targets(&mut self) -> Option<RebalanceCause> {
        let has_checked = std::mem::replace(&mut self.watch.has_checked_targets, true);
        if self.has_new_metadata && self.compare_topics() != self.group.epoch().metadata_hash {
            return Some(RebalanceCause::TopicsChanged);
        }
        // A load skips a record that it cannot read, and the log may keep only the first batches of an operation.
        let is_sound = has_checked || self.group.needs_target() || self.has_complete_targets();
        (!is_sound).then_some(RebalanceCause::IncompleteTargets)
    }

    pub(super) fn begin_epoch(&mut self, cause: &RebalanceCause) {
        let epoch = self.group.epoch().epoch.max(self.group.target_epoch().epoch).saturating_add(1);
        let (metadata_hash, cause) = (self.compare_topics(), cause.to_string());
        tracing::info!(group = %self.id, epoch, members = self.group.members().len(), cause, "group rebalances");
        let cause = Some(StrBytes::from_string(cause));
        self.write(ConsumerRecord::GroupEpoch(Some(GroupEpoch { epoch, metadata_hash, cause })));
    }

    /// The hash of the subscribed topics that exist; 0 without any. Racks are left out: they move no partition.
    pub(super) fn compare_topics(&mut self) -> i64 {
        self.has_new_metadata = false;
        self.watch.compared_at = self.image.applied().map(|applied| applied.offset);
        let hashes = self.group.topics().filter_map(|name| self.image.topic_by_name(name)).map(|topic| {
            let mut hasher = SipHasher13::new();
            hasher.write(topic.id.as_bytes());
            hasher.write(&(topic.partition_count() as u64).to_be_bytes());
            hasher.finish() as i64
        });
        // A sum does not depend on the order.
        hashes.fold(0, i64::wrapping_add)
    }
}
