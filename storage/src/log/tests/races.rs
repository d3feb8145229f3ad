//! Tests of reads, look-ups and retention while the log changes between two of their steps.

use std::cell::Cell;
use std::rc::Rc;

use super::claims::HOUR;
use super::*;
use crate::faults::{Operation, amid};

type Change = fn(&Log);

fn shared_log(config: LogConfig) -> (tempfile::TempDir, Arc<Log>) {
    let TestLog { root, log, .. } = new_log(config);
    (root, Arc::new(log))
}

fn append(log: &Log, timestamp: i64) {
    let mut batch = stamped(1, 10, timestamp);
    log.append_as_leader(&mut batch, EPOCH, AppendOrigin::Client, NOW).unwrap();
    arrive_on_time(log, &batch);
    log.set_high_watermark(log.log_end_offset());
}

fn delete_first_record(log: &Log) {
    log.advance_log_start_offset(Offset(1)).unwrap();
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
}

/// Runs `act`, and makes the change right before its first operation of this kind.
fn changed_before<T>(operation: Operation, log: &Arc<Log>, change: Change, act: impl FnOnce(&Log) -> T) -> T {
    let (changed, left) = (Arc::clone(log), Rc::new(Cell::new(Some(change))));
    let next = Rc::clone(&left);
    let interrupt = move || {
        if let Some(change) = next.take() {
            change(&changed);
        }
    };
    let outcome = amid(operation, interrupt, || act(log));
    assert!(left.take().is_none(), "there was no such operation");
    outcome
}

#[test]
fn a_look_up_by_time_that_retention_overtakes_finds_what_is_left() {
    type LookUp = fn(&Log) -> Result<Option<TimestampAndOffset>, ReadError>;
    let look_ups: [LookUp; 2] = [|log| log.offset_for_timestamp(0), Log::max_timestamp_offset];
    for look_up in look_ups {
        let (_root, log) = shared_log(keep_all());
        append(&log, NOW);
        log.roll(NOW).unwrap();
        append(&log, NOW - 1);
        let found = changed_before(Operation::Open, &log, delete_first_record, look_up);
        assert_eq!(found.unwrap().unwrap().offset, Offset(1));
    }
}

#[test]
fn a_read_that_retention_overtakes_is_told_where_the_log_starts() {
    let (_root, log) = shared_log(keep_all());
    append(&log, NOW);
    log.roll(NOW).unwrap();
    append(&log, NOW);
    let read = |log: &Log| log.read(Offset(0), 1 << 20, ReadUpperBound::LOG_END, true);
    let read = changed_before(Operation::Open, &log, delete_first_record, read);
    assert!(matches!(read, Err(ReadError::OffsetOutOfRange { log_start: Offset(1), .. })), "{read:?}");
}

#[test]
fn a_read_ends_at_its_upper_bound_though_the_segment_is_closed_meanwhile() {
    let (_root, log) = shared_log(LogConfig { index_interval_bytes: 0, ..keep_all() });
    (0..40).for_each(|_| append(&log, NOW));
    let size = log.size_bytes() as u32 / 40;
    log.close_handles();
    let begin_another = |log: &Log| {
        log.roll(NOW).unwrap();
        (0..10).for_each(|_| append(log, NOW));
    };
    let read = |log: &Log| log.read(Offset(0), 1 << 20, ReadUpperBound(Offset(20)), true).unwrap();
    assert_eq!(changed_before(Operation::Open, &log, begin_another, read).size_bytes(), 20 * size);
}

#[test]
fn a_record_is_found_by_its_time_though_its_segment_is_closed_meanwhile() {
    let (_root, log) = shared_log(LogConfig { index_interval_bytes: 0, ..keep_all() });
    append(&log, NOW);
    append(&log, NOW - 100);
    log.roll(NOW).unwrap();
    append(&log, NOW - 50);
    // The look-up reads the first segment, whose only late record is deleted.
    log.advance_log_start_offset(Offset(1)).unwrap();
    let begin_another = |log: &Log| {
        log.roll(NOW).unwrap();
        (0..3).for_each(|_| append(log, NOW - 200));
    };
    let look_up = |log: &Log| log.offset_for_timestamp(NOW - 50).unwrap();
    assert_eq!(changed_before(Operation::Open, &log, begin_another, look_up).unwrap().offset, Offset(2));
}

#[test]
fn a_segment_that_changes_while_retention_reads_it_stays() {
    let changes: [(&str, Change); 3] = [
        ("it has a new record", |log| append(log, NOW)),
        ("it has another record", |log| {
            log.truncate_to(Offset(0), NOW).unwrap();
            append(log, NOW);
        }),
        ("the log is closed", |log| log.close().unwrap()),
    ];
    for (case, change) in changes {
        let (_root, log) = shared_log(LogConfig { retention_ms: HOUR, ..LogConfig::default() });
        append(&log, NOW - 2 * HOUR);
        let delete = |log: &Log| log.delete_expired_segments(NOW).unwrap();
        assert_eq!(changed_before(Operation::Read, &log, change, delete), 0, "{case}");
        assert_eq!(log.log_start_offset(), Offset(0), "{case}");
    }
}
