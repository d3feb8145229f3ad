//! A member's verdicts, and the bad ones among them.

use ErrorCode::{InvalidRecordState, InvalidRequest};

use super::*;

const ACCEPT: &[i8] = &[Accept as i8];

/// `A` holds 0 to 4, and `B` holds 5 to 9.
fn held_by_two() -> Queue {
    let mut queue = Queue::of(0..20);
    queue.join(B);
    queue.fetch(A, 5);
    queue.fetch(B, 5);
    queue
}

fn check_refused(all: &[(i64, i64, &[i8])], code: ErrorCode) {
    let mut queue = held_by_two();
    let before = format!("{:?}", queue.core);
    assert_eq!(queue.send(A, all), Err(code), "{all:?}");
    assert_eq!(format!("{:?}", queue.core), before, "{all:?}");
}

#[test]
fn each_offset_gets_its_own_verdict() {
    let mut queue = Queue::of(0..5);
    queue.fetch(A, 5);
    queue.send(A, &[(0, 4, &[Accept, Release, Reject, Gap, Renew].map(|it| it as i8))]).unwrap();
    let Progress { start, unfinished, held, given_up, .. } = queue.core.progress();
    assert_eq!((start, unfinished, held, given_up), (Offset(1), 2, 1, 1));
    assert_eq!(queue.fetch(A, 5), [1]);
}

#[test]
fn malformed_acknowledgements_are_an_invalid_request_and_change_nothing() {
    check_refused(&[(3, 2, ACCEPT)], InvalidRequest);
    check_refused(&[(3, 4, ACCEPT), (0, 1, ACCEPT)], InvalidRequest);
    check_refused(&[(0, 3, ACCEPT), (2, 4, ACCEPT)], InvalidRequest);
    for types in [&[][..], &[1, 1], &[1, 1, 1, 1], &[5], &[-1], &[1, 1, i8::MIN]] {
        check_refused(&[(0, 2, types)], InvalidRequest);
    }
}

#[test]
fn extreme_offsets_are_an_invalid_request() {
    for (first, last) in [(i64::MIN, i64::MAX), (i64::MIN, 0), (-2, 0), (0, i64::MAX), (-1, i64::MAX - 1), (10, 10)] {
        for types in [ACCEPT, &[Gap as i8], &[1, 1]] {
            check_refused(&[(first, last, types)], InvalidRequest);
        }
    }
}

#[test]
fn a_renewal_needs_a_request_that_announces_it() {
    let renewal = [Acknowledgement { first: Offset(0), last: Offset(1), types: &[Accept as i8, Renew as i8] }];
    assert_eq!(Acknowledgement::check_all(&renewal, false).map_err(|it| it.code), Err(InvalidRequest));
    assert_eq!(Acknowledgement::check_all(&renewal, true), Ok(()));
}

#[test]
fn one_record_of_another_member_refuses_all_verdicts() {
    check_refused(&[(0, 5, ACCEPT)], InvalidRecordState);
    check_refused(&[(0, 1, ACCEPT), (7, 7, &[Release as i8])], InvalidRecordState);
    check_refused(&[(5, 9, &[Gap as i8])], InvalidRecordState);
}

#[test]
fn two_verdicts_on_one_offset_are_refused() {
    check_refused(&[(0, 2, ACCEPT), (2, 4, &[Release as i8])], InvalidRecordState);
}

#[test]
fn a_record_that_is_released_or_finished_takes_no_second_verdict() {
    let mut queue = held_by_two();
    queue.judge(A, [1], Release);
    queue.judge(A, [3], Accept);
    for (first, last) in [(1, 1), (3, 3), (2, 4)] {
        assert_eq!(queue.send(A, &[(first, last, ACCEPT)]), Err(InvalidRecordState));
    }
}

#[test]
fn offsets_below_the_start_are_passed_over() {
    let mut queue = held_by_two();
    queue.judge(A, 0..3, Accept);
    assert!(queue.send(B, &[(-1, 2, &[Release as i8])]).is_ok());
    assert!(queue.send(A, &[(1, 4, &[Release, Release, Accept, Accept].map(|it| it as i8))]).is_ok());
    assert_eq!(queue.core.progress().start, Offset(5));
}

#[test]
fn a_gap_may_name_offsets_without_a_record() {
    let mut queue = Queue::new(Rules::default(), [sparse(0..3, &[0, 2])]);
    queue.fetch(A, 2);
    assert!(queue.send(A, &[(0, 2, &[Accept, Gap, Accept].map(|it| it as i8))]).is_ok());
    assert_eq!(queue.core.progress().start, Offset(3));
}

#[test]
fn verdicts_reach_across_pages() {
    let mut queue = Queue::new(with_window(4_000), [plain(0..4_000)]);
    queue.fetch(A, 4_000);
    queue
        .send(
            A,
            &[(0, 1_022, ACCEPT), (1_023, 1_024, &[Release as i8]), (1_025, 3_071, ACCEPT), (3_072, 3_998, ACCEPT)],
        )
        .unwrap();
    queue.core.on_gone(queue.now, A);
    queue.join(B);
    assert_eq!(queue.fetch(B, 9), [1_023, 1_024, 3_999]);
}

/// KAFKA-19227.
#[test]
fn verdicts_free_the_window_before_their_write_and_wake_a_fetch_once() {
    let mut queue = Queue::new(with_window(2), [plain(0..9)]);
    assert_eq!(queue.fetch(A, 9), [0, 1]);
    assert_eq!((queue.fetch(A, 9), queue.core.take_news()), (vec![], false));
    queue.judge(A, [0], Accept);
    assert_eq!([queue.core.take_news(), queue.core.take_news()], [true, false]);
    assert_eq!(queue.fetch(A, 9), [2]);
}
