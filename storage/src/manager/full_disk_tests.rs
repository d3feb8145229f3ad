//! The life of a partition on a disk that is full at one of its writes, or in a process without file handles: each step
//! of it in turn, each file in turn.
//!
//! A step that fails has changed nothing that was acknowledged, takes no directory offline, and works once there is room.
//! In the end a start finds every record, byte for byte.

use std::cell::{Cell, RefCell};

use weir_protocol::compression::Codec;
use weir_protocol::ids::{BrokerId, LeaderEpoch};
use weir_protocol::records::{BatchBuilder, EndTransactionMarker};

use super::*;
use crate::faults::{Operation, Trouble, count, during};
use crate::log::{AppendOrigin, ReadUpperBound};

const ENOSPC: i32 = 28;
const EMFILE: i32 = 24;
const NOW_MS: i64 = 1_700_000_000_000;
/// Longer than every interval and delay of a manager.
const LONG_MS: i64 = 600_000;
const TOPIC: TopicId = Uuid::from_u128(7);

/// A node with two directories. The partition begins in the first.
struct Node {
    _root: tempfile::TempDir,
    config: LogManagerConfig,
    manager: LogManager,
    now_ms: Cell<i64>,
    /// The batches that the log must hold, one record each.
    expected: RefCell<Vec<Vec<u8>>>,
}

/// A step of the partition's life. Returns false if it has to be repeated.
type Step = fn(&Node) -> bool;

const STEPS: [(&str, Step); 7] = [
    ("the creation", Node::create),
    ("appends", Node::append_some),
    ("a flush", Node::flush),
    ("a truncation", Node::truncate),
    ("an aborted transaction", Node::abort_transaction),
    ("the checkpoints", Node::checkpoint),
    ("the move to another directory", Node::change_directory),
];

fn partition() -> TopicPartition {
    TopicPartition::new("t", 0)
}

/// Small segments with an index entry for each batch, so that a few appends write every kind of file.
fn log_config() -> Arc<LogConfig> {
    let config = LogConfig { segment_bytes: 300, index_interval_bytes: 0, ..LogConfig::default() };
    Arc::new(LogConfig { retention_ms: -1, preallocate: true, ..config })
}

fn start(config: &LogManagerConfig) -> LogManager {
    let manager = LogManager::open(config.clone()).unwrap();
    manager.load(&|_, _| Assignment::Ours { topic_id: TOPIC, config: log_config() }, &|_| {});
    manager
}

impl Node {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let dirs = ["first", "second"].map(|dir| root.path().join(dir));
        let mut config = LogManagerConfig::new(dirs.to_vec(), BrokerId(1));
        config.background = false;
        config.disk_reserve_per_mille = 0;
        let manager = start(&config);
        Self { _root: root, config, manager, now_ms: Cell::new(0), expected: RefCell::default() }
    }

    fn log(&self) -> Arc<Log> {
        self.manager.get(&partition()).unwrap()
    }

    /// Does all work that is due.
    fn work(&self) {
        self.now_ms.set(self.now_ms.get() + LONG_MS);
        self.manager.housekeep(self.now_ms.get());
        self.manager.flush_waiting();
    }

    /// Lets the node find out that there is room again.
    fn recover(&self) {
        (0..3).for_each(|_| self.work());
        assert!(self.manager.directory_troubles().is_empty(), "{:?}", self.manager.directory_troubles());
    }

    fn create(&self) -> bool {
        let first = self.manager.dirs()[0].id;
        self.manager.create(&partition(), TOPIC, log_config(), Some(first)).is_ok()
    }

    fn append(&self, mut batch: Vec<u8>, origin: AppendOrigin) -> bool {
        let log = self.log();
        let end = log.log_end_offset();
        match log.append_as_leader(&mut batch, LeaderEpoch(0), origin, NOW_MS) {
            // An earlier attempt at this step got as far as this.
            Ok(info) if info.duplicate => {}
            Ok(_) => self.expected.borrow_mut().push(batch),
            Err(error) => {
                assert_eq!(log.log_end_offset(), end, "refused, and in the log nevertheless: {error}");
                return false;
            }
        }
        log.set_high_watermark(log.log_end_offset());
        true
    }

    fn append_sequence(&self, producer: i64, sequence: i32) -> bool {
        let mut batch = BatchBuilder::new(Codec::None).producer(producer, 0, sequence).transactional(producer == 8);
        batch.append(NOW_MS, Some(b"key"), Some(&[1; 50]), &[]).unwrap();
        self.append(batch.build().unwrap().to_vec(), AppendOrigin::Client)
    }

    fn append_some(&self) -> bool {
        (0..5).all(|sequence| self.append_sequence(7, sequence))
    }

    fn abort_transaction(&self) -> bool {
        let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 };
        let marker = marker.to_batch(8, 0, NOW_MS).unwrap().to_vec();
        self.append_sequence(8, 0) && self.append(marker, AppendOrigin::Coordinator)
    }

    fn flush(&self) -> bool {
        let log = self.log();
        // A flush that finds no room waits for it, and never fails.
        self.manager.commit_flush(&log, log.log_end_offset(), |outcome| outcome.unwrap());
        self.manager.flush_waiting();
        log.flushed_offset() == log.log_end_offset()
    }

    fn truncate(&self) -> bool {
        const KEPT: usize = 3;
        let truncated = self.manager.truncate(&self.log(), Offset(KEPT as i64)).is_ok();
        if truncated {
            self.expected.borrow_mut().truncate(KEPT);
        }
        truncated
    }

    fn checkpoint(&self) -> bool {
        self.work();
        !self.log().owes_checkpoint()
    }

    fn change_directory(&self) -> bool {
        self.copy().is_some()
    }

    /// Copies the log to the second directory, where it replaces the original; `None` if something failed.
    fn copy(&self) -> Option<()> {
        let second = self.manager.dirs()[1].id;
        let Moving::To(copy) = self.manager.begin_move(&partition(), second).ok()? else { return Some(()) };
        let original = self.log();
        while copy.log_end_offset() < original.log_end_offset() {
            let read = original.read(copy.log_end_offset(), u32::MAX, ReadUpperBound::LOG_END, true).ok()?;
            let batches = read.slice.unwrap().to_bytes().unwrap();
            copy.append_as_follower(&batches, LeaderEpoch(0), NOW_MS).ok()?;
        }
        copy.set_high_watermark(original.high_watermark());
        copy.flush(Offset(i64::MAX)).ok()?;
        self.manager.prepare_move(&partition(), &copy).ok()?;
        self.manager.finish_move(&partition(), &copy).ok()
    }

    /// Starts the node again, as after a kill.
    fn check(self) {
        drop(self.manager);
        let manager = start(&self.config);
        let log = manager.get(&partition()).unwrap();
        let (mut from, mut found) = (log.log_start_offset(), Vec::new());
        while from < log.log_end_offset() {
            let read = log.read(from, 0, ReadUpperBound::LOG_END, true).unwrap();
            found.push(read.slice.unwrap().to_bytes().unwrap().to_vec());
            from = from + 1;
        }
        assert_eq!(found, self.expected.into_inner());
    }
}

#[test]
fn a_shortage_at_any_moment_costs_a_repetition_and_no_record() {
    for (operation, os_error) in [(Operation::Open, EMFILE), (Operation::Write, ENOSPC)] {
        for (at, (name, step)) in STEPS.iter().enumerate() {
            let before = |node: &Node| STEPS[..at].iter().for_each(|(name, step)| assert!(step(node), "{name}"));
            let node = Node::new();
            before(&node);
            let operations = count(operation, || assert!(step(&node), "{name}"));
            for after in 0..operations {
                let node = Node::new();
                before(&node);
                let trouble = Trouble { operation, os_error, after };
                let worked = during(&[trouble], || step(&node));
                node.recover();
                assert!(worked || step(&node), "{name} does not work after {after} times {operation:?}");
                STEPS[at + 1..].iter().for_each(|(name, step)| assert!(step(&node), "{name}"));
                node.check();
            }
        }
    }
}

#[test]
fn a_disk_that_fails_at_any_fsync_of_a_move_to_it_takes_no_record_with_it() {
    const EIO: i32 = 5;
    let filled = || {
        let node = Node::new();
        assert!(node.create() && node.append_some() && node.flush());
        node
    };
    let node = filled();
    let fsyncs = count(Operation::Sync, || assert!(node.change_directory()));
    for after in 0..fsyncs {
        let node = filled();
        let end = node.log().log_end_offset();
        during(&[Trouble { operation: Operation::Sync, os_error: EIO, after }], || node.change_directory());
        let Node { manager, mut config, _root, .. } = node;
        // The operator removes the disk.
        if manager.dirs()[1].offline.is_some() {
            config.dirs.pop();
        }
        drop(manager);
        assert_eq!(start(&config).get(&partition()).map(|log| log.log_end_offset()), Some(end), "fsync {after}");
    }
}
