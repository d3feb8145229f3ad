//! Records that wait for a time of their own.

use super::*;

#[test]
fn records_come_by_their_times_and_not_by_their_offsets() {
    let mut queue = Queue::new(Rules::default(), [listed(0, [("", 200), ("", 100), ("", -5), ("", i64::MAX)])]);
    assert_eq!(queue.fetch(A, 9), [2]);
    queue.pass(99);
    assert_eq!((queue.core.take_news(), queue.fetch(A, 9)), (false, vec![]));
    queue.pass(1);
    assert_eq!((queue.core.take_news(), queue.fetch(A, 9)), (true, vec![1]));
    queue.pass(100);
    assert_eq!(queue.take(Demand::new(A, 9, false)), [acquired(0..1, 1)]);
}

#[test]
fn waiting_records_take_no_place_in_the_window_and_hold_the_start() {
    let mut queue = Queue::new(with_window(2), [listed(0, [("", 100); 10]), plain(10..20)]);
    assert_eq!(queue.fetch(A, 9), [10, 11]);
    let Progress { start, held, delayed, .. } = queue.core.progress();
    assert_eq!((start, held, delayed), (Offset(0), 2, 10));
}

#[test]
fn a_new_leader_knows_the_times_without_reading_the_records() {
    let mut queue = Queue::new(Rules::default(), [listed(0, [("", 100), ("", 50)])]);
    queue.fetch(A, 9);
    queue.write();
    queue.log = vec![plain(0..2)];
    queue.fail_over();
    assert_eq!(queue.fetch(A, 9), NOTHING);
    queue.pass(50);
    assert_eq!(queue.fetch(A, 9), [1]);
}

#[test]
fn verdicts_on_both_sides_of_waiting_records_write_only_their_own_pages() {
    let mut queue = Queue::new(Rules::default(), [plain(0..1), listed(1, [("", 100); 5_000]), plain(5_001..5_002)]);
    assert_eq!(queue.fetch(A, 9), [0, 5_001]);
    queue.write();
    queue.judge(A, [0, 5_001], Accept);
    assert_eq!(pages_of(&queue.write()), [0, 4]);
}

#[test]
fn a_million_waiting_records_fit_50_mb_with_their_stored_copy() {
    // The times differ by up to a day from one record to the next.
    let delay_ms = |offset: i64| 1 + offset * 48_271_001 % 86_400_000;
    let batch = |first| listed(first, (first..first + 1_000).map(|offset| ("", delay_ms(offset))));
    let log = (0..1_000_000).step_by(1_000).map(batch).chain([plain(1_000_000..1_000_001)]);
    let mut queue = Queue::new(Rules::default(), log);
    assert_eq!(queue.fetch(A, 9), [1_000_000]);
    assert_eq!(queue.core.progress().delayed, 1_000_000);
    let StateRequest::Write { changes, .. } = queue.write() else { panic!("no write") };
    let stored_bytes: usize = changes.pages.iter().map(|(_, bytes)| bytes.len()).sum();
    let size_bytes = queue.core.ledger.size_bytes() + stored_bytes;
    assert!(size_bytes <= 50_000_000, "{size_bytes}");
}

#[test]
fn a_record_with_an_unreadable_time_is_due_and_is_counted_once() {
    let unreadable = ("", Facts::UNREADABLE_TIME - WALL_MS);
    let mut queue = Queue::new(Rules::default(), [listed(0, [unreadable, ("", 0), unreadable])]);
    assert_eq!(queue.fetch(A, 2), [0, 1]);
    queue.write();
    queue.fail_over();
    assert_eq!(queue.fetch(A, 9), [0, 1, 2]);
    assert_eq!(queue.core.progress().unreadable_times, 2);
}
