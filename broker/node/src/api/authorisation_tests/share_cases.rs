//! The requests of share groups, and what each client learns.

use bytes::Bytes;
use uuid::Uuid;
use weir_broker::security::Operation::*;
use weir_broker::security::ResourceType::{Cluster, Group, Topic};
use weir_private::numbers::{SHARE_STATES_TAG, START_OFFSETS_TAG};
use weir_protocol::messages::*;

use super::Answer::Shows;
use super::cases::{CLUSTER_DENIED, GROUP_DENIED, TOPIC_DENIED, topic};
use super::{Case, TOPIC, case};

fn group() -> GroupId {
    GroupId("queue".into())
}

pub(super) fn all(topic_id: Uuid) -> Vec<Case> {
    // Offsets can be changed only until the member has joined.
    [offsets(), members(), sessions(topic_id)].into_iter().flatten().collect()
}

fn offsets() -> Vec<Case> {
    let altered =
        alter_share_group_offsets_request::AlterShareGroupOffsetsRequestTopic::default().with_topic_name(topic());
    let alter = AlterShareGroupOffsetsRequest::default().with_group_id(group());
    let alter = alter.with_topics(vec![altered.with_partitions(vec![Default::default()])]);
    let deleted =
        delete_share_group_offsets_request::DeleteShareGroupOffsetsRequestTopic::default().with_topic_name(topic());
    let delete = DeleteShareGroupOffsetsRequest::default().with_group_id(group()).with_topics(vec![deleted]);
    let asked =
        describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestTopic::default().with_topic_name(topic());
    let asked = describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup::default()
        .with_group_id(group())
        .with_topics(Some(vec![asked.with_partitions(vec![0])]));
    let describe = DescribeShareGroupOffsetsRequest::default().with_groups(vec![asked]);
    let of_broker = describe.clone().with_unknown_tagged_field(START_OFFSETS_TAG, Bytes::new());
    let of_link = alter.clone().with_unknown_tagged_field(SHARE_STATES_TAG, Bytes::new());
    vec![
        case(0..=0, of_link, &[(ClusterAction, Cluster)], CLUSTER_DENIED),
        case(0..=0, alter.clone(), &[(Read, Group)], GROUP_DENIED),
        case(0..=0, alter.clone(), &[(Read, Topic)], TOPIC_DENIED),
        case(0..=0, alter, &[], Shows(TOPIC)),
        case(0..=1, describe.clone(), &[(Describe, Group)], GROUP_DENIED),
        case(0..=1, describe, &[(Describe, Topic)], TOPIC_DENIED),
        case(0..=1, of_broker, &[(ClusterAction, Cluster)], CLUSTER_DENIED),
        case(0..=0, delete.clone(), &[(Delete, Group)], GROUP_DENIED),
        case(0..=0, delete, &[(Read, Topic)], TOPIC_DENIED),
    ]
}

fn members() -> Vec<Case> {
    let join = ShareGroupHeartbeatRequest::default().with_group_id(group()).with_member_id("m".into());
    let join = join.with_subscribed_topic_names(Some(vec![topic()]));
    let describe = ShareGroupDescribeRequest::default().with_group_ids(vec![group()]);
    vec![
        case(1..=1, join.clone(), &[(Read, Group)], GROUP_DENIED),
        case(1..=1, join.clone(), &[(Describe, Topic)], TOPIC_DENIED),
        case(1..=1, join, &[], Shows("partitions: [0]")),
        case(1..=1, describe.clone(), &[(Describe, Group)], GROUP_DENIED),
        case(1..=1, describe, &[(Describe, Topic)], TOPIC_DENIED),
    ]
}

fn sessions(topic_id: Uuid) -> Vec<Case> {
    let fetched =
        share_fetch_request::FetchTopic::default().with_topic_id(topic_id).with_partitions(vec![Default::default()]);
    let fetch = ShareFetchRequest::default().with_group_id(Some(group())).with_member_id(Some("m".into()));
    let fetch = fetch.with_max_records(1).with_topics(vec![fetched]);
    let acknowledge = |epoch| {
        let batch = share_acknowledge_request::AcknowledgementBatch::default().with_acknowledge_types(vec![1]);
        let partition =
            share_acknowledge_request::AcknowledgePartition::default().with_acknowledgement_batches(vec![batch]);
        let topic = share_acknowledge_request::AcknowledgeTopic::default().with_topic_id(topic_id);
        let request = ShareAcknowledgeRequest::default().with_group_id(Some(group())).with_member_id(Some("m".into()));
        request.with_share_session_epoch(epoch).with_topics(vec![topic.with_partitions(vec![partition])])
    };
    vec![
        case(1..=2, fetch.clone(), &[(Read, Group)], GROUP_DENIED),
        case(1..=2, fetch, &[(Read, Topic)], TOPIC_DENIED),
        case(1..=2, acknowledge(1), &[(Read, Group)], GROUP_DENIED),
        case(1..=1, acknowledge(1), &[(Read, Topic)], TOPIC_DENIED),
        case(2..=2, acknowledge(2), &[(Read, Topic)], TOPIC_DENIED),
    ]
}
