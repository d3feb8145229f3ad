//! The quorum, the registrations and the placement of replicas, as an administrator's client asks for them over the
//! wire, and every command of `weir` that asks a cluster of three.

mod quotas;

use std::process::{Command, Output};

use kafka_protocol::messages::alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
use kafka_protocol::messages::describe_quorum_request::{PartitionData, TopicData};
use kafka_protocol::messages::update_features_request::FeatureUpdateKey;
use kafka_protocol::messages::{
    AlterPartitionReassignmentsRequest, ApiVersionsRequest, BrokerId, DescribeClusterRequest, DescribeQuorumRequest,
    DescribeQuorumResponse, ListPartitionReassignmentsRequest, RemoveRaftVoterRequest, UnregisterBrokerRequest,
    UpdateFeaturesRequest,
};
use kafka_protocol::protocol::StrBytes;
use serde_json::Value;
use tempfile::TempDir;
use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::{Cluster, NodeOptions, Roles};
use weir_tests::paths;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{NewTopic, Wire, topic_name};
use weir_wait::{PATIENCE, matching, until};

const METADATA_LOG: &str = "__cluster_metadata";

fn describe(wire: &mut Wire) -> DescribeQuorumResponse {
    describe_at(wire, 2)
}

fn describe_at(wire: &mut Wire, version: i16) -> DescribeQuorumResponse {
    let topic = TopicData::default()
        .with_topic_name(topic_name(METADATA_LOG))
        .with_partitions(vec![PartitionData::default().with_partition_index(0)]);
    wire.call(&DescribeQuorumRequest::default().with_topics(vec![topic]), version).expect("an answer")
}

#[test]
fn the_quorum_is_described_at_every_version_and_a_lone_broker_is_not_forgotten_while_it_runs() {
    let dir = TempDir::new().unwrap();
    let weir = Weir::start_ready(WeirOptions::new(dir.path()).unwrap()).unwrap();
    let mut wire = Wire::connect(&weir.bootstrap()).unwrap();
    for version in 0..=2 {
        let quorum = describe_at(&mut wire, version);
        let partition = &quorum.topics[0].partitions[0];
        assert_eq!((quorum.error_code, partition.error_code, partition.leader_id.0), (0, 0, 1), "version {version}");
    }
    assert_eq!(unregister(&mut wire, 1), ErrorCode::InvalidRequest.code());
    wire.create_topics(&[NewTopic { name: "led".to_owned(), partitions: 1, configs: &[] }]).unwrap();
    wire.wait_for_leaders("led", 1).unwrap();
}

fn reassign(wire: &mut Wire, topic: &str, replicas: Option<&[i32]>) -> i16 {
    let replicas = replicas.map(|ids| ids.iter().map(|id| BrokerId(*id)).collect());
    let partition = ReassignablePartition::default().with_partition_index(0).with_replicas(replicas);
    let topic = ReassignableTopic::default().with_name(topic_name(topic)).with_partitions(vec![partition]);
    let request = AlterPartitionReassignmentsRequest::default().with_timeout_ms(30_000).with_topics(vec![topic]);
    let response = wire.call(&request, 1).expect("an answer");
    assert_eq!(response.error_code, 0);
    response.responses[0].partitions[0].error_code
}

fn unregister(wire: &mut Wire, broker: i32) -> i16 {
    let request = UnregisterBrokerRequest::default().with_broker_id(BrokerId(broker));
    wire.call(&request, 0).expect("an answer").error_code
}

fn finalize(wire: &mut Wire, level: i16) -> i16 {
    let update = FeatureUpdateKey::default()
        .with_feature(StrBytes::from_static_str("metadata.version"))
        .with_max_version_level(level)
        .with_upgrade_type(1);
    let request = UpdateFeaturesRequest::default().with_timeout_ms(30_000).with_feature_updates(vec![update]);
    wire.call(&request, 1).expect("an answer").error_code
}

/// Whether the answer lists three voters, each with a listener and with entries in its log; the error names the first
/// fault.
fn is_whole(quorum: &DescribeQuorumResponse) -> Result<(), &'static str> {
    let voters = quorum.topics.first().map_or(&[][..], |topic| &topic.partitions[0].current_voters);
    match () {
        () if quorum.error_code != 0 => Err("an error"),
        () if voters.len() != 3 => Err("voters are missing"),
        () if voters.iter().any(|voter| voter.log_end_offset <= 0) => Err("a voter has nothing"),
        () if quorum.nodes.len() != 3 || quorum.nodes.iter().any(|node| node.listeners.len() != 1) => {
            Err("listeners are missing")
        }
        () => Ok(()),
    }
}

#[test]
fn a_node_that_is_alone_is_its_own_quorum_and_cannot_leave_it() {
    let dir = TempDir::new().expect("a directory");
    let weir = Weir::start_ready(WeirOptions::new(dir.path()).expect("free ports")).expect("the broker starts");
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    let quorum = describe(&mut wire);
    let partition = &quorum.topics[0].partitions[0];
    assert_eq!((quorum.error_code, partition.error_code, partition.leader_id.0), (0, 0, 1));
    let voter = &partition.current_voters[0];
    assert_eq!((voter.replica_id.0, voter.log_end_offset), (1, partition.high_watermark));
    assert!(partition.observers.is_empty() && partition.high_watermark > 0);
    let remove = RemoveRaftVoterRequest::default().with_voter_id(1).with_voter_directory_id(voter.replica_directory_id);
    assert_ne!(wire.call(&remove, 0).expect("an answer").error_code, 0);
    assert_eq!(unregister(&mut wire, 9), ErrorCode::BrokerIdNotRegistered.code());
    assert_eq!(finalize(&mut wire, i16::MAX), ErrorCode::InvalidUpdateVersion.code());
    assert_eq!(reassign(&mut wire, "nothing", Some(&[1])), ErrorCode::UnknownTopicOrPartition.code());
    wire.create_topics(&[NewTopic { name: "a".to_owned(), partitions: 1, configs: &[] }]).expect("created");
    assert_eq!(reassign(&mut wire, "a", Some(&[1])), 0);
    assert_eq!(reassign(&mut wire, "a", Some(&[1, 2])), ErrorCode::InvalidReplicaAssignment.code());
    assert_eq!(reassign(&mut wire, "a", None), ErrorCode::NoReassignmentInProgress.code());
    let ongoing = wire.call(&ListPartitionReassignmentsRequest::default(), 0).expect("an answer");
    assert_eq!((ongoing.error_code, ongoing.topics.len()), (0, 0));
}

#[test]
fn every_node_of_a_cluster_tells_how_far_each_voter_is() {
    let dir = TempDir::new().expect("a directory");
    let cluster = Cluster::start(dir.path(), 3, &[]).expect("the cluster starts");
    for bootstrap in cluster.bootstrap().split(',') {
        let mut wire = Wire::connect(bootstrap).expect("connected");
        // A voter that started late may still be joining.
        until("a whole quorum", || {
            let quorum = describe(&mut wire);
            is_whole(&quorum).map_err(|lacks| std::io::Error::other(format!("{lacks}: {quorum:?}")))
        });
    }
}

#[test]
fn a_controller_listener_tells_the_controllers_takes_changes_and_serves_no_data() {
    let dir = TempDir::new().expect("a directory");
    let mut cluster = Cluster::start(dir.path(), 3, &[]).expect("the cluster starts");
    let ports: Vec<i32> = (0..3).map(|index| i32::from(cluster.node(index).options().controller_port)).collect();
    let controllers = cluster.controllers();
    for address in controllers.split(',') {
        let mut wire = Wire::connect(address).expect("connected");
        let of_kind = |kind| DescribeClusterRequest::default().with_endpoint_type(kind);
        let told = until("three controllers", || {
            matching(wire.call(&of_kind(2), 1).expect("an answer"), |it| it.brokers.len() == 3)
        });
        let found: Vec<(i32, i32)> = told.brokers.iter().map(|node| (node.broker_id.0, node.port)).collect();
        assert_eq!((told.error_code, told.endpoint_type), (0, 2), "{told:?}");
        assert_eq!(found, [(1, ports[0]), (2, ports[1]), (3, ports[2])]);
        assert!((1..=3).contains(&told.controller_id.0), "{told:?}");
        let mismatched = wire.call(&of_kind(1), 1).expect("an answer");
        assert_eq!(mismatched.error_code, ErrorCode::MismatchedEndpointType.code());
        let name = format!("made-at-{}", address.replace(':', "-"));
        wire.create_topics(&[NewTopic { name, partitions: 1, configs: &[] }]).expect("a topic");
        assert!(wire.metadata().is_err(), "a controller listener does not answer Metadata");
    }
}

/// Runs a command of `weir` against the cluster.
fn weir(cluster: &Cluster, arguments: &[&str]) -> Output {
    let mut command = Command::new(paths::weir_binary());
    command.args(arguments).args(["--bootstrap", &cluster.bootstrap()]).output().expect("weir runs")
}

/// Runs a command that must succeed; returns its standard output.
fn done(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = weir(cluster, arguments);
    assert!(output.status.success(), "weir {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).expect("text")
}

/// Runs a command that must fail; returns its standard error.
fn refused(cluster: &Cluster, arguments: &[&str]) -> String {
    let output = weir(cluster, arguments);
    assert!(!output.status.success(), "weir {arguments:?}: {}", String::from_utf8_lossy(&output.stdout));
    String::from_utf8(output.stderr).expect("text")
}

fn json(cluster: &Cluster, arguments: &[&str]) -> Value {
    serde_json::from_str(&done(cluster, &[arguments, &["-o", "json"]].concat())).expect("JSON")
}

/// Waits until every node knows this many partitions of a topic.
#[track_caller]
fn until_known(cluster: &Cluster, topic: &str, partitions: usize) {
    for place in 0..cluster.len() {
        until("the node knows the topic", || {
            matching(cluster.watch_from(place).partitions(topic)?, |it| it.len() == partitions)
        });
    }
}

#[test]
fn every_command_does_its_work_on_a_cluster_of_three() {
    let dir = TempDir::new().expect("a directory");
    let cluster = Cluster::start(dir.path(), 3, &[]).expect("the cluster starts");
    done(&cluster, &["topic", "create", "orders", "--partitions", "3", "--replication-factor", "2"]);
    until_known(&cluster, "orders", 3);
    assert!(done(&cluster, &["topic", "list"]).contains("orders"));
    done(&cluster, &["topic", "alter", "orders", "--partitions", "4", "--set", "retention.ms=86400000"]);
    until_known(&cluster, "orders", 4);
    let described = json(&cluster, &["topic", "describe", "orders"]);
    assert_eq!(described[0]["partitions"].as_array().map(Vec::len), Some(4), "{described}");
    done(&cluster, &["produce", "orders", "--value", "hello", "--partition", "0"]);
    assert_eq!(done(&cluster, &["consume", "orders", "--from", "earliest", "--exit-at-end"]), "hello\n");

    let replicas = || json(&cluster, &["topic", "describe", "orders"])[0]["partitions"][0]["replicas"].clone();
    done(&cluster, &["partition", "move", "orders-0=1,3", "--throttle", "10000000"]);
    until("the partition has moved", || replicas() == serde_json::json!([1, 3]));
    done(&cluster, &["partition", "move", "orders-0=2,3"]);
    done(&cluster, &["partition", "moves"]);
    until("the partition has moved", || replicas() == serde_json::json!([2, 3]));
    let nothing = refused(&cluster, &["partition", "cancel", "orders-0"]);
    assert!(nothing.contains("NO_REASSIGNMENT_IN_PROGRESS"), "{nothing}");
    done(&cluster, &["partition", "elect"]);
    done(&cluster, &["partition", "unthrottle"]);
    let dirs = json(&cluster, &["cluster", "dirs"]);
    assert_eq!(dirs.as_array().map(Vec::len), Some(3), "{dirs}");
    let own = dirs[1]["path"].as_str().expect("a path");
    done(&cluster, &["partition", "move-dir", "orders-0", "--broker", "2", "--to", own]);

    done(&cluster, &["cluster", "balance", "--sample", "0", "--dry-run"]);
    done(&cluster, &["cluster", "balance", "--sample", "0"]);
    done(&cluster, &["cluster", "drain", "3", "--dry-run"]);
    done(&cluster, &["cluster", "drain", "3"]);
    done(&cluster, &["cluster", "undrain", "3"]);
    done(&cluster, &["topic", "delete", "orders"]);
}

/// The nodes that vote, by id.
fn voters(cluster: &Cluster) -> Vec<i64> {
    let quorum = json(cluster, &["cluster", "quorum"]);
    let members = quorum["members"].as_array().expect("members");
    let votes = members.iter().filter(|member| member["role"] != "observer");
    votes.map(|member| member["node"].as_i64().expect("an id")).collect()
}

#[test]
fn a_broker_becomes_a_controller_and_a_broker_again_while_the_others_run() {
    let dir = TempDir::new().expect("a directory");
    let roles = [Roles::Combined, Roles::Combined, Roles::Combined, Roles::Broker];
    let nodes = NodeOptions::of(dir.path(), &roles, &[]).expect("free ports");
    let mut cluster = Cluster::of(nodes).expect("four nodes form a cluster");
    until("three voters", || voters(&cluster) == [1, 2, 3]);
    let file_of_the_others = cluster.node(3).options().voters.clone();
    cluster.node(3).stop().expect("stopped");
    let options = cluster.node(3).options_mut();
    options.roles = Roles::Combined;
    options.voters = format!("{file_of_the_others},4@127.0.0.1:{}", options.controller_port);
    cluster.node(3).start(PATIENCE).expect("it is a controller now");
    // The configuration files of the others do not name it as a voter.
    assert_eq!(voters(&cluster), [1, 2, 3]);
    done(&cluster, &["cluster", "add-voter", "4"]);
    assert_eq!(voters(&cluster), [1, 2, 3, 4]);
    cluster.node(3).stop().expect("stopped");
    let options = cluster.node(3).options_mut();
    (options.roles, options.voters) = (Roles::Broker, file_of_the_others);
    cluster.node(3).start(PATIENCE).expect("it is a broker alone again");
    assert_eq!(voters(&cluster), [1, 2, 3]);
    let why = refused(&cluster, &["cluster", "add-voter", "4"]);
    assert!(why.contains("it has no controller listener"), "{why}");
}

#[test]
fn what_is_told_of_controllers_agrees_and_a_vote_is_taken_and_given_by_the_node_alone() {
    let dir = TempDir::new().expect("a directory");
    let mut cluster = Cluster::start(dir.path(), 3, &[]).expect("the cluster starts");
    until("three voters", || voters(&cluster) == [1, 2, 3]);
    let leader = json(&cluster, &["cluster", "quorum"])["leader"].clone();
    assert_eq!(json(&cluster, &["cluster", "describe"])["active_controller"], leader);

    let removed = if leader == 3 { 2 } else { 3 };
    let (node, place) = (removed.to_string(), usize::try_from(removed - 1).expect("a place"));
    let told = done(&cluster, &["cluster", "remove-voter", &node]);
    assert!(told.contains("is no longer a voter"), "{told}");
    assert!(!voters(&cluster).contains(&removed));
    let again = refused(&cluster, &["cluster", "remove-voter", &node]);
    assert!(again.contains("is no voter"), "{again}");
    // Its configuration file names it as a voter, but it stays without a vote.
    cluster.node(place).stop().expect("stopped");
    cluster.node(place).start(PATIENCE).expect("it is back");
    assert!(!voters(&cluster).contains(&removed));
    done(&cluster, &["cluster", "add-voter", &node]);
    assert_eq!(voters(&cluster), [1, 2, 3]);
    // The active controller can lose its vote as well: another node takes over.
    done(&cluster, &["cluster", "remove-voter", &leader.to_string()]);
    until("another leads", || {
        let quorum = json(&cluster, &["cluster", "quorum"]);
        !quorum["leader"].is_null() && quorum["leader"] != leader
    });
}

#[test]
fn a_broker_that_runs_is_not_said_to_be_forgotten_and_one_that_is_away_is_shown() {
    let dir = TempDir::new().expect("a directory");
    let mut cluster = Cluster::start(dir.path(), 3, &[]).expect("the cluster starts");
    until("three voters", || voters(&cluster) == [1, 2, 3]);
    let why = refused(&cluster, &["cluster", "unregister", "3"]);
    assert!(why.contains("broker 3 runs"), "{why}");
    cluster.node(2).stop().expect("stopped");
    let state = |cluster: &Cluster| json(cluster, &["cluster", "describe"])["brokers"][2]["in_service"].clone();
    until("it is out of service", || state(&cluster) == false);
    assert!(done(&cluster, &["cluster", "describe"]).contains("out of service"));
    let output = weir(&cluster, &["cluster", "unregister", "3"]);
    assert!(output.status.success(), "{output:?}");
    let remark = String::from_utf8_lossy(&output.stderr);
    assert!(remark.contains("is still a voter"), "{remark}");
    let brokers = || json(&cluster, &["cluster", "describe"])["brokers"].as_array().map(Vec::len);
    until("it is forgotten", || matching(brokers(), |count| *count == Some(2)));
}

#[test]
fn the_last_of_three_nodes_says_that_the_quorum_is_lost() {
    let dir = TempDir::new().expect("a directory");
    let mut cluster = Cluster::start(dir.path(), 3, &[]).expect("the cluster starts");
    until("three voters", || voters(&cluster) == [1, 2, 3]);
    done(&cluster, &["topic", "create", "orders", "--partitions", "3"]);
    let leader = json(&cluster, &["cluster", "quorum"])["leader"].as_i64().expect("a leader");
    // The survivor is the former active controller, which still holds its term.
    let survivor = usize::try_from(leader - 1).expect("a place");
    for dead in (0..3).filter(|place| *place != survivor) {
        cluster.node(dead).kill().expect("killed");
    }
    until("it knows", || {
        cluster.node(survivor).metric("weir_controller_reachable").is_ok_and(|reachable| reachable == 0.0)
    });
    let quorum = json(&cluster, &["cluster", "quorum"]);
    assert!(quorum["leader"].is_null() && quorum["voters"] == 3, "{quorum}");
    let told = done(&cluster, &["cluster", "quorum"]);
    assert!(told.starts_with("no leader: 2 of the 3 voters must run"), "{told}");
    assert!(done(&cluster, &["cluster", "describe"]).contains("no controller is active"));
    let output = weir(&cluster, &["topic", "describe", "orders"]);
    let (told, why) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    assert!(told.contains("IN SYNC") && why.contains("get the offsets of topic orders"), "{told}{why}");
}

#[test]
fn a_new_cluster_of_three_has_every_feature_at_the_highest_level_that_it_uses() {
    let dir = TempDir::new().expect("a directory");
    let cluster = Cluster::start(dir.path(), 3, &[]).expect("three nodes form a cluster");
    let request = ApiVersionsRequest::default()
        .with_client_software_name(StrBytes::from_static_str("test"))
        .with_client_software_version(StrBytes::from_static_str("1"));
    for address in cluster.bootstrap().split(',') {
        until("every feature is finalized", || {
            let told = Wire::connect(address)?.call(&request, 4)?;
            // Level 2 of this feature waits for the first ACL for a range of addresses.
            let used = |name: &str, highest| if name == "weir.security.version" { 1 } else { highest };
            // These wait for a broker with a bucket, a delivery, a link, a relayed topic and many partitions.
            let supported = told.supported_features.iter().filter(|it| {
                !matches!(
                    &*it.name,
                    "weir.bucket.version"
                        | "weir.delivery.version"
                        | "weir.link.version"
                        | "weir.relay.version"
                        | "weir.storage.version"
                )
            });
            let highest: Vec<_> = supported.map(|it| (&*it.name, used(&it.name, it.max_version))).collect();
            let levels: Vec<_> = told.finalized_features.iter().map(|it| (&*it.name, it.max_version_level)).collect();
            let has_all = levels == highest && levels.contains(&("group.version", 1));
            has_all.then_some(()).ok_or_else(|| std::io::Error::other(format!("{levels:?}")))
        });
    }
}
