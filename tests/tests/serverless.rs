//! Serverless mode at real nodes: growth for a topic's replicas, topics in the bucket, and processes of several nodes.

use std::process::Command;
use std::thread;

use kafka_protocol::messages::alter_configs_request::{AlterConfigsResource, AlterableConfig};
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::create_topics_response::CreatableTopicResult;
use kafka_protocol::messages::{AlterConfigsRequest, CreateTopicsRequest, TopicName};
use tempfile::TempDir;
use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::Cluster;
use weir_tests::scaling::Scaling;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::Wire;
use weir_tests::{paths, ports};
use weir_wait::{PATIENCE, until};

use crate::limits::{produce, weir};

const TOPIC_RESOURCE: i8 = 2;

fn start(dir: &TempDir, settings: &[String]) -> (Weir, Scaling) {
    let mut options = WeirOptions::new(dir.path()).unwrap();
    // The node takes the next port for its controller.
    options.port = ports::free_run(2).unwrap();
    options.settings = [&Scaling::settings(dir.path()), settings].concat();
    let node = Weir::start_ready(options).unwrap();
    let scaling = Scaling::new(&node.bootstrap(), dir.path());
    (node, scaling)
}

fn bucket(dir: &TempDir) -> Vec<String> {
    vec![format!("bucket.url={}", dir.path().join("bucket").display()), "bucket.upload.interval.ms=1000".to_owned()]
}

fn create(node: &Weir, name: &'static str, replicas: i16, validate_only: bool) -> CreatableTopicResult {
    let topic = CreatableTopic::default().with_name(TopicName(name.into())).with_num_partitions(2);
    let request = CreateTopicsRequest::default().with_topics(vec![topic.with_replication_factor(replicas)]);
    let mut wire = Wire::connect(&node.bootstrap()).unwrap();
    wire.call(&request.with_validate_only(validate_only), 7).unwrap().topics.remove(0)
}

fn is_tiered(node: &Weir, topic: &str) -> bool {
    let configs = weir(&node.bootstrap(), &format!("config get topic {topic}")).unwrap();
    configs.lines().any(|line| line.starts_with("remote.storage.enable") && line.contains("true"))
}

#[test]
fn a_topic_with_more_replicas_than_brokers_makes_the_cluster_grow_up_to_its_ceiling() {
    let dir = TempDir::new().unwrap();
    let (node, scaling) = start(&dir, &["serverless.brokers.max=3".to_owned()]);
    let refused = create(&node, "wide", 4, false);
    assert_eq!(refused.error_code, ErrorCode::InvalidReplicationFactor.code());
    assert!(refused.error_message.unwrap().contains("raise serverless.brokers.max"));
    assert_eq!(create(&node, "bad name", 3, false).error_code, ErrorCode::InvalidTopicException.code());
    let validated = create(&node, "orders", 3, true);
    assert_eq!((validated.error_code, validated.replication_factor), (0, 3));
    assert!(scaling.folders().is_empty());

    let created = create(&node, "orders", 3, false);
    assert_eq!((created.error_code, created.replication_factor), (0, 3), "{created:?}");
    let status = scaling.wait_for_size(PATIENCE, |brokers| brokers == 3).unwrap();
    assert_eq!(status.decisions[0].reason, "a new topic requests 3 replicas");
    node.stop().unwrap();
}

#[test]
fn with_a_bucket_every_topic_that_can_be_tiered_is_unless_it_says_otherwise() {
    let dir = TempDir::new().unwrap();
    let (node, _) = start(&dir, &[]);
    weir(&node.bootstrap(), "topic create earlier").unwrap();
    assert!(!is_tiered(&node, "earlier"));
    let mut options = node.stop().unwrap();
    options.settings.extend(bucket(&dir));
    let node = Weir::start_ready(options).unwrap();
    let run = |arguments| weir(&node.bootstrap(), arguments);
    until("the earlier topic is tiered", || is_tiered(&node, "earlier"));

    for arguments in [
        "topic create new",
        "topic create table -c cleanup.policy=compact",
        "topic create local -c remote.storage.enable=false",
    ] {
        run(arguments).unwrap();
    }
    assert_eq!(["new", "table", "local"].map(|topic| is_tiered(&node, topic)), [true, false, false]);

    // Tools that replace all of a topic's keys do not know of this one.
    let retention = AlterableConfig::default().with_name("retention.ms".into()).with_value(Some("-1".into()));
    let resource = AlterConfigsResource::default().with_resource_type(TOPIC_RESOURCE).with_resource_name("new".into());
    let replace = AlterConfigsRequest::default().with_resources(vec![resource.with_configs(vec![retention])]);
    assert_eq!(Wire::connect(&node.bootstrap()).unwrap().call(&replace, 2).unwrap().responses[0].error_code, 0);
    assert!(is_tiered(&node, "new"));
    assert!(run("topic alter new --set cleanup.policy=compact").unwrap_err().contains("remote.storage.enable=false"));
}

#[test]
fn a_resize_copies_nothing_that_is_in_the_bucket() {
    const BATCH_BYTES: usize = 500_000;
    let dir = TempDir::new().unwrap();
    let (node, scaling) = start(&dir, &bucket(&dir));
    // The usage topic appears at a full minute, and gets a replica on the added broker. That broker must still count as
    // nearly empty, which it would not beside two partitions.
    weir(&node.bootstrap(), "topic create orders --partitions 4 -r 1").unwrap();
    let mut wire = Wire::connect(&node.bootstrap()).unwrap();
    wire.wait_for_leaders("orders", 4).unwrap();
    for partition in 0..4 {
        produce(&mut wire, ("orders", partition), BATCH_BYTES);
    }
    let uploaded = || node.metric("weir_bucket_size_bytes").unwrap_or(0.0);
    until("the records are uploaded", || uploaded() >= 4.0 * BATCH_BYTES as f64);

    scaling.set("serverless.brokers.min", 2).unwrap();
    scaling.wait_for_size(PATIENCE, |brokers| brokers == 2).unwrap();
    let data = scaling.folders()[&5000].join("data");
    let moved = || (0..4).map(|index| data.join(format!("orders-{index}"))).filter(|it| it.exists());
    until("a partition moves", || moved().next().is_some());
    scaling.wait_for_size(PATIENCE, |brokers| brokers == 2).unwrap();
    let files = moved().flat_map(|folder| folder.read_dir().unwrap());
    let copied: u64 = files.map(|file| file.unwrap().metadata().unwrap().len()).sum();
    assert!(copied < BATCH_BYTES as u64, "{copied} bytes");
    let read = weir(&node.bootstrap(), "consume orders --from earliest --exit-at-end").unwrap();
    assert_eq!(read.lines().count(), 4);
    node.stop().unwrap();
}

#[test]
fn drain_and_balance_outlast_a_broker_that_the_cluster_removes() {
    let dir = TempDir::new().unwrap();
    let (node, scaling) = start(&dir, &["serverless.scale.in.after.ms=1000".to_owned()]);
    let bootstrap = node.bootstrap();
    assert_eq!(create(&node, "orders", 1, false).error_code, 0);
    scaling.set("serverless.brokers.min", 2).unwrap();
    scaling.wait_for_size(PATIENCE, |brokers| brokers == 2).unwrap();
    thread::scope(|scope| {
        // It asks every broker twice, and the drained one is gone in between.
        let balance = scope.spawn(|| weir(&bootstrap, "cluster balance --dry-run --sample 3"));
        weir(&bootstrap, "cluster drain 5000 --throttle 1MB").unwrap();
        balance.join().unwrap().unwrap();
    });
    node.stop().unwrap();
}

#[test]
fn the_drain_of_an_operators_node_waits_for_the_broker_that_the_cluster_adds() {
    let dir = TempDir::new().unwrap();
    let (node, scaling) = start(&dir, &["node.id=1".to_owned()]);
    assert_eq!(create(&node, "orders", 1, false).error_code, 0);
    weir(&node.bootstrap(), "cluster drain 1").unwrap();
    let status = scaling.wait_for(PATIENCE, |it| it.brokers[0].replicas == 0).unwrap();
    assert!(status.brokers.get(1).is_some_and(|added| added.replicas > 0), "{status:?}");
    node.stop().unwrap();
}

fn wait_for_four_brokers(scaling: &Scaling) {
    let status = scaling.wait_for(PATIENCE, |it| it.brokers.iter().filter(|it| it.in_service).count() == 4).unwrap();
    assert_eq!(status.brokers.len(), 4, "no broker is added in the place of a node that starts late");
}

/// Also returns the place of the node that has started the added broker.
fn three_nodes_and_an_added_broker(dir: &TempDir) -> (Cluster, Scaling, usize) {
    let settings = [Scaling::settings(dir.path()), vec!["serverless.brokers.min=4".to_owned()]].concat();
    let cluster = Cluster::start(dir.path(), 3, &settings).unwrap();
    let scaling = Scaling::new(&cluster.bootstrap(), dir.path());
    wait_for_four_brokers(&scaling);
    let status = std::fs::read_to_string(format!("/proc/{}/status", scaling.pids()[&5000])).unwrap();
    let starter = cluster.pids().iter().position(|pid| status.contains(&format!("PPid:\t{pid}\n"))).unwrap();
    (cluster, scaling, starter)
}

#[test]
fn added_processes_outlive_one_of_three_nodes_are_restarted_afterwards_and_end_with_the_last() {
    let dir = TempDir::new().unwrap();
    let (mut cluster, scaling, starter) = three_nodes_and_an_added_broker(&dir);
    let first = scaling.pids();
    assert_eq!(first.len(), 1);
    cluster.node(starter).kill().unwrap();
    until("another active controller", || scaling.status());
    assert_eq!(scaling.pids(), first);

    cluster.node(starter).start(PATIENCE).unwrap();
    until("the added broker is restarted", || scaling.pids().get(&5000).is_some_and(|pid| *pid != first[&5000]));
    wait_for_four_brokers(&scaling);
    for place in 0..3 {
        cluster.node(place).kill().unwrap();
    }
    until("the added broker has ended", || scaling.pids().is_empty());
}

#[test]
fn an_added_broker_is_restarted_although_its_starter_died_before_it_wrote_the_process_id() {
    let dir = TempDir::new().unwrap();
    let (mut cluster, scaling, starter) = three_nodes_and_an_added_broker(&dir);
    let first = scaling.pids()[&5000];
    std::fs::write(scaling.folders()[&5000].join("lock"), "").unwrap();
    cluster.node(starter).kill().unwrap();
    cluster.node(starter).start(PATIENCE).unwrap();
    until("the added broker is restarted", || scaling.pids().get(&5000).is_some_and(|pid| *pid != first));
}

#[test]
fn health_names_an_added_broker_until_it_is_restarted_with_the_present_settings() {
    let dir = TempDir::new().unwrap();
    let (mut cluster, scaling, starter) = three_nodes_and_an_added_broker(&dir);
    let (first, bootstrap) = (scaling.pids(), cluster.bootstrap());
    cluster.node(starter).kill().unwrap();
    until("health names the added broker", || {
        let health = Command::new(paths::weir_binary()).args(["health", "--bootstrap", &bootstrap]).output().unwrap();
        String::from_utf8_lossy(&health.stdout).contains("added brokers (5000) wait for a restart")
    });
    cluster.node(starter).start(PATIENCE).unwrap();
    until("health ends well", || weir(&bootstrap, "health").is_ok());
    assert_ne!(scaling.pids(), first);
}
