use std::collections::BTreeMap;
use std::ops::Range;

use weir_protocol::records::Record;

use super::*;
use crate::push::outcome::{Outcome, RecordOutcome};
use crate::settings::{EventShape, SchemaFormat};

const SECOND: Duration = Duration::from_secs(1);
const SETTINGS: CallSettings = CallSettings {
    event: EventShape::Lambda,
    schema_format: SchemaFormat::Raw,
    batch_records: 4,
    window: Duration::ZERO,
    call_timeout: SECOND,
    max_calls: 1,
    max_attempts: 2,
    max_age: None,
    bisect: true,
};

fn at(offset: i64) -> Position {
    Position { offset, epoch: None }
}

fn stretch(offsets: Range<i64>, text_bytes: usize) -> Stretch {
    let record = |offset| Record { offset, timestamp: 0, key: None, value: None, headers: Vec::new() };
    let items = offsets.clone().map(|offset| Item::new(at(offset), &record(offset), &vec![0; text_bytes])).collect();
    Stretch { items, letters: Vec::new(), filtered: 0, gap: 0, base: 0, next: at(offsets.end) }
}

fn halt() -> Halt {
    Halt::wait("away", "wait")
}

fn away() -> Outcome {
    Outcome::Away { halt: halt(), retry_after: None }
}

fn delivered(offsets: &[i64]) -> Outcome {
    Outcome::Each(vec![RecordOutcome::Delivered; offsets.len()])
}

/// Runs a lane dry. Returns each call as its offsets, each letter with a `!`, and each wait as `+MILLISECONDS`.
fn history(settings: CallSettings, records: Stretch, mut answer: impl FnMut(&[i64]) -> Outcome) -> String {
    let (start, end) = (Instant::now(), records.next);
    let (mut lane, mut now, mut steps) = (Lane::new(0, at(0), settings), start, Vec::new());
    lane.on_read(now, records);
    while let Some(deadline) = lane.next_deadline(now) {
        steps.extend((deadline > now).then(|| format!("+{}", (deadline - now).as_millis())));
        now = deadline;
        let done = match lane.on_deadline(now, (now - start).as_millis() as i64) {
            Task::Call(batch) => {
                steps.push(batch.offsets.iter().map(i64::to_string).collect());
                Done::Called(answer(&batch.offsets))
            }
            Task::SetAside(letters) => {
                steps.extend(letters.iter().map(|letter| format!("!{}", letter.offset())));
                Done::SetAside(letters, Ok(()))
            }
        };
        lane.on_done(now, 1.0, done);
    }
    assert_eq!((lane.take_progress().unwrap().0, lane.size_bytes, lane.trouble()), (end, 0, None));
    steps.join(" ")
}

/// Answers with `outcomes`, and then with success.
fn first(outcomes: Vec<Outcome>) -> impl FnMut(&[i64]) -> Outcome {
    let mut outcomes = outcomes.into_iter();
    move |offsets| outcomes.next().unwrap_or_else(|| delivered(offsets))
}

fn with_record_2(outcome: Outcome) -> impl FnMut(&[i64]) -> Outcome {
    move |offsets| if offsets.contains(&2) { outcome.clone() } else { delivered(offsets) }
}

#[test]
fn a_batch_ends_by_count_bytes_or_window() {
    assert_eq!(history(SETTINGS, stretch(0..6, 1), delivered), "0123 45");
    assert_eq!(history(CallSettings { window: SECOND, ..SETTINGS }, stretch(0..6, 1), delivered), "0123 +1000 45");
    assert_eq!(history(SETTINGS, stretch(0..3, MAX_BATCH_BYTES / 2), delivered), "01 2");
    assert_eq!(history(SETTINGS, stretch(0..2, MAX_BATCH_BYTES + 1), delivered), "0 1");
}

#[test]
fn halving_finds_the_bad_record() {
    let check =
        |bisect, outcome| history(CallSettings { bisect, ..SETTINGS }, stretch(0..6, 1), with_record_2(outcome));
    assert_eq!(check(true, Outcome::Failed(String::new())), "0123 01 23 2 +100 2 !2 3 45");
    assert_eq!(check(false, Outcome::Failed(String::new())), "0123 +100 0123 !0 !1 !2 !3 45");
    assert_eq!(check(false, Outcome::TooLarge), "0123 01 23 2 !2 3 45");
}

#[test]
fn a_partial_failure_repeats_the_named_records_before_any_later_one() {
    let verdicts = vec![
        RecordOutcome::Delivered,
        RecordOutcome::Failed(String::new()),
        RecordOutcome::Delivered,
        RecordOutcome::Later(halt()),
    ];
    assert_eq!(history(SETTINGS, stretch(0..6, 1), first(vec![Outcome::Each(verdicts)])), "0123 +100 13 45");
}

#[test]
fn an_absent_or_slow_target_uses_up_no_attempts() {
    let steps = history(SETTINGS, stretch(0..2, 1), first(vec![away(); 100]));
    assert!(steps.starts_with("01 +100 01 +200 01 +400 01") && steps.ends_with("01 +30000 01"), "{steps}");
    let slow = first(vec![Outcome::Overwhelmed(halt()); 4]);
    assert_eq!(history(SETTINGS, stretch(0..4, 1), slow), "0123 +100 01 +200 0 +400 0 +800 0 1 2 3");
}

#[test]
fn retry_after_is_obeyed_within_limits() {
    let asks = [Duration::ZERO, SECOND, Duration::MAX].map(|it| Outcome::Away { halt: halt(), retry_after: Some(it) });
    assert_eq!(history(SETTINGS, stretch(0..1, 1), first(asks.into())), "0 +100 0 +1100 0 +300200 0");
}

#[test]
fn each_record_expires_by_its_own_timestamp() {
    let mut records = stretch(0..3, 1);
    (records.items[0].record.timestamp, records.items[2].record.timestamp) = (i64::MAX, -1);
    let settings = CallSettings { max_age: Some(SECOND / 5), ..SETTINGS };
    assert_eq!(history(settings, records, first(vec![away(); 2])), "012 +100 012 +200 !1 02");
}

#[test]
fn a_busy_lane_takes_its_turn_behind_the_others() {
    let (mut now, mut lanes) = (Instant::now(), Schedule::new(&[(0, at(0)), (1, at(0))].into(), &SETTINGS));
    (0..2).for_each(|partition| lanes.update(now, partition, |lane| lane.on_read(now, stretch(0..8, 1))));
    let mut turns = Vec::new();
    while let Some((partition, Task::Call(batch))) = lanes.next_task(now, 0) {
        now += SECOND;
        lanes.update(now, partition, |lane| lane.on_done(now, 0.0, Done::Called(delivered(&batch.offsets))));
        turns.push(partition);
    }
    assert_eq!(turns, [0, 1, 0, 1]);
}

/// Nine lanes of ten are stuck, with four times the budget. The others meet random failures.
#[test]
fn a_thousand_lanes_keep_order_and_lose_nothing_within_the_budget() {
    const RECORDS: i64 = 20;
    let budget_bytes = 4500 * stretch(0..1, 100).items[0].size_bytes;
    let (mut random, mut now) = (fastrand::Rng::with_seed(1), Instant::now());
    let mut read: BTreeMap<_, _> = (0..1000).map(|partition| (partition, at(0))).collect();
    let (mut lanes, mut settled) = (Schedule::new(&read, &SETTINGS), vec![Vec::new(); 1000]);
    for _ in 0..150 {
        now += SECOND;
        for (&partition, next) in &mut read {
            let has_room = lanes.size_bytes() <= budget_bytes;
            lanes.update(now, partition, |lane| {
                if has_room && lane.wants_records() {
                    lane.on_read(now, stretch(mem::replace(next, at(RECORDS)).offset..RECORDS, 100));
                }
            });
        }
        while let Some((partition, task)) = lanes.next_task(now, 0) {
            let settled = &mut settled[partition as usize];
            let done = match (task, if partition % 10 == 0 { random.u8(..5) } else { 0 }) {
                (Task::Call(_), 0) => Done::Called(away()),
                (Task::Call(_), 1) => Done::Called(Outcome::Failed(String::new())),
                (Task::Call(batch), _) => {
                    settled.extend_from_slice(&batch.offsets);
                    Done::Called(delivered(&batch.offsets))
                }
                (Task::SetAside(letters), 0 | 1) => Done::SetAside(letters, Err(halt())),
                (Task::SetAside(letters), _) => {
                    settled.extend(letters.iter().map(Letter::offset));
                    Done::SetAside(letters, Ok(()))
                }
            };
            lanes.update(now, partition, |lane| {
                lane.on_done(now, random.f64(), done);
                assert!(lane.take_progress().is_none_or(|(position, _)| position.offset == settled.len() as i64));
            });
        }
        if lanes.size_bytes() > budget_bytes {
            read.extend(lanes.on_shortage(now, budget_bytes));
        }
        assert!(lanes.size_bytes() <= budget_bytes);
    }
    assert!(settled.iter().step_by(10).all(|offsets| offsets.iter().copied().eq(0..RECORDS)));
}
