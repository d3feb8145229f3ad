//! Segments that cannot be read, logs that change during a pass, and too little memory or room.

use std::fs;

use super::compressed::half_replaced;
use super::*;
use crate::faults::{Operation, Trouble, count, during};

/// Changes the last character of the last value in the segment at this offset, or changes it back.
fn damage(log: &Compacted, base_offset: i64) {
    let path = log.log.dir().join(format!("{base_offset:020}.log"));
    let mut bytes = fs::read(&path).unwrap();
    let at = bytes.len() - 2;
    bytes[at] ^= 1;
    fs::write(&path, bytes).unwrap();
}

/// A log with one record in each segment.
fn one_by_one(records: &[&str]) -> Compacted {
    let log = Compacted::new();
    for record in records {
        log.put(batch(&[record]));
        log.roll();
    }
    log
}

#[test]
fn a_segment_that_cannot_be_read_stays_and_nothing_that_it_hides_returns() {
    let mut log = one_by_one(&["a=1", "b=1", "a=2", "b", "c=1"]);
    damage(&log, 1);
    let cleaned = log.pass();
    let kept = ["1 b=0", "2 a=2", "3 b", "4 c=1"];
    assert_eq!((log.content(), cleaned.cleaned_to), (kept.map(str::to_owned).to_vec(), Offset(5)));
    assert_eq!(cleaned.unreadable.keys().collect::<Vec<_>>(), [&Offset(1)]);
    assert!(cleaned.unreadable[&Offset(1)].contains("damaged"), "{cleaned:?}");
    log.now_ms += RETENTION_MS;
    let cleaned = log.pass();
    assert_eq!((log.content(), cleaned.next_horizon_ms), (kept.map(str::to_owned).to_vec(), None));
    // The segment is tried again.
    damage(&log, 1);
    log.unreadable.clear();
    log.from = Offset(1);
    log.pass();
    log.now_ms += RETENTION_MS;
    assert_eq!(log.pass().unreadable, BTreeMap::new());
    assert_eq!(log.content(), ["2 a=2", "4 c=1"]);
}

#[test]
fn a_record_does_not_go_with_another_that_has_its_offset() {
    let mut log = Compacted::new();
    // A stored log may have such batches, and Apache Kafka accepts them from clients.
    let mut twins = batch(&["a=1", "b=1"]).build().unwrap();
    let offset_delta = twins.len() - 6;
    assert_eq!(std::mem::take(&mut twins[offset_delta]), 2, "a 1 in zig-zag coding");
    patch::rewrite_crc(&mut twins);
    log.put_bytes(&mut twins);
    log.roll();
    log.put(batch(&["a=2", "c=1"]));
    log.put(batch(&["c=2"]));
    let cleaned = log.pass();
    assert_eq!(log.content(), ["0 a=1", "0 b=1", "2 a=2", "4 c=2"]);
    assert!(cleaned.unreadable[&Offset(0)].contains("not in order"), "{cleaned:?}");
}

#[test]
fn a_batch_that_claims_more_bytes_than_its_segment_has_is_named() {
    let mut log = Compacted::new();
    log.put(batch(&["a=1"]));
    let second = log.log.size_bytes() as usize;
    log.put(batch(&["b=1"]));
    log.roll();
    log.put(batch(&["a=2"]));
    let path = log.log.dir().join("00000000000000000000.log");
    let mut bytes = fs::read(&path).unwrap();
    // The first byte of its length.
    bytes[second + 8] = 0x7f;
    fs::write(&path, bytes).unwrap();
    let cleaned = log.pass();
    assert!(cleaned.unreadable[&Offset(0)].contains("offset 1 is truncated"), "{cleaned:?}");
}

#[test]
fn a_segment_that_was_deleted_is_no_longer_unreadable() {
    let mut log = one_by_one(&["a=1", "b=1", "a=2"]);
    damage(&log, 0);
    assert_eq!(log.pass().unreadable.len(), 1);
    log.log.advance_log_start_offset(Offset(1)).unwrap();
    log.log.delete_expired_segments(NOW).unwrap();
    assert_eq!(log.pass().unreadable.len(), 0);
}

#[test]
fn a_disk_that_fails_under_a_reader_costs_no_record() {
    const EIO: i32 = 5;
    let mut log = one_by_one(&["a=1", "b=1", "a=2"]);
    let before = log.content();
    log.settle();
    for after in 0..3 {
        let trouble = Trouble { operation: Operation::Read, os_error: EIO, after };
        let cleaned = during(&[trouble], || log.try_pass(&log.surroundings)).unwrap();
        assert_eq!((cleaned.unreadable.len(), log.content()), (3, before.clone()));
    }
    log.pass();
    assert_eq!(log.content(), ["1 b=1", "2 a=2"]);
}

#[test]
fn a_shortage_of_handles_ends_the_pass_and_no_segment_counts_as_unreadable() {
    const EMFILE: i32 = 24;
    let mut log = one_by_one(&["a=1", "a=2"]);
    log.settle();
    log.log.close_handles();
    let trouble = Trouble { operation: Operation::Open, os_error: EMFILE, after: 0 };
    let refused = during(&[trouble], || log.try_pass(&log.surroundings));
    assert!(matches!(refused, Err(CleanError::Read(_))), "{refused:?}");
    assert_eq!(log.pass().unreadable.len(), 0);
    assert_eq!(log.content(), ["1 a=2"]);
}

#[test]
fn a_pass_may_end_before_any_buffer() {
    let mut log = one_by_one(&["a=1", "b=1", "a=2", "c=1", "b", "c=2"]);
    log.keep_segments_apart();
    log.settle();
    let mut interrupted = 0;
    loop {
        log.surroundings.buffers_left.set(interrupted);
        match log.try_pass(&log.surroundings) {
            Ok(_) => break,
            Err(CleanError::Interrupted) => interrupted += 1,
            Err(error) => panic!("{error}"),
        }
        let newest = log.content().into_iter().filter(|record| ["2 a=2", "4 b", "5 c=2"].contains(&&record[..]));
        assert_eq!(newest.count(), 3);
    }
    assert!(interrupted > 10, "{interrupted}");
    let records: Vec<_> = log.content().into_iter().filter(|record| !record.contains("empty")).collect();
    assert_eq!(records, ["2 a=2", "4 b", "5 c=2"]);
    log.surroundings.buffers_left.set(u32::MAX);
    log.pass();
}

/// Surroundings that change the log before one of the buffers.
struct Meddling<'a> {
    log: &'a Log,
    change: fn(&Log),
    buffers_left: Cell<u32>,
}

impl Pace for Meddling<'_> {
    fn spend(&self, _: usize) -> Result<(), Interrupted> {
        if self.buffers_left.get() == 0 {
            (self.change)(self.log);
        }
        self.buffers_left.set(self.buffers_left.get().wrapping_sub(1));
        Ok(())
    }

    fn room(&self) -> u64 {
        u64::MAX
    }

    fn cleaned_everywhere(&self) -> Offset {
        Offset(0)
    }
}

#[test]
fn a_log_that_changes_during_a_pass_loses_no_record_to_one_that_is_gone() {
    let truncate: fn(&Log) = |log| assert_eq!(log.truncate_to(Offset(2), NOW).unwrap(), Offset(2));
    let delete: fn(&Log) = |log| {
        log.advance_log_start_offset(Offset(1)).unwrap();
        assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
    };
    for (change, left) in [(truncate, &["0 a=1", "1 b=1"][..]), (delete, &["1 b=1", "2 a=2", "3 b=2"][..])] {
        let mut undisturbed = false;
        for buffers in 0.. {
            let log = one_by_one(&["a=1", "b=1", "a=2", "b=2"]);
            log.settle();
            let meddling = Meddling { log: &log.log, change, buffers_left: Cell::new(buffers) };
            let outcome = log.try_pass(&meddling);
            if meddling.buffers_left.get() < u32::MAX / 2 {
                undisturbed = outcome.is_ok();
                break;
            }
            assert!(matches!(outcome, Err(CleanError::Gone)), "before buffer {buffers}: {outcome:?}");
            assert_eq!(log.content(), left, "before buffer {buffers}");
        }
        assert!(undisturbed);
    }
}

#[test]
fn a_batch_that_was_prepared_for_a_record_that_is_cut_off_is_not_written() {
    let change: fn(&Log) = |log| assert_eq!(log.truncate_to(Offset(16), NOW).unwrap(), Offset(16));
    for buffers in 0.. {
        let log = half_replaced(Codec::Zstd, 0);
        let before = log.content();
        let meddling = Meddling { log: &log.log, change, buffers_left: Cell::new(buffers) };
        let outcome = log.try_pass(&meddling);
        if meddling.buffers_left.get() < u32::MAX / 2 {
            assert!(outcome.is_ok() && buffers > 20, "{buffers}: {outcome:?}");
            break;
        }
        assert!(matches!(outcome, Err(CleanError::Gone)), "before buffer {buffers}: {outcome:?}");
        assert_eq!(log.content(), before[..16], "before buffer {buffers}");
    }
}

#[test]
fn a_log_that_is_cut_after_a_pass_is_copied_again_with_the_records_that_went() {
    let mut log = one_by_one(&["a=1", "b=1", "a=2"]);
    log.pass();
    assert_eq!(log.content(), ["1 b=1", "2 a=2"]);
    // The leader that lacks offset 2 still has `a=1`.
    assert_eq!(log.log.truncate_to(Offset(2), NOW).unwrap(), Offset(0));
    assert_eq!(log.content(), [""; 0]);
}

/// A log with three versions of each of fifty keys, of which the first pass has cleaned two.
fn with_fifty_keys(codec: Codec) -> Compacted {
    let mut log = Compacted::new();
    for version in 0..3 {
        if version == 2 {
            log.pass();
        }
        for key in 0..50 {
            log.put(packed(codec, &[&format!("{key}={version}"), &format!("{version}-{key}=only")]));
        }
        log.roll();
    }
    log
}

/// The content after every key that fits in memory, and after as few as possible.
fn with_little_memory(codec: Codec, room: u64) -> (u32, Vec<String>, Vec<String>) {
    let (mut log, mut reference) = (with_fifty_keys(codec), with_fifty_keys(codec));
    reference.pass();
    log.memory_bytes = 0;
    log.surroundings.room = room;
    let mut passes = 0;
    while log.from < log.log.log_end_offset() {
        let from = log.from;
        let cleaned = log.pass();
        assert!(cleaned.cleaned_to > from, "each pass gets somewhere");
        passes += 1;
    }
    let without_empty =
        |log: &Compacted| log.content().into_iter().filter(|record| !record.contains("empty")).collect();
    (passes, without_empty(&log), without_empty(&reference))
}

#[test]
fn more_keys_than_memory_holds_go_through_a_file() {
    for codec in [Codec::None, Codec::Zstd] {
        let (passes, content, expected) = with_little_memory(codec, u64::MAX);
        assert_eq!((passes, content.len()), (1, 200));
        assert_eq!(content, expected);
    }
}

#[test]
fn without_room_for_the_file_several_passes_do_the_same() {
    for codec in [Codec::None, Codec::Zstd] {
        let (passes, content, expected) = with_little_memory(codec, 1 << 20);
        // Fourteen keys fit.
        assert_eq!((passes, content), (8, expected));
    }
}

#[test]
fn a_shortage_at_any_moment_of_a_pass_costs_a_repetition_and_no_record() {
    const ENOSPC: i32 = 28;
    const EMFILE: i32 = 24;
    let prepare = || {
        let mut log = with_fifty_keys(Codec::None);
        // The keys go through a file.
        log.memory_bytes = 0;
        log.settle();
        log
    };
    let records =
        |log: &Compacted| -> Vec<_> { log.content().into_iter().filter(|record| !record.contains("empty")).collect() };
    for (operation, os_error) in [(Operation::Open, EMFILE), (Operation::Write, ENOSPC), (Operation::Rename, ENOSPC)] {
        let reference = prepare();
        let operations = count(operation, || drop(reference.try_pass(&reference.surroundings).unwrap()));
        assert!(operations > 0, "{operation:?}");
        let expected = records(&reference);
        for after in 0..operations {
            let mut log = prepare();
            let trouble = Trouble { operation, os_error, after };
            let outcome = during(&[trouble], || log.try_pass(&log.surroundings));
            let case = format!("{operation:?} after {after}: {outcome:?}");
            let left = records(&log);
            assert!(expected.iter().all(|record| left.contains(record)), "{case}");
            assert!(outcome.map_or(true, |cleaned| cleaned.unreadable.is_empty()), "{case}");
            log.pass();
            assert_eq!(records(&log), expected, "{case}");
        }
    }
}

#[test]
fn a_segment_waits_until_there_is_room_for_what_is_left_of_it() {
    let mut log = Compacted::new();
    let large = "v".repeat(1_000);
    log.put(batch(&["a=1", &format!("l={large}")]));
    log.put(batch(&[&format!("b={large}")]));
    log.roll();
    log.put(batch(&["c=1", "d=1"]));
    log.roll();
    log.put(batch(&["a=2", "c=2"]));
    log.keep_segments_apart();
    log.surroundings.room = 1_500;
    assert_eq!(log.pass().cleaned_to, Offset(0));
    assert_eq!(
        (&log.content()[0][..], &log.content()[3..]),
        ("0 a=1", &["4 d=1", "5 a=2", "6 c=2"].map(str::to_owned)[..])
    );
    log.put(batch(&["b=2"]));
    assert_eq!(log.pass().cleaned_to, Offset(8));
    assert_eq!(log.content()[1..], ["4 d=1", "5 a=2", "6 c=2", "7 b=2"]);
}

#[test]
fn garbage_goes_although_the_live_records_beside_it_find_no_room() {
    let large = |key: &str| format!("{key}={}", "v".repeat(1_000));
    // `L` is a segment of live records, `S` one that also has a replaced record, `G` one of garbage.
    for (layout, stale) in [("LGG", 0), ("GLG", 0), ("GGL", 0), ("LGLGGLG", 0), ("SGG", 1), ("GSGLG", 1)] {
        let mut log = Compacted::new();
        for (at, kind) in layout.chars().enumerate() {
            let keys = match kind {
                'G' => ["hot".to_owned(), "hot".to_owned()],
                _ => [format!("a{at}"), format!("b{at}")],
            };
            keys.iter().for_each(|key| log.put(batch(&[&large(key)])));
            if kind == 'S' {
                log.put(batch(&["hot=old"]));
            }
            log.roll();
        }
        log.put(batch(&["hot=new"]));
        log.surroundings.room = 500;
        let cleaned = log.pass();
        let live = 2 * layout.chars().filter(|kind| *kind != 'G').count();
        assert_eq!(log.content().len(), live + stale + 1, "{layout}");
        assert_eq!(cleaned.cleaned_to == log.log.log_end_offset(), stale == 0, "{layout}");
    }
}

#[test]
fn small_segments_become_one_beside_a_large_one_that_finds_no_room() {
    let mut log = Compacted::new();
    log.put(batch(&[&format!("l={}", "v".repeat(2_000))]));
    log.surroundings.room = 500;
    for _ in 0..10 {
        log.pass();
        log.put(batch(&["hot=1"]));
    }
    log.pass();
    assert_eq!((log.log.segments_count(), log.content().len()), (3, 2));
}

#[test]
fn on_a_small_disk_no_segment_outgrows_the_room_to_clean_it() {
    let mut log = Compacted::new();
    log.log.context().set_compacted_segment_bytes(1_000);
    for key in 0..30 {
        for key in [&key.to_string()[..], "hot", "hot"] {
            log.put(batch(&[&format!("{key}={}", "v".repeat(100))]));
        }
    }
    log.surroundings.room = 1_000;
    assert_eq!((log.pass().cleaned_to, log.content().len()), (Offset(90), 31));
    log.surroundings.room = u64::MAX;
    log.pass();
    assert!(log.log.replaceable_segments().unwrap().iter().all(|segment| segment.size_bytes <= 1_000));
}
