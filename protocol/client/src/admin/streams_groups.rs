//! Streams groups (KIP-1071): StreamsGroupDescribe. Their offsets are committed as those of consumer groups are.

use std::collections::BTreeMap;

use futures_util::future::BoxFuture;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::streams_group_describe_response::{self as wire, DescribedGroup, Member, TaskIds};
use weir_protocol::messages::{ApiKey, StreamsGroupDescribeRequest};
use weir_protocol::ordered::Ordered;

use crate::admin::groups::{ask_for_cause, cause, group_id, host};
use crate::{Admin, ClientError, GroupDescription, GroupMember, GroupResults, MemberProgress};

/// What only a streams group has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsDetails {
    /// The parts of its topology; empty if the broker does not tell them.
    pub subtopologies: Vec<Subtopology>,
    /// The tasks of each member, by its id.
    pub members: BTreeMap<String, StreamsMember>,
}

/// A part of a topology. It has one task for each partition of its sources.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Subtopology {
    /// Its id.
    pub id: String,
    /// The topics that it reads, including those that another subtopology writes for it.
    pub sources: Vec<String>,
    /// The topics that back its stores.
    pub changelogs: Vec<String>,
}

/// A stream thread. Its tasks have the names that Kafka Streams logs: the subtopology and the partition, such as `0_3`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamsMember {
    /// The instance of the application that runs it.
    pub process_id: String,
    /// `application.server`, for interactive queries.
    pub endpoint: Option<String>,
    /// The tasks that it processes.
    pub active_tasks: Vec<String>,
    /// The tasks whose state it copies, including warm-up tasks.
    pub standby_tasks: Vec<String>,
}

impl Admin {
    /// StreamsGroupDescribe. The partitions of a member are the sources of its active tasks. A group that does not exist, or
    /// is of another type, is refused with `GROUP_ID_NOT_FOUND`.
    pub fn describe_streams_groups<'a>(
        &'a self,
        groups: &'a [&'a str],
    ) -> BoxFuture<'a, GroupResults<GroupDescription>> {
        Box::pin(async move {
            let ask = |broker, groups| self.describe_streams_groups_of(broker, groups);
            self.client().ask_coordinators(ApiKey::StreamsGroupDescribe, groups, ask).await
        })
    }

    async fn describe_streams_groups_of(
        &self,
        coordinator: BrokerId,
        groups: Vec<String>,
    ) -> Result<GroupResults<GroupDescription>, ClientError> {
        let groups = groups.iter().map(|group| group_id(group)).collect();
        let request =
            StreamsGroupDescribeRequest::default().with_group_ids(groups).with_unknown_tagged_fields(ask_for_cause());
        let response = self.client().ask_broker(coordinator, &request).await?;
        let describe = |group: DescribedGroup| {
            let (name, message) = (group.group_id.to_string(), group.error_message.as_ref());
            let checked = self.check_code(ApiKey::StreamsGroupDescribe, &name, group.error_code, message);
            (name, checked.map(|()| streams_group(coordinator, group)))
        };
        Ok(response.groups.into_iter().map(describe).into_map())
    }
}

fn streams_group(coordinator: BrokerId, group: DescribedGroup) -> GroupDescription {
    let subtopologies = group.topology.and_then(|topology| topology.subtopologies).unwrap_or_default();
    let subtopologies: Vec<_> = subtopologies.iter().map(subtopology).collect();
    let member = |member: &Member| GroupMember {
        id: member.member_id.to_string(),
        instance_id: member.instance_id.as_ref().map(|id| id.to_string()),
        client_id: member.client_id.to_string(),
        host: host(&member.client_host),
        partitions: sources(&member.assignment.active_tasks, &subtopologies),
        progress: Some(MemberProgress {
            epoch: member.member_epoch,
            target: sources(&member.target_assignment.active_tasks, &subtopologies),
            is_classic: None,
        }),
    };
    let members = group.members.iter().map(member).collect();
    let threads = group.members.iter().map(|member| (member.member_id.to_string(), streams_member(member)));
    GroupDescription {
        group_type: "streams",
        protocol_type: "streams".to_owned(),
        state: group.group_state.to_string(),
        assignor: group.assignor_name.map(|name| name.to_string()).unwrap_or_default(),
        epoch: Some(group.group_epoch),
        assignment_epoch: Some(group.assignment_epoch),
        rebalance_cause: cause(&group.unknown_tagged_fields),
        coordinator,
        members,
        streams: Some(StreamsDetails { subtopologies, members: threads.into_map() }),
    }
}

fn subtopology(part: &wire::Subtopology) -> Subtopology {
    let repartitioned = part.repartition_source_topics.iter().map(|topic| &topic.name);
    Subtopology {
        id: part.subtopology_id.to_string(),
        sources: part.source_topics.iter().chain(repartitioned).map(|name| name.to_string()).collect(),
        changelogs: part.state_changelog_topics.iter().map(|topic| topic.name.to_string()).collect(),
    }
}

fn streams_member(member: &Member) -> StreamsMember {
    let names = |tasks: &[TaskIds]| -> Vec<String> {
        let of_part = |it: &TaskIds| -> Vec<String> {
            it.partitions.iter().map(|index| format!("{}_{index}", &*it.subtopology_id)).collect()
        };
        tasks.iter().flat_map(of_part).collect()
    };
    let assignment = &member.assignment;
    StreamsMember {
        process_id: member.process_id.to_string(),
        endpoint: member.user_endpoint.as_ref().map(|it| format!("{}:{}", &*it.host, it.port)),
        active_tasks: names(&assignment.active_tasks),
        standby_tasks: [names(&assignment.standby_tasks), names(&assignment.warmup_tasks)].concat(),
    }
}

/// The partitions that these tasks read.
fn sources(tasks: &[TaskIds], subtopologies: &[Subtopology]) -> Vec<TopicPartition> {
    let mut partitions = Vec::new();
    for tasks in tasks {
        let parts = subtopologies.iter().filter(|part| *part.id == *tasks.subtopology_id);
        for topic in parts.flat_map(|part| &part.sources) {
            partitions.extend(tasks.partitions.iter().map(|index| TopicPartition::new(&**topic, *index)));
        }
    }
    partitions
}
