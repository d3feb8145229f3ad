//! Finds the member that a request is from, and admits members that join.
//!
//! A static member (KIP-345) that joins takes the place of its predecessor, with its partitions, so nothing moves.

use std::sync::Arc;

use weir_protocol::error_code::ErrorCode;

use super::{ConsumerError, Draft};
use crate::group::consumer::{ConsumerGroup, ConsumerMember, STATIC_LEAVE_EPOCH};
use crate::group::ids::MemberId;
use crate::group::record::Partitions;

/// The member that a static one has replaced.
pub(super) type Predecessor = (MemberId, Arc<ConsumerMember>);

/// The member with this id, which must also be the owner of the instance id, if there is one.
pub(super) fn known<'a>(
    (group_id, group): (&str, &'a ConsumerGroup),
    member_id: &str,
    instance_id: Option<&str>,
) -> Result<(&'a MemberId, &'a Arc<ConsumerMember>), ConsumerError> {
    let unknown = |message| ConsumerError::new(ErrorCode::UnknownMemberId, message);
    let Some(instance_id) = instance_id else {
        let member = group.member(member_id);
        return member.ok_or_else(|| unknown(format!("Member {member_id} is not a member of group {group_id}.")));
    };
    match group.static_member(instance_id) {
        None => Err(unknown(format!("Instance id {instance_id} is unknown."))),
        Some((owner, _)) if **owner != *member_id => Err(ConsumerError::new(
            ErrorCode::FencedInstanceId,
            format!("Static member {member_id} with instance id {instance_id} was fenced by member {owner}."),
        )),
        Some(found) => Ok(found),
    }
}

/// Checks the epoch of a heartbeat. The previous epoch passes if the answer that changed it may have been lost: the member
/// then reads nothing that is no longer its own.
pub(super) fn check_epoch(
    member: &ConsumerMember,
    epoch: i32,
    owned: Option<&Partitions>,
) -> Result<(), ConsumerError> {
    let current = &member.current;
    let owns_no_more = || owned.is_some_and(|owned| owned.iter().all(|it| current.assigned.contains_key(it)));
    if epoch == current.epoch || epoch < current.epoch && epoch == current.previous_epoch && owns_no_more() {
        return Ok(());
    }
    let comparison = if epoch > current.epoch { "greater" } else { "smaller" };
    let message = format!(
        "The consumer group member has a {comparison} member epoch ({epoch}) than the one known by the group coordinator \
         ({}). The member must abandon all its partitions and rejoin.",
        current.epoch
    );
    Err(ConsumerError::new(ErrorCode::FencedMemberEpoch, message))
}

impl Draft {
    pub(super) fn known(&self, member_id: &str, instance_id: Option<&str>) -> Result<MemberId, ConsumerError> {
        known((&self.id, &self.group), member_id, instance_id).map(|(id, _)| id.clone())
    }

    /// Checks that the group has a place for this member.
    pub(super) fn check_room(&self, member_id: &str, instance_id: Option<&str>) -> Result<(), ConsumerError> {
        let max_size = self.config.consumer.max_size;
        let has_place = || self.group.member(member_id).or_else(|| self.group.static_member(instance_id?)).is_some();
        if self.group.members().len() < max_size || has_place() {
            return Ok(());
        }
        let message = format!("The consumer group has reached its maximum capacity of {max_size} members.");
        Err(ConsumerError::new(ErrorCode::GroupMaxSizeReached, message))
    }

    /// Gives a static member that joins the place of its predecessor, if it has one. The consumer protocol demands that the
    /// predecessor has left; where either speaks the classic protocol, the predecessor is fenced.
    pub(super) fn succeed(
        &mut self,
        member_id: &MemberId,
        instance_id: &str,
        is_classic: bool,
    ) -> Result<Option<Predecessor>, ConsumerError> {
        let Some((old_id, old)) = self.group.static_member(instance_id) else { return Ok(None) };
        let (old_id, old) = (old_id.clone(), Arc::clone(old));
        let has_left = old.current.epoch == STATIC_LEAVE_EPOCH;
        if old_id == *member_id && !has_left {
            // The member itself joins again, because it was fenced or missed the first answer.
            return Ok(None);
        }
        // A member that has a place already would drop its partitions while it reads them.
        let has_other_place = old_id != *member_id && self.group.member(member_id).is_some();
        if has_other_place || !(has_left || is_classic || old.is_classic()) {
            let message = format!(
                "Static member {member_id} with instance id {instance_id} cannot join the group because the instance id \
                 is owned by {old_id} member."
            );
            return Err(ConsumerError::new(ErrorCode::UnreleasedInstanceId, message));
        }
        tracing::info!(group = %self.id, instance = instance_id, old = %old_id, new = %member_id, "static member returns");
        let mut successor = ConsumerMember::clone(&old);
        (successor.current.epoch, successor.current.previous_epoch) = (0, 0);
        self.remove_member(&old_id);
        self.add_member(member_id, successor);
        Ok(Some((old_id, old)))
    }
}
