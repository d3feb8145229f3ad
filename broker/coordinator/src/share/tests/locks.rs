//! The end of a lock: by time, by the end of a session, and not after a renewal.

use super::*;

#[test]
fn a_lock_ends_at_its_time_and_a_later_verdict_is_refused() {
    let mut queue = Queue::of(0..1);
    queue.fetch(A, 1);
    queue.write();
    assert_eq!(queue.core.next_deadline_ms(queue.now), Some(LOCK_MS));
    queue.pass(LOCK_MS - 1);
    assert_eq!(queue.fetch(A, 1), NOTHING);
    // The timer has not run yet.
    queue.now.monotonic_ms += 1;
    assert_eq!(queue.send(A, &[(0, 0, &[Accept as i8])]), Err(ErrorCode::InvalidRecordState));
    assert!(queue.core.take_news());
    assert_eq!(queue.take(Demand::new(A, 1, true)), [acquired(0..1, 2)]);
}

#[test]
fn a_jump_of_the_wall_clock_ends_no_lock() {
    let mut queue = Queue::of(0..1);
    queue.fetch(A, 1);
    queue.now.wall_ms += 10 * LOCK_MS;
    queue.pass(1);
    assert_eq!(queue.core.progress().held, 1);
}

#[test]
fn a_renewal_begins_the_lock_anew_and_is_no_delivery() {
    let mut queue = Queue::of(0..2);
    queue.fetch(A, 2);
    queue.pass(LOCK_MS - 1);
    queue.judge(A, [0], Renew);
    queue.pass(LOCK_MS - 1);
    assert_eq!(queue.fetch(A, 2), [1]);
    queue.pass(1);
    assert_eq!(queue.take(Demand::new(A, 2, true)), [acquired(0..1, 2)]);
}

#[test]
fn a_group_may_forbid_renewals() {
    let mut queue = Queue::new(Rules { may_renew: false, ..Rules::default() }, [plain(0..1)]);
    queue.fetch(A, 1);
    assert_eq!(queue.send(A, &[(0, 0, &[Renew as i8])]), Err(ErrorCode::InvalidRecordState));
}

/// KAFKA-19972.
#[test]
fn the_end_of_a_session_counts_as_a_delivery() {
    let mut queue = Queue::of(0..1);
    for count in 1..=5 {
        assert_eq!(queue.take(Demand::new(A, 1, true)), [acquired(0..1, count)]);
        queue.core.on_gone(queue.now, A);
        queue.join(A);
    }
    assert_eq!(queue.fetch(A, 1), NOTHING);
    assert_eq!((queue.store.progress().start, queue.store.progress().given_up), (Offset(1), 1));
}

/// KAFKA-19953.
#[test]
fn the_end_of_a_session_releases_its_records_among_those_of_others() {
    let mut queue = Queue::of(0..4);
    queue.join(B);
    assert_eq!([A, B, A, B].map(|member| queue.fetch(member, 1)), [[0], [1], [2], [3]]);
    queue.core.on_gone(queue.now, A);
    assert!(queue.core.take_news());
    assert_eq!(queue.fetch(B, 4), [0, 2]);
}

#[test]
fn a_member_that_has_forgotten_the_partition_may_still_acknowledge() {
    let mut queue = Queue::of(0..1);
    queue.fetch(A, 1);
    queue.core.on_forgotten(A);
    queue.write();
    assert!(!queue.core.is_idle());
    queue.judge(A, [0], Accept);
    assert!(!queue.core.is_idle());
    queue.write();
    assert!(queue.core.is_idle());
}

/// KAFKA-19476.
#[test]
fn a_lock_that_ends_while_a_write_is_stuck_still_counts() {
    let mut queue = Queue::of(0..1);
    queue.fetch(A, 1);
    queue.core.need_write();
    let stuck = queue.begin_write();
    queue.pass(LOCK_MS);
    assert_eq!(queue.take(Demand::new(A, 1, true)), [acquired(0..1, 2)]);
    queue.pass(LOCK_MS);
    queue.end_write(&stuck);
    let next = queue.begin_write();
    queue.end_write(&next);
    queue.fail_over();
    assert_eq!(queue.take(Demand::new(A, 1, true)), [acquired(0..1, 3)]);
}

#[test]
fn records_that_a_member_hands_back_unseen_lose_no_delivery() {
    let mut queue = Queue::new(with_window(4_000), [plain(0..1_501)]);
    queue.join(B);
    queue.fetch(A, 1_500);
    queue.fetch(B, 1);
    queue.core.take_all_back(A);
    queue.core.on_gone(queue.now, A);
    assert!(queue.core.take_news());
    assert_eq!(queue.take(Demand::new(B, 2_000, true)), [acquired(0..1_500, 1)]);
}
