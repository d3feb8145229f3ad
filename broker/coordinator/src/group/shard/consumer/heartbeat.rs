//! ConsumerGroupHeartbeat v0–v1: a member joins, tells what has changed, and learns its partitions.
//!
//! A request leaves out what has not changed, and so does the answer. The heartbeat of a stable member writes nothing.

use weir_protocol::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use weir_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, StrBytes};
use weir_protocol::ordered::Ordered;

use super::{Draft, GroupError, PatternSearch};
use crate::group::config::GroupTiming;
use crate::group::consumer::Consumer;
use crate::group::epochs::{LEAVE_EPOCH, SAME_TIMEOUT, STATIC_LEAVE_EPOCH};
use crate::group::ids::{InstanceId, MemberId, detach};
use crate::group::record::{ConsumerRecord, HeldPartitions, MemberSubscription, Partitions, TopicIdPartition};
use crate::group::shard::epochs::membership::{self, Predecessor};
use crate::group::shard::{Effects, Group, GroupCoordinatorShard, JoinContext, Now};

/// The result of a heartbeat.
#[derive(Debug)]
pub struct HeartbeatAnswer {
    /// The answer to the member.
    pub response: ConsumerGroupHeartbeatResponse,
    /// Work for the caller, outside the shard's lock.
    pub search: Option<PatternSearch>,
}

impl GroupCoordinatorShard {
    /// Handles a heartbeat whose fields the caller has checked.
    pub fn consumer_heartbeat(
        &mut self,
        now: Now,
        context: &JoinContext<'_>,
        request: &ConsumerGroupHeartbeatRequest,
        effects: &mut Effects,
    ) -> Result<HeartbeatAnswer, GroupError> {
        if request.member_epoch == 0 {
            self.before_first_member(&request.group_id);
        }
        match self.keep_alive(now, context, request) {
            Some(response) => Ok(HeartbeatAnswer { response, search: None }),
            None => self.follow_member(now, context, request, effects),
        }
    }

    /// Extends the session of a member that tells nothing new and has nothing to learn, as in nearly all heartbeats. Changes
    /// nothing and returns `None` if [`Self::follow_member`] might do more than that.
    fn keep_alive(
        &mut self,
        now: Now,
        context: &JoinContext<'_>,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> Option<ConsumerGroupHeartbeatResponse> {
        let watch = self.soft.watches.get(request.group_id.as_str()).filter(|_| request.member_epoch > 0)?;
        let (id, Group::Consumer(group)) = self.durable.entry(&request.group_id)? else { return None };
        let (member_id, member) =
            membership::known((id, &**group), &request.member_id, request.instance_id.as_deref()).ok()?;
        let is_group_settled = watch.has_checked_targets
            && watch.has_compared(&self.cluster.image())
            && !group.needs_target()
            && group.subscribed_patterns().next().is_none();
        let is_member_settled = request.member_epoch == member.current.epoch
            && group.is_reconciled(member)
            && repeats(&member.subscription, context, request);
        if !(is_group_settled && is_member_settled) {
            return None;
        }
        self.soft.timers.schedule_session(id, member_id, now.monotonic_ms + i64::from(watch.timing.session_timeout_ms));
        Some(response(request.member_id.clone(), request.member_epoch, watch.timing))
    }

    fn follow_member(
        &mut self,
        now: Now,
        context: &JoinContext<'_>,
        request: &ConsumerGroupHeartbeatRequest,
        effects: &mut Effects,
    ) -> Result<HeartbeatAnswer, GroupError> {
        if [LEAVE_EPOCH, STATIC_LEAVE_EPOCH].contains(&request.member_epoch) {
            return self
                .consumer_leave(now, request, effects)
                .map(|response| HeartbeatAnswer { response, search: None });
        }
        let joins = request.member_epoch == 0;
        let ((mut draft, member_id, predecessor), owned) = if joins {
            (self.admit(now, context, request, effects)?, owned(request))
        } else {
            let (id, group) = self.group_of::<Consumer>(&request.group_id)?;
            let (member_id, member) =
                membership::known((id, &**group), &request.member_id, request.instance_id.as_deref())?;
            let owned = owned(request);
            membership::check_epoch(&**member, request.member_epoch, owned.as_ref())?;
            ((self.draft(now, id.clone(), group.clone()), member_id.clone(), None), owned)
        };
        let updated = updated_subscription(&draft.member(&member_id).subscription, context, request);
        let has_resubscribed = draft.subscribe(&member_id, updated);
        draft.assign_if_due();
        let member = draft.member(&member_id);
        let next = draft.reconcile(&member, owned.as_ref(), has_resubscribed);
        let current = next.as_ref().unwrap_or(&member.current);

        // A client sends all fields after an error, and may have missed its assignment.
        let names_topics = request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some();
        let is_full = request.rebalance_timeout_ms != SAME_TIMEOUT && names_topics && owned.is_some();
        let has_changed = next.as_ref().is_some_and(|next| next.assigned != member.current.assigned);
        let response = response(member_id.to_wire(), current.epoch, draft.watch.timing)
            .with_assignment((joins || is_full || has_changed).then(|| assignment(&current.assigned)));

        if let Some(next) = &next {
            draft.write_last(ConsumerRecord::Current(member_id.clone(), Some(next.clone())));
        }
        if joins {
            self.end_classic_group(&draft, effects)?;
        }
        if let Some(old_id) = &predecessor {
            self.soft.forget_member(&draft.id, old_id);
        }
        self.soft.follow(&draft, (&member_id, &member), (joins || next.is_some()).then_some(current));
        let search = draft.search_if_due();
        self.emit(draft, effects);
        Ok(HeartbeatAnswer { response, search })
    }

    /// Finds the group and the id of a member that joins. A member that is known may always join again.
    fn admit(
        &self,
        now: Now,
        context: &JoinContext<'_>,
        request: &ConsumerGroupHeartbeatRequest,
        effects: &Effects,
    ) -> Result<(Draft, MemberId, Option<Predecessor>), GroupError> {
        let mut draft = self.draft_for_join(now, &request.group_id, effects)?;
        let instance_id = request.instance_id.as_deref();
        draft.check_room(&request.member_id, instance_id, self.config.consumer.max_size)?;
        // From version 1 on, the client makes the id (KIP-1082).
        let member_id = match request.member_id.as_str() {
            "" => MemberId::generated(context.random),
            own => MemberId::from(own),
        };
        let predecessor = instance_id.map(|instance_id| draft.succeed(&member_id, instance_id, false)).transpose()?;
        Ok((draft, member_id, predecessor.flatten()))
    }
}

fn response(member_id: StrBytes, epoch: i32, timing: GroupTiming) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse::default()
        .with_error_message(None)
        .with_member_id(Some(member_id))
        .with_member_epoch(epoch)
        .with_heartbeat_interval_ms(timing.heartbeat_interval_ms)
}

fn owned(request: &ConsumerGroupHeartbeatRequest) -> Option<Partitions> {
    let topics = request.topic_partitions.as_ref()?.iter();
    let partitions =
        topics.flat_map(|it| it.partitions.iter().map(|&index| TopicIdPartition { topic: it.topic_id, index }));
    Some(partitions.into_set())
}

/// Whether the request is from the same client as the subscription, and leaves out all fields of it.
fn repeats(old: &MemberSubscription, context: &JoinContext<'_>, request: &ConsumerGroupHeartbeatRequest) -> bool {
    let is_same_client = *old.client_id == *context.client_id && *old.client_host == *context.client_host;
    let tells_nothing = request.rebalance_timeout_ms == SAME_TIMEOUT
        && request.subscribed_topic_names.is_none()
        && [&request.subscribed_topic_regex, &request.rack_id, &request.server_assignor].iter().all(|it| it.is_none());
    is_same_client && tells_nothing && old.classic.is_none()
}

/// The member's subscription with the changes of the request; `None` if there are none.
fn updated_subscription(
    old: &MemberSubscription,
    context: &JoinContext<'_>,
    request: &ConsumerGroupHeartbeatRequest,
) -> Option<MemberSubscription> {
    if repeats(old, context, request) {
        return None;
    }
    let latest = |told: &Option<StrBytes>, old: &Option<StrBytes>| told.as_ref().map(detach).or_else(|| old.clone());
    let new = MemberSubscription {
        instance_id: request.instance_id.as_deref().map(InstanceId::from).or_else(|| old.instance_id.clone()),
        rack: latest(&request.rack_id, &old.rack),
        client_id: StrBytes::from_string(context.client_id.to_owned()),
        client_host: StrBytes::from_string(context.client_host.to_owned()),
        topics: match &request.subscribed_topic_names {
            Some(names) => MemberSubscription::sorted(names.iter().map(|name| detach(name)).collect()),
            None => old.topics.clone(),
        },
        pattern: latest(&request.subscribed_topic_regex, &old.pattern).filter(|pattern| !pattern.is_empty()),
        rebalance_timeout_ms: match request.rebalance_timeout_ms {
            SAME_TIMEOUT => old.rebalance_timeout_ms,
            told => told,
        },
        assignor: latest(&request.server_assignor, &old.assignor),
        classic: None,
    };
    (new != *old).then_some(new)
}

fn assignment(assigned: &HeldPartitions) -> Assignment {
    let topics = TopicIdPartition::by_topic(assigned.keys().copied()).into_iter();
    let topics = topics.map(|(id, indexes)| TopicPartitions::default().with_topic_id(id).with_partitions(indexes));
    Assignment::default().with_topic_partitions(topics.collect())
}
