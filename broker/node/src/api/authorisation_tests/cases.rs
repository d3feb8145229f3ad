//! The requests, and what each client learns.

use uuid::Uuid;
use weir_broker::security::Operation::*;
use weir_broker::security::ResourceType::{self, Cluster, Group, Topic};
use weir_protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use weir_protocol::messages::alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic};
use weir_protocol::messages::create_partitions_request::CreatePartitionsTopic;
use weir_protocol::messages::create_topics_request::CreatableTopic;
use weir_protocol::messages::delete_records_request::{DeleteRecordsPartition, DeleteRecordsTopic};
use weir_protocol::messages::delete_topics_request::DeleteTopicState;
use weir_protocol::messages::describe_configs_request::DescribeConfigsResource;
use weir_protocol::messages::elect_leaders_request::TopicPartitions;
use weir_protocol::messages::fetch_request::{FetchPartition, FetchTopic, ReplicaState};
use weir_protocol::messages::list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic};
use weir_protocol::messages::metadata_request::MetadataRequestTopic;
use weir_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use weir_protocol::messages::offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic};
use weir_protocol::messages::offset_fetch_request::{
    OffsetFetchRequestGroup, OffsetFetchRequestTopic, OffsetFetchRequestTopics,
};
use weir_protocol::messages::offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic};
use weir_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use weir_protocol::messages::*;

use super::Answer::{Error, Hides, Shows};
use super::{Answer, Case, GROUP, ListenerKind, TOPIC, case};

pub(super) const TOPIC_DENIED: Answer = Error(29);
pub(super) const GROUP_DENIED: Answer = Error(30);
pub(super) const CLUSTER_DENIED: Answer = Error(31);
const TRANSACTIONAL_ID_DENIED: Answer = Error(53);
const UNKNOWN_TOPIC: Answer = Error(3);
const UNKNOWN_TOPIC_ID: Answer = Error(100);

pub(super) fn topic() -> TopicName {
    TopicName(StrBytes::from_static_str(TOPIC))
}

fn group() -> GroupId {
    GroupId(StrBytes::from_static_str(GROUP))
}

fn transactional_id() -> TransactionalId {
    TransactionalId(StrBytes::from_static_str("payments"))
}

/// Creates the topic.
pub(super) fn creation() -> Case {
    case(7..=7, create_topic(topic(), false), &[], Shows(""))
}

/// Creates the topic of the group coordinator, and waits for it.
pub(super) fn look_for_coordinator() -> Case {
    case(4..=4, FindCoordinatorRequest::default().with_coordinator_keys(vec![group().0]), &[], Shows(""))
}

/// Creates the group.
pub(super) fn commit() -> Case {
    case(9..=9, offset_commit(OffsetCommitRequestTopic::default().with_name(topic())), &[], Shows(""))
}

/// Creates the topic of the transaction coordinator, and the transactional id.
pub(super) fn start_producer() -> [Case; 2] {
    let init = InitProducerIdRequest::default().with_transactional_id(Some(transactional_id()));
    [case(4..=4, find(1), &[], Shows("")), case(5..=5, init.with_transaction_timeout_ms(900_000), &[], Shows(""))]
}

/// Opens a transaction in the topic.
pub(super) fn open_transaction(producer: &InitProducerIdResponse) -> Case {
    let added = add_partitions_to_txn_request::AddPartitionsToTxnTopic::default();
    let request = AddPartitionsToTxnRequest::default()
        .with_v3_and_below_transactional_id(transactional_id())
        .with_v3_and_below_producer_id(producer.producer_id)
        .with_v3_and_below_producer_epoch(producer.producer_epoch)
        .with_v3_and_below_topics(vec![added.with_name(topic()).with_partitions(vec![0])]);
    case(3..=3, request, &[], Shows(""))
}

fn create_topic(name: TopicName, validate_only: bool) -> CreateTopicsRequest {
    let topic = CreatableTopic::default().with_name(name).with_num_partitions(1).with_replication_factor(1);
    CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(10_000).with_validate_only(validate_only)
}

fn offset_commit(topic: OffsetCommitRequestTopic) -> OffsetCommitRequest {
    let partition = OffsetCommitRequestPartition::default().with_committed_offset(1);
    let request = OffsetCommitRequest::default().with_group_id(group());
    request.with_topics(vec![topic.with_partitions(vec![partition])])
}

pub(super) fn write_to_unknown_id(id: Uuid) -> Case {
    case(13..=13, produce(TopicProduceData::default().with_topic_id(id)), &[], UNKNOWN_TOPIC_ID)
}

fn produce(topic: TopicProduceData) -> ProduceRequest {
    let topic = topic.with_partition_data(vec![PartitionProduceData::default()]);
    ProduceRequest::default().with_acks(1).with_topic_data(vec![topic])
}

fn fetch(topic: FetchTopic) -> FetchRequest {
    let partition = FetchPartition::default().with_partition_max_bytes(100);
    FetchRequest::default().with_max_bytes(100).with_topics(vec![topic.with_partitions(vec![partition])])
}

fn metadata(topic: MetadataRequestTopic) -> MetadataRequest {
    MetadataRequest::default().with_topics(Some(vec![topic]))
}

fn find(key_type: i8) -> FindCoordinatorRequest {
    FindCoordinatorRequest::default().with_key_type(key_type).with_coordinator_keys(vec![group().0])
}

fn fetch_offsets(topic: Option<OffsetFetchRequestTopics>) -> OffsetFetchRequest {
    let topics = topic.map(|topic| vec![topic.with_partition_indexes(vec![0])]);
    let group = OffsetFetchRequestGroup::default().with_group_id(group()).with_topics(topics);
    OffsetFetchRequest::default().with_groups(vec![group])
}

fn fetch_offsets_of_one_group(topic: Option<OffsetFetchRequestTopic>) -> OffsetFetchRequest {
    let topics = topic.map(|topic| vec![topic.with_partition_indexes(vec![0])]);
    OffsetFetchRequest::default().with_group_id(group()).with_topics(topics)
}

fn describe_configs(kind: i8) -> DescribeConfigsRequest {
    let resource = DescribeConfigsResource::default().with_resource_type(kind).with_resource_name(resource_name(kind));
    DescribeConfigsRequest::default().with_resources(vec![resource])
}

fn replace_configs(kind: i8) -> AlterConfigsRequest {
    let resource = alter_configs_request::AlterConfigsResource::default().with_resource_type(kind);
    AlterConfigsRequest::default().with_resources(vec![resource.with_resource_name(resource_name(kind))])
}

fn change_configs(kind: i8) -> IncrementalAlterConfigsRequest {
    let resource = incremental_alter_configs_request::AlterConfigsResource::default().with_resource_type(kind);
    IncrementalAlterConfigsRequest::default().with_resources(vec![resource.with_resource_name(resource_name(kind))])
}

/// The types of configured resources in requests.
const OF_TOPIC: i8 = 2;
const OF_BROKER: i8 = 4;
const OF_GROUP: i8 = 32;

fn resource_name(kind: i8) -> StrBytes {
    StrBytes::from_static_str(match kind {
        OF_TOPIC => TOPIC,
        OF_GROUP => GROUP,
        _ => "1",
    })
}

pub(super) fn all(id: Uuid) -> Vec<Case> {
    [data(id), groups(id), transactions(), topics(id), configs(), cluster()].into_iter().flatten().collect()
}

fn data(id: Uuid) -> Vec<Case> {
    let by_name = || produce(TopicProduceData::default().with_name(topic()));
    let transactional = by_name().with_transactional_id(Some(transactional_id()));
    let fetch_by_name = || fetch(FetchTopic::default().with_topic(topic()));
    let fetch_by_id = || fetch(FetchTopic::default().with_topic_id(id));
    let follower = ReplicaState::default().with_replica_id(BrokerId(1));
    let list_offsets = ListOffsetsTopic::default().with_name(topic());
    let list_offsets = list_offsets.with_partitions(vec![ListOffsetsPartition::default()]);
    let epoch = OffsetForLeaderTopic::default().with_topic(topic());
    let epoch = epoch.with_partitions(vec![OffsetForLeaderPartition::default()]);
    let records = DeleteRecordsTopic::default().with_name(topic());
    let records = records.with_partitions(vec![DeleteRecordsPartition::default()]);
    let producers = describe_producers_request::TopicRequest::default().with_name(topic());
    let transactional_producer = InitProducerIdRequest::default().with_transactional_id(Some(transactional_id()));
    vec![
        case(3..=12, by_name(), &[(Write, Topic)], TOPIC_DENIED),
        case(13..=13, produce(TopicProduceData::default().with_topic_id(id)), &[(Write, Topic)], TOPIC_DENIED),
        case(3..=12, transactional, &[(Write, ResourceType::TransactionalId)], TRANSACTIONAL_ID_DENIED),
        case(4..=12, fetch_by_name(), &[(Read, Topic)], TOPIC_DENIED),
        case(13..=18, fetch_by_id(), &[(Read, Topic)], TOPIC_DENIED),
        case(4..=12, fetch_by_name().with_replica_id(BrokerId(1)), &[(ClusterAction, Cluster)], TOPIC_DENIED),
        case(15..=18, fetch_by_id().with_replica_state(follower), &[(ClusterAction, Cluster)], TOPIC_DENIED),
        case(1..=11, ListOffsetsRequest::default().with_topics(vec![list_offsets]), &[(Describe, Topic)], TOPIC_DENIED),
        case(
            2..=4,
            OffsetForLeaderEpochRequest::default().with_topics(vec![epoch]),
            &[(ClusterAction, Cluster), (Describe, Topic)],
            TOPIC_DENIED,
        ),
        case(0..=2, DeleteRecordsRequest::default().with_topics(vec![records]), &[(Delete, Topic)], TOPIC_DENIED),
        case(
            0..=0,
            DescribeProducersRequest::default().with_topics(vec![producers.with_partition_indexes(vec![0])]),
            &[(Read, Topic)],
            TOPIC_DENIED,
        ),
        case(0..=5, transactional_producer, &[(Write, ResourceType::TransactionalId)], TRANSACTIONAL_ID_DENIED),
        case(
            0..=5,
            InitProducerIdRequest::default().with_transactional_id(None),
            &[(IdempotentWrite, Cluster), (Write, Topic)],
            CLUSTER_DENIED,
        ),
    ]
}

fn transactions() -> Vec<Case> {
    use ResourceType::TransactionalId as Id;
    let partitions = || {
        let added = add_partitions_to_txn_request::AddPartitionsToTxnTopic::default();
        AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(transactional_id())
            .with_v3_and_below_topics(vec![added.with_name(topic()).with_partitions(vec![0])])
    };
    let offsets = || AddOffsetsToTxnRequest::default().with_transactional_id(transactional_id()).with_group_id(group());
    let commit = || {
        let committed = txn_offset_commit_request::TxnOffsetCommitRequestTopic::default().with_name(topic());
        TxnOffsetCommitRequest::default()
            .with_transactional_id(transactional_id())
            .with_group_id(group())
            .with_topics(vec![committed.with_partitions(vec![Default::default()])])
    };
    let marked = write_txn_markers_request::WritableTxnMarkerTopic::default().with_name(topic());
    let marker = write_txn_markers_request::WritableTxnMarker::default();
    let markers = WriteTxnMarkersRequest::default()
        .with_markers(vec![marker.with_topics(vec![marked.with_partition_indexes(vec![0])])]);
    let end = EndTxnRequest::default().with_transactional_id(transactional_id());
    let describe = || DescribeTransactionsRequest::default().with_transactional_ids(vec![transactional_id()]);
    vec![
        case(0..=3, partitions(), &[(Write, Id)], TRANSACTIONAL_ID_DENIED),
        case(0..=3, partitions(), &[(Write, Topic)], TOPIC_DENIED),
        case(4..=5, AddPartitionsToTxnRequest::default(), &[(ClusterAction, Cluster)], CLUSTER_DENIED),
        case(0..=4, offsets(), &[(Write, Id)], TRANSACTIONAL_ID_DENIED),
        case(0..=4, offsets(), &[(Read, Group)], GROUP_DENIED),
        case(0..=5, commit(), &[(Write, Id)], TRANSACTIONAL_ID_DENIED),
        case(0..=5, commit(), &[(Read, Group)], GROUP_DENIED),
        case(0..=5, commit(), &[(Read, Topic)], TOPIC_DENIED),
        case(0..=5, end, &[(Write, Id)], TRANSACTIONAL_ID_DENIED),
        case(1..=2, markers, &[(Alter, Cluster), (ClusterAction, Cluster)], CLUSTER_DENIED),
        case(0..=0, describe(), &[(Describe, Id)], TRANSACTIONAL_ID_DENIED),
        case(0..=0, describe(), &[(Describe, Topic)], Hides(TOPIC)),
        case(0..=2, ListTransactionsRequest::default(), &[(Describe, Id)], Hides("payments")),
    ]
}

fn groups(id: Uuid) -> Vec<Case> {
    let commit_by_name = || offset_commit(OffsetCommitRequestTopic::default().with_name(topic()));
    let commit_by_id = offset_commit(OffsetCommitRequestTopic::default().with_topic_id(id));
    let fetch_by_name = || fetch_offsets(Some(OffsetFetchRequestTopics::default().with_name(topic())));
    let fetch_by_id = fetch_offsets(Some(OffsetFetchRequestTopics::default().with_topic_id(id)));
    let fetch_old = || fetch_offsets_of_one_group(Some(OffsetFetchRequestTopic::default().with_name(topic())));
    let offsets = OffsetDeleteRequestTopic::default().with_name(topic());
    let offsets = offsets.with_partitions(vec![OffsetDeleteRequestPartition::default()]);
    let offset_delete = || OffsetDeleteRequest::default().with_group_id(group()).with_topics(vec![offsets.clone()]);
    let modern = || GroupId(StrBytes::from_static_str("modern"));
    let describe = || ConsumerGroupDescribeRequest::default().with_group_ids(vec![modern()]);
    let join = ConsumerGroupHeartbeatRequest::default()
        .with_group_id(modern())
        .with_member_id(StrBytes::from_static_str("m"))
        .with_rebalance_timeout_ms(60_000)
        .with_subscribed_topic_names(Some(vec![topic()]))
        .with_topic_partitions(Some(Vec::new()));
    vec![
        case(0..=1, join.clone(), &[(Read, Group)], GROUP_DENIED),
        case(0..=1, join.clone(), &[(Describe, Topic)], TOPIC_DENIED),
        // The member gets the topic, which the description of its group would reveal.
        case(0..=1, join, &[], Shows("partitions: [0")),
        case(0..=1, describe(), &[(Describe, Group)], GROUP_DENIED),
        case(0..=1, describe(), &[(Describe, Topic)], TOPIC_DENIED),
        case(2..=9, commit_by_name(), &[(Read, Group)], GROUP_DENIED),
        case(2..=9, commit_by_name(), &[(Read, Topic)], TOPIC_DENIED),
        case(10..=10, commit_by_id, &[(Read, Topic)], TOPIC_DENIED),
        case(1..=7, fetch_old(), &[(Describe, Group)], GROUP_DENIED),
        // aiokafka reads only the codes of partitions.
        case(1..=3, fetch_old(), &[(Describe, Group)], Shows("committed_offset: -1")),
        case(1..=7, fetch_old(), &[(Describe, Topic)], TOPIC_DENIED),
        case(2..=7, fetch_offsets_of_one_group(None), &[(Describe, Topic)], Hides(TOPIC)),
        case(8..=9, fetch_by_name(), &[(Describe, Group)], GROUP_DENIED),
        case(8..=9, fetch_by_name(), &[(Describe, Topic)], TOPIC_DENIED),
        case(10..=10, fetch_by_id, &[(Describe, Topic)], TOPIC_DENIED),
        case(8..=10, fetch_offsets(None), &[(Describe, Topic)], Hides("committed_offset")),
        case(0..=3, FindCoordinatorRequest::default().with_key(group().0), &[(Describe, Group)], GROUP_DENIED),
        case(4..=6, find(0), &[(Describe, Group)], GROUP_DENIED),
        // A client that may ask gets the same code with another text: there are no transactions yet.
        case(
            4..=6,
            find(1),
            &[(Describe, ResourceType::TransactionalId)],
            Shows("Transactional Id authorization failed."),
        ),
        case(0..=9, JoinGroupRequest::default().with_group_id(group()), &[(Read, Group)], GROUP_DENIED),
        case(0..=5, SyncGroupRequest::default().with_group_id(group()), &[(Read, Group)], GROUP_DENIED),
        case(0..=4, HeartbeatRequest::default().with_group_id(group()), &[(Read, Group)], GROUP_DENIED),
        case(0..=5, LeaveGroupRequest::default().with_group_id(group()), &[(Read, Group)], GROUP_DENIED),
        case(0..=6, DescribeGroupsRequest::default().with_groups(vec![group()]), &[(Describe, Group)], GROUP_DENIED),
        case(0..=5, ListGroupsRequest::default(), &[(Describe, Cluster), (Describe, Group)], Hides(GROUP)),
        case(0..=2, DeleteGroupsRequest::default().with_groups_names(vec![group()]), &[(Delete, Group)], GROUP_DENIED),
        case(0..=0, offset_delete(), &[(Delete, Group)], GROUP_DENIED),
        case(0..=0, offset_delete(), &[(Read, Topic)], TOPIC_DENIED),
    ]
}

fn topics(id: Uuid) -> Vec<Case> {
    let missing = || TopicName(StrBytes::from_static_str("missing"));
    let by_name = |name| metadata(MetadataRequestTopic::default().with_name(Some(name)));
    let by_id = metadata(MetadataRequestTopic::default().with_name(None).with_topic_id(id));
    let all = || MetadataRequest::default().with_topics(None);
    let delete = |name| DeleteTopicsRequest::default().with_topic_names(vec![name]);
    let delete_by_id = DeleteTopicState::default().with_name(None).with_topic_id(id);
    let more = CreatePartitionsTopic::default().with_name(topic()).with_count(9);
    let asked = describe_topic_partitions_request::TopicRequest::default().with_name(topic());
    vec![
        case(0..=13, by_name(topic()), &[(Describe, Topic)], TOPIC_DENIED),
        case(0..=13, by_name(missing()), &[(Create, Cluster), (Create, Topic)], TOPIC_DENIED),
        case(12..=13, by_id, &[(Describe, Topic)], TOPIC_DENIED),
        case(1..=13, all(), &[(Describe, Topic)], Hides(TOPIC)),
        case(
            8..=10,
            all().with_include_cluster_authorized_operations(true),
            &[(Describe, Cluster)],
            Shows("cluster_authorized_operations: 0,"),
        ),
        case(2..=7, create_topic(missing(), false), &[(Create, Cluster), (Create, Topic)], TOPIC_DENIED),
        case(5..=7, create_topic(missing(), true), &[(DescribeConfigs, Topic)], TOPIC_DENIED),
        case(1..=5, delete(topic()), &[(Delete, Cluster), (Delete, Topic)], TOPIC_DENIED),
        case(1..=5, delete(topic()), &[(Delete, Cluster), (Describe, Topic)], TOPIC_DENIED),
        case(1..=5, delete(missing()), &[(Delete, Cluster), (Delete, Topic)], UNKNOWN_TOPIC),
        case(1..=5, delete(missing()), &[(Delete, Cluster), (Delete, Topic), (Describe, Topic)], TOPIC_DENIED),
        case(
            6..=6,
            DeleteTopicsRequest::default().with_topics(vec![delete_by_id]),
            &[(Delete, Cluster), (Delete, Topic)],
            TOPIC_DENIED,
        ),
        case(0..=3, CreatePartitionsRequest::default().with_topics(vec![more]), &[(Alter, Topic)], TOPIC_DENIED),
        case(
            0..=0,
            DescribeTopicPartitionsRequest::default().with_topics(vec![asked]),
            &[(Describe, Topic)],
            TOPIC_DENIED,
        ),
        case(0..=0, DescribeTopicPartitionsRequest::default(), &[(Describe, Topic)], Hides(TOPIC)),
    ]
}

fn configs() -> Vec<Case> {
    let quotas = AlterClientQuotasRequest::default().with_entries(vec![Default::default()]);
    vec![
        case(1..=4, describe_configs(OF_TOPIC), &[(DescribeConfigs, Topic)], TOPIC_DENIED),
        case(1..=4, describe_configs(OF_GROUP), &[(DescribeConfigs, Group)], GROUP_DENIED),
        case(1..=4, describe_configs(OF_BROKER), &[(DescribeConfigs, Cluster)], CLUSTER_DENIED),
        case(0..=2, replace_configs(OF_TOPIC), &[(AlterConfigs, Topic)], TOPIC_DENIED),
        case(0..=2, replace_configs(OF_GROUP), &[(AlterConfigs, Group)], GROUP_DENIED),
        case(0..=2, replace_configs(OF_BROKER), &[(AlterConfigs, Cluster)], CLUSTER_DENIED),
        case(0..=1, change_configs(OF_TOPIC), &[(AlterConfigs, Topic)], TOPIC_DENIED),
        case(0..=1, change_configs(OF_GROUP), &[(AlterConfigs, Group)], GROUP_DENIED),
        case(0..=1, change_configs(OF_BROKER), &[(AlterConfigs, Cluster)], CLUSTER_DENIED),
        case(0..=1, DescribeClientQuotasRequest::default(), &[(DescribeConfigs, Cluster)], CLUSTER_DENIED),
        case(0..=1, quotas, &[(AlterConfigs, Cluster)], CLUSTER_DENIED),
        case(0..=1, ListConfigResourcesRequest::default(), &[(DescribeConfigs, Cluster)], CLUSTER_DENIED),
    ]
}

fn cluster() -> Vec<Case> {
    let moved = AlterReplicaLogDirTopic::default().with_name(topic()).with_partitions(vec![0]);
    let dirs =
        AlterReplicaLogDirsRequest::default().with_dirs(vec![AlterReplicaLogDir::default().with_topics(vec![moved])]);
    let elected = TopicPartitions::default().with_topic(topic()).with_partitions(vec![0]);
    let reassigned = ReassignableTopic::default().with_name(topic());
    let reassigned = reassigned.with_partitions(vec![ReassignablePartition::default()]);
    let reassignments = AlterPartitionReassignmentsRequest::default().with_topics(vec![reassigned]);
    let operations = DescribeClusterRequest::default().with_include_cluster_authorized_operations(true);
    let controllers = DescribeClusterRequest::default().with_endpoint_type(2);
    let describe_controllers = case(1..=2, controllers, &[(Alter, Cluster)], CLUSTER_DENIED);
    vec![
        case(1..=2, dirs, &[(Alter, Cluster)], CLUSTER_DENIED),
        case(3..=4, DescribeLogDirsRequest::default(), &[(Describe, Cluster)], CLUSTER_DENIED),
        case(
            0..=2,
            ElectLeadersRequest::default().with_topic_partitions(Some(vec![elected])),
            &[(Alter, Cluster)],
            CLUSTER_DENIED,
        ),
        case(0..=1, reassignments, &[(Alter, Cluster)], CLUSTER_DENIED),
        case(0..=0, ListPartitionReassignmentsRequest::default(), &[(Describe, Cluster)], CLUSTER_DENIED),
        case(0..=2, DescribeQuorumRequest::default(), &[(Describe, Cluster)], CLUSTER_DENIED),
        case(0..=2, UpdateFeaturesRequest::default(), &[(Alter, Cluster)], CLUSTER_DENIED),
        case(0..=2, operations, &[(Describe, Cluster)], Shows("cluster_authorized_operations: 0,")),
        Case { listener: ListenerKind::Controller, ..describe_controllers },
        case(0..=0, UnregisterBrokerRequest::default(), &[(Alter, Cluster)], CLUSTER_DENIED),
        case(0..=0, UnregisterControllerRequest::default(), &[(Alter, Cluster)], CLUSTER_DENIED),
        case(0..=1, AddRaftVoterRequest::default(), &[(Alter, Cluster)], CLUSTER_DENIED),
        case(0..=0, RemoveRaftVoterRequest::default(), &[(Alter, Cluster)], CLUSTER_DENIED),
    ]
}
