//! Tests of aborted transactions through power cuts, truncations and retention. A reader of committed records skips
//! aborted ones: one transaction too many in the index hides committed records, and one too few shows aborted ones.

use std::path::{Path, PathBuf};
use std::sync::mpsc::channel;
use std::time::Duration;

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::faults::{Operation, amid};

/// A transaction of one record and its marker.
fn transaction(log: &TestLog, producer: i64, sequence: i32, committed: bool) -> Offset {
    log.append(sequenced(producer, 0, sequence, 1, true));
    let marker = log.end_transaction(producer, committed);
    log.set_high_watermark(log.log_end_offset());
    marker.last_offset
}

fn aborted(log: &TestLog) -> Vec<(i64, i64)> {
    let found = log.aborted_transactions(log.log_start_offset(), log.log_end_offset()).unwrap();
    found.iter().map(|txn| (txn.producer_id.0, txn.first_offset.0)).collect()
}

fn index_path(log: &TestLog, base_offset: i64) -> PathBuf {
    log.dir().join(format!("{base_offset:020}.txnindex"))
}

#[test]
fn a_marker_that_a_power_cut_took_aborts_nothing() {
    let mut log = new_log(keep_all());
    transaction(&log, 7, 0, false);
    log.flush(Offset(2)).unwrap();
    let flushed = log.size_bytes();
    transaction(&log, 7, 1, false);
    transaction(&log, 7, 2, false);
    // The disk has the index entries, but not the batches.
    let segment = fs::OpenOptions::new().write(true).open(log.dir().join("00000000000000000000.log")).unwrap();
    segment.set_len(flushed).unwrap();
    log.reopen(Shutdown::Unclean);
    assert_eq!((log.log_end_offset(), aborted(&log)), (Offset(2), vec![(7, 0)]));
    transaction(&log, 7, 1, true);
    assert_eq!(aborted(&log), [(7, 0)], "a committed transaction now has the offset of an aborted one that was lost");
    transaction(&log, 8, 0, false);
    assert_eq!(aborted(&log), [(7, 0), (8, 4)]);
    assert!(!log.context().is_offline());
}

#[test]
fn what_was_aborted_is_known_though_a_power_cut_took_every_index_that_was_not_flushed() {
    let lose: [fn(&Path) -> std::io::Result<()>; 2] = [|path| fs::remove_file(path), |path| fs::write(path, [0; 68])];
    for lose in lose {
        let mut log = new_log(keep_all());
        transaction(&log, 1, 0, false);
        log.flush(Offset(2)).unwrap();
        let flushed = fs::read(index_path(&log, 0)).unwrap();
        transaction(&log, 2, 0, false);
        log.roll(NOW).unwrap();
        transaction(&log, 3, 0, false);
        transaction(&log, 3, 1, true);
        log.append(sequenced(4, 0, 0, 1, true));
        log.roll(NOW).unwrap();
        // The marker is the first batch of its segment.
        log.end_transaction(4, false);
        log.append(batch_of(1, 1));
        let expected = [(1, 0), (2, 2), (3, 4), (4, 8)];
        assert_eq!(aborted(&log), expected);
        fs::write(index_path(&log, 0), flushed).unwrap();
        lose(&index_path(&log, 4)).unwrap();
        lose(&index_path(&log, 9)).unwrap();
        log.reopen(Shutdown::Unclean);
        assert_eq!(aborted(&log), expected);
        log.flush(Offset(i64::MAX)).unwrap();
        log.reopen(Shutdown::Unclean);
        assert_eq!(aborted(&log), expected, "the rebuilt indexes were flushed");
    }
}

#[test]
fn what_was_aborted_is_known_after_an_operator_has_deleted_the_indexes() {
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        for deleted in [&["index"][..], &["index", "snapshot"], &["3.index", "3.txnindex"]] {
            let mut log = new_log(keep_all());
            transaction(&log, 1, 0, false);
            log.append(sequenced(2, 0, 0, 1, true));
            log.roll(NOW).unwrap();
            log.end_transaction(2, false);
            transaction(&log, 1, 1, true);
            log.roll(NOW).unwrap();
            transaction(&log, 1, 2, false);
            log.close().unwrap();
            for name in log.names().iter().filter(|name| deleted.iter().any(|end| name.ends_with(end))) {
                fs::remove_file(log.dir().join(name)).unwrap();
            }
            for shutdown in [shutdown, Shutdown::SameBoot] {
                log.reopen(shutdown);
                assert_eq!(aborted(&log), [(1, 0), (2, 2), (1, 6)], "{shutdown:?} without {deleted:?}");
            }
        }
    }
}

#[test]
fn an_open_transaction_outlasts_the_damage_of_every_snapshot() {
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        for is_sealed in [false, true] {
            let mut log = new_log(keep_all());
            log.append(sequenced(7, 0, 0, 1, true));
            if is_sealed {
                log.roll(NOW).unwrap();
            }
            log.append(batch_of(1, 10));
            log.close().unwrap();
            for name in log.names().iter().filter(|name| name.ends_with(".snapshot")) {
                fs::write(log.dir().join(name), b"damaged").unwrap();
            }
            // The second start follows a kill, and has only the snapshots that the first one wrote.
            for shutdown in [shutdown, Shutdown::SameBoot] {
                log.reopen(shutdown);
                log.set_high_watermark(log.log_end_offset());
                assert_eq!(log.last_stable_offset(), Offset(0), "{shutdown:?}, sealed: {is_sealed}");
            }
            log.end_transaction(7, false);
            assert_eq!(aborted(&log), [(7, 0)], "{shutdown:?}, sealed: {is_sealed}");
        }
    }
}

#[test]
fn a_reader_that_misses_an_index_in_the_middle_of_its_deletion_is_refused() {
    let log = new_log(LogConfig { retention_bytes: 0, ..keep_all() });
    transaction(&log, 7, 0, false);
    log.roll(NOW).unwrap();
    log.append(batch_of(1, 1));
    let (log, [(opens, opening), (deletes, deleted), (answers, answered)]): (&Log, _) =
        (&log, [(); 3].map(|()| channel()));
    std::thread::scope(|scope| {
        let reader = scope.spawn(move || {
            let wait = move || opens.send(()).map(|()| deleted.recv().unwrap()).unwrap();
            let told = amid(Operation::Open, wait, || log.aborted_transactions(Offset(0), Offset(2)));
            let _ = answers.send(());
            told
        });
        opening.recv().unwrap();
        let let_reader_go = move || {
            let _ = deletes.send(());
            // A reader that waits for the end of the deletion, as it must, does not answer.
            let _ = answered.recv_timeout(Duration::from_millis(100));
        };
        amid(Operation::SegmentDeleted, let_reader_go, || log.delete_expired_segments(NOW)).unwrap();
        assert!(matches!(reader.join().unwrap(), Err(ReadError::OffsetOutOfRange { .. })));
    });
}

#[test]
fn a_truncation_holds_back_no_reader_of_what_stays() {
    let log = new_log(keep_all());
    transaction(&log, 7, 0, false);
    let committed = transaction(&log, 7, 1, true);
    log.append(batch_of(1, 1));
    assert_eq!(log.truncate_to(committed + 1, NOW).unwrap(), committed + 1);
    assert_eq!((log.high_watermark(), log.last_stable_offset()), (committed + 1, committed + 1));
    assert_eq!(aborted(&log), [(7, 0)]);
    log.truncate_to(Offset(1), NOW).unwrap();
    assert_eq!((log.last_stable_offset(), aborted(&log)), (Offset(0), vec![]), "the transaction is open again");
}

#[test]
fn a_truncation_into_a_sealed_segment_keeps_its_aborted_transactions() {
    let log = new_log(keep_all());
    transaction(&log, 7, 0, false);
    transaction(&log, 7, 1, false);
    log.roll(NOW).unwrap();
    transaction(&log, 7, 2, false);
    log.truncate_to(Offset(3), NOW).unwrap();
    assert_eq!(aborted(&log), [(7, 0)]);
    log.end_transaction(7, false);
    assert_eq!(aborted(&log), [(7, 0), (7, 2)]);
}

#[test]
fn a_reader_that_retention_overtakes_is_refused_and_not_told_that_nothing_was_aborted() {
    let log = new_log(LogConfig { retention_bytes: 0, ..keep_all() });
    transaction(&log, 7, 0, false);
    log.roll(NOW).unwrap();
    log.append(batch_of(1, 1));
    // A fetch has read the records at offset 0 by now, but has not yet asked which of them were aborted.
    log.delete_expired_segments(NOW).unwrap();
    let told = log.aborted_transactions(Offset(0), Offset(3));
    assert!(matches!(told, Err(ReadError::OffsetOutOfRange { .. })), "{told:?}");
}

#[test]
fn an_abort_that_finds_no_room_or_handles_is_remembered_through_everything() {
    use crate::faults::{Operation, Trouble, during};
    for (operation, os_error, after) in [(Operation::Open, 24, 0), (Operation::Write, ENOSPC, 1)] {
        let mut log = new_log(keep_all());
        log.append(sequenced(7, 0, 0, 1, true));
        let marker = during(&[Trouble { operation, os_error, after }], || log.end_transaction(7, false));
        assert_eq!(marker.last_offset, Offset(1));
        log.set_high_watermark(Offset(2));
        assert_eq!(aborted(&log), [(7, 0)]);
        log.reopen(Shutdown::SameBoot);
        assert_eq!(aborted(&log), [(7, 0)]);
        log.roll(NOW).unwrap();
        assert_eq!(aborted(&log), [(7, 0)]);
    }
}

#[test]
fn aborts_before_and_after_a_move_of_the_folder_are_told_together() {
    let log = new_log(keep_all());
    transaction(&log, 7, 0, false);
    let folder = log.root.path().join("moved-0");
    log.rename_to(&folder).unwrap();
    transaction(&log, 7, 1, false);
    assert_eq!((log.dir(), aborted(&log)), (folder, vec![(7, 0), (7, 2)]));
}

#[test]
fn a_producer_is_told_with_its_last_batch_and_where_its_transaction_began() {
    let log = new_log(keep_all());
    let told = || {
        let producers = log.active_producers().unwrap();
        let [only] = &producers[..] else { panic!("{producers:?}") };
        (only.producer_id.0, only.last_sequence, only.coordinator_epoch, only.current_transaction_first_offset.0)
    };
    log.append(batch_of(1, 1));
    log.append(sequenced(7, 0, 5, 3, true));
    assert_eq!(told(), (7, 7, -1, 1));
    log.end_transaction(7, true);
    assert_eq!(told(), (7, 7, 0, -1));
}

#[test]
fn an_index_that_a_start_has_written_again_is_to_be_flushed_again() {
    let mut log = new_log(keep_all());
    log.append(sequenced(7, 0, 0, 1, false));
    log.roll(NOW).unwrap();
    transaction(&log, 7, 1, false);
    log.roll(NOW).unwrap();
    log.append(batch_of(1, 10));
    log.roll(NOW).unwrap();
    log.append(batch_of(1, 10));
    log.flush(Offset(5)).unwrap();
    log.append(batch_of(1, 10));
    // Without these snapshots, the start replays the transaction.
    for offset in [3, 4] {
        fs::write(log.dir().join(format!("{offset:020}.snapshot")), b"damaged").unwrap();
    }
    log.reopen(Shutdown::Unclean);
    assert_eq!(aborted(&log), [(7, 1)]);
    let bytes = |base_offset| log.file(&format!("{base_offset:020}.log")).len() as u64;
    assert_eq!(log.unflushed_bytes(), bytes(1) + bytes(4), "its segment and the active one");
}

#[test]
fn a_compressed_marker_ends_its_transaction() {
    let log = new_log(keep_all());
    log.append(sequenced(7, 0, 0, 1, true));
    let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 };
    let mut batch = BatchBuilder::new(Codec::Gzip).base_offset(1).partition_leader_epoch(EPOCH.0);
    batch = batch.producer(7, 0, -1).transactional(true).control(true);
    batch.append(NOW, Some(&marker.control_type().to_key()), Some(&marker.to_value()), &[]).unwrap();
    log.append_as_follower(&batch.build().unwrap(), EPOCH, NOW).unwrap();
    log.set_high_watermark(Offset(2));
    assert_eq!((log.last_stable_offset(), aborted(&log)), (Offset(2), vec![(7, 0)]));
}

#[test]
fn a_search_that_the_folder_is_renamed_under_misses_no_aborted_transaction() {
    let log = new_log(keep_all());
    transaction(&log, 7, 0, false);
    let (log, folder): (&Log, _) = (&log, log.dir());
    std::thread::scope(|scope| {
        let renames = scope.spawn(|| {
            for name in [folder.with_extension("other"), folder.clone()].iter().cycle().take(2_000) {
                log.rename_to(name).unwrap();
                std::thread::yield_now();
            }
        });
        while !renames.is_finished() {
            assert_eq!(log.aborted_transactions(Offset(0), Offset(2)).unwrap().len(), 1);
        }
    });
}

#[test]
fn a_log_that_has_moved_away_does_not_answer_from_an_index_that_is_gone() {
    let log = new_log(keep_all());
    transaction(&log, 7, 0, false);
    let deleted = log.dir().with_extension("delete");
    log.abandon_to(&deleted).unwrap();
    fs::remove_file(index_path(&log, 0)).unwrap();
    assert!(log.read_with_aborted(Offset(0), 1 << 20, ReadUpperBound(Offset(2)), true, Access::MayWait).is_err());
    fs::remove_dir_all(deleted).unwrap();
}

/// A leader's log after these steps, and the aborted transactions with their markers. Each step is a producer's: it
/// writes, or ends its open transaction.
fn written(steps: &[(usize, Option<bool>)]) -> (TestLog, Vec<(AbortedTxn, Offset)>) {
    let (leader, mut aborted) = (new_log(keep_all()), Vec::new());
    let mut producers = [(0, None); 3];
    for &(producer, commits) in steps {
        let ((sequence, open), id) = (&mut producers[producer], producer as i64);
        if let Some(commits) = commits
            && let Some(first_offset) = open.take()
        {
            let marker = leader.end_transaction(id, commits).last_offset;
            aborted.extend((!commits).then_some((AbortedTxn { producer_id: ProducerId(id), first_offset }, marker)));
        } else {
            open.get_or_insert(leader.append(sequenced(id, 0, *sequence, 1, true)).first_offset);
            *sequence += 1;
        }
    }
    leader.set_high_watermark(leader.log_end_offset());
    aborted.sort_by_key(|(transaction, _)| transaction.first_offset);
    (leader, aborted)
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::with_cases(64) })]

    #[test]
    fn a_follower_knows_what_its_leader_knows_in_whatever_pieces_it_copies(
        steps in vec((0..3usize, any::<Option<bool>>()), 1..32),
        pieces in vec(1..32i64, 32),
    ) {
        let ((leader, aborted), follower) = (written(&steps), new_log(keep_all()));
        for batches in pieces {
            let from = follower.log_end_offset();
            if let Some(slice) = leader.read(from, u32::MAX, ReadUpperBound(from + batches), true).unwrap().slice {
                follower.append_as_follower(&slice.to_bytes().unwrap(), EPOCH, NOW).unwrap();
            }
        }
        follower.set_high_watermark(leader.high_watermark());
        let known = |log: &TestLog| {
            let mut producers = log.active_producers().unwrap();
            producers.sort_by_key(|producer| producer.producer_id);
            (log.last_stable_offset(), producers, fs::read(index_path(log, 0)).ok())
        };
        prop_assert_eq!(known(&follower), known(&leader));
        for to in (0..=leader.last_stable_offset().0).map(Offset) {
            for from in (0..to.0).map(Offset) {
                let overlapping = aborted.iter().filter(|(it, marker)| it.first_offset < to && *marker >= from);
                let expected: Vec<_> = overlapping.map(|(it, _)| *it).collect();
                prop_assert_eq!(follower.aborted_transactions(from, to).unwrap(), expected, "{}..{}", from, to);
            }
        }
    }
}
