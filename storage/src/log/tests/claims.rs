//! Tests that a wrong timestamp in a producer's batch header costs no record, whether this release or an earlier one
//! stored the batch.

use std::time::{Duration, UNIX_EPOCH};

use weir_protocol::records::patch;

use super::*;

pub(super) const HOUR: i64 = 3_600_000;

/// A batch with one record of `timestamp`, whose header claims another time. Has a sequence if a producer is given.
pub(super) fn claiming(claimed: i64, timestamp: i64, producer: Option<(i64, i32)>) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::Lz4);
    if let Some((id, sequence)) = producer {
        builder = builder.producer(id, 0, sequence);
    }
    builder.append(timestamp, None, Some(b"v"), &[]).unwrap();
    let mut bytes = builder.build().unwrap().to_vec();
    patch::set_max_timestamp(&mut bytes, TimestampType::CreateTime, claimed);
    bytes
}

/// Stores a batch as old logs have it: with the header as the producer sent it.
fn store_as_before(log: &TestLog, bytes: Vec<u8>) {
    let mut bytes = bytes;
    patch::set_base_offset(&mut bytes, log.log_end_offset().0);
    patch::set_partition_leader_epoch(&mut bytes, EPOCH.0);
    log.append_as_follower(&bytes, EPOCH, NOW).unwrap();
    log.set_high_watermark(log.log_end_offset());
}

/// Sets the time of the last write of all data files.
fn touch(log: &TestLog, time_ms: i64) {
    for name in log.names().iter().filter(|name| name.ends_with(".log")) {
        touch_file(log, name, time_ms);
    }
}

fn touch_file(log: &TestLog, name: &str, time_ms: i64) {
    let file = fs::File::options().write(true).open(log.dir().join(name)).unwrap();
    file.set_modified(UNIX_EPOCH + Duration::from_millis(time_ms as u64)).unwrap();
}

fn offset_at(log: &TestLog, time: i64) -> Option<i64> {
    log.offset_for_timestamp(time).unwrap().map(|found| found.offset.0)
}

#[test]
fn records_are_found_by_their_own_time_and_live_as_long_as_it_says() {
    for claimed in [-1, NOW - 9 * HOUR] {
        let log = new_log(LogConfig { retention_ms: HOUR, ..LogConfig::default() });
        log.append(stamped(1, 1, NOW - 9 * HOUR));
        log.append(claiming(claimed, NOW, None));
        assert_eq!(offset_at(&log, NOW - HOUR), Some(1));
        assert_eq!(log.max_timestamp_offset().unwrap().unwrap().offset, Offset(1));
        assert_eq!(log.delete_expired_segments(NOW + HOUR).unwrap(), 0);
        assert_eq!(log.delete_expired_segments(NOW + HOUR + 1).unwrap(), 1);
    }
}

#[test]
fn what_an_earlier_release_stored_lives_from_its_arrival_on() {
    for shutdown in [None, Some(Shutdown::Clean), Some(Shutdown::SameBoot), Some(Shutdown::Unclean)] {
        for sealed in [false, true] {
            for claimed in [-1, NOW - 9 * HOUR] {
                let mut log = new_log(LogConfig { retention_ms: HOUR, ..LogConfig::default() });
                store_as_before(&log, stamped(1, 1, NOW - 9 * HOUR));
                store_as_before(&log, claiming(claimed, NOW, None));
                store_as_before(&log, stamped(1, 1, NOW - 9 * HOUR));
                if sealed {
                    log.roll(NOW).unwrap();
                }
                if let Some(shutdown) = shutdown {
                    log.close().unwrap();
                    log.reopen(shutdown);
                }
                touch(&log, NOW);
                let case = format!("{shutdown:?}, sealed {sealed}, claimed {claimed}");
                assert_eq!(log.delete_expired_segments(NOW + HOUR).unwrap(), 0, "{case}");
                assert_eq!(log.delete_expired_segments(NOW + HOUR + 1).unwrap(), 1, "{case}");
            }
        }
    }
}

#[test]
fn records_without_a_time_live_as_long_as_their_file_was_written_to() {
    let log = new_log(LogConfig { retention_ms: HOUR, ..LogConfig::default() });
    log.append(stamped(1, 1, NOW - 9 * HOUR));
    log.append(stamped(1, 1, -1));
    touch(&log, NOW);
    assert_eq!(log.delete_expired_segments(NOW + HOUR).unwrap(), 0);
    assert_eq!(log.delete_expired_segments(NOW + HOUR + 1).unwrap(), 1);
}

#[test]
fn a_repeated_batch_is_recognised_after_a_restart_whatever_time_it_claims() {
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        for before in [false, true] {
            for sealed in [false, true] {
                let mut log = new_log(keep_all());
                // Old records that are passed on now come from a producer that is active now.
                for (sequence, claimed, time) in [(0, -1, NOW), (1, NOW - 99 * HOUR, NOW - 99 * HOUR)] {
                    let bytes = claiming(claimed, time, Some((7 + i64::from(sequence), sequence)));
                    if before {
                        store_as_before(&log, bytes);
                    } else {
                        assert!(!log.append(bytes).duplicate);
                    }
                }
                if sealed {
                    log.roll(NOW).unwrap();
                }
                log.close().unwrap();
                touch(&log, NOW);
                let how =
                    LogLoad { producer_id_expiration_ms: HOUR, now_ms: NOW + HOUR - 1, ..load_of(&log, shutdown) };
                log.log = Log::open(how.clone()).unwrap();
                let case = format!("{shutdown:?}, stored before {before}, sealed {sealed}");
                assert_eq!(log.remove_expired_producers(NOW + HOUR - 1), 0, "{case}");
                let again = log.append(claiming(-1, NOW, Some((7, 0))));
                assert!(again.duplicate && again.first_offset == Offset(0), "{case}");
                let again = log.append(claiming(-1, NOW, Some((8, 1))));
                assert!(again.duplicate && again.first_offset == Offset(1), "{case}");
                log.close().unwrap();
                log.log = Log::open(LogLoad { now_ms: NOW + HOUR, ..how }).unwrap();
                assert_eq!(log.active_producers().unwrap(), [], "{case}: the producer still expires");
            }
        }
    }
}

#[test]
fn the_newest_record_is_told_whatever_records_without_a_time_came_after_it() {
    let log = new_log(keep_all());
    log.append(stamped(1, 1, NOW - HOUR));
    log.append(stamped(1, 1, NOW));
    log.roll(NOW).unwrap();
    log.append(stamped(1, 1, -1));
    log.roll(NOW).unwrap();
    touch(&log, NOW + HOUR);
    let newest = log.max_timestamp_offset().unwrap().unwrap();
    assert_eq!((newest.offset, newest.timestamp), (Offset(1), NOW));
}

#[test]
fn each_producer_lives_as_long_as_the_file_with_its_last_batch_says() {
    let mut log = new_log(keep_all());
    for producer in 0..4 {
        store_as_before(&log, claiming(NOW - 9 * HOUR, NOW, Some((producer, 0))));
        if producer < 3 {
            log.roll(NOW).unwrap();
        }
    }
    log.close().unwrap();
    for young in 0..4 {
        touch(&log, NOW - 2 * HOUR);
        touch_file(&log, &format!("{young:020}.log"), NOW);
        let how = load_of(&log, Shutdown::Clean);
        log.log = Log::open(LogLoad { producer_id_expiration_ms: HOUR, now_ms: NOW + 1, ..how }).unwrap();
        let known: Vec<i64> = log.active_producers().unwrap().iter().map(|producer| producer.producer_id.0).collect();
        assert_eq!(known, [young]);
        log.close_handles();
    }
}

#[test]
fn a_record_is_found_by_its_time_though_no_header_has_one() {
    let log = new_log(keep_all());
    store_as_before(&log, claiming(-1, NOW, None));
    assert_eq!((offset_at(&log, NOW), offset_at(&log, NOW + 1)), (Some(0), None));
}

#[test]
fn a_silent_producer_is_forgotten_though_retention_has_deleted_its_last_batch() {
    let mut log = new_log(keep_all());
    log.append(sequenced(7, 0, 0, 1, false));
    log.roll(NOW).unwrap();
    log.append(batch_of(1, 1));
    log.advance_log_start_offset(Offset(1)).unwrap();
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
    log.close().unwrap();
    for (now_ms, is_known) in [(NOW + HOUR - 1, true), (NOW + HOUR, false)] {
        let how = LogLoad { producer_id_expiration_ms: HOUR, now_ms, ..load_of(&log, Shutdown::Clean) };
        log.log = Log::open(how).unwrap();
        assert_eq!(log.knows_producer(ProducerId(7)), is_known);
    }
}
