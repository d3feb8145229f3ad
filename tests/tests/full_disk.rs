//! The disk of a controller's metadata log is full. The other nodes go on without it, and it names the fault. Once
//! there is room it returns by itself, with nothing lost.

use std::io;
use std::path::Path;
use std::time::{Duration, Instant};

use tempfile::TempDir;
use weir_tests::cluster::{Cluster, Node, NodeOptions};
use weir_tests::disk::{NoDisk, SmallDisk};
use weir_tests::load::Load;
use weir_tests::verdict::Verdict;
use weir_tests::verified_load::VerifiedLoad;
use weir_tests::wire::{NewTopic, Wire};
use weir_wait::{PATIENCE, until};

const NODES: usize = 3;
const METADATA_DISK_BYTES: u64 = 8 << 20;
/// How long metadata changes, and writes to any partition, may stand still: for an election, and for the session
/// timeout of the broker that is out.
const STANDSTILL_MAX: Duration = Duration::from_secs(10);
/// How long the test waits for the start of a node whose disk is full.
const START_PATIENCE: Duration = Duration::from_secs(5);
const LOADED: &str = "loaded";
const SAFE: [&str; 2] = ["default.replication.factor=3", "min.insync.replicas=2"];
/// Message in the node's log, once for each time that the disk is full.
const SAYS: &str = "the disk of the metadata log is full";
const METRIC: &str = "weir_metadata_log_disk_full";

/// Three combined nodes, each with its metadata log on a small disk of its own; `None` where no disk can be mounted.
fn cluster(dir: &Path) -> Option<(Cluster, Vec<SmallDisk>)> {
    let mut nodes = NodeOptions::combined(dir, NODES, &SAFE.map(str::to_owned)).expect("free ports");
    let disks = nodes.iter_mut().map(|node| {
        let disk = SmallDisk::mount(node.dir.join("metadata"), METADATA_DISK_BYTES)?;
        node.settings.push(format!("metadata.log.dir={}", disk.path().display()));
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
    Some((Cluster::of(nodes).expect("three nodes form a cluster"), disks))
}

fn load(cluster: &Cluster) -> VerifiedLoad {
    let load = Load {
        bootstrap: cluster.bootstrap(),
        topic: LOADED.to_owned(),
        partitions: 3,
        producer: vec![("request.timeout.ms", "1000".to_owned())],
        pace: Some(Duration::from_millis(1)),
        settle: PATIENCE,
    };
    load.create_topic(3, &[]).expect("a topic");
    cluster.watch().wait_until_whole(LOADED, PATIENCE).expect("whole");
    VerifiedLoad::begin(load).expect("a load")
}

/// Asks the node to create topics until one is created; returns its name, and how long that took. Each attempt is a
/// change of tens of kilobytes, which does not fit into the pages that the log already has.
fn create(broker: &str, name: &str) -> (String, Duration) {
    const PARTITIONS: u32 = 300;
    let asked = Instant::now();
    let mut attempt = 0;
    let created = until("a topic is created", || {
        attempt += 1;
        let name = format!("{name}-{attempt}");
        let mut wire = Wire::connect(broker)?;
        wire.stream().set_read_timeout(Some(STANDSTILL_MAX))?;
        wire.create_topics(&[NewTopic { name: name.clone(), partitions: PARTITIONS, configs: &[] }])?;
        Ok(name)
    });
    (created, asked.elapsed())
}

fn until_it_says(node: &Node) {
    let says = || {
        if !(node.complaints(&[SAYS])?.is_empty() || node.metric(METRIC)? < 1.0) {
            Ok(())
        } else {
            Err(io::Error::other("it does not say that its disk is full"))
        }
    };
    until("it says what is wrong", says);
    let line = node.complaints(&[SAYS]).expect("a log").remove(0);
    let directory = node.options().dir.join("metadata");
    assert!(line.contains(&directory.display().to_string()) && line.contains("free "), "{line}");
    let readiness = node.readiness().expect_err("it is not ready").to_string();
    assert!(readiness.contains("is full"), "{readiness}");
}

fn until_it_has(node: &Node, topics: &[String]) {
    let all_there = || {
        let metadata = Wire::connect(&node.options().bootstrap()).and_then(|mut wire| wire.metadata())?;
        let there: Vec<String> =
            metadata.topics.iter().filter_map(|topic| Some(topic.name.as_ref()?.to_string())).collect();
        match topics.iter().find(|name| !there.contains(name)) {
            None => Ok(()),
            Some(missing) => Err(io::Error::other(format!("{missing} is not among {there:?}"))),
        }
    };
    until("it has what it missed", all_there);
}

/// Fills the disk of the active controller, or of a follower, under load; then frees it.
fn filled(leads: bool) {
    let dir = TempDir::new().expect("a directory");
    let Some((mut cluster, disks)) = cluster(dir.path()) else { return };
    let running = load(&cluster);
    let watch = cluster.watch();
    let active = until("a controller", || watch.active_controller());
    let active = cluster.place_of(active).expect("a node");
    let full = if leads { active } else { (active + 1) % NODES };
    let other = cluster.node((full + 1) % NODES).options().bootstrap();
    running.gaps().begin();
    disks[full].fill();
    let others = cluster.watch_from((full + 1) % NODES);
    let (created, took) = create(&other, "meanwhile");
    assert!(took < STANDSTILL_MAX, "the first change took {took:?}");
    until_it_says(cluster.node(full));
    let id = cluster.node(full).options().id;
    let elsewhere = || {
        if others.partitions(LOADED)?.iter().all(|one| one.leader >= 0 && !one.in_sync.contains(&id)) {
            Ok(())
        } else {
            Err(io::Error::other(format!("node {id} leads or is in sync")))
        }
    };
    until("its broker is out of service", elsewhere);
    let (more, _) = create(&other, "more");
    let longest = running.longest_gap();
    println!("leads: {leads}; the first change took {took:?}, the longest gap of a partition was {longest:?}");
    assert!(longest < STANDSTILL_MAX, "a partition stood still for {longest:?}");
    disks[full].free();
    cluster.node(full).wait_until_ready(PATIENCE).expect("it is back by itself");
    assert_eq!(cluster.node(full).metric(METRIC).expect("a metric"), 0.0);
    watch.wait_until_whole(LOADED, PATIENCE).expect("its replicas are in sync again");
    // The node has the changes that it missed.
    until_it_has(cluster.node(full), &[created, more]);
    // With another node gone, no change is committed without this one.
    cluster.node((full + 2) % NODES).kill().expect("killed");
    create(&other, "after");
    cluster.node((full + 2) % NODES).start(PATIENCE).expect("it comes back");
    let mut verdict = Verdict::new("full disk");
    running.end(&mut verdict).expect("the load ends");
    assert!(!verdict.is_broken());
    assert!(cluster.complaints(&["panicked"]).expect("logs").is_empty());
}

#[test]
fn the_active_controller_with_a_full_disk_is_outlived_and_back_by_itself_once_there_is_room() {
    filled(true);
}

#[test]
fn a_controller_that_follows_with_a_full_disk_holds_up_nobody_and_is_back_by_itself_once_there_is_room() {
    filled(false);
}

#[test]
fn a_controller_that_is_started_with_a_full_disk_is_back_once_there_is_room_and_has_forgotten_nothing() {
    let dir = TempDir::new().expect("a directory");
    let Some((mut cluster, disks)) = cluster(dir.path()) else { return };
    let broker = cluster.node(1).options().bootstrap();

    let (before, _) = create(&broker, "before");
    disks[0].fill();
    let (meanwhile, _) = create(&broker, "meanwhile");
    until_it_says(cluster.node(0));
    cluster.node(0).kill().expect("killed");
    // The node waits for room, or ends with the reason.
    let refused = cluster.node(0).start(START_PATIENCE).expect_err("there is no room").to_string();
    assert!(refused.contains(SAYS) || refused.contains("No space left on device"), "{refused}");
    disks[0].free();
    if refused.contains("ended") {
        cluster.node(0).kill().expect("it has ended");
        cluster.node(0).spawn().expect("spawned");
    }
    cluster.node(0).wait_until_ready(PATIENCE).expect("it is back");
    cluster.node(2).kill().expect("killed");
    let (after, _) = create(&broker, "after");
    until_it_has(cluster.node(0), &[before, meanwhile, after]);
    assert!(cluster.complaints(&["panicked"]).expect("logs").is_empty());
}
