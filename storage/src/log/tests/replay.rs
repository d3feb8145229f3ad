//! Replays of batches that are corrupt or deleted.

use super::*;

impl TestLog {
    pub(super) fn edit_first_segment(&self, edit: impl FnOnce(&mut Vec<u8>)) {
        let name = "00000000000000000000.log";
        let mut bytes = self.file(name);
        edit(&mut bytes);
        fs::write(self.dir().join(name), bytes).unwrap();
    }
}

#[test]
fn a_flushed_transaction_keeps_its_outcome_although_its_marker_is_corrupt() {
    const MARKER_RECORD_BYTES: usize = 17;
    for commits in [true, false] {
        for from_end in 0..MARKER_RECORD_BYTES {
            let mut log = new_log(keep_all());
            log.append(sequenced(1, 0, 0, 1, true));
            log.end_transaction(1, commits);
            log.edit_first_segment(|bytes| *bytes.iter_mut().nth_back(from_end).unwrap() ^= 1);
            // Enough for an offset index, which shows that no transaction index was deleted.
            log.append(batch_of(1, 5000));
            log.append(batch_of(1, 1));
            log.flush(Offset(4)).unwrap();
            log.reopen(Shutdown::SameBoot);
            log.set_high_watermark(Offset(4));
            let aborted = log.aborted_transactions(Offset(0), Offset(4)).unwrap();
            assert_eq!((log.last_stable_offset(), aborted.is_empty()), (Offset(4), commits), "{from_end}");
        }
    }
}

#[test]
fn the_producers_of_deleted_records_outlast_crashes_and_truncations() {
    let events: [fn(&mut TestLog); 3] = [
        |log| log.reopen(Shutdown::SameBoot),
        |log| log.reopen(Shutdown::Unclean),
        |log| assert!(log.truncate_to(Offset(2), NOW).is_ok()),
    ];
    for event in events {
        let mut log = new_log(keep_all());
        log.append(sequenced(1, 0, 0, 1, false));
        log.roll(NOW).unwrap();
        log.append(sequenced(2, 0, 0, 1, false));
        log.set_high_watermark(Offset(2));
        log.advance_log_start_offset(Offset(2)).unwrap();
        log.append(batch_of(1, 1));
        for _ in 0..2 {
            event(&mut log);
            assert!(log.knows_producer(ProducerId(1)) && log.knows_producer(ProducerId(2)));
        }
    }
}

#[test]
fn a_replay_restores_a_transaction_index_that_is_corrupt_or_deleted() {
    const INDEX: &str = "00000000000000000000.txnindex";
    let damages: [fn(&TestLog); 2] = [
        |log| {
            const PRODUCER_ID_AT: usize = 2;
            let mut entry = log.file(INDEX);
            entry[PRODUCER_ID_AT] ^= 1;
            fs::write(log.dir().join(INDEX), entry).unwrap();
        },
        |log| {
            // The coordinator's epoch.
            log.edit_first_segment(|bytes| *bytes.iter_mut().nth_back(1).unwrap() ^= 1);
            for index in log.names().iter().filter(|name| name.ends_with("index")) {
                fs::remove_file(log.dir().join(index)).unwrap();
            }
        },
    ];
    for damage in damages {
        let mut log = new_log(keep_all());
        log.append(sequenced(1, 0, 0, 1, true));
        log.end_transaction(1, false);
        log.flush(Offset(2)).unwrap();
        let intact = log.file(INDEX);
        damage(&log);
        log.append(batch_of(1, 1));
        log.reopen(Shutdown::SameBoot);
        assert_eq!(log.file(INDEX), intact);
    }
}

#[test]
fn a_corrupt_batch_that_was_deleted_opens_no_transaction() {
    const PRODUCER_ID_AT: usize = 43;
    let mut log = new_log(keep_all());
    log.append(sequenced(1, 0, 0, 1, true));
    log.end_transaction(1, true);
    log.append(batch_of(1, 1));
    log.edit_first_segment(|bytes| bytes[PRODUCER_ID_AT] ^= 1);
    log.set_high_watermark(Offset(3));
    log.advance_log_start_offset(Offset(2)).unwrap();
    log.reopen(Shutdown::SameBoot);
    log.set_high_watermark(Offset(3));
    assert_eq!(log.last_stable_offset(), Offset(3));
}

#[test]
fn a_corrupt_sequence_makes_no_new_batch_pass_for_a_duplicate() {
    const LAST_SEQUENCE_BYTE_AT: usize = 56;
    let events: [fn(&mut TestLog); 3] = [
        |log| log.reopen(Shutdown::SameBoot),
        |log| log.reopen(Shutdown::Unclean),
        |log| assert!(log.truncate_to(Offset(3), NOW).is_ok()),
    ];
    for event in events {
        for transactional in [false, true] {
            let batch = |sequence| sequenced(1, 0, sequence, 1, transactional);
            let mut log = new_log(keep_all());
            for bytes in [batch(0), batch(1), batch_of(1, 1), batch_of(1, 1)] {
                log.append(bytes);
            }
            log.flush(Offset(4)).unwrap();
            log.edit_first_segment(|bytes| bytes[batch(0).len() + LAST_SEQUENCE_BYTE_AT] = 2);
            event(&mut log);
            let end = log.log_end_offset();
            assert!(log.try_append(batch(2)).is_err(), "the producer begins a new epoch at this error");
            log.set_high_watermark(end);
            assert_eq!(log.last_stable_offset(), if transactional { Offset(0) } else { end });
        }
    }
}

#[test]
fn a_log_without_its_epochs_opens_although_deleted_batches_are_corrupt() {
    let shutdowns = [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean];
    for (shutdown, log_start) in shutdowns.into_iter().flat_map(|it| [(it, 4), (it, 6)]) {
        let mut log = new_log(keep_all());
        for _ in 0..6 {
            log.append(batch_of(1, 5000));
        }
        log.flush(Offset(6)).unwrap();
        log.advance_log_start_offset(Offset(log_start)).unwrap();
        log.edit_first_segment(|bytes| bytes[..100].fill(0));
        fs::remove_file(log.dir().join("leader-epoch-checkpoint")).unwrap();
        log.reopen(shutdown);
        assert_eq!((log.log_end_offset(), log.latest_epoch()), (Offset(6), Some(EPOCH)));
    }
}

#[test]
fn the_retry_of_a_corrupt_first_batch_is_a_duplicate() {
    for (epoch, transactional) in [(0, false), (1, false), (0, true)] {
        let batch = |sequence| sequenced(1, epoch, sequence, 1, transactional);
        let mut log = new_log(keep_all());
        log.append(if epoch == 0 { batch_of(1, 1) } else { sequenced(1, 0, 0, 1, false) });
        log.append(batch(0));
        log.edit_first_segment(|bytes| *bytes.last_mut().unwrap() ^= 1);
        log.append(batch_of(1, 1));
        log.reopen(Shutdown::SameBoot);
        assert!(log.try_append(batch(0)).is_ok());
        assert_eq!(log.log_end_offset(), Offset(3));
        log.append(batch(1));
        log.set_high_watermark(Offset(4));
        assert_eq!(log.last_stable_offset(), Offset(if transactional { 1 } else { 4 }));
    }
}

#[test]
fn a_corrupt_epoch_neither_fences_a_producer_nor_doubles_its_intact_batch() {
    const EPOCH_AT: usize = 51;
    for bit in [0x40, 0x80] {
        let batch = |sequence| sequenced(1, 0, sequence, 1, false);
        let mut log = new_log(keep_all());
        for bytes in [batch(0), batch(1), batch_of(1, 1)] {
            log.append(bytes);
        }
        log.edit_first_segment(|bytes| bytes[batch(0).len() + EPOCH_AT] ^= bit);
        log.reopen(Shutdown::SameBoot);
        assert!(log.try_append(batch(0)).is_ok());
        assert_eq!(log.log_end_offset(), Offset(3));
    }
}
