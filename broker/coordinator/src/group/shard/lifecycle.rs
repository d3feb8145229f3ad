//! Starts a shard once its log is read, and ends it when another broker leads.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::StrBytes;

use super::refusal::release_members;
use super::{
    ClassicGroup, Effects, Group, GroupCoordinatorShard, Now, OperationContext, RebalanceCause, SoftState, Timeline,
    Timer, rebalance,
};
use crate::CONSUMER_OFFSETS;
use crate::group::ids::GroupId;
use crate::group::record::GroupMetadataValue;

impl GroupCoordinatorShard {
    /// Starts a shard whose log has been replayed: members get a full session timeout to send a heartbeat, and groups
    /// that are larger than `group.max.size` rebalance.
    pub(super) fn start(&mut self, now: Now, effects: &mut Effects) {
        let shards = self.cluster.image().topic_by_name(CONSUMER_OFFSETS.name).map_or(1, |it| it.partition_count());
        self.soft.timeline = Timeline::one_of(shards);
        let (mut oversized, mut with_epochs) = (Vec::new(), Vec::new());
        for (group_id, group) in self.durable.groups() {
            let Group::Classic(stored) = group else {
                with_epochs.push(group_id.clone());
                continue;
            };
            if stored.members.is_empty() {
                continue;
            }
            if stored.members.len() > self.config.max_size {
                oversized.push(group_id.clone());
            }
            self.soft.start_group(now, group_id.clone(), stored);
        }
        with_epochs.iter().for_each(|group_id| self.restore_deadlines(now, group_id));
        self.restore_known_partitions();
        self.soft.timers.schedule(
            Timer::OffsetExpiry,
            now.monotonic_ms.saturating_add(self.config.offsets_retention_check_interval_ms),
        );
        for group_id in oversized {
            self.with_group(now, &group_id, effects, |group, operation| {
                rebalance::prepare_rebalance(group, operation, &RebalanceCause::OverCapacity);
            });
        }
    }

    /// Ends the shard: answers every parked request with `code`, and clears all timers.
    pub(super) fn end(&mut self, now: Now, code: ErrorCode, effects: &mut Effects) {
        let SoftState { mut classic, mut timers, mut timeline, .. } = std::mem::take(&mut self.soft);
        // In the order of their ids, so that a simulation repeats.
        let mut ids: Vec<GroupId> = classic.keys().cloned().collect();
        ids.sort_unstable();
        for mut group in ids.iter().filter_map(|id| classic.remove(id)) {
            let (timers, timeline) = (&mut timers, &mut timeline);
            let operation = OperationContext { now, config: &self.config, timers, timeline, reason: None, effects };
            release_members(&mut group, operation, code);
        }
    }
}

impl SoftState {
    /// Creates the soft state of a group with members from the log. Each member gets a full session timeout to send a
    /// heartbeat.
    pub(super) fn start_group(&mut self, now: Now, group_id: GroupId, stored: &GroupMetadataValue) {
        let group = ClassicGroup::from_durable(group_id.clone(), stored);
        for member in group.members() {
            self.timers.schedule_session(&group_id, &member.id, member.session_end_ms(now));
        }
        self.classic.insert(group_id, Box::new(group));
    }
}

/// The empty member id, which tells a client to join as a new member.
pub(super) const UNKNOWN_MEMBER_ID: StrBytes = StrBytes::new();
