//! The rest of a record between two deliveries.

use super::*;

fn with_backoff(backoff_ms: i64, max_backoff_ms: i64) -> Rules {
    Rules { backoff_ms, max_backoff_ms, delivery_limit: 10, ..Rules::default() }
}

/// Checks that record 0 comes again after exactly `rest_ms`, and that the core asks for its timer then.
#[track_caller]
fn check_rest(queue: &mut Queue, rest_ms: i64) {
    queue.write();
    assert_eq!(queue.core.next_deadline_ms(queue.now), Some(queue.now.monotonic_ms + rest_ms));
    queue.pass(rest_ms - 1);
    assert_eq!((queue.fetch(A, 1), queue.core.take_news()), (vec![], false));
    queue.pass(1);
    assert_eq!((queue.core.take_news(), queue.fetch(A, 1)), (true, vec![0]));
}

#[test]
fn the_rest_doubles_up_to_its_maximum() {
    let mut queue = Queue::new(with_backoff(100, 500), [plain(0..1)]);
    queue.fetch(A, 1);
    for rest_ms in [100, 200, 400, 500, 500] {
        queue.judge(A, [0], Release);
        check_rest(&mut queue, rest_ms);
    }
}

#[test]
fn a_record_rests_after_the_end_of_its_lock_too() {
    let mut queue = Queue::new(with_backoff(100, 500), [plain(0..1)]);
    queue.fetch(A, 1);
    queue.pass(LOCK_MS);
    check_rest(&mut queue, 100);
}

#[test]
fn a_new_leader_keeps_the_rest_although_its_monotonic_clock_differs() {
    let mut queue = Queue::new(with_backoff(100, 500), [plain(0..1)]);
    queue.fetch(A, 1);
    queue.judge(A, [0], Release);
    queue.write();
    queue.pass(40);
    queue.now.monotonic_ms = 9_000_000;
    queue.fail_over();
    check_rest(&mut queue, 60);
}

#[test]
fn a_resting_record_leaves_its_place_in_the_window() {
    let mut queue = Queue::new(Rules { window: 1, ..with_backoff(100, 500) }, [plain(0..2)]);
    assert_eq!([queue.fetch(A, 2), queue.fetch(A, 2)], [vec![0], vec![]]);
    queue.judge(A, [0], Release);
    assert_eq!((queue.core.take_news(), queue.fetch(A, 2)), (true, vec![1]));
}

#[test]
fn the_largest_settings_do_not_overflow() {
    let mut queue = Queue::new(Rules { delivery_limit: u8::MAX, ..Rules::default() }, [plain(0..1)]);
    for count in 1..=254 {
        assert_eq!(queue.take(Demand::new(A, 1, true)), [acquired(0..1, count)]);
        if count == 254 {
            queue.core.set_rules(Rules { delivery_limit: u8::MAX, ..with_backoff(i64::MAX, i64::MAX) });
        }
        queue.judge(A, [0], Release);
    }
    queue.write();
    queue.fail_over();
    assert_eq!(queue.core.next_deadline_ms(queue.now), Some(i64::MAX - WALL_MS));
}
