//! StreamsGroupDescribe v0–v1 for one group, and StreamsGroupTopologyDescriptionUpdate (KIP-1331).
//!
//! A description follows from the log and the metadata, so it is true before the first heartbeat at a new coordinator (KAFKA-19661).

use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::streams_group_describe_response::{
    Assignment, DescribedGroup, Endpoint, KeyValue, Member, Subtopology, TaskIds, TaskOffset, TopicInfo,
    Topology as DescribedTopology,
};
use weir_protocol::messages::streams_group_heartbeat_request::TopicInfo as ToldTopic;
use weir_protocol::messages::{GroupId as WireGroupId, StrBytes, StreamsGroupTopologyDescriptionUpdateRequest};
use weir_protocol::ordered::Ordered;

use super::application::{Report, lay_out};
use crate::group::epochs::Kind;
use crate::group::ids::MemberId;
use crate::group::record::{Description, Role, StreamsRecord, Task, Tasks, Topology, TopologyRecord};
use crate::group::shard::epochs::membership;
use crate::group::shard::{Effects, GroupCoordinatorShard, GroupError};
use crate::group::streams::assignor::{self, TaskOffsets};
use crate::group::streams::layout::Layout;
use crate::group::streams::validate::MAX_TOPOLOGY_BYTES;
use crate::group::streams::{Streams, StreamsMember};

/// The values of `topology_description_status`.
enum DescriptionStatus {
    NotRequested = 0,
    NotStored = 1,
    Error = 2,
    Available = 3,
}

impl GroupCoordinatorShard {
    /// Describes one group; the caller adds the authorized operations.
    pub fn describe_streams_group(&self, group_id: &str, with_description: bool) -> Result<DescribedGroup, GroupError> {
        let ((id, group), image) = (self.existing::<Streams>(group_id)?, self.cluster.image());
        let report = |member_id| self.soft.applications.get(id)?.reports.get(member_id);
        let (status, description) = match group.description().filter(|_| with_description).map(Description::described) {
            _ if !with_description => (DescriptionStatus::NotRequested, None),
            None => (DescriptionStatus::NotStored, None),
            Some(Err(_)) => (DescriptionStatus::Error, None),
            Some(Ok(found)) => (DescriptionStatus::Available, Some(found)),
        };
        Ok(DescribedGroup::default()
            .with_group_id(WireGroupId(id.to_wire()))
            .with_group_state(StrBytes::from_static_str(group.state()))
            .with_group_epoch(group.epoch().epoch)
            .with_assignment_epoch(group.target_epoch().epoch)
            .with_topology(group.topology().map(|topology| describe_topology(topology, &lay_out(topology, &image))))
            .with_members(group.members().map(|(id, member)| describe_member(id, member, report(id))).collect())
            .with_topology_description(description)
            .with_topology_description_status(status as i8)
            .with_assignor_name(Some(StrBytes::from_static_str(assignor::NAME))))
    }

    /// Stores the description that a member gives of the group's topology, unless the group has one.
    pub fn update_description(
        &mut self,
        request: &StreamsGroupTopologyDescriptionUpdateRequest,
        effects: &mut Effects,
    ) -> Result<(), GroupError> {
        let (id, group) = self.existing::<Streams>(&request.group_id)?;
        membership::known((id, group), &request.member_id, None)?;
        let (told, epoch) = (request.topology_epoch, group.topology().map_or(-1, |topology| topology.epoch()));
        if told != epoch {
            let message = format!("Topology epoch {told} does not match the group's current topology epoch {epoch}.");
            return Err(GroupError::invalid(message));
        } else if group.description().is_some() {
            return Ok(());
        }
        let (id, description) =
            (id.clone(), Description::new(epoch, &request.topology_description, MAX_TOPOLOGY_BYTES));
        let record = description
            .map(|it| Streams::record(id.clone(), StreamsRecord::Own(TopologyRecord::Description(Some(it)))));
        let Some(record) = record.filter(|record| effects.fits(record)) else {
            self.soft.applications.entry(id).or_default().has_refused_description = true;
            let message = format!(
                "The description is larger than {MAX_TOPOLOGY_BYTES} bytes, or than max.message.bytes of __consumer_offsets. \
                 The application runs without it."
            );
            return Err(GroupError::new(ErrorCode::StreamsTopologyDescriptionUpdateFailed, message));
        };
        effects.records.push(record);
        Ok(())
    }
}

fn pair(key: &StrBytes, value: &StrBytes) -> KeyValue {
    KeyValue::default().with_key(key.clone()).with_value(value.clone())
}

/// The topology, with the numbers of partitions that are known, even if it cannot run yet (KAFKA-19730).
fn describe_topology(topology: &Topology, layout: &Layout) -> DescribedTopology {
    let topic = |told: &ToldTopic| {
        TopicInfo::default()
            .with_name(told.name.clone())
            .with_partitions(layout.internal.get(&told.name.0).copied().unwrap_or(told.partitions))
            .with_replication_factor(told.replication_factor)
            .with_topic_configs(told.topic_configs.iter().map(|config| pair(&config.key, &config.value)).collect())
    };
    let subtopologies = topology.subtopologies().iter().map(|told| {
        Subtopology::default()
            .with_subtopology_id(told.subtopology_id.clone())
            .with_source_topics(told.source_topics.clone())
            .with_repartition_sink_topics(told.repartition_sink_topics.clone())
            .with_state_changelog_topics(told.state_changelog_topics.iter().map(topic).collect())
            .with_repartition_source_topics(told.repartition_source_topics.iter().map(topic).collect())
    });
    DescribedTopology::default().with_epoch(topology.epoch()).with_subtopologies(Some(subtopologies.collect()))
}

fn describe_member(id: &MemberId, member: &StreamsMember, report: Option<&Report>) -> Member {
    let told = &member.subscription;
    Member::default()
        .with_member_id(id.to_wire())
        .with_member_epoch(member.current.epoch)
        .with_instance_id(told.instance_id.as_ref().map(|id| id.to_wire()))
        .with_rack_id(told.rack.clone())
        .with_client_id(told.client_id.clone())
        .with_client_host(told.client_host.clone())
        .with_topology_epoch(told.topology_epoch)
        .with_process_id(told.process_id.clone())
        .with_user_endpoint(
            told.endpoint.clone().map(|(host, port)| Endpoint::default().with_host(host).with_port(port)),
        )
        .with_client_tags(told.tags.iter().map(|(key, value)| pair(key, value)).collect())
        .with_task_offsets(report.map_or_else(Vec::new, |report| offsets(&report.offsets)))
        .with_task_end_offsets(report.map_or_else(Vec::new, |report| offsets(&report.end_offsets)))
        // It still runs the tasks that it is giving up.
        .with_assignment(assignment(&member.current.held().into_set()))
        .with_target_assignment(assignment(&member.targeted().into_set()))
}

fn offsets(offsets: &TaskOffsets) -> Vec<TaskOffset> {
    let described = offsets.iter().map(|(task, offset)| {
        TaskOffset::default()
            .with_subtopology_id(task.subtopology.clone())
            .with_partition(task.partition)
            .with_offset(*offset)
    });
    described.collect()
}

fn assignment(tasks: &Tasks) -> Assignment {
    let ids = |(id, partitions)| TaskIds::default().with_subtopology_id(id).with_partitions(partitions);
    let [active, standby, warmup] =
        Role::ALL.map(|role| Task::by_subtopology(tasks, role).into_iter().map(ids).collect());
    Assignment::default().with_active_tasks(active).with_standby_tasks(standby).with_warmup_tasks(warmup)
}
