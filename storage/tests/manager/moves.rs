//! Moves of partitions between directories, and starts after a crash during a move.

use std::path::Path;
use std::time::{Duration, SystemTime};

use weir_storage::identity::format_uuid;
use weir_storage::log::ReadUpperBound;
use weir_storage::manager::{MoveError, Moving};

use super::*;

const RECOVERY_POINTS: &str = "recovery-point-offset-checkpoint";

pub(super) fn directory(manager: &LogManager, index: usize) -> Uuid {
    manager.dirs()[index].id
}

/// Starts the move of a partition from the first directory to the second.
pub(super) fn begin(manager: &LogManager, name: &TopicPartition) -> Arc<Log> {
    match manager.begin_move(name, directory(manager, 1)).unwrap() {
        Moving::To(log) => log,
        Moving::Stays => panic!("it lies in the first"),
    }
}

/// Copies the records that `to` lacks, and flushes them.
pub(super) fn copy(from: &Log, to: &Log) {
    while to.log_end_offset() < from.log_end_offset() {
        let slice = from.read(to.log_end_offset(), 1 << 20, ReadUpperBound::LOG_END, true).unwrap().slice.unwrap();
        let mut batches = vec![0; slice.length as usize];
        slice.file.read_exact_at(&mut batches, slice.position).unwrap();
        to.append_as_follower(&batches, LeaderEpoch(i32::MAX), NOW_MS).unwrap();
    }
    to.flush(Offset(i64::MAX)).unwrap();
}

/// A partition of ten records in the first of two directories.
fn node() -> (Node, LogManager, TopicPartition) {
    node_of(2, 0)
}

/// A partition of ten records in one of several directories.
fn node_of(dirs: usize, lies_in: usize) -> (Node, LogManager, TopicPartition) {
    let node = Node::new(dirs);
    let (manager, name) = (node.start(), partition("orders", 0));
    let lies_in = Some(directory(&manager, lies_in));
    let log = manager.create(&name, TOPIC, Arc::new(LogConfig::default()), lies_in).unwrap();
    append_times(&log, 10, 100);
    (node, manager, name)
}

/// Starts while the disk of the first directory fails. The next start finds it as it was.
fn start_without_the_first(node: &Node) -> LogManager {
    let manager = node.open();
    // The marker of a clean stop cannot be removed, because it is a folder here.
    let marker = node.path(0).join(".kafka_cleanshutdown");
    fs::create_dir(&marker).unwrap();
    load(&manager);
    fs::remove_dir(marker).unwrap();
    assert!(manager.dirs()[0].offline.is_some());
    manager
}

/// Copies the partition to a directory, and ends the process between the two renames that complete the move.
fn interrupt_move(node: &Node, manager: LogManager, name: &TopicPartition, to: usize) {
    let Moving::To(future) = manager.begin_move(name, directory(&manager, to)).unwrap() else {
        panic!("it lies there already");
    };
    copy(&manager.get(name).unwrap(), &future);
    manager.prepare_move(name, &future).unwrap();
    let copied = future.dir();
    drop((manager, future));
    fs::rename(copied, node.path(to).join("orders-0")).unwrap();
}

fn end_in(manager: &LogManager, name: &TopicPartition) -> (Option<Uuid>, Offset) {
    let log = manager.get(name).expect("in service");
    (manager.directory_id(&log), log.log_end_offset())
}

#[test]
fn a_partition_that_has_moved_lies_there_and_nowhere_else() {
    let (node, manager, name) = node();
    let future = begin(&manager, &name);
    copy(&manager.get(&name).unwrap(), &future);
    manager.prepare_move(&name, &future).unwrap();
    append(&manager.get(&name).unwrap(), 5);
    copy(&manager.get(&name).unwrap(), &future);
    manager.finish_move(&name, &future).unwrap();
    let second = Some(directory(&manager, 1));
    assert_eq!(end_in(&manager, &name), (second, Offset(11)));
    assert_eq!(append(&manager.get(&name).unwrap(), 5), Offset(11));
    assert!(manager.moves().is_empty());
    manager.housekeep(node.advance(61_000));
    assert_eq!((node.folders(0), node.folders(1)), (vec![], vec!["orders-0".to_owned()]));
    assert!(!node.path(1).join("orders-0/moved-from").exists());
    drop((manager, future));
    assert_eq!(end_in(&node.start(), &name), (second, Offset(12)));
}

#[test]
fn what_was_deleted_for_good_stays_deleted_when_the_process_dies_right_after_a_move() {
    let (node, manager, name) = node();
    let original = manager.get(&name).unwrap();
    let future = begin(&manager, &name);
    copy(&original, &future);
    for log in [&original, &future] {
        log.set_high_watermark(Offset(10));
        log.advance_log_start_offset(Offset(7)).unwrap();
    }
    manager.keep_log_start(&original, |outcome| outcome.unwrap());
    manager.flush_waiting();
    manager.prepare_move(&name, &future).unwrap();
    manager.finish_move(&name, &future).unwrap();
    drop((manager, original, future));
    assert_eq!(node.start().get(&name).unwrap().log_start_offset(), Offset(7));
}

#[test]
fn a_move_begins_anew_after_a_kill() {
    let (node, manager, name) = node();
    let future = begin(&manager, &name);
    copy(&manager.get(&name).unwrap(), &future);
    append(&manager.get(&name).unwrap(), 5);
    drop((manager, future));
    let manager = node.start();
    assert_eq!(manager.moves(), [(name.clone(), directory(&manager, 1))]);
    let future = manager.moving(&name).unwrap().expect("it moves");
    assert_eq!(future.log_end_offset(), Offset(0));
    copy(&manager.get(&name).unwrap(), &future);
    manager.prepare_move(&name, &future).unwrap();
    manager.finish_move(&name, &future).unwrap();
    assert_eq!(end_in(&manager, &name), (Some(directory(&manager, 1)), Offset(11)));
    manager.housekeep(node.advance(61_000));
    assert_eq!((node.folders(0), node.folders(1)), (vec![], vec!["orders-0".to_owned()]));
}

#[test]
fn a_copy_that_missed_a_cut_of_its_original_before_a_kill_is_not_believed() {
    let (node, manager, name) = node();
    let original = manager.get(&name).unwrap();
    let future = begin(&manager, &name);
    copy(&original, &future);
    manager.truncate(&original, Offset(5)).unwrap();
    drop((manager, original, future));
    let manager = node.start();
    let original = manager.get(&name).unwrap();
    // The log grows beyond its former end, with other records than the truncated ones.
    for _ in 5..12 {
        let mut records = batch(200);
        original.append_as_leader(&mut records, LeaderEpoch(4), AppendOrigin::Client, NOW_MS).unwrap();
    }
    let future = manager.moving(&name).unwrap().expect("it moves");
    copy(&original, &future);
    assert_eq!(future.end_offset_for_epoch(LeaderEpoch(0)).unwrap(), (LeaderEpoch(0), Offset(5)));
    assert_eq!(future.size_bytes(), original.size_bytes());
}

#[test]
fn a_second_copy_that_a_kill_left_is_removed() {
    let (node, manager, name) = node();
    let future = begin(&manager, &name);
    let dir = future.dir();
    drop((manager, future));
    let second = node.path(1).join("orders-0.00000000000000000000000000000009-future");
    fs::create_dir(&second).unwrap();
    fs::copy(dir.join("partition.metadata"), second.join("partition.metadata")).unwrap();
    let manager = node.start();
    assert!(manager.moving(&name).unwrap().is_some());
    manager.housekeep(node.advance(61_000));
    assert!(matches!(&node.folders(1)[..], [only] if only.ends_with("-future")), "{:?}", node.folders(1));
}

#[test]
fn of_two_folders_the_one_that_was_moved_to_is_believed() {
    for (from, to) in [(0, 1), (1, 0)] {
        let (node, manager, name) = node_of(2, from);
        interrupt_move(&node, manager, &name, to);
        let manager = node.start();
        assert_eq!(end_in(&manager, &name), (Some(directory(&manager, to)), Offset(10)));
        manager.housekeep(node.advance(0));
        assert_eq!(node.folders(from), Vec::<String>::new());
        assert!(!node.path(to).join("orders-0/moved-from").exists(), "a later move must not meet it");
        let lies_in = |index| manager.directory_id(&create(&manager, &partition("new", index)));
        let fewest = [from, 0].map(|dir| Some(directory(&manager, dir)));
        assert_eq!([0, 1].map(lies_in), fewest, "it has fewer partitions now, and then neither has");
        manager.close(true, BrokerEpoch(1));
        assert!((0..2).all(|dir| node.path(dir).join(".kafka_cleanshutdown").exists()), "no partition is missing");
        assert!(node.checkpoint(from, RECOVERY_POINTS).iter().all(|line| line.starts_with("new ")));
    }
}

#[test]
fn the_folder_that_was_moved_to_is_still_believed_when_a_failed_disk_is_back_with_the_other() {
    let (node, manager, name) = node();
    interrupt_move(&node, manager, &name, 1);
    for start in [start_without_the_first, Node::start] {
        let manager = start(&node);
        assert_eq!(end_in(&manager, &name), (Some(directory(&manager, 1)), Offset(10)));
    }
}

/// Sets the time of the last write to a partition's records an hour back.
fn age(folder: &Path) {
    for name in ["00000000000000000000.log", "partition.metadata"] {
        fs::File::open(folder.join(name))
            .unwrap()
            .set_modified(SystemTime::now() - Duration::from_secs(3_600))
            .unwrap();
    }
}

/// Starts with metadata that registers this directory, and knows only the topic id `TOPIC`.
fn start_registered(node: &Node, index: usize) -> LogManager {
    let (manager, config) = (node.open(), Arc::new(LogConfig::default()));
    let ours = Assignment::Ours { topic_id: TOPIC, config };
    let assign = |_: &TopicPartition, id| if id == Some(TOPIC) { ours.clone() } else { Assignment::Stray };
    let registered = directory(&manager, index);
    manager.load_registered(&assign, &|_| Some(registered), &|_| {});
    manager
}

fn has_stray(node: &Node, dir: usize) -> bool {
    matches!(&node.folders(dir)[..], [only] if only.ends_with("-stray"))
}

#[test]
fn an_original_that_has_served_again_is_not_replaced_by_its_old_copy() {
    let (node, manager, name) = node();
    interrupt_move(&node, manager, &name, 1);
    age(&node.path(1).join("orders-0"));
    let manager = start_registered(&node, 0);
    assert_eq!(end_in(&manager, &name), (Some(directory(&manager, 0)), Offset(10)));
    assert!(has_stray(&node, 1), "{:?}", node.folders(1));
}

#[test]
fn a_folder_from_before_a_move_is_set_aside_only_if_the_metadata_names_the_newer_one() {
    for registered in [0, 1] {
        let (node, manager, name) = node();
        interrupt_move(&node, manager, &name, 1);
        // As if the move had ended long ago, and the first directory were restored from a backup.
        fs::remove_file(node.path(1).join("orders-0/moved-from")).unwrap();
        age(&node.path(0).join("orders-0"));
        let manager = start_registered(&node, registered);
        let is_settled = registered == 1;
        assert_eq!((has_stray(&node, 0), manager.broken_logs().is_empty()), (is_settled, is_settled));
        assert_eq!(manager.get(&name).is_some(), is_settled);
    }
}

/// A partition that has moved to the second directory and starts over there at `offset`, without records. The first
/// directory has its folder from before the move again.
fn emptied_beside_a_backup(offset: Offset) -> (Node, TopicPartition) {
    let (node, manager, name) = node();
    interrupt_move(&node, manager, &name, 1);
    let (original, backup) = (node.path(0).join("orders-0"), node.dirs[0].path().join("backup"));
    age(&original);
    fs::rename(&original, &backup).unwrap();
    let manager = node.start();
    manager.get(&name).unwrap().truncate_fully_and_start_at(offset, NOW_MS).unwrap();
    drop(manager);
    fs::rename(backup, original).unwrap();
    (node, name)
}

#[test]
fn a_folder_from_before_a_move_is_set_aside_although_all_records_have_left_the_newer_one() {
    for end in [Offset(10), Offset(25)] {
        let (node, name) = emptied_beside_a_backup(end);
        let manager = start_registered(&node, 1);
        assert_eq!(end_in(&manager, &name), (Some(directory(&manager, 1)), end));
        assert!(has_stray(&node, 0), "{:?}", node.folders(0));
    }
}

#[test]
fn a_log_that_ends_at_zero_does_not_displace_a_folder_with_records() {
    let (node, name) = emptied_beside_a_backup(Offset(0));
    assert!(matches!(start_registered(&node, 1).status(&name), LogStatus::Failed(_)));
}

#[test]
fn an_emptied_log_does_not_displace_records_that_were_written_later() {
    let (node, name) = emptied_beside_a_backup(Offset(5));
    for name in ["00000000000000000005.log", "partition.metadata"] {
        fs::File::open(node.path(1).join("orders-0").join(name)).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
    }
    assert!(matches!(start_registered(&node, 1).status(&name), LogStatus::Failed(_)));
}

#[test]
fn a_replica_that_was_created_later_displaces_a_folder_although_its_segments_have_their_originals_times() {
    let (node, name) = emptied_beside_a_backup(Offset(10));
    let segment = fs::File::open(node.path(1).join("orders-0/00000000000000000010.log")).unwrap();
    segment.set_modified(SystemTime::UNIX_EPOCH).unwrap();
    let manager = start_registered(&node, 1);
    assert_eq!(end_in(&manager, &name), (Some(directory(&manager, 1)), Offset(10)));
}

#[test]
fn a_folder_of_an_earlier_topic_does_not_keep_its_namesake_out_of_service() {
    let node = Node::new(2);
    let (manager, name) = (node.start(), partition("orders", 0));
    let first = Some(directory(&manager, 0));
    manager.create(&name, Uuid::from_u128(0x6001), Arc::default(), first).unwrap();
    drop(manager);
    let aside = node.dirs[0].path().join("aside");
    fs::rename(node.path(0).join("orders-0"), &aside).unwrap();
    let manager = node.start();
    manager.create(&name, TOPIC, Arc::default(), Some(directory(&manager, 1))).unwrap();
    drop(manager);
    fs::rename(aside, node.path(0).join("orders-0")).unwrap();
    let manager = start_registered(&node, 0);
    assert_eq!(end_in(&manager, &name).0, Some(directory(&manager, 1)));
    assert!(has_stray(&node, 0), "{:?}", node.folders(0));
}

#[test]
fn of_two_folders_of_which_none_was_moved_to_neither_is_believed() {
    let (node, manager, name) = node();
    drop(manager);
    let (from, to) = (node.path(0).join("orders-0"), node.path(1).join("orders-0"));
    fs::create_dir(&to).unwrap();
    for file in fs::read_dir(from).unwrap().map(Result::unwrap) {
        fs::copy(file.path(), to.join(file.file_name())).unwrap();
    }
    fs::write(node.path(1).join(RECOVERY_POINTS), "0\n1\norders 0 7\n").unwrap();
    let manager = node.start();
    assert!(matches!(manager.status(&name), LogStatus::Failed(_)));
    manager.close(true, BrokerEpoch(1));
    assert!((0..2).all(|dir| !node.path(dir).join(".kafka_cleanshutdown").exists()), "neither folder was opened");
    assert_eq!(node.checkpoint(1, RECOVERY_POINTS), ["orders 0 7"], "it may be the one that is kept");
    drop(manager);

    // Once the partition is deleted, a new one of its name gets nothing of either.
    let manager = node.start();
    manager.delete(&name, TOPIC).unwrap();
    let second = Some(directory(&manager, 1));
    manager.create(&name, TOPIC, Arc::new(LogConfig::default()), second).unwrap();
    drop(manager);
    assert_eq!(end_in(&node.start(), &name), (second, Offset(0)));
}

#[test]
fn a_move_back_calls_the_move_off() {
    let (node, manager, name) = node();
    let future = begin(&manager, &name);
    let first = directory(&manager, 0);
    assert!(matches!(manager.begin_move(&name, first).unwrap(), Moving::Stays));
    assert!(manager.moves().is_empty() && manager.moving(&name).unwrap().is_none());
    assert!(matches!(manager.finish_move(&name, &future), Err(MoveError::Absent(_))));
    manager.housekeep(node.advance(61_000));
    assert_eq!(node.folders(1), Vec::<String>::new());
    assert_eq!(end_in(&manager, &name), (Some(first), Offset(10)));
}

#[test]
fn a_copy_goes_with_its_original() {
    let (node, manager, name) = node();
    begin(&manager, &name);
    manager.delete(&name, TOPIC).unwrap();
    manager.housekeep(node.advance(61_000));
    assert_eq!((node.folders(0), node.folders(1)), (vec![], vec![]));
}

#[test]
fn a_copy_whose_original_is_gone_is_set_aside_and_never_served() {
    let (node, manager, name) = node();
    begin(&manager, &name);
    drop(manager);
    fs::remove_dir_all(node.path(0).join("orders-0")).unwrap();
    let manager = node.start();
    assert!(matches!(manager.status(&name), LogStatus::Absent));
    assert!(matches!(&node.folders(1)[..], [only] if only.ends_with("-stray")), "{:?}", node.folders(1));
}

#[test]
fn a_copy_waits_for_an_original_on_a_failed_disk() {
    let (node, manager, name) = node();
    begin(&manager, &name);
    drop(manager);
    assert_eq!(start_without_the_first(&node).moves(), []);
    let manager = node.start();
    assert_eq!(manager.moves(), [(name, directory(&manager, 1))]);
}

#[test]
fn copies_that_belong_to_no_move_are_set_aside_and_kept() {
    let (node, manager, name) = node_of(3, 0);
    begin(&manager, &name);
    drop(manager);
    for (dir, topic) in [(1, Uuid::from_u128(9)), (2, TOPIC)] {
        let folder = node.path(dir).join("orders-0.00000000000000000000000000000009-future");
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join("partition.metadata"), format!("version: 0\ntopic_id: {}", format_uuid(&topic))).unwrap();
    }
    let manager = node.start();
    assert_eq!(manager.moves(), [(name, directory(&manager, 1))]);
    let kinds = |dir| {
        let mut kinds: Vec<_> =
            node.folders(dir).iter().map(|name| name[name.rfind('-').unwrap()..].to_owned()).collect();
        kinds.sort();
        kinds
    };
    assert_eq!((kinds(1), kinds(2)), (vec!["-future".to_owned(), "-stray".to_owned()], vec!["-stray".to_owned()]));
}

#[test]
fn what_is_still_to_be_copied_is_told() {
    let (_node, manager, name) = node();
    let future = begin(&manager, &name);
    let told = || (manager.dirs()[1].copies[0].lag, manager.dirs()[1].copies[0].size_bytes);
    assert_eq!(told(), (10, 0));
    assert_eq!(fs::read_dir(future.dir()).unwrap().count(), 1, "a log without records has no segment");
    copy(&manager.get(&name).unwrap(), &future);
    assert_eq!(told().0, 0);
    assert!(manager.dirs()[1].logs.is_empty());
}

#[test]
fn a_copy_begins_where_its_original_does_and_takes_its_settings() {
    let (_node, manager, name) = node();
    let original = manager.get(&name).unwrap();
    original.set_high_watermark(Offset(10));
    original.advance_log_start_offset(Offset(4)).unwrap();
    let future = begin(&manager, &name);
    assert_eq!((future.log_start_offset(), future.log_end_offset()), (Offset(4), Offset(4)));
    assert!(Arc::ptr_eq(&begin(&manager, &name), &future), "it is one move, however often it is asked for");
    manager.set_config(&name, Arc::new(LogConfig { retention_bytes: 77, ..LogConfig::default() }));
    assert_eq!([original, future].map(|log| log.config().retention_bytes), [77, 77]);
}

#[test]
fn a_move_elsewhere_calls_the_first_one_off() {
    let (node, manager, name) = node_of(3, 0);
    let first = begin(&manager, &name);
    let third = directory(&manager, 2);
    assert!(matches!(manager.begin_move(&name, third).unwrap(), Moving::To(second) if !Arc::ptr_eq(&first, &second)));
    assert_eq!(manager.moves(), [(name.clone(), third)]);
    manager.housekeep(node.advance(61_000));
    assert_eq!((node.folders(1).len(), node.folders(2).len()), (0, 1));
}

#[test]
fn a_partition_is_not_moved_before_it_is_open_nor_from_a_disk_that_has_failed() {
    let (node, manager, name) = node();
    drop(manager);
    let manager = node.open();
    let (to, config) = (directory(&manager, 1), Arc::new(LogConfig::default()));
    let assign = |name: &TopicPartition, _| {
        assert!(matches!(manager.begin_move(name, to), Err(MoveError::Loading(_))));
        Assignment::Ours { topic_id: TOPIC, config: Arc::clone(&config) }
    };
    manager.load(&assign, &|_| {});
    manager.get(&name).unwrap().context().take_offline("fsync", &std::io::Error::from_raw_os_error(5));
    assert!(matches!(manager.begin_move(&name, to), Err(MoveError::Absent(_))));
}

#[test]
fn a_move_does_not_begin_while_something_may_speak_against_it() {
    let (node, manager, name) = node();
    // The `moved-from` file of an earlier move cannot be removed, because it is a folder here.
    fs::create_dir(node.path(0).join("orders-0/moved-from")).unwrap();
    let refused = manager.begin_move(&name, directory(&manager, 1));
    assert!(matches!(refused, Err(MoveError::Io { .. })), "{refused:?}");
    assert_eq!(node.folders(1), Vec::<String>::new());
}
