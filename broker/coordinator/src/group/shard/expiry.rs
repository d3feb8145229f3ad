//! Removes offsets that are no longer needed: past their retention (KIP-211).
//!
//! Retention runs from an offset's commit, or from the time when its group became empty if that is later. The offsets of topics
//! that members subscribe to do not expire. Unless the operator has set the retention, an offset stays as long as its topic's
//! records do, within limits. A group without members and offsets is removed too, except a share group. No offset expires while
//! deletions are on hold.
//!
//! A lost offset makes a consumer apply `auto.offset.reset`, which skips or repeats records. So an offset expires only
//! if no member can be using it. While the subscriptions are unknown, as in a rebalance or with an unresolved pattern,
//! the group keeps all of its offsets. So does a partition with a commit in an open transaction, because the tombstone
//! would remove that commit too.

use std::cell::LazyCell;

use weir_private::groups::THROWAWAY_PREFIX;

use super::deleted_topics::hidden_topic;
use super::{ClassicState, Effects, GroupCoordinatorShard, GroupView, Now, Timer};
use crate::group::ids::GroupId;
use crate::group::record::CoordinatorRecord;
use crate::group::state::{Group, OffsetAndMetadata};

/// The longest that a topic's retention keeps an offset.
const MAX_RETENTION_MS: i64 = 365 * 24 * 3_600_000;

/// Delay of a check that came due together with other records.
const PUT_OFF_MS: i64 = 100;

impl GroupCoordinatorShard {
    /// Repeats the check soon.
    pub(super) fn put_off_offset_expiry(&mut self, now: Now) {
        self.soft.timers.schedule(Timer::OffsetExpiry, now.monotonic_ms + PUT_OFF_MS);
    }

    /// Runs the periodic check, and schedules the next one.
    pub(super) fn on_offset_expiry(&mut self, now: Now, effects: &mut Effects) {
        let due_ms = now.monotonic_ms.saturating_add(self.config.offsets_retention_check_interval_ms);
        self.soft.timers.schedule(Timer::OffsetExpiry, due_ms);
        let mut unchanged: Vec<_> = self.durable.groups().map(|(group_id, _)| group_id.clone()).collect();
        // The other groups are judged by the next check, which sees their new offsets.
        unchanged.retain(|group_id| {
            let before = effects.records.len();
            self.begin_added_offsets(now, group_id, effects);
            if effects.records.len() == before {
                self.store_known_partitions(group_id, effects);
            }
            effects.records.len() == before
        });
        let before = effects.records.len();
        for (group_id, group) in unchanged.iter().filter_map(|group_id| self.durable.entry(group_id)) {
            if let Some(departure) = self.unrecorded_departure(now, group_id, effects) {
                // Retention runs from that time.
                effects.records.push(departure);
                continue;
            }
            let kept = self.expire_offsets(now, group_id, effects);
            if !kept && self.is_at_rest(group_id, group) {
                debug_assert!(!self.durable.pending().holds_group(group_id), "a group expires within a transaction");
                effects.records.extend(self.group_tombstones(group_id));
            }
        }
        // A topic may have been deleted while no broker ran this shard.
        let image = self.cluster.image();
        self.forget_share_states(|id| image.applied().is_some() && !image.keeps_topic(id), effects);
        self.tidy_known_partitions(&image);
        let expired = effects.records.len() - before;
        if expired > 0 {
            tracing::info!(records = expired, "offsets and groups expired");
        }
    }

    /// Emits tombstones for a group's expired offsets. Returns whether any offset is kept.
    fn expire_offsets(&self, now: Now, group_id: &GroupId, effects: &mut Effects) -> bool {
        let mut kept = self.durable.pending().holds_group(group_id);
        let Some(topics) = self.durable.offsets().of_group(group_id) else { return kept };
        let Some(view) = self.view(group_id) else { return true };
        let Some(empty_since_ms) = retention_from(&view) else { return true };
        for (topic, offsets) in topics {
            let subscribed = view.is_subscribed_to(topic) || hidden_topic(topic).is_some();
            let retention_ms = LazyCell::new(|| self.retention_ms(group_id, topic));
            for (partition, offset) in offsets {
                let pending = self.durable.pending().holds(group_id, topic, *partition);
                if !subscribed && !pending && self.is_expired(now, empty_since_ms, offset, || *retention_ms) {
                    effects.records.push(CoordinatorRecord::offset_tombstone(group_id, topic, *partition));
                } else {
                    kept = true;
                }
            }
        }
        kept
    }

    /// The time for which a group's offsets in a topic are kept.
    fn retention_ms(&self, group_id: &str, topic: &str) -> i64 {
        let image = self.cluster.image();
        let follows_topic = self.config.offsets_follow_topics && !group_id.starts_with(THROWAWAY_PREFIX);
        if !follows_topic || image.topic_id(topic).is_none() {
            return self.config.offsets_retention_ms;
        }
        let of_topic_ms = self.cluster.retention_ms(&image, topic).unwrap_or(i64::MAX);
        of_topic_ms.min(MAX_RETENTION_MS).max(self.config.offsets_retention_ms)
    }

    fn is_expired(
        &self,
        now: Now,
        empty_since_ms: i64,
        offset: &OffsetAndMetadata,
        retention_ms: impl Fn() -> i64,
    ) -> bool {
        let now_ms = self.cluster.expiry_ms(now.wall_ms);
        if self.cluster.image().deletion_hold(now_ms).is_some() {
            return false;
        }
        if let Some(expire_timestamp_ms) = offset.value.expire_timestamp_ms {
            return now_ms >= expire_timestamp_ms;
        }
        let age_ms = now_ms.saturating_sub(offset.value.commit_timestamp_ms.max(empty_since_ms));
        // The topic's settings are looked up only for the few offsets that are old.
        age_ms >= self.config.offsets_retention_ms && age_ms >= retention_ms()
    }

    /// Whether the group has no members and expects none.
    fn is_at_rest(&self, group_id: &GroupId, group: &Group) -> bool {
        match group {
            Group::Classic(stored) => stored.members.is_empty() && !self.soft.classic.contains_key(group_id),
            Group::Consumer(group) => group.is_empty(),
            Group::Streams(group) => group.is_empty(),
            Group::Share(_) => false,
        }
    }
}

/// The earliest start of retention for a group's offsets; `None` keeps all of them. It is the time when the group became empty,
/// or 0 if that is not known or only the commits count.
pub(super) fn retention_from(view: &GroupView<'_>) -> Option<i64> {
    if view.protocol_type().is_none() {
        return Some(0);
    }
    match view {
        GroupView::Stored(stored) if stored.members.is_empty() => Some(stored.current_state_timestamp_ms.unwrap_or(0)),
        GroupView::Stored(_) => None,
        // The topics of a pattern that is not resolved yet are not known.
        GroupView::Consumer(group) if group.has_unresolved_pattern() => None,
        GroupView::Consumer(group) if group.is_empty() => Some(group.target_epoch().timestamp_ms),
        GroupView::Streams(group) if group.is_empty() => Some(group.target_epoch().timestamp_ms),
        GroupView::Consumer(_) | GroupView::Share(_) | GroupView::Streams(_) => Some(0),
        GroupView::Live(group) => match group.state() {
            ClassicState::Empty => Some(group.state_timestamp_ms().unwrap_or(0)),
            ClassicState::Stable if group.subscribed_topics().is_some() => Some(0),
            _ => None,
        },
    }
}
