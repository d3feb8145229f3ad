//! Reads what a StreamsGroupHeartbeat tells about its member. A request leaves out what has not changed.

use weir_protocol::messages::streams_group_heartbeat_request::TaskOffset;
use weir_protocol::messages::{StrBytes, StreamsGroupHeartbeatRequest};
use weir_protocol::ordered::Ordered;

use crate::group::epochs::SAME_TIMEOUT;
use crate::group::ids::{InstanceId, detach};
use crate::group::record::{Role, StreamsSubscription, Task, Tasks, Topology};
use crate::group::shard::{GroupError, JoinContext};
use crate::group::streams::StreamsMember;
use crate::group::streams::assignor::TaskOffsets;
use crate::group::streams::layout::Layout;

/// The tasks that the member says it has. They are still slices of the request's frame.
pub(super) fn owned(request: &StreamsGroupHeartbeatRequest) -> Option<Tasks> {
    let mut tasks = Tasks::new();
    for (role, listed) in
        Role::ALL.into_iter().zip([&request.active_tasks, &request.standby_tasks, &request.warmup_tasks])
    {
        for ids in listed.as_ref()? {
            let task = |&partition: &i32| Task { role, subtopology: ids.subtopology_id.clone(), partition };
            tasks.extend(ids.partitions.iter().map(task));
        }
    }
    Some(tasks)
}

/// Checks that the tasks exist (KAFKA-19044). One that the member holds passes: its topic may have been replaced by a smaller.
pub(super) fn check_owned(owned: &Tasks, member: &StreamsMember, layout: &Layout) -> Result<(), GroupError> {
    let mut unknown =
        owned.iter().filter(|task| layout.obstacle.is_none() && member.current.held_since(task).is_none());
    unknown.try_for_each(|task| {
        let (id, partition) = (task.subtopology.as_str(), task.partition);
        Err(GroupError::invalid(match layout.tasks.get(&task.subtopology) {
            Some(count) if (0..*count).contains(&partition) => return Ok(()),
            Some(count) => {
                format!(
                    "Task {partition} for subtopology {id} is invalid. Number of tasks for this subtopology: {count}"
                )
            }
            None => format!("Subtopology {id} does not exist in the topology."),
        }))
    })
}

/// The offsets of those tasks whose subtopologies exist. A disk may have the state of an earlier application too.
pub(super) fn offsets(reported: &[TaskOffset], topology: &Topology) -> TaskOffsets {
    let known = reported.iter().filter_map(|it| {
        let subtopology = topology.subtopology(&it.subtopology_id)?.subtopology_id.clone();
        Some((Task { role: Role::Active, subtopology, partition: it.partition }, it.offset))
    });
    known.into_map()
}

/// The member's subscription with the changes of the request; `None` if there are none.
pub(super) fn updated_subscription(
    old: &StreamsSubscription,
    context: &JoinContext<'_>,
    request: &StreamsGroupHeartbeatRequest,
) -> Option<StreamsSubscription> {
    let endpoint = request.user_endpoint.as_ref().map(|endpoint| (detach(&endpoint.host), endpoint.port));
    let new = StreamsSubscription {
        instance_id: request.instance_id.as_deref().map(InstanceId::from).or_else(|| old.instance_id.clone()),
        rack: request.rack_id.as_ref().map(detach).or_else(|| old.rack.clone()),
        client_id: StrBytes::from_string(context.client_id.to_owned()),
        client_host: StrBytes::from_string(context.client_host.to_owned()),
        rebalance_timeout_ms: match request.rebalance_timeout_ms {
            SAME_TIMEOUT => old.rebalance_timeout_ms,
            told => told,
        },
        topology_epoch: request.topology.as_ref().map_or(old.topology_epoch, |topology| topology.epoch),
        process_id: request.process_id.as_ref().map_or_else(|| old.process_id.clone(), detach),
        // A member that joins without an endpoint has none, whatever its predecessor had.
        endpoint: endpoint.or_else(|| old.endpoint.clone().filter(|_| request.member_epoch != 0)),
        tags: match &request.client_tags {
            Some(tags) => tags.iter().map(|tag| (detach(&tag.key), detach(&tag.value))).into_map(),
            None => old.tags.clone(),
        },
    };
    (new != *old).then_some(new)
}
