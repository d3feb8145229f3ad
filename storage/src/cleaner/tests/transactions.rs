//! Transactions: aborted records go at once, committed ones stay without their transaction, markers go last.

use weir_protocol::records::ControlRecordType;

use super::*;
use crate::log::Shutdown;

#[test]
fn records_of_an_aborted_transaction_go_at_once_and_replace_nothing() {
    let mut log = Compacted::new();
    log.put(batch(&["a=1", "b=1"]));
    log.put(of_transaction(7, 0, &["a=2", "c=1"]));
    log.put(of_transaction(8, 0, &["b=2", "d=1"]));
    log.roll();
    log.put(of_transaction(7, 2, &["a=3", "e=1"]));
    log.end(7, false);
    log.end(8, true);
    log.put(batch(&["f=1"]));
    log.pass();
    let kept = ["0 a=1", "2..=3 empty 7", "4 b=2", "5 d=1", "6..=7 empty 7", "8 abort 7", "9 commit 8", "10 f=1"];
    assert_eq!(log.content(), kept);
}

#[test]
fn a_transaction_may_span_segments_runs_and_passes() {
    let mut log = Compacted::with(LogConfig { segment_bytes: 1, ..compacted() });
    log.put(batch(&["a=1", "b=1"]));
    log.put(of_transaction(7, 0, &["a=2", "c=1"]));
    log.put(of_transaction(8, 0, &["b=2"]));
    log.end(8, true);
    // The first transaction is not decided: the pass must not come so far.
    log.settle();
    assert_eq!(log.log.last_stable_offset(), Offset(2));
    log.pass();
    assert_eq!((log.from, log.content().len()), (Offset(2), 6));
    log.put(of_transaction(7, 2, &["d=1"]));
    log.end(7, false);
    log.put(batch(&["e=1"]));
    log.pass();
    let kept = ["0 a=1", "2..=3 empty 7", "4 b=2", "5 commit 8", "6..=6 empty 7", "7 abort 7", "8 e=1"];
    assert_eq!(log.content(), kept);
}

#[test]
fn a_committed_record_stays_as_if_it_was_written_without_a_transaction() {
    for codec in [Codec::None, Codec::Zstd] {
        let mut log = Compacted::new();
        log.put(packed(codec, &["a=1", "b=1"]).producer(7, 0, 0).transactional(true));
        log.end(7, true);
        log.put(packed(codec, &["b=2"]).producer(7, 0, 2).transactional(true));
        log.end(7, true);
        log.pass();
        assert_eq!(log.content(), ["0 a=1", "2 commit 7", "3 b=2", "4 commit 7"]);
        for (header, batch) in log.batches() {
            weir_protocol::records::batch::verify_crc(&batch).unwrap();
            assert_eq!(header.is_transactional(), header.is_control());
        }
        log.now_ms += RETENTION_MS;
        log.pass();
        assert_eq!(log.content(), ["0 a=1", "3 b=2", "4 commit 7"]);
        // A replica that copies the log now opens no transaction, which no marker would end.
        let follower = new_log(compacted());
        for (_, batch) in log.batches() {
            follower.append_as_follower(&batch, LeaderEpoch(0), NOW).unwrap();
        }
        follower.set_high_watermark(Offset(5));
        assert_eq!(follower.last_stable_offset(), Offset(5));
    }
}

#[test]
fn markers_go_like_tombstones() {
    let mut log = Compacted::new();
    log.put(of_transaction(7, 0, &["a=1"]));
    log.end(7, false);
    log.put(of_transaction(8, 0, &["b=1"]));
    log.end(8, true);
    log.put(batch(&["c=1"]));
    let first = log.pass();
    assert_eq!(log.content(), ["0..=0 empty 7", "1 abort 7", "2 b=1", "3 commit 8", "4 c=1"]);
    assert_eq!(first.next_horizon_ms, Some(NOW + RETENTION_MS));
    let aborted = |log: &Compacted| log.log.aborted_transactions(Offset(0), Offset(5)).unwrap().len();
    assert_eq!(aborted(&log), 1, "a consumer that has read the records is told until the marker goes");
    log.now_ms += RETENTION_MS;
    log.surroundings.cleaned_everywhere = Offset(3);
    let second = log.pass();
    assert_eq!((second.waits_for_replicas, aborted(&log)), (true, 0));
    assert_eq!(log.content(), ["0..=0 empty 7", "2 b=1", "3 commit 8", "4 c=1"]);
    log.surroundings.cleaned_everywhere = Offset(4);
    log.pass();
    assert_eq!(log.content(), ["0..=0 empty 7", "2 b=1", "4 c=1"]);
}

#[test]
fn the_keys_of_markers_are_no_users_keys() {
    let mut log = Compacted::new();
    let mut builder = BatchBuilder::new(Codec::None);
    for committed in [true, false] {
        let marker = EndTransactionMarker { committed, coordinator_epoch: 0 };
        builder.append(NOW, Some(&marker.control_type().to_key()), Some(b"users"), &[]).unwrap();
    }
    log.put(builder);
    log.put(of_transaction(7, 0, &["a=1"]));
    log.end(7, true);
    log.put(of_transaction(7, 1, &["b=1"]));
    log.end(7, false);
    log.put(batch(&["c=1"]));
    let records = log.pass().records_removed;
    let content = log.content();
    assert_eq!((records, content.len()), (1, 7));
    assert!(content[0].ends_with("=users") && content[1].ends_with("=users"), "{content:?}");
    assert_eq!(content[2..], ["2 a=1", "3 commit 7", "4..=4 empty 7", "5 abort 7", "6 c=1"]);
}

#[test]
fn a_marker_that_fences_earlier_incarnations_stays_while_its_producer_is_known() {
    let mut log = Compacted::new();
    log.put(of_transaction(7, 0, &["a=1"]));
    let marker = EndTransactionMarker { committed: false, coordinator_epoch: 0 };
    log.put_bytes(&mut marker.to_batch(7, 1, NOW).unwrap());
    log.put(batch(&["b=1"]));
    for _ in 0..3 {
        log.pass();
        log.now_ms += RETENTION_MS;
        assert_eq!(log.content(), ["1 abort 7", "2 b=1"]);
    }
    log.log.reopen(Shutdown::Unclean);
    let mut stale = of_transaction(7, 1, &["a=2"]).build().unwrap();
    let origin = crate::log::AppendOrigin::Client;
    assert!(log.log.append_as_leader(&mut stale, LeaderEpoch(0), origin, NOW).is_err());
    log.log.set_producer_id_expiration_ms(0);
    assert_eq!(log.log.remove_expired_producers(i64::MAX), 1);
    log.pass();
    log.now_ms += RETENTION_MS;
    log.pass();
    assert_eq!(log.content(), ["2 b=1"]);
}

#[test]
fn control_records_that_end_no_transaction_stay() {
    let mut log = Compacted::new();
    let mut other = BatchBuilder::new(Codec::None).control(true);
    other.append(NOW, Some(&ControlRecordType::Unknown(77).to_key()), Some(b"other"), &[]).unwrap();
    log.put(other);
    log.put(batch(&["a=1"]));
    for _ in 0..2 {
        log.pass();
        log.now_ms += RETENTION_MS;
    }
    let content = log.content();
    assert!(content.len() == 2 && content[0].ends_with("=other"), "{content:?}");
}

#[test]
fn a_marker_that_is_gone_leaves_no_control_batch() {
    let mut log = Compacted::new();
    log.put(batch(&["a=1"]));
    let mut marker = EndTransactionMarker { committed: true, coordinator_epoch: 0 }.to_batch(7, 0, NOW).unwrap();
    patch::set_partition_leader_epoch(&mut marker, 5);
    log.put_bytes(&mut marker);
    log.put(batch(&["b=1"]).partition_leader_epoch(5));
    log.log.set_producer_id_expiration_ms(0);
    assert_eq!(log.log.remove_expired_producers(i64::MAX), 1);
    log.pass();
    log.now_ms += RETENTION_MS;
    // The marker may go, and the beginning of its epoch may not.
    log.surroundings.others_cleaned_to = Some(Offset(0));
    log.pass();
    assert_eq!(log.content(), ["0 a=1", "1..=1 empty", "2 b=1"]);
    assert!(log.batches().iter().all(|(header, _)| !header.is_control()), "a client looks for the record in it");
}

#[test]
fn empty_control_batches_of_kafkas_cleaner_go() {
    let mut log = Compacted::new();
    log.put(batch(&["a=1"]));
    log.put(BatchBuilder::new(Codec::None).producer(7, 0, -1).control(true).transactional(true).last_offset_delta(0));
    log.put(batch(&["b=1"]));
    log.pass();
    assert_eq!(log.content(), ["0 a=1", "2 b=1"]);
}
