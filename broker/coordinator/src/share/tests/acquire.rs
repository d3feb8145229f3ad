//! The records that a fetch gets.

use super::*;

#[test]
fn a_member_gets_records_only_after_a_write_that_followed_its_arrival() {
    let mut queue = Queue::of(0..4);
    queue.core.need_write();
    let earlier = queue.begin_write();
    assert_eq!(queue.fetch(B, 1), NOTHING);
    queue.end_write(&earlier);
    assert_eq!(queue.fetch(B, 1), NOTHING);
    queue.core.take_news();
    let own = queue.begin_write();
    queue.end_write(&own);
    assert!(queue.core.take_news());
    assert_eq!(queue.fetch(B, 1), [0]);
}

#[test]
fn a_fetch_completes_its_last_batch_unless_its_limit_is_exact() {
    let mut queue = Queue::new(Rules::default(), []);
    let batches = [plain(0..10), plain(10..20), plain(20..30)];
    let mut take =
        |most, is_exact| queue.core.acquire(queue.now, &mut Demand::new(A, most, is_exact), Offset(0), &batches);
    assert_eq!(take(3, true), [acquired(0..3, 1)]);
    assert_eq!(take(8, false), [acquired(3..20, 1)]);
    assert_eq!(take(0, false), []);
    assert_eq!(take(usize::MAX, false), [acquired(20..30, 1)]);
}

#[test]
fn released_records_come_before_new_ones_with_their_own_counts() {
    let mut queue = Queue::of(0..10);
    queue.fetch(A, 4);
    queue.judge(A, [1, 2], Release);
    assert_eq!(queue.take(Demand::new(A, 4, true)), [acquired(1..3, 2), acquired(4..6, 1)]);
}

/// KAFKA-19555.
#[test]
fn records_that_are_released_into_a_full_window_come_again_and_none_beyond_it() {
    let mut queue = Queue::new(with_window(6), [plain(0..100)]);
    assert_eq!(queue.take(Demand::new(A, 1, false)), [acquired(0..6, 1)]);
    queue.judge(A, [1, 4], Release);
    assert_eq!(queue.fetch(A, 100), [1, 4]);
    assert_eq!(queue.fetch(A, 100), NOTHING);
}

/// KAFKA-19808.
#[test]
fn only_offsets_in_the_batches_that_were_read_are_acquired() {
    let mut queue = Queue::new(with_window(9), [plain(0..3), plain(3..6), plain(6..20)]);
    queue.fetch(A, 9);
    queue.judge(A, 0..9, Release);
    let taken = queue.core.acquire(queue.now, &mut Demand::new(A, 9, false), Offset(3), &[plain(3..6)]);
    assert_eq!(taken, [acquired(3..6, 2)]);
}

#[test]
fn two_fetches_that_have_read_the_same_batch_get_different_records() {
    let mut queue = Queue::of(0..5);
    queue.join(B);
    let mut demands = [A, B].map(|member| Demand::new(member, 3, true));
    assert_eq!(demands.map(|demand| queue.core.next_read(&demand, Offset(0))), [Some((Offset(0), 3)); 2]);
    let taken = demands.each_mut().map(|demand| queue.core.acquire(queue.now, demand, Offset(0), &queue.log));
    assert_eq!(taken, [[acquired(0..3, 1)], [acquired(3..5, 1)]]);
}

/// KAFKA-18918, KAFKA-20783.
#[test]
fn a_fetch_that_ends_before_it_acquires_holds_nothing() {
    let mut queue = Queue::of(0..2);
    queue.join(B);
    let mut demand = Demand::new(A, 2, true);
    assert!(queue.core.next_read(&demand, Offset(0)).is_some());
    assert_eq!(queue.core.acquire(queue.now, &mut demand, Offset(0), &[]), []);
    assert_eq!(queue.fetch(B, 2), [0, 1]);
}

#[test]
fn a_read_that_begins_beyond_the_end_skips_no_record() {
    let mut queue = Queue::new(Rules::default(), [plain(0..2), plain(2..4)]);
    assert_eq!(queue.core.acquire(queue.now, &mut Demand::new(A, 9, true), Offset(2), &queue.log[1..]), []);
    assert_eq!(queue.fetch(A, 9), [0, 1, 2, 3]);
}

#[test]
fn markers_aborted_batches_and_compacted_offsets_are_finished_without_a_delivery() {
    let mut queue = Queue::new(Rules::default(), [sparse(5..9, &[]), sparse(9..14, &[10, 12]), sparse(14..15, &[])]);
    assert_eq!(queue.fetch(A, 9), [10, 12]);
    queue.judge(A, [10, 12], Accept);
    assert_eq!(queue.core.progress().start, Offset(15));
}

#[test]
fn a_released_record_that_compaction_has_removed_is_finished() {
    let mut queue = Queue::of(0..6);
    queue.fetch(A, 6);
    queue.judge(A, 0..6, Release);
    queue.log = vec![sparse(2..6, &[4])];
    assert_eq!(queue.fetch(A, 6), [4]);
    assert_eq!(queue.core.progress().unfinished, 1);
}

#[test]
fn one_slow_record_stops_no_other() {
    let mut queue = Queue::new(with_window(101), [plain(0..3_001)]);
    queue.fetch(A, 1);
    for _ in 0..30 {
        let offsets = queue.fetch(A, 100);
        queue.judge(A, offsets, Accept);
    }
    let progress = queue.core.progress();
    assert_eq!((progress.start, progress.end, progress.lag(Offset(3_010))), (Offset(0), Offset(3_001), Some(10)));
}
