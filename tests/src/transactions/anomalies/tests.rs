//! Each anomaly is planted in a sound history, and must be found.

use std::sync::LazyLock;
use std::time::{Duration, Instant};

use super::super::history::{Copied, History, Outcome, Partition, Reading, Seen, Transaction, Value, Write};
use super::{Kind, find};

const A: Partition = Partition { topic: "in", index: 0 };
const B: Partition = Partition { topic: "in", index: 1 };
const OUT: Partition = Partition { topic: "out", index: 0 };

fn time(seconds: u64) -> Instant {
    static START: LazyLock<Instant> = LazyLock::new(Instant::now);
    *START + Duration::from_secs(seconds)
}

fn seen(offset: i64, (worker, transaction, write): (usize, usize, usize), at: u64) -> Seen {
    Seen { offset, value: Value { worker, transaction, write }, at: time(at) }
}

/// A transaction that writes at time `sent`, and asks for its commit one second later.
fn transaction(outcome: Outcome, sent: u64, places: &[(Partition, i64)]) -> Transaction {
    let write = |&(partition, offset)| Write { partition, sent: time(sent), offset: Some(offset), copy_of: None };
    let commit_asked = (outcome != Outcome::Aborted).then(|| time(sent + 1));
    Transaction { writes: places.iter().map(write).collect(), commit_asked, outcome }
}

/// Workers 0 and 1 begin with transactions that cross: each is first in one partition. Worker 2 copies `A` to `OUT`.
fn sound() -> History {
    let mut copy = transaction(Outcome::Committed, 40, &[(OUT, 0), (OUT, 1)]);
    copy.writes[0].copy_of = Some(Value { worker: 0, transaction: 0, write: 0 });
    copy.writes[1].copy_of = Some(Value { worker: 1, transaction: 0, write: 1 });
    let first = vec![
        transaction(Outcome::Committed, 0, &[(A, 0), (B, 1)]),
        transaction(Outcome::Aborted, 10, &[(A, 4)]),
        transaction(Outcome::Unknown, 20, &[(A, 6), (B, 4)]),
        transaction(Outcome::Unknown, 30, &[(A, 8), (B, 6)]),
    ];
    let second = vec![transaction(Outcome::Committed, 0, &[(B, 0), (A, 1)])];
    let live = vec![seen(0, (0, 0, 0), 5), seen(1, (1, 0, 1), 5), seen(6, (0, 2, 0), 25)];
    let last = [
        (A, vec![seen(0, (0, 0, 0), 99), seen(1, (1, 0, 1), 99), seen(6, (0, 2, 0), 99)]),
        (B, vec![seen(0, (1, 0, 0), 99), seen(1, (0, 0, 1), 99), seen(4, (0, 2, 1), 99)]),
        (OUT, vec![seen(0, (2, 0, 0), 99), seen(1, (2, 0, 1), 99)]),
    ];
    History {
        transactions: vec![first, second, vec![copy]],
        live: vec![Reading { partition: A, from: 0, to: 8, seen: live }],
        last: last.into(),
        copied: vec![Copied { input: A, output: OUT, committed: 4 }],
    }
}

fn last(history: &mut History, partition: Partition) -> &mut Vec<Seen> {
    history.last.get_mut(&partition).unwrap()
}

#[track_caller]
fn check<T>(plant: impl FnOnce(&mut History) -> T, expected: &[Kind]) {
    let mut history = sound();
    plant(&mut history);
    let found = find(&history);
    let mut kinds: Vec<Kind> = found.iter().map(|(kind, _)| *kind).collect();
    kinds.sort();
    kinds.dedup();
    assert_eq!(kinds, expected, "{found:#?}");
}

#[test]
fn interleaved_writes_and_either_end_of_an_unknown_transaction_are_no_anomalies() {
    check(|_| (), &[]);
}

#[test]
fn a_record_that_was_not_written_there_is_found() {
    check(|history| last(history, B).push(seen(9, (7, 0, 0), 99)), &[Kind::Misplaced]);
    check(|history| last(history, B)[2].offset = 5, &[Kind::Misplaced]);
}

#[test]
fn a_read_of_an_aborted_transaction_is_found() {
    check(|history| history.transactions[1][0].outcome = Outcome::Aborted, &[Kind::AbortedRead]);
    check(|history| history.live[0].seen.insert(2, seen(4, (0, 1, 0), 15)), &[Kind::AbortedRead, Kind::ReadsDisagree]);
}

#[test]
fn a_lost_write_is_found() {
    check(|history| last(history, B).remove(0), &[Kind::Lost]);
    check(|history| history.transactions[0][3].outcome = Outcome::Committed, &[Kind::Lost]);
}

#[test]
fn a_doubled_write_is_found() {
    check(|history| last(history, B).push(seen(5, (0, 2, 1), 99)), &[Kind::Misplaced, Kind::Doubled]);
}

#[test]
fn a_part_of_an_unknown_transaction_is_found() {
    check(|history| last(history, B).pop(), &[Kind::Torn]);
}

#[test]
fn transactions_of_one_producer_that_change_places_are_found() {
    let plant = |history: &mut History| {
        history.transactions[1].push(transaction(Outcome::Committed, 2, &[(B, 0)]));
        history.transactions[1][0].writes[0].offset = Some(2);
        last(history, B)[0] = seen(0, (1, 1, 0), 99);
        last(history, B).insert(2, seen(2, (1, 0, 0), 99));
    };
    check(plant, &[Kind::Reordered]);
}

#[test]
fn transactions_that_read_each_other_are_found() {
    let plant = |history: &mut History| {
        history.live.push(Reading { partition: A, from: 0, to: 1, seen: vec![seen(0, (0, 0, 0), 0)] });
        history.live.push(Reading { partition: B, from: 0, to: 1, seen: vec![seen(0, (1, 0, 0), 0)] });
    };
    check(plant, &[Kind::CircularFlow]);
}

#[test]
fn a_write_before_a_transaction_that_was_read_earlier_is_found() {
    let plant = |history: &mut History| {
        history.transactions[1].push(transaction(Outcome::Committed, 26, &[(B, 3)]));
        last(history, B).insert(2, seen(3, (1, 1, 0), 99));
    };
    check(plant, &[Kind::CircularFlow]);
}

#[test]
fn a_poll_that_goes_back_is_found() {
    check(|history| history.live[0].seen.push(seen(6, (0, 2, 0), 26)), &[Kind::PollWentBack]);
}

#[test]
fn a_poll_that_skips_is_found() {
    for index in 0..3 {
        check(|history| history.live[0].seen.remove(index), &[Kind::PollSkipped]);
    }
}

#[test]
fn a_transaction_that_was_read_and_is_gone_is_found() {
    check(|history| history.live[0].seen.push(seen(8, (0, 3, 0), 35)), &[Kind::ReadsDisagree]);
}

#[test]
fn offsets_that_disagree_with_the_output_are_found() {
    for committed in [1, 7] {
        check(|history| history.copied[0].committed = committed, &[Kind::OffsetsDisagree]);
    }
    let copy_twice = |history: &mut History| {
        let writes = &mut history.transactions[2][0].writes;
        writes[1].copy_of = writes[0].copy_of;
    };
    check(copy_twice, &[Kind::OffsetsDisagree]);
}
