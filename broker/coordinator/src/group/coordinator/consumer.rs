//! ConsumerGroupHeartbeat and ConsumerGroupDescribe, from wire request to wire response.

use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::consumer_group_describe_response::DescribedGroup;
use weir_protocol::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, GroupId, StrBytes};

use super::identity::Identity;
use super::{GroupCoordinator, RequestContext};
use crate::Reply;
use crate::group::config::ConsumerConfig;
use crate::group::consumer::pattern::TopicPattern;
use crate::group::epochs::{LEAVE_EPOCH, STATIC_LEAVE_EPOCH};
use crate::group::shard::{GroupError, PatternMatches, PatternSearch};

/// First version in which the client makes its member id (KIP-1082).
const OWN_MEMBER_ID_VERSION: i16 = 1;

impl GroupCoordinator {
    /// ConsumerGroupHeartbeat v0–v1. If a search is returned too, the caller runs it on a thread that may be busy, and passes
    /// the result to [`GroupCoordinator::store_matches`].
    pub fn consumer_heartbeat(
        &self,
        context: &RequestContext<'_>,
        request: &ConsumerGroupHeartbeatRequest,
    ) -> (Reply<ConsumerGroupHeartbeatResponse>, Option<PatternSearch>) {
        if let Err(error) =
            check(context.api_version, request, &self.config.consumer).and_then(|()| self.check_pattern(request))
        {
            return (Reply::Ready(explained(error)), None);
        }
        let join = context.joining(if request.member_id.is_empty() { (self.random)() } else { Uuid::nil() });
        let partition = self.runtime.partition_of(&request.group_id);
        match self.runtime.run(partition, |shard, now, effects| shard.consumer_heartbeat(now, &join, request, effects))
        {
            Err(code) => (Reply::Ready(heartbeat_error(code)), None),
            Ok(completed) => {
                let (response, search) =
                    completed.value.map_or_else(|it| (explained(it), None), |it| (it.response, it.search));
                (self.runtime.release(completed.barrier, response, |_, code| heartbeat_error(code)), search)
            }
        }
    }

    /// Compiles the request's regular expression, unless the group has it already.
    fn check_pattern(&self, request: &ConsumerGroupHeartbeatRequest) -> Result<(), GroupError> {
        let Some(pattern) = request.subscribed_topic_regex.as_ref().filter(|it| !it.is_empty()) else { return Ok(()) };
        let partition = self.runtime.partition_of(&request.group_id);
        let is_known = || self.runtime.read(partition, |shard| shard.has_pattern(&request.group_id, pattern));
        // A member with a broken expression may still leave.
        if request.member_epoch < 0 || is_known().unwrap_or(false) {
            return Ok(());
        }
        TopicPattern::new(pattern).map(drop).map_err(|reason| {
            let pattern = pattern.as_str();
            let message = format!("SubscribedTopicRegex `{pattern}` is not a valid regular expression: {reason}.");
            GroupError::new(ErrorCode::InvalidRegularExpression, message)
        })
    }

    /// Stores the result of a search. If that fails, a later heartbeat begins another.
    pub fn store_matches(&self, matches: PatternMatches) {
        let partition = self.runtime.partition_of(matches.group());
        let _ = self.runtime.run(partition, |shard, now, effects| shard.store_matches(now, matches, effects));
    }

    /// One group of a ConsumerGroupDescribe v0–v1. The caller adds the authorized operations.
    pub fn describe_consumer_group(&self, group_id: &GroupId) -> DescribedGroup {
        let partition = self.runtime.partition_of(group_id);
        let described = if group_id.is_empty() {
            Err(ErrorCode::InvalidGroupId)
        } else {
            self.runtime.read(partition, |shard| shard.describe_consumer_group(group_id))
        };
        described.unwrap_or_else(|code| undescribed_consumer_group(group_id.clone(), code))
    }

    /// The change that began a group's last rebalance, in words; `None` if it is not known.
    pub fn rebalance_cause(&self, group_id: &str) -> Option<StrBytes> {
        self.runtime.read(self.runtime.partition_of(group_id), |shard| shard.rebalance_cause(group_id)).ok()?
    }

    /// Whether groups may use the consumer protocol: `group.coordinator.rebalance.protocols` names it.
    pub fn offers_consumer_protocol(&self) -> bool {
        self.config.consumer.is_offered
    }
}

/// The refusal of a heartbeat.
pub fn heartbeat_error(code: ErrorCode) -> ConsumerGroupHeartbeatResponse {
    ConsumerGroupHeartbeatResponse::default().with_error_code(code.code())
}

/// The refusal to describe a group.
pub fn undescribed_consumer_group(group_id: GroupId, code: ErrorCode) -> DescribedGroup {
    DescribedGroup::default().with_group_id(group_id).with_error_code(code.code())
}

fn explained(error: GroupError) -> ConsumerGroupHeartbeatResponse {
    let (code, message) = error.into_fields();
    ConsumerGroupHeartbeatResponse::default().with_error_code(code).with_error_message(message)
}

/// Checks what needs no group, with Kafka's messages.
fn check(api_version: i16, request: &ConsumerGroupHeartbeatRequest, config: &ConsumerConfig) -> Result<(), GroupError> {
    if let Some(message) = flaw(api_version, request) {
        return Err(GroupError::new(ErrorCode::InvalidRequest, message));
    }
    let offered = || config.assignors.iter().map(|assignor| assignor.name());
    if let Some(asked) = request.server_assignor.as_deref().filter(|asked| !offered().any(|name| name == *asked)) {
        let offered = offered().collect::<Vec<_>>().join(", ");
        let message = format!("ServerAssignor {asked} is not supported. Supported assignors: {offered}.");
        return Err(GroupError::new(ErrorCode::UnsupportedAssignor, message));
    }
    Ok(())
}

fn flaw(api_version: i16, request: &ConsumerGroupHeartbeatRequest) -> Option<&'static str> {
    let epoch = request.member_epoch;
    let needs_member_id = api_version >= OWN_MEMBER_ID_VERSION || epoch > 0 || epoch == LEAVE_EPOCH;
    let topics = request.subscribed_topic_names.iter().flatten().map(|name| &name.0);
    let ids = Identity {
        group_id: &request.group_id,
        member_id: needs_member_id.then_some(&request.member_id),
        instance_id: &request.instance_id,
        rack_id: &request.rack_id,
    };
    if let Some(flaw) = ids.flaw(request.subscribed_topic_regex.iter().chain(topics).chain([&request.member_id])) {
        return Some(flaw);
    }
    Some(match epoch {
        0 if request.rebalance_timeout_ms == -1 => "RebalanceTimeoutMs must be provided in first request.",
        0 if request.topic_partitions.as_ref().is_none_or(|owned| !owned.is_empty()) => {
            "TopicPartitions must be empty when (re-)joining."
        }
        0 if request.subscribed_topic_names.is_none() && request.subscribed_topic_regex.is_none() => {
            "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
        }
        STATIC_LEAVE_EPOCH if request.instance_id.is_none() => "InstanceId can't be null.",
        ..STATIC_LEAVE_EPOCH => "MemberEpoch is invalid.",
        _ => return None,
    })
}
