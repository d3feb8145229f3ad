//! Turns a consumer group back into a classic group when its last member of the consumer protocol has gone.
//!
//! The members keep their ids and partitions, and the group's epoch becomes the generation. Like an upgrade, the change lies
//! in one batch. A group that cannot be changed stays a consumer group, which serves classic members too.

use super::Draft;
use crate::group::classic::{ClassicGroup, Member, MemberTimeouts};
use crate::group::consumer::ConsumerMember;
use crate::group::ids::MemberId;
use crate::group::rebalance_cause::RebalanceCause;
use crate::group::record::{CoordinatorRecord, GroupMetadataValue, MemberMetadata};
use crate::group::shard::{Effects, GroupCoordinatorShard, rebalance};

impl GroupCoordinatorShard {
    /// Emits the draft's records and those of the change, if all of its members are classic and the settings allow it.
    /// Returns whether it did. With a `cause`, the classic group rebalances at once.
    pub(super) fn downgrade(&mut self, draft: &Draft, cause: Option<&RebalanceCause>, effects: &mut Effects) -> bool {
        let Some(classic) = draft.to_classic() else { return false };
        let mut stored = classic.to_durable();
        if cause.is_some() {
            mark_unfinished(&mut stored, self.config.min_session_timeout_ms);
        }
        let record = CoordinatorRecord::GroupMetadata { group: draft.id.clone(), value: Some(stored) };
        let records: Vec<_> =
            draft.records.iter().cloned().chain(draft.group.tombstones(&draft.id)).chain([record]).collect();
        if !effects.fit_one_batch(&records) {
            tracing::warn!(group = %draft.id, "the records of a classic group would be larger than the log accepts");
            return false;
        }
        tracing::info!(group = %draft.id, "a consumer group becomes a classic group");
        effects.records.extend(records);
        self.soft.watches.remove(&draft.id);
        for (id, member) in draft.group.members() {
            self.soft.forget_step(&draft.id, id);
            self.soft.extend_session(draft, id, member);
        }
        self.soft.classic.insert(draft.id.clone(), Box::new(classic));
        if let Some(cause) = cause {
            self.with_group(draft.now, &draft.id, effects, |group, operation| {
                rebalance::prepare_rebalance(group, operation, cause);
            });
        }
        true
    }
}

/// Makes the record say that a rebalance is due, by a placeholder member that never sends a heartbeat.
///
/// The record of a classic group has no field for a running rebalance. A broker that took over before its end would load a
/// stable group, with partitions that no member reads. There the placeholder's session ends soon, and begins the rebalance
/// again. The record of the next generation no longer names it.
fn mark_unfinished(stored: &mut GroupMetadataValue, session_timeout_ms: i32) {
    let subscription = stored.members.first().map(|first| first.subscription.clone()).unwrap_or_default();
    let member_id = MemberId::from("departed-consumer-protocol-member");
    stored.members.push(MemberMetadata { member_id, session_timeout_ms, subscription, ..MemberMetadata::default() });
}

impl Draft {
    fn to_classic(&self) -> Option<ClassicGroup> {
        let fits = (1..=self.config.max_size).contains(&self.group.members().len());
        if !fits || !self.config.consumer.migration.allows_downgrade() {
            return None;
        }
        let members = self.group.members().map(|(id, member)| classic_member(id, member)).collect::<Option<_>>()?;
        let mut classic =
            ClassicGroup::of_consumers(self.id.clone(), self.group.epoch().epoch, members, self.now.wall_ms)?;
        let chosen = classic.protocol().cloned();
        classic.set_all_assignments(|id| {
            let member = self.member(id);
            let mut protocols = member.subscription.classic.iter().flat_map(|classic| &classic.protocols);
            let protocol = protocols.find(|protocol| Some(&protocol.name) == chosen.as_ref());
            protocol.map(|protocol| self.embedded_assignment(&member, protocol)).unwrap_or_default()
        });
        Some(classic)
    }
}

fn classic_member(id: &MemberId, member: &ConsumerMember) -> Option<Member> {
    let (told, classic) = (&member.subscription, member.subscription.classic.as_ref()?);
    let timeouts = MemberTimeouts { rebalance_ms: told.rebalance_timeout_ms, session_ms: classic.session_timeout_ms };
    let client = (told.client_id.as_str(), told.client_host.as_str());
    let mut member = Member::joining(id.clone(), told.instance_id.clone(), client, timeouts, classic.protocols.clone());
    member.is_new = false;
    Some(member)
}
