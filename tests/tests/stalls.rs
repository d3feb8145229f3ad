//! Nodes that stall for a few seconds stop no consumer for good, hold up no connection of Weir's client, and hide no topic.

use std::time::Duration;

use kafka_protocol::messages::create_topics_request::{CreatableReplicaAssignment, CreatableTopic};
use kafka_protocol::messages::describe_topic_partitions_request::TopicRequest;
use kafka_protocol::messages::{CreateTopicsRequest, DescribeTopicPartitionsRequest, GroupId, OffsetFetchRequest};
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::{Message, Offset, TopicPartitionList};
use tempfile::TempDir;
use tokio::time::timeout;
use weir_client::{Address, Client, ClientConfig, one_thread_runtime};
use weir_protocol::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::BatchBuilder;
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::load::{Quiet, client};
use weir_tests::member::text;
use weir_tests::wire::{self, NewTopic, Wire};
use weir_wait::{PATIENCE, matching, until};

const TOPIC: &str = "orders";
const GROUP: &str = "billing";
const COMMITTED: i64 = 5;

/// Three nodes with ten records and a committed offset, a consumer that knows its coordinator, and that node's place.
fn consuming(dir: &TempDir) -> (Cluster, BaseConsumer<Quiet>, usize) {
    let settings = ["offsets.topic.num.partitions=1".to_owned()];
    let cluster = Cluster::start(dir.path(), 3, &settings).expect("the cluster starts");
    let connect = |place: usize| Wire::connect(&cluster.nodes()[place].options().bootstrap()).expect("connected");
    connect(0).create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 1, configs: &[] }]).expect("created");
    let mut batch = BatchBuilder::new(Codec::None);
    for _ in 0..10 {
        batch.append(now_ms(), None, Some(b"order"), &[]).expect("fits");
    }
    let batch = batch.build().expect("builds").freeze();
    until("a leader takes the records", || {
        (0..3).find(|place| connect(*place).produce(TOPIC, 0, batch.clone()).expect("an answer").error_code == 0)
    });
    let mut config = client(&cluster.bootstrap());
    config.set("group.id", GROUP).set("enable.auto.commit", "false").set("socket.timeout.ms", "60000");
    let consumer: BaseConsumer<Quiet> = config.create_with_context(Quiet).expect("a consumer");
    until("a commit", || consumer.commit(&at(Offset::Offset(COMMITTED)), CommitMode::Sync).ok());
    let watch = cluster.watch();
    let coordinator = until("a coordinator", || watch.coordinator(GROUP));
    let place = cluster.place_of(coordinator).expect("a node");
    (cluster, consumer, place)
}

fn at(offset: Offset) -> TopicPartitionList {
    let mut list = TopicPartitionList::new();
    list.add_partition_offset(TOPIC, 0, offset).expect("a valid offset");
    list
}

fn first_offset(consumer: &BaseConsumer<Quiet>) -> i64 {
    until("a record", || Some(consumer.poll(Duration::from_millis(100))?.ok()?.offset()))
}

#[test]
fn librdkafka_reads_on_after_it_took_its_partitions_from_a_coordinator_that_heard_no_other_node() {
    let dir = TempDir::new().expect("a directory");
    let (mut cluster, consumer, place) = consuming(&dir);
    let mut wire = Wire::connect(&cluster.node(place).options().bootstrap()).expect("connected");
    let others = [(place + 1) % 3, (place + 2) % 3];
    others.into_iter().for_each(|other| cluster.node(other).freeze().expect("frozen"));
    consumer.assign(&at(Offset::Stored)).expect("assigned");
    let request = OffsetFetchRequest::default().with_group_id(GroupId(text(GROUP))).with_topics(None);
    until("other clients are rejected", || {
        let code = ErrorCode::from_code(wire.call(&request, 7).expect("an answer").error_code);
        matching(code, |code| *code == ErrorCode::NotCoordinator)
    });
    others.into_iter().for_each(|other| cluster.node(other).thaw().expect("thawed"));
    assert_eq!(first_offset(&consumer), COMMITTED);
}

#[test]
fn librdkafka_reads_on_after_it_took_its_partitions_from_a_coordinator_that_was_replaced() {
    let dir = TempDir::new().expect("a directory");
    let (mut cluster, consumer, place) = consuming(&dir);
    let frozen = cluster.node(place).options().id;
    cluster.node(place).freeze().expect("frozen");
    let watch = cluster.watch_from((place + 1) % 3);
    until("another coordinator", || watch.coordinator(GROUP).ok().filter(|id| *id != frozen));
    consumer.assign(&at(Offset::Stored)).expect("assigned");
    cluster.node(place).thaw().expect("thawed");
    assert_eq!(first_offset(&consumer), COMMITTED);
}

#[test]
fn a_frozen_broker_holds_up_no_client_and_knows_new_topics_when_it_is_back() {
    let dir = TempDir::new().expect("a directory");
    let nodes =
        NodeOptions::of(dir.path(), &[Roles::Controller, Roles::Broker, Roles::Broker], &[]).expect("free ports");
    let cluster = Cluster::of(nodes).expect("the cluster starts");
    let frozen = &cluster.nodes()[1];
    let mut wire = Wire::connect(&frozen.options().bootstrap()).expect("connected");
    frozen.freeze().expect("frozen");

    // With these timeouts, a client that waited for the first address would never try the second.
    let addresses = [1, 2].map(|place| Address::new("127.0.0.1", cluster.nodes()[place].options().port));
    let hour = Duration::from_secs(3_600);
    let config = ClientConfig { connect_timeout: hour, request_timeout: hour, ..ClientConfig::new(addresses.into()) };
    let runtime = one_thread_runtime().expect("a runtime");
    let connected = runtime.block_on(async { timeout(PATIENCE, Client::connect(config)).await });
    connected.expect("the second address is dialled").expect("it answers");

    let mut other = Wire::connect(&cluster.nodes()[2].options().bootstrap()).expect("connected");
    let by_hand = CreatableReplicaAssignment::default().with_broker_ids(vec![cluster.nodes()[2].options().id.into()]);
    let topic = CreatableTopic::default()
        .with_name(wire::topic_name(TOPIC))
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(vec![by_hand]);
    let created = other
        .call(&CreateTopicsRequest::default().with_topics(vec![topic]).with_timeout_ms(60_000), 7)
        .expect("an answer");
    assert_eq!(ErrorCode::from_code(created.topics[0].error_code), ErrorCode::None);

    let topic = TopicRequest::default().with_name(wire::topic_name(TOPIC));
    wire.send(&DescribeTopicPartitionsRequest::default().with_topics(vec![topic]), 0).expect("sent");
    frozen.thaw().expect("thawed");
    let answer = wire.read_answer().expect("an answer");
    let (_, response) = wire::decode::<DescribeTopicPartitionsRequest>(answer, 0).expect("decodes");
    assert_eq!(ErrorCode::from_code(response.topics[0].error_code), ErrorCode::None);
}
