//! Closes that leave files out.

use super::*;
use crate::faults::{Operation, Trouble, count, during};
use crate::stop_checkpoint::StopEntry;

impl TestLog {
    fn close_lean(&self) -> Option<Arc<StopEntry>> {
        if let Some(pending) = self.begin_close_with(Closing::Lean).unwrap() {
            self.finish_flush(pending).unwrap();
        }
        self.stop_entry()
    }

    fn reopen_with(&mut self, entry: Option<Arc<StopEntry>>, shutdown: Shutdown) {
        self.log = Log::open_with(load_of(self, shutdown), entry, &|| DeletedFiles::Remove).unwrap();
        self.set_high_watermark(self.log_end_offset());
    }
}

#[test]
fn transactions_survive_a_lean_stop_with_or_without_the_entry_and_the_indexes() {
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        for keeps_entry in [true, false] {
            let mut log = new_log(keep_all());
            log.append(sequenced(1, 0, 0, 1, true));
            log.end_transaction(1, false);
            log.append(sequenced(2, 0, 0, 1, true));
            let entry = log.close_lean().unwrap();
            for index in log.names().iter().filter(|name| name.ends_with("index")) {
                fs::remove_file(log.dir().join(index)).unwrap();
            }
            log.reopen_with(keeps_entry.then_some(entry), shutdown);
            assert_eq!(log.last_stable_offset(), Offset(2));
            assert_eq!(log.aborted_transactions(Offset(0), Offset(2)).unwrap().len(), 1);
        }
    }
}

#[test]
fn a_producer_of_the_entry_outlasts_its_records_and_a_crash() {
    let deletions: [fn(&mut TestLog); 2] = [
        |log| assert!(log.advance_log_start_offset(Offset(1)).is_ok()),
        |log| {
            log.roll(NOW).unwrap();
            log.append(batch_of(1, 1));
            // A power cut takes the snapshot of the roll.
            fs::remove_file(log.dir().join("00000000000000000001.snapshot")).unwrap();
            log.reopen_with(log.stop_entry(), Shutdown::Unclean);
            log.advance_log_start_offset(Offset(1)).unwrap();
            assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
        },
    ];
    for delete in deletions {
        let mut log = new_log(keep_all());
        log.append(sequenced(1, 0, 0, 1, false));
        log.reopen_with(log.close_lean(), Shutdown::Clean);
        delete(&mut log);
        for shutdown in [Shutdown::SameBoot, Shutdown::Unclean] {
            log.reopen_with(log.stop_entry(), shutdown);
            assert!(log.knows_producer(ProducerId(1)));
        }
        log.close_lean();
        log.reopen(Shutdown::Clean);
        assert!(log.knows_producer(ProducerId(1)), "the folder is complete by itself");
    }
}

#[test]
fn a_truncation_first_writes_the_omitted_epochs_and_survives_a_shortage() {
    for after in [0, 1, 100] {
        let mut log = new_log(keep_all());
        log.append(batch_of(1, 1));
        log.append(batch_of(1, 1));
        log.reopen_with(log.close_lean(), Shutdown::Clean);
        let full = Trouble { operation: Operation::Open, os_error: ENOSPC, after };
        let truncate = || log.truncate_to(Offset(1), NOW);
        during(&[full], truncate).or_else(|_| truncate()).unwrap();
        assert_eq!(log.file("leader-epoch-checkpoint"), b"0\n1\n3 0\n");
        assert!(log.stop_entry().is_none());
    }
}

#[test]
fn a_log_with_only_a_new_leader_is_closed_without_opening_a_file() {
    let mut log = new_log(keep_all());
    log.append(batch_of(1, 5000));
    log.append(sequenced(1, 0, 0, 1, false));
    log.close().unwrap();
    log.reopen(Shutdown::Clean);
    log.assign_epoch_start(LeaderEpoch(4), Offset(2));
    assert_eq!(count(Operation::Open, || assert!(log.close_lean().is_none())), 0);
}

#[test]
fn an_entry_outlasts_a_corrupt_last_batch_and_the_removal_of_an_earlier_one() {
    const MAX_TIMESTAMP_AT: usize = 42;
    let damages: [fn(&mut Vec<u8>, usize); 2] =
        [|bytes, last| bytes[last + MAX_TIMESTAMP_AT] ^= 1, |bytes, last| drop(bytes.drain(..last))];
    for damage in damages {
        let mut log = new_log(keep_all());
        log.append(sequenced(1, 0, 0, 1, false));
        log.append(sequenced(2, 0, 0, 1, false));
        let entry = log.close_lean().unwrap();
        log.edit_first_segment(|bytes| damage(bytes, entry.last_batch.position as usize));
        log.reopen_with(Some(entry), Shutdown::Clean);
        assert!(log.knows_producer(ProducerId(1)) && log.knows_producer(ProducerId(2)));
    }
}
