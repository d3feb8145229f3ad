//! A leader opens the stored state.

use bytes::Bytes;

use super::*;

fn open(progress: Progress, pages: &[(i64, &'static [u8])], valid_end: i64) -> Option<SharePartition> {
    let pages = pages.iter().map(|(number, bytes)| (*number, Bytes::from_static(bytes))).collect();
    let stored = State { base: Sequence(7), progress, pages };
    SharePartition::open(&stored, Offset(valid_end), LeaderEpoch(3), Rules::default()).ok()
}

/// KAFKA-19632, KAFKA-19954.
#[test]
fn small_fetches_within_a_stored_batch_get_each_unfinished_record_once() {
    let mut queue = Queue::of(10..20);
    queue.fetch(A, 9);
    queue.judge(A, [12], Accept);
    queue.judge(A, 15..19, Release);
    queue.write();
    queue.fail_over();
    assert_eq!(queue.send(A, &[(10, 10, &[Accept as i8])]), Err(ErrorCode::InvalidRecordState));
    let expected = [
        vec![acquired(10..12, 1), acquired(13..14, 1)],
        vec![acquired(14..15, 1), acquired(15..17, 2)],
        vec![acquired(17..19, 2), acquired(19..20, 1)],
        vec![],
    ];
    assert_eq!([(); 4].map(|()| queue.take(Demand::new(A, 3, true))), expected);
}

#[test]
fn the_first_write_is_due_without_a_member_and_builds_on_the_stored_one() {
    let (sequence, changes) = open(Progress::at(Offset(5)), &[], 9).unwrap().begin_write(Now::default()).unwrap();
    let progress = Progress { written_in: LeaderEpoch(3), ..Progress::at(Offset(5)) };
    assert_eq!((sequence, changes), (Sequence(8), State { base: Sequence(7), progress, pages: Vec::new() }));
}

#[test]
fn after_an_unclean_election_the_new_records_at_old_offsets_are_delivered() {
    let mut queue = Queue::new(with_window(3_000), [plain(0..3_000)]);
    queue.fetch(A, 3_000);
    queue.judge(A, (0..3_000).filter(|offset| ![1, 6, 2_500].contains(offset)), Accept);
    queue.judge(A, [1, 6, 2_500], Release);
    queue.write();
    queue.log = vec![plain(0..5), plain(5..8)];
    queue.fail_over_to(5);
    assert_eq!(queue.store.ask(&open_request(queue.owner)).unwrap().pages.len(), 1);
    // The cut is stored, so the next leader does not go back to the old end.
    queue.fail_over();
    assert_eq!(queue.take(Demand::new(A, 9, true)), [acquired(1..2, 2), acquired(5..8, 1)]);
}

#[test]
fn a_group_that_was_set_beyond_the_log_begins_at_its_end() {
    assert_eq!(open(Progress::at(Offset(i64::MAX)), &[], 9).unwrap().progress().start, Offset(9));
}

#[test]
fn pages_that_are_damaged_or_out_of_order_are_an_error() {
    const PAGE: &[u8] = &[0, 1, 0, 0];
    let opens = |pages| open(Progress::at(Offset(5_000)), pages, 5_000).is_some();
    assert!(opens(&[(i64::MIN, PAGE), (0, PAGE), (1, PAGE), (i64::MAX - 1, PAGE)]));
    assert!(!opens(&[(0, &[0, 1, 0])]));
    assert!(!opens(&[(1, PAGE), (1, PAGE)]));
    assert!(!opens(&[(1, PAGE), (0, PAGE)]));
}
