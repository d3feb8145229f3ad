//! Moves of replicas in a cluster of processes: throttled, cancelled, resumed after a crash; a broker drained and a
//! cluster balanced from the command line; internal topics raised as nodes join.

use std::io;
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};

use bytes::Bytes;
use serde_json::Value;
use tempfile::TempDir;
use tokio::runtime::Runtime;
use weir_client::{Address, Admin, Client, ClientConfig, ConfigChange, ConfigResource, CoordinatorKind, Reassignment};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_protocol::records::BatchBuilder;
use weir_tests::cluster::{Cluster, NodeOptions, PartitionState};
use weir_tests::paths;
use weir_tests::wire::Wire;
use weir_wait::{PATIENCE, matching, until};

const MIB: u64 = 1 << 20;
/// Size of one batch.
const BATCH_BYTES: usize = 512 << 10;
const RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const REPLICAS: [&str; 2] = ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];

/// Three nodes and an admin client.
struct Harness {
    cluster: Cluster,
    admin: Admin,
    runtime: Runtime,
    _dir: TempDir,
}

impl Harness {
    fn start() -> Self {
        let dir = TempDir::new().expect("a directory");
        let cluster = Cluster::start(dir.path(), 3, &[]).expect("the cluster starts");
        Self::of(cluster, dir)
    }

    fn of(cluster: Cluster, dir: TempDir) -> Self {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let bootstrap = Address::parse_list(&cluster.bootstrap()).expect("addresses");
        let client = runtime.block_on(Client::connect(ClientConfig::new(bootstrap))).expect("connected");
        Self { cluster, admin: Admin::new(client), runtime, _dir: dir }
    }

    /// Runs a command of `weir` against the cluster.
    fn weir(&self, arguments: &[&str]) -> Output {
        self.begin(arguments).wait_with_output().expect("it ends")
    }

    /// Starts a command of `weir`; its output is read once it has ended.
    fn begin(&self, arguments: &[&str]) -> Child {
        let mut command = Command::new(paths::weir_binary());
        command.args(arguments).args(["--bootstrap", &self.cluster.bootstrap()]);
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("weir runs")
    }

    /// Every throttle of replication that is set on the topic `orders` or on a broker.
    fn throttled(&self) -> Vec<String> {
        let brokers = (1..=3).map(|id| ConfigResource::Broker(BrokerId(id)));
        let resources: Vec<_> = brokers.chain([ConfigResource::Topic("orders".to_owned())]).collect();
        let described = self.runtime.block_on(self.admin.describe_configs(&resources)).expect("an answer");
        let configs = described.into_iter().flat_map(|(resource, configs)| {
            let configs = configs.expect("configs").into_iter();
            let is_set = |source| matches!(source, 1 | 2);
            let throttles =
                configs.filter(move |it| is_set(it.config_source) && it.name.contains("replication.throttled"));
            throttles.map(move |it| format!("{resource}: {}", &*it.name))
        });
        configs.collect()
    }

    fn weir_json(&self, arguments: &[&str]) -> Value {
        let output = self.weir(&[arguments, &["-o", "json"]].concat());
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        serde_json::from_slice(&output.stdout).expect("JSON")
    }

    /// Creates a topic whose partitions have these replicas and hold `bytes_each` bytes each.
    fn topic(&self, name: &str, partitions: &[&[i32]], bytes_each: usize) {
        let (count, factor) = (partitions.len().to_string(), partitions[0].len().to_string());
        let created = self.weir(&["topic", "create", name, "--partitions", &count, "--replication-factor", &factor]);
        assert!(created.status.success(), "{created:?}");
        let moves = partitions.iter().zip(0..).map(|(ids, index)| (partition(name, index), Some(ids_of(ids))));
        self.move_partitions(&moves.collect::<Vec<_>>());
        self.until_moved();
        self.cluster.watch().wait_until_whole(name, PATIENCE).expect("whole");
        let leaders = self.admin.elect_leaders(weir_client::Election::Preferred, None);
        self.runtime.block_on(leaders).expect("elected");
        for (ids, index) in partitions.iter().zip(0..) {
            self.produce(name, index, ids[0], bytes_each);
        }
    }

    fn produce(&self, topic: &str, index: i32, leader: i32, bytes: usize) {
        self.append(topic, index, leader, &vec![batch(); bytes.div_ceil(BATCH_BYTES)]);
    }

    fn append(&self, topic: &str, index: i32, leader: i32, batches: &[Bytes]) {
        let bootstrap = self.cluster.bootstrap();
        let place = usize::try_from(leader - 1).expect("an id");
        let mut wire = Wire::connect(bootstrap.split(',').nth(place).expect("a node")).expect("connected");
        for batch in batches {
            let answer =
                until("a write", || matching(wire.produce(topic, index, batch.clone())?, |it| it.error_code == 0));
            assert!(answer.base_offset >= 0);
        }
    }

    fn move_partitions(&self, moves: &[(TopicPartition, Option<Vec<BrokerId>>)]) {
        for (partition, outcome) in self.runtime.block_on(self.admin.move_partitions(moves)).expect("an answer") {
            outcome.unwrap_or_else(|error| panic!("{partition}: {error}"));
        }
    }

    fn moves(&self) -> Vec<Reassignment> {
        self.runtime.block_on(self.admin.list_reassignments()).expect("an answer")
    }

    /// Throttles every replica of a topic on every broker, as the JVM's tool does; `None` removes the throttle.
    fn throttle(&self, topic: &str, bytes_per_s: Option<u64>) {
        let change = |key: &str, value: &str| match bytes_per_s {
            Some(_) => (key.to_owned(), ConfigChange::Set(value.to_owned())),
            None => (key.to_owned(), ConfigChange::Delete),
        };
        let rates = RATES.map(|key| change(key, &bytes_per_s.unwrap_or_default().to_string()));
        for id in 1..=3 {
            self.alter(&ConfigResource::Broker(BrokerId(id)), &rates);
        }
        self.alter(&ConfigResource::Topic(topic.to_owned()), &REPLICAS.map(|key| change(key, "*")));
    }

    fn alter(&self, resource: &ConfigResource, changes: &[(String, ConfigChange)]) {
        self.runtime.block_on(self.admin.alter_configs(resource, changes, false)).expect("altered");
    }

    fn kill_and_await_fencing(&mut self, broker: i32) {
        self.cluster.node(usize::try_from(broker - 1).expect("an id")).kill().expect("killed");
        until("the broker is fenced", || {
            let cluster = self.runtime.block_on(self.admin.describe_cluster());
            cluster.is_ok_and(|it| it.brokers.iter().any(|it| it.is_fenced && it.broker_id.0 == broker))
        });
    }

    fn partitions(&self, topic: &str) -> Vec<PartitionState> {
        self.cluster.watch().partitions(topic).expect("an answer")
    }

    /// The bytes of a partition's log on a broker, if there is one.
    fn size_on(&self, broker: i32, wanted: &TopicPartition) -> Option<u64> {
        let dirs = self.runtime.block_on(self.admin.describe_log_dirs(BrokerId(broker))).expect("an answer");
        let mut replicas = dirs.iter().flat_map(|dir| &dir.replicas);
        replicas.find(|replica| replica.partition == *wanted).map(|replica| replica.size_bytes)
    }

    #[track_caller]
    fn until_moved(&self) {
        until("no partition moves", || matching(self.moves(), Vec::is_empty));
    }

    /// Waits until the first node, which learns of a change after the controller, shows these replicas of `orders`.
    #[track_caller]
    fn until_replicas(&self, replicas: [i32; 2]) {
        until("the replicas", || matching(replicas_of(&self.partitions("orders")), |all| *all == [replicas]));
    }

    /// Waits until the brokers, which learn of a change one after the other, show this many throttles.
    #[track_caller]
    fn until_throttles(&self, count: usize) {
        until("the throttles", || matching(self.throttled(), |all| all.len() == count));
    }

    /// Waits until the size of a broker's replica of `orders-0` is as wanted.
    #[track_caller]
    fn until_size_on(&self, broker: i32, is_wanted: impl Fn(&Option<u64>) -> bool) {
        until("the size of the replica", || matching(self.size_on(broker, &partition("orders", 0)), &is_wanted));
    }
}

fn partition(topic: &str, index: i32) -> TopicPartition {
    TopicPartition::new(topic, PartitionIndex(index))
}

fn ids_of(ids: &[i32]) -> Vec<BrokerId> {
    ids.iter().copied().map(BrokerId).collect()
}

fn batch() -> Bytes {
    let value = vec![7; BATCH_BYTES];
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(1_700_000_000_000, None, Some(&value), &[]).expect("it fits");
    builder.build().expect("a batch").freeze()
}

fn replicas_of(partitions: &[PartitionState]) -> Vec<Vec<i32>> {
    partitions.iter().map(|partition| partition.replicas.clone()).collect()
}

#[test]
fn a_drained_broker_is_emptied_at_the_rate_that_was_asked_for_and_gets_nothing_new() {
    let mut harness = Harness::start();
    harness.topic("orders", &[&[1, 2], &[2, 1]], 3 * MIB as usize);
    let begun = Instant::now();
    let drained = harness.weir(&["cluster", "drain", "2", "--throttle", "1048576"]);
    let took = begun.elapsed();
    assert!(drained.status.success(), "{drained:?}");
    // Six MiB at one MiB a second, less the first second's allowance and the answer under way at the end.
    assert!(took > Duration::from_secs(2), "took {took:?}");
    let is_drained = |replicas: &Vec<i32>| matches!(replicas[..], [1, 3] | [3, 1]);
    until("it is drained", || matching(replicas_of(&harness.partitions("orders")), |all| all.iter().all(is_drained)));
    harness.until_throttles(0);
    let fetched = harness.cluster.node(2).metric("weir_replica_throttled_fetched_bytes_total").expect("a metric");
    assert!(fetched >= (6 * MIB) as f64, "{fetched}");
    let described = harness.weir_json(&["topic", "describe", "orders"]);
    let configs = described[0]["configs"].as_array().expect("configs").iter();
    let left: Vec<_> = configs.filter(|it| it["source"] == "topic").map(|it| it["name"].clone()).collect();
    assert!(left.is_empty(), "the throttle is left: {left:?}");
    let refused = harness.weir(&["topic", "create", "wide", "--replication-factor", "3"]);
    assert!(!refused.status.success());
    assert!(harness.weir(&["topic", "create", "new", "-p", "4", "-r", "2"]).status.success());
    assert!(replicas_of(&harness.partitions("new")).iter().all(|replicas| !replicas.contains(&2)));
    assert!(harness.weir(&["cluster", "undrain", "2"]).status.success());
    until("it gets replicas again", || {
        harness.weir(&["topic", "create", "wide", "--replication-factor", "3"]).status.success()
    });
}

#[test]
fn a_replica_whose_log_starts_within_a_batch_can_be_moved() {
    let harness = Harness::start();
    harness.topic("orders", &[&[1, 2]], 0);
    let mut ten = BatchBuilder::new(Codec::None);
    for _ in 0..10 {
        ten.append(1_700_000_000_000, None, Some(b"value"), &[]).expect("it fits");
    }
    harness.append("orders", 0, 1, &[ten.build().expect("a batch").freeze()]);
    let before = [(partition("orders", 0), 5)];
    let deleted = harness.runtime.block_on(harness.admin.delete_records(&before)).expect("an answer");
    assert!(matches!(&deleted[..], [(_, Ok(5))]), "{deleted:?}");
    harness.move_partitions(&[(partition("orders", 0), Some(ids_of(&[1, 3])))]);
    harness.until_moved();
    harness.until_replicas([1, 3]);
}

#[test]
fn a_move_goes_on_after_the_broker_that_it_goes_to_was_killed() {
    let mut harness = Harness::start();
    harness.topic("orders", &[&[1, 2]], 4 * MIB as usize);
    harness.throttle("orders", Some(MIB / 2));
    harness.move_partitions(&[(partition("orders", 0), Some(ids_of(&[1, 3])))]);
    harness.until_size_on(3, |size| *size > Some(0));
    assert_eq!(harness.moves()[0].adding, ids_of(&[3]));
    harness.cluster.node(2).kill().expect("killed");
    assert_eq!(harness.moves()[0].adding, ids_of(&[3]));
    harness.cluster.node(2).start(PATIENCE).expect("it starts");
    harness.throttle("orders", None);
    harness.cluster.watch().wait_until_whole("orders", PATIENCE).expect("whole");
    harness.until_moved();
    harness.until_replicas([1, 3]);
    harness.until_size_on(2, Option::is_none);
}

#[test]
fn a_move_that_is_called_off_leaves_everything_as_it_was() {
    let harness = Harness::start();
    harness.topic("orders", &[&[1, 2]], 4 * MIB as usize);
    harness.throttle("orders", Some(MIB / 4));
    harness.move_partitions(&[(partition("orders", 0), Some(ids_of(&[3, 2])))]);
    harness.until_size_on(3, |size| *size > Some(0));
    assert!(harness.weir(&["partition", "cancel", "orders-0"]).status.success());
    assert!(harness.moves().is_empty());
    // The order of the replicas is the one that the move had asked for, as in Kafka.
    until("the former replicas", || {
        matching(replicas_of(&harness.partitions("orders")), |all| *all == [[1, 2]] || *all == [[2, 1]])
    });
    harness.until_size_on(3, Option::is_none);
    // The partition takes writes at the leader that it had before.
    harness.produce("orders", 0, 1, BATCH_BYTES);
}

#[test]
fn a_throttled_move_takes_its_throttle_away_when_it_has_ended_and_when_it_is_called_off() {
    let harness = Harness::start();
    harness.topic("orders", &[&[1, 2]], 3 * MIB as usize);
    let moved = harness.weir(&["partition", "move", "orders-0=1,3", "--throttle", "2097152"]);
    assert!(moved.status.success(), "{moved:?}");
    assert_eq!(String::from_utf8_lossy(&moved.stdout), "orders-0 has moved\n");
    harness.until_replicas([1, 3]);
    harness.until_throttles(0);
    let slow = harness.begin(&["partition", "move", "orders-0=1,2", "--throttle", "1024"]);
    until("the move has begun", || !harness.moves().is_empty());
    harness.until_throttles(3 * RATES.len() + REPLICAS.len());
    harness.move_partitions(&[(partition("orders", 0), None)]);
    let called_off = slow.wait_with_output().expect("it ends");
    assert!(!called_off.status.success());
    assert!(String::from_utf8_lossy(&called_off.stderr).contains("cancelled the move"), "{called_off:?}");
    harness.until_throttles(0);
}

#[test]
fn an_interrupted_move_says_what_it_leaves_and_one_command_takes_that_away() {
    let harness = Harness::start();
    harness.topic("orders", &[&[1, 2]], 3 * MIB as usize);
    let interrupted = || {
        let slow = harness.begin(&["partition", "move", "orders-0=1,3", "--throttle", "1024"]);
        until("the move has begun", || !harness.moves().is_empty());
        rustix::process::kill_process(rustix::process::Pid::from_child(&slow), rustix::process::Signal::INT)
            .expect("it runs");
        slow.wait_with_output().expect("it ends")
    };
    let said = interrupted();
    assert!(!said.status.success());
    let said = String::from_utf8_lossy(&said.stderr).into_owned();
    assert!(said.contains("stay throttled") && said.contains("`weir partition unthrottle`"), "{said}");
    assert!(!harness.moves().is_empty() && !harness.throttled().is_empty());
    assert!(harness.weir(&["partition", "unthrottle"]).status.success());
    harness.until_throttles(0);
    harness.until_moved();
    harness.move_partitions(&[(partition("orders", 0), Some(ids_of(&[1, 2])))]);
    harness.until_moved();
    interrupted();
    assert!(harness.weir(&["partition", "cancel", "orders-0"]).status.success());
    harness.until_throttles(0);
    // The command warns of a throttle that is set while nothing moves.
    harness.throttle("orders", Some(MIB));
    harness.until_throttles(3 * RATES.len() + REPLICAS.len());
    let told = harness.weir(&["partition", "moves"]);
    assert!(String::from_utf8_lossy(&told.stderr).contains("`weir partition unthrottle`"), "{told:?}");
}

#[test]
fn a_broker_that_is_down_loses_its_throttle_like_the_others() {
    let mut harness = Harness::start();
    harness.topic("orders", &[&[1, 2]], 3 * MIB as usize);
    harness.throttle("orders", Some(MIB));
    harness.until_throttles(3 * RATES.len() + REPLICAS.len());
    harness.kill_and_await_fencing(3);
    let freed = harness.weir(&["partition", "unthrottle"]);
    assert!(String::from_utf8_lossy(&freed.stdout).contains("broker 3 is not throttled any more"), "{freed:?}");
    harness.cluster.node(2).start(PATIENCE).expect("started");
    harness.until_throttles(0);
    // The same holds at the end of a throttled move.
    let slow = harness.begin(&["partition", "move", "orders-0=1,3", "--throttle", "1024"]);
    until("the move has begun", || !harness.moves().is_empty());
    harness.kill_and_await_fencing(3);
    harness.move_partitions(&[(partition("orders", 0), None)]);
    slow.wait_with_output().expect("it ends");
    harness.cluster.node(2).start(PATIENCE).expect("started");
    harness.until_throttles(0);
}

#[test]
fn a_broker_that_is_down_keeps_a_lasting_throttle_through_a_move() {
    let mut harness = Harness::start();
    harness.topic("orders", &[&[1, 3]], BATCH_BYTES);
    harness.throttle("orders", Some(MIB));
    harness.until_throttles(3 * RATES.len() + REPLICAS.len());
    harness.kill_and_await_fencing(3);
    let moved = harness.weir(&["partition", "move", "orders-0=1,2", "--throttle", "2097152"]);
    assert!(moved.status.success(), "{moved:?}");
    harness.cluster.node(2).start(PATIENCE).expect("started");
    harness.until_throttles(3 * RATES.len() + REPLICAS.len());
    let rates = harness.runtime.block_on(harness.admin.describe_absent_broker(BrokerId(3), &RATES)).expect("an answer");
    let values: Vec<_> = rates.iter().map(|it| it.value.as_deref()).collect();
    assert_eq!(values, [Some("1048576"); 2]);
}

#[test]
fn no_other_key_of_a_broker_that_is_down_is_read_or_changed() {
    let mut harness = Harness::start();
    harness.kill_and_await_fencing(3);
    let keys = [RATES[0], "log.cleaner.threads"];
    let changes = keys.map(|key| (key.to_owned(), ConfigChange::Delete));
    for count in [0, keys.len()] {
        let read = harness.runtime.block_on(harness.admin.describe_absent_broker(BrokerId(3), &keys[..count]));
        assert_eq!(read.expect_err("refused").code(), Some(ErrorCode::InvalidRequest));
        let changed = harness.runtime.block_on(harness.admin.alter_absent_broker(BrokerId(3), &changes[..count]));
        assert_eq!(changed.expect_err("refused").code(), Some(ErrorCode::InvalidRequest));
    }
}

#[test]
fn a_replica_that_is_away_with_everything_committed_is_told_as_an_eligible_leader() {
    let mut harness = Harness::start();
    let wide = ["topic", "create", "wide", "-p", "1", "-r", "3", "-c", "min.insync.replicas=3"];
    assert!(harness.weir(&wide).status.success());
    harness.cluster.watch().wait_until_whole("wide", PATIENCE).expect("whole");
    let described = harness.weir_json(&["topic", "describe", "wide"]);
    assert_eq!(described[0]["partitions"][0]["eligible_leader_replicas"], serde_json::json!([]));
    harness.cluster.node(2).kill().expect("killed");
    until("an eligible leader", || {
        let described = harness.weir_json(&["topic", "describe", "wide"]);
        let partition = &described[0]["partitions"][0];
        if partition["eligible_leader_replicas"] == serde_json::json!([3]) && partition["last_known_elr"].is_array() {
            Ok(())
        } else {
            Err(io::Error::other(format!("{partition}")))
        }
    });
    let table = harness.weir(&["topic", "describe", "wide"]);
    assert!(String::from_utf8_lossy(&table.stdout).contains("ELIGIBLE LEADERS"), "{table:?}");
}

#[test]
fn a_cluster_is_balanced_after_a_dry_run_has_said_how_and_changed_nothing() {
    let harness = Harness::start();
    harness.topic("orders", &[&[1], &[1], &[1], &[1], &[1], &[1]], BATCH_BYTES);
    let plan = harness.weir_json(&["cluster", "balance", "--sample", "0", "--dry-run"]);
    let steps = plan["steps"].as_array().expect("steps");
    assert!(!steps.is_empty());
    assert!(steps[0]["reason"].as_str().expect("a reason").starts_with("broker 1 has "), "{:?}", steps[0]);
    assert!(replicas_of(&harness.partitions("orders")).iter().all(|replicas| *replicas == [1]));
    let balanced = harness.weir(&["cluster", "balance", "--sample", "0"]);
    assert!(balanced.status.success(), "{balanced:?}");
    let is_even = |all: &Vec<Vec<i32>>| (1..=3).all(|broker| all.iter().filter(|it| **it == [broker]).count() == 2);
    for place in 0..3 {
        let watch = harness.cluster.watch_from(place);
        until("two replicas on each broker", || matching(replicas_of(&watch.partitions("orders")?), is_even));
    }
    let again = harness.weir_json(&["cluster", "balance", "--sample", "0", "--dry-run"]);
    assert_eq!(again["steps"].as_array().map(Vec::len), Some(0), "{again}");
}

#[test]
fn the_offsets_topic_gets_a_replica_on_each_node_that_joins_until_there_are_three() {
    let dir = TempDir::new().expect("a directory");
    let settings = ["offsets.topic.num.partitions=4".to_owned()];
    let options = NodeOptions::combined(dir.path(), 3, &settings).expect("free ports");
    let mut cluster = Cluster::waiting(options);
    for place in 0..2 {
        cluster.node(place).spawn().expect("it starts");
    }
    for place in 0..2 {
        cluster.node(place).wait_until_ready(PATIENCE).expect("it serves");
    }
    let mut harness = Harness::of(cluster, dir);
    let client = harness.admin.client().clone();
    until("a coordinator", || {
        let found = harness.runtime.block_on(client.coordinator(CoordinatorKind::Group, "group"));
        found.map_err(io::Error::other)
    });
    let offsets = "__consumer_offsets";
    assert!(replicas_of(&harness.partitions(offsets)).iter().all(|replicas| replicas.len() == 2));
    harness.cluster.node(2).start(PATIENCE).expect("it starts");
    let is_safe = |it: &PartitionState| it.replicas.len() == 3 && it.in_sync.len() == 3;
    until("three replicas", || matching(harness.partitions(offsets), |all| all.len() == 4 && all.iter().all(is_safe)));
}
