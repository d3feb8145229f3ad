//! JoinGroup, SyncGroup and Heartbeat of classic members in a consumer group.
//!
//! The classic requests carry the steps of the new protocol. JoinGroup is the heartbeat that reports subscription and owned
//! partitions, the generation is the member's epoch, and SyncGroup fetches the assignment. Heartbeat asks for another
//! JoinGroup when the member has a step to take. No request waits for another member, and no member is the leader.

use std::sync::Arc;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{HeartbeatRequest, JoinGroupResponse, StrBytes, SyncGroupRequest, SyncGroupResponse};

use super::{Draft, GroupError};
use crate::group::classic::{CONSUMER_PROTOCOL_TYPE, Protocol};
use crate::group::config::MigrationPolicy;
use crate::group::consumer::ConsumerMember;
use crate::group::ids::{InstanceId, MemberId};
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{
    ClassicMembership, ConsumerRecord, EmbeddedAssignment, EmbeddedSubscription, MemberState, MemberSubscription,
};
use crate::group::shard::epochs::membership::Predecessor;
use crate::group::shard::join::Join;
use crate::group::shard::{Effects, GroupCoordinatorShard, Now, join_error};

impl GroupCoordinatorShard {
    /// Handles a JoinGroup. Returns `None` unless the group is a consumer group with members.
    pub(in crate::group::shard) fn join_consumer_group(
        &mut self,
        now: Now,
        join: &Join<'_>,
        effects: &mut Effects,
    ) -> Option<JoinGroupResponse> {
        let draft: Draft =
            self.draft_of(now, &join.request.group_id).filter(|draft: &Draft| !draft.group.is_empty())?;
        let member_id = match join.request.member_id.as_str() {
            "" => MemberId::generated(join.context.random),
            own => MemberId::from(own),
        };
        let joined = self.join_as(draft, &member_id, join, effects);
        Some(joined.unwrap_or_else(|code| match code {
            ErrorCode::MemberIdRequired => join_error(member_id.to_wire(), code),
            _ => join_error(join.request.member_id.clone(), code),
        }))
    }

    fn join_as(
        &mut self,
        mut draft: Draft,
        member_id: &MemberId,
        join: &Join<'_>,
        effects: &mut Effects,
    ) -> Result<JoinGroupResponse, ErrorCode> {
        let predecessor = draft.admit_classic(member_id, join)?;
        draft.news.reason.clone_from(&join.request.reason);
        let protocols = join.own_protocols();
        let first = protocols.first().cloned().ok_or(ErrorCode::InconsistentGroupProtocol)?;
        let embedded =
            EmbeddedSubscription::decode(&first.metadata).map_err(|_| ErrorCode::InconsistentGroupProtocol)?;
        let owned = draft.by_id(&embedded.owned);
        let old = draft.member(member_id);
        let new = subscription(&old.subscription, join, embedded, protocols);
        let was_classic = old.is_classic() || draft.group.member(member_id).is_none();
        let has_resubscribed = draft.subscribe(member_id, (new != old.subscription).then_some(new));
        draft.assign_if_due();
        if let Some(next) = draft.reconcile(&draft.member(member_id), Some(&owned), has_resubscribed) {
            draft.write(ConsumerRecord::Current(member_id.clone(), Some(next)));
        }
        if let Some(old_id) = &predecessor {
            self.soft.forget_member(&draft.id, old_id);
        }

        let response = JoinGroupResponse::default()
            .with_member_id(member_id.to_wire())
            .with_protocol_type(Some(StrBytes::from_static_str(CONSUMER_PROTOCOL_TYPE)));
        let cause = RebalanceCause::Resubscribed(member_id.clone());
        if !was_classic
            && self.downgrade(&draft, (!draft.group.is_stable()).then_some(&cause), effects)
            && let Some(group) = self.soft.classic.get(&draft.id)
        {
            return Ok(response.with_generation_id(group.generation()).with_protocol_name(group.protocol().cloned()));
        }
        let member = draft.member(member_id);
        self.soft.extend_session(&draft, member_id, &member);
        self.soft.forget_step(&draft.id, member_id);
        self.soft.await_step(&draft, member_id, &member);
        self.emit(draft, effects);
        Ok(response.with_generation_id(member.current.epoch).with_protocol_name(Some(first.name)))
    }

    /// Handles a SyncGroup. Returns `None` if the group is no consumer group.
    pub(in crate::group::shard) fn sync_consumer_group(
        &mut self,
        now: Now,
        request: &SyncGroupRequest,
    ) -> Option<Result<SyncGroupResponse, ErrorCode>> {
        let draft: Draft = self.draft_of(now, &request.group_id)?;
        let found = draft.classic_member(&request.member_id, &request.group_instance_id, request.generation_id);
        Some(found.and_then(|(id, member)| {
            let protocol = first_protocol(&member).ok_or(ErrorCode::InconsistentGroupProtocol)?;
            let differs = |asked: &Option<StrBytes>, has: &str| asked.as_deref().is_some_and(|asked| asked != has);
            if differs(&request.protocol_type, CONSUMER_PROTOCOL_TYPE)
                || differs(&request.protocol_name, &protocol.name)
            {
                return Err(ErrorCode::InconsistentGroupProtocol);
            }
            // A member that must give up partitions learns which from this answer, and joins again afterwards.
            if member.current.epoch < draft.group.target_epoch().epoch && member.current.state != MemberState::Unrevoked
            {
                self.soft.await_step(&draft, &id, &member);
                return Err(ErrorCode::RebalanceInProgress);
            }
            self.soft.forget_step(&draft.id, &id);
            self.soft.extend_session(&draft, &id, &member);
            Ok(SyncGroupResponse::default()
                .with_protocol_type(request.protocol_type.clone())
                .with_protocol_name(request.protocol_name.clone())
                .with_assignment(draft.embedded_assignment(&member, protocol)))
        }))
    }

    /// Handles a Heartbeat. Returns `None` if the group is no consumer group.
    pub(in crate::group::shard) fn heartbeat_in_consumer_group(
        &mut self,
        now: Now,
        request: &HeartbeatRequest,
    ) -> Option<Result<(), ErrorCode>> {
        let mut draft: Draft = self.draft_of(now, &request.group_id)?;
        let found = draft.classic_member(&request.member_id, &request.group_instance_id, request.generation_id);
        Some(found.and_then(|(id, member)| {
            self.soft.extend_session(&draft, &id, &member);
            if !draft.has_step_for(&member) && !draft.lacks_driver() {
                self.keep_watch(draft);
                return Ok(());
            }
            self.soft.await_step(&draft, &id, &member);
            Err(ErrorCode::RebalanceInProgress)
        }))
    }
}

impl Draft {
    fn admit_classic(&mut self, member_id: &MemberId, join: &Join<'_>) -> Result<Option<Predecessor>, ErrorCode> {
        let (instance_id, code) = (join.request.group_instance_id.as_deref(), |error: GroupError| error.code);
        if self.config.consumer.migration == MigrationPolicy::Disabled {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        self.check_room(member_id, instance_id, self.config.consumer.max_size).map_err(code)?;
        let offered_by_all = |offer: &Protocol| {
            let mut classic = self.group.members().filter_map(|(_, member)| member.subscription.classic.as_ref());
            classic.all(|classic| classic.protocols.iter().any(|protocol| protocol.name == offer.name))
        };
        if *join.request.protocol_type != *CONSUMER_PROTOCOL_TYPE || !join.offered.iter().any(offered_by_all) {
            return Err(ErrorCode::InconsistentGroupProtocol);
        }
        match (instance_id, join.request.member_id.is_empty()) {
            (None, true) if join.must_learn_its_id() => Err(ErrorCode::MemberIdRequired),
            (None, _) => Ok(None),
            (Some(instance_id), true) => self.succeed(member_id, instance_id, true).map_err(code),
            (Some(_), false) => self.known(member_id, instance_id).map(|_| None).map_err(code),
        }
    }

    fn classic_member(
        &self,
        member_id: &str,
        instance_id: &Option<StrBytes>,
        generation: i32,
    ) -> Result<(MemberId, Arc<ConsumerMember>), ErrorCode> {
        let id = self.known(member_id, instance_id.as_deref()).map_err(|error| error.code)?;
        match self.member(&id) {
            member if !member.is_classic() => Err(ErrorCode::UnknownMemberId),
            member if member.current.epoch != generation => Err(ErrorCode::IllegalGeneration),
            member => Ok((id, member)),
        }
    }

    /// Whether a JoinGroup would bring the member closer to its target.
    fn has_step_for(&self, member: &ConsumerMember) -> bool {
        let is_awaited = |partition| {
            !member.current.assigned.contains_key(&partition) && self.group.is_held_by_other(member, &partition)
        };
        match member.current.state {
            _ if member.current.epoch < self.group.target_epoch().epoch => true,
            MemberState::Stable => false,
            MemberState::Unrevoked => true,
            MemberState::Unreleased => !member.targeted().any(is_awaited),
        }
    }

    /// Whether the group needs an epoch or targets, and has no member of the consumer protocol whose heartbeat would make
    /// them. A classic heartbeat writes nothing, so it asks for a JoinGroup.
    fn lacks_driver(&mut self) -> bool {
        let drives = |member: &ConsumerMember| !member.is_classic() && member.current.epoch > 0;
        if self.group.members().any(|(_, member)| drives(member)) {
            return false;
        }
        if self.group.needs_target() {
            self.may_assign()
        } else {
            self.find_outdated_targets(Self::has_complete_targets).is_some()
        }
    }

    /// The member's assigned partitions, in the version of its subscription under `protocol`.
    pub(super) fn embedded_assignment(&self, member: &ConsumerMember, protocol: &Protocol) -> bytes::Bytes {
        let version = EmbeddedSubscription::decode(&protocol.metadata).map_or(0, |it| it.version);
        EmbeddedAssignment::encode(version, &self.by_name(member.current.assigned.keys().copied()))
    }
}

fn first_protocol(member: &ConsumerMember) -> Option<&Protocol> {
    member.subscription.classic.as_ref()?.protocols.first()
}

/// The subscription of a JoinGroup. A member that replaces one of the consumer protocol loses its pattern.
fn subscription(
    old: &MemberSubscription,
    join: &Join<'_>,
    embedded: EmbeddedSubscription,
    protocols: Vec<Protocol>,
) -> MemberSubscription {
    let timeouts = join.timeouts();
    MemberSubscription {
        instance_id: join
            .request
            .group_instance_id
            .as_deref()
            .map(InstanceId::from)
            .or_else(|| old.instance_id.clone()),
        rack: embedded.rack.or_else(|| old.rack.clone()),
        client_id: StrBytes::from_string(join.context.client_id.to_owned()),
        client_host: StrBytes::from_string(join.context.client_host.to_owned()),
        topics: MemberSubscription::sorted(embedded.topics),
        pattern: None,
        rebalance_timeout_ms: timeouts.rebalance_ms,
        assignor: old.assignor.clone(),
        classic: Some(ClassicMembership { session_timeout_ms: timeouts.session_ms, protocols }),
    }
}
