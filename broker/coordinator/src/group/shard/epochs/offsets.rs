//! Decides which clients may commit and fetch the offsets of a consumer or streams group.
//!
//! A member's epoch changes while it works, so a commit may carry an older one. That passes for partitions that the member
//! has held since then (KIP-1251): no other member can have committed for them meanwhile.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::OffsetCommitRequest;
use weir_protocol::messages::offset_commit_request::OffsetCommitRequestTopic;
use weir_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;

use crate::group::epochs::{EpochGroup, EpochMember, Kind};

/// First version of OffsetCommit whose clients know STALE_MEMBER_EPOCH.
const MEMBER_EPOCH_VERSION: i16 = 9;

/// `unit_of` gives the unit whose member reads a partition.
pub(crate) fn check_commit<K: Kind>(
    group: &EpochGroup<K>,
    api_version: i16,
    request: &OffsetCommitRequest,
    unit_of: impl Fn(&OffsetCommitRequestTopic, i32) -> Option<K::Unit>,
) -> Result<(), ErrorCode> {
    let epoch = request.generation_id_or_member_epoch;
    if epoch < 0 && group.is_empty() {
        return Ok(());
    }
    let (_, member) = group.member(&request.member_id).ok_or(ErrorCode::UnknownMemberId)?;
    if !member.is_classic() && api_version < MEMBER_EPOCH_VERSION {
        return Err(ErrorCode::UnsupportedVersion);
    }
    let current = &member.current;
    let has_held = |unit: Option<K::Unit>| unit.and_then(|it| current.held_since(&it)).is_some_and(|it| it <= epoch);
    let unit_of = &unit_of;
    let mut partitions = request
        .topics
        .iter()
        .flat_map(|topic| topic.partitions.iter().map(move |it| unit_of(topic, it.partition_index)));
    if epoch == current.epoch || epoch < current.epoch && partitions.all(has_held) {
        Ok(())
    } else {
        Err(stale(member))
    }
}

pub(crate) fn check_fetch<K: Kind>(group: &EpochGroup<K>, request: &OffsetFetchRequestGroup) -> Result<(), ErrorCode> {
    if request.member_id.is_none() && request.member_epoch < 0 {
        // An administrator, a classic member, or a consumer that assigns partitions to itself.
        return Ok(());
    }
    let (_, member) = request.member_id.as_ref().and_then(|id| group.member(id)).ok_or(ErrorCode::UnknownMemberId)?;
    if request.member_epoch == member.current.epoch { Ok(()) } else { Err(stale(member)) }
}

fn stale<K: Kind>(member: &EpochMember<K>) -> ErrorCode {
    if member.is_classic() { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch }
}
