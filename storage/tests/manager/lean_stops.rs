//! Clean stops that write one checkpoint for a directory, and changes to the directory afterwards.

use weir_protocol::records::patch::set_partition_leader_epoch;
use weir_storage::checkpoint::RECOVERY_POINT_FILE;
use weir_storage::stop_checkpoint::STOP_CHECKPOINT_FILE;

use super::*;

/// The logs with records. Empty ones make up the number from which a stop is lean.
const FILLED: i32 = 3;

/// A stopped node whose filled logs have two batches of a producer.
fn stopped(is_lean: bool) -> Node {
    let node = Node::new(2);
    let manager = node.start();
    for index in 0..256 {
        let log = create_first(&manager, index);
        if index < FILLED {
            append_sequence(&log, 0);
            append_sequence(&log, 1);
        }
    }
    stop(&manager, is_lean);
    node
}

fn create_first(manager: &LogManager, index: i32) -> Arc<Log> {
    manager.create(&partition("t", index), TOPIC, Arc::default(), Some(manager.dirs()[0].id)).unwrap()
}

fn stop(manager: &LogManager, is_lean: bool) {
    if is_lean {
        manager.allow_lean_stop();
    }
    manager.close(true, BrokerEpoch(1));
}

fn assert_whole(node: &Node) {
    let manager = node.start();
    for index in 0..FILLED {
        let log = manager.get(&partition("t", index)).unwrap();
        assert_eq!(log.epoch_for_offset(Offset(1)).unwrap(), Some(LeaderEpoch(0)));
        assert_eq!(append_sequence(&log, 1), Offset(1), "it is known as a duplicate");
    }
}

fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

fn segment(node: &Node, index: i32) -> PathBuf {
    node.path(0).join(format!("t-{index}/00000000000000000000.log"))
}

/// Gives the second batch another leader epoch, and the sequence 2.
fn corrupt_header(node: &Node) {
    edit(&segment(node, 0), |bytes| {
        let second = bytes.len() / 2;
        set_partition_leader_epoch(&mut bytes[second..], 9);
        bytes[second + 56] = 2;
    });
}

#[test]
fn a_stop_writes_the_files_that_earlier_releases_need_unless_it_may_be_lean() {
    let files = |node: &Node| fs::read_dir(node.path(0).join("t-0")).unwrap().count();
    assert_eq!(files(&stopped(false)), 4);
    let node = stopped(true);
    stop(&node.start(), true);
    assert_eq!(files(&node), 2, "the topic id and the batches");
    stop(&node.start(), false);
    assert_eq!(files(&node), 4);
    assert!(!node.path(0).join(STOP_CHECKPOINT_FILE).exists());
    assert_whole(&node);
}

#[test]
fn no_crash_during_a_lean_stop_loses_anything() {
    let mut node = stopped(true);
    for unwritten in [".kafka_cleanshutdown", STOP_CHECKPOINT_FILE, RECOVERY_POINT_FILE] {
        fs::remove_file(node.path(0).join(unwritten)).unwrap();
        for boot in ["boot", "after a power cut"] {
            node.config.boot_id = Some(boot.to_owned());
            assert_whole(&node);
        }
    }
}

#[test]
fn a_corrupt_checkpoint_or_a_moved_folder_loses_nothing() {
    let node = stopped(true);
    edit(&node.path(0).join(STOP_CHECKPOINT_FILE), |bytes| bytes[70] ^= 1);
    fs::rename(node.path(0).join("t-1"), node.path(1).join("t-1")).unwrap();
    assert_whole(&node);
    assert!(node.path(1).join("t-1/00000000000000000002.snapshot").exists());
}

#[test]
fn the_checkpoint_overrules_a_corrupt_header_also_after_crashes() {
    let mut node = stopped(true);
    corrupt_header(&node);
    append(&node.start().get(&partition("t", 0)).unwrap(), 10);
    for boot in ["boot", "after a power cut"] {
        node.config.boot_id = Some(boot.to_owned());
        assert_whole(&node);
    }
}

#[test]
fn without_the_checkpoint_a_corrupt_sequence_makes_no_duplicate() {
    let node = stopped(true);
    corrupt_header(&node);
    fs::remove_file(node.path(0).join(STOP_CHECKPOINT_FILE)).unwrap();
    let producers = node.start().get(&partition("t", 0)).unwrap().active_producers().unwrap();
    assert_eq!(producers[0].last_sequence, 0);
}

#[test]
fn an_entry_does_not_apply_to_a_shortened_log() {
    let node = stopped(true);
    edit(&segment(&node, 1), |bytes| bytes.truncate(bytes.len() / 2));
    edit(&segment(&node, 2), |bytes| bytes.truncate(bytes.len() - 1));
    let manager = node.start();
    let log = manager.get(&partition("t", 1)).unwrap();
    append_sequence(&log, 1);
    assert_eq!(log.log_end_offset(), Offset(2), "the missing batch is no duplicate");
    assert!(matches!(manager.status(&partition("t", 2)), LogStatus::Failed(_)), "flushed records are not truncated");
}

#[test]
fn an_entry_does_not_apply_to_other_batches_of_the_same_offsets_sizes_and_times() {
    let node = stopped(true);
    let manager = node.start();
    manager.get(&partition("t", 0)).unwrap().truncate_to(Offset(0), NOW_MS).unwrap();
    manager.get(&partition("t", 1)).unwrap().truncate_to(Offset(1), NOW_MS).unwrap();
    manager.delete(&partition("t", 2), TOPIC).unwrap();
    for index in (0..FILLED).rev() {
        let log = create_first(&manager, index);
        while log.log_end_offset() < Offset(2) {
            append(&log, 2);
        }
        log.flush(Offset(2)).unwrap();
    }
    // Reusing a name writes the checkpoints.
    manager.delete(&partition("t", 9), TOPIC).unwrap();
    create_first(&manager, 9);
    drop(manager);
    let manager = node.start();
    for index in 0..FILLED {
        let producers = manager.get(&partition("t", index)).unwrap().active_producers().unwrap();
        assert!(producers.iter().all(|producer| producer.last_sequence == 0), "partition {index}");
    }
}
