//! The requests about a streams group.

use std::collections::BTreeSet;

use uuid::Uuid;
use weir_protocol::messages::streams_group_describe_response::DescribedGroup;
use weir_protocol::messages::streams_group_heartbeat_request::TaskOffset;
use weir_protocol::messages::{StreamsGroupHeartbeatRequest, StreamsGroupTopologyDescriptionUpdateRequest};

use super::identity::Identity;
use super::{GroupCoordinator, RequestContext};
use crate::Reply;
use crate::group::epochs::{SAME_TIMEOUT, STATIC_LEAVE_EPOCH};
use crate::group::shard::{GroupError, StreamsAnswer};
use crate::group::streams::layout::MAX_TASKS;

/// The most tags of a member. Kafka Streams allows five.
const MAX_CLIENT_TAGS: usize = 100;

impl GroupCoordinator {
    /// StreamsGroupHeartbeat v0–v1.
    pub fn streams_heartbeat(
        &self,
        context: &RequestContext<'_>,
        request: &StreamsGroupHeartbeatRequest,
    ) -> Reply<Result<StreamsAnswer, GroupError>> {
        if let Err(error) = check(request) {
            return Reply::Ready(Err(error));
        }
        let join = context.joining(Uuid::nil());
        self.change(&request.group_id, |shard, now, effects| shard.streams_heartbeat(now, &join, request, effects))
    }

    /// One group of a StreamsGroupDescribe v0–v1. The caller adds the authorized operations.
    pub fn describe_streams_group(&self, group_id: &str, with_description: bool) -> Result<DescribedGroup, GroupError> {
        self.inspect(group_id, |shard| shard.describe_streams_group(group_id, with_description))
    }

    /// StreamsGroupTopologyDescriptionUpdate v0.
    pub fn update_description(
        &self,
        request: &StreamsGroupTopologyDescriptionUpdateRequest,
    ) -> Reply<Result<(), GroupError>> {
        let ids = Identity {
            group_id: &request.group_id,
            member_id: Some(&request.member_id),
            instance_id: &None,
            rack_id: &None,
        };
        if let Some(message) = ids.flaw(std::iter::empty()) {
            return Reply::Ready(Err(GroupError::invalid(message)));
        }
        self.change(&request.group_id, |shard, _, effects| shard.update_description(request, effects))
    }

    /// Whether `group.coordinator.rebalance.protocols` names streams groups.
    pub fn offers_streams_protocol(&self) -> bool {
        self.config.offers_streams
    }
}

/// Checks what needs no group, with Kafka's messages.
fn check(request: &StreamsGroupHeartbeatRequest) -> Result<(), GroupError> {
    let ids = Identity {
        group_id: &request.group_id,
        member_id: Some(&request.member_id),
        instance_id: &request.instance_id,
        rack_id: &request.rack_id,
    };
    let tags = request.client_tags.iter().flatten().flat_map(|tag| [&tag.key, &tag.value]);
    let texts = tags.chain(&request.process_id).chain(request.user_endpoint.as_ref().map(|endpoint| &endpoint.host));
    if let Some(message) = ids.flaw(texts).or_else(|| flaw(request)) {
        return Err(GroupError::invalid(message));
    }
    let epoch = request.member_epoch;
    if epoch < STATIC_LEAVE_EPOCH {
        return Err(GroupError::invalid(format!("MemberEpoch is {epoch}, but must be greater than or equal to -2.")));
    } else if request.client_tags.as_ref().is_some_and(|tags| tags.len() > MAX_CLIENT_TAGS) {
        return Err(GroupError::invalid(format!("A member may have {MAX_CLIENT_TAGS} client tags.")));
    }
    [&request.task_offsets, &request.task_end_offsets].into_iter().flatten().try_for_each(|it| check_offsets(it))
}

fn flaw(request: &StreamsGroupHeartbeatRequest) -> Option<&'static str> {
    let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
    let [active, standby, warmup] = lists.map(|list| list.as_ref().is_some_and(Vec::is_empty));
    let mut subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
    Some(match request.member_epoch {
        0 if request.rebalance_timeout_ms == SAME_TIMEOUT => "RebalanceTimeoutMs must be provided in first request.",
        0 if !active => "ActiveTasks must be empty when (re-)joining.",
        0 if !standby => "StandbyTasks must be empty when (re-)joining.",
        0 if !warmup => "WarmupTasks must be empty when (re-)joining.",
        0 if request.topology.is_none() => "Topology must be non-null when (re-)joining.",
        0 if subtopologies.any(|it| !it.source_topic_regex.is_empty()) => {
            "Regular expressions for source topics are not supported yet."
        }
        0 => return None,
        STATIC_LEAVE_EPOCH if request.instance_id.is_none() => "InstanceId can't be null.",
        _ if lists.iter().any(|list| list.is_some() != lists[0].is_some()) => {
            "If one task-type is non-null, all must be non-null."
        }
        _ if request.topology.is_some() => "Topology can only be provided when (re-)joining.",
        _ => return None,
    })
}

fn check_offsets(offsets: &[TaskOffset]) -> Result<(), GroupError> {
    if offsets.len() > MAX_TASKS {
        return Err(GroupError::invalid(format!("A member may report the offsets of {MAX_TASKS} tasks.")));
    }
    let mut named = BTreeSet::new();
    let Some(twice) = offsets.iter().find(|it| !named.insert((&it.subtopology_id, it.partition))) else {
        return Ok(());
    };
    let (id, partition) = (twice.subtopology_id.as_str(), twice.partition);
    Err(GroupError::invalid(format!("The offset of task {partition} of subtopology {id} is reported twice.")))
}
