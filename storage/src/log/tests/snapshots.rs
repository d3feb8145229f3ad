//! Producers outlast the removal of their batches.

use super::*;
use crate::faults::{Operation, Trouble, count, during};

/// A log with one flushed batch of a producer, and no snapshot.
fn flushed_log() -> TestLog {
    let log = new_log(keep_all());
    log.append(sequenced(7, 0, 0, 1, false));
    log.flush(Offset(1)).unwrap();
    log.set_checkpointed_recovery_point(Offset(1));
    log
}

#[test]
fn a_producer_outlasts_the_deletion_of_its_batches() {
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        let mut log = flushed_log();
        log.advance_log_start_offset(Offset(1)).unwrap();
        if shutdown == Shutdown::Clean {
            log.close().unwrap();
        } else {
            assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
        }
        log.reopen(shutdown);
        assert!(log.append(sequenced(7, 0, 0, 1, false)).duplicate, "{shutdown:?}");
    }
}

#[test]
fn a_snapshot_is_durable_before_compaction_or_retention_removes_flushed_batches() {
    let log = flushed_log();
    log.roll(NOW).unwrap();
    log.append(batch_of(1, 10));
    let begin = || drop(log.begin_replacement(Offset(0)..Offset(1), NOW).unwrap());
    assert_eq!(count(Operation::Sync, begin), 2, "the snapshot and the folder");
    log.advance_log_start_offset(Offset(1)).unwrap();
    let no_sync = Trouble { operation: Operation::Sync, os_error: EIO, after: 0 };
    during(&[no_sync], || log.delete_expired_segments(NOW)).unwrap_err();
    assert!(log.names().contains(&"00000000000000000000.log".to_owned()));
}
