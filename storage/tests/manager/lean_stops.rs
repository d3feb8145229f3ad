//! Clean stops that omit the files of tiny logs, and changes to the directory before the next start.

use weir_protocol::records::patch::set_partition_leader_epoch;
use weir_storage::checkpoint::{OMITTED_EPOCHS_FILE, RECOVERY_POINT_FILE};

use super::*;

/// The logs with records. Empty ones make up the number from which a stop is lean.
const FILLED: i32 = 4;

/// A stopped node whose filled logs have two batches of a producer.
fn stopped(is_lean: bool) -> Node {
    let node = Node::new(2);
    let manager = node.start();
    let directory = manager.dirs()[0].id;
    for index in 0..256 {
        let log = manager.create(&partition("t", index), TOPIC, Arc::default(), Some(directory)).unwrap();
        if index < FILLED {
            append_sequence(&log, 0);
            append_sequence(&log, 1);
        }
    }
    if is_lean {
        manager.allow_lean_stop();
    }
    manager.close(true, BrokerEpoch(1));
    node
}

fn assert_whole(node: &Node) {
    let manager = node.start();
    for index in 0..FILLED {
        let log = manager.get(&partition("t", index)).unwrap();
        assert_eq!(log.epoch_for_offset(Offset(0)).unwrap(), Some(LeaderEpoch(0)));
        assert_eq!(append_sequence(&log, 1), Offset(1), "it is known as a duplicate");
    }
}

fn files(node: &Node) -> usize {
    fs::read_dir(node.path(0).join("t-0")).unwrap().count()
}

#[test]
fn a_stop_writes_the_files_that_earlier_releases_need_unless_it_may_be_lean() {
    assert_eq!(files(&stopped(false)), 4);
    let node = stopped(true);
    assert_eq!(files(&node), 2, "the topic id and the batches");
    assert_eq!(node.checkpoint(0, OMITTED_EPOCHS_FILE)[0], "t 0 fae4875b 0:0");
    node.start().close(true, BrokerEpoch(2));
    assert_eq!(files(&node), 4);
    assert!(!node.path(0).join(OMITTED_EPOCHS_FILE).exists());
    assert_whole(&node);
}

#[test]
fn no_crash_during_a_lean_stop_or_after_it_loses_anything() {
    let last_written_first = [".kafka_cleanshutdown", OMITTED_EPOCHS_FILE, RECOVERY_POINT_FILE];
    let mut node = stopped(true);
    for unwritten in last_written_first {
        fs::remove_file(node.path(0).join(unwritten)).unwrap();
        for boot in ["boot", "after a power cut"] {
            node.config.boot_id = Some(boot.to_owned());
            assert_whole(&node);
        }
    }
}

#[test]
fn a_corrupt_checkpoint_or_a_moved_folder_loses_nothing() {
    for corrupt in ["5:0", "?"] {
        let node = stopped(true);
        let path = node.path(0).join(OMITTED_EPOCHS_FILE);
        fs::write(&path, fs::read_to_string(&path).unwrap().replace("0:0", corrupt)).unwrap();
        fs::rename(node.path(0).join("t-1"), node.path(1).join("t-1")).unwrap();
        assert_whole(&node);
    }
}

#[test]
fn the_checkpoint_overrules_a_corrupt_epoch_but_not_another_log() {
    let node = stopped(true);
    let edit = |index: i32, change: fn(&mut Vec<u8>)| {
        let path = node.path(0).join(format!("t-{index}/00000000000000000000.log"));
        let mut bytes = fs::read(&path).unwrap();
        change(&mut bytes);
        fs::write(path, bytes).unwrap();
    };
    edit(0, |bytes| set_partition_leader_epoch(bytes, 9));
    edit(1, |bytes| {
        bytes.truncate(bytes.len() / 2);
        set_partition_leader_epoch(bytes, 9);
    });
    edit(2, |bytes| bytes.truncate(bytes.len() - 1));
    let manager = node.start();
    let log = |index| manager.get(&partition("t", index)).unwrap();
    assert_eq!(log(0).epoch_for_offset(Offset(0)).unwrap(), Some(LeaderEpoch(0)));
    assert_eq!(log(1).latest_epoch(), Some(LeaderEpoch(9)));
    append_sequence(&log(1), 1);
    assert_eq!(log(1).log_end_offset(), Offset(2), "the missing batch is no duplicate");
    assert!(matches!(manager.status(&partition("t", 2)), LogStatus::Failed(_)), "flushed records are not truncated");
}
