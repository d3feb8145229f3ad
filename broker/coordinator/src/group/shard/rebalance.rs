//! Leads a group from one generation to the next: asks members to join, waits for them, and announces the new
//! generation.
//!
//! These steps are shared by JoinGroup, LeaveGroup and the timers (in Kafka: `prepareRebalance`,
//! `completeClassicGroupJoin` and related methods of `GroupMetadataManager`). The first rebalance of an empty group
//! waits `group.initial.rebalance.delay.ms` for more members, again for each newcomer, up to the rebalance timeout.
//! Every other rebalance waits until all members have joined or the longest of their rebalance timeouts is over.

use bytes::Bytes;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::join_group_response::JoinGroupResponseMember;
use weir_protocol::messages::{JoinGroupResponse, SyncGroupResponse};

use super::lifecycle::UNKNOWN_MEMBER_ID;
use super::{ClassicGroup, ClassicState, OperationContext, RebalanceCause, Timer, join_error, sync_error};
use crate::group::classic::InitialDelay;
use crate::group::ids::MemberId;

/// Starts a rebalance if the state allows it. If one is running, completes it if no member is missing.
pub(super) fn prepare_rebalance_or_complete_join(
    group: &mut ClassicGroup,
    operation: &mut OperationContext<'_>,
    cause: &RebalanceCause,
) {
    match group.state() {
        ClassicState::PreparingRebalance => {
            // Every member joins again in a rebalance, which is no news.
            if matches!(cause, RebalanceCause::Joined(_) | RebalanceCause::Left(_)) {
                operation.note(group, cause);
            }
            complete_join_if_all_joined(group, operation);
        }
        ClassicState::Empty | ClassicState::CompletingRebalance | ClassicState::Stable => {
            prepare_rebalance(group, operation, cause);
        }
    }
}

/// Starts a rebalance. Members that wait for an assignment are told to join again.
pub(super) fn prepare_rebalance(
    group: &mut ClassicGroup,
    operation: &mut OperationContext<'_>,
    cause: &RebalanceCause,
) {
    if group.state() == ClassicState::CompletingRebalance {
        group.set_all_assignments(|_| Bytes::new());
        propagate(group, operation, ErrorCode::RebalanceInProgress);
    }
    group.clear_pending_sync();
    operation.timers.cancel(&Timer::Sync(group.id().clone()));

    let is_initial = group.state() == ClassicState::Empty;
    group.transition_to(ClassicState::PreparingRebalance, operation.now.wall_ms);
    tracing::info!(group = %group.id(), generation = group.generation(), cause = cause.to_string(), "group rebalances");
    operation.note(group, cause);
    group.rebalance_cause = Some(cause.clone());
    if is_initial {
        let delay_ms = operation.config.initial_delay_ms(group.id());
        let remaining_ms = (group.rebalance_timeout_ms() - delay_ms).max(0);
        group.initial_delay = Some(InitialDelay { delay_ms, remaining_ms });
        group.new_member_added = false;
        operation.timers.schedule(Timer::Join(group.id().clone()), operation.now.monotonic_ms + delay_ms);
    } else if group.has_all_joined() {
        complete_join(group, operation);
    } else {
        schedule_join_timeout(group, operation);
    }
}

/// Handles the end of the initial delay. It starts once more if a member joined meanwhile and there is time left;
/// otherwise the join is complete.
pub(super) fn on_join_timeout(group: &mut ClassicGroup, operation: &mut OperationContext<'_>) {
    if group.state() != ClassicState::PreparingRebalance {
        return;
    }
    match group.initial_delay {
        Some(InitialDelay { delay_ms, remaining_ms }) if group.new_member_added && remaining_ms > 0 => {
            group.new_member_added = false;
            let next_delay_ms = operation.config.initial_delay_ms(group.id()).min(remaining_ms);
            let next_remaining_ms = (remaining_ms - delay_ms).max(0);
            group.initial_delay = Some(InitialDelay { delay_ms: next_delay_ms, remaining_ms: next_remaining_ms });
            operation.timers.schedule(Timer::Join(group.id().clone()), operation.now.monotonic_ms + next_delay_ms);
        }
        _ => complete_join(group, operation),
    }
}

/// Completes a rebalance if no member is missing; an initial one always waits for its delay.
pub(super) fn complete_join_if_all_joined(group: &mut ClassicGroup, operation: &mut OperationContext<'_>) {
    if group.state() == ClassicState::PreparingRebalance && !group.is_in_first_rebalance() && group.has_all_joined() {
        complete_join(group, operation);
    }
}

/// Ends the join phase: removes dynamic members that did not rejoin, and tells all others the new generation.
pub(super) fn complete_join(group: &mut ClassicGroup, operation: &mut OperationContext<'_>) {
    operation.timers.cancel(&Timer::Join(group.id().clone()));
    for member_id in group.dynamic_members_not_joined() {
        tracing::info!(group = %group.id(), member = %member_id, "removed a member that did not rejoin in time");
        remove_member(group, operation, &member_id);
        operation.note(group, &RebalanceCause::TooSlow(member_id));
    }
    if !group.elect_joined_leader() && group.members().len() > 0 {
        // Only static members are left, and none has rejoined: they keep their places until their sessions end.
        schedule_join_timeout(group, operation);
        return;
    }
    group.initial_delay = None;
    group.next_generation(operation.now.wall_ms);
    if group.state() == ClassicState::Empty {
        tracing::info!(group = %group.id(), generation = group.generation(), "group is empty");
        let record = group.to_record();
        if operation.effects.fits(&record) {
            operation.effects.records.push(record);
        } else {
            // The log keeps the last generation. Its members exist only in the log, and no longer count.
            tracing::warn!(group = %group.id(), "the record of the empty group is larger than the log accepts");
        }
        return;
    }
    tracing::info!(
        group = %group.id(), generation = group.generation(), members = group.members().len(), "group has a new generation"
    );
    for member_id in group.member_ids() {
        let response = generation_response(group, &member_id);
        if let Some(ticket) = group.take_join(&member_id) {
            operation.effects.answer_join(ticket, response);
        }
        if let Some(member) = group.member_mut(&member_id) {
            member.is_new = false;
        }
        restart_session(group, operation, &member_id);
    }
    debug_assert_eq!(group.awaiting_join_count(), 0, "a JoinGroup stays parked after its rebalance");
    group.expect_sync_from_all();
    let due_ms = operation.now.monotonic_ms + group.rebalance_timeout_ms();
    operation.timers.schedule(Timer::Sync(group.id().clone()), due_ms);
}

/// The answer to a member of the current generation; the leader's also lists the members.
pub(super) fn generation_response(group: &ClassicGroup, member_id: &MemberId) -> JoinGroupResponse {
    let members = if group.is_leader(member_id) { members_for_leader(group) } else { Vec::new() };
    JoinGroupResponse::default()
        .with_generation_id(group.generation())
        .with_protocol_type(group.protocol_type().cloned())
        .with_protocol_name(group.protocol().cloned())
        .with_leader(group.leader().map(MemberId::to_wire).unwrap_or_default())
        .with_member_id(member_id.to_wire())
        .with_members(members)
}

pub(super) fn members_for_leader(group: &ClassicGroup) -> Vec<JoinGroupResponseMember> {
    let protocol = group.protocol().map_or("", |name| name.as_str());
    let entry = |member: &crate::group::classic::Member| {
        JoinGroupResponseMember::default()
            .with_member_id(member.id.to_wire())
            .with_group_instance_id(member.instance_id.as_ref().map(|id| id.to_wire()))
            .with_metadata(member.metadata(protocol))
    };
    group.members().map(entry).collect()
}

/// Answers every parked SyncGroup: with the member's assignment, or with an error.
pub(super) fn propagate(group: &mut ClassicGroup, operation: &mut OperationContext<'_>, error: ErrorCode) {
    for member_id in group.member_ids() {
        let Some(ticket) = group.member_mut(&member_id).and_then(|member| member.awaiting_sync.take()) else {
            continue;
        };
        let response =
            if error == ErrorCode::None { assignment_response(group, &member_id) } else { sync_error(error) };
        operation.effects.answer_sync(ticket, response);
        // The session may have ended while the member waited for this answer. That was excused, and the session has no
        // timer any more.
        restart_session(group, operation, &member_id);
    }
}

pub(super) fn assignment_response(group: &ClassicGroup, member_id: &str) -> SyncGroupResponse {
    SyncGroupResponse::default()
        .with_protocol_type(group.protocol_type().cloned())
        .with_protocol_name(group.protocol().cloned())
        .with_assignment(group.member(member_id).map(|member| member.assignment.clone()).unwrap_or_default())
}

/// Gives a member its full session timeout from now on.
pub(super) fn restart_session(group: &ClassicGroup, operation: &mut OperationContext<'_>, member_id: &MemberId) {
    if let Some(member) = group.member(member_id) {
        operation.timers.schedule_session(group.id(), member_id, member.session_end_ms(operation.now));
    }
}

/// Removes a member or a pending one, with its session. Its parked requests are answered with UNKNOWN_MEMBER_ID, so
/// that a live client joins again.
pub(super) fn remove_member(group: &mut ClassicGroup, operation: &mut OperationContext<'_>, member_id: &MemberId) {
    let tickets = group.remove(member_id);
    if let Some(ticket) = tickets.join {
        operation.effects.answer_join(ticket, join_error(UNKNOWN_MEMBER_ID, ErrorCode::UnknownMemberId));
    }
    if let Some(ticket) = tickets.sync {
        operation.effects.answer_sync(ticket, sync_error(ErrorCode::UnknownMemberId));
    }
    operation.timers.cancel(&Timer::Session(group.id().clone(), member_id.clone()));
}

fn schedule_join_timeout(group: &ClassicGroup, operation: &mut OperationContext<'_>) {
    let due_ms = operation.now.monotonic_ms + group.rebalance_timeout_ms();
    operation.timers.schedule(Timer::Join(group.id().clone()), due_ms);
}
