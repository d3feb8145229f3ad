//! Removes offsets that are no longer needed: past their retention, or of a deleted topic (KIP-211).
//!
//! Retention runs from the time when a classic group became empty. For offsets of a consumer without a group, for
//! topics that a stable group of consumers no longer subscribes to, and in a consumer or streams group, it runs
//! from the commit. A group without members and offsets is removed too, except a share group. No offset expires while
//! deletions are on hold.

use std::collections::BTreeSet;

use weir_protocol::messages::StrBytes;

use super::{ClassicState, Effects, GroupCoordinatorShard, GroupView, Now, Timer};
use crate::DeletedTopic;
use crate::group::ids::GroupId;
use crate::group::record::CoordinatorRecord;
use crate::group::state::{Group, OffsetAndMetadata};

/// The start of an offset's retention.
#[derive(Clone, Copy)]
enum RetentionFrom {
    /// The time when the group became empty. Records up to schema v1 lack that time, and the time of each commit counts
    /// instead.
    GroupEmpty(Option<i64>),
    Commit,
}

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
        let before = effects.records.len();
        for (group_id, group) in self.durable.groups() {
            if let Some(departure) = self.unrecorded_departure(now, group_id, effects) {
                // Retention runs from that time.
                effects.records.push(departure);
                continue;
            }
            let kept = self.expire_offsets(now, group_id, effects);
            if !kept && self.is_at_rest(group_id, group) {
                effects.records.extend(self.group_tombstones(group_id));
            }
        }
        // A topic may have been deleted while no broker ran this shard.
        let image = self.cluster.image();
        self.forget_share_states(|id| image.applied().is_some() && image.topic(id).is_none(), effects);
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
        let Some(from) = retention_from(&view) else { return true };
        for (topic, offsets) in topics {
            let subscribed = view.is_subscribed_to(topic);
            for (partition, offset) in offsets {
                let pending = self.durable.pending().holds(group_id, topic, *partition);
                if !subscribed && !pending && self.is_expired(now, from, offset) {
                    effects.records.push(CoordinatorRecord::offset_tombstone(group_id, topic, *partition));
                } else {
                    kept = true;
                }
            }
        }
        kept
    }

    fn is_expired(&self, now: Now, from: RetentionFrom, offset: &OffsetAndMetadata) -> bool {
        if self.cluster.image().deletion_hold(now.wall_ms).is_some() {
            return false;
        }
        if let Some(expire_timestamp_ms) = offset.value.expire_timestamp_ms {
            return now.wall_ms >= expire_timestamp_ms;
        }
        let from_ms = match from {
            RetentionFrom::GroupEmpty(Some(since_ms)) => since_ms,
            RetentionFrom::GroupEmpty(None) | RetentionFrom::Commit => offset.value.commit_timestamp_ms,
        };
        now.wall_ms.saturating_sub(from_ms) >= self.config.offsets_retention_ms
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

    /// Removes the offsets of deleted topics from every group. An offset without a topic id is matched by name alone.
    pub(super) fn forget_topics(&mut self, topics: &[DeletedTopic], effects: &mut Effects) {
        let mut doomed: BTreeSet<(&GroupId, &StrBytes, i32)> = BTreeSet::new();
        for (group_id, offsets) in self.durable.offsets().iter().chain(self.durable.pending().iter()) {
            for deleted in topics {
                let Some((name, partitions)) = offsets.get_key_value(&deleted.name) else { continue };
                for (partition, offset) in partitions {
                    if !offset.is_of_another_topic(deleted.id) {
                        doomed.insert((group_id, name, *partition));
                    }
                }
            }
        }
        for (group_id, topic, partition) in doomed {
            effects.records.push(CoordinatorRecord::offset_tombstone(group_id, topic, partition));
        }
    }
}

/// The start of retention for a group's offsets; `None` keeps all of them.
fn retention_from(view: &GroupView<'_>) -> Option<RetentionFrom> {
    if view.protocol_type().is_none() {
        return Some(RetentionFrom::Commit);
    }
    match view {
        GroupView::Stored(stored) if stored.members.is_empty() => {
            Some(RetentionFrom::GroupEmpty(stored.current_state_timestamp_ms))
        }
        GroupView::Stored(_) => None,
        // The topics of a pattern that is not resolved yet are not known.
        GroupView::Consumer(group) if group.has_unresolved_pattern() => None,
        GroupView::Consumer(_) | GroupView::Share(_) | GroupView::Streams(_) => Some(RetentionFrom::Commit),
        GroupView::Live(group) => match group.state() {
            ClassicState::Empty => Some(RetentionFrom::GroupEmpty(group.state_timestamp_ms())),
            ClassicState::Stable if group.subscribed_topics().is_some() => Some(RetentionFrom::Commit),
            _ => None,
        },
    }
}
