//! No documented value of a numeric broker setting disables a feature silently.
//!
//! One node runs with every such key at its lowest value, and one with every key at its highest. Each must show the
//! values, and serve records, groups and transactions. A new key joins them by itself. The tables list the values that
//! cannot work, by the way in which an operator learns of that.

use std::collections::BTreeMap;
use std::time::Duration;

use kafka_protocol::messages::describe_configs_request::DescribeConfigsResource;
use kafka_protocol::messages::{DescribeConfigsRequest, FindCoordinatorRequest};
use tempfile::TempDir;
use weir_config::broker_keys::BROKER_KEYS;
use weir_config::definition::{Effect, Kind};
use weir_protocol::error_code::ErrorCode;
use weir_tests::cluster::Cluster;
use weir_tests::member::{self, Member, text};
use weir_tests::transactional::{Protocol, Transactional};
use weir_tests::weir::{Weir, WeirOptions, command};
use weir_tests::wire::{NewTopic, Wire};
use weir_wait::{matching, until};

use Bound::{Highest, Lowest};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bound {
    Lowest,
    Highest,
}

/// Values with which a node does not start. Its error names the key.
const REJECTED: &[(&str, Bound)] = &[("log.cleaner.dedupe.buffer.size", Lowest), ("max.connections.per.ip", Lowest)];

/// Values that keep an internal topic from being created, with that topic. `weir health` names it.
const UNHEALTHY: &[(&str, Bound, &str)] = &[
    ("offsets.topic.num.partitions", Highest, "__consumer_offsets"),
    ("transaction.state.log.num.partitions", Highest, "__transaction_state"),
];

/// Limits that admit no client at all.
const CLOSED: &[(&str, Bound)] =
    &[("max.connection.creation.rate", Lowest), ("max.connections", Lowest), ("socket.request.max.bytes", Lowest)];

/// Limits and timeouts that no ordinary client can meet. The client gets an error, so only their arrival is checked.
const STRICT: &[(&str, Bound)] = &[
    ("group.consumer.max.session.timeout.ms", Lowest),
    ("group.consumer.session.timeout.ms", Lowest),
    ("log.message.timestamp.after.max.ms", Lowest),
    ("log.message.timestamp.before.max.ms", Lowest),
    ("max.decompressed.message.bytes", Lowest),
    ("message.max.bytes", Lowest),
    ("offsets.commit.timeout.ms", Lowest),
    ("producer.id.expiration.ms", Lowest),
    ("transaction.max.timeout.ms", Lowest),
    ("transactional.id.expiration.ms", Lowest),
];

type Values = BTreeMap<&'static str, String>;

/// Every numeric key that has an effect, at `bound`.
fn all_at(bound: Bound) -> Values {
    let bounds = |kind| match kind {
        Kind::Short(min, max) | Kind::Int(min, max) | Kind::IntOr(_, min, max) | Kind::Long(min, max) => {
            Some([min.to_string(), max.to_string()])
        }
        Kind::Double(min, max) => Some([format!("{min:?}"), format!("{max:?}")]),
        _ => None,
    };
    let acting = BROKER_KEYS.iter().filter(|key| key.effect == Effect::Acts);
    acting.filter_map(|key| Some((key.name, bounds(key.kind)?[bound as usize].clone()))).collect()
}

fn alone(name: &'static str, bound: Bound) -> Values {
    Values::from([(name, all_at(bound)[name].clone())])
}

fn options(dir: &TempDir, values: &Values) -> WeirOptions {
    let options = WeirOptions::new(dir.path()).expect("free ports");
    values.iter().fold(options, |options, (name, value)| options.with_setting(&format!("{name}={value}")))
}

/// Runs `weir health`; returns whether it succeeded, and its output.
fn health(bootstrap: &str) -> (bool, String) {
    let output = command(bootstrap, "health").output().expect("it runs");
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

/// Checks that the node shows each value, or has warned at its start that it uses another.
fn assert_arrived(weir: &Weir, values: &Values) {
    const BROKER: i8 = 4;
    let id = values.get("node.id").map_or("1", String::as_str);
    let resource = DescribeConfigsResource::default()
        .with_resource_type(BROKER)
        .with_resource_name(text(id))
        .with_configuration_keys(None);
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    let response = wire.call(&DescribeConfigsRequest::default().with_resources(vec![resource]), 4).expect("an answer");
    let log = std::fs::read_to_string(weir.options().dir.join("weir.log")).expect("a log");
    for (name, value) in values {
        let shown = response.results[0].configs.iter().find(|config| config.name.as_str() == *name);
        let shown = shown.and_then(|config| config.value.as_deref()).unwrap_or_else(|| panic!("{name} is not shown"));
        let is_corrected =
            || log.lines().any(|line| line.contains("WARN") && line.contains(&format!("{name}={shown}")));
        assert!(shown == value || is_corrected(), "{name} is {shown}, not {value}");
    }
}

/// Checks that a transaction writes a record, that it can be read, and that a group assigns its partition.
fn assert_serves(weir: &Weir) {
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    wire.create_topics(&[NewTopic { name: member::TOPIC.to_owned(), partitions: 1, configs: &[] }]).expect("created");
    let timeout = Duration::from_secs(600);
    let mut producer =
        Transactional::start(&weir.bootstrap(), "app", member::TOPIC, Protocol::TWO, timeout).expect("it starts");
    producer.write(&[0], b"value").expect("written");
    assert_eq!(producer.end(true).expect("an answer"), ErrorCode::None);
    until("the record and its marker", || {
        let fetched = wire.fetch(member::TOPIC, 0, 0, 1 << 20).expect("an answer");
        fetched.last_stable_offset == 2 && fetched.records.is_some_and(|records| !records.is_empty())
    });
    member::coordinator(&mut wire, "group").expect("a coordinator");
    let mut member = Member::new("group");
    until("an assignment", || {
        member.beat(&mut wire).expect("a heartbeat");
        member.owned.len() == 1
    });
    until("health", || matching(health(&weir.bootstrap()), |(is_well, _)| *is_well));
}

fn assert_works_at(bound: Bound) {
    let unhealthy = UNHEALTHY.iter().map(|(name, bound, _)| (*name, *bound));
    let listed: Vec<_> = [REJECTED, CLOSED, STRICT].concat().into_iter().chain(unhealthy).collect();
    let mut values = all_at(bound);
    values.retain(|name, _| !listed.contains(&(*name, bound)));
    let dir = TempDir::new().expect("a directory");
    let weir = Weir::start(options(&dir, &values)).expect("the node starts");
    assert_serves(&weir);
    assert_arrived(&weir, &values);
    weir.stop().expect("it stops");
}

#[test]
fn a_node_works_with_every_key_at_its_lowest() {
    assert_works_at(Lowest);
}

#[test]
fn a_node_works_with_every_key_at_its_highest() {
    assert_works_at(Highest);
}

/// The quorum, replication and the bucket add these values to clocks that a single node does not have.
#[test]
fn a_cluster_with_a_bucket_works_with_every_64_bit_key_at_its_highest() {
    let dir = TempDir::new().expect("a directory");
    let mut values = all_at(Highest);
    values.retain(|_, value| *value == i64::MAX.to_string());
    values.insert("bucket.url", dir.path().join("bucket").display().to_string());
    values.insert("offsets.topic.num.partitions", "1".to_owned());
    std::fs::create_dir(&values["bucket.url"]).expect("a directory");
    let settings: Vec<_> = values.iter().map(|(name, value)| format!("{name}={value}")).collect();
    let cluster = Cluster::start(dir.path(), 3, &settings).expect("the cluster starts");
    let watch = cluster.watch();
    until("a coordinator", || watch.coordinator("group"));
    until("a backup", || command(&cluster.bootstrap(), "backup create").output().expect("it runs").status.success());
    until("health", || matching(health(&cluster.bootstrap()), |(is_well, _)| *is_well));
}

#[test]
fn strict_limits_arrive() {
    let values: Values = STRICT.iter().flat_map(|(name, bound)| alone(name, *bound)).collect();
    let dir = TempDir::new().expect("a directory");
    assert_arrived(&Weir::start(options(&dir, &values)).expect("the node starts"), &values);
}

#[test]
fn a_start_that_fails_names_the_key() {
    for (name, bound) in REJECTED {
        let dir = TempDir::new().expect("a directory");
        let (status, said) = options(&dir, &alone(name, *bound)).start_refused().expect("it ends");
        assert!(!status.success() && said.contains(name), "{name}: {said}");
    }
}

#[test]
fn health_names_an_internal_topic_that_cannot_be_created_until_it_exists() {
    let values: Values = UNHEALTHY.iter().flat_map(|(name, bound, _)| alone(name, *bound)).collect();
    let dir = TempDir::new().expect("a directory");
    let weir = Weir::start(options(&dir, &values)).expect("the node starts");
    let mut wire = Wire::connect(&weir.bootstrap()).expect("connected");
    for (key_type, (_, _, topic)) in (0..).zip(UNHEALTHY) {
        let find = FindCoordinatorRequest::default().with_key_type(key_type).with_key(text("key"));
        until(topic, || {
            wire.call(&find, 3).expect("an answer");
            matching(health(&weir.bootstrap()), |(is_well, said)| {
                !is_well && said.contains(&format!("{topic} cannot be created"))
            })
        });
        wire.create_topics(&[NewTopic { name: (*topic).to_owned(), partitions: 1, configs: &[] }]).expect("created");
        let (_, said) = health(&weir.bootstrap());
        assert!(!said.contains("cannot be created"), "{said}");
    }
}

#[test]
fn a_limit_that_admits_no_client_fails_their_requests() {
    for (name, bound) in CLOSED {
        let dir = TempDir::new().expect("a directory");
        let weir = Weir::spawn(options(&dir, &alone(name, *bound))).expect("the node starts");
        let patience = Duration::from_millis(500);
        until("the node runs", || weir.metric("weir_partitions_under_min_isr"));
        let mut wire = until("its listener is open", || Wire::connect_within(&weir.bootstrap(), patience));
        assert!(wire.api_versions().is_err(), "{name}");
    }
}
