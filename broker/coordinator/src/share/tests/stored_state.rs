//! The coordinator's part: owners, writes that are repeated, late or cut short, and a compacted log.

use std::collections::BTreeSet;

use ErrorCode::{FencedLeaderEpoch, FencedStateEpoch, UnknownTopicOrPartition};
use weir_protocol::codec::{Reader, Writer};

use super::*;

/// A log with one record in each of eight pages.
fn spread() -> Queue {
    Queue::new(Rules::default(), (0..8).map(|page| plain(page * 1_024..page * 1_024 + 1)))
}

#[test]
fn a_partition_without_a_state_is_unknown() {
    assert_eq!(Store::load([]).decide(&open_request(1)), (Err(UnknownTopicOrPartition), vec![]));
}

#[test]
fn a_repeated_request_is_answered_and_stores_nothing() {
    let mut queue = Queue::of(0..3);
    queue.fetch(A, 3);
    let write = queue.write();
    for request in [write, open_request(1)] {
        let (answer, records) = queue.store.decide(&request);
        assert_eq!((answer.unwrap().progress.end, records), (Offset(3), vec![]));
    }
}

#[test]
fn a_late_write_does_not_undo_a_later_one() {
    let mut queue = Queue::of(0..3);
    let late = queue.write();
    queue.fetch(A, 3);
    queue.write();
    assert_eq!(queue.store.decide(&late), (Err(FencedStateEpoch), vec![]));
}

/// KAFKA-19456.
#[test]
fn only_opening_raises_the_leader_epoch_which_fences_former_leaders() {
    let mut queue = Queue::of(0..3);
    queue.fail_over();
    let StateRequest::Write { owner, mut changes, sequence } = queue.write() else { panic!("no write") };
    (changes.base, changes.progress.written_in) = (sequence, LeaderEpoch(9));
    queue.store.ask(&StateRequest::Write { owner, sequence: Sequence(sequence.0 + 1), changes }).unwrap();
    assert_eq!(queue.store.decide(&open_request(1)), (Err(FencedLeaderEpoch), vec![]));
    assert!(queue.store.ask(&open_request(3)).is_ok());
}

#[test]
fn a_late_open_does_not_revive_the_writes_of_its_core() {
    let mut queue = Queue::of(0..3);
    let stored = queue.write();
    queue.core.need_write();
    let under_way = queue.begin_write();
    queue.store.ask(&StateRequest::Open { owner: 77, leader_epoch: LeaderEpoch(1) }).unwrap();
    queue.store.ask(&open_request(1)).unwrap();
    for write in [stored, under_way] {
        assert_eq!(queue.store.decide(&write), (Err(FencedStateEpoch), vec![]));
    }
}

#[test]
fn a_coordinator_that_has_lost_a_write_refuses_the_next_and_no_record_is_lost() {
    let mut queue = spread();
    let before = queue.store.log.clone();
    queue.fetch(A, 1);
    queue.write();
    queue.store = Store::load(before);
    queue.fetch(A, 1);
    queue.judge(A, [1_024], Accept);
    let next = queue.begin_write();
    assert_eq!(queue.store.ask(&next), Err(FencedStateEpoch));
    queue.fail_over();
    assert_eq!(queue.fetch(A, 2), [0, 1_024]);
}

/// A write that changes a page, removes three and adds two, of which `kept` records reach the log.
fn cut_write(kept: usize) -> (Queue, StateRequest, bool) {
    let mut queue = spread();
    queue.fetch(A, 5);
    queue.write();
    queue.fetch(A, 2);
    queue.judge(A, [0, 1_024, 3_072], Accept);
    queue.judge(A, [2_048], Release);
    let write = queue.begin_write();
    let (_, records) = queue.store.decide(&write);
    assert_eq!(records.len(), 5);
    let is_whole = kept == records.len();
    records.into_iter().take(kept).for_each(|record| queue.store.append(record));
    (queue, write, is_whole)
}

const UNFINISHED: [i64; 5] = [2_048, 4_096, 5_120, 6_144, 7_168];

#[test]
fn a_write_that_is_cut_at_any_record_loses_none() {
    for kept in 0..=5 {
        let (mut queue, _, is_whole) = cut_write(kept);
        queue.fail_over();
        let again = queue.fetch(A, 9);
        assert!(UNFINISHED.iter().all(|offset| again.contains(offset)), "{kept}: {again:?}");
        assert!(!is_whole || again == UNFINISHED);
    }
}

#[test]
fn a_write_that_was_cut_is_completed_by_its_repetition() {
    for kept in 0..=5 {
        let (mut queue, write, _) = cut_write(kept);
        queue.end_write(&write);
        queue.fail_over();
        assert_eq!(queue.fetch(A, 9), UNFINISHED, "{kept}");
    }
}

#[test]
fn a_busy_queue_writes_the_same_few_keys() {
    let mut queue = spread();
    let mut held = Vec::new();
    for _ in 0..8 {
        queue.judge(A, held, Accept);
        held = queue.fetch(A, 1);
        queue.write();
    }
    assert_eq!(queue.store.log.iter().map(LogRecord::encode_key).collect::<BTreeSet<_>>().len(), 2);
    assert!(queue.store.log.iter().all(|record| record.encode_value().is_some()));
}

#[test]
fn a_log_that_is_compacted_up_to_any_place_gives_the_same_state() {
    let (mut queue, write, _) = cut_write(0);
    queue.end_write(&write);
    queue.fetch(A, 9);
    queue.judge(A, [2_048, 5_120], Accept);
    queue.write();
    let log = &queue.store.log;
    for (place, keeps_tombstones) in (0..=log.len()).flat_map(|place| [(place, true), (place, false)]) {
        let is_last = |at: usize| log[at + 1..place].iter().all(|it| it.encode_key() != log[at].encode_key());
        let stays =
            |at: &usize| *at >= place || is_last(*at) && (keeps_tombstones || log[*at].encode_value().is_some());
        let loaded = Store::load((0..log.len()).filter(stays).map(|at| log[at].clone()));
        assert_eq!(loaded.shard.durable().share_states(), queue.store.shard.durable().share_states(), "{place}");
    }
}

#[test]
fn requests_cross_the_wire_unchanged_and_a_part_of_one_is_an_error() {
    for request in [open_request(5), cut_write(0).1] {
        let mut out = Writer::flexible(Vec::new());
        request.put(&mut out);
        let bytes = out.freeze();
        assert_eq!(StateRequest::read(&mut Reader::flexible(&bytes)).unwrap(), request);
        assert!((0..bytes.len()).all(|len| StateRequest::read(&mut Reader::flexible(&bytes[..len])).is_err()));
    }
}

#[test]
fn the_counts_that_earlier_releases_lack_follow_the_state_that_they_read() {
    let bytes = |state: &State| {
        let mut out = Writer::flexible(Vec::new());
        state.put_last(&mut out);
        out.freeze()
    };
    let earlier = State { base: Sequence(1), progress: Progress::at(Offset(5)), pages: Vec::new() };
    let state = State { progress: Progress { missed: 2, unreadable_times: 3, ..earlier.progress }, ..earlier.clone() };
    assert!(bytes(&state).starts_with(&bytes(&earlier)));
    assert_eq!(State::read_last(&mut Reader::flexible(&bytes(&state))).unwrap(), state);
}
