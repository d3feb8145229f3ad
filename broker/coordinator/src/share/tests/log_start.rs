//! Retention deletes records that the group has not finished.

use super::*;

#[test]
fn the_group_goes_on_at_the_start_of_the_log_and_counts_what_it_has_missed() {
    let mut queue = Queue::new(Rules::default(), [listed(0, [("", 0), ("", 0), ("", 100)]), plain(3..20)]);
    queue.fetch(A, 2);
    queue.send(A, &[(0, 1, &[Accept as i8, Release as i8])]).unwrap();
    assert_eq!([10, 10, 4].map(|offset| queue.core.on_log_start(Offset(offset))), [9, 0, 0]);
    assert_eq!(queue.core.progress().start, Offset(10));
    assert_eq!(queue.fetch(A, 1), [10]);
    queue.write();
    queue.fail_over();
    assert_eq!(queue.core.progress().missed, 9);
}

/// KAFKA-19859.
#[test]
fn a_late_verdict_on_a_deleted_record_moves_the_start_past_no_other() {
    let mut queue = Queue::of(0..9);
    queue.fetch(A, 6);
    queue.judge(A, [4], Release);
    assert_eq!(queue.core.on_log_start(Offset(3)), 0);
    queue.judge(A, [0, 1, 2, 3, 5], Accept);
    assert_eq!(queue.core.progress().start, Offset(4));
    assert_eq!(queue.fetch(A, 2), [4, 6]);
}

#[test]
fn a_deleted_record_still_gets_its_dead_letter() {
    let mut queue = Queue::new(Rules { has_dead_letters: true, ..Rules::default() }, [plain(0..1)]);
    queue.fetch(A, 1);
    queue.judge(A, [0], Reject);
    assert_eq!(queue.core.on_log_start(Offset(1)), 0);
    queue.write();
    assert_eq!(queue.core.dying(9).len(), 1);
}
