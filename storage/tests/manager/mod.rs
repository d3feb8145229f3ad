//! The log manager on real directories: start, stop, crash, stray partitions, deletion, limits. No test waits for a
//! clock: time is an argument, and a test runs the background work itself where its timing matters.

mod checkpoints;
mod cleaning;
mod crashes;
mod directories;
mod encryption;
mod flushes;
mod lean_stops;
mod moves;
mod stops;

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicI64, AtomicUsize, Ordering};
use std::sync::{Arc, mpsc};

use uuid::Uuid;
use weir_protocol::compression::Codec;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, PartitionIndex, TopicId, TopicPartition};
use weir_protocol::records::BatchBuilder;
use weir_storage::config::LogConfig;
use weir_storage::identity::LastStop;
use weir_storage::log::{AppendOrigin, Log};
use weir_storage::manager::{Assignment, CreateError, LogManager, LogManagerConfig, LogStatus, OpenError};

const TOPIC: TopicId = Uuid::from_u128(0x7001);
const NOW_MS: i64 = 1_700_000_000_000;

/// Directories, a clock, and a manager over them that can be killed and opened again.
struct Node {
    dirs: Vec<tempfile::TempDir>,
    clock: Arc<AtomicI64>,
    /// Milliseconds by which the wall clock was set forward.
    wall_clock_step: Arc<AtomicI64>,
    config: LogManagerConfig,
}

impl Node {
    fn new(dirs: usize) -> Self {
        let dirs: Vec<_> = (0..dirs).map(|_| tempfile::tempdir().unwrap()).collect();
        let clock = Arc::new(AtomicI64::new(NOW_MS));
        let paths = dirs.iter().map(|dir| dir.path().join("data")).collect();
        let mut config = LogManagerConfig::new(paths, BrokerId(1));
        let wall_clock_step = Arc::new(AtomicI64::new(0));
        let (time, step) = (Arc::clone(&clock), Arc::clone(&wall_clock_step));
        config.clock = Arc::new(move || time.load(Ordering::SeqCst) + step.load(Ordering::SeqCst));
        let time = Arc::clone(&clock);
        config.monotonic_clock = Arc::new(move || time.load(Ordering::SeqCst));
        config.background = false;
        config.boot_id = Some("boot".to_owned());
        config.disk_reserve_per_mille = 0;
        Self { dirs, clock, wall_clock_step, config }
    }

    fn path(&self, dir: usize) -> PathBuf {
        self.dirs[dir].path().join("data")
    }

    fn open(&self) -> LogManager {
        LogManager::open(self.config.clone()).unwrap()
    }

    /// Opens a manager and loads all partitions, which all belong to this node.
    fn start(&self) -> LogManager {
        let manager = self.open();
        load(&manager);
        manager
    }

    fn advance(&self, ms: i64) -> i64 {
        self.clock.fetch_add(ms, Ordering::SeqCst) + ms
    }

    fn folders(&self, dir: usize) -> Vec<String> {
        let mut names: Vec<_> = fs::read_dir(self.path(dir))
            .unwrap()
            .map(|entry| entry.unwrap())
            .filter(|entry| entry.file_type().unwrap().is_dir())
            .map(|entry| entry.file_name().into_string().unwrap())
            .collect();
        names.sort();
        names
    }

    fn checkpoint(&self, dir: usize, file: &str) -> Vec<String> {
        let text = fs::read_to_string(self.path(dir).join(file)).unwrap_or_default();
        let mut lines: Vec<_> = text.lines().skip(2).map(str::to_owned).collect();
        lines.sort();
        lines
    }
}

fn load(manager: &LogManager) -> usize {
    let config = Arc::new(LogConfig::default());
    manager.load(&|_, _| Assignment::Ours { topic_id: TOPIC, config: Arc::clone(&config) }, &|_| {}).online
}

fn partition(topic: &str, index: i32) -> TopicPartition {
    TopicPartition { topic: Arc::from(topic), partition: PartitionIndex(index) }
}

fn create(manager: &LogManager, partition: &TopicPartition) -> Arc<Log> {
    manager.create(partition, TOPIC, Arc::new(LogConfig::default()), None).unwrap()
}

fn batch(value_bytes: usize) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(NOW_MS, Some(b"key"), Some(&vec![b'v'; value_bytes]), &[]).unwrap();
    builder.build().unwrap().to_vec()
}

fn append(log: &Log, value_bytes: usize) -> Offset {
    let mut records = batch(value_bytes);
    log.append_as_leader(&mut records, LeaderEpoch(0), AppendOrigin::Client, NOW_MS).unwrap().last_offset
}

fn append_times(log: &Log, times: i32, value_bytes: usize) {
    for _ in 0..times {
        append(log, value_bytes);
    }
}

/// Appends a batch of an idempotent producer.
fn append_sequence(log: &Log, sequence: i32) -> Offset {
    let mut builder = BatchBuilder::new(Codec::None).producer(77, 0, sequence);
    builder.append(NOW_MS, None, Some(b"value"), &[]).unwrap();
    let mut records = builder.build().unwrap().to_vec();
    log.append_as_leader(&mut records, LeaderEpoch(0), AppendOrigin::Client, NOW_MS).unwrap().last_offset
}

fn open_error(config: &LogManagerConfig) -> String {
    LogManager::open(config.clone()).unwrap_err().to_string()
}

#[test]
fn where_case_is_ignored_no_partition_takes_the_folder_of_another() {
    let node = Node::new(1);
    let manager = node.start();
    for topic in ["orders", "events", "EVENTS"] {
        append(&create(&manager, &partition(topic, 0)), 10);
    }
    drop(manager);
    // Such a file system finds the lock file under this name too.
    fs::write(node.path(0).join(".LOCK"), "").unwrap();
    let manager = node.start();
    for topic in ["Orders", "__CLUSTER_metadata"] {
        let created = manager.create(&partition(topic, 0), TOPIC, Arc::default(), None);
        assert!(matches!(created, Err(CreateError::OtherCase { .. })), "{topic}");
    }
    assert_eq!(create(&manager, &partition("orders", 0)).log_end_offset(), Offset(1));
    manager.delete(&partition("orders", 0), TOPIC).unwrap();
    assert_eq!(create(&manager, &partition("Orders", 0)).log_end_offset(), Offset(0));
}

#[test]
fn before_the_directories_have_been_looked_through_no_partition_is_made() {
    let node = Node::new(2);
    let partition = partition("orders", 0);
    {
        let manager = node.start();
        append_times(&create(&manager, &partition), 3, 10);
    }
    // A client may ask before the load has begun. A partition created now could exist twice, or collide with its own
    // folder.
    let manager = node.open();
    let early = manager.create(&partition, TOPIC, Arc::new(LogConfig::default()), None);
    assert!(matches!(early, Err(CreateError::Loading(_))), "{early:?}");
    assert!(manager.dirs().iter().all(|dir| dir.offline.is_none()));
    assert_eq!(load(&manager), 1);
    assert_eq!(create(&manager, &partition).log_end_offset(), Offset(3));
}

#[test]
fn a_partition_of_another_topic_is_set_aside_and_its_name_is_free() {
    let node = Node::new(1);
    let manager = node.start();
    append(&create(&manager, &partition("orders", 0)), 10);
    create(&manager, &partition("kept", 0));
    drop(manager);

    let manager = node.open();
    let config = Arc::new(LogConfig::default());
    let ready = AtomicUsize::new(0);
    let summary = manager.load(
        &|partition, topic_id| {
            assert_eq!(topic_id, Some(TOPIC));
            let topic_id = if &*partition.topic == "orders" { Uuid::from_u128(2) } else { TOPIC };
            Assignment::Ours { topic_id, config: Arc::clone(&config) }
        },
        &|log| {
            assert_eq!(&*log.topic_partition().topic, "kept");
            ready.fetch_add(1, Ordering::SeqCst);
        },
    );
    assert_eq!((summary.online, summary.stray, summary.failed, ready.into_inner()), (1, 1, 0, 1));
    let folders = node.folders(0);
    assert_eq!(folders[0], "kept-0");
    assert!(folders[1].starts_with("orders-0.") && folders[1].ends_with("-stray"), "{folders:?}");
    assert_eq!(create(&manager, &partition("orders", 0)).log_end_offset(), Offset(0));
    drop(manager);
    assert_eq!(load(&node.open()), 2, "what is stray stays stray");
}

#[test]
fn a_folder_without_a_topic_id_is_set_aside() {
    let node = Node::new(1);
    let manager = node.start();
    create(&manager, &partition("orders", 0));
    drop(manager);
    fs::write(node.path(0).join("orders-0/partition.metadata"), "").unwrap();
    let manager = node.start();
    assert!(matches!(manager.status(&partition("orders", 0)), LogStatus::Absent));
    assert_eq!(node.folders(0).len(), 1);
}

#[test]
fn deleted_files_go_after_the_delay() {
    let node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &partition("orders", 0));
    append(&log, 10);
    manager.delete(&partition("orders", 0), TOPIC).unwrap();
    assert!(manager.get(&partition("orders", 0)).is_none());
    assert!(manager.delete(&partition("orders", 0), TOPIC).is_err());
    let folders = node.folders(0);
    assert!(folders[0].starts_with("orders-0.") && folders[0].ends_with("-delete"), "{folders:?}");
    assert!(log.append_as_leader(&mut batch(1), LeaderEpoch(0), AppendOrigin::Client, NOW_MS).is_err());

    assert_eq!(create(&manager, &partition("orders", 0)).log_end_offset(), Offset(0), "a new one can be made at once");
    manager.housekeep(node.advance(59_999));
    assert_eq!(node.folders(0).len(), 2);
    manager.housekeep(node.advance(1));
    assert_eq!(node.folders(0), ["orders-0"]);
}

#[test]
fn a_flush_that_comes_after_the_files_are_gone_harms_no_directory() {
    let node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &partition("orders", 0));
    append(&log, 10);
    manager.delete(&partition("orders", 0), TOPIC).unwrap();
    manager.housekeep(node.advance(60_000));
    assert_eq!(node.folders(0), [""; 0]);
    log.flush(Offset(1)).unwrap();
    manager.commit_flush(&log, Offset(1), |outcome| outcome.unwrap());
    manager.flush_waiting();
    assert!(manager.dirs().iter().all(|dir| dir.offline.is_none()), "{:?}", manager.dirs());
}

#[test]
fn leftovers_of_a_deletion_go_at_the_next_start() {
    let node = Node::new(1);
    drop(node.open());
    let id = "0123456789abcdef0123456789abcdef";
    for name in [&format!("a-0.{id}-delete"), "__cluster_metadata-0", "not a partition"] {
        fs::create_dir(node.path(0).join(name)).unwrap();
        fs::write(node.path(0).join(name).join("file"), "x").unwrap();
    }
    let manager = node.start();
    manager.housekeep(NOW_MS);
    assert_eq!(node.folders(0), ["__cluster_metadata-0", "not a partition"]);
}

#[test]
fn creating_what_exists_returns_it_and_another_topic_is_refused() {
    let node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &partition("t", 0));
    assert!(Arc::ptr_eq(&log, &create(&manager, &partition("t", 0))));
    let other = manager.create(&partition("t", 0), Uuid::from_u128(9), Arc::new(LogConfig::default()), None);
    assert!(matches!(other, Err(CreateError::OtherTopic { .. })));
}

#[test]
fn a_node_at_rest_has_no_deadline_but_retention() {
    let node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &partition("t", 0));
    append(&log, 10);
    let retention = NOW_MS + 30_000;
    assert_eq!(manager.housekeep(NOW_MS), NOW_MS + 5_000, "high watermarks are due first");
    log.set_high_watermark(Offset(1));
    assert_eq!(manager.housekeep(node.advance(5_000)), retention);
    manager.flush_waiting();
    assert_eq!(node.checkpoint(0, "replication-offset-checkpoint"), ["t 0 1"]);
    assert_eq!(manager.housekeep(node.advance(25_000)), NOW_MS + 60_000, "checkpoints for the first change");
    let now = node.advance(30_000);
    assert_eq!(manager.housekeep(now), retention + 300_000);
    manager.flush_waiting();
    assert_eq!(node.checkpoint(0, "recovery-point-offset-checkpoint"), ["t 0 0"]);
    assert_eq!(manager.housekeep(now + 1), retention + 300_000, "and then nothing");
}

#[test]
fn producers_that_fell_silent_are_looked_for_again_and_again() {
    const HOUR_MS: i64 = 3_600_000;
    let node = Node::new(1);
    let manager = node.start();
    manager.set_producer_id_expiration_ms(HOUR_MS);
    let log = create(&manager, &partition("t", 0));
    for expired in 1..4 {
        append_sequence(&log, 0);
        let now = node.advance(HOUR_MS);
        assert!(manager.housekeep(now) > now);
        assert_eq!((manager.metrics().producers_expired.get(), log.active_producers().unwrap()), (expired, vec![]));
    }
}

#[test]
fn retention_runs_with_the_clock() {
    let node = Node::new(1);
    let manager = node.start();
    let config = Arc::new(LogConfig { segment_bytes: 1_000, retention_ms: 100_000, ..LogConfig::default() });
    let log = manager.create(&partition("t", 0), TOPIC, config, None).unwrap();
    append_times(&log, 3, 600);
    log.set_arrival(Offset(0)..Offset(3), NOW_MS);
    log.set_high_watermark(Offset(3));
    assert_eq!(log.segments_count(), 3);
    manager.housekeep(node.advance(30_000));
    assert_eq!(log.segments_count(), 3);
    manager.housekeep(node.advance(300_000));
    assert_eq!(log.log_start_offset(), Offset(3), "all of it is older than its retention");
    let deleted = |path: &Path| {
        let names = fs::read_dir(path).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        names.filter(|name| name.ends_with(".deleted")).count()
    };
    assert!(deleted(&log.dir()) > 0);
    manager.housekeep(node.advance(60_000));
    assert_eq!(deleted(&log.dir()), 0, "and the files go after their delay");
}

#[test]
fn housekeeping_goes_on_when_the_clock_is_set_back_or_forward() {
    const HOUR_MS: i64 = 3_600_000;
    for step in [-HOUR_MS, HOUR_MS] {
        let node = Node::new(1);
        let manager = node.start();
        let config = LogConfig { segment_bytes: 1_000, retention_bytes: 0, flush_ms: 1_000, ..LogConfig::default() };
        let log = manager.create(&partition("t", 0), TOPIC, Arc::new(config), None).unwrap();
        append_times(&log, 3, 600);
        log.set_high_watermark(Offset(3));
        manager.housekeep(NOW_MS);
        node.wall_clock_step.store(step, Ordering::SeqCst);
        manager.housekeep(node.advance(1_000));
        manager.flush_waiting();
        assert_eq!(log.flushed_offset(), Offset(3), "flush.ms goes by the monotonic clock");
        manager.housekeep(node.advance(29_000));
        assert_eq!(log.log_start_offset(), Offset(3), "so does the interval of the retention check");
        manager.housekeep(node.advance(60_000));
        manager.flush_waiting();
        let names = fs::read_dir(log.dir()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        assert!(names.into_iter().all(|name| !name.ends_with(".deleted")));
        assert_eq!(node.checkpoint(0, "recovery-point-offset-checkpoint"), ["t 0 3"]);
    }
}

#[test]
fn other_tasks_have_their_turn_while_retention_takes_long() {
    let mut node = Node::new(1);
    let time = Arc::clone(&node.clock);
    // Each reading of the clock moves it forward by a second.
    node.config.monotonic_clock = Arc::new(move || time.fetch_add(1_000, Ordering::SeqCst) + 1_000);
    let manager = node.start();
    let config = Arc::new(LogConfig { retention_bytes: 0, ..LogConfig::default() });
    let logs: Vec<_> =
        (0..3).map(|index| manager.create(&partition("t", index), TOPIC, Arc::clone(&config), None).unwrap()).collect();
    for log in &logs {
        append(log, 10);
        log.set_high_watermark(Offset(1));
    }
    node.advance(60_000);
    for left in [2, 1, 0] {
        let now = node.advance(0);
        let next = manager.housekeep(now);
        assert_eq!(logs.iter().filter(|log| log.size_bytes() > 0).count(), left);
        assert_eq!(next <= now, left > 0, "unfinished retention goes on at once");
    }
}

#[test]
fn settings_hold_for_every_log_there_is_and_every_log_to_come() {
    const HOUR_MS: i64 = 3_600_000;
    let node = Node::new(1);
    let manager = node.start();
    let (first, name) = (create(&manager, &partition("t", 0)), partition("t", 1));
    manager.set_producer_id_expiration_ms(HOUR_MS);
    let second = create(&manager, &name);
    for log in [&first, &second] {
        append_sequence(log, 0);
        assert_eq!(log.remove_expired_producers(NOW_MS + HOUR_MS - 1), 0);
        assert_eq!(log.remove_expired_producers(NOW_MS + HOUR_MS), 1);
    }
    manager.set_config(&name, Arc::new(LogConfig { flush_ms: 1_000, ..LogConfig::default() }));
    assert_eq!((first.config().flush_ms, second.config().flush_ms), (i64::MAX, 1_000));
    manager.housekeep(NOW_MS);
    manager.housekeep(node.advance(1_000));
    manager.flush_waiting();
    assert_eq!((first.flushed_offset(), second.flushed_offset()), (Offset(0), Offset(1)));
}

#[test]
fn a_manager_tells_that_it_is_closed() {
    let node = Node::new(1);
    let manager = node.start();
    assert!(!manager.is_closed());
    manager.close(true, BrokerEpoch(1));
    assert!(manager.is_closed());
}
