//! Tests of the replacement of segments: what readers, followers and starts find at any moment.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;

use weir_protocol::records::RetainedRecords;

use super::disk::{CrashPoint, crash_points};
use super::*;
use crate::context::ContextWatcher;
use crate::faults::{Operation, Trouble, amid, count, during, watch};

const SUFFIXES: [&str; 3] = [".cleaned", ".swap", ".deleted"];

/// Missing offsets are accepted below the recovery point, even after `compact` was taken from the policy.
fn compacted() -> LogConfig {
    LogConfig { cleanup: CleanupPolicy::DELETE, index_interval_bytes: 0, ..keep_all() }
}

/// A log with three sealed segments of two batches each, and one batch in the active segment. All is flushed.
fn three_sealed() -> TestLog {
    let log = new_log(compacted());
    for offset in 0..7 {
        if offset > 0 && offset % 2 == 0 {
            log.roll(NOW).unwrap();
        }
        log.append(stamped(1, 100 + offset as usize, NOW + offset));
    }
    checkpoint(&log);
    log
}

/// Flushes the log and notes the recovery point as written to disk.
fn checkpoint(log: &Log) {
    log.set_checkpointed_recovery_point(log.flush(Offset(i64::MAX)).unwrap());
}

/// Every batch in the range, read as a follower reads it.
fn stored(log: &Log, offsets: Range<i64>) -> Vec<Vec<u8>> {
    let (mut found, mut next) = (Vec::new(), offsets.start);
    while next < offsets.end {
        let read = log.read(Offset(next), 250, ReadUpperBound(Offset(offsets.end)), true).unwrap();
        let bytes = read.slice.unwrap_or_else(|| panic!("no batch at {next}")).to_bytes().unwrap();
        for (header, batch) in batches(&bytes).map_while(Result::ok) {
            batch::verify_crc(batch).unwrap();
            assert!(header.last_offset() >= next, "offset {next} repeats");
            next = header.next_offset();
            found.push(batch.to_vec());
        }
    }
    found
}

fn all(log: &Log) -> Vec<Vec<u8>> {
    stored(log, log.log_start_offset().0..log.log_end_offset().0)
}

/// Base offset and number of records of every batch.
fn outline(log: &Log) -> Vec<(i64, i32)> {
    let header = |batch: Vec<u8>| BatchHeader::parse(&batch).unwrap();
    all(log).into_iter().map(header).map(|header| (header.base_offset, header.records_count)).collect()
}

fn is_kept(batch: &[u8], kept: &[i64]) -> bool {
    kept.contains(&BatchHeader::parse(batch).unwrap().base_offset)
}

/// Replaces the segments in this range by one that has only the batches at these base offsets.
fn replace(log: &Log, offsets: Range<i64>, kept: &[i64]) -> Result<(), ReplaceError> {
    let mut stays = stored(log, offsets.clone());
    stays.retain(|batch| is_kept(batch, kept));
    replace_by(log, offsets, &stays)
}

fn replace_by(log: &Log, offsets: Range<i64>, stays: &[Vec<u8>]) -> Result<(), ReplaceError> {
    let mut replacement = log.begin_replacement(Offset(offsets.start)..Offset(offsets.end), NOW)?;
    stays.iter().try_for_each(|batch| replacement.append(batch))?;
    replacement.swap()
}

fn has_leftovers(log: &TestLog) -> bool {
    log.names().iter().any(|name| SUFFIXES.iter().any(|suffix| name.ends_with(suffix)))
}

#[test]
fn only_the_records_that_stay_are_left_and_keep_their_offsets() {
    for shutdown in [None, Some(Shutdown::Clean), Some(Shutdown::SameBoot), Some(Shutdown::Unclean)] {
        let mut log = three_sealed();
        let stays = stored(&log, 1..2);
        replace(&log, 0..4, &[1, 3]).unwrap();
        if let Some(shutdown) = shutdown {
            log.close().unwrap();
            log.reopen(shutdown);
        }
        assert_eq!(outline(&log), [(1, 1), (3, 1), (4, 1), (5, 1), (6, 1)], "{shutdown:?}");
        assert_eq!(stored(&log, 0..2), stays);
        assert_eq!(
            (log.log_start_offset(), log.log_end_offset(), log.recovery_point()),
            (Offset(0), Offset(7), Offset(7))
        );
        assert_eq!((log.segments_count(), log.unflushed_bytes()), (3, 0));
        assert_eq!(log.size_bytes(), all(&log).concat().len() as u64);
    }
}

#[test]
fn a_range_without_records_is_passed_by_readers_and_followers() {
    let log = three_sealed();
    replace(&log, 0..4, &[]).unwrap();
    replace(&log, 4..6, &[]).unwrap();
    assert_eq!(outline(&log), [(3, 0), (5, 0), (6, 1)], "the last batch of each range stays without its record");
    let follower = new_log(compacted());
    while follower.log_end_offset() < log.log_end_offset() {
        let read = log.read(follower.log_end_offset(), 1, ReadUpperBound::LOG_END, true).unwrap();
        follower.append_as_follower(&read.slice.unwrap().to_bytes().unwrap(), EPOCH, NOW).unwrap();
    }
    assert_eq!(all(&follower), all(&log));
    replace(&log, 0..6, &[]).unwrap();
    assert_eq!(outline(&log), [(5, 0), (6, 1)]);
}

#[test]
fn records_that_are_gone_are_not_found_by_time() {
    let log = three_sealed();
    let at = |time| log.offset_for_timestamp(time).unwrap().map(|found| found.offset.0);
    replace(&log, 0..4, &[2]).unwrap();
    replace(&log, 4..6, &[]).unwrap();
    assert_eq!([NOW, NOW + 2, NOW + 3, NOW + 6, NOW + 7].map(at), [Some(2), Some(2), Some(6), Some(6), None]);
}

#[test]
fn a_record_is_found_by_its_append_time_though_others_of_its_batch_are_gone() {
    let log = new_log(LogConfig { timestamp_type: TimestampType::LogAppendTime, ..compacted() });
    for later_ms in [0, 5] {
        log.append_as_leader(&mut batch_of(2, 1), EPOCH, AppendOrigin::Client, NOW + later_ms).unwrap();
    }
    log.set_high_watermark(Offset(4));
    log.roll(NOW).unwrap();
    checkpoint(&log);
    let mut replacement = log.begin_replacement(Offset(0)..Offset(4), NOW).unwrap();
    let first = stored(&log, 0..2).concat();
    let (header, records) = (BatchHeader::parse(&first).unwrap(), &first[BatchHeader::LEN..]);
    let (mut retained, mut left) = (RetainedRecords::default(), Vec::new());
    retained.choose(&header, records, |record| record.offset_delta == 1).unwrap();
    retained.put(&header, records, None, None, &mut left).unwrap();
    replacement.append(&left).unwrap();
    replacement.swap().unwrap();
    let found = log.offset_for_timestamp(NOW).unwrap().unwrap();
    assert_eq!((found.offset, found.timestamp), (Offset(1), NOW));
    assert_eq!(log.offset_for_timestamp(NOW + 5).unwrap(), None, "the header of the last batch keeps its time");
    assert_eq!(log.max_timestamp_offset().unwrap(), Some(found));
}

/// A log with three sealed segments of two batches each, the first of which is an aborted transaction.
fn with_an_abort() -> TestLog {
    let log = new_log(compacted());
    log.append(sequenced(7, 0, 0, 1, true));
    log.end_transaction(7, false);
    for offset in 2..7 {
        if offset % 2 == 0 {
            log.roll(NOW).unwrap();
        }
        log.append(stamped(1, 100, NOW));
    }
    checkpoint(&log);
    log
}

/// All batches and all aborted transactions.
type Content = (Vec<Vec<u8>>, Vec<AbortedTxn>);

fn content(log: &Log) -> Content {
    (all(log), log.aborted_transactions(log.log_start_offset(), log.log_end_offset()).unwrap())
}

/// Opens the log in every state that a crash may have left. Returns the contents that it has after a kill.
fn open_after_crashes(log: &mut TestLog, points: &[CrashPoint], allowed: &[Content]) -> Vec<usize> {
    let mut killed = Vec::new();
    for (at, point) in points.iter().enumerate() {
        for state in 0..point.states() {
            log.close_handles();
            point.restore(&log.dir(), state);
            log.reopen(if state == 0 { Shutdown::SameBoot } else { Shutdown::Unclean });
            let now = content(log);
            let which = allowed.iter().position(|allowed| *allowed == now);
            let which = which.unwrap_or_else(|| panic!("point {at}, state {state}: {:?} {:?}", outline(log), now.1));
            assert!(!has_leftovers(log), "point {at}, state {state}: {:?}", log.names());
            assert_eq!((log.log_start_offset(), log.log_end_offset()), (Offset(0), Offset(7)));
            if state == 0 {
                killed.push(which);
            }
        }
    }
    killed
}

#[test]
fn a_crash_at_any_moment_leaves_all_of_the_old_records_or_all_of_the_new() {
    let mut log = with_an_abort();
    let mut contents = vec![content(&log)];
    // A start must not take the files of the second replacement for a sign that the first has not removed anything yet.
    let points = crash_points(&log.dir(), || {
        for (offsets, kept) in [(4..6, [5, 5]), (0..4, [1, 2])] {
            replace(&log, offsets, &kept).unwrap();
            contents.push(content(&log));
        }
    });
    assert!(contents.iter().all(|(_, aborted)| aborted.len() == 1));
    let killed = open_after_crashes(&mut log, &points, &contents);
    assert!(killed.is_sorted() && killed[0] == 0 && killed[killed.len() - 1] == 2, "{killed:?}");
}

#[test]
fn a_crash_of_the_start_that_finishes_a_replacement_leaves_the_new_records() {
    let mut log = with_an_abort();
    let dir = log.dir();
    let points = crash_points(&dir, || replace(&log, 0..4, &[1, 2]).unwrap());
    let new = [content(&log)];
    let is_complete =
        |point: &&CrashPoint| point.names().all(|name| !name.ends_with(".cleaned")) && point.states() == 1;
    log.close_handles();
    points
        .iter()
        .filter(|point| point.names().any(|name| name.ends_with(".swap")))
        .find(is_complete)
        .unwrap()
        .restore(&dir, 0);
    assert!(log.names().contains(&"00000000000000000002.log".to_owned()));
    let points = crash_points(&dir, || log.reopen(Shutdown::Unclean));
    assert!(points.len() > 10);
    open_after_crashes(&mut log, &points, &new);
}

#[test]
fn readers_find_all_records_at_any_moment_and_no_fsync_holds_them_up() {
    let TestLog { root: _root, log, context } = three_sealed();
    let log = Arc::new(log);
    let old = all(&log);
    let mut new = old.clone();
    new.retain(|batch| !is_kept(batch, &[0, 2]));
    let (reader, seen) = (Arc::clone(&log), Rc::new(Cell::new((0, 0))));
    let (noted, expected) = (Rc::clone(&seen), new.clone());
    let read = move |operation| {
        assert!(operation != Operation::Rename || reader.segments.is_locked());
        if reader.state.is_locked() {
            assert!(!matches!(operation, Operation::Sync | Operation::Write), "{operation:?} holds up all readers");
            return;
        }
        reader.close_handles();
        let (olds, news) = noted.get();
        match all(&reader) {
            found if found == old => noted.set((olds + 1, news)),
            found if found == expected => noted.set((olds, news + 1)),
            _ => panic!("a mixture at {operation:?}"),
        }
    };
    watch(read, || replace(&log, 0..4, &[1, 3]).unwrap());
    assert!(seen.get().0 > 5 && seen.get().1 > 5, "{:?}", seen.get());
    assert_eq!(all(&log), new);
    assert!(!context.is_offline());
}

#[test]
fn the_new_files_are_durable_before_any_name_changes() {
    let log = three_sealed();
    let (syncs, renamed) = (Rc::new(Cell::new(0)), Cell::new(false));
    let counted = Rc::clone(&syncs);
    let note = move |operation| match operation {
        Operation::Rename => renamed.set(true),
        Operation::Sync if !renamed.get() => counted.set(counted.get() + 1),
        _ => {}
    };
    watch(note, || replace(&log, 0..4, &[1]).unwrap());
    assert_eq!(syncs.get(), 4, "data, offset index, time index and the folder");
}

#[test]
fn a_look_up_under_way_can_tell_that_a_name_means_another_file() {
    let TestLog { root: _root, log, .. } = three_sealed();
    let log = Arc::new(log);
    let (watched, seen) = (Arc::clone(&log), Rc::new(RefCell::new(Vec::new())));
    let noted = Rc::clone(&seen);
    let note = move |operation| {
        if operation == Operation::Rename {
            noted.borrow_mut().push(watched.replacements.load(Ordering::Acquire));
        }
    };
    watch(note, || replace(&log, 0..4, &[1]).unwrap());
    // The old segments might have a fourth file each, a transaction index.
    let (cleaned, old, swap) = ([0; 3], [1; 8], [2; 3]);
    assert_eq!(*seen.borrow(), [&cleaned[..], &old, &swap].concat());
}

#[test]
fn a_reader_of_committed_records_is_told_of_aborted_ones_that_compaction_removes_meanwhile() {
    let TestLog { root: _root, log, .. } = with_an_abort();
    let log = Arc::new(log);
    let read = |log: &Log| {
        let (read, aborted) =
            log.read_with_aborted(Offset(0), 1 << 20, ReadUpperBound(Offset(7)), true, Access::MayWait).unwrap();
        (BatchHeader::parse(&read.slice.unwrap().to_bytes().unwrap()).unwrap().base_offset, aborted.len())
    };
    assert_eq!(read(&log), (0, 1));
    let (cleaned, mut stays) = (Arc::clone(&log), Some(stored(&log, 2..4)));
    // The next file that is opened is the transaction index: the batches were found by then.
    let clean = move || {
        if let Some(stays) = stays.take() {
            replace_by(&cleaned, 0..4, &stays).unwrap();
        }
    };
    assert_eq!(amid(Operation::Open, clean, || read(&log)), (2, 0));
}

#[test]
fn nothing_else_changes_the_segments_during_a_swap() {
    let log = three_sealed();
    log.advance_log_start_offset(Offset(2)).unwrap();
    let swapping = log.segments.lock();
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 0, "the next check deletes the segment");
    // The others wait, unless the disk does not answer.
    log.context.set_stalled(true);
    let moved = log.root.path().join("moved");
    let refused = [
        log.truncate_to(Offset(1), NOW).is_err(),
        log.truncate_fully_and_start_at(Offset(0), NOW).is_err(),
        log.rename_to(&moved).is_err(),
        log.abandon_to(&moved).is_err(),
        log.close().is_err(),
    ];
    assert_eq!(refused, [true; 5]);
    log.context.set_stalled(false);
    drop(swapping);
    assert!(!moved.exists() && log.try_append(batch_of(1, 1)).is_ok());
    assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
}

/// Without a watcher a directory never counts as out of room.
#[derive(Debug)]
struct Unheard;

impl ContextWatcher for Unheard {
    fn on_activity(&self) {}

    fn on_budget_spent(&self) {}

    fn on_offline(&self, _: &str) {}

    fn on_out_of_room(&self) {}

    fn on_unflushed_limit(&self) {}
}

#[test]
fn compaction_goes_on_however_full_the_disk_is() {
    let log = three_sealed();
    log.context.set_watcher(Box::new(Unheard));
    let batches = all(&log);
    let mut replacement = log.begin_replacement(Offset(0)..Offset(4), NOW).unwrap();
    log.context.take_activity();
    log.context.set_full(true);
    replacement.append(&batches[0]).unwrap();
    assert!(log.context.is_active(), "the flusher checks the room after so many bytes");
    log.context.run_out_of_room();
    replacement.append(&batches[1]).unwrap();
    drop(replacement);
    replace_by(&log, 0..4, &[]).unwrap();
    assert_eq!(outline(&log)[0], (3, 0), "what frees space is done");
}

#[test]
fn a_look_up_that_a_replacement_overtakes_begins_again() {
    let log = three_sealed();
    let attempts = Cell::new(0);
    let found = log.with_stable_segments(|log| {
        attempts.set(attempts.get() + 1);
        match attempts.get() {
            1 => replace(log, 0..4, &[1]).unwrap(),
            2 => {
                // The log is read again after this, which undoes the replacement.
                let no_room = Trouble { operation: Operation::Rename, os_error: ENOSPC, after: 1 };
                during(&[no_room], || replace(log, 0..6, &[1])).unwrap_err();
                assert_eq!(outline(log).len(), 5);
            }
            _ => {}
        }
        Ok(attempts.get())
    });
    assert_eq!(found.unwrap(), 3);
}

#[test]
fn an_index_that_leads_nowhere_does_not_stand_in_the_way() {
    let log = three_sealed();
    log.close_handles();
    fs::write(log.dir().join("00000000000000000002.index"), [0, 0, 0, 1, 0, 0, 0, 9]).unwrap();
    replace_by(&log, 0..4, &[]).unwrap();
    assert_eq!(outline(&log)[0], (3, 0));
}

#[test]
fn a_slice_that_was_read_before_stays_readable_and_the_old_files_are_removed_later() {
    let log = three_sealed();
    let read = log.read(Offset(0), 1 << 20, ReadUpperBound::LOG_END, true).unwrap();
    let before = stored(&log, 0..2).concat();
    replace(&log, 0..4, &[]).unwrap();
    assert_eq!(log.context.take_due_deletions(0), []);
    let delay_ms = log.config().file_delete_delay_ms as i64;
    let due: Vec<_> =
        log.context.take_due_deletions(delay_ms).into_iter().flat_map(|deletion| deletion.files).collect();
    assert_eq!(due.len(), 6, "data, offset index and time index of two segments");
    due.iter().for_each(|file| fs::remove_file(file).unwrap());
    assert_eq!(read.slice.unwrap().to_bytes().unwrap(), before);
    assert!(!has_leftovers(&log));
}

/// The files in all folders of the directory.
fn files_of(log: &TestLog) -> BTreeSet<PathBuf> {
    let folders = fs::read_dir(log.root.path()).unwrap().map(|folder| folder.unwrap().path());
    folders.flat_map(|folder| fs::read_dir(folder).unwrap()).map(|file| file.unwrap().path()).collect()
}

fn is_cleaned(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "cleaned")
}

#[test]
fn segments_that_were_changed_meanwhile_are_not_replaced() {
    type Change = fn(&TestLog);
    let changes: [(&str, Change); 7] = [
        ("retention", |log| {
            log.advance_log_start_offset(Offset(2)).unwrap();
            assert_eq!(log.delete_expired_segments(NOW).unwrap(), 1);
        }),
        ("a truncation, and other records of the same size", |log| {
            log.truncate_to(Offset(3), NOW).unwrap();
            log.append(stamped(1, 103, NOW));
            log.roll(NOW).unwrap();
            log.append(batch_of(1, 10));
        }),
        ("a truncation of committed records elsewhere", |log| {
            assert_eq!(log.truncate_to(Offset(6), NOW).unwrap(), Offset(6));
        }),
        ("a log that begins anew", |log| log.truncate_fully_and_start_at(Offset(0), NOW).unwrap()),
        ("a stop", |log| log.close().unwrap()),
        ("a deletion of the partition", |log| log.abandon_to(&log.root.path().join("deleted")).unwrap()),
        ("a new name, and another replica under the old one", |log| {
            let old = log.dir();
            log.rename_to(&log.root.path().join("moved")).unwrap();
            fs::create_dir(&old).unwrap();
            for file in files_of(log).iter().filter(|file| !is_cleaned(file)) {
                fs::copy(file, old.join(file.file_name().unwrap())).unwrap();
            }
        }),
    ];
    for (case, change) in changes {
        for appends_after in [false, true] {
            let log = three_sealed();
            let mut replacement = log.begin_replacement(Offset(0)..Offset(4), NOW).unwrap();
            let batches = stored(&log, 0..4);
            replacement.append(&batches[0]).unwrap();
            change(&log);
            let mut before = files_of(&log);
            let outcome = if appends_after { replacement.append(&batches[3]) } else { Ok(()) };
            let outcome = outcome.and_then(|()| replacement.swap());
            assert!(matches!(outcome, Err(ReplaceError::NoSuchSegments { .. })), "{case}: {outcome:?}");
            before.retain(|file| !is_cleaned(file));
            assert_eq!(files_of(&log), before, "{case}");
            assert!(!log.context.is_offline(), "{case}");
        }
    }
}

#[test]
fn changes_elsewhere_do_not_stand_in_the_way() {
    let changes: [fn(&TestLog); 4] = [
        |log| assert!(!log.append(batch_of(1, 10)).duplicate),
        |log| assert_eq!(log.roll(NOW).unwrap(), Offset(7)),
        |log| {
            log.append_as_leader(&mut batch_of(1, 10), EPOCH, AppendOrigin::Client, NOW).unwrap();
            assert_eq!(log.truncate_to(Offset(7), NOW).unwrap(), Offset(7), "nothing committed is gone");
        },
        |log| assert_eq!(log.advance_log_start_offset(Offset(1)).unwrap(), Offset(1)),
    ];
    for change in changes {
        let log = three_sealed();
        let replacement = log.begin_replacement(Offset(2)..Offset(4), NOW).unwrap();
        change(&log);
        replacement.swap().unwrap();
        let left: Vec<_> = outline(&log).into_iter().filter(|(offset, _)| (1..4).contains(offset)).collect();
        assert_eq!(left, [(1, 1), (3, 0)]);
    }
}

#[test]
fn segments_that_are_copied_stay_as_they_are() {
    let TestLog { root: _root, log, .. } = three_sealed();
    let log = Arc::new(log);
    let replacement = log.begin_replacement(Offset(0)..Offset(4), NOW).unwrap();
    let copying = [log.keep_segments(), log.keep_segments()];
    assert!(matches!(replacement.swap(), Err(ReplaceError::NoSuchSegments { .. })));
    for kept in copying {
        assert!(log.are_segments_kept());
        drop(kept);
    }
    replace_by(&log, 0..4, &[]).unwrap();
}

#[test]
fn only_sealed_segments_that_are_committed_and_flushed_can_be_replaced() {
    let log = new_log(compacted());
    for _ in 0..4 {
        log.append_as_leader(&mut batch_of(1, 10), EPOCH, AppendOrigin::Client, NOW).unwrap();
        log.roll(NOW).unwrap();
    }
    let ends =
        |log: &Log| log.replaceable_segments().unwrap().iter().map(|segment| segment.end_offset.0).collect::<Vec<_>>();
    log.set_high_watermark(Offset(3));
    log.flush(Offset(4)).unwrap();
    assert_eq!(ends(&log), [] as [i64; 0], "a start would begin at the recovery point on disk");
    log.set_checkpointed_recovery_point(Offset(4));
    assert_eq!(ends(&log), [1, 2, 3]);
    log.set_high_watermark(Offset(4));
    assert_eq!(ends(&log), [1, 2, 3, 4]);
    for (start, end) in [(0, 5), (0, 0), (2, 1), (4, 4), (4, 5), (9, 10)] {
        let refused = log.begin_replacement(Offset(start)..Offset(end), NOW);
        assert!(matches!(refused, Err(ReplaceError::NoSuchSegments { .. })), "{start}..{end}");
    }
    log.set_checkpointed_recovery_point(Offset(2));
    assert!(log.begin_replacement(Offset(1)..Offset(3), NOW).is_err());
    assert!(log.begin_replacement(Offset(1)..Offset(2), NOW).is_ok());
}

#[test]
fn batches_that_do_not_follow_one_another_within_the_old_segments_are_refused() {
    let log = three_sealed();
    let batches = all(&log);
    let refused = |order: &[usize]| {
        let mut replacement = log.begin_replacement(Offset(2)..Offset(4), NOW).unwrap();
        order.iter().map(|at| replacement.append(&batches[*at])).find_map(Result::err)
    };
    for order in [&[1][..], &[3, 2], &[2, 2], &[2, 4]] {
        assert!(matches!(refused(order), Some(ReplaceError::OffsetsOutOfOrder { .. })), "{order:?}");
    }
    assert!(refused(&[2, 3]).is_none());
    let mut replacement = log.begin_replacement(Offset(2)..Offset(4), NOW).unwrap();
    assert!(matches!(replacement.append(&batches[2][..70]), Err(ReplaceError::Batch(_))));
    drop(replacement);
    assert_eq!((all(&log), has_leftovers(&log)), (batches, false));
}

#[test]
fn segments_whose_offsets_do_not_fit_in_one_are_not_replaced_together() {
    let log = new_log(compacted());
    let second = i64::from(i32::MAX) + 1;
    for base_offset in [0, second] {
        log.append_as_follower(&replicated(base_offset, None, NOW), EPOCH, NOW).unwrap();
    }
    log.set_high_watermark(log.log_end_offset());
    let end = log.roll(NOW).unwrap().0;
    checkpoint(&log);
    let begin = |start, end| log.begin_replacement(Offset(start)..Offset(end), NOW);
    assert!(matches!(begin(0, end), Err(ReplaceError::TooLarge { .. })));
    assert!(begin(0, second).is_ok());
    assert!(begin(second, end).is_ok());
}

#[test]
fn there_is_one_replacement_at_a_time_and_nothing_left_of_the_one_before() {
    let log = three_sealed();
    let first = log.begin_replacement(Offset(2)..Offset(4), NOW).unwrap();
    assert!(matches!(log.begin_replacement(Offset(4)..Offset(6), NOW), Err(ReplaceError::Busy)));
    drop(first);
    // After a crash amid the next swap, this file would say that no segment was removed yet.
    let forgotten = log.dir().join("00000000000000000000.log.cleaned");
    fs::write(&forgotten, b"").unwrap();
    let _second = log.begin_replacement(Offset(4)..Offset(6), NOW).unwrap();
    assert!(!forgotten.exists());
}

#[test]
fn an_aborted_transaction_is_known_as_long_as_its_marker() {
    let log = new_log(compacted());
    for sequence in 0..3 {
        log.append(sequenced(7, 0, sequence, 1, true));
        log.end_transaction(7, false);
        log.roll(NOW).unwrap();
    }
    log.append(batch_of(1, 1));
    checkpoint(&log);
    let aborted = || {
        let (_, aborted) =
            log.read_with_aborted(Offset(0), 1 << 20, ReadUpperBound(Offset(7)), true, Access::MayWait).unwrap();
        aborted.iter().map(|transaction| transaction.first_offset.0).collect::<Vec<_>>()
    };
    assert_eq!(aborted(), [0, 2, 4]);
    replace(&log, 0..6, &[2, 3, 5]).unwrap();
    assert_eq!(aborted(), [2, 4]);
    replace(&log, 0..6, &[5]).unwrap();
    assert_eq!(aborted(), [4]);
    replace(&log, 0..6, &[]).unwrap();
    assert_eq!((aborted(), log.names().iter().any(|name| name.ends_with(".txnindex"))), (vec![], false));
}

#[test]
fn a_producer_is_known_after_its_segments_were_replaced_and_their_snapshots_are_gone() {
    for shutdown in [Shutdown::Clean, Shutdown::SameBoot, Shutdown::Unclean] {
        let mut log = new_log(compacted());
        for sequence in 0..4 {
            log.append(sequenced(7, 0, sequence, 1, false));
            log.roll(NOW).unwrap();
        }
        checkpoint(&log);
        replace(&log, 0..3, &[]).unwrap();
        let snapshots =
            |log: &TestLog| log.names().into_iter().filter(|name| name.ends_with(".snapshot")).collect::<Vec<_>>();
        assert_eq!(snapshots(&log), ["00000000000000000003.snapshot", "00000000000000000004.snapshot"]);
        log.reopen(shutdown);
        assert!(log.append(sequenced(7, 0, 3, 1, false)).duplicate, "{shutdown:?}");
        assert!(!log.append(sequenced(7, 0, 4, 1, false)).duplicate, "{shutdown:?}");
    }
}

#[test]
fn the_new_file_is_as_old_as_the_last_that_it_replaces() {
    let log = three_sealed();
    let written = |base_offset| log.dir().join(format!("{base_offset:020}.log"));
    let time = std::time::UNIX_EPOCH + Duration::from_secs(1_600_000_000);
    fs::File::options().write(true).open(written(2)).unwrap().set_modified(time).unwrap();
    replace(&log, 0..4, &[0, 1]).unwrap();
    assert_eq!(fs::metadata(written(0)).unwrap().modified().unwrap(), time);
}

#[test]
fn the_indexes_of_the_new_segment_are_those_that_a_start_would_make() {
    let mut log = three_sealed();
    replace(&log, 0..6, &[0, 1, 3, 4]).unwrap();
    let names = ["00000000000000000000.index", "00000000000000000000.timeindex"];
    let written = names.map(|name| log.file(name));
    assert_eq!(
        written.each_ref().map(Vec::len),
        [4 * 8, 3 * 12],
        "the first batch has no entry, and the last no record"
    );
    names.iter().for_each(|name| fs::remove_file(log.dir().join(name)).unwrap());
    log.reopen(Shutdown::Clean);
    assert_eq!(names.map(|name| log.file(name)), written);
}

#[test]
fn a_shortage_leaves_the_old_or_the_new_segment_and_does_not_last() {
    let log = with_an_abort();
    let (old, stays) = (content(&log), stored(&log, 1..3));
    replace_by(&log, 0..4, &stays).unwrap();
    let new = content(&log);
    for (operation, os_error) in [(Operation::Open, 24), (Operation::Write, ENOSPC), (Operation::Rename, ENOSPC)] {
        for after in 0.. {
            let log = with_an_abort();
            let swapped = during(&[Trouble { operation, os_error, after }], || replace_by(&log, 0..4, &stays));
            let case = format!("{operation:?} after {after}: {swapped:?}");
            assert!(!log.context.is_offline(), "{case}");
            let now = content(&log);
            assert!(now == new || (now == old && swapped.is_err()), "{case}");
            assert!(!log.names().iter().any(|name| name.ends_with(".swap") || name.ends_with(".cleaned")), "{case}");
            if swapped.is_ok() {
                assert!(after > 3, "{case}");
                break;
            }
            let second = log.replaceable_segments().unwrap()[1];
            replace(&log, 0..second.end_offset.0, &[1, 2]).unwrap();
            assert_eq!(outline(&log)[..2], [(1, 1), (2, 1)], "{case}");
        }
    }
}

#[test]
fn a_failed_sync_takes_the_directory_offline_and_the_next_start_finds_all_records() {
    let syncs = {
        let log = three_sealed();
        count(Operation::Sync, || replace(&log, 0..4, &[1, 3]).unwrap())
    };
    for after in 0..syncs {
        let mut log = three_sealed();
        let old = all(&log);
        let trouble = Trouble { operation: Operation::Sync, os_error: ENOSPC, after };
        during(&[trouble], || replace(&log, 0..4, &[1, 3])).unwrap_err();
        assert!(log.context.is_offline());
        log.context = StorageContext::new(log.root.path(), Arc::new(FileCache::new(16)));
        log.reopen(Shutdown::Unclean);
        let now = all(&log);
        assert!(now == old || now.len() == 5, "after {after} of {syncs}");
    }
}

#[test]
fn an_empty_segment_that_a_crash_kept_from_its_place_takes_it_at_the_next_start() {
    let mut log = three_sealed();
    log.log.close_handles();
    // Kafka leaves a segment empty if all of its records are gone.
    fs::write(log.dir().join("00000000000000000002.log.swap"), b"").unwrap();
    fs::write(log.dir().join("00000000000000000002.txnindex"), [0; 34]).unwrap();
    log.reopen(Shutdown::SameBoot);
    assert_eq!(outline(&log), [(0, 1), (1, 1), (4, 1), (5, 1), (6, 1)]);
    assert!(!has_leftovers(&log) && log.segments_count() == 4);
    assert!(!log.dir().join("00000000000000000002.txnindex").exists());
    checkpoint(&log);
    replace_by(&log, 0..4, &stored(&log, 1..2)).unwrap();
    assert_eq!(outline(&log), [(1, 1), (4, 1), (5, 1), (6, 1)]);
}

#[test]
fn an_empty_segment_can_be_replaced_by_an_empty_one() {
    let mut log = three_sealed();
    log.log.close_handles();
    fs::write(log.dir().join("00000000000000000002.log"), b"").unwrap();
    log.reopen(Shutdown::SameBoot);
    checkpoint(&log);
    replace_by(&log, 2..4, &[]).unwrap();
    for shutdown in [Shutdown::Clean, Shutdown::Unclean] {
        assert_eq!(outline(&log), [(0, 1), (1, 1), (4, 1), (5, 1), (6, 1)]);
        assert_eq!(log.offset_for_timestamp(NOW + 2).unwrap().unwrap().offset, Offset(4));
        assert_eq!(log.max_timestamp_offset().unwrap().unwrap().offset, Offset(6));
        log.reopen(shutdown);
    }
}

#[test]
fn a_transaction_whose_marker_was_removed_stays_ended_through_restarts_and_a_truncation() {
    let mut log = new_log(compacted());
    log.append(sequenced(7, 0, 0, 1, true));
    log.roll(NOW).unwrap();
    log.end_transaction(7, true);
    log.append(batch_of(1, 1));
    log.roll(NOW).unwrap();
    checkpoint(&log);
    replace(&log, 1..3, &[2]).unwrap();
    for _ in 0..2 {
        log.close().unwrap();
        log.reopen(Shutdown::Clean);
        log.append(batch_of(1, 1));
        log.append(batch_of(1, 1));
    }
    log.truncate_to(Offset(4), NOW).unwrap();
    assert_eq!(log.last_stable_offset(), Offset(4));
}
