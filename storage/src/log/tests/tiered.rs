//! Tests of a log whose records are uploaded: their export, the start after them, and the deletion of their segments.

use super::*;
use crate::config::LocalRetention;
use crate::producer_state::decode_snapshot;

/// Far enough in the future that the real times of files are old.
const LATER: i64 = 10 * NOW;

fn tiered(local_ms: i64, retention_ms: i64) -> LogConfig {
    LogConfig { retention_ms, local_retention: Some(LocalRetention { ms: local_ms, bytes: -1 }), ..keep_all() }
}

/// A log with a segment of two records for each of these times. The last one is active.
fn with_segments(config: LogConfig, times: &[i64]) -> TestLog {
    let log = new_log(config);
    for time in times {
        log.roll(NOW).unwrap();
        log.append(stamped(2, 1, *time));
    }
    log
}

fn uploaded_to(end: i64) -> Uploaded {
    Uploaded { end: Offset(end), end_epoch: EPOCH, newest_ms: i64::MIN }
}

/// The log start after retention, and after the trim that a leader then asks for.
fn start_after(log: &Log, uploaded: &Uploaded, now_ms: i64) -> i64 {
    log.delete_expired_segments(now_ms).unwrap();
    log.delete_tiered_segments(uploaded, now_ms).unwrap();
    if let Some(end) = log.expired_end(uploaded.newest_ms, now_ms).unwrap() {
        log.advance_log_start_offset(end).unwrap();
        assert!(log.delete_tiered_segments(uploaded, now_ms).unwrap() > 0);
    }
    log.log_start_offset().get()
}

/// The base offsets of the exported batches.
fn exported(log: &Log, from: i64, upper: i64, max_bytes: u32) -> Result<Vec<i64>, ReadError> {
    let Some(export) = log.export(Offset(from), Offset(upper), max_bytes)? else { return Ok(Vec::new()) };
    let headers: Vec<_> = batches(&export.batches).map(|batch| batch.unwrap().0).collect();
    assert_eq!(export.end.get(), headers.last().unwrap().next_offset());
    Ok(headers.iter().map(|header| header.base_offset).collect())
}

fn all_batches(log: &Log, from: i64, upper: i64) -> bytes::Bytes {
    log.export(Offset(from), Offset(upper), u32::MAX).unwrap().unwrap().batches
}

#[test]
fn an_export_crosses_segments_and_takes_whole_batches_within_its_limits() {
    let log = with_segments(keep_all(), &[NOW; 3]);
    log.append(batch_of(2, 1));
    let size = batch_of(2, 1).len() as u32;
    assert_eq!(exported(&log, 0, 8, u32::MAX).unwrap(), [0, 2, 4, 6]);
    assert_eq!(exported(&log, 3, 6, u32::MAX).unwrap(), [2, 4]);
    assert_eq!(exported(&log, 0, 8, 4 * size - 1).unwrap(), [0, 2, 4]);
    assert_eq!(exported(&log, 4, 8, 0).unwrap(), [4]);
    assert!(exported(&log, 8, 8, u32::MAX).unwrap().is_empty());
    assert_eq!(
        [0, 3, 6, 8].map(|from| log.bytes_from(Offset(from)).unwrap()),
        [4, 3, 1, 0].map(|n| n * u64::from(size))
    );
}

#[test]
fn a_damaged_batch_is_not_exported() {
    let size = batch_of(2, 1).len();
    // A byte of a record, and one of the base offset, which the CRC does not cover.
    for position in [2 * size - 3, size + 6] {
        let log = new_log(keep_all());
        (0..3).for_each(|_| assert!(!log.append(batch_of(2, 1)).duplicate));
        let mut bytes = log.file("00000000000000000000.log");
        bytes[position] ^= 1;
        fs::write(log.dir().join("00000000000000000000.log"), bytes).unwrap();
        assert!(matches!(exported(&log, 0, 6, u32::MAX), Err(ReadError::Corrupt { .. })), "byte {position}");
    }
}

#[test]
fn an_export_names_an_aborted_transaction_whose_marker_lies_beyond_it() {
    let log = new_log(keep_all());
    log.append(batch_of(1, 1));
    log.append(sequenced(7, 0, 0, 2, true));
    log.roll(NOW).unwrap();
    log.end_transaction(7, false);
    let aborted = |upper| {
        let export = log.export(Offset(0), Offset(upper), u32::MAX).unwrap().unwrap();
        export.aborted.iter().map(|it| (it.first_offset.get(), it.last_offset.get())).collect::<Vec<_>>()
    };
    assert_eq!([aborted(1), aborted(3)], [vec![], vec![(1, 3)]]);
}

#[test]
fn the_producers_after_an_export_are_those_at_its_end_and_an_open_transaction_never_expires() {
    let log = new_log(keep_all());
    log.append(sequenced(7, 0, 0, 2, false));
    log.append(sequenced(8, 0, 0, 1, true));
    log.append(sequenced(7, 0, 2, 1, false));
    log.end_transaction(8, true);
    let described = |snapshot: &[u8]| {
        let entries = decode_snapshot(snapshot).unwrap().into_iter();
        let mut entries: Vec<_> = entries
            .map(|it| (it.producer_id().get(), it.last_sequence(), it.current_transaction_first_offset()))
            .collect();
        entries.sort_unstable();
        entries
    };
    let first = producers_after(Vec::new(), &all_batches(&log, 0, 3), LeaderEpoch::NONE, |_| true).unwrap();
    assert_eq!(described(&first), [(7, 1, None), (8, 0, Some(Offset(2)))]);
    let after = |upper, is_known| {
        producers_after(decode_snapshot(&first).unwrap(), &all_batches(&log, 3, upper), LeaderEpoch::NONE, |_| is_known)
            .unwrap()
    };
    assert_eq!(described(&after(5, true)), [(7, 2, None), (8, 0, None)]);
    assert_eq!(described(&after(4, false)), [(8, 0, Some(Offset(2)))]);
    assert!(after(5, false).is_empty());
}

/// A log that starts at offset 3, after two records of producer 7 and one of producer 8's open transaction.
fn started_after_producers() -> TestLog {
    let leader = new_log(keep_all());
    leader.append(sequenced(7, 0, 0, 2, false));
    leader.append(sequenced(8, 0, 0, 1, true));
    let snapshot = producers_after(Vec::new(), &all_batches(&leader, 0, 3), LeaderEpoch::NONE, |_| true).unwrap();
    let log = new_log(keep_all());
    log.append(sequenced(9, 0, 0, 1, false));
    log.start_at(Offset(3), decode_snapshot(&snapshot).unwrap(), NOW).unwrap();
    log
}

fn assert_has_earlier_producers(log: &TestLog) {
    let repeated = log.append(sequenced(7, 0, 0, 2, false));
    assert_eq!((repeated.duplicate, repeated.first_offset), (true, Offset(0)));
    assert!(!log.knows_producer(ProducerId(9)));
    let marker = log.end_transaction(8, false).first_offset;
    let aborted = [AbortedTxn { producer_id: ProducerId(8), first_offset: Offset(2) }];
    assert_eq!(log.aborted_transactions(Offset(3), marker + 1).unwrap(), aborted);
}

#[test]
fn a_log_that_starts_after_uploaded_records_keeps_their_producers_over_any_restart() {
    assert_has_earlier_producers(&started_after_producers());
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        for has_records in [false, true] {
            let mut log = started_after_producers();
            if has_records {
                log.append(batch_of(1, 1));
            }
            if shutdown == Shutdown::Clean {
                log.close().unwrap();
            }
            log.reopen(shutdown);
            assert_has_earlier_producers(&log);
        }
    }
}

#[test]
fn it_keeps_them_when_all_its_own_records_are_truncated() {
    let log = started_after_producers();
    log.append(sequenced(7, 0, 2, 1, false));
    log.roll(NOW).unwrap();
    log.append(sequenced(9, 0, 0, 1, false));
    assert_eq!(log.truncate_to(Offset(3), NOW).unwrap(), Offset(3));
    assert_has_earlier_producers(&log);
}

#[test]
fn local_retention_deletes_only_segments_that_are_uploaded_whole() {
    let log = with_segments(tiered(1_000, -1), &[NOW - 5_000, NOW - 5_000, NOW - 5_000, NOW]);
    assert_eq!(start_after(&log, &Uploaded::NOTHING, NOW), 0);
    assert_eq!(start_after(&log, &uploaded_to(3), NOW), 2);
    assert_eq!(start_after(&log, &uploaded_to(8), NOW), 6);
    assert_eq!(start_after(&log, &uploaded_to(8), NOW + 1_001), 8, "the active segment of a silent topic goes too");
}

#[test]
fn local_retention_by_size_keeps_that_size_and_a_full_disk_keeps_nothing_that_is_uploaded() {
    let local = LocalRetention { ms: -1, bytes: 3 * batch_of(2, 1).len() as i64 };
    let log = with_segments(LogConfig { local_retention: Some(local), ..keep_all() }, &[NOW; 4]);
    assert_eq!(start_after(&log, &uploaded_to(6), NOW), 2);
    log.context.set_full(true);
    assert_eq!(start_after(&log, &uploaded_to(6), NOW), 6);
}

#[test]
fn uploaded_bytes_are_counted_until_a_disk_that_fills_gives_them_up() {
    let log = with_segments(tiered(-1, -1), &[NOW; 4]);
    assert_eq!(start_after(&log, &uploaded_to(6), NOW), 0);
    assert_eq!(log.uploaded_bytes(), log.size_bytes() / 4 * 3);
    log.context.set_tight(true);
    assert_eq!((start_after(&log, &uploaded_to(6), NOW), log.uploaded_bytes()), (6, 0));
}

#[test]
fn a_record_from_the_future_does_not_pin_the_disk() {
    let log = with_segments(LogConfig { timestamp_after_max_ms: i64::MAX, ..tiered(1_000, 2_000) }, &[2 * LATER, NOW]);
    assert_eq!(start_after(&log, &Uploaded::NOTHING, LATER), 0);
    assert_eq!(start_after(&log, &uploaded_to(2), LATER), 4);
}

#[test]
fn expired_records_leave_the_disk_without_an_upload_but_not_before_earlier_ones_have_expired() {
    let log = with_segments(tiered(0, 1_000), &[NOW - 5_000, NOW - 5_000, NOW]);
    assert_eq!(start_after(&log, &Uploaded { newest_ms: NOW - 1_000, ..uploaded_to(2) }, NOW), 2);
    assert_eq!(start_after(&log, &Uploaded { newest_ms: NOW - 1_001, ..uploaded_to(2) }, NOW), 4);
}

#[test]
fn records_that_are_not_uploaded_stay_until_the_log_start_has_passed_them() {
    let retention_bytes = 2 * batch_of(2, 1).len() as i64;
    for config in [tiered(0, 1_000), LogConfig { retention_bytes, ..tiered(0, -1) }] {
        let log = with_segments(config, &[NOW - 5_000, NOW - 5_000, NOW, NOW]);
        assert_eq!(log.delete_tiered_segments(&Uploaded::NOTHING, NOW).unwrap(), 0);
        assert_eq!(log.expired_end(i64::MIN, NOW).unwrap(), Some(Offset(4)));
    }
}

#[test]
fn a_segment_as_old_as_the_retention_stays_and_no_retention_overflows() {
    for retention_ms in [1_000, 2 * NOW, i64::MAX] {
        let log = with_segments(tiered(retention_ms, retention_ms), &[NOW - 1_000]);
        assert_eq!(start_after(&log, &uploaded_to(2), NOW), 0);
    }
}

#[test]
fn a_log_that_contradicts_the_bucket_keeps_the_records_that_show_it() {
    let log = with_segments(tiered(0, -1), &[NOW - 5_000; 3]);
    let other = Uploaded { end_epoch: LeaderEpoch(4), ..uploaded_to(4) };
    assert_eq!(start_after(&log, &other, NOW), 0);
    assert!(!log.continues(&other).unwrap() && log.continues(&uploaded_to(4)).unwrap());
}

#[test]
fn an_active_segment_beyond_the_local_retention_goes_although_uploads_never_reach_the_log_end() {
    let log = with_segments(tiered(1_000, -1), &[NOW - 5_000]);
    for (uploaded, start) in [(2, 0), (4, 4)] {
        log.append(stamped(2, 1, NOW - 5_000));
        assert_eq!(start_after(&log, &uploaded_to(uploaded), NOW), start);
    }
}
