//! The division of the window among members.

use super::*;

#[test]
fn each_of_300_members_gets_a_share_although_the_first_asks_for_all() {
    let mut queue = Queue::new(with_window(1_800), [plain(0..5_000)]);
    (2..=300).for_each(|number| queue.join(MemberNumber(number)));
    for number in 1..=300 {
        let first = i64::from(number - 1) * 6;
        assert_eq!(queue.take(Demand::new(MemberNumber(number), 5_000, false)), [acquired(first..first + 6, 1)]);
    }
}

#[test]
fn a_newcomer_gets_the_places_that_the_first_member_frees() {
    let mut queue = Queue::new(with_window(4), [plain(0..20)]);
    queue.fetch(A, 9);
    queue.join(B);
    assert_eq!(queue.fetch(B, 9), NOTHING);
    queue.judge(A, [0, 1], Accept);
    assert!(queue.core.take_news());
    assert_eq!([A, B].map(|member| queue.fetch(member, 9)), [vec![], vec![4, 5]]);
}

#[test]
fn more_members_than_places_do_not_exceed_the_window() {
    let mut queue = Queue::new(with_window(2), [plain(0..20)]);
    (2..=3).for_each(|number| queue.join(MemberNumber(number)));
    assert_eq!([1, 2, 3].map(|number| queue.fetch(MemberNumber(number), 9).len()), [1, 1, 0]);
}

#[test]
fn a_member_that_leaves_and_a_wider_window_wake_the_others() {
    let mut queue = Queue::new(with_window(4), [plain(0..20)]);
    queue.join(B);
    assert_eq!([queue.fetch(A, 9), queue.fetch(A, 9)], [vec![0, 1], vec![]]);
    queue.core.on_forgotten(B);
    assert!(queue.core.take_news());
    assert_eq!(queue.fetch(A, 9), [2, 3]);
    queue.core.set_rules(with_window(4));
    assert!(!queue.core.take_news());
    queue.core.set_rules(with_window(5));
    assert!(queue.core.take_news());
    assert_eq!(queue.fetch(A, 9), [4]);
}

#[test]
fn a_window_that_shrinks_below_the_held_records_gives_out_none() {
    let mut queue = Queue::of(0..20);
    queue.fetch(A, 5);
    queue.core.set_rules(with_window(2));
    queue.judge(A, [0], Release);
    assert_eq!(queue.fetch(A, 9), NOTHING);
}

#[test]
fn verdicts_wake_no_fetch_unless_one_that_waits_can_get_something() {
    let mut queue = Queue::new(with_window(4), [plain(0..20)]);
    queue.join(B);
    assert_eq!([A, B].map(|member| queue.fetch(member, 9)), [[0, 1], [2, 3]]);
    queue.judge(B, [2], Accept);
    assert!(!queue.core.take_news(), "a fetch that has got its share does not wait");
    assert_eq!(queue.fetch(A, 9), NOTHING);
    queue.judge(B, [3], Accept);
    assert!(!queue.core.take_news(), "the places of B are of no use to A");
    queue.judge(A, [0], Release);
    assert!(queue.core.take_news());
    queue.judge(A, [1], Accept);
    assert!(!queue.core.take_news(), "the released record was told already");
}
