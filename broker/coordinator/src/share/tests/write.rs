//! The writes that a core asks for.

use super::*;

#[test]
fn verdicts_during_a_write_share_the_next_one() {
    let mut queue = Queue::of(0..3);
    queue.fetch(A, 3);
    let first = queue.judge(A, [0], Accept);
    let write = queue.begin_write();
    assert!(matches!(write, StateRequest::Write { sequence, .. } if sequence == first));
    let [second, third] = [1, 2].map(|offset| queue.judge(A, [offset], Accept));
    assert!(first < second && second == third);
    assert_eq!((queue.core.begin_write(queue.now), queue.core.next_deadline_ms(queue.now)), (None, None));
    queue.end_write(&write);
    assert!(matches!(queue.begin_write(), StateRequest::Write { sequence, .. } if sequence == second));
}

/// KAFKA-19436, KAFKA-19463.
#[test]
fn a_record_whose_verdict_was_not_stored_comes_again_under_the_next_leader() {
    let mut queue = Queue::of(0..4);
    queue.fetch(A, 2);
    queue.judge(A, [1], Accept);
    queue.write();
    queue.fetch(A, 2);
    queue.judge(A, [0, 3], Accept);
    let late = queue.begin_write();
    assert_eq!(queue.store.progress().start, Offset(0));
    queue.fail_over();
    assert_eq!(queue.store.ask(&late), Err(ErrorCode::FencedStateEpoch));
    assert_eq!(queue.fetch(A, 9), [0, 2, 3]);
}

#[test]
fn deliveries_alone_are_reported_after_a_second_and_then_no_write_is_due() {
    let mut queue = Queue::of(0..3);
    queue.fetch(A, 3);
    assert_eq!(queue.core.next_deadline_ms(queue.now), Some(1_000));
    queue.pass(999);
    assert_eq!(queue.core.begin_write(queue.now), None);
    queue.pass(1);
    let report = queue.begin_write();
    queue.end_write(&report);
    assert_eq!((queue.store.progress().held, queue.core.next_deadline_ms(queue.now)), (3, Some(LOCK_MS)));
}
