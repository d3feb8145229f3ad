//! Records that are given up.

use super::*;

/// Record 0 is at the limit of deliveries, and record 1 is rejected.
fn given_up(has_dead_letters: bool) -> Queue {
    let mut queue =
        Queue::new(Rules { has_dead_letters, delivery_limit: 2, window: 2, ..Rules::default() }, [plain(0..4)]);
    queue.fetch(A, 2);
    queue.send(A, &[(0, 1, &[Release as i8, Reject as i8])]).unwrap();
    queue.fetch(A, 1);
    queue.judge(A, [0], Release);
    queue.write();
    queue
}

const DYING: [DyingRecord; 2] = [
    DyingRecord { offset: Offset(0), deliveries: 2, cause: Cause::DeliveryLimit },
    DyingRecord { offset: Offset(1), deliveries: 1, cause: Cause::Rejected },
];

#[test]
fn without_a_topic_they_are_finished_at_once() {
    let queue = given_up(false);
    assert_eq!(queue.core.dying(9), []);
    assert_eq!((queue.core.progress().start, queue.core.progress().given_up), (Offset(2), 2));
}

#[test]
fn they_hold_the_start_until_their_letters_are_written_and_stop_no_other_record() {
    let mut queue = given_up(true);
    assert_eq!((queue.core.dying(9), queue.core.dying(1)), (DYING.to_vec(), DYING[..1].to_vec()));
    assert_eq!(queue.fetch(A, 9), [2, 3]);
    assert_eq!(queue.core.progress().start, Offset(0));
    queue.core.on_dead(&[0, 1, 2].map(Offset));
    assert_eq!((queue.core.progress().start, queue.core.progress().held), (Offset(2), 2));
}

/// KAFKA-20672.
#[test]
fn the_next_leader_writes_the_letters_whose_end_was_not_stored() {
    let mut queue = given_up(true);
    queue.core.on_dead(&[Offset(0)]);
    queue.fail_over();
    assert_eq!((queue.core.dying(9), queue.core.progress().given_up), (DYING.to_vec(), 2));
    queue.core.on_gone(queue.now, A);
    assert!(!queue.core.is_idle());
}

#[test]
fn a_record_beyond_a_lowered_limit_has_one_more_delivery() {
    let mut queue = Queue::new(Rules { has_dead_letters: true, ..Rules::default() }, [plain(0..1)]);
    for delivery_limit in [5, 5, 5, 2] {
        queue.core.set_rules(Rules { delivery_limit, ..queue.core.books.rules });
        assert_eq!(queue.fetch(A, 1), [0]);
        queue.judge(A, [0], Release);
    }
    queue.write();
    assert_eq!(queue.core.dying(9), [DyingRecord { deliveries: 4, ..DYING[0] }]);
}

#[test]
fn a_letter_waits_for_the_write_that_has_the_rejection() {
    let mut queue = Queue::new(Rules { has_dead_letters: true, ..Rules::default() }, [plain(0..2)]);
    queue.fetch(A, 2);
    queue.judge(A, [0], Accept);
    let earlier = queue.begin_write();
    queue.judge(A, [1], Reject);
    queue.end_write(&earlier);
    assert_eq!(queue.core.dying(9), []);
    let own = queue.begin_write();
    assert_eq!(queue.core.dying(9), []);
    queue.end_write(&own);
    assert_eq!(queue.core.dying(9), DYING[1..]);
}
