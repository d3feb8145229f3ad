//! The log cleaner: what it cleans and when, and how it gets on with restarts, truncations, moves and full disks.

use std::collections::BTreeMap;
use std::os::unix::fs::FileExt;
use std::process::Command;
use std::sync::Mutex;

use weir_protocol::records::{EndTransactionMarker, RecordIter};
use weir_storage::config::CleanupPolicy;
use weir_storage::log::ReadUpperBound;
use weir_storage::manager::{CleanerConfig, CleaningStatus, Moving, NextPass, usable_bytes};

use super::moves::{begin, copy, directory};
use super::*;

const CLEANED: &str = "cleaner-offset-checkpoint";
const HORIZONS: &str = "cleaner-horizon-checkpoint";
/// `delete.retention.ms` of the logs.
const RETENTION_MS: i64 = 1_000;
const LARGE_VALUE: &[u8] = &[b'v'; 100_000];
/// So many large values make a log dirty enough.
const ENOUGH: usize = 12;

fn compacted() -> LogConfig {
    LogConfig { cleanup: CleanupPolicy::COMPACT, delete_retention_ms: RETENTION_MS, ..LogConfig::default() }
}

/// Starts with compacted logs, of which everything is committed.
fn start(node: &Node) -> LogManager {
    let manager = start_as_follower(node);
    commit_all(&manager);
    manager
}

/// Starts with compacted logs, of which as much is committed as the last process knew.
fn start_as_follower(node: &Node) -> LogManager {
    let manager = node.open();
    let config = Arc::new(compacted());
    manager.load(&|_, _| Assignment::Ours { topic_id: TOPIC, config: Arc::clone(&config) }, &|_| {});
    manager
}

fn commit_all(manager: &LogManager) {
    for log in manager.logs() {
        log.set_high_watermark(log.log_end_offset());
    }
}

fn name() -> TopicPartition {
    partition("t", 0)
}

fn create_compacted(manager: &LogManager) -> Arc<Log> {
    let first = Some(directory(manager, 0));
    manager.create(&name(), TOPIC, Arc::new(compacted()), first).unwrap()
}

fn put(log: &Log, key: &str, value: Option<&[u8]>) {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(NOW_MS, Some(key.as_bytes()), value, &[]).unwrap();
    let mut records = builder.build().unwrap().to_vec();
    log.append_as_leader(&mut records, LeaderEpoch(0), AppendOrigin::Client, NOW_MS).unwrap();
    log.set_high_watermark(log.log_end_offset());
}

/// Writes so many values of one key that the log has to be cleaned.
fn overwrite(log: &Log) {
    (0..ENOUGH).for_each(|_| put(log, "large", Some(LARGE_VALUE)));
}

/// Offset, key and value of every record.
fn records(log: &Log) -> Vec<(i64, String, Option<Vec<u8>>)> {
    let (mut found, mut next) = (Vec::new(), log.log_start_offset());
    while next < log.log_end_offset() {
        let Some(slice) = log.read(next, 1, ReadUpperBound::LOG_END, true).unwrap().slice else { break };
        let records = RecordIter::new(slice.to_bytes().unwrap(), 64 << 20).unwrap();
        next = Offset(records.header().next_offset());
        for record in records.map(Result::unwrap) {
            let key = String::from_utf8(record.key.unwrap().to_vec()).unwrap();
            found.push((record.offset, key, record.value.map(|value| value.to_vec())));
        }
    }
    found
}

fn has_key(log: &Log, key: &str) -> bool {
    records(log).iter().any(|(_, found, _)| found == key)
}

fn status(manager: &LogManager) -> CleaningStatus {
    manager.cleaning_status(&name()).expect("a compacted partition")
}

fn passes(manager: &LogManager) -> u64 {
    manager.metrics().cleaner_passes.get()
}

#[test]
fn an_overwritten_log_stays_small_and_a_start_does_not_begin_anew() {
    let node = Node::new(1);
    let manager = start(&node);
    let log = create_compacted(&manager);
    for round in 1..=3 {
        put(&log, &format!("small {round}"), Some(b"v"));
        overwrite(&log);
        let before = log.size_bytes();
        manager.clean_due(node.advance(0));
        assert!(log.size_bytes() < 2 * LARGE_VALUE.len() as u64, "{}", log.size_bytes());
        let (status, end) = (status(&manager), log.log_end_offset());
        assert_eq!((status.cleaned_to, passes(&manager)), (end, round));
        assert_eq!(status.last.map(|last| last.bytes_before), Some(before));
        assert_eq!(node.checkpoint(0, CLEANED), [format!("t 0 {end}")]);
        let keys: Vec<_> = records(&log).into_iter().map(|(_, key, _)| key).collect();
        let small = (1..=round).map(|round| format!("small {round}"));
        assert_eq!(keys, small.chain(["large".to_owned()]).collect::<Vec<_>>());
    }
    let end = log.log_end_offset();
    drop((manager, log));

    let manager = start(&node);
    manager.clean_due(node.advance(0));
    assert_eq!((passes(&manager), status(&manager).cleaned_to), (0, end));
    assert!(matches!(status(&manager).next, NextPass::AfterBytes(_)), "{:?}", status(&manager));
}

#[test]
fn a_log_that_is_not_compacted_is_left_alone() {
    let node = Node::new(1);
    let manager = node.start();
    let log = create(&manager, &name());
    overwrite(&log);
    manager.clean_due(node.advance(0));
    assert_eq!((passes(&manager), manager.cleaning_status(&name())), (0, None));
    assert_eq!(manager.clean_soon(&name()).unwrap_err(), "its cleanup.policy is not compact");
    assert!(!node.path(0).join(CLEANED).exists());

    manager.set_config(&name(), Arc::new(compacted()));
    manager.clean_due(node.advance(0));
    assert_eq!(passes(&manager), 1);
}

#[test]
fn what_is_asked_for_is_cleaned_however_little_it_is() {
    let node = Node::new(1);
    let manager = start(&node);
    let log = create_compacted(&manager);
    for (written, left) in [(0, 0), (3, 1), (0, 1)] {
        (0..written).for_each(|_| put(&log, "key", Some(b"v")));
        manager.clean_due(node.advance(0));
        let before = status(&manager).last;
        manager.clean_soon(&name()).unwrap();
        assert_eq!(status(&manager).next, NextPass::Now);
        node.advance(1);
        manager.clean_due(node.advance(0));
        let status = status(&manager);
        assert_ne!(status.last, before, "even a pass over nothing is told");
        assert_ne!(status.next, NextPass::Now);
        assert_eq!(records(&log).len(), left);
    }
}

#[test]
fn a_truncation_takes_the_mark_back_in_memory_and_on_disk() {
    type Truncate = fn(&LogManager, &Log);
    let truncations: [(Truncate, i64, &[&str]); 2] = [
        (|manager, log| assert_eq!(manager.truncate(log, Offset(5)).unwrap(), Offset(0)), 0, &[]),
        (|manager, log| manager.start_over(log, Offset(3)).unwrap(), 3, &["t 0 3"]),
    ];
    for (truncate, end, checkpoint) in truncations {
        let node = Node::new(1);
        let manager = start(&node);
        let log = create_compacted(&manager);
        (0..10).for_each(|key| put(&log, &key.to_string(), Some(b"v")));
        overwrite(&log);
        manager.clean_due(node.advance(0));
        truncate(&manager, &log);
        assert_eq!((log.log_end_offset(), status(&manager).cleaned_to), (Offset(end), Offset(end)));
        assert!(log.owes_checkpoint(), "nothing is appended until the file is written");
        manager.flush_waiting();
        assert!(!log.owes_checkpoint());
        assert_eq!(node.checkpoint(0, CLEANED), checkpoint);
    }
}

#[test]
fn a_record_lives_on_if_a_truncation_takes_its_successor_in_the_middle_of_a_pass() {
    let mut node = Node::new(1);
    let to_cut = Arc::new(Mutex::new(None::<(Arc<Log>, Offset)>));
    let cut = Arc::clone(&to_cut);
    // A pass asks for the other replicas once it has met a tombstone that may go.
    node.config.cleaned_everywhere = Some(Arc::new(move |_: &TopicPartition| {
        if let Some((log, offset)) = cut.lock().unwrap().take() {
            log.truncate_to(offset, NOW_MS).unwrap();
        }
        Ok(Offset(i64::MAX))
    }));
    let manager = start(&node);
    let log = create_compacted(&manager);
    put(&log, "key", Some(b"first"));
    put(&log, "gone", None);
    overwrite(&log);
    manager.clean_due(node.advance(0));
    let successor = log.log_end_offset();
    put(&log, "key", Some(b"second"));
    overwrite(&log);
    *to_cut.lock().unwrap() = Some((Arc::clone(&log), successor));
    manager.clean_due(node.advance(RETENTION_MS));
    assert!(to_cut.lock().unwrap().is_none(), "the pass has asked");
    assert_eq!(log.log_end_offset(), successor);
    assert_eq!(records(&log)[0], (0, "key".to_owned(), Some(b"first".to_vec())));
}

#[test]
fn a_record_lives_on_if_its_successor_is_in_a_transaction_whose_marker_is_not_committed() {
    let node = Node::new(1);
    let manager = start(&node);
    let log = create_compacted(&manager);
    put(&log, "key", Some(b"first"));
    let mut builder = BatchBuilder::new(Codec::None).producer(7, 0, 0).transactional(true);
    builder.append(NOW_MS, Some(b"key"), Some(b"second"), &[]).unwrap();
    let mut second = builder.build().unwrap().to_vec();
    log.append_as_leader(&mut second, LeaderEpoch(0), AppendOrigin::Client, NOW_MS).unwrap();
    let committed = log.set_high_watermark(log.log_end_offset());
    log.roll(NOW_MS).unwrap();
    let marker = EndTransactionMarker { committed: true, coordinator_epoch: 0 };
    let mut marker = marker.to_batch(7, 0, NOW_MS).unwrap().to_vec();
    log.append_as_leader(&mut marker, LeaderEpoch(0), AppendOrigin::Coordinator, NOW_MS).unwrap();
    manager.close(true, BrokerEpoch(1));
    drop((manager, log));

    let manager = start_as_follower(&node);
    let log = manager.get(&name()).unwrap();
    // A start forgets that the marker is not committed.
    assert_eq!((log.high_watermark(), log.last_stable_offset()), (committed, committed));
    manager.clean_soon(&name()).unwrap();
    manager.clean_due(node.advance(0));
    // The next leader may not have the marker. Without it, readers of committed data see the first record alone.
    assert_eq!(records(&log)[0], (0, "key".to_owned(), Some(b"first".to_vec())));
    commit_all(&manager);
    manager.clean_due(node.advance(0));
    assert_eq!(records(&log)[0], (1, "key".to_owned(), Some(b"second".to_vec())));
}

#[test]
fn an_idle_log_loses_its_tombstones_in_time_whatever_process_wrote_them() {
    let node = Node::new(1);
    let manager = start(&node);
    let log = create_compacted(&manager);
    put(&log, "gone", Some(b"v"));
    put(&log, "gone", None);
    overwrite(&log);
    manager.clean_due(node.advance(0));
    assert_eq!(records(&log)[0], (1, "gone".to_owned(), None));
    let due_ms = NOW_MS + RETENTION_MS;
    assert_eq!(status(&manager).next, NextPass::At(due_ms));
    assert_eq!(node.checkpoint(0, HORIZONS), [format!("t 0 {due_ms}")]);
    drop((manager, log));

    let manager = start(&node);
    let log = manager.get(&name()).unwrap();
    assert_eq!(manager.clean_due(node.advance(RETENTION_MS - 1)), due_ms.max(NOW_MS + RETENTION_MS - 1 + 15_000));
    assert!(has_key(&log, "gone"));
    manager.clean_due(node.advance(1));
    assert!(!has_key(&log, "gone"));
}

#[test]
fn the_last_record_stays_without_further_passes_and_goes_once_another_follows() {
    let node = Node::new(1);
    let manager = start(&node);
    let log = create_compacted(&manager);
    overwrite(&log);
    put(&log, "gone", None);
    for _ in 0..4 {
        manager.clean_due(node.advance(RETENTION_MS));
    }
    assert_eq!((has_key(&log, "gone"), passes(&manager)), (true, 2));
    put(&log, "next", Some(b"v"));
    for _ in 0..2 {
        manager.clean_due(node.advance(RETENTION_MS));
    }
    assert_eq!((has_key(&log, "gone"), passes(&manager)), (false, 3));
}

#[test]
fn tombstones_stay_until_all_replicas_were_cleaned() {
    let mut node = Node::new(1);
    let others = Arc::new(Mutex::new(Err("broker 3 does not answer".to_owned())));
    let answer = Arc::clone(&others);
    node.config.cleaned_everywhere = Some(Arc::new(move |_: &TopicPartition| answer.lock().unwrap().clone()));
    let manager = start(&node);
    let log = create_compacted(&manager);
    put(&log, "gone", None);
    overwrite(&log);
    manager.clean_due(node.advance(0));
    manager.clean_due(node.advance(RETENTION_MS));
    assert_eq!(status(&manager).next, NextPass::Blocked("broker 3 does not answer".to_owned()));

    let before = passes(&manager);
    for _ in 0..3 {
        manager.clean_due(node.advance(3_600_000));
    }
    assert_eq!(passes(&manager), before, "nothing is read while the answer is the same");
    assert!(has_key(&log, "gone"));
    *others.lock().unwrap() = Ok(Offset(i64::MAX));
    manager.clean_due(node.advance(3_600_000));
    assert!(!has_key(&log, "gone"));
}

#[test]
fn a_tombstone_that_waits_for_other_replicas_does_not_wait_for_later_ones_too() {
    const DAY_MS: i64 = 86_400_000;
    let mut node = Node::new(1);
    let others = Arc::new(Mutex::new(Err("broker 3 does not answer".to_owned())));
    let answer = Arc::clone(&others);
    node.config.cleaned_everywhere = Some(Arc::new(move |_: &TopicPartition| answer.lock().unwrap().clone()));
    let manager = start(&node);
    let config = LogConfig { delete_retention_ms: DAY_MS, ..compacted() };
    let log = manager.create(&name(), TOPIC, Arc::new(config), None).unwrap();
    for key in ["first", "second"] {
        put(&log, key, None);
        overwrite(&log);
        manager.clean_due(node.advance(DAY_MS / 2));
    }
    manager.clean_due(node.advance(DAY_MS / 2));
    assert_eq!(status(&manager).next, NextPass::Blocked("broker 3 does not answer".to_owned()));
    *others.lock().unwrap() = Ok(Offset(i64::MAX));
    manager.clean_due(node.advance(60_000));
    assert_eq!(["first", "second"].map(|key| has_key(&log, key)), [false, true]);
}

#[test]
fn a_log_is_not_cleaned_while_it_is_copied_and_goes_on_where_it_was_cleaned_to() {
    let node = Node::new(2);
    let manager = start(&node);
    let log = create_compacted(&manager);
    overwrite(&log);
    manager.clean_due(node.advance(0));
    let cleaned_to = status(&manager).cleaned_to;
    overwrite(&log);
    let future = begin(&manager, &name());
    manager.clean_due(node.advance(0));
    assert_eq!(passes(&manager), 1);
    assert!(manager.clean_soon(&name()).unwrap_err().contains("moved to another log directory"));
    copy(&log, &future);
    future.set_high_watermark(log.high_watermark());
    manager.prepare_move(&name(), &future).unwrap();
    manager.finish_move(&name(), &future).unwrap();
    manager.flush_waiting();
    assert_eq!(status(&manager).cleaned_to, cleaned_to);
    assert_eq!([0, 1].map(|dir| node.checkpoint(dir, CLEANED)), [vec![], vec![format!("t 0 {cleaned_to}")]]);
    manager.clean_due(node.advance(0));
    assert_eq!((passes(&manager), records(&future).len()), (2, 1));
}

#[test]
fn a_log_is_cleaned_again_when_its_move_is_called_off() {
    let node = Node::new(2);
    let manager = start(&node);
    let log = create_compacted(&manager);
    overwrite(&log);
    begin(&manager, &name());
    manager.clean_due(node.advance(0));
    assert_eq!(passes(&manager), 0);
    assert!(matches!(manager.begin_move(&name(), directory(&manager, 0)).unwrap(), Moving::Stays));
    manager.clean_due(node.advance(0));
    assert_eq!((passes(&manager), records(&log).len()), (1, 1));
}

#[test]
fn a_log_is_cleaned_again_when_the_directory_that_it_moves_to_fails() {
    let node = Node::new(2);
    let manager = start(&node);
    overwrite(&create_compacted(&manager));
    let future = begin(&manager, &name());
    future.context().take_offline("a write", &std::io::Error::from_raw_os_error(5));
    assert!(manager.moving(&name()).unwrap().is_none());
    manager.clean_due(node.advance(0));
    assert_eq!((passes(&manager), manager.moves()), (1, vec![]));
}

#[test]
fn a_log_that_has_moved_is_clean_only_below_what_could_not_be_read() {
    let node = Node::new(2);
    let manager = start(&node);
    let config = LogConfig { segment_bytes: 300_000, ..compacted() };
    let log = manager.create(&name(), TOPIC, Arc::new(config), Some(directory(&manager, 0))).unwrap();
    (0..5).for_each(|_| put(&log, "large", Some(LARGE_VALUE)));
    put(&log, "twice", Some(b"old"));
    overwrite(&log);
    put(&log, "twice", Some(b"new"));
    let file = fs::File::options().write(true).open(log.dir().join("00000000000000000004.log")).unwrap();
    file.write_all_at(b"x", 5_000).unwrap();
    manager.clean_due(node.advance(0));
    assert_eq!(status(&manager).cleaned_to, Offset(4));
    file.write_all_at(b"v", 5_000).unwrap();

    let future = begin(&manager, &name());
    copy(&log, &future);
    future.set_high_watermark(log.high_watermark());
    manager.prepare_move(&name(), &future).unwrap();
    manager.finish_move(&name(), &future).unwrap();
    overwrite(&future);
    manager.clean_due(node.advance(0));
    let twice: Vec<_> = records(&future).into_iter().filter(|(_, key, _)| key == "twice").collect();
    assert_eq!(twice, [(18, "twice".to_owned(), Some(b"new".to_vec()))]);
}

#[test]
fn a_new_partition_inherits_nothing_from_a_deleted_one_of_its_name() {
    let node = Node::new(1);
    let manager = start(&node);
    overwrite(&create_compacted(&manager));
    manager.clean_due(node.advance(0));
    assert!(status(&manager).last.is_some());
    manager.delete(&name(), TOPIC).unwrap();
    let log = create_compacted(&manager);
    assert_eq!(node.checkpoint(0, CLEANED), [""; 0], "before anything is appended");
    let status = status(&manager);
    assert_eq!((status.cleaned_to, status.last), (Offset(0), None));
    overwrite(&log);
    manager.clean_due(node.advance(0));
    assert_eq!(records(&log).len(), 1);
}

#[test]
fn a_checkpoint_that_is_not_true_or_not_ours_means_a_pass_from_the_beginning() {
    for (file, has_horizons) in
        [("0\n1\nt 0 999\n", true), ("0\n1\nt 0 1\n", true), ("nonsense", true), ("0\n1\nt 0 4\n", false)]
    {
        let node = Node::new(1);
        let manager = start(&node);
        let log = create_compacted(&manager);
        (0..5).for_each(|_| put(&log, "key", Some(b"v")));
        log.advance_log_start_offset(Offset(2)).unwrap();
        manager.close(true, BrokerEpoch(1));
        drop((manager, log));
        fs::write(node.path(0).join(CLEANED), file).unwrap();
        if has_horizons {
            fs::write(node.path(0).join(HORIZONS), "0\n0\n").unwrap();
        }
        let manager = start(&node);
        assert_eq!(status(&manager).cleaned_to, Offset(2), "{file:?}");
        manager.clean_soon(&name()).unwrap();
        manager.clean_due(node.advance(0));
        assert_eq!(records(&manager.get(&name()).unwrap()).len(), 1);
        assert_eq!(node.checkpoint(0, CLEANED), ["t 0 5"]);
    }
}

#[test]
fn a_log_that_was_written_to_since_the_last_start_is_not_cleaned_again() {
    let node = Node::new(1);
    let manager = start(&node);
    overwrite(&create_compacted(&manager));
    manager.clean_due(node.advance(0));
    let cleaned_to = status(&manager).cleaned_to;
    drop(manager);
    for _ in 0..2 {
        let manager = start(&node);
        manager.flush_waiting();
        put(&manager.get(&name()).unwrap(), "small", Some(b"v"));
        assert_eq!(status(&manager).cleaned_to, cleaned_to);
    }
}

#[test]
fn after_a_release_without_a_cleaner_has_used_the_directory_a_log_is_cleaned_from_its_beginning() {
    let node = Node::new(1);
    let manager = start(&node);
    overwrite(&create_compacted(&manager));
    manager.clean_due(node.advance(0));
    drop(manager);
    // Such a release writes no log start that is that of the first segment, and leaves the cleaner's files alone.
    fs::write(node.path(0).join("log-start-offset-checkpoint"), "0\n0\n").unwrap();
    let manager = start(&node);
    assert_eq!(status(&manager).cleaned_to, Offset(0));
    manager.flush_waiting();
    assert_eq!(node.checkpoint(0, CLEANED), [""; 0]);
}

#[test]
fn a_segment_that_cannot_be_read_is_named_and_tried_again_a_day_later() {
    const DAY_MS: i64 = 86_400_000;
    let node = Node::new(1);
    let manager = start(&node);
    let config = LogConfig { segment_bytes: 300_000, ..compacted() };
    let log = manager.create(&name(), TOPIC, Arc::new(config), None).unwrap();
    overwrite(&log);
    let file = fs::File::options().write(true).open(log.dir().join("00000000000000000004.log")).unwrap();
    file.write_all_at(b"x", 5_000).unwrap();
    manager.clean_due(node.advance(0));
    let found = status(&manager);
    assert_eq!(found.unreadable.iter().map(|(offset, _)| *offset).collect::<Vec<_>>(), [Offset(4)]);
    assert_eq!(found.cleaned_to, Offset(4), "other replicas must not rely on more");
    assert_eq!(manager.usage()[0].uncleanable_partitions, 1);
    assert!(log.size_bytes() < 4 * LARGE_VALUE.len() as u64, "the rest is cleaned: {}", log.size_bytes());
    assert_eq!(node.checkpoint(0, CLEANED), ["t 0 4"]);

    file.write_all_at(b"v", 5_000).unwrap();
    manager.clean_due(node.advance(DAY_MS));
    let healed = status(&manager);
    assert_eq!((healed.unreadable, healed.cleaned_to), (vec![], log.log_end_offset()));
    assert_eq!((records(&log).len(), manager.usage()[0].uncleanable_partitions), (1, 0));
}

#[test]
fn the_cleaner_makes_room_on_a_full_disk() {
    let mut node = Node::new(1);
    let manager = start(&node);
    overwrite(&create_compacted(&manager));
    drop(manager);
    // More than is free is kept back, and less than twice as much.
    node.config.disk_reserve_bytes = usable_bytes(&node.path(0)).unwrap() / 2 * 3;
    node.config.disk_reserve_per_mille = 1_000;
    let manager = start(&node);
    assert!(manager.dirs()[0].full);
    manager.clean_due(node.advance(0));
    let log = manager.get(&name()).unwrap();
    assert_eq!(records(&log).len(), 1);
    manager.housekeep(node.advance(0));
    let files = fs::read_dir(log.dir()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let deleted: Vec<_> = files.filter(|name| name.ends_with(".deleted")).collect();
    assert_eq!(deleted, [""; 0], "old files do not wait for their delay");
}

#[test]
fn replaced_segments_do_not_fill_a_disk_with_little_room() {
    let mut node = Node::new(1);
    node.config.disk_reserve_bytes = usable_bytes(node.dirs[0].path()).unwrap().saturating_sub(1 << 30);
    node.config.disk_reserve_per_mille = 1_000;
    let manager = start(&node);
    let config = LogConfig { segment_bytes: 300_000, ..compacted() };
    let log = manager.create(&name(), TOPIC, Arc::new(config), None).unwrap();
    overwrite(&log);
    manager.clean_due(node.advance(0));
    let files = fs::read_dir(log.dir()).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let deleted: Vec<_> = files.filter(|name| name.ends_with(".log.deleted")).collect();
    assert_eq!(deleted, ["00000000000000000010.log.deleted"], "the last one waits for the housekeeper");
}

#[test]
fn on_a_full_disk_a_log_is_cleaned_before_it_is_dirty_enough() {
    let node = Node::new(1);
    let manager = start(&node);
    let log = create_compacted(&manager);
    (0..2 * ENOUGH).for_each(|key| put(&log, &key.to_string(), Some(LARGE_VALUE)));
    manager.clean_due(node.advance(0));
    overwrite(&log);
    manager.clean_due(node.advance(0));
    assert_eq!(passes(&manager), 1);
    log.context().set_full(true);
    manager.clean_due(node.advance(0));
    assert_eq!(passes(&manager), 2);
}

#[test]
fn threads_come_and_go_with_the_settings() {
    let mut node = Node::new(1);
    node.config.background = true;
    let manager = start(&node);
    let log = create_compacted(&manager);
    for threads in [1, 3, 0, 2, 1] {
        manager.set_cleaner_config(CleanerConfig { threads, ..CleanerConfig::default() });
        overwrite(&log);
        let accepted = manager.clean_soon(&name());
        assert_eq!(accepted.is_ok(), threads > 0, "{accepted:?}");
        if threads == 0 {
            assert_eq!(status(&manager).next, NextPass::Never);
            continue;
        }
        weir_wait::until("the pass has ended", || !matches!(status(&manager).next, NextPass::Now | NextPass::Running));
        assert_eq!(records(&log).len(), 1);
    }
    manager.close(true, BrokerEpoch(1));
}

/// The last value of each key.
fn newest(log: &Log) -> BTreeMap<String, Option<Vec<u8>>> {
    records(log).into_iter().map(|(_, key, value)| (key, value)).collect()
}

/// The compacted topics of the first stored format were never cleaned.
#[test]
fn logs_of_released_versions_are_cleaned_like_any_other() {
    let archives = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/released/format-1");
    let archives = fs::read_dir(archives).unwrap().map(|entry| entry.unwrap().path());
    for archive in archives.filter(|path| path.to_string_lossy().ends_with(".tar.xz")) {
        let root = tempfile::tempdir().unwrap();
        let unpacked = Command::new("tar").arg("-xJf").arg(&archive).arg("-C").arg(root.path()).status().unwrap();
        assert!(unpacked.success());
        let dirs = fs::read_dir(root.path()).unwrap().map(|entry| entry.unwrap().path());
        for dir in dirs.filter(|dir| dir.join("meta.properties").exists()) {
            clean_released(&dir);
        }
    }
}

fn clean_released(dir: &Path) {
    let meta = fs::read_to_string(dir.join("meta.properties")).unwrap();
    let node_id = meta.lines().find_map(|line| line.strip_prefix("node.id=")).unwrap().parse().unwrap();
    let mut config = LogManagerConfig::new(vec![dir.to_owned()], BrokerId(node_id));
    (config.background, config.disk_reserve_per_mille) = (false, 0);
    let manager = LogManager::open(config).unwrap();
    let assign = |partition: &TopicPartition, topic_id: Option<TopicId>| {
        let is_compacted = &*partition.topic == "keyed.compact";
        let cleanup = if is_compacted { CleanupPolicy::COMPACT } else { CleanupPolicy::DELETE };
        Assignment::Ours {
            topic_id: topic_id.unwrap(),
            config: Arc::new(LogConfig { cleanup, ..LogConfig::default() }),
        }
    };
    manager.load(&assign, &|_| {});
    commit_all(&manager);
    let mut logs = manager.logs();
    logs.retain(|log| log.config().cleanup.compact);
    assert!(!logs.is_empty(), "{}", dir.display());
    for log in logs {
        let before = newest(&log);
        assert!(records(&log).len() > before.len());
        manager.clean_soon(log.topic_partition()).unwrap();
        manager.clean_due(0);
        assert_eq!(newest(&log), before, "{}", log.topic_partition());
        assert_eq!(records(&log).len(), before.len());
    }
}
