//! The files that a lean close omits, and the starts without them.

use super::*;
use crate::faults::{Operation, count};
use crate::leader_epoch_cache::LEADER_EPOCH_FILE;

const SEGMENT: &str = "00000000000000000000.log";
const SHUTDOWNS: [Shutdown; 3] = [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean];

/// Closes the log and opens it again. Returns the number of writes of the close.
fn restart(log: &mut TestLog, shutdown: Shutdown) -> u32 {
    let writes = count(Operation::Write, || log.close_as(Closing::Lean).unwrap());
    log.reopen(shutdown);
    writes
}

fn is_duplicate(log: &TestLog, sequence: i32) -> bool {
    log.append(sequenced(7, 0, sequence, 1, false)).duplicate
}

fn tiny_log() -> TestLog {
    let log = new_log(keep_all());
    assert!(!is_duplicate(&log, 0));
    log
}

#[test]
fn a_tiny_log_is_only_its_batches_and_no_later_crash_loses_their_producer_or_epoch() {
    for first in SHUTDOWNS {
        for later in [Shutdown::SameBoot, Shutdown::Unclean] {
            let mut log = tiny_log();
            restart(&mut log, first);
            assert_eq!(log.names(), [SEGMENT]);
            assert!(is_duplicate(&log, 0));
            log.append(batch_of(1, 5000));
            log.append(batch_of(1, 5000));
            log.roll(NOW).unwrap();
            log.append(batch_of(1, 10));
            log.reopen(later);
            assert!(is_duplicate(&log, 0));
            assert_eq!(log.epoch_for_offset(Offset(0)).unwrap(), Some(EPOCH));
        }
    }
}

#[test]
fn a_producer_outlasts_the_deletion_of_its_batches() {
    for shutdown in SHUTDOWNS {
        let mut log = tiny_log();
        restart(&mut log, Shutdown::Clean);
        log.advance_log_start_offset(Offset(1)).unwrap();
        if shutdown == Shutdown::Clean {
            log.close_as(Closing::Lean).unwrap();
        } else {
            assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
        }
        log.reopen(shutdown);
        assert!(is_duplicate(&log, 0), "{shutdown:?}");
    }
}

#[test]
fn a_snapshot_is_durable_before_compaction_or_retention_removes_flushed_batches() {
    let mut log = tiny_log();
    restart(&mut log, Shutdown::Clean);
    log.roll(NOW).unwrap();
    log.append(batch_of(1, 10));
    let begin = || drop(log.begin_replacement(Offset(0)..Offset(1), NOW).unwrap());
    assert_eq!(count(Operation::Sync, begin), 2, "the snapshot and the folder");
    log.advance_log_start_offset(Offset(1)).unwrap();
    let no_sync = crate::faults::Trouble { operation: Operation::Sync, os_error: EIO, after: 0 };
    crate::faults::during(&[no_sync], || log.delete_expired_segments(NOW)).unwrap_err();
    assert!(log.names().contains(&SEGMENT.to_owned()));
}

#[test]
fn a_large_log_is_written_to_only_as_far_as_it_has_changed() {
    let mut log = tiny_log();
    log.append(batch_of(1, 5000));
    log.append(batch_of(1, 10));
    assert_eq!(restart(&mut log, Shutdown::Clean), 4, "two indexes, the snapshot and the epochs");
    log.assign_epoch_start(LeaderEpoch(9), Offset(3));
    assert_eq!(count(Operation::Open, || log.close_as(Closing::Lean).unwrap()), 0);
    log.reopen(Shutdown::Clean);
    assert!(!is_duplicate(&log, 1));
    assert_eq!(restart(&mut log, Shutdown::Clean), 0);
    assert!(is_duplicate(&log, 1));
    log.append(batch_of(1, 5000));
    log.append(batch_of(1, 10));
    restart(&mut log, Shutdown::Clean);
    assert!(log.names().contains(&"00000000000000000006.snapshot".to_owned()), "the replay stays short");
}

#[test]
fn transactions_keep_their_state_over_a_lean_stop() {
    for shutdown in SHUTDOWNS {
        for committed in [false, true] {
            let mut log = tiny_log();
            log.append(sequenced(8, 0, 0, 1, true));
            restart(&mut log, shutdown);
            assert_eq!(log.last_stable_offset(), Offset(1));
            log.end_transaction(8, committed);
            restart(&mut log, shutdown);
            assert_eq!(log.last_stable_offset(), Offset(3));
            assert_eq!(log.state.lock().active.transaction_index.is_none(), committed);
        }
    }
}

#[test]
fn a_producer_of_old_records_does_not_expire_early() {
    let mut log = new_log(keep_all());
    let later_ms = NOW + 3_600_000;
    log.append_as_leader(&mut sequenced(7, 0, 0, 1, false), EPOCH, AppendOrigin::Client, later_ms).unwrap();
    restart(&mut log, Shutdown::Clean);
    assert_eq!(log.state.lock().producers.entry(ProducerId(7)).unwrap().last_timestamp(), later_ms);
}

#[test]
fn a_short_expiration_is_not_shortened_further() {
    let mut log = new_log(keep_all());
    log.set_producer_id_expiration_ms(30_000);
    let later_ms = NOW + 20_000;
    log.append_as_leader(&mut sequenced(7, 0, 0, 1, false), EPOCH, AppendOrigin::Client, later_ms).unwrap();
    restart(&mut log, Shutdown::Clean);
    assert_eq!(log.state.lock().producers.entry(ProducerId(7)).unwrap().last_timestamp(), later_ms);
}

#[test]
fn a_corrupt_commit_marker_does_not_reopen_its_transaction() {
    let mut log = new_log(keep_all());
    log.append(sequenced(8, 0, 0, 1, true));
    let marker_position = log.file(SEGMENT).len();
    log.end_transaction(8, true);
    log.close_as(Closing::Lean).unwrap();
    let mut bytes = log.file(SEGMENT);
    bytes[marker_position + BatchHeader::LEN..].fill(0xff);
    fs::write(log.dir().join(SEGMENT), bytes).unwrap();
    log.reopen(Shutdown::Clean);
    assert_eq!(log.last_stable_offset(), Offset(2));
}

#[test]
fn a_corrupt_epoch_in_a_replayed_batch_does_not_overrule_the_file() {
    let mut log = tiny_log();
    log.flush(Offset(1)).unwrap();
    log.close_as(Closing::Lean).unwrap();
    let mut bytes = log.file(SEGMENT);
    weir_protocol::records::patch::set_partition_leader_epoch(&mut bytes, 77);
    fs::write(log.dir().join(SEGMENT), bytes).unwrap();
    log.reopen(Shutdown::Clean);
    assert_eq!(log.latest_epoch(), Some(EPOCH));
}

#[test]
fn a_file_of_epochs_is_never_left_outdated_or_corrupt() {
    let mut log = tiny_log();
    fs::write(log.dir().join(LEADER_EPOCH_FILE), "corrupt").unwrap();
    log.reopen(Shutdown::SameBoot);
    restart(&mut log, Shutdown::Clean);
    assert_eq!(log.file(LEADER_EPOCH_FILE), b"0\n1\n3 0\n");
    log.append_as_leader(&mut batch_of(1, 10), LeaderEpoch(4), AppendOrigin::Client, NOW).unwrap();
    restart(&mut log, Shutdown::Clean);
    assert_eq!(log.file(LEADER_EPOCH_FILE), b"0\n2\n3 0\n4 1\n");
}
