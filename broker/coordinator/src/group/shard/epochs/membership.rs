//! Finds the member that a request is from, and admits members that join.
//!
//! A static member (KIP-345) that joins takes the place of its predecessor, with its partitions, so nothing moves.

use std::collections::BTreeSet;
use std::sync::Arc;

use weir_protocol::error_code::ErrorCode;

use super::{Draft, GroupError};
use crate::group::epochs::{EpochGroup, EpochMember, Kind, STATIC_LEAVE_EPOCH};
use crate::group::ids::MemberId;

/// The member that a static one has replaced.
pub(crate) type Predecessor = MemberId;

/// The member with this id, which must also be the owner of the instance id, if there is one.
pub(crate) fn known<'a, K: Kind>(
    (group_id, group): (&str, &'a EpochGroup<K>),
    member_id: &str,
    instance_id: Option<&str>,
) -> Result<(&'a MemberId, &'a Arc<EpochMember<K>>), GroupError> {
    let unknown = |message| GroupError::new(ErrorCode::UnknownMemberId, message);
    let Some(instance_id) = instance_id else {
        let member = group.member(member_id);
        return member.ok_or_else(|| unknown(format!("Member {member_id} is not a member of group {group_id}.")));
    };
    match group.static_member(instance_id) {
        None => Err(unknown(format!("Instance id {instance_id} is unknown."))),
        Some((owner, _)) if **owner != *member_id => Err(GroupError::new(
            ErrorCode::FencedInstanceId,
            format!("Static member {member_id} with instance id {instance_id} was fenced by member {owner}."),
        )),
        Some(found) => Ok(found),
    }
}

/// Checks the epoch of a heartbeat. The previous epoch passes if the answer that changed it may have been lost: the member
/// then reads nothing that is no longer its own.
pub(crate) fn check_epoch<K: Kind>(
    member: &EpochMember<K>,
    epoch: i32,
    owned: Option<&BTreeSet<K::Unit>>,
) -> Result<(), GroupError> {
    let current = &member.current;
    let owns_no_more = || owned.is_some_and(|owned| owned.iter().all(|it| current.assigned.contains_key(it)));
    if epoch == current.epoch || epoch < current.epoch && epoch == current.previous_epoch && owns_no_more() {
        return Ok(());
    }
    let comparison = if epoch > current.epoch { "greater" } else { "smaller" };
    let message = format!(
        "The {} group member has a {comparison} member epoch ({epoch}) than the one known by the group coordinator \
         ({}). The member must abandon all its partitions and rejoin.",
        K::TYPE.name(),
        current.epoch
    );
    Err(GroupError::new(ErrorCode::FencedMemberEpoch, message))
}

impl<K: Kind> Draft<K> {
    pub(crate) fn known(&self, member_id: &str, instance_id: Option<&str>) -> Result<MemberId, GroupError> {
        known((&self.id, &self.group), member_id, instance_id).map(|(id, _)| id.clone())
    }

    /// Checks that the group has a place for this member.
    pub(crate) fn check_room(
        &self,
        member_id: &str,
        instance_id: Option<&str>,
        max_size: usize,
    ) -> Result<(), GroupError> {
        let has_place = || self.group.member(member_id).or_else(|| self.group.static_member(instance_id?)).is_some();
        if self.group.members().len() < max_size || has_place() {
            return Ok(());
        }
        let message = format!("The {} group has reached its maximum capacity of {max_size} members.", K::TYPE.name());
        Err(GroupError::new(ErrorCode::GroupMaxSizeReached, message))
    }

    /// Gives a static member that joins the place of its predecessor, if it has one. The
    /// predecessor must have left; where either speaks the classic protocol, the predecessor is fenced.
    pub(crate) fn succeed(
        &mut self,
        member_id: &MemberId,
        instance_id: &str,
        is_classic: bool,
    ) -> Result<Option<Predecessor>, GroupError> {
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
            return Err(GroupError::new(ErrorCode::UnreleasedInstanceId, message));
        }
        tracing::info!(group = %self.id, instance = instance_id, old = %old_id, new = %member_id, "static member returns");
        let mut successor = EpochMember::clone(&old);
        (successor.current.epoch, successor.current.previous_epoch) = (0, 0);
        self.remove_member(&old_id);
        self.note_target(member_id, successor.target.as_ref());
        self.add_member(member_id, successor);
        Ok(Some(old_id))
    }
}
