//! The requests about a share group's members and offsets.

use uuid::Uuid;
use weir_protocol::messages::alter_share_group_offsets_response::AlterShareGroupOffsetsResponseTopic;
use weir_protocol::messages::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic;
use weir_protocol::messages::share_group_describe_response::DescribedGroup;
use weir_protocol::messages::{
    AlterShareGroupOffsetsRequest, DeleteShareGroupOffsetsRequest, ShareGroupHeartbeatRequest,
    ShareGroupHeartbeatResponse, TopicName,
};

use super::identity::Identity;
use super::{GroupCoordinator, RequestContext};
use crate::Reply;
use crate::group::epochs::LEAVE_EPOCH;
use crate::group::shard::GroupError;

impl GroupCoordinator {
    /// ShareGroupHeartbeat v1.
    pub fn share_heartbeat(
        &self,
        context: &RequestContext<'_>,
        request: &ShareGroupHeartbeatRequest,
    ) -> Reply<Result<ShareGroupHeartbeatResponse, GroupError>> {
        if let Some(message) = flaw(request) {
            return Reply::Ready(Err(GroupError::invalid(message)));
        }
        let join = context.joining(Uuid::nil());
        self.change(&request.group_id, |shard, now, effects| shard.share_heartbeat(now, &join, request, effects))
    }

    /// The topics to which the sender subscribes after this heartbeat, which names them only if they change. None if it
    /// leaves, or is unknown here.
    pub fn share_subscription(&self, request: &ShareGroupHeartbeatRequest) -> Vec<TopicName> {
        if request.member_epoch == LEAVE_EPOCH {
            return Vec::new();
        }
        if let Some(topics) = &request.subscribed_topic_names {
            return topics.clone();
        }
        self.inspect(&request.group_id, |shard| shard.share_subscription(&request.group_id, &request.member_id))
            .unwrap_or_default()
    }

    /// One group of a ShareGroupDescribe v1. The caller adds the authorized operations.
    pub fn describe_share_group(&self, group_id: &str) -> Result<DescribedGroup, GroupError> {
        self.inspect(group_id, |shard| shard.describe_share_group(group_id))
    }

    /// AlterShareGroupOffsets v0. The caller has removed, and answers for, topics that may not be read.
    pub fn alter_share_offsets(
        &self,
        request: &AlterShareGroupOffsetsRequest,
    ) -> Reply<Result<Vec<AlterShareGroupOffsetsResponseTopic>, GroupError>> {
        self.change(&request.group_id, |shard, now, effects| shard.alter_share_offsets(now, request, effects))
    }

    /// DeleteShareGroupOffsets v0. The caller has removed, and answers for, topics that may not be read.
    pub fn delete_share_offsets(
        &self,
        request: &DeleteShareGroupOffsetsRequest,
    ) -> Reply<Result<Vec<DeleteShareGroupOffsetsResponseTopic>, GroupError>> {
        self.change(&request.group_id, |shard, _, effects| shard.delete_share_offsets(request, effects))
    }
}

/// Checks what needs no group, with Kafka's messages.
fn flaw(request: &ShareGroupHeartbeatRequest) -> Option<&'static str> {
    let ids = Identity {
        group_id: &request.group_id,
        member_id: Some(&request.member_id),
        instance_id: &None,
        rack_id: &request.rack_id,
    };
    let topics = request.subscribed_topic_names.as_deref().unwrap_or_default();
    ids.flaw(topics.iter().map(|name| &name.0)).or(match request.member_epoch {
        0 if topics.is_empty() => Some("SubscribedTopicNames must be set in first request."),
        epoch if epoch < LEAVE_EPOCH => Some("MemberEpoch is invalid."),
        _ => None,
    })
}
