//! One record at a time for each key.

use super::*;

fn with_keys(rules: Rules, keys: &[&str]) -> Queue {
    Queue::new(rules, [listed(0, keys.iter().map(|key| (*key, 0)))])
}

#[test]
fn only_the_first_record_of_a_key_comes_and_those_without_a_key_all_do() {
    let mut queue = with_keys(with_window(4), &["x", "x", "y", "", "x", "y", ""]);
    assert_eq!(queue.fetch(A, 9), [0, 2, 3, 6]);
}

#[test]
fn the_next_record_comes_only_after_the_write_that_has_the_end_of_the_first() {
    let mut queue = with_keys(Rules::default(), &["x", "x", "x"]);
    queue.fetch(A, 9);
    queue.core.need_write();
    let earlier = queue.begin_write();
    queue.judge(A, [0], Accept);
    queue.end_write(&earlier);
    assert_eq!((queue.core.take_news(), queue.fetch(A, 9)), (false, vec![]));
    queue.write();
    assert_eq!((queue.core.take_news(), queue.fetch(A, 9)), (true, vec![1]));
}

#[test]
fn a_record_that_arrives_before_that_write_waits_too() {
    let mut queue = with_keys(Rules::default(), &["x"]);
    queue.fetch(A, 9);
    queue.judge(A, [0], Accept);
    queue.log.push(listed(1, [("x", 0)]));
    assert_eq!(queue.fetch(A, 9), NOTHING);
    queue.write();
    assert_eq!(queue.fetch(A, 9), [1]);
}

#[test]
fn a_record_keeps_its_key_during_its_back_off_and_until_its_dead_letter_is_written() {
    let mut queue = with_keys(Rules { backoff_ms: 100, has_dead_letters: true, ..Rules::default() }, &["x", "x"]);
    queue.fetch(A, 9);
    queue.judge(A, [0], Release);
    queue.write();
    assert_eq!(queue.fetch(A, 9), NOTHING);
    queue.pass(100);
    assert_eq!(queue.fetch(A, 9), [0]);
    queue.judge(A, [0], Reject);
    queue.write();
    assert_eq!(queue.fetch(A, 9), NOTHING);
    queue.core.on_dead(&[Offset(0)]);
    queue.write();
    assert_eq!(queue.fetch(A, 9), [1]);
}

#[test]
fn a_record_waits_both_for_its_key_and_for_its_time_under_a_new_leader_too() {
    let mut queue = Queue::new(Rules::default(), [listed(0, [("x", 100), ("x", 0), ("x", 300)])]);
    assert_eq!(queue.fetch(A, 9), NOTHING);
    queue.write();
    for (after_ms, expected) in [(99, &[][..]), (1, &[0]), (0, &[1]), (199, &[]), (1, &[2])] {
        queue.fail_over();
        queue.pass(after_ms);
        assert_eq!(queue.fetch(A, 9), expected);
        queue.judge(A, expected.iter().copied(), Accept);
        queue.write();
    }
}

#[test]
fn a_key_goes_on_after_retention_has_deleted_records_behind_a_held_one() {
    let mut queue = with_keys(Rules::default(), &["x", "x", "x"]);
    queue.fetch(A, 9);
    queue.core.on_log_start(Offset(2));
    queue.write();
    assert_eq!(queue.fetch(A, 9), NOTHING);
    queue.judge(A, [0], Accept);
    queue.write();
    assert_eq!(queue.fetch(A, 9), [2]);
    queue.judge(A, [2], Accept);
    queue.write();
    assert!(queue.core.keys.is_empty());
}
