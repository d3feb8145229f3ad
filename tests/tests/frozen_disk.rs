//! One of the two disks of a broker does not answer. The lag of the groups on the other disk is still told, and up to date,
//! and transactions there end.

use std::thread;
use std::time::{Duration, Instant};

use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use weir_client::{
    Address, Admin, Client, ClientConfig, ClientError, CommittedOffsets, NewRecord, Producer, ProducerConfig,
};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_tests::cluster::{Cluster, Node, NodeOptions};
use weir_tests::disk::{Disk, NoDisk};
use weir_tests::transactional::{Protocol, Transactional};
use weir_tests::wire::{self, NewTopic, Wire};
use weir_wait::{PATIENCE, matching, until};

const TOPIC: &str = "orders";
/// Enough that both disks hold the offsets of some.
const GROUPS: usize = 16;
/// How long a commit may take that does not need the frozen disk.
const COMMIT_WITHIN: Duration = Duration::from_secs(3);

fn runtime() -> Runtime {
    Builder::new_current_thread().enable_all().build().expect("a runtime")
}

async fn connect(bootstrap: &str) -> Result<Client, ClientError> {
    Client::connect(ClientConfig::new(Address::parse_list(bootstrap)?)).await
}

/// Writes one record, which creates the topic.
fn produce(bootstrap: &str) {
    runtime().block_on(async {
        let mut producer = Producer::new(connect(bootstrap).await.expect("an answer"), ProducerConfig::default());
        let record = NewRecord { value: Some("x".into()), ..NewRecord::default() };
        assert!(producer.send(TOPIC, &[record]).await.iter().all(Result::is_ok));
    });
}

async fn commit_for(bootstrap: &str, group: usize) -> Result<(), ClientError> {
    let offsets = CommittedOffsets::from([(TopicPartition::new(TOPIC, 0), 0)]);
    Admin::new(connect(bootstrap).await?).commit_offsets(&format!("group-{group}"), &offsets).await.map(drop)
}

/// Commits offset 0 for all groups at once. Returns how many commits are answered in time.
fn commit(bootstrap: &str, within: Duration) -> usize {
    let is_committed = |group| {
        let committed = runtime().block_on(async { timeout(within, commit_for(bootstrap, group)).await });
        matches!(committed, Ok(Ok(())))
    };
    thread::scope(|scope| {
        let commits: Vec<_> = (0..GROUPS).map(|group| scope.spawn(move || is_committed(group))).collect();
        commits.into_iter().map(|commit| usize::from(commit.join().expect("it ends"))).sum()
    })
}

/// Scrapes until the lag in seconds of the groups that are told is as wanted.
#[track_caller]
fn until_lags(node: &Node, is_wanted: impl Fn(&[f64]) -> bool) {
    until("the lags", || {
        let page = node.http("/metrics").expect("an answer");
        let lag = |line: &str| line.strip_prefix("weir_group_lag_seconds{")?.rsplit(' ').next()?.parse().ok();
        matching(page.lines().filter_map(lag).collect::<Vec<f64>>(), |lags| is_wanted(lags))
    });
}

/// A node whose second disk can be frozen; `None` if this machine cannot make such a disk.
fn start(dir: &TempDir, setting: &str) -> Option<(Cluster, Disk)> {
    let disk = match Disk::make(dir.path().join("disk.img"), dir.path().join("disk"), "loop") {
        Ok(disk) => disk,
        Err(NoDisk::Io(error)) => panic!("a disk: {error}"),
        Err(reason) => {
            println!("skipped: {reason}");
            return None;
        }
    };
    let mut nodes = NodeOptions::combined(dir.path(), 1, &[setting.to_owned()]).expect("free ports");
    let log_dirs = [nodes[0].data_dir(), disk.path().join("data")].map(|dir| dir.display().to_string());
    nodes[0].settings.push(format!("log.dirs={}", log_dirs.join(",")));
    Some((Cluster::of(nodes).expect("the node starts"), disk))
}

#[test]
fn a_disk_that_does_not_answer_withholds_the_lag_of_its_own_groups_alone() {
    let dir = TempDir::new().expect("a directory");
    // The disk is dropped before the cluster: a process that waits for a frozen disk cannot end.
    let Some((mut cluster, disk)) = start(&dir, "offsets.topic.num.partitions=8") else { return };
    let bootstrap = cluster.bootstrap();
    produce(&bootstrap);
    let written = Instant::now();
    assert_eq!(commit(&bootstrap, PATIENCE), GROUPS);
    until_lags(cluster.node(0), |lags| lags.len() == GROUPS);

    disk.freeze().expect("frozen");
    assert!(commit(&bootstrap, COMMIT_WITHIN) < GROUPS, "some commits wait for the disk");
    // The lag grows with the time, so it shows when it was computed.
    let frozen = written.elapsed().as_secs_f64();
    until_lags(cluster.node(0), |lags| !lags.is_empty() && lags.len() < GROUPS && lags.iter().all(|lag| *lag > frozen));
}

#[test]
fn a_marker_that_waits_for_its_disk_holds_up_no_marker_on_another() {
    let dir = TempDir::new().expect("a directory");
    let Some((cluster, disk)) = start(&dir, "transaction.state.log.num.partitions=2") else { return };
    let bootstrap = cluster.bootstrap();
    let is_on_disk = |folder: &str| disk.path().join("data").join(folder).exists();
    let start = |id| Transactional::start(&bootstrap, id, TOPIC, Protocol::TWO, PATIENCE * 2).expect("a producer");
    // The hash of a letter is its code, so these are two ids of each shard.
    let [even, odd] = [["b", "d"], ["a", "c"]].map(|ids| ids.map(start));
    let mut producers = if is_on_disk("__transaction_state-0") { odd } else { even };
    assert_ne!(is_on_disk("__transaction_state-0"), is_on_disk("__transaction_state-1"));
    let mut wire = Wire::connect(&bootstrap).expect("connected");
    wire.create_topics(&[NewTopic { name: TOPIC.to_owned(), partitions: 2, configs: &[] }]).expect("created");
    for (partition, producer) in (0..).zip(&mut producers) {
        producer.write(&[partition], b"x").expect("written");
    }
    let (held_up, free) = if is_on_disk("orders-0") { (0, 1) } else { (1, 0) };
    assert!(is_on_disk(&format!("orders-{held_up}")) && !is_on_disk(&format!("orders-{free}")));

    disk.freeze().expect("frozen");
    for producer in [held_up, free] {
        assert_eq!(producers[producer].end(true).expect("an answer"), ErrorCode::None);
    }

    let mut until_marked = |partition: usize| {
        let request = wire::fetch_request(TOPIC, partition as i32, 0, 1 << 20).with_isolation_level(1);
        until(&format!("a marker in partition {partition}"), || {
            wire.call(&request, wire::FETCH).expect("fetched").responses[0].partitions[0].last_stable_offset >= 2
        });
    };
    until_marked(free);
    disk.thaw().expect("thawed");
    until_marked(held_up);
}
