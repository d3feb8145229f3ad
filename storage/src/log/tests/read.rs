//! Tests of reads by offset.

use super::*;

#[test]
fn reads_stop_exactly_at_the_upper_bound_and_hold_one_batch_at_least() {
    let log = new_log(keep_all());
    for _ in 0..40 {
        log.append(batch_of(2, 500));
    }
    let size = log.size_bytes() as u32 / 40;
    for upper in [2, 4, 40, 78, 80] {
        let found = log.read_headers(0, 1 << 20, upper);
        assert_eq!(found.last().unwrap().next_offset(), upper);
    }
    for max_bytes in [0, 1] {
        assert_eq!(
            log.read_headers(31, max_bytes, 80).len(),
            1,
            "one whole batch though {max_bytes} bytes were asked for"
        );
        assert!(log.read(Offset(31), max_bytes, ReadUpperBound::LOG_END, false).unwrap().slice.is_none());
    }
    let without = log.read(Offset(31), size - 1, ReadUpperBound::LOG_END, false).unwrap();
    assert!(without.slice.is_none(), "it does not fit");
    let fits = log.read(Offset(31), size, ReadUpperBound::LOG_END, false).unwrap();
    assert_eq!(fits.size_bytes(), size);
    assert!(log.read(Offset(10), 1 << 20, ReadUpperBound(Offset(10)), true).unwrap().slice.is_none());
    assert!(matches!(
        log.read(Offset(81), 1, ReadUpperBound::LOG_END, true),
        Err(ReadError::OffsetOutOfRange { offset: Offset(81), .. })
    ));
}

#[test]
fn a_read_that_fails_is_tried_again_where_the_log_may_have_changed_under_it() {
    let log = new_log(keep_all());
    log.append(batch_of(1, 1));
    log.append(batch_of(1, 1));
    let generation = log.generation();
    let errors = || {
        let io = |kind: std::io::ErrorKind| ReadError::Io(kind.into());
        let corrupt = ReadError::Corrupt { base_offset: Offset(0), reason: String::new() };
        [io(std::io::ErrorKind::NotFound), io(std::io::ErrorKind::UnexpectedEof), corrupt]
    };
    assert_eq!(errors().map(|error| log.may_have_raced(&error, generation)), [true, false, false]);
    log.truncate_to(Offset(1), NOW).unwrap();
    assert_eq!(errors().map(|error| log.may_have_raced(&error, generation)), [true; 3]);
}

#[test]
fn a_limited_read_ends_at_a_batch_where_the_index_knows_one() {
    let log = new_log(LogConfig { index_interval_bytes: 4096, ..keep_all() });
    for _ in 0..20 {
        log.append(batch_of(1, 5000));
    }
    let size = log.size_bytes() as u32 / 20;
    let limited = || log.read(Offset(3), size * 4 + 100, ReadUpperBound::LOG_END, true).unwrap().size_bytes();
    assert_eq!(limited(), size * 4);
    log.roll(NOW).unwrap();
    assert_eq!(limited(), size * 4, "in a segment that is closed");
}

#[test]
fn a_read_says_whether_more_could_be_read() {
    let log = new_log(LogConfig { segment_bytes: 4000, ..keep_all() });
    for _ in 0..20 {
        log.append(batch_of(1, 500));
    }
    let size = log.read(Offset(0), 1, ReadUpperBound::LOG_END, true).unwrap().size_bytes();
    let first_segment_ends = 4000 / i64::from(size);
    let has_more = |from: i64, max_bytes: u32, upper: i64, min_one: bool| {
        log.read(Offset(from), max_bytes, ReadUpperBound(Offset(upper)), min_one).unwrap().has_more
    };
    assert!(has_more(0, size, 20, true), "the limit ended it");
    assert!(has_more(0, size, 2, true), "the limit ended it below the upper bound");
    assert!(!has_more(0, size, 1, true), "all below the upper bound");
    assert!(!has_more(0, size * 2, 2, true), "the limit and the upper bound at the same batch");
    assert!(has_more(0, 1 << 20, 20, true), "the segment ended it");
    assert!(!has_more(0, 1 << 20, first_segment_ends, true), "the segment ends where the upper bound is");
    assert!(!has_more(first_segment_ends * 2, 1 << 20, 20, true), "up to the end of the log");
    assert!(has_more(0, size - 1, 20, false), "the first batch does not fit");
    assert!(!has_more(20, 1 << 20, 20, true), "at the end");
    assert!(!has_more(0, 0, 20, false), "a caller that may take nothing has no reason to hurry");
}

#[test]
fn a_deleted_segment_stays_readable_for_those_who_hold_a_slice() {
    let log = new_log(LogConfig { retention_bytes: 0, ..keep_all() });
    log.append(batch_of(1, 10));
    let slice = log.read(Offset(0), 1 << 20, ReadUpperBound::LOG_END, true).unwrap().slice.unwrap();
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
    assert_eq!(slice.to_bytes().unwrap().len(), slice.length as usize);
    assert!(matches!(
        log.read(Offset(0), 1, ReadUpperBound::LOG_END, true),
        Err(ReadError::OffsetOutOfRange { log_start: Offset(1), .. })
    ));
}

#[test]
fn a_corrupt_batch_in_a_sealed_segment_is_reported_by_reads() {
    let mut log = new_log(keep_all());
    for _ in 0..3 {
        log.append(batch_of(1, 100));
    }
    log.roll(NOW).unwrap();
    log.append(batch_of(1, 1));
    log.close().unwrap();
    let path = log.dir().join("00000000000000000000.log");
    let mut bytes = fs::read(&path).unwrap();
    let second = bytes.len() / 3;
    bytes[second + 16] = 9;
    fs::write(&path, &bytes).unwrap();
    log.reopen(Shutdown::Clean);
    assert_eq!(log.read_headers(0, 1, 4).len(), 1);
    let read = log.read(Offset(2), 1 << 20, ReadUpperBound::LOG_END, true);
    assert!(matches!(read, Err(ReadError::Corrupt { base_offset: Offset(0), .. })), "{read:?}");
    assert_eq!(log.read_headers(3, 1, 4).len(), 1);
}

#[test]
fn a_read_or_a_look_up_ends_with_an_error_if_a_file_stays_missing() {
    let log = new_log(keep_all());
    log.append(batch_of(1, 1));
    log.roll(NOW).unwrap();
    log.close_handles();
    fs::remove_file(log.dir().join("00000000000000000000.log")).unwrap();
    assert!(matches!(log.read(Offset(0), 1 << 20, ReadUpperBound::LOG_END, true), Err(ReadError::Io(_))));
    assert!(matches!(log.offset_for_timestamp(NOW), Err(ReadError::Io(_))));
}

#[test]
fn a_look_up_that_may_not_wait_fails_at_each_file_that_is_not_cached_and_is_right_otherwise() {
    let log = new_log(LogConfig { index_interval_bytes: 4096, ..keep_all() });
    for sequence in 0..200 {
        log.append(sequenced(7, 0, sequence, 1, true));
        log.end_transaction(7, false);
    }
    log.roll(NOW).unwrap();
    log.set_high_watermark(log.log_end_offset());
    let read = |access| {
        let (read, aborted) = log.read_with_aborted(Offset(101), 5000, ReadUpperBound(Offset(300)), true, access)?;
        Ok::<_, ReadError>((read.slice.map(|slice| (slice.position, slice.length)), aborted))
    };
    let expected = read(Access::MayWait).unwrap();
    for suffix in ["log", "index", "txnindex"] {
        let file = fs::File::open(log.dir().join(format!("{:020}.{suffix}", 0))).unwrap();
        file.sync_all().unwrap();
        if weir_os::read_cached_at(&file, &mut [std::io::IoSliceMut::new(&mut [0])], 0).is_err() {
            return;
        }
        // The kernel may begin to read at the attempt, and a quick disk may be done before the attempt is.
        weir_wait::until(suffix, || {
            // Drops the pages, because they are clean.
            weir_os::begin_write_back(&file, 0..1 << 20);
            weir_wait::matching(read(Access::CachedOnly), |read| read.as_ref().is_err_and(ReadError::is_cold)).map(drop)
        });
        assert_eq!(read(Access::MayWait).unwrap(), expected);
        assert_eq!(read(Access::CachedOnly).unwrap(), expected);
    }
}
