//! A broker that reads the registry's topic from another node, and the replicas of that topic.

use kafka_protocol::messages::create_topics_request::{
    CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig,
};
use kafka_protocol::messages::metadata_request::MetadataRequestTopic;
use kafka_protocol::messages::{BrokerId, CreateTopicsRequest, MetadataRequest, TopicName};
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_wait::{PATIENCE, until};

use super::*;

/// A topic whose only replica is on `broker`.
fn topic(name: &'static str, broker: i32, key: &'static str, value: &'static str) -> CreatableTopic {
    CreatableTopic::default()
        .with_name(TopicName(name.into()))
        .with_num_partitions(-1)
        .with_replication_factor(-1)
        .with_assignments(vec![CreatableReplicaAssignment::default().with_broker_ids(vec![BrokerId(broker)])])
        .with_configs(vec![CreatableTopicConfig::default().with_name(key.into()).with_value(Some(value.into()))])
}

#[test]
fn a_schema_of_another_node_counts_at_once_and_without_the_registry_only_unknown_ids_must_retry() {
    let dir = TempDir::new().unwrap();
    let settings = ["schema.registry.adopt.topic=true".to_owned()];
    let nodes = NodeOptions::of(dir.path(), &[Roles::Combined, Roles::Broker], &settings).unwrap();
    let (here, there) = (nodes[0].id, nodes[1].id);
    let mut cluster = Cluster::of(nodes).unwrap();
    let mut wire = Wire::connect(&cluster.node(0).options().bootstrap()).unwrap();
    let topics = vec![
        topic("_schemas", there, "cleanup.policy", "compact"),
        topic("t", here, VALUE, "payload"),
        topic("counted", here, VALUE, "count"),
    ];
    let created = wire.call(&CreateTopicsRequest::default().with_topics(topics).with_timeout_ms(60_000), 5).unwrap();
    assert!(created.topics.iter().all(|topic| topic.error_code == 0), "{created:?}");

    let (web, mut known) = (cluster.node(1).web(), Vec::new());
    for version in 0..10 {
        let text = format!(
            r#"{{"type":"record","name":"R","fields":[{{"name":"f{version}","type":"string","default":""}}]}}"#
        );
        known = tagged(register(&web, "t-value", &Sample { text: &text, ..AVRO }), AVRO.good);
        assert_eq!(code(&produce(&mut wire, "t", 0, &batch(&[&known]))), ErrorCode::None);
    }

    cluster.node(1).kill().unwrap();
    let unknown = batch(&[&tagged(999, AVRO.good)]);
    until("the registry is missed", || {
        code(&wire.produce("t", 0, unknown.clone()).unwrap()) == ErrorCode::NotEnoughReplicas
    });
    assert_eq!(code(&produce(&mut wire, "counted", 0, &unknown)), ErrorCode::None);
    assert_eq!(code(&produce(&mut wire, "t", 0, &batch(&[&known]))), ErrorCode::None);
    assert_eq!(refused(&produce(&mut wire, "t", 0, &batch(&[b"tea"]))), [0]);
    for metric in ["weir_validation_undecided_batches_total", "weir_validation_unchecked_records_total"] {
        until(metric, || cluster.node(0).metric(metric).ok().filter(|count| *count >= 1.0));
    }

    cluster.node(1).start(PATIENCE).unwrap();
    assert_eq!(refused(&produce(&mut wire, "t", 0, &unknown)), [0]);
}

#[test]
fn no_request_for_metadata_creates_the_registrys_topic_and_it_grows_with_the_cluster() {
    let dir = TempDir::new().unwrap();
    let settings = ["default.replication.factor=1".to_owned()];
    let roles = [Roles::Combined, Roles::Broker, Roles::Broker];
    let mut cluster = Cluster::waiting(NodeOptions::of(dir.path(), &roles, &settings).unwrap());
    for node in [0, 1] {
        cluster.node(node).start(PATIENCE).unwrap();
    }
    let mut wire = Wire::connect(&cluster.node(0).options().bootstrap()).unwrap();
    let asked = MetadataRequestTopic::default().with_name(Some(TopicName("_schemas".into())));
    let request = MetadataRequest::default().with_topics(Some(vec![asked])).with_allow_auto_topic_creation(true);
    let mut replicas = || wire.call(&request, 9).unwrap().topics[0].partitions.first().map(|it| it.isr_nodes.len());
    assert_eq!(replicas(), None);
    register(&cluster.node(0).web(), "t-value", &AVRO);
    until("2 replicas in sync", || replicas() == Some(2));
    cluster.node(2).start(PATIENCE).unwrap();
    until("3 replicas in sync", || replicas() == Some(3));
}
