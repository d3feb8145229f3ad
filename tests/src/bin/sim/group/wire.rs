//! Requests of members and administrators to the coordinator, and its answers, both in the wire's own types.

use std::sync::Arc;

use bytes::Bytes;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::LeaderEpoch;
use weir_protocol::messages::consumer_group_heartbeat_response::Assignment;
use weir_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use weir_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use weir_protocol::messages::{
    ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, DeleteGroupsRequest, GroupId, HeartbeatRequest,
    HeartbeatResponse, JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, OffsetCommitRequest,
    OffsetCommitResponse, OffsetDeleteRequest, OffsetFetchRequest, OffsetFetchResponse, StrBytes,
    StreamsGroupHeartbeatRequest, StreamsGroupHeartbeatResponse, SyncGroupRequest, SyncGroupResponse, TopicName,
};

use super::{TOPIC, TOPIC_ID, TOPIC_PARTITIONS};
use crate::message::Address;

/// A request to the coordinator.
#[derive(Clone, Debug)]
pub(crate) enum GroupRequest {
    Join(JoinGroupRequest),
    Sync(SyncGroupRequest),
    Heartbeat(HeartbeatRequest),
    ConsumerHeartbeat(ConsumerGroupHeartbeatRequest),
    StreamsHeartbeat(Box<StreamsGroupHeartbeatRequest>),
    Leave(LeaveGroupRequest),
    Commit(OffsetCommitRequest),
    Fetch(OffsetFetchRequest),
    DeleteGroups(DeleteGroupsRequest),
    DeleteOffsets(OffsetDeleteRequest),
}

/// The coordinator's answer.
#[derive(Debug)]
pub(crate) enum GroupAnswer {
    Join(JoinGroupResponse),
    Sync(SyncGroupResponse),
    Heartbeat(HeartbeatResponse),
    ConsumerHeartbeat(ConsumerGroupHeartbeatResponse),
    StreamsHeartbeat(Box<StreamsGroupHeartbeatResponse>),
    Commit(OffsetCommitResponse),
    Fetch(OffsetFetchResponse),
    /// An answer that needs no check of its own, because the effects of the request are checked.
    Other,
}

/// A request on its way to the coordinator, and on its way back with the answer.
#[derive(Clone, Debug)]
pub(crate) struct Question {
    pub(crate) from: Address,
    /// Number of the request among those of its sender.
    pub(crate) id: u64,
    /// Number of reports that earlier answers had made when it was sent; for the rules alone.
    pub(crate) reported: usize,
    /// The epoch of the coordinator that took it, if there was one; for the rules alone.
    pub(crate) coordinator: Option<LeaderEpoch>,
    pub(crate) request: Arc<GroupRequest>,
}

pub(crate) fn text(value: &str) -> StrBytes {
    StrBytes::from_string(value.to_owned())
}

pub(crate) fn group_id(value: &str) -> GroupId {
    GroupId(text(value))
}

pub(crate) fn code(value: i16) -> ErrorCode {
    ErrorCode::from_code(value)
}

/// An OffsetCommit of these partitions, each with the next offset: no two commits have the same offset.
pub(crate) fn commit(group: &str, partitions: &[i32], next_offset: &mut i64) -> OffsetCommitRequest {
    let partition = |index: &i32| {
        *next_offset += 1;
        OffsetCommitRequestPartition::default()
            .with_partition_index(*index)
            .with_committed_offset(*next_offset)
            .with_committed_leader_epoch(-1)
    };
    let partitions = partitions.iter().map(partition).collect();
    let topic = OffsetCommitRequestTopic::default()
        .with_name(TopicName(text(TOPIC)))
        .with_topic_id(TOPIC_ID)
        .with_partitions(partitions);
    OffsetCommitRequest::default()
        .with_group_id(group_id(group))
        .with_generation_id_or_member_epoch(-1)
        .with_retention_time_ms(-1)
        .with_topics(vec![topic])
}

/// An OffsetFetch of all that the group has committed.
pub(crate) fn fetch(group: &str) -> OffsetFetchRequest {
    let topic = OffsetFetchRequestTopics::default()
        .with_name(TopicName(text(TOPIC)))
        .with_partition_indexes((0..TOPIC_PARTITIONS).collect());
    let group = OffsetFetchRequestGroup::default().with_group_id(group_id(group)).with_topics(Some(vec![topic]));
    OffsetFetchRequest::default().with_groups(vec![group])
}

/// The code of an answer to an OffsetCommit, whose partitions all share it.
pub(crate) fn commit_code(response: &OffsetCommitResponse) -> ErrorCode {
    let partition = response.topics.first().and_then(|topic| topic.partitions.first());
    partition.map_or(ErrorCode::None, |partition| code(partition.error_code))
}

/// The partitions that an assignment names: the members of this world write them as nothing but numbers.
pub(crate) fn assigned(assignment: &Bytes) -> Vec<i32> {
    assignment.as_chunks().0.iter().copied().map(i32::from_be_bytes).collect()
}

/// The partitions of an assignment in the consumer protocol.
pub(crate) fn indexes(assignment: &Assignment) -> Vec<i32> {
    assignment.topic_partitions.iter().flat_map(|topic| topic.partitions.iter().copied()).collect()
}
