//! The requests of streams groups, and what each client learns.

use weir_broker::security::Operation::*;
use weir_broker::security::ResourceType::{Cluster, Group, Topic};
use weir_protocol::messages::streams_group_heartbeat_request::{Subtopology, TopicInfo, Topology};
use weir_protocol::messages::*;

use super::Answer::Shows;
use super::cases::{GROUP_DENIED, TOPIC_DENIED, topic};
use super::{Case, case};

pub(super) fn all() -> Vec<Case> {
    let group = || GroupId("application".into());
    // One broker cannot have this topic, so it stays missing, and the answers show who may try to create it.
    let changelog = TopicInfo::default().with_name(TopicName("changelog".into())).with_replication_factor(2);
    let subtopology =
        Subtopology::default().with_source_topics(vec![topic()]).with_state_changelog_topics(vec![changelog]);
    let join = StreamsGroupHeartbeatRequest::default()
        .with_group_id(group())
        .with_member_id("m".into())
        .with_rebalance_timeout_ms(60_000)
        .with_topology(Some(Topology::default().with_subtopologies(vec![subtopology])))
        .with_active_tasks(Some(Vec::new()))
        .with_standby_tasks(Some(Vec::new()))
        .with_warmup_tasks(Some(Vec::new()));
    let describe = StreamsGroupDescribeRequest::default().with_group_ids(vec![group()]);
    let update = StreamsGroupTopologyDescriptionUpdateRequest::default().with_group_id(group());
    vec![
        case(0..=1, join.clone(), &[(Read, Group)], GROUP_DENIED),
        case(0..=1, join.clone(), &[(Describe, Topic)], TOPIC_DENIED),
        case(
            0..=1,
            join.clone(),
            &[(Create, Cluster), (Create, Topic)],
            Shows("Unauthorized to CREATE on topics changelog."),
        ),
        case(0..=1, join.clone(), &[(Create, Cluster)], Shows("Creation failed: changelog (")),
        case(0..=1, join, &[(Create, Topic)], Shows("Creation failed: changelog (")),
        case(0..=1, describe.clone(), &[(Describe, Group)], GROUP_DENIED),
        case(0..=1, describe, &[(Describe, Topic)], TOPIC_DENIED),
        case(0..=0, update, &[(Read, Group)], GROUP_DENIED),
    ]
}
