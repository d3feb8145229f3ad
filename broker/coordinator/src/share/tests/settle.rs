//! Purges, marks on single records, and redrives.

use weir_private::settlement::Settled::{Done, Full, Repeated};
use weir_private::settlement::Settlement::{Discard, Purge, Revive};
use weir_private::settlement::{Revival, RevivedLetter, Settled, Settlement, key_hash};

use super::*;

fn try_settle(queue: &mut Queue, settlement: &Settlement) -> Option<Settled> {
    let settlement = Settlement::decode(&settlement.encode()).unwrap();
    Some(Settled::decode(&queue.core.settle(queue.now, &settlement).0?.encode()).unwrap())
}

fn settle(queue: &mut Queue, settlement: &Settlement) -> Settled {
    try_settle(queue, settlement).unwrap()
}

/// Each letter has its offset, its time and its record.
fn revival(is_sweep: bool, key: Option<&str>, letters: &[(i64, i64, i64)]) -> Settlement {
    let key = key.map(|key| key_hash(key.as_bytes()));
    let letter = |&(offset, written_ms, record): &_| RevivedLetter { offset, written_ms, record, key };
    Revive(Revival { log: 7, is_sweep, letters: letters.iter().map(letter).collect() })
}

fn sweep(letters: &[(i64, i64, i64)]) -> Settlement {
    revival(true, None, letters)
}

/// A queue whose records are all finished.
fn worked_off(end: i64) -> Queue {
    let mut queue = Queue::of(0..end);
    settle(&mut queue, &Purge(end));
    queue
}

#[test]
fn a_purge_leaves_later_records_as_they_are() {
    let mut queue = Queue::of(0..9);
    queue.fetch(A, 7);
    queue.judge(A, [5], Accept);
    assert_eq!(settle(&mut queue, &Purge(4)), Done);
    queue.send(A, &[(0, 4, &[Accept as i8]), (6, 6, &[Accept as i8])]).unwrap();
    queue.write();
    queue.fail_over();
    assert_eq!(queue.fetch(A, 9), [7, 8]);
}

#[test]
fn a_mark_is_made_once_and_not_behind_too_many_records() {
    let mut queue = Queue::of(0..3000);
    let outcomes = [2000, 7, 2000, 5_000_000].map(|offset| settle(&mut queue, &Discard(offset)));
    assert_eq!(outcomes, [Done, Done, Repeated(vec![2000]), Full]);
    queue.write();
    assert_eq!(queue.store.ask(&open_request(9)).unwrap().finished().unwrap().0, [7..8, 2000..2001]);
}

#[test]
fn a_letter_revives_its_record_once_also_at_the_next_leader() {
    for is_sweep in [true, false] {
        let mut queue = worked_off(3000);
        assert_eq!(settle(&mut queue, &revival(is_sweep, None, &[(3, 50, 2000), (4, 50, 5)])), Done);
        assert!(queue.core.take_news());
        assert_eq!(queue.take(Demand::new(A, 9, true)), [acquired(5..6, 1), acquired(2000..2001, 1)]);
        queue.judge(A, [5], Accept);
        queue.write();
        queue.fail_over();
        assert_eq!(settle(&mut queue, &sweep(&[(3, 50, 2000), (4, 50, 5), (5, 50, 6)])), Repeated(vec![3, 4]));
        assert_eq!(queue.fetch(A, 9), [6, 2000]);
    }
}

#[test]
fn a_single_retry_hides_no_earlier_letter() {
    let mut queue = worked_off(9);
    settle(&mut queue, &revival(false, None, &[(4, 50, 5)]));
    assert_eq!(settle(&mut queue, &sweep(&[(3, 40, 2)])), Done);
    assert_eq!(queue.fetch(A, 9), [2, 5]);
}

#[test]
fn new_letters_at_the_offsets_of_redriven_ones_are_revived() {
    let mut queue = worked_off(9);
    settle(&mut queue, &sweep(&[(100, 50, 0)]));
    assert_eq!([(0, 60, 1), (1, 60, 2)].map(|letter| settle(&mut queue, &sweep(&[letter]))), [Done, Done]);
    assert_eq!(queue.fetch(A, 9), [0, 1, 2]);
}

#[test]
fn a_record_that_is_unfinished_keeps_its_state() {
    let mut queue = Queue::of(0..3);
    queue.fetch(A, 1);
    assert_eq!(settle(&mut queue, &sweep(&[(0, 50, 0), (1, 50, 2)])), Done);
    assert_eq!(queue.fetch(A, 9), [1, 2]);
}

#[test]
fn a_redrive_waits_for_the_end_of_its_record_and_then_for_its_key() {
    let rules = Rules { has_dead_letters: true, ..Rules::default() };
    let mut queue = Queue::new(rules, [listed(0, [("k", 0), ("k", 0), ("k", 0)])]);
    let redrive = revival(true, Some("k"), &[(0, 50, 0)]);
    assert_eq!(queue.fetch(A, 9), [0]);
    queue.judge(A, [0], Reject);
    queue.write();
    assert_eq!(try_settle(&mut queue, &redrive), None);
    queue.core.on_dead(&[Offset(0)]);
    assert_eq!(try_settle(&mut queue, &redrive), None);
    queue.write();
    assert_eq!(settle(&mut queue, &redrive), Done);
    for offset in [1, 0, 2] {
        assert_eq!(queue.fetch(A, 9), [offset]);
        queue.judge(A, [offset], Accept);
        queue.write();
    }
}

#[test]
fn a_million_revived_records_take_no_more_memory_than_delayed_ones() {
    const COUNT: i64 = 1_000_000;
    let mut revived = worked_off(COUNT);
    for first in (0..COUNT).step_by(10_000) {
        settle(&mut revived, &sweep(&Vec::from_iter((first..first + 10_000).map(|offset| (offset, 50, offset)))));
    }
    let mut delayed = Queue::new(Rules::default(), [listed(0, (0..COUNT).map(|_| ("", 1_000)))]);
    delayed.fetch(A, 1);
    assert_eq!([&revived, &delayed].map(|it| it.core.progress().unfinished), [COUNT; 2]);
    assert!(revived.core.ledger.size_bytes() <= delayed.core.ledger.size_bytes() + 100);
}
