//! Decides which clients may commit and fetch the offsets of a consumer group.
//!
//! A member's epoch changes while it works, so a commit may carry an older one. That passes for partitions that the member
//! has held since then (KIP-1251): no other member can have committed for them meanwhile.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::OffsetCommitRequest;
use weir_protocol::messages::offset_fetch_request::OffsetFetchRequestGroup;

use crate::group::consumer::{ConsumerGroup, ConsumerMember};
use crate::group::record::TopicIdPartition;

/// First version of OffsetCommit whose clients know STALE_MEMBER_EPOCH.
const MEMBER_EPOCH_VERSION: i16 = 9;

pub(in crate::group::shard) fn check_commit(
    group: &ConsumerGroup,
    api_version: i16,
    request: &OffsetCommitRequest,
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
    let has_held = |partition: TopicIdPartition| {
        current.assigned.get(&partition).or(current.revoking.get(&partition)).is_some_and(|since| *since <= epoch)
    };
    let mut partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|it| TopicIdPartition { topic: topic.topic_id, index: it.partition_index })
    });
    if epoch == current.epoch || epoch < current.epoch && partitions.all(has_held) {
        Ok(())
    } else {
        Err(stale(member))
    }
}

pub(in crate::group::shard) fn check_fetch(
    group: &ConsumerGroup,
    request: &OffsetFetchRequestGroup,
) -> Result<(), ErrorCode> {
    if request.member_id.is_none() && request.member_epoch < 0 {
        // An administrator, a classic member, or a consumer that assigns partitions to itself.
        return Ok(());
    }
    let (_, member) = request.member_id.as_ref().and_then(|id| group.member(id)).ok_or(ErrorCode::UnknownMemberId)?;
    if request.member_epoch == member.current.epoch { Ok(()) } else { Err(stale(member)) }
}

fn stale(member: &ConsumerMember) -> ErrorCode {
    if member.is_classic() { ErrorCode::IllegalGeneration } else { ErrorCode::StaleMemberEpoch }
}
