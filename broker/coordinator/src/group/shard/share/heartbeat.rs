//! ShareGroupHeartbeat v1: a member joins, tells its topics, learns its partitions, or leaves.
//!
//! A member that joins gets partitions in the same answer. Each partition has its state in the log before a member learns of it.

use weir_protocol::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use weir_protocol::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse, StrBytes};

use super::Draft;
use crate::group::epochs::LEAVE_EPOCH;
use crate::group::ids::{MemberId, detach};
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{HeldPartitions, MemberSubscription, Partitions, ShareRecord, TopicIdPartition};
use crate::group::shard::epochs::{GroupError, membership};
use crate::group::shard::{Effects, GroupCoordinatorShard, JoinContext, Now};

impl GroupCoordinatorShard {
    /// Handles a heartbeat whose fields the caller has checked.
    pub fn share_heartbeat(
        &mut self,
        now: Now,
        context: &JoinContext<'_>,
        request: &ShareGroupHeartbeatRequest,
        effects: &mut Effects,
    ) -> Result<ShareGroupHeartbeatResponse, GroupError> {
        let (mut draft, member_id) = self.share_member(now, request)?;
        let response = ShareGroupHeartbeatResponse::default()
            .with_error_message(None)
            .with_member_id(Some(member_id.to_wire()))
            .with_assignment(None);
        if request.member_epoch == LEAVE_EPOCH {
            self.dismiss(draft, member_id, RebalanceCause::Left, effects);
            return Ok(response.with_member_epoch(LEAVE_EPOCH));
        }
        let updated = updated_subscription(&draft.member(&member_id).subscription, context, request);
        let is_starting = draft.subscribe(&member_id, updated) || request.member_epoch == 0;
        draft.assign_if_due();
        if is_starting && draft.group.needs_target() {
            draft.assign_in_advance(&member_id);
        }
        let member = draft.member(&member_id);
        let next = draft.next_assignment(&member, is_starting);
        let current = next.as_ref().unwrap_or(&member.current);

        // A client names its topics again after an error, and may have missed its assignment.
        let may_have_missed = request.subscribed_topic_names.is_some() || request.member_epoch != member.current.epoch;
        let tells = may_have_missed || next.as_ref().is_some_and(|next| next.assigned != member.current.assigned);
        let response = response
            .with_member_epoch(current.epoch)
            .with_heartbeat_interval_ms(draft.watch.timing.heartbeat_interval_ms)
            .with_assignment(tells.then(|| assignment(&current.assigned)));
        if tells {
            for topic in member.subscription.topics.iter().filter_map(|name| draft.image.topic_by_name(name)) {
                let states = self.durable.share_states();
                draft.records.extend(states.begin(&draft.id, topic.id, topic.partition_count() as i32));
            }
        }
        self.soft.extend_session(&draft, &member_id, &member);
        if let Some(next) = next {
            draft.write_last(ShareRecord::Current(member_id, Some(next)));
        }
        self.emit(draft, effects);
        Ok(response)
    }

    /// Finds the group and the member of a heartbeat. A member that is known may always join again.
    fn share_member(&self, now: Now, request: &ShareGroupHeartbeatRequest) -> Result<(Draft, MemberId), GroupError> {
        if request.member_epoch == 0 {
            let draft: Draft = self.draft_or_new(now, &request.group_id)?;
            draft.check_room(&request.member_id, None, self.config.share_max_size)?;
            return Ok((draft, MemberId::from(request.member_id.as_str())));
        }
        let leaves = request.member_epoch == LEAVE_EPOCH;
        let (id, group) = if leaves { self.existing(&request.group_id)? } else { self.group_of(&request.group_id)? };
        let draft: Draft = self.draft(now, id.clone(), group.clone());
        let member_id = draft.known(&request.member_id, None)?;
        if !leaves {
            // No partition is a member's alone, so one that has missed an answer does no harm.
            membership::check_epoch(&draft.member(&member_id), request.member_epoch, Some(&Partitions::new()))?;
        }
        Ok((draft, member_id))
    }
}

/// The member's subscription with the changes of the request; `None` if there are none.
fn updated_subscription(
    old: &MemberSubscription,
    context: &JoinContext<'_>,
    request: &ShareGroupHeartbeatRequest,
) -> Option<MemberSubscription> {
    let is_same_client = *old.client_id == *context.client_id && *old.client_host == *context.client_host;
    if is_same_client && request.rack_id.is_none() && request.subscribed_topic_names.is_none() {
        return None;
    }
    let new = MemberSubscription {
        rack: request.rack_id.as_ref().map(detach).or_else(|| old.rack.clone()),
        client_id: StrBytes::from_string(context.client_id.to_owned()),
        client_host: StrBytes::from_string(context.client_host.to_owned()),
        topics: match &request.subscribed_topic_names {
            Some(names) => MemberSubscription::sorted(names.iter().map(|name| detach(name)).collect()),
            None => old.topics.clone(),
        },
        ..MemberSubscription::default()
    };
    (new != *old).then_some(new)
}

fn assignment(assigned: &HeldPartitions) -> Assignment {
    let topics = TopicIdPartition::by_topic(assigned.keys().copied()).into_iter();
    let topics = topics.map(|(id, indexes)| TopicPartitions::default().with_topic_id(id).with_partitions(indexes));
    Assignment::default().with_topic_partitions(topics.collect())
}
