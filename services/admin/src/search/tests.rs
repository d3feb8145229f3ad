//! The merge against leaders that are lists of records, the text of a position, and the words of a coverage.

use std::time::{Duration, Instant};

use bytes::Bytes;
use fastrand::Rng;
use weir_private::search::{MAX_ANSWER_BYTES, Scanned, Span};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::Record;

use super::cursor::Cursor;
use super::merge::{MAX_WAITING_BYTES, Merge};
use super::*;

const PATIENCE: Duration = Duration::from_secs(5);
const END: i64 = 40;

fn found(partition: i32, offset: i64, timestamp: i64, value: Bytes) -> Found {
    let record = Record { offset, timestamp, key: None, value: Some(value), headers: Vec::new() };
    Found { partition, record, is_log_append_time: false, key_bytes: 0, value_bytes: 0, is_cut: false }
}

/// A leader's answer. `all` has the records in the order of the search.
fn answer(all: &[Found], span: Span, direction: Direction, room: &mut usize) -> Scanned {
    let offset = |bound, otherwise| if let Bound::Offset(offset) = bound { offset } else { otherwise };
    let (start, end) = (offset(span.from, 0), offset(span.until, END));
    let (mut matches, mut next) = (Vec::new(), None);
    for found in all.iter().filter(|it| it.partition == span.partition && (start..end).contains(&it.record.offset)) {
        if matches.len() == span.max_matches || found.memory_bytes() > *room && !(span.min_one && matches.is_empty()) {
            next = Some(&found.record);
            break;
        }
        *room = room.saturating_sub(found.memory_bytes());
        matches.push(found.clone());
    }
    let remaining = match direction {
        Direction::OldestFirst => next.map_or(end, |it| it.offset)..end,
        Direction::NewestFirst => start..next.map_or(start, |it| it.offset + 1),
    };
    Scanned { offsets: start..end, remaining, matches, reached_ms: next.map(|it| it.timestamp), ..Scanned::default() }
}

#[test]
fn records_come_once_by_time_and_in_bounded_memory_however_often_a_search_is_continued() {
    let (zeros, now) = (Bytes::from(vec![0; 3 * MAX_ANSWER_BYTES]), Instant::now());
    for seed in 0..100 {
        let rng = &mut Rng::with_seed(seed);
        let direction = rng.choice([Direction::OldestFirst, Direction::NewestFirst]).unwrap();
        let (query, partitions) = (Query { direction, ..Query::new("t") }, Vec::from_iter(0..rng.i32(1..20)));
        let (mut all, largest) = (Vec::new(), rng.choice([10, 1 << 20, zeros.len()]).unwrap());
        for &partition in &partitions {
            let mut time = rng.i64(0..100);
            for offset in (0..END).step_by(rng.usize(2..9)) {
                time += rng.i64(0..9);
                all.push(found(partition, offset, time, zeros.slice(..rng.usize(..largest))));
            }
        }
        let sign = if direction == Direction::OldestFirst { 1 } else { -1 };
        let place = |it: &Found| (sign * it.record.timestamp, it.partition, sign * it.record.offset);
        all.sort_by_key(place);
        let (mut merge, mut taken) = (Merge::default(), Vec::new());
        merge.add(&query, &partitions, &[]);
        while !merge.is_done() {
            let (spans, mut room) = (merge.plan(rng.usize(1..50)), MAX_ANSWER_BYTES);
            assert!(merge.cursors.values().map(Cursor::memory_bytes).sum::<usize>() <= MAX_WAITING_BYTES);
            for span in spans.into_iter().take(rng.usize(1..20)) {
                let is_lost = rng.u8(..10) == 0;
                let outcome = (!is_lost).then(|| answer(&all, span, direction, &mut room));
                let outcome = outcome.ok_or_else(|| ErrorCode::NotLeaderOrFollower.into());
                merge.cursors.get_mut(&span.partition).unwrap().on_step(outcome, now, PATIENCE);
            }
            taken.extend(merge.take(rng.usize(1..50), MAX_PAGE_BYTES).iter().map(place));
            if rng.u8(..20) == 0 {
                let edges: Vec<_> = std::mem::take(&mut merge).cursors.values().map(Cursor::edge).collect();
                merge.add(&query, &partitions, &edges);
            }
        }
        assert_eq!(taken, all.iter().map(place).collect::<Vec<_>>(), "seed {seed}");
    }
}

#[test]
fn a_failing_partition_holds_others_up_briefly_and_is_given_up_unless_it_is_followed() {
    let began = Instant::now();
    for until in [Some(Bound::End), None] {
        let mut cursor = Cursor::new(0, Direction::OldestFirst, Bound::Offset(7), until);
        let states = [0, 1, 5].map(|seconds| {
            cursor.on_step(Err(ErrorCode::LeaderNotAvailable.into()), began + Duration::from_secs(seconds), PATIENCE);
            (cursor.holds_up(), cursor.needs_step())
        });
        assert_eq!(states, [(true, true), (false, true), (false, until.is_none())]);
        assert!(cursor.coverage().failure.is_some() && cursor.edge() == Some(7));
    }
}

#[test]
fn the_coverage_names_all_that_was_not_searched() {
    let mut cursor = Cursor::new(3, Direction::NewestFirst, Bound::Start, Some(Bound::End));
    for (offsets, remaining) in [(0..100, 0..60), (25..60, 25..30)] {
        cursor.on_step(Ok(Scanned { offsets, remaining, ..Scanned::default() }), Instant::now(), PATIENCE);
    }
    let coverage = Coverage { partitions: vec![cursor.coverage()], ..Coverage::default() };
    let expected = "Found 0 records in offsets 30 to 99 of partition 3, with 5 offsets left to search. \
                    Skipped 25 offsets of partition 3: deleted before the search reached them.";
    assert_eq!((&*coverage.to_string(), coverage.percent(), coverage.is_complete()), (expected, 93, false));
}

#[test]
fn the_position_of_a_thousand_partitions_fits_into_an_address() {
    let rng = &mut Rng::with_seed(1);
    let offsets = (0..1000).map(|_| Some(5_000_000_000 + rng.i64(0..1_000_000))).collect();
    assert!(Position { scope: [0; 4], from_ms: None, offsets, hidden: vec![0; 1000] }.to_string().len() < 4096);
}

#[test]
fn a_position_is_read_back_and_refused_if_it_is_cut_or_changed() {
    let rng = &mut Rng::with_seed(1);
    for _ in 0..5000 {
        let offsets =
            (0..rng.usize(..9)).map(|_| [None, Some(i64::MAX), Some(rng.i64(0..) >> rng.u8(..64))][rng.usize(..3)]);
        let offsets: Vec<_> = offsets.collect();
        let hidden = offsets.iter().map(|_| rng.u64(..2) * 1000).collect();
        let position = Position { scope: [1, 2, 3, 4], offsets, hidden, from_ms: rng.bool().then(|| rng.i64(..)) };
        let text = position.to_string();
        assert_eq!(text.parse(), Ok(position));
        let (front, back) = text.split_at(rng.usize(..text.len()));
        for broken in [front.to_owned(), format!("{front}{}{}", rng.alphanumeric(), &back[1..])] {
            assert!(broken == text || broken.parse::<Position>().is_err(), "{broken}");
        }
    }
}
