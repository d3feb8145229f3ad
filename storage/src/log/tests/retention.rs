//! Tests of the log start and of deleted segments.

use super::*;
use crate::retention_hold::RetentionHold;

#[test]
fn retention_by_time_goes_by_records_and_spares_compacted_topics() {
    let log = new_log(LogConfig { retention_ms: 1000, ..LogConfig::default() });
    log.append(stamped(1, 1, NOW - 5000));
    log.roll(NOW).unwrap();
    log.append(stamped(1, 1, NOW - 500));
    log.roll(NOW).unwrap();
    log.append(stamped(1, 1, NOW));
    log.set_config(Arc::new(LogConfig { cleanup: CleanupPolicy::COMPACT, ..(*log.config()).clone() }));
    assert_eq!(log.delete_expired_segments(NOW + 9000).unwrap(), 0);
    log.set_config(Arc::new(LogConfig { cleanup: CleanupPolicy::DELETE, ..(*log.config()).clone() }));
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
    assert_eq!((log.log_start_offset(), log.segments_count()), (Offset(1), 2));
    let delay_ms = log.config().file_delete_delay_ms as i64;
    assert!(log.context.take_due_deletions(0).is_empty());
    assert!(log.context.take_due_deletions(delay_ms - 1).is_empty());
    let gone = log.context.take_due_deletions(delay_ms);
    assert!(gone[0].files.iter().all(|file| file.exists() && file.to_str().unwrap().ends_with(".deleted")));
}

#[test]
fn old_timestamps_expire_only_a_retention_after_their_arrival_also_over_a_restart() {
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        let mut log = new_log(LogConfig { retention_ms: 1000, ..LogConfig::default() });
        for offset in 0..2 {
            log.roll(NOW).unwrap();
            log.append(stamped(1, 1, NOW / 1000));
            log.set_arrival(Offset(offset)..Offset(offset + 1), NOW + offset);
        }
        log.close().unwrap();
        log.reopen(shutdown);
        assert_eq!([1000, 1001, 1002].map(|ms| log.delete_expired_segments(NOW + ms).unwrap()), [0, 1, 1]);
    }
}

#[test]
fn the_arrival_of_copied_records_counts_for_the_segments_that_end_with_them() {
    let log = new_log(keep_all());
    for _ in 0..4 {
        log.roll(NOW).unwrap();
        log.append(stamped(2, 1, NOW));
    }
    log.set_arrival(Offset(2)..Offset(7), 5);
    let arrival = |from| log.export(Offset(from), Offset(from + 2), u32::MAX).unwrap().unwrap().arrived_ms;
    assert_eq!([0, 2, 4, 6].map(arrival), [NOW, 5, 5, NOW]);
}

#[test]
fn a_segment_rolls_by_the_arrival_of_its_first_record_if_timestamps_stand_still() {
    let log = new_log(LogConfig { segment_ms: 1000, ..keep_all() });
    for (later_ms, segments) in [(5000, 1), (6000, 1), (6001, 2)] {
        log.append_as_leader(&mut stamped(1, 1, NOW / 1000), EPOCH, AppendOrigin::Client, NOW + later_ms).unwrap();
        assert_eq!(log.segments_count(), segments);
    }
}

/// Four segments of two records that are as old as the retention, and these holds as `(from, extra_ms)`.
fn held_log(holds: &[(i64, i64)]) -> TestLog {
    let log = new_log(LogConfig { retention_ms: 1000, ..LogConfig::default() });
    for _ in 0..4 {
        log.append(stamped(2, 1, NOW - 2000));
        log.roll(NOW).unwrap();
    }
    let holds: Vec<_> =
        holds.iter().map(|&(from, extra_ms)| RetentionHold { from: Offset(from), extra_ms, is_firm: false }).collect();
    log.context.set_hold_source(Arc::new(move |_, _, _| holds.clone()));
    log
}

#[test]
fn retention_by_time_waits_for_each_hold_from_its_offset_on_and_no_longer_than_it_asks() {
    let log = held_log(&[(3, 5000), (6, 50_000)]);
    for (now_ms, start) in [(NOW, 2), (NOW + 3000, 2), (NOW + 5000, 6), (NOW + 50_000, 8)] {
        log.delete_expired_segments(now_ms).unwrap();
        assert_eq!(log.log_start_offset(), Offset(start), "{} ms later", now_ms - NOW);
    }
}

#[test]
fn the_log_start_and_retention_by_size_wait_for_no_hold() {
    let log = held_log(&[(0, i64::MAX)]);
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 0);
    log.advance_log_start_offset(Offset(2)).unwrap();
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
    log.set_config(Arc::new(LogConfig { retention_bytes: 0, ..(*log.config()).clone() }));
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 3);
}

#[test]
fn retention_by_size_waits_for_a_firm_hold_until_it_ends_or_the_disk_is_nearly_full() {
    for (later_ms, is_tight) in [(i64::MAX, false), (NOW, true)] {
        let log = new_log(LogConfig { retention_bytes: 0, ..keep_all() });
        for _ in 0..4 {
            log.append(stamped(2, 1, NOW));
            log.roll(NOW).unwrap();
        }
        let hold = RetentionHold { from: Offset(3), extra_ms: NOW, is_firm: true };
        log.context.set_hold_source(Arc::new(move |_, _, _| vec![hold]));
        assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
        log.context.set_tight(is_tight);
        assert_eq!(log.delete_expired_segments(later_ms).unwrap(), 3);
    }
}

#[test]
fn retention_never_passes_the_high_watermark() {
    let log = new_log(LogConfig { retention_bytes: 0, ..keep_all() });
    for _ in 0..3 {
        let mut bytes = batch_of(1, 1);
        log.append_as_leader(&mut bytes, EPOCH, AppendOrigin::Client, NOW).unwrap();
        log.roll(NOW).unwrap();
    }
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 0);
    log.set_high_watermark(Offset(2));
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 2);
    assert_eq!(log.log_start_offset(), Offset(2));
}

#[test]
fn a_log_that_retention_emptied_goes_on_at_its_end_after_any_restart() {
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        let mut log = new_log(LogConfig { retention_ms: 0, ..LogConfig::default() });
        log.append(stamped(4, 1, NOW - 5000));
        assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
        assert_eq!((log.log_start_offset(), log.log_end_offset(), log.size_bytes()), (Offset(4), Offset(4), 0));
        let how = LogLoad { log_start: Offset(0), ..load_of(&log, shutdown) };
        log.log = Log::open(how).unwrap();
        assert_eq!((log.log_start_offset(), log.log_end_offset()), (Offset(4), Offset(4)));
        assert_eq!(log.append(batch_of(1, 1)).first_offset, Offset(4));
    }
}

#[test]
fn the_log_start_moves_up_to_the_high_watermark_and_segments_below_it_go() {
    let log = new_log(keep_all());
    log.append(batch_of(5, 1));
    log.roll(NOW).unwrap();
    log.append(batch_of(5, 1));
    assert!(log.advance_log_start_offset(Offset(11)).is_err());
    assert_eq!(log.advance_log_start_offset(Offset(7)).unwrap(), Offset(7));
    assert_eq!(log.advance_log_start_offset(Offset(2)).unwrap(), Offset(7));
    log.flush(Offset(10)).unwrap();
    assert!(!log.owes_checkpoint(), "checkpoints below the log's own offsets may stay");
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
    assert_eq!((log.first_segment_base_offset(), log.log_start_offset()), (Offset(5), Offset(7)));
    assert_eq!(log.read_headers(7, 1 << 20, 10)[0].base_offset, 5, "the batch that holds the offset is returned whole");
}
