//! Handles group records that the log refused: their groups return to the state in the log, and all other groups go on.
//!
//! The durable half never had the records, because only replay changes it. The soft half is ahead of the log by a
//! generation that the leader has assigned, a static member that returned, or a group that began or ended. Of a
//! group with epochs, only the deadlines are ahead.

use std::collections::BTreeSet;

use weir_protocol::error_code::ErrorCode;

use super::{
    ClassicGroup, ClassicState, Effects, GroupCoordinatorShard, Now, OperationContext, RebalanceCause, SoftState,
    Timer, join_error, rebalance, sync_error,
};
use crate::group::ids::GroupId;
use crate::group::record::CoordinatorRecord;

impl GroupCoordinatorShard {
    /// Returns the groups of `records`, which the log refused, to the state in the log.
    pub(super) fn revert_to_log(
        &mut self,
        now: Now,
        code: ErrorCode,
        records: Vec<CoordinatorRecord>,
        effects: &mut Effects,
    ) {
        let mut with_epochs = BTreeSet::new();
        for record in records {
            let (group_id, value) = match record {
                CoordinatorRecord::GroupMetadata { group, value: Some(value) } => (group, value),
                CoordinatorRecord::Consumer { group, .. }
                | CoordinatorRecord::Share { group, .. }
                | CoordinatorRecord::Streams { group, .. } => {
                    with_epochs.insert(group);
                    continue;
                }
                // Offsets and tombstones reach memory only by replay.
                _ => continue,
            };
            match self.durable.classic(&group_id).cloned() {
                Some(stored) if stored == value => {}
                // The log does not contain the group, or not as a classic one. Its first member is told to join again.
                None => self.end_group(now, &group_id, code, effects),
                // Within a generation, only the return of a static member is stored: its predecessor gets the place
                // back.
                Some(stored) if stored.generation == value.generation => {
                    self.end_group(now, &group_id, code, effects);
                    self.soft.start_group(now, group_id, &stored);
                }
                // Members keep their ids and are asked to join again. A group that has just become empty is no longer
                // in memory; the check for expired offsets writes that to the log later.
                Some(_) => {
                    self.with_group(now, &group_id, effects, |group, operation| {
                        if group.state() == ClassicState::Stable {
                            group.set_all_assignments(|_| bytes::Bytes::new());
                            rebalance::prepare_rebalance(group, operation, &RebalanceCause::NotStored);
                        }
                    });
                }
            }
        }
        for group_id in with_epochs {
            self.restore_deadlines(now, &group_id);
            // A classic group that was to become a consumer group goes on from its stored generation.
            let stored = self.durable.classic(&group_id).filter(|stored| !stored.members.is_empty());
            if let Some(stored) = stored.filter(|_| !self.soft.classic.contains_key(&group_id)) {
                self.soft.start_group(now, group_id, stored);
            }
        }
    }

    /// The record that a group has no members any more, if the log refused it and still names some. It must precede any
    /// deletion of the group's offsets, so that no log contains deleted offsets of a group with members. `None` if the
    /// log can never accept it.
    pub(super) fn unrecorded_departure(
        &self,
        now: Now,
        group_id: &str,
        effects: &Effects,
    ) -> Option<CoordinatorRecord> {
        let stored = self.durable.classic(group_id)?;
        let record = match self.soft.classic.get(group_id) {
            _ if stored.members.is_empty() => return None,
            Some(group) if group.state() == ClassicState::Empty => group.to_record(),
            Some(group) if !group.is_in_first_rebalance() => return None,
            _ => {
                let value = Some(stored.emptied(Some(now.wall_ms)));
                CoordinatorRecord::GroupMetadata { group: GroupId::from(group_id), value }
            }
        };
        effects.fits(&record).then_some(record)
    }

    /// Drops a group from the soft half, and answers its parked requests with `code`.
    pub(super) fn end_group(&mut self, now: Now, group_id: &GroupId, code: ErrorCode, effects: &mut Effects) {
        let SoftState { classic, timers, timeline, .. } = &mut self.soft;
        let Some(mut group) = classic.remove(group_id) else { return };
        timeline.on_settled(now, group_id);
        let operation = OperationContext { now, config: &self.config, timers, timeline, reason: None, effects };
        operation.timers.cancel(&Timer::Join(group_id.clone()));
        operation.timers.cancel(&Timer::Sync(group_id.clone()));
        release_members(&mut group, operation, code);
    }
}

/// Removes every member, and answers its parked requests.
pub(super) fn release_members(group: &mut ClassicGroup, operation: OperationContext<'_>, code: ErrorCode) {
    for member_id in group.member_ids() {
        let tickets = group.remove(&member_id);
        if let Some(ticket) = tickets.join {
            operation.effects.answer_join(ticket, join_error(member_id.to_wire(), code));
        }
        if let Some(ticket) = tickets.sync {
            operation.effects.answer_sync(ticket, sync_error(code));
        }
        operation.timers.cancel(&Timer::Session(group.id().clone(), member_id));
    }
}
