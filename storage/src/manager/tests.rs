//! Random operations on a node's logs, with clocks that jump, full disks, exhausted file handles, and kills.
//!
//! Every answer must hold: a flush or a deletion that was answered survives any kill, and no answer is an error because
//! of a shortage. No directory goes offline. After some time without faults all due tasks are done, whatever the wall
//! clock then says.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use proptest::prelude::*;
use uuid::Uuid;
use weir_protocol::compression::Codec;
use weir_protocol::ids::{BrokerEpoch, BrokerId, LeaderEpoch, Offset, TopicId, TopicPartition};
use weir_protocol::records::{BatchBuilder, batches};

use super::bulk_flush::BULK_FLUSH_LOGS;
use super::*;
use crate::config::CleanupPolicy;
use crate::faults::{Operation, Trouble, amid, count, during, from_now_on, watch};
use crate::identity::CLEAN_SHUTDOWN_FILE;
use crate::log::{AppendOrigin, ReadUpperBound};

const NOW_MS: i64 = 1_700_000_000_000;
const TOPIC: TopicId = Uuid::from_u128(7);
/// Number of logs that random operations change. It is too small for one sync of the file system, which would also wait
/// for the writes of all other programs.
const LOGS: usize = 3;
/// The log that is compacted.
const COMPACTED: usize = 2;
/// Longer than every interval and delay of a manager.
const LONG_MS: i64 = 600_000;

#[derive(Clone, Debug)]
enum Op {
    Append {
        log: usize,
        batches: u8,
    },
    /// Requests a flush of the appended records.
    Flush {
        log: usize,
    },
    /// Deletes records as DeleteRecords does.
    Delete {
        log: usize,
        permille: u16,
    },
    Truncate {
        log: usize,
        permille: u16,
    },
    Pass {
        ms: i64,
    },
    /// Sets the wall clock.
    Step {
        ms: i64,
    },
    /// Does all work that is due, with or without a fault.
    Work {
        trouble: Option<Trouble>,
    },
    /// Cleans the compacted log, with or without a fault.
    Clean {
        trouble: Option<Trouble>,
    },
    Kill {
        trouble: Option<Trouble>,
    },
    Stop,
    /// Lets time pass without faults.
    Settle,
}

fn trouble() -> impl Strategy<Value = Option<Trouble>> {
    const ENOSPC: i32 = 28;
    const EDQUOT: i32 = 122;
    const EMFILE: i32 = 24;
    let kind = prop::sample::select(vec![
        (Operation::Open, EMFILE),
        (Operation::Open, ENOSPC),
        (Operation::Write, ENOSPC),
        (Operation::Write, EDQUOT),
    ]);
    let trouble = (kind, 0u32..6).prop_map(|((operation, os_error), after)| Trouble { operation, os_error, after });
    prop::option::of(trouble)
}

fn op() -> impl Strategy<Value = Op> {
    let log = || 0..LOGS;
    prop_oneof![
        6 => (log(), 1u8..6).prop_map(|(log, batches)| Op::Append { log, batches }),
        3 => log().prop_map(|log| Op::Flush { log }),
        3 => (log(), 0u16..=1000).prop_map(|(log, permille)| Op::Delete { log, permille }),
        1 => (log(), 0u16..1000).prop_map(|(log, permille)| Op::Truncate { log, permille }),
        2 => (1i64..70_000).prop_map(|ms| Op::Pass { ms }),
        1 => (-7_200_000i64..7_200_000).prop_map(|ms| Op::Step { ms }),
        6 => trouble().prop_map(|trouble| Op::Work { trouble }),
        3 => trouble().prop_map(|trouble| Op::Clean { trouble }),
        2 => trouble().prop_map(|trouble| Op::Kill { trouble }),
        1 => Just(Op::Stop),
        1 => Just(Op::Settle),
    ]
}

/// Expected end of a log, and the offsets that answers have promised.
#[derive(Debug, Default)]
struct Promised {
    log_end: i64,
    flushed: Arc<AtomicI64>,
    log_start: Arc<AtomicI64>,
}

struct Node {
    _root: tempfile::TempDir,
    monotonic_ms: Arc<AtomicI64>,
    wall_ms: Arc<AtomicI64>,
    config: LogManagerConfig,
    manager: Option<LogManager>,
    promised: Vec<Promised>,
    asked: i64,
    answered: Arc<AtomicI64>,
}

/// The settings of each log: log 0 is flushed within a second, retention deletes everything committed of log 1, log 2 is
/// compacted, the others have nothing of it.
fn log_config(log: usize) -> Arc<LogConfig> {
    let config = LogConfig { segment_bytes: 500, retention_ms: -1, ..LogConfig::default() };
    Arc::new(match log {
        0 => LogConfig { flush_ms: 1_000, ..config },
        1 => LogConfig { retention_bytes: 0, ..config },
        COMPACTED => LogConfig { cleanup: CleanupPolicy::COMPACT, ..config },
        _ => config,
    })
}

fn name(log: usize) -> TopicPartition {
    TopicPartition::new("t", log as i32)
}

impl Node {
    fn new() -> Self {
        let root = tempfile::tempdir().unwrap();
        let (monotonic_ms, wall_ms) = (Arc::new(AtomicI64::new(0)), Arc::new(AtomicI64::new(NOW_MS)));
        let mut config = LogManagerConfig::new(vec![root.path().join("data")], BrokerId(1));
        let time = Arc::clone(&monotonic_ms);
        config.monotonic_clock = Arc::new(move || time.load(Ordering::Relaxed));
        let time = Arc::clone(&wall_ms);
        config.clock = Arc::new(move || time.load(Ordering::Relaxed));
        config.background = false;
        config.boot_id = Some("boot".to_owned());
        config.disk_reserve_per_mille = 0;
        let promised = (0..BULK_FLUSH_LOGS).map(|_| Promised::default()).collect();
        let answered = Arc::default();
        let mut node = Self { _root: root, monotonic_ms, wall_ms, config, manager: None, promised, asked: 0, answered };
        node.start(None);
        for log in 0..BULK_FLUSH_LOGS {
            node.manager().create(&name(log), TOPIC, log_config(log), None).unwrap();
        }
        node
    }

    fn manager(&self) -> &LogManager {
        self.manager.as_ref().unwrap()
    }

    fn log(&self, log: usize) -> Arc<Log> {
        // `create` opens a log that the start could not. There is no other replica, so all records are committed.
        let log = self.manager().create(&name(log), TOPIC, log_config(log), None).unwrap();
        log.set_high_watermark(log.log_end_offset());
        log
    }

    fn start(&mut self, trouble: Option<Trouble>) {
        // Requests that waited for an answer ended with the process.
        (self.asked, self.answered) = (0, Arc::default());
        let manager = LogManager::open(self.config.clone()).unwrap();
        let assign = |partition: &TopicPartition, _| {
            // The thread that is about to open the partition has faults of its own.
            from_now_on(trouble.as_slice());
            let config = log_config(partition.partition.0 as usize);
            Assignment::Ours { topic_id: TOPIC, config }
        };
        during(trouble.as_slice(), || manager.load(&assign, &|_| {}));
        self.manager = Some(manager);
    }

    fn work(&self) {
        self.manager().housekeep(self.monotonic_ms.load(Ordering::Relaxed));
        self.manager().flush_waiting();
    }

    /// Has the cleaner look at the logs, and clean those that are due.
    fn look_for_work(&self) {
        self.manager().clean_due(self.monotonic_ms.load(Ordering::Relaxed));
    }

    fn pass(&self, ms: i64) {
        self.monotonic_ms.fetch_add(ms, Ordering::Relaxed);
        self.wall_ms.fetch_add(ms, Ordering::Relaxed);
    }

    /// A waker that counts the answer, which must not be an error, and records the offset that it promises.
    fn waker(&mut self, promise: Arc<AtomicI64>, offset: i64) -> impl FnOnce(io::Result<()>) + Send + 'static {
        self.asked += 1;
        let answered = Arc::clone(&self.answered);
        move |outcome| {
            outcome.unwrap();
            answered.fetch_add(1, Ordering::Relaxed);
            promise.fetch_max(offset, Ordering::Relaxed);
        }
    }

    fn append(&mut self, at: usize) {
        let mut batch = BatchBuilder::new(Codec::None);
        batch.append(self.wall_ms.load(Ordering::Relaxed), Some(b"key"), Some(&[1; 100]), &[]).unwrap();
        let (log, mut batch) = (self.log(at), batch.build().unwrap().to_vec());
        let now_ms = self.wall_ms.load(Ordering::Relaxed);
        let info = log.append_as_leader(&mut batch, LeaderEpoch(0), AppendOrigin::Coordinator, now_ms).unwrap();
        assert_eq!(info.first_offset.0, self.promised[at].log_end);
        self.promised[at].log_end += 1;
        log.set_high_watermark(log.log_end_offset());
    }

    fn flush(&mut self, at: usize) {
        let log = self.log(at);
        let waker = self.waker(Arc::clone(&self.promised[at].flushed), log.log_end_offset().0);
        self.manager().commit_flush(&log, log.log_end_offset(), waker);
    }

    fn apply(&mut self, op: &Op) {
        match *op {
            Op::Append { log, batches } => {
                // A log takes appends again once the housekeeper has found room.
                self.work_until_there_is_room();
                (0..batches).for_each(|_| self.append(log));
            }
            Op::Flush { log } => self.flush(log),
            Op::Delete { log: at, permille } => {
                let log = self.log(at);
                let (start, end) = (log.log_start_offset().0, log.high_watermark().0);
                let before = start + (end - start) * i64::from(permille) / 1000;
                log.advance_log_start_offset(Offset(before)).unwrap();
                let waker = self.waker(Arc::clone(&self.promised[at].log_start), before);
                self.manager().keep_log_start(&log, waker);
            }
            Op::Truncate { log: at, permille } => {
                let log = self.log(at);
                let (start, end) = (log.log_start_offset().0, log.log_end_offset().0);
                let end = self.manager().truncate(&log, Offset(start + (end - start) * i64::from(permille) / 1000));
                let end = end.unwrap().0;
                // A follower waits for the checkpoint before it appends. Earlier flushes are answered by then, and
                // promise no truncated record.
                self.settle();
                let promised = &mut self.promised[at];
                promised.log_end = end;
                promised.flushed.fetch_min(end, Ordering::Relaxed);
                promised.log_start.fetch_min(log.log_start_offset().0, Ordering::Relaxed);
                assert!(!log.owes_checkpoint());
            }
            Op::Pass { ms } => self.pass(ms),
            Op::Step { ms } => drop(self.wall_ms.fetch_add(ms, Ordering::Relaxed)),
            Op::Work { trouble } => during(trouble.as_slice(), || self.work()),
            Op::Clean { trouble } => self.clean(trouble),
            Op::Kill { trouble } => {
                self.manager = None;
                self.start(trouble);
                self.work_until_there_is_room();
            }
            Op::Stop => {
                self.manager().close(true, BrokerEpoch(1));
                self.manager = None;
                self.start(None);
            }
            Op::Settle => self.settle(),
        }
    }

    /// Cleans the compacted log. Without a fault, one record of its key is left.
    fn clean(&self, trouble: Option<Trouble>) {
        let log = self.log(COMPACTED);
        self.manager().clean_soon(&name(COMPACTED)).unwrap();
        during(trouble.as_slice(), || self.look_for_work());
        if trouble.is_none() && !log.context().is_out_of_room() {
            assert_eq!(self.manager().cleaning_status(&name(COMPACTED)).unwrap().cleaned_to, log.log_end_offset());
            let read = log.read(log.log_start_offset(), u32::MAX, ReadUpperBound::LOG_END, true).unwrap();
            let bytes = read.slice.map(|slice| slice.to_bytes().unwrap()).unwrap_or_default();
            let records: i32 = batches(&bytes).map(|batch| batch.unwrap().0.records_count).sum();
            assert!(records <= 1, "{records} records of one key in a segment");
        }
    }

    fn work_until_there_is_room(&self) {
        self.pass(DISK_FULL_CHECK_MS);
        self.work();
        self.pass(DISK_FULL_CHECK_MS);
        self.work();
        assert!(self.manager().nearly_full_directories().is_empty());
    }

    fn settle(&self) {
        for _ in 0..3 {
            self.pass(LONG_MS);
            self.work();
        }
        assert_eq!(self.answered.load(Ordering::Relaxed), self.asked, "every request has its answer");
        let timed = self.log(0);
        assert_eq!(timed.flushed_offset(), timed.log_end_offset());
        let brief = self.log(1);
        assert_eq!((brief.log_start_offset(), brief.size_bytes()), (brief.log_end_offset(), 0));
        for log in (0..LOGS).map(|log| self.log(log)) {
            let names = fs::read_dir(log.dir()).unwrap().map(|entry| entry.unwrap().path());
            let left: Vec<PathBuf> = names.filter(|path| path.to_string_lossy().ends_with(".deleted")).collect();
            assert_eq!(left, Vec::<PathBuf>::new());
            assert_eq!(log.kept_log_start_offset(), log.log_start_offset(), "checkpoints are written");
        }
    }

    fn check(&self) {
        for (at, promised) in self.promised.iter().enumerate() {
            let log = self.log(at);
            assert_eq!(log.log_end_offset().0, promised.log_end);
            assert!(log.log_start_offset().0 >= promised.log_start.load(Ordering::Relaxed), "deleted records are back");
            assert!(log.log_end_offset().0 >= promised.flushed.load(Ordering::Relaxed));
        }
        assert!(self.manager().dirs().iter().all(|dir| dir.offline.is_none()), "{:?}", self.manager().dirs());
    }
}

#[test]
fn a_disk_that_does_not_answer_is_out_of_service_until_it_does() {
    let node = Node::new();
    let (manager, log) = (node.manager(), node.log(0));
    let id = manager.dirs()[0].id;
    let (began, patience) = (Instant::now(), Duration::from_secs(2));
    let look = |after_ms| manager.look_for_stalls(began + Duration::from_millis(after_ms), patience);
    assert_eq!((look(0), manager.has_stalled(), manager.online_directories()), (false, false, vec![id]));
    assert_eq!((manager.online_directories(), manager.directory_troubles()), (vec![id], vec![]));

    let change = log.context().changing();
    assert_eq!([0, 1_999, 2_000, 2_500].map(look), [false, false, true, false], "true only when the state changes");
    assert_eq!((manager.has_stalled(), manager.online_directories()), (true, vec![]));
    let path = node.config.dirs[0].display();
    assert_eq!(manager.directory_troubles(), [format!("log directory {path}: its disk does not answer")]);
    assert!(log.flush(Offset(i64::MAX)).is_err() && manager.delete(&name(0), TOPIC).is_err());

    drop(change);
    assert!(look(3_000) && !look(3_001) && !manager.has_stalled());
    assert_eq!((manager.online_directories(), manager.directory_troubles()), (vec![id], vec![]));
    log.flush(Offset(i64::MAX)).unwrap();
    manager.delete(&name(0), TOPIC).unwrap();

    let change = log.context().changing();
    log.context().take_offline("a write", &io::Error::from_raw_os_error(5));
    assert_eq!([4_000, 9_000].map(look), [false, false], "it has failed for good");
    drop(change);
    assert!(!look(10_000) && manager.online_directories().is_empty());
}

#[test]
fn a_truncation_owes_a_checkpoint_during_the_write_of_higher_offsets_and_after_its_failure() {
    type Write = fn(&Directory, &[Arc<Log>]) -> io::Result<u64>;
    let files: [Write; 3] =
        [checkpoints::write_recovery_points, checkpoints::write_log_starts, checkpoints::write_cleaned_marks];
    for write in files {
        let mut node = Node::new();
        (0..2).for_each(|_| node.append(0));
        let log = node.log(0);
        log.flush(Offset(2)).unwrap();
        log.advance_log_start_offset(Offset(1)).unwrap();
        log.set_cleaned_mark(crate::log::CleanedMark { offset: Offset(2), ..log.cleaned_mark() });
        let directory = &node.manager().shared.directories[0];
        let logs = [Arc::clone(&log)];
        let truncate = move || {
            log.truncate_fully_and_start_at(Offset(0), NOW_MS).unwrap();
            assert!(log.owes_checkpoint());
            // The file gets its name, and then the folder cannot be opened for its sync.
            from_now_on(&[Trouble { operation: Operation::Open, os_error: 24, after: 0 }]);
        };
        during(&[], || amid(Operation::Write, truncate, || write(directory, &logs))).unwrap_err();
        assert!(logs[0].owes_checkpoint());
        write(directory, &logs).unwrap();
        assert!(!logs[0].owes_checkpoint());
    }
}

/// A manager of two directories without partitions.
fn two_directories() -> (tempfile::TempDir, LogManager) {
    let root = tempfile::tempdir().unwrap();
    let dirs = ["first", "second"].map(|dir| root.path().join(dir));
    let mut config = LogManagerConfig::new(dirs.to_vec(), BrokerId(1));
    config.background = false;
    config.disk_reserve_per_mille = 0;
    let manager = LogManager::open(config).unwrap();
    manager.load(&|_, _| Assignment::Stray, &|_| {});
    (root, manager)
}

#[test]
fn disks_that_stop_answering_together_are_all_out_of_service() {
    let (_root, manager) = two_directories();
    let (began, patience) = (Instant::now(), Duration::from_secs(2));
    let look = |after_ms| manager.look_for_stalls(began + Duration::from_millis(after_ms), patience);
    let changes: Vec<_> = manager.shared.directories.iter().map(|directory| directory.context.changing()).collect();
    assert_eq!(([0, 2_000].map(look), manager.online_directories()), ([false, true], vec![]));
    drop(changes);
    assert_eq!((look(2_500), manager.online_directories().len()), (true, 2));
}

#[test]
fn a_new_partition_goes_where_there_is_room() {
    let (_root, manager) = two_directories();
    let ids = manager.online_directories();
    let lies_in = |index| manager.directory_id(&manager.create(&name(index), TOPIC, log_config(index), None).unwrap());
    assert_eq!(lies_in(0), Some(ids[0]));
    manager.shared.directories[1].context.run_out_of_room();
    assert_eq!(lies_in(1), Some(ids[0]), "the other has fewer partitions, and a full disk");
}

#[test]
fn the_end_of_a_move_keeps_no_other_partition_waiting_for_its_disks() {
    let (_root, manager) = two_directories();
    let ids = manager.online_directories();
    manager.create(&name(0), TOPIC, log_config(0), Some(ids[0])).unwrap();
    let Moving::To(copy) = manager.begin_move(&name(0), ids[1]).unwrap() else { panic!("it lies in the first") };
    manager.prepare_move(&name(0), &copy).unwrap();
    let shared = Arc::clone(&manager.shared);
    let is_free = move |operation| assert!(shared.logs.try_write().is_some(), "{operation:?} under the lock");
    watch(is_free, || manager.finish_move(&name(0), &copy)).unwrap();
}

#[test]
fn a_disk_without_room_is_full_until_it_can_be_written() {
    const EDQUOT: i32 = 122;
    let node = Node::new();
    // A checkpoint that is still to be written would find out by itself.
    node.work();
    node.log(0).context().run_out_of_room();
    // The file system has free space, and a quota forbids its use.
    let quota = Trouble { operation: Operation::Write, os_error: EDQUOT, after: 0 };
    for _ in 0..3 {
        node.pass(DISK_FULL_CHECK_MS);
        during(&[quota], || node.work());
        assert_eq!((node.manager().nearly_full_directories().len(), node.manager().directory_troubles().len()), (1, 1));
    }
    node.work_until_there_is_room();
}

#[test]
fn a_partition_that_a_full_disk_kept_closed_opens_on_request_once_there_is_room() {
    const ENOSPC: i32 = 28;
    let mut node = Node::new();
    node.append(0);
    node.manager = None;
    node.start(Some(Trouble { operation: Operation::Open, os_error: ENOSPC, after: 0 }));
    let request = || node.manager().create(&name(0), TOPIC, log_config(0), None);
    assert!(matches!(request(), Err(CreateError::DirectoryNotOnline(_))));
    node.work_until_there_is_room();
    assert_eq!(request().unwrap().log_end_offset(), Offset(1));
}

#[test]
fn what_waits_for_the_disk_while_something_is_short_has_its_answer_once_that_is_over() {
    let no_handles = Trouble { operation: Operation::Open, os_error: 24, after: 0 };
    for logs in [1, BULK_FLUSH_LOGS] {
        let mut node = Node::new();
        for log in 0..BULK_FLUSH_LOGS {
            node.append(log);
            // Without a roll, a sync of the file system would open no file.
            node.log(log).roll(node.wall_ms.load(Ordering::Relaxed)).unwrap();
        }
        (0..logs).for_each(|log| node.flush(log));
        node.apply(&Op::Delete { log: 2, permille: 1000 });
        let answered = |node: &Node| node.answered.load(Ordering::Relaxed);
        for _ in 0..2 {
            during(&[no_handles], || node.manager().flush_waiting());
            assert_eq!(answered(&node), 0);
        }
        node.manager().flush_waiting();
        assert_eq!(answered(&node), node.asked);
        assert!((0..logs).all(|log| node.log(log).flushed_offset() == Offset(1)));
    }
}

#[test]
fn a_start_without_a_handle_for_the_directory_is_refused_and_does_not_fail_its_flushes_later() {
    let mut node = Node::new();
    node.manager = None;
    let no_handles = Trouble { operation: Operation::Open, os_error: 24, after: 0 };
    let refused = during(&[no_handles], || LogManager::open(node.config.clone())).expect_err("no handle");
    assert!(refused.to_string().ends_with("raise the limit of open files (ulimit -n)"), "{refused}");
    node.start(None);
    for log in 0..BULK_FLUSH_LOGS {
        node.append(log);
        node.flush(log);
    }
    node.manager().flush_waiting();
    node.check();
    assert_eq!(node.answered.load(Ordering::Relaxed), node.asked);
}

#[test]
fn logs_that_wait_share_one_sync_of_their_file_system_if_they_are_many() {
    let syncs = |logs: usize| {
        let mut node = Node::new();
        node.work();
        for log in 0..logs {
            node.append(log);
            node.flush(log);
        }
        count(Operation::Sync, || node.manager().flush_waiting())
    };
    assert_eq!(syncs(BULK_FLUSH_LOGS), 1);
    assert!(syncs(BULK_FLUSH_LOGS - 1) >= BULK_FLUSH_LOGS as u32 - 1);
}

#[test]
fn a_file_system_that_does_not_sync_makes_nothing_durable() {
    let mut node = Node::new();
    let (answer, answers) = std::sync::mpsc::channel();
    for at in 0..BULK_FLUSH_LOGS {
        node.append(at);
        let answer = answer.clone();
        node.manager().commit_flush(&node.log(at), Offset(1), move |outcome| answer.send(outcome.is_ok()).unwrap());
    }
    let failing = Trouble { operation: Operation::Sync, os_error: 5, after: 0 };
    during(&[failing], || node.manager().flush_waiting());
    assert_eq!(answers.try_iter().collect::<Vec<_>>(), [false; BULK_FLUSH_LOGS]);
    assert!(node.manager().online_directories().is_empty());
}

#[test]
fn a_node_goes_by_the_clock_of_its_host() {
    let config = LogManagerConfig::new(Vec::new(), BrokerId(1));
    assert!((config.clock)() > NOW_MS);
}

#[test]
fn the_first_flush_makes_the_id_of_the_topic_durable_and_no_later_one() {
    let mut node = Node::new();
    let log = node.log(0);
    let syncs = || count(Operation::Sync, || partition_metadata::sync_before_first_flush(&log).unwrap());
    node.append(0);
    assert_eq!(syncs(), 1);
    log.flush(Offset(1)).unwrap();
    node.append(0);
    assert_eq!(syncs(), 0);
}

#[test]
fn nothing_is_durable_where_the_id_of_the_topic_cannot_be_opened() {
    let mut node = Node::new();
    node.append(0);
    let log = node.log(0);
    let file = log.dir().join(PARTITION_METADATA_FILE);
    fs::remove_file(&file).unwrap();
    std::os::unix::fs::symlink(&file, &file).unwrap();
    assert!(partition_metadata::sync_before_first_flush(&log).is_err());
    node.manager().close(true, BrokerEpoch(1));
    assert!(!node.config.dirs[0].join(CLEAN_SHUTDOWN_FILE).exists());
}

#[test]
fn background_work_sees_an_acknowledgement_that_waits_for_its_disk() {
    let mut node = Node::new();
    let (answer, answers) = std::sync::mpsc::channel();
    node.append(0);
    let folder = std::fs::File::open(node.log(0).context().path()).unwrap();
    let waker = move |_| answer.send(weir_os::budget::disk::is_awaited(&folder)).unwrap();
    node.manager().commit_flush(&node.log(0), Offset(1), waker);
    node.manager().flush_waiting();
    assert_eq!(answers.try_recv(), Ok(true));
}

#[test]
fn the_id_of_a_topic_that_could_not_be_made_durable_is_not_taken_for_durable_later() {
    // The kernel drops the pages that it could not write, and a second fsync succeeds without them.
    for os_error in [5, 28] {
        let mut node = Node::new();
        let (answer, answers) = std::sync::mpsc::channel();
        node.append(0);
        node.manager().commit_flush(&node.log(0), Offset(1), move |outcome| answer.send(outcome.is_ok()).unwrap());
        let failing = Trouble { operation: Operation::Sync, os_error, after: 0 };
        during(&[failing], || node.manager().flush_waiting());
        assert_eq!(answers.try_iter().collect::<Vec<_>>(), [false]);
        assert!(node.manager().online_directories().is_empty());
    }
}

#[test]
fn a_flush_that_did_not_happen_when_it_was_due_is_asked_for_again() {
    let full: fn(&Node) = |node| {
        let flush = || Waiting { log: node.log(1), up_to: Offset(0), waker: None };
        while node.manager().shared.directories[0].flushes.push(flush()).is_ok() {}
        node.work();
        assert_eq!(node.log(0).flushed_offset(), Offset(0), "the queue was full");
    };
    let stalled: fn(&Node) = |node| {
        let log = node.log(0);
        log.context().set_stalled(true);
        assert_eq!(count(Operation::Sync, || node.work()), 0, "no thread waits for a disk that does not answer");
        log.context().set_stalled(false);
    };
    for trouble in [full, stalled] {
        let mut node = Node::new();
        node.append(0);
        node.work();
        assert!(node.log(0).context().take_activity(), "nothing is written from here on");
        node.pass(1_000);
        trouble(&node);
        node.pass(1_000);
        node.work();
        assert_eq!(node.log(0).flushed_offset(), Offset(1));
    }
}

#[test]
fn a_slow_flusher_gets_one_request_for_each_log_that_is_due() {
    let mut node = Node::new();
    node.append(0);
    for _ in 0..5 {
        node.manager().housekeep(node.monotonic_ms.load(Ordering::Relaxed));
        node.pass(1_000);
    }
    assert_eq!(node.manager().shared.directories[0].flushes.take().waiting.len(), 1);
}

#[test]
fn the_housekeeper_wakes_for_the_first_change_after_a_rest_and_for_a_disk_without_room() {
    let mut node = Node::new();
    let alarm = Arc::clone(&node.manager().shared.alarm);
    alarm.wait(0);
    let (began, rest) = (Instant::now(), Duration::from_millis(20));
    assert!(alarm.wait(rest.as_millis() as i64) && began.elapsed() >= rest, "nothing wakes it");
    node.append(0);
    assert!(alarm.wait(i64::MAX), "without the alarm it sleeps for a day");
    node.log(0).context().run_out_of_room();
    assert!(alarm.wait(i64::MAX));
    let shared = &node.manager().shared;
    relief::look_at_disk(shared, &shared.directories[0]);
    assert!(node.manager().nearly_full_directories().is_empty());
    assert!(alarm.wait(i64::MAX), "a disk that is full or has room again changes what is due");
    alarm.close();
    assert!(!alarm.wait(i64::MAX));
}

#[test]
fn the_cleaner_reads_no_file_of_a_log_at_rest() {
    let mut node = Node::new();
    let config = log_config(COMPACTED);
    let config = LogConfig { max_compaction_lag_ms: LONG_MS, min_cleanable_dirty_ratio: 1.0, ..(*config).clone() };
    node.manager().set_config(&name(COMPACTED), Arc::new(config));
    (0..10).for_each(|_| node.append(COMPACTED));
    let opened = |node: &Node| {
        node.log(COMPACTED).close_handles();
        count(Operation::Open, || node.look_for_work())
    };
    assert!(opened(&node) > 0, "the age of the oldest record");
    node.pass(LONG_MS / 2);
    assert_eq!(opened(&node), 0);
    node.append(COMPACTED);
    assert!(opened(&node) > 0);
    node.pass(LONG_MS / 2);
    node.look_for_work();
    assert_eq!(node.manager().metrics().cleaner_passes.get(), 1, "its time has come");
}

#[test]
fn a_pass_that_was_prepared_before_a_request_does_not_answer_it() {
    let mut node = Node::new();
    (0..10).for_each(|_| node.append(COMPACTED));
    node.flush(COMPACTED);
    node.manager().flush_waiting();
    // The recovery point of another log is still to be written.
    node.append(0);
    node.flush(0);
    node.manager().flush_waiting();

    let (log, shared) = (node.log(COMPACTED), Arc::clone(&node.manager().shared));
    let mut batch = BatchBuilder::new(Codec::None);
    batch.append(NOW_MS, Some(b"key"), Some(b"last"), &[]).unwrap();
    let mut batch = Some(batch.build().unwrap().to_vec());
    let written = Arc::clone(&log);
    let request = move || {
        if let Some(mut batch) = batch.take() {
            written.append_as_leader(&mut batch, LeaderEpoch(0), AppendOrigin::Coordinator, NOW_MS).unwrap();
            written.set_high_watermark(written.log_end_offset());
            shared.cleaning.request(&written).unwrap();
        }
    };
    amid(Operation::Sync, request, || node.look_for_work());
    assert_eq!(log.log_end_offset(), Offset(11));
    assert_eq!(node.manager().cleaning_status(&name(COMPACTED)).unwrap().cleaned_to, Offset(11));
}

#[test]
fn a_log_that_cannot_be_made_durable_is_left_alone_for_a_while() {
    const ENOSPC: i32 = 28;
    let mut node = Node::new();
    (0..10).for_each(|_| node.append(COMPACTED));
    let full = Trouble { operation: Operation::Write, os_error: ENOSPC, after: 0 };
    during(&[full], || node.look_for_work());
    let passes = [0, 59_999, 1].map(|ms| {
        node.pass(ms);
        node.look_for_work();
        node.manager().metrics().cleaner_passes.get()
    });
    assert_eq!(passes, [0, 0, 1]);
}

#[test]
fn the_cleaner_hears_of_logs_that_it_has_passed_over() {
    let mut node = Node::new();
    (0..10).for_each(|_| node.append(COMPACTED));
    let log = node.log(COMPACTED);
    let copied = log.keep_segments();
    node.look_for_work();
    log.context().take_activity();
    drop(copied);
    assert!(log.context().is_active(), "the housekeeper passes it on");

    log.context().set_stalled(true);
    node.look_for_work();
    node.pass(1);
    assert_eq!(node.manager().cleaner_state().since_look_ms, 0, "it waits for news");
    assert!(node.manager().look_for_stalls(Instant::now(), Duration::from_secs(1)), "the disk answers");
    assert_eq!(node.manager().cleaner_state().since_look_ms, 1);
    assert_eq!(node.manager().metrics().cleaner_passes.get(), 0);
    node.look_for_work();
    assert_eq!(node.manager().metrics().cleaner_passes.get(), 1);
}

/// The number of cases, which `PROPTEST_CASES` overrides.
fn settings() -> ProptestConfig {
    let asked = std::env::var_os("PROPTEST_CASES").is_some();
    let default = ProptestConfig::default();
    ProptestConfig { cases: if asked { default.cases } else { 48 }, failure_persistence: None, ..default }
}

proptest! {
    #![proptest_config(settings())]

    #[test]
    fn what_was_promised_holds_and_what_is_due_is_done(ops in prop::collection::vec(op(), 1..40)) {
        let mut node = Node::new();
        for op in &ops {
            node.apply(op);
            node.check();
        }
    }
}
