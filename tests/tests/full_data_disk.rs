//! Small disks with the data of brokers are filled and emptied under verified load, on one node and on three, with
//! compacted topics among the others. Reads, commits and deletions go on; all else goes on by itself once there is room,
//! and nothing is lost.

use std::io;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use rdkafka::admin::{AdminClient, AdminOptions};
use rdkafka::client::DefaultClientContext;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use tempfile::TempDir;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::cluster::{Cluster, Node, NodeOptions, Watch};
use weir_tests::disk::{NoDisk, SmallDisk};
use weir_tests::load::{Load, client};
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_tests::wire::{NewTopic, Wire};
use weir_wait::{PATIENCE, matching, until};

const NODES: usize = 3;
const DISK_BYTES: u64 = 512 << 20;
/// Free space on such a disk that is less than its reserve (2 %), and more than half of it.
const IN_RESERVE_BYTES: u64 = 8 << 20;
/// How long writes may stand still on such a machine.
const STANDSTILL_MAX: Duration = Duration::from_secs(10);
/// The loaded topics, with their settings.
const LOADED: [(&str, &[(&str, &str)]); 2] =
    [("loaded", &[]), ("compacted", &[("cleanup.policy", "compact"), ("min.cleanable.dirty.ratio", "0.01")])];
const PARTITIONS: i32 = 6;
const SETTINGS: [&str; 5] = [
    "default.replication.factor=3",
    "min.insync.replicas=2",
    "log.segment.bytes=4194304",
    "log.cleaner.backoff.ms=1000",
    // A node that is written to looks at its disks at this interval.
    "replica.high.watermark.checkpoint.interval.ms=1000",
];
const METRIC: &str = "weir_log_dir_full";

/// Combined nodes, each with its data on a small disk of its own; `None` where no disk can be mounted. Where there are
/// several nodes, their metadata logs lie elsewhere.
fn cluster(dir: &Path, count: usize) -> Option<(Cluster, Vec<SmallDisk>)> {
    let mut nodes = NodeOptions::combined(dir, count, &SETTINGS.map(str::to_owned)).expect("free ports");
    let disks = nodes.iter_mut().map(|node| {
        let disk = SmallDisk::mount(node.dir.join("disk"), DISK_BYTES)?;
        node.settings.push(format!("log.dirs={}", data_dir(&disk)));
        if count > 1 {
            node.settings.push(format!("metadata.log.dir={}", node.dir.join("metadata").display()));
        }
        Ok(disk)
    });
    let disks = match disks.collect::<Result<Vec<_>, NoDisk>>() {
        Ok(disks) => disks,
        Err(NoDisk::Io(error)) => panic!("a small disk: {error}"),
        Err(reason) => {
            println!("skipped: {reason}");
            return None;
        }
    };
    Some((Cluster::of(nodes).expect("the nodes form a cluster"), disks))
}

fn data_dir(disk: &SmallDisk) -> String {
    disk.path().join("data").display().to_string()
}

/// Begins to write to every loaded topic, a record in each `pace`.
fn begin(cluster: &Cluster, replicas: i32, pace: Duration) -> [VerifiedLoad; LOADED.len()] {
    LOADED.map(|(topic, configs)| {
        let load = Load {
            bootstrap: cluster.bootstrap(),
            topic: topic.to_owned(),
            partitions: PARTITIONS,
            producer: Vec::new(),
            pace: Some(pace),
            settle: PATIENCE,
        };
        load.create_topic(replicas, configs).expect("a topic");
        cluster.watch().wait_until_whole(topic, PATIENCE).expect("whole");
        VerifiedLoad::begin(load).expect("a load")
    })
}

/// Ends the loads, and checks that nothing is lost.
fn end(cluster: &Cluster, loads: [VerifiedLoad; LOADED.len()]) {
    let mut verdict = Verdict::new("full data disk");
    for load in loads {
        load.end(&mut verdict).expect("the load ends");
    }
    assert!(!verdict.is_broken());
    assert!(cluster.complaints(&["panicked", "goes offline"]).expect("logs").is_empty());
}

/// Waits until writes to every partition go on, or until none does.
fn until_writes(loads: &[VerifiedLoad], go_on: bool) {
    const SHORT: Duration = Duration::from_secs(2);
    let look = || {
        // Leaves the time since the last write to each partition.
        loads.iter().for_each(|load| load.gaps().begin());
        let mut since = loads.iter().flat_map(|load| load.gaps().longest());
        if since.all(|gap| (gap < SHORT) == go_on) {
            Ok(())
        } else {
            Err(io::Error::other(if go_on { "writes still wait" } else { "writes still go on" }))
        }
    };
    until("writes go on or wait", look);
}

fn until_full(node: &Node, is_full: bool) {
    until(METRIC, || matching(node.metric(METRIC)?, |full| *full == f64::from(u8::from(is_full))));
}

/// Waits until the node, which stays ready, names the full directory, and other brokers go on without it.
fn until_others_go_on(watch: &Watch, node: &Node, disk: &SmallDisk) {
    until_full(node, true);
    let ready = node.http("/health/ready").expect("an answer");
    let remark = format!("log directory {} is full", data_dir(disk));
    assert!(ready.starts_with("HTTP/1.1 200") && ready.contains(&remark), "{ready}");
    let id = node.options().id;
    for (topic, _) in LOADED {
        let elsewhere = || {
            if watch.partitions(topic)?.iter().all(|one| one.leader >= 0 && !one.in_sync.contains(&id)) {
                Ok(())
            } else {
                Err(io::Error::other(format!("node {id} leads or is in sync")))
            }
        };
        until("the others go on without it", elsewhere);
    }
}

fn until_whole(watch: &Watch) {
    LOADED.iter().for_each(|(topic, _)| watch.wait_until_whole(topic, PATIENCE).expect("all replicas are in sync"));
}

/// Commits an offset in a group of its own.
fn commit(bootstrap: &str) -> io::Result<()> {
    let consumer: BaseConsumer = client(bootstrap).set("group.id", "committer").create().map_err(io::Error::other)?;
    let mut offsets = TopicPartitionList::new();
    offsets.add_partition_offset(LOADED[0].0, 0, Offset::Offset(1)).map_err(io::Error::other)?;
    consumer.commit(&offsets, CommitMode::Sync).map_err(io::Error::other)
}

fn delete_topic(bootstrap: &str, topic: &str) {
    let admin: AdminClient<DefaultClientContext> = client(bootstrap).create().expect("a client");
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    let deleted = runtime.block_on(admin.delete_topics(&[topic], &AdminOptions::new())).expect("an answer");
    assert!(deleted.iter().all(Result::is_ok), "{deleted:?}");
}

/// A batch of a record for each key from 0 on. Each value begins with the next number from `first` on.
fn batch(first: u64, keys: u64) -> Bytes {
    const VALUE_BYTES: usize = 100_000;
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_millis() as i64;
    let mut batch = BatchBuilder::new(Codec::None);
    for key in 0..keys {
        let mut value = vec![b'.'; VALUE_BYTES];
        value[..8].copy_from_slice(&(first + key).to_be_bytes());
        batch.append(now_ms, Some(&key.to_be_bytes()), Some(&value), &[]).expect("a record");
    }
    batch.build().expect("a batch").freeze()
}

#[test]
fn a_broker_whose_data_disk_is_full_stops_nobody_and_is_back_by_itself_once_there_is_room() {
    let dir = TempDir::new().expect("a directory");
    let Some((mut cluster, disks)) = cluster(dir.path(), NODES) else { return };
    let loads = begin(&cluster, NODES as i32, Duration::from_millis(1));
    for (full, disk) in disks.iter().enumerate().take(2) {
        let watch = cluster.watch_from((full + 1) % NODES);
        loads.iter().for_each(|load| load.gaps().begin());
        disk.fill();
        until_others_go_on(&watch, cluster.node(full), disk);
        let gaps = loads.each_ref().map(VerifiedLoad::longest_gap);
        println!("the longest gaps were {gaps:?}");
        assert!(gaps.iter().all(|gap| *gap < STANDSTILL_MAX), "writes stood still: {gaps:?}");
        if full == 1 {
            // The same holds when the broker is killed meanwhile.
            cluster.node(full).kill().expect("killed");
            cluster.node(full).start(PATIENCE).expect("it starts on a full disk");
            until_others_go_on(&watch, cluster.node(full), disk);
        }
        disk.free();
        until_full(cluster.node(full), false);
        until_whole(&watch);
    }
    end(&cluster, loads);
}

#[test]
fn where_all_disks_are_at_their_reserve_only_writes_wait_and_they_go_on_by_themselves() {
    let dir = TempDir::new().expect("a directory");
    let Some((mut cluster, disks)) = cluster(dir.path(), NODES) else { return };
    // So slow that the reserve is not used up before the nodes look at their disks.
    let loads = begin(&cluster, NODES as i32, Duration::from_millis(10));
    let (bootstrap, watch) = (cluster.bootstrap(), cluster.watch());
    // Creates the topic that holds the offsets.
    until("offsets are committed", || commit(&bootstrap));
    disks.iter().for_each(|disk| disk.fill_to(IN_RESERVE_BYTES));
    (0..NODES).for_each(|node| until_full(cluster.node(node), true));
    until_writes(&loads, false);
    until_whole(&watch);
    until("offsets are still committed", || commit(&bootstrap));
    disks.iter().for_each(SmallDisk::free);
    until_writes(&loads, true);
    until_whole(&watch);
    end(&cluster, loads);
}

#[test]
fn a_node_that_is_alone_starts_on_a_full_disk_and_goes_on_once_a_topic_is_deleted() {
    const BATCHES: u64 = 40;
    const KEYS: u64 = 9;
    let dir = TempDir::new().expect("a directory");
    let Some((mut cluster, disks)) = cluster(dir.path(), 1) else { return };
    let bootstrap = cluster.bootstrap();
    let mut wire = Wire::connect(&bootstrap).expect("connected");
    wire.create_topics(&[NewTopic { name: "old".into(), partitions: 1, configs: &[] }]).expect("a topic");
    for first in (0..BATCHES).map(|batch| batch * KEYS) {
        assert_eq!(wire.produce("old", 0, batch(first, KEYS)).expect("an answer").error_code, 0);
    }
    let loads = begin(&cluster, 1, Duration::from_millis(1));
    disks[0].fill();
    // Another program takes the space that the node gives up.
    until_full(cluster.node(0), true);
    disks[0].fill();
    cluster.node(0).kill().expect("killed");
    cluster.node(0).start(PATIENCE).expect("it starts on a full disk");
    until_full(cluster.node(0), true);
    until_writes(&loads, false);
    let read = Wire::connect(&bootstrap).and_then(|mut wire| wire.fetch("old", 0, 0, 1 << 20)).expect("an answer");
    assert!(read.error_code == 0 && read.records.is_some_and(|records| !records.is_empty()), "it can be read");
    delete_topic(&bootstrap, "old");
    until_writes(&loads, true);
    end(&cluster, loads);
}

#[test]
fn compaction_makes_room_on_a_full_disk_for_however_many_versions_of_the_same_keys() {
    const KEYS: u64 = 9;
    /// Together twice as much as the disk holds.
    const BATCHES: u64 = 1_200;
    const STORAGE_ERROR: i16 = 56;
    let dir = TempDir::new().expect("a directory");
    let Some((cluster, _disks)) = cluster(dir.path(), 1) else { return };
    let bootstrap = cluster.bootstrap();
    let mut wire = Wire::connect(&bootstrap).expect("connected");
    let (topic, configs) = LOADED[1];
    wire.create_topics(&[NewTopic { name: topic.into(), partitions: 1, configs }]).expect("a topic");
    let mut refused = 0;
    for first in (0..BATCHES).map(|batch| batch * KEYS) {
        let write = || match wire.produce(topic, 0, batch(first, KEYS))?.error_code {
            0 => Ok(()),
            STORAGE_ERROR => {
                refused += 1;
                Err(io::Error::other("the disk is full"))
            }
            code => panic!("error {code}"),
        };
        until("the cleaner makes room", write);
    }
    println!("{refused} attempts found the disk full");
    let load =
        Load { bootstrap, topic: topic.into(), partitions: 1, producer: Vec::new(), pace: None, settle: PATIENCE };
    let mut last = [0; KEYS as usize];
    for (_, number) in load.read_everything().expect("all records") {
        last[(number % KEYS) as usize] = number;
    }
    assert!(last.iter().copied().eq((BATCHES - 1) * KEYS..BATCHES * KEYS), "{last:?}");
    assert!(cluster.complaints(&["panicked", "goes offline"]).expect("logs").is_empty());
}
