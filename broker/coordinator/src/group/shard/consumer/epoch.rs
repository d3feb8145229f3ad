//! Begins a new epoch of a consumer group when its members, their subscriptions or its topics have changed.

use super::Draft;
use crate::group::ids::MemberId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{ConsumerRecord, MemberSubscription};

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
        if let Some(cause) = self.find_outdated_targets(Self::has_complete_targets) {
            self.begin_epoch(&cause);
        }
    }
}
