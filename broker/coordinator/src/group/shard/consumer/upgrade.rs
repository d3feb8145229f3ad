//! Turns a classic group into a consumer group when the first member of the consumer protocol joins it.
//!
//! The members keep their ids and partitions, and their generation becomes their epoch. The records of the change lie in one
//! batch: a log with only some of them would have forgotten members that still read.

use std::sync::Arc;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ordered::Ordered;

use super::{Draft, GroupError};
use crate::group::classic::{ClassicGroup, ClassicState, Member};
use crate::group::consumer::ConsumerMember;
use crate::group::ids::GroupId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{
    ClassicMembership, ConsumerRecord, CoordinatorRecord, CurrentAssignment, EmbeddedAssignment, EmbeddedSubscription,
    GroupEpoch, MemberState, MemberSubscription, Partitions, TargetEpoch,
};
use crate::group::shard::{Effects, Group, GroupCoordinatorShard, Now};

impl GroupCoordinatorShard {
    /// Begins the join of a member of the consumer protocol: in a consumer group that exists, is new, or was classic.
    pub(super) fn draft_for_join(&self, now: Now, group_id: &str, effects: &Effects) -> Result<Draft, GroupError> {
        if !matches!(self.durable.group(group_id), None | Some(Group::Classic(_))) {
            return self.draft_or_new(now, group_id);
        }
        let mut draft: Draft = self.draft(now, GroupId::from(group_id), Arc::default());
        if let Some(Group::Classic(_)) = self.durable.group(group_id) {
            draft.records.push(CoordinatorRecord::GroupMetadata { group: draft.id.clone(), value: None });
        }
        if let Some(classic) = self.soft.classic.get(group_id).filter(|group| group.state() != ClassicState::Empty) {
            let converted = draft.convert(classic).and_then(|()| {
                if effects.fit_one_batch(&draft.records) {
                    Ok(())
                } else {
                    Err("its records exceed max.message.bytes of __consumer_offsets.")
                }
            });
            converted.map_err(|reason| {
                tracing::warn!(group = group_id, reason, "a classic group cannot become a consumer group");
                let message = format!("Cannot upgrade classic group {group_id} to consumer group because {reason}");
                GroupError::no_group(message)
            })?;
        }
        Ok(draft)
    }

    /// Ends the classic group that the draft replaces, if there is one. Its members ask again, and meet the consumer group.
    /// Fails, and changes nothing, if the log would refuse a record of the draft.
    pub(super) fn end_classic_group(&mut self, draft: &Draft, effects: &mut Effects) -> Result<(), GroupError> {
        if !self.soft.classic.contains_key(&draft.id) {
            return Ok(());
        } else if !draft.records.iter().all(|record| effects.fits(record)) {
            let message = "A record of the member exceeds max.message.bytes of __consumer_offsets.";
            return Err(GroupError::new(ErrorCode::UnknownServerError, message));
        }
        tracing::info!(group = %draft.id, "a classic group becomes a consumer group");
        self.end_group(draft.now, &draft.id, ErrorCode::RebalanceInProgress, effects);
        draft.group.members().for_each(|(id, member)| self.soft.extend_session(draft, id, member));
        Ok(())
    }
}

impl Draft {
    /// Writes the classic group's members. The error completes Kafka's sentence for it.
    fn convert(&mut self, classic: &ClassicGroup) -> Result<(), &'static str> {
        if !self.config.consumer.migration.allows_upgrade() {
            return Err("online upgrade is disabled.");
        } else if !classic.uses_consumer_protocol() {
            return Err("the group does not use the consumer embedded protocol.");
        } else if classic.members().len() > self.config.consumer.max_size {
            return Err("the group size exceeds the consumer group maximum size.");
        }
        let members = classic.members().map(|member| Ok((&member.id, self.converted(classic, member)?)));
        let members = members.collect::<Result<Vec<_>, &'static str>>()?;
        let assigned = members.iter().flat_map(|(_, (member, _))| member.targeted()).into_set();
        for (id, (mut member, owned)) in members {
            // A member with a cooperative assignor reads on during a rebalance, while no assignment names its partitions. Its
            // report may be old, so it must give them up: that only delays their next reader.
            let current = &mut member.current;
            current.revoking =
                owned.into_iter().filter(|it| !assigned.contains(it)).map(|it| (it, current.epoch)).collect();
            if !current.revoking.is_empty() {
                current.state = MemberState::Unrevoked;
            }
            self.add_member(id, member);
        }
        let (epoch, metadata_hash) = (classic.generation(), self.compare_topics());
        self.write(ConsumerRecord::GroupEpoch(Some(GroupEpoch { epoch, metadata_hash, ..GroupEpoch::default() })));
        self.write(ConsumerRecord::TargetEpoch(Some(TargetEpoch { epoch, timestamp_ms: 0 })));
        // A static member that only replaces another begins no epoch, so an unfinished rebalance needs its own.
        if classic.state() != ClassicState::Stable || !self.has_complete_targets() {
            self.begin_epoch(&RebalanceCause::Converted);
        }
        Ok(())
    }

    /// The member, and the partitions that it has reported as its own.
    fn converted(&self, classic: &ClassicGroup, member: &Member) -> Result<(ConsumerMember, Partitions), &'static str> {
        const MALFORMED: &str = "the embedded consumer protocol is malformed.";
        // No protocol is chosen before the first generation, and a member that joins need not offer the last one.
        let chosen =
            member.protocols.iter().find(|it| Some(&it.name) == classic.protocol()).or(member.protocols.first());
        let embedded = EmbeddedSubscription::decode(&chosen.ok_or(MALFORMED)?.metadata).map_err(|_| MALFORMED)?;
        let assignment = EmbeddedAssignment::decode(&member.assignment).map_err(|_| MALFORMED)?;
        if assignment.has_user_data {
            return Err("an unsupported custom assignor is in use. Please refer to the documentation or switch to a \
                        default assignor before re-attempting the upgrade.");
        }
        let (epoch, target) = (classic.generation(), self.by_id(&assignment.partitions));
        let assigned = target.iter().map(|partition| (*partition, epoch)).collect();
        let (session_timeout_ms, protocols) = (member.timeouts.session_ms, member.protocols.clone());
        let subscription = MemberSubscription {
            instance_id: member.instance_id.clone(),
            rack: embedded.rack,
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            topics: MemberSubscription::sorted(embedded.topics),
            pattern: None,
            rebalance_timeout_ms: member.timeouts.rebalance_ms,
            assignor: None,
            classic: Some(ClassicMembership { session_timeout_ms, protocols }),
        };
        let current = CurrentAssignment { epoch, previous_epoch: epoch, assigned, ..CurrentAssignment::default() };
        Ok((ConsumerMember { subscription, target: Some(target), current }, self.by_id(&embedded.owned)))
    }
}
