//! JoinGroup v0–v9: adds a member, or updates one.
//!
//! The answer goes to the request's ticket, at once or when the rebalance completes. A dynamic member is first given an
//! id and asked to join again with it (KIP-394, v4 and later); a static member is known by its instance id (KIP-345).

use thiserror::Error;
use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{JoinGroupRequest, StrBytes};

use super::lifecycle::UNKNOWN_MEMBER_ID;
use super::{
    ClassicGroup, ClassicState, Effects, GroupCoordinatorShard, GroupMetadataValue, GroupView, Now, OperationContext,
    RebalanceCause, SoftState, join_error, join_static, rebalance,
};
use crate::Ticket;
use crate::group::classic::{Member, MemberTimeouts, Protocol};
use crate::group::ids::{GroupId, InstanceId, MemberId, detach};
use crate::group::record::CoordinatorRecord;

/// The most ids that one group hands out without seeing them join; more are refused until some have joined or timed
/// out.
const MAX_PENDING_MEMBERS: usize = 10_000;

/// First version in which a dynamic member must join with an id it was given.
const MEMBER_ID_REQUIRED_VERSION: i16 = 4;

/// The parts of a JoinGroup request outside its body.
#[derive(Clone, Copy, Debug)]
pub struct JoinContext<'a> {
    /// The request header's client id; empty if it had none.
    pub client_id: &'a str,
    /// The client's address as Kafka prints it: `/127.0.0.1`.
    pub client_host: &'a str,
    /// The request's version.
    pub api_version: i16,
    /// The random part of a new member's id.
    pub random: Uuid,
}

/// The reason why a JoinGroup is refused at once.
#[derive(Debug, Error)]
pub(super) enum JoinError {
    #[error("no such member")]
    UnknownMember,
    #[error("another member has this instance id")]
    Fenced,
    #[error("the member shares no protocol with the others")]
    InconsistentProtocol,
    #[error("the group is full")]
    GroupFull,
    #[error("the member is to join again with the id it is given")]
    MemberIdRequired,
    #[error("a member id that was given to a dynamic member came back with an instance id")]
    PendingWithInstanceId,
}

impl JoinError {
    fn code(&self) -> ErrorCode {
        match self {
            JoinError::UnknownMember => ErrorCode::UnknownMemberId,
            JoinError::Fenced => ErrorCode::FencedInstanceId,
            JoinError::InconsistentProtocol => ErrorCode::InconsistentGroupProtocol,
            JoinError::GroupFull => ErrorCode::GroupMaxSizeReached,
            JoinError::MemberIdRequired => ErrorCode::MemberIdRequired,
            JoinError::PendingWithInstanceId => ErrorCode::InvalidRequest,
        }
    }
}

/// A refusal, and the member id in its answer.
pub(super) struct Refusal {
    error: JoinError,
    member_id: StrBytes,
}

impl Refusal {
    fn new(error: JoinError, member_id: StrBytes) -> Self {
        Refusal { error, member_id }
    }
}

/// One JoinGroup request, passed from step to step.
pub(super) struct Join<'a> {
    pub(super) context: &'a JoinContext<'a>,
    pub(super) request: &'a JoinGroupRequest,
    /// The offered protocols, without repeated names; still slices of the request's frame.
    pub(super) offered: Vec<Protocol>,
    pub(super) ticket: Ticket,
}

impl Join<'_> {
    pub(super) fn timeouts(&self) -> MemberTimeouts {
        let session_ms = self.request.session_timeout_ms;
        // Version 0 has only one timeout.
        let rebalance_ms = if self.context.api_version == 0 { session_ms } else { self.request.rebalance_timeout_ms };
        MemberTimeouts { rebalance_ms, session_ms }
    }

    /// Whether a new dynamic member is given its id first, and joins with its next request (KIP-394).
    pub(super) fn must_learn_its_id(&self) -> bool {
        self.context.api_version >= MEMBER_ID_REQUIRED_VERSION
    }

    /// The offered protocols, detached from the request's frame.
    pub(super) fn own_protocols(&self) -> Vec<Protocol> {
        let own = |protocol: &Protocol| Protocol {
            name: detach(&protocol.name),
            metadata: bytes::Bytes::copy_from_slice(&protocol.metadata),
        };
        self.offered.iter().map(own).collect()
    }
}

impl GroupCoordinatorShard {
    /// Handles a JoinGroup; the answer comes under `ticket`, now or in a later operation's effects.
    ///
    /// The caller has checked the group id and the session timeout.
    pub fn join_group(
        &mut self,
        now: Now,
        context: &JoinContext<'_>,
        request: &JoinGroupRequest,
        ticket: Ticket,
        effects: &mut Effects,
    ) {
        let group_id = request.group_id.as_str();
        self.before_first_member(group_id);
        let join = Join { context, request, offered: offered_protocols(request), ticket };
        if let Some(response) = self.join_consumer_group(now, &join, effects) {
            return effects.answer_join(ticket, response);
        }
        // A consumer or streams group without members gives way to a classic one, which keeps its offsets.
        let replaces = match self.view(group_id) {
            None | Some(GroupView::Live(_) | GroupView::Stored(_)) => false,
            Some(view @ (GroupView::Consumer(_) | GroupView::Streams(_))) if view.is_empty() => true,
            Some(_) => {
                let response = join_error(request.member_id.clone(), ErrorCode::InconsistentGroupProtocol);
                return effects.answer_join(ticket, response);
            }
        };
        let is_new_group = replaces || self.view(group_id).is_none();
        if is_new_group && !request.member_id.is_empty() {
            let response = join_error(request.member_id.clone(), ErrorCode::UnknownMemberId);
            return effects.answer_join(ticket, response);
        }
        // The log learns of a group with its first member, before its first generation.
        let first_record = || {
            let current_state_timestamp_ms = Some(now.wall_ms);
            let value = GroupMetadataValue { current_state_timestamp_ms, ..GroupMetadataValue::default() };
            CoordinatorRecord::GroupMetadata { group: GroupId::from(group_id), value: Some(value) }
        };
        let first_record = is_new_group.then(first_record);
        if first_record.as_ref().is_some_and(|record| !effects.fits(record)) {
            let response = join_error(request.member_id.clone(), ErrorCode::UnknownServerError);
            return effects.answer_join(ticket, response);
        }
        self.wake_group(now, group_id);
        let records_before = effects.records.len();
        let outcome = self.with_group(now, group_id, effects, |group, operation| join.run(group, operation));
        let refused = match outcome {
            Some(Err(refusal)) => {
                let response = join_error(refusal.member_id, refusal.error.code());
                effects.answer_join(ticket, response);
                !matches!(refusal.error, JoinError::MemberIdRequired)
            }
            _ => false,
        };
        if !refused && effects.records.len() == records_before {
            effects.records.extend(first_record);
        }
        if !refused && replaces {
            effects.records.splice(records_before..records_before, self.group_tombstones(&GroupId::from(group_id)));
        }
    }

    /// Creates the soft state of a group from the log.
    fn wake_group(&mut self, now: Now, group_id: &str) {
        let SoftState { classic, .. } = &mut self.soft;
        if classic.contains_key(group_id) {
            return;
        }
        let id = GroupId::from(group_id);
        let mut stored = self.durable.classic(group_id).cloned().unwrap_or_default();
        // Members that only the log names have left, and the log refused that record. The time when they left is
        // unknown. The log has the time of their generation, and by that the offsets' retention would be long over.
        if !stored.members.is_empty() {
            stored = stored.emptied(Some(now.wall_ms));
        }
        let group = ClassicGroup::from_durable(id.clone(), &stored);
        classic.insert(id, Box::new(group));
    }
}

impl Join<'_> {
    fn run(&self, group: &mut ClassicGroup, operation: &mut OperationContext<'_>) -> Result<(), Refusal> {
        let member_id = &self.request.member_id;
        operation.reason.clone_from(&self.request.reason);
        if !has_room(group, member_id, operation) {
            // A member that finds no room when it rejoins is removed, and the others no longer wait for it.
            rebalance::remove_member(group, operation, &MemberId::from(member_id.as_str()));
            rebalance::complete_join_if_all_joined(group, operation);
            return Err(Refusal::new(JoinError::GroupFull, UNKNOWN_MEMBER_ID));
        }
        let supported = group.supports(&self.request.protocol_type, &self.offered);
        if member_id.is_empty() {
            if !supported {
                return Err(Refusal::new(JoinError::InconsistentProtocol, UNKNOWN_MEMBER_ID));
            }
            self.new_member(group, operation)
        } else {
            let refuse = |error| Refusal::new(error, member_id.clone());
            if !supported {
                return Err(refuse(JoinError::InconsistentProtocol));
            }
            self.known_member(group, operation).map_err(refuse)
        }
    }

    fn new_member(&self, group: &mut ClassicGroup, operation: &mut OperationContext<'_>) -> Result<(), Refusal> {
        let stem = self.request.group_instance_id.as_deref().unwrap_or(self.context.client_id);
        let new_id = MemberId::from(format!("{stem}-{}", self.context.random.hyphenated()).as_str());
        if let Some(instance_id) = &self.request.group_instance_id {
            match group.static_member(instance_id).cloned() {
                Some(old_id) => join_static::replace(self, group, operation, &old_id, new_id),
                None => self.add_member(group, operation, new_id),
            }
            return Ok(());
        }
        if !self.must_learn_its_id() {
            self.add_member(group, operation, new_id);
            return Ok(());
        }
        if group.pending_count() >= MAX_PENDING_MEMBERS {
            return Err(Refusal::new(JoinError::GroupFull, UNKNOWN_MEMBER_ID));
        }
        group.add_pending(new_id.clone());
        let due_ms = operation.now.monotonic_ms + i64::from(self.request.session_timeout_ms);
        operation.timers.schedule_session(group.id(), &new_id, due_ms);
        Err(Refusal::new(JoinError::MemberIdRequired, new_id.to_wire()))
    }

    fn known_member(&self, group: &mut ClassicGroup, operation: &mut OperationContext<'_>) -> Result<(), JoinError> {
        let instance_id = self.request.group_instance_id.as_deref();
        let member_id = MemberId::from(self.request.member_id.as_str());
        if group.is_pending(&member_id) {
            if instance_id.is_some() {
                return Err(JoinError::PendingWithInstanceId);
            }
            self.add_member(group, operation, member_id);
            return Ok(());
        }
        let same_protocols = match group.validate_member(&member_id, instance_id) {
            Ok(member) => member.protocols == self.offered,
            Err(crate::group::classic::MembershipError::Fenced) => return Err(JoinError::Fenced),
            Err(crate::group::classic::MembershipError::UnknownMember) => return Err(JoinError::UnknownMember),
        };
        // The answer to the current generation's join may have been lost, or a follower joins again although nothing
        // changed; a leader of a stable group joins again because it wants a rebalance.
        let repeat = match group.state() {
            ClassicState::CompletingRebalance => same_protocols,
            ClassicState::Stable => same_protocols && !group.is_leader(&member_id),
            ClassicState::PreparingRebalance => false,
            ClassicState::Empty => return Err(JoinError::UnknownMember),
        };
        if repeat {
            // A member that sends a request is alive.
            rebalance::restart_session(group, operation, &member_id);
            operation.effects.answer_join(self.ticket, rebalance::generation_response(group, &member_id));
        } else {
            group.update_member(&member_id, self.own_protocols(), self.timeouts());
            self.park(group, operation, &member_id);
            let cause = if same_protocols { RebalanceCause::Rejoined } else { RebalanceCause::Resubscribed };
            rebalance::prepare_rebalance_or_complete_join(group, operation, &cause(member_id));
        }
        Ok(())
    }

    fn add_member(&self, group: &mut ClassicGroup, operation: &mut OperationContext<'_>, member_id: MemberId) {
        if group.is_in_first_rebalance() {
            group.new_member_added = true;
        }
        let member = Member::joining(
            member_id.clone(),
            self.request.group_instance_id.as_deref().map(InstanceId::from),
            (self.context.client_id, self.context.client_host),
            self.timeouts(),
            self.own_protocols(),
        );
        group.add(member, detach(&self.request.protocol_type), self.ticket);
        // A new member cannot send heartbeats while it waits, and may disappear unnoticed: it has to ask again after a
        // while.
        let due_ms = operation.now.monotonic_ms + i64::from(operation.config.new_member_join_timeout_ms);
        operation.timers.schedule_session(group.id(), &member_id, due_ms);
        rebalance::prepare_rebalance_or_complete_join(group, operation, &RebalanceCause::Joined(member_id));
    }

    /// Parks the request on its member. An earlier parked request has lost its client. It is answered in such a way
    /// that the client, if it is still there, asks again.
    pub(super) fn park(&self, group: &mut ClassicGroup, operation: &mut OperationContext<'_>, member_id: &MemberId) {
        if let Some(replaced) = group.await_join(member_id, self.ticket) {
            operation.effects.answer_join(replaced, join_error(member_id.to_wire(), ErrorCode::RebalanceInProgress));
        }
    }
}

/// Whether `group.max.size` leaves room. During a rebalance, only members that have joined it count, so that the last
/// to rejoin a group that has become too large are left out.
fn has_room(group: &ClassicGroup, member_id: &str, operation: &OperationContext<'_>) -> bool {
    let member = group.member(member_id);
    match group.state() {
        ClassicState::Empty => true,
        ClassicState::PreparingRebalance => {
            member.is_some_and(Member::is_awaiting_join) || group.awaiting_join_count() < operation.config.max_size
        }
        ClassicState::CompletingRebalance | ClassicState::Stable => {
            member.is_some() || group.members().len() < operation.config.max_size
        }
    }
}

fn offered_protocols(request: &JoinGroupRequest) -> Vec<Protocol> {
    let mut offered: Vec<Protocol> = Vec::with_capacity(request.protocols.len());
    for protocol in &request.protocols {
        if offered.iter().all(|known| known.name != protocol.name) {
            offered.push(Protocol { name: protocol.name.clone(), metadata: protocol.metadata.clone() });
        }
    }
    offered
}
