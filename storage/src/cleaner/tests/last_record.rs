//! The log's last record stays, whatever it is: consumers find the end of a table by it.

use super::*;
use crate::access::Access;
use crate::log::Shutdown;

/// Cleans until every horizon has passed.
fn outlast_horizons(log: &mut Compacted) -> Cleaned {
    log.pass();
    log.now_ms += RETENTION_MS;
    log.pass()
}

#[test]
fn a_tombstone_stays_until_another_record_follows() {
    for codec in [Codec::None, Codec::Zstd] {
        let mut log = Compacted::new();
        log.put(packed(codec, &["a=1", "b"]));
        log.put(packed(codec, &["a=2", "c=1", "a"]));
        let cleaned = outlast_horizons(&mut log);
        assert_eq!(log.content(), ["3 c=1", "4 a"]);
        assert_eq!((cleaned.waits_for_successor, cleaned.next_horizon_ms), (true, None));
        log.put(batch(&["d=1"]));
        assert!(!log.pass().waits_for_successor);
        assert_eq!(log.content(), ["3 c=1", "5 d=1"]);
    }
}

#[test]
fn a_marker_stays_although_its_producer_is_forgotten() {
    for (committed, left) in [(true, &["0 a=1", "1 commit 7"][..]), (false, &["1 abort 7"])] {
        let mut log = Compacted::new();
        log.put(of_transaction(7, 0, &["a=1"]));
        log.end(7, committed);
        log.log.set_producer_id_expiration_ms(0);
        assert_eq!(log.log.remove_expired_producers(i64::MAX), 1);
        outlast_horizons(&mut log);
        assert_eq!(log.content(), left);
    }
}

#[test]
fn a_record_that_may_be_cut_off_is_no_successor() {
    for (is_committed, is_flushed) in [(false, true), (true, false), (true, true)] {
        let mut log = Compacted::new();
        log.put(batch(&["a"]));
        log.pass();
        log.now_ms += RETENTION_MS;
        log.put(batch(&["b=1"]));
        if is_committed {
            log.log.set_high_watermark(Offset(2));
        }
        if is_flushed {
            log.log.set_checkpointed_recovery_point(log.log.flush(Offset(2)).unwrap());
        }
        log.try_pass(&log.surroundings).unwrap();
        let left = if is_committed && is_flushed { &["1 b=1"][..] } else { &["0 a", "1 b=1"] };
        assert_eq!(log.content(), left);
    }
}

#[test]
fn an_aborted_batch_stays_aborted_while_an_open_transaction_follows_it() {
    let mut log = Compacted::new();
    log.put(batch(&["a=1"]));
    log.put(of_transaction(7, 0, &["a=2"]));
    log.roll();
    log.put(of_transaction(8, 0, &["b=1"]));
    log.end(7, false);
    outlast_horizons(&mut log);
    assert_eq!(log.content(), ["0 a=1", "1 a=2", "2 b=1", "3 abort 7"]);
    assert!(log.batches()[1].0.is_transactional());
    assert_eq!(log.log.aborted_transactions(Offset(0), Offset(2)).unwrap().len(), 1);
    log.end(8, true);
    outlast_horizons(&mut log);
    assert_eq!(log.content(), ["0 a=1", "1..=1 empty 7", "2 b=1", "4 commit 8"]);
}

#[test]
fn a_log_that_an_earlier_release_has_left_without_its_last_record_keeps_its_end() {
    let mut log = Compacted::new();
    log.put(batch(&["a=1"]));
    log.put(BatchBuilder::new(Codec::None).last_offset_delta(0));
    log.put(BatchBuilder::new(Codec::None).last_offset_delta(1));
    outlast_horizons(&mut log);
    log.log.reopen(Shutdown::Unclean);
    assert_eq!(log.content(), ["0 a=1", "2..=3 empty"]);
    assert!(
        log.log.read_records(Offset(1), 1, ReadUpperBound::LOG_END, true, Access::MayWait).unwrap().slice.is_some()
    );
    log.put(batch(&["b=1"]));
    log.pass();
    assert_eq!(log.content(), ["0 a=1", "4 b=1"]);
}
