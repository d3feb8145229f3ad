//! Tests that a client may repeat any of its last five batches after every kind of restart.

use super::*;

/// Five batches of producer 7 with two records each, and batches of another producer between them.
fn five_batches(log: &TestLog) {
    for n in 0..5 {
        log.append(sequenced(8, 0, n, 1, false));
        log.append(sequenced(7, 0, 2 * n, 2, false));
    }
}

/// Checks that each of the five batches is recognised, and answered with its offsets.
fn all_are_known(log: &TestLog, case: &str) {
    for n in [1, 0, 4, 3, 2] {
        let again = log.try_append(sequenced(7, 0, 2 * n, 2, false)).unwrap_or_else(|error| panic!("{case}: {error}"));
        assert!(again.duplicate, "{case}: batch {n}");
        assert_eq!(again.first_offset, Offset(i64::from(n) * 3 + 1), "{case}: batch {n}");
    }
    assert!(!log.append(sequenced(7, 0, 10, 1, false)).duplicate, "{case}: the next one is new");
}

#[test]
fn each_of_the_last_five_batches_is_recognised_after_any_restart() {
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        for rolled in [false, true] {
            let mut log = new_log(keep_all());
            five_batches(&log);
            log.flush(log.log_end_offset()).unwrap();
            if rolled {
                log.roll(NOW).unwrap();
            }
            if shutdown == Shutdown::Clean {
                log.close().unwrap();
            }
            log.reopen(shutdown);
            all_are_known(&log, &format!("{shutdown:?}, rolled: {rolled}"));
        }
    }
}

#[test]
fn batches_of_several_segments_are_recalled() {
    let mut log = new_log(keep_all());
    for n in 0..5 {
        log.append(sequenced(8, 0, n, 1, false));
        log.append(sequenced(7, 0, 2 * n, 2, false));
        log.roll(NOW).unwrap();
    }
    log.reopen(Shutdown::SameBoot);
    all_are_known(&log, "five segments");
}

#[test]
fn what_came_after_the_snapshot_is_joined_to_what_came_before() {
    for before in 1..5 {
        let mut log = new_log(keep_all());
        for n in 0..5 {
            log.append(sequenced(8, 0, n, 1, false));
            log.append(sequenced(7, 0, 2 * n, 2, false));
            if n + 1 == before {
                log.roll(NOW).unwrap();
            }
        }
        log.reopen(Shutdown::SameBoot);
        all_are_known(&log, &format!("{before} before the snapshot"));
    }
}

#[test]
fn a_batch_of_an_earlier_epoch_or_older_than_five_is_refused_as_ever() {
    let mut log = new_log(keep_all());
    log.append(sequenced(7, 0, 0, 1, false));
    for n in 0..6 {
        log.append(sequenced(7, 1, n, 1, false));
    }
    log.roll(NOW).unwrap();
    log.reopen(Shutdown::SameBoot);
    let refused = |bytes| log.try_append(bytes).unwrap_err();
    let oldest = refused(sequenced(7, 1, 0, 1, false));
    assert!(matches!(oldest, AppendError::Producer(ProducerStateError::OutOfOrderSequence { .. })), "{oldest}");
    let earlier_epoch = refused(sequenced(7, 0, 0, 1, false));
    assert!(matches!(earlier_epoch, AppendError::Producer(ProducerStateError::InvalidProducerEpoch { .. })));
    assert!(log.append(sequenced(7, 1, 1, 1, false)).duplicate);
    let ahead = refused(sequenced(7, 1, 9, 1, false));
    assert!(matches!(ahead, AppendError::Producer(ProducerStateError::OutOfOrderSequence { .. })));
}

fn end_of_older(log: &TestLog, batch: &[u8]) -> Option<i64> {
    let header = weir_protocol::records::batch::BatchHeader::parse(batch).unwrap();
    log.end_of_older_batch(&header).unwrap().map(Offset::get)
}

#[test]
fn an_older_batch_is_known_exactly_if_it_was_appended() {
    for first in [10, i32::MAX - 6] {
        let batch = |epoch, n: i32| sequenced(7, epoch, first.wrapping_add(2 * n) & i32::MAX, 2, false);
        for snapshot_after in 0..=12 {
            let mut log = new_log(keep_all());
            for n in 0..12 {
                log.append(batch(0, n));
                if n == snapshot_after {
                    log.roll(NOW).unwrap();
                }
            }
            log.reopen(Shutdown::SameBoot);
            for n in -2..15 {
                let expected = (0..7).contains(&n).then_some(14);
                assert_eq!(end_of_older(&log, &batch(0, n)), expected, "{first}, {snapshot_after}, {n}");
                assert_eq!(end_of_older(&log, &batch(1, n)), None);
            }
        }
    }
}

#[test]
fn a_batch_that_an_expired_producer_has_skipped_is_not_known() {
    for rolls in [false, true] {
        let mut log = new_log(keep_all());
        log.append(sequenced(7, 0, 0, 1, false));
        assert_eq!(log.remove_expired_producers(i64::MAX), 1);
        for sequence in 2..8 {
            log.append(sequenced(7, 0, sequence, 1, false));
        }
        if rolls {
            log.roll(NOW).unwrap();
        }
        log.reopen(Shutdown::SameBoot);
        assert_eq!([1, 2].map(|it| end_of_older(&log, &sequenced(7, 0, it, 1, false))), [None, Some(2)]);
    }
}

#[test]
fn no_more_than_a_stretch_of_the_log_is_walked() {
    let large = |sequence| {
        let mut builder = BatchBuilder::new(Codec::None).producer(7, 0, sequence);
        builder.append(NOW, None, Some(&vec![0; 12 << 20]), &[]).unwrap();
        builder.build().unwrap().to_vec()
    };
    // The snapshot lies at the end of a segment, or within one.
    for rolls in [true, false] {
        let mut log = new_log(LogConfig { segment_bytes: 128 << 20, max_message_bytes: 16 << 20, ..keep_all() });
        for sequence in 0..5 {
            log.append(large(sequence));
        }
        if rolls {
            log.roll(NOW).unwrap();
        } else {
            log.begin_close().unwrap();
            log.reopen(Shutdown::Clean);
        }
        // Batches after the snapshot do not count towards the limit.
        for _ in 0..3 {
            log.append(batch_of(1, 12 << 20));
        }
        log.reopen(Shutdown::SameBoot);
        assert!(log.append(large(3)).duplicate, "rolls: {rolls}");
        assert!(log.append(large(2)).duplicate, "rolls: {rolls}");
        let far = log.try_append(large(0)).unwrap_err();
        assert!(matches!(far, AppendError::Producer(ProducerStateError::OutOfOrderSequence { .. })));
    }
}

#[test]
fn batches_of_transactions_that_have_ended_are_recalled_too() {
    let mut log = new_log(keep_all());
    for sequence in 0..4 {
        log.append(sequenced(7, 0, sequence, 1, true));
        log.end_transaction(7, true);
    }
    log.roll(NOW).unwrap();
    log.reopen(Shutdown::SameBoot);
    for sequence in [0, 3, 2, 1] {
        let again = log.append(sequenced(7, 0, sequence, 1, true));
        assert_eq!((again.duplicate, again.first_offset), (true, Offset(i64::from(sequence) * 2)));
    }
}

#[test]
fn a_truncation_finds_the_producers_though_their_newest_snapshot_is_damaged() {
    let log = new_log(keep_all());
    for producer in [7, 8] {
        log.append(sequenced(producer, 0, 0, 1, false));
        log.roll(NOW).unwrap();
    }
    log.append(batch_of(1, 1));
    log.append(batch_of(1, 1));
    fs::write(log.dir().join("00000000000000000002.snapshot"), b"damaged").unwrap();
    log.truncate_to(Offset(3), NOW).unwrap();
    for (offset, producer) in [(0, 7), (1, 8)] {
        let again = log.append(sequenced(producer, 0, 0, 1, false));
        assert_eq!((again.duplicate, again.first_offset), (true, Offset(offset)));
    }
}
