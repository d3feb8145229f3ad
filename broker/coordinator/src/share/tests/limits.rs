//! The limits on the memory of a core.

use weir_private::settlement::MAX_UNFINISHED;

use super::*;
use crate::share::acquire::{MAX_BLOCKED, MAX_PAGES};
use crate::share::ledger::PAGE_OFFSETS;

#[test]
fn one_batch_does_not_exceed_the_limit_of_unfinished_records_and_a_free_place_is_news() {
    let most = MAX_UNFINISHED as i64;
    let mut queue = Queue::new(Rules::default(), [listed(0, (0..most + 5).map(|it| ("", i64::from(it < most))))]);
    assert_eq!((queue.fetch(A, 9), queue.core.take_news()), (vec![], false));
    assert_eq!(queue.core.progress().end, Offset(most));
    queue.core.on_log_start(Offset(1));
    assert_eq!((queue.core.take_news(), queue.fetch(A, 9)), (true, vec![most]));
}

#[test]
fn one_key_blocks_no_more_records_than_the_limit() {
    let mut queue = Queue::new(Rules::default(), [listed(0, std::iter::repeat_n(("x", 0), MAX_BLOCKED + 9))]);
    assert_eq!(queue.fetch(A, 9), [0]);
    assert_eq!(queue.core.progress().delayed, MAX_BLOCKED as i64);
    queue.judge(A, [0], Accept);
    queue.write();
    assert_eq!(queue.fetch(A, 9), [1]);
    assert_eq!(queue.core.progress().delayed, MAX_BLOCKED as i64);
}

#[test]
fn changes_do_not_pile_up_without_end_while_no_write_succeeds() {
    let offsets = (0..=MAX_PAGES as i64).map(|page| page * PAGE_OFFSETS);
    let mut queue = Queue::new(Rules::default(), offsets.clone().map(|offset| plain(offset..offset + 1)));
    for offset in offsets.take(MAX_PAGES) {
        assert_eq!(queue.fetch(A, 1), [offset]);
        queue.judge(A, [offset], Accept);
    }
    assert_eq!((queue.fetch(A, 1), queue.core.take_news()), (vec![], false));
    queue.write();
    assert_eq!((queue.core.take_news(), queue.fetch(A, 1).len()), (true, 1));
}
