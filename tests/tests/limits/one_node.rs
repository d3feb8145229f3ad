//! Each limit as a client meets it, and the bill of two tenants.

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{scope, sleep};
use std::time::{Duration, Instant};

use bytes::Bytes;
use kafka_protocol::messages::create_topics_request::CreatableTopic;
use kafka_protocol::messages::join_group_request::JoinGroupRequestProtocol;
use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::{
    ConsumerGroupHeartbeatRequest, CreateTopicsRequest, FetchResponse, FindCoordinatorRequest, GroupId,
    JoinGroupRequest, MetadataRequest, OffsetCommitRequest, SaslAuthenticateRequest, SaslHandshakeRequest, TopicName,
};
use kafka_protocol::protocol::StrBytes;
use tempfile::TempDir;
use weir_private::numbers::LEADER_INCARNATION_TAG;
use weir_tests::ports;
use weir_tests::weir::{Weir, WeirOptions};
use weir_tests::wire::{FETCH, NewTopic, PRODUCE, Wire, fetch_request, produce_request};
use weir_wait::until;

use crate::limits::{USAGE_TOPIC, batch, produce, usage, weir};

const TOPIC: &str = "orders";
const INVALID_TOPIC: i16 = 17;
const TOPIC_AUTHORIZATION_FAILED: i16 = 29;
const POLICY_VIOLATION: i16 = 44;
const MEMBER_ID_REQUIRED: i16 = 79;
const GROUP_MAX_SIZE_REACHED: i16 = 81;
const THROTTLING_QUOTA_EXCEEDED: i16 = 89;

/// A node with a topic of two partitions, and a listener for alice and bob beside the plaintext one.
struct Node {
    weir: Weir,
    logins: String,
    _dir: TempDir,
}

impl Node {
    fn start(settings: &[&str]) -> Self {
        let (dir, [port, controller_port]) = (TempDir::new().unwrap(), ports::free_ports().unwrap());
        let mut options = WeirOptions::new(dir.path()).unwrap();
        let listeners = format!(
            "listeners=PLAINTEXT://127.0.0.1:{},SASL_PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}",
            options.port
        );
        let common = [
            &listeners,
            "controller.listener.names=CONTROLLER",
            "sasl.enabled.mechanisms=PLAIN",
            "listener.name.sasl_plaintext.plain.sasl.jaas.config=M required user_alice=secret user_bob=secret;",
            "offsets.topic.num.partitions=1",
            "serverless.enable=true",
            "serverless.brokers.max=1",
        ];
        options.settings = common.iter().chain(settings).map(|setting| (*setting).to_owned()).collect();
        let node = Self { weir: Weir::start_ready(options).unwrap(), logins: format!("127.0.0.1:{port}"), _dir: dir };
        node.connect().create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 2, configs: &[] }]).unwrap();
        node
    }

    fn connect(&self) -> Wire {
        Wire::connect(&self.weir.bootstrap()).unwrap()
    }

    fn log_in(&self, user: &str) -> Wire {
        let mut wire = Wire::connect(&self.logins).unwrap();
        wire.call(&SaslHandshakeRequest::default().with_mechanism(text("PLAIN")), 1).unwrap();
        wire.call(&SaslAuthenticateRequest::default().with_auth_bytes(format!("\0{user}\0secret").into()), 2).unwrap();
        wire
    }

    #[track_caller]
    fn run(&self, arguments: &str) -> String {
        weir(&self.weir.bootstrap(), arguments).unwrap()
    }
}

fn text(text: &'static str) -> StrBytes {
    StrBytes::from_static_str(text)
}

/// The bytes of records in each partition of the answer.
fn fetched(response: &FetchResponse) -> Vec<usize> {
    let partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
    partitions.map(|partition| partition.records.as_ref().map_or(0, Bytes::len)).collect()
}

#[test]
fn a_hot_partition_makes_its_clients_wait_until_its_limit_is_lifted() {
    let node =
        Node::start(&["serverless.limit.partition.bytes.in=100000", "serverless.limit.partition.bytes.out=1000"]);
    let (mut wire, sent) = (node.connect(), Instant::now());
    let time_ms = produce(&mut wire, (TOPIC, 0), 200_000);
    assert!((1_000 - sent.elapsed().as_millis() as i32..=1_000).contains(&time_ms), "{time_ms}");
    assert_eq!(produce(&mut node.connect(), (TOPIC, 1), 500), 0);
    wire.api_versions().unwrap();
    assert!(sent.elapsed() >= Duration::from_secs(1), "the connection was muted");

    let hot = fetch_request(TOPIC, 0, 0, 1 << 20);
    assert_eq!(fetched(&wire.call(&hot, FETCH).unwrap()), [200_000], "no batch is too large");
    let mut both = hot.clone();
    both.topics.extend(fetch_request(TOPIC, 1, 0, 1 << 20).topics);
    let response = wire.call(&both, FETCH).unwrap();
    assert_eq!((fetched(&response), response.throttle_time_ms), (vec![0, 500], 0));
    let response = wire.call(&hot, FETCH).unwrap();
    assert_eq!((fetched(&response), response.throttle_time_ms), (vec![0], 1_000));
    assert!(
        node.run("cluster usage").contains("serverless.limit.partition.bytes.in,serverless.limit.partition.bytes.out")
    );
    assert!(node.weir.metric("weir_limit_principal_throttle_seconds_total").unwrap() >= 1.9);
    let note = "the limit serverless.limit.partition.bytes.in=100000 throttles clients";
    until("health names the limit", || node.run("health").contains(note));

    node.run("config set brokers serverless.limit.partition.bytes.in=-1 serverless.limit.partition.bytes.out=-1");
    assert_eq!(produce(&mut node.connect(), (TOPIC, 0), 900_000), 0);
    assert_eq!(fetched(&node.connect().call(&hot, FETCH).unwrap()), [200_000]);
}

#[test]
fn a_client_without_rights_on_the_cluster_learns_which_limit_holds_it_back_and_nothing_of_others() {
    let node = Node::start(&[
        "serverless.limit.partition.bytes.in=100000",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "allow.everyone.if.no.acl.found=true",
    ]);
    node.run("acl allow alice --cluster --operation all");
    assert!(produce(&mut node.connect(), (TOPIC, 0), 900_000) > 0);
    assert!(produce(&mut node.log_in("bob"), (TOPIC, 1), 900_000) > 0);
    let own = usage(&node.weir.bootstrap(), "").to_string();
    assert!(own.contains(r#""throttled_by":["serverless.limit.partition.bytes.in"]"#) && !own.contains("bob"), "{own}");
}

#[test]
fn a_flooding_tenant_waits_and_its_neighbour_does_not() {
    let node = Node::start(&["serverless.limit.cluster.bytes.in=200000"]);
    let is_over = AtomicBool::new(false);
    let flood = |mut wire: Wire| {
        let mut waits = 0;
        while !is_over.load(Ordering::Relaxed) {
            waits += usize::from(produce(&mut wire, (TOPIC, 0), 10_000) > 0);
        }
        waits
    };
    let (mut bob, mut waits_of_bob) = (node.log_in("bob"), 0);
    let waits_of_alice = scope(|scope| {
        let floods = [(); 8].map(|()| node.log_in("alice")).map(|wire| scope.spawn(|| flood(wire)));
        for _ in 0..25 {
            waits_of_bob += produce(&mut bob, (TOPIC, 1), 5_000);
            sleep(Duration::from_millis(100));
        }
        is_over.store(true, Ordering::Relaxed);
        floods.map(|flood| flood.join().unwrap())
    });
    assert!(waits_of_bob == 0 && !waits_of_alice.contains(&0), "{waits_of_bob} {waits_of_alice:?}");
    let principals = &usage(&node.weir.bootstrap(), "")["principals"];
    assert_eq!(principals["User:alice"]["throttled_by"][0], "serverless.limit.cluster.bytes.in");
    assert_eq!(principals["User:bob"]["throttled_by"].as_array().unwrap().len(), 0);
}

#[test]
fn a_tenant_in_debt_gets_no_records_but_those_of_internal_topics() {
    let node = Node::start(&["serverless.usage.interval.ms=100"]);
    produce(&mut node.connect(), (TOPIC, 0), 100_000);
    until("the quota is set", || {
        weir(&node.weir.bootstrap(), "quota set --for-user alice cluster_consumer_byte_rate=1000").is_ok()
    });
    let fetch = |user, topic| {
        let response = node.log_in(user).call(&fetch_request(topic, 0, 0, 1 << 20), FETCH).unwrap();
        (fetched(&response).iter().sum::<usize>() > 0, response.throttle_time_ms)
    };
    until("there is usage", || fetch("bob", USAGE_TOPIC).0);
    assert_eq!([fetch("alice", TOPIC), fetch("alice", TOPIC)], [(true, 0), (false, 1_000)]);
    assert_eq!([fetch("alice", USAGE_TOPIC), fetch("bob", TOPIC), fetch("bob", TOPIC)], [(true, 0); 3]);
}

#[test]
fn an_operator_raises_the_limits_of_requests_and_connections_that_shut_others_out() {
    let node = Node::start(&[]);
    let is_served = |wire: &mut Wire| wire.fetch(TOPIC, 0, 0, 100).is_ok();
    node.run("config set brokers serverless.limit.requests=1");
    let throttle_time_ms = || node.connect().call(&MetadataRequest::default(), 12).unwrap().throttle_time_ms;
    until("requests wait", || (1..=1_000).contains(&throttle_time_ms()));
    node.run("config set brokers serverless.limit.requests=-1 serverless.limit.connections=0");
    assert!(!is_served(&mut node.connect()));
    node.run("config set brokers serverless.limit.connections=4");
    let mut of_alice = Vec::new();
    until("alice has all connections", || {
        let mut wire = node.log_in("alice");
        of_alice.extend(is_served(&mut wire).then_some(wire));
        of_alice.len() == 4
    });
    assert!(!is_served(&mut node.log_in("alice")));
    assert!(is_served(&mut node.log_in("bob")), "a tenant below its even part gets in");
    assert!(of_alice.iter_mut().all(is_served));
}

#[test]
fn health_does_not_take_the_limit_of_connections_for_a_lost_quorum() {
    let node = Node::start(&[]);
    node.run("config set brokers serverless.limit.connections=0");
    let output = weir_tests::weir::command(&node.weir.bootstrap(), "health").output().unwrap();
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(said.contains("`weir cluster usage`") && !said.contains("no active controller"), "{output:?}");
}

#[test]
fn a_tenant_s_own_requests_and_connections_are_limited_and_its_neighbour_s_are_not() {
    let node = Node::start(&[]);
    let is_served = |wire: &mut Wire| wire.fetch(TOPIC, 0, 0, 100).is_ok();
    let waits_ms = |wire: &mut Wire| wire.call(&MetadataRequest::default(), 12).unwrap().throttle_time_ms;
    until("the quota is set", || {
        weir(&node.weir.bootstrap(), "quota set --for-user alice cluster_connections=2").is_ok()
    });
    let mut of_alice = ["alice"; 3].map(|user| node.log_in(user));
    let mut of_bob = ["bob"; 3].map(|user| node.log_in(user));
    assert_eq!(of_alice.each_mut().map(is_served), [true, true, false]);
    assert_eq!(of_bob.each_mut().map(is_served), [true; 3]);
    let [mut alice, closed, _] = of_alice;
    drop(closed);
    until("a closed connection makes room", || is_served(&mut node.log_in("alice")));

    node.run("quota set --for-user alice cluster_request_rate=20");
    let began = Instant::now();
    let waited_ms: i32 = (0..41).map(|_| waits_ms(&mut alice)).sum();
    assert!(waited_ms > 0 && began.elapsed() > Duration::from_millis(900), "one second of the rate is free");
    assert_eq!((0..100).map(|_| waits_ms(&mut of_bob[0])).sum::<i32>(), 0);
    let throttled_by = usage(&node.weir.bootstrap(), "")["principals"]["User:alice"]["throttled_by"].to_string();
    assert!(throttled_by.contains("cluster_request_rate"), "{throttled_by}");
}

#[test]
fn with_acls_only_an_operator_passes_the_limits_and_a_refused_write_is_not_billed() {
    let node = Node::start(&[
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users=User:ANONYMOUS",
        "serverless.usage.interval.ms=100",
    ]);
    node.run("acl allow alice --producer --topic orders");
    produce(&mut node.log_in("alice"), (TOPIC, 0), 3_000);
    let refused = node.log_in("bob").produce(TOPIC, 0, batch(2_000)).unwrap();
    assert_eq!(refused.error_code, TOPIC_AUTHORIZATION_FAILED);
    until("the usage is there", || {
        weir(&node.weir.bootstrap(), "cluster usage --from 1h --by principal").is_ok_and(|it| it.contains("alice"))
    });
    assert!(!node.run("cluster usage --from 1h --by principal").contains("bob"));
    assert_eq!(node.log_in("alice").fetch(USAGE_TOPIC, 0, 0, 100).unwrap().error_code, TOPIC_AUTHORIZATION_FAILED);
    let refusal = node.log_in("alice").set_cluster_config("serverless.limit.connections", "-1");
    assert!(refusal.is_err(), "a tenant changes no limit");

    node.run("config set brokers serverless.limit.connections=0");
    assert!(node.log_in("alice").metadata().is_err());
    let password = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&password, "secret").unwrap();
    let as_alice = format!(" --user alice --mechanism PLAIN --password-file {}", password.path().display());
    let refusal = weir(&node.logins, &format!("topic list{as_alice}")).unwrap_err();
    assert!(refusal.contains("`weir cluster usage`") && !refusal.contains("TLS"), "{refusal}");
    let own = usage(&node.logins, &as_alice);
    assert_eq!(own["principals"]["User:alice"]["throttled_by"][0], "serverless.limit.connections");
    node.run("config set brokers serverless.limit.connections=-1");
    assert!(node.log_in("alice").metadata().is_ok());
}

#[test]
fn partitions_and_their_mutations_are_refused_with_the_key() {
    let node = Node::start(&["serverless.limit.partitions=6"]);
    let create = |mut wire: Wire, topics: &[(&'static str, i32)]| {
        let topics = topics.iter().map(|(name, partitions)| {
            let topic = CreatableTopic::default().with_name(TopicName(text(name)));
            topic.with_num_partitions(*partitions).with_replication_factor(1)
        });
        wire.call(&CreateTopicsRequest::default().with_topics(topics.collect()), 7).unwrap()
    };
    let response = create(node.connect(), &[("a", 3), ("large", 2), ("b", 1)]);
    assert_eq!(response.topics.iter().map(|it| it.error_code).collect::<Vec<_>>(), [0, POLICY_VIOLATION, 0]);
    assert!(response.topics[1].error_message.as_ref().unwrap().contains("serverless.limit.partitions=6"));
    assert_eq!(node.connect().metadata().unwrap().topics.iter().filter(|it| !it.is_internal).count(), 3);
    let refusal = weir(&node.weir.bootstrap(), "topic alter a --partitions 4").unwrap_err();
    assert!(refusal.contains("serverless.limit.partitions=6"), "{refusal}");

    node.run("config set brokers serverless.limit.partitions=-1 serverless.limit.partition.mutations=4");
    assert_eq!(create(node.log_in("alice"), &[("c", 5)]).topics[0].error_code, 0);
    let response = create(node.log_in("alice"), &[("d", 1)]);
    assert!(response.topics[0].error_code == THROTTLING_QUOTA_EXCEEDED && response.throttle_time_ms > 0);
    assert!(response.topics[0].error_message.as_ref().unwrap().contains("serverless.limit.partition.mutations"));
    assert_eq!(create(node.log_in("bob"), &[("d", 1)]).topics[0].error_code, 0);
}

#[test]
fn no_request_creates_a_group_beyond_the_limit_and_existing_groups_go_on() {
    let node = Node::start(&["serverless.limit.groups=1"]);
    let mut wire = node.connect();
    let find = FindCoordinatorRequest::default().with_key(text("first"));
    until("there is a coordinator", || wire.call(&find, 3).unwrap().error_code == 0);
    let mut commit = |group| {
        let partitions = vec![OffsetCommitRequestPartition::default()];
        let topic = OffsetCommitRequestTopic::default().with_name(TopicName(text(TOPIC))).with_partitions(partitions);
        let request = OffsetCommitRequest::default().with_group_id(GroupId(text(group))).with_topics(vec![topic]);
        wire.call(&request, 8).unwrap().topics[0].partitions[0].error_code
    };
    until("the first group commits", || commit("first") == 0);
    until("it is counted", || node.run("cluster usage").contains("100 %"));
    assert_eq!([commit("second"), commit("first")], [GROUP_MAX_SIZE_REACHED, 0]);
    let mut join = |group| {
        let protocols = vec![JoinGroupRequestProtocol::default().with_name(text("range"))];
        let request = JoinGroupRequest::default().with_group_id(GroupId(text(group))).with_protocols(protocols);
        let request = request.with_protocol_type(text("consumer")).with_session_timeout_ms(10_000);
        wire.call(&request, 5).unwrap().error_code
    };
    assert_eq!([join("second"), join("first")], [GROUP_MAX_SIZE_REACHED, MEMBER_ID_REQUIRED]);
    let heartbeat = ConsumerGroupHeartbeatRequest::default().with_group_id(GroupId(text("second")));
    until("the consumer protocol is refused too", || {
        wire.call(&heartbeat, 0).unwrap().error_message.is_some_and(|it| it.contains("serverless.limit.groups"))
    });
}

#[test]
fn a_stop_keeps_the_last_usage_and_no_client_can_add_to_it() {
    let Node { weir: first, logins, _dir } = {
        let node = Node::start(&["serverless.usage.interval.ms=3600000"]);
        produce(&mut node.log_in("alice"), (TOPIC, 0), 3_000);
        produce(&mut node.log_in("alice"), (TOPIC, 1), 2_000);
        node.log_in("bob").fetch(TOPIC, 0, 0, 1 << 20).unwrap();
        assert_eq!(node.weir.metric("weir_usage_in_bytes_total").unwrap(), 5_000.0);
        assert_eq!(node.weir.metric("weir_usage_stored_bytes").unwrap(), 5_000.0);
        node
    };
    let node = Node { weir: Weir::start_ready(first.stop().unwrap()).unwrap(), logins, _dir };
    until("the usage is there", || node.run("cluster usage --from 1h").contains(TOPIC));
    let csv = node.run("cluster usage --from 1h --by principal --csv");
    let lines = [r#""User:alice",,5000,0,0.000000000,0.000000"#, r#""User:bob",,0,3000,0.000000000,0.000000"#];
    assert_eq!(csv.lines().skip(1).collect::<Vec<_>>(), lines);
    let by_topic = usage(&node.weir.bootstrap(), " --from 1h --by topic");
    assert!(["partition_hours", "stored_gb_hours"].iter().all(|it| by_topic[0][it].as_f64() > Some(0.0)), "{by_topic}");
    assert_eq!(usage(&node.weir.bootstrap(), " --from 3h --to 2h").as_array().unwrap().len(), 0);

    let plain = produce_request(USAGE_TOPIC, 0, batch(200));
    for request in [plain.clone(), plain.with_unknown_tagged_field(LEADER_INCARNATION_TAG, vec![0; 16].into())] {
        let response = node.connect().call(&request, PRODUCE).unwrap();
        assert_eq!(response.responses[0].partition_responses[0].error_code, INVALID_TOPIC);
    }
}

#[test]
fn a_kill_loses_the_open_interval_of_the_bill_and_nothing_else() {
    let Node { weir: first, logins, _dir } = Node::start(&["serverless.usage.interval.ms=100"]);
    let billed = |weir: &Weir| {
        let csv =
            crate::limits::weir(&weir.bootstrap(), "cluster usage --from 1h --by principal --csv").unwrap_or_default();
        csv.lines().nth(1).and_then(|line| line.split(',').nth(2)?.parse::<u32>().ok())
    };
    let write = |weir: &Weir, bytes| produce(&mut Wire::connect(&weir.bootstrap()).unwrap(), (TOPIC, 0), bytes);
    write(&first, 1_000);
    until("the first interval is written", || billed(&first) == Some(1_000));
    let often = first.kill().unwrap();

    let second = Weir::start_ready(often.clone().with_setting("serverless.usage.interval.ms=3600000")).unwrap();
    until("it serves", || billed(&second) == Some(1_000));
    write(&second, 2_000);
    second.kill().unwrap();

    let node = Node { weir: Weir::start_ready(often).unwrap(), logins, _dir };
    until("it serves", || billed(&node.weir).is_some());
    write(&node.weir, 4_000);
    until("the last interval is written", || billed(&node.weir) > Some(1_000));
    assert_eq!(billed(&node.weir), Some(5_000));
    assert_eq!(fetched(&node.connect().call(&fetch_request(TOPIC, 0, 0, 1 << 20), FETCH).unwrap()), [7_000]);
}

#[test]
fn outside_of_serverless_mode_nothing_is_limited_and_the_commands_say_so() {
    let node = Node::start(&["serverless.enable=false", "serverless.limit.cluster.bytes.in=1"]);
    assert_eq!(produce(&mut node.connect(), (TOPIC, 0), 1_000), 0);
    for command in ["cluster usage", "cluster usage --from 1h", "quota set --for-user alice cluster_connections=1"] {
        assert!(weir(&node.weir.bootstrap(), command).unwrap_err().contains("serverless mode"), "{command}");
    }
}
