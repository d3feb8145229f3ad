//! The texts of filters, and scans against a list of the visible records.

use bytes::Bytes;
use fastrand::Rng;
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, ControlRecordType, Header, RecordBuffer, RecordView};

use super::*;

/// Matches the values that are the filter's text.
struct WholeValue<'a>(&'a Filter);

impl Matcher for WholeValue<'_> {
    fn judge(&mut self, record: &RecordView<'_>, _: i64) -> MatchOutcome {
        let is_match = self.0.text.as_ref().is_none_or(|text| record.value == Some(text.as_bytes()));
        if is_match { MatchOutcome::Match } else { MatchOutcome::Miss }
    }

    fn unseen_fields(&self) -> Option<Vec<String>> {
        None
    }
}

fn batch(key: &str, value: &str, headers: &[Header]) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(5, Some(key.as_bytes()), Some(value.as_bytes()), headers).unwrap();
    builder.build().unwrap().into()
}

fn scan(step: &Step, chunk: Chunk<'_>, remaining: std::ops::Range<i64>, max_matches: usize, is_late: bool) -> Scanned {
    let span = Span { partition: 0, from: Bound::Start, until: Bound::End, max_matches, min_one: true };
    let matcher = &mut WholeValue(&step.filter);
    let room_bytes = &mut { step.max_bytes };
    let scanned = Scanned { remaining, ..Scanned::default() };
    let mut scan = Scan { step, span, matcher, room_bytes, is_late: &|| is_late, scanned };
    // A broken chunk leaves the result as it was.
    let _ = scan.take(chunk, &mut RecordBuffer::default());
    scan.scanned
}

fn chunk(batches: &[u8]) -> Chunk<'_> {
    Chunk { batches, aborted: Vec::new(), end_offset: 100 }
}

fn search(filter: Filter, batches: &[u8]) -> Scanned {
    scan(&Step { filter, ..Step::default() }, chunk(batches), 0..1, 1, false)
}

fn text(text: &str) -> Filter {
    Filter { text: Some(text.to_owned()), ..Filter::default() }
}

#[test]
fn a_cut_record_tells_its_size_and_survives_json() {
    let stored = batch("k", "0123456789", &vec![(Bytes::new(), None); 100]);
    let step = Step { cut_bytes: Some(4), ..Step::default() };
    let found = scan(&step, chunk(&stored), 0..1, 1, false).matches.remove(0);
    assert_eq!((found.record.value.as_deref(), found.value_bytes), (Some(&b"0123"[..]), 10));
    assert!(found.is_cut && found.record.headers.len() == 4);
    assert_eq!(serde_json::from_slice::<Found>(&serde_json::to_vec(&found).unwrap()).unwrap(), found);
}

#[test]
fn a_damaged_batch_is_counted_and_passed() {
    let mut stored = batch("key", "value", &[]);
    *stored.iter_mut().nth_back(2).unwrap() ^= 1;
    let scanned = search(Filter::default(), &stored);
    assert_eq!((scanned.matches.len(), scanned.unreadable, scanned.remaining), (0, 1, 1..1));
}

#[test]
fn a_damaged_base_offset_passes_no_offset() {
    let at = |base: i64| [&base.to_be_bytes()[..], &batch("key", "value", &[])[8..]].concat();
    let cut_off = [at(50), at(1)[..20].to_vec()].concat();
    for stored in [[at(0), at(50), at(2)].concat(), cut_off, at(100), at(i64::MAX)] {
        assert_eq!(scan(&Step::default(), chunk(&stored), 0..100, 9, false).remaining, 0..100);
    }
}

#[test]
fn other_operators_and_large_filters_are_refused() {
    for bad in ["", "a", "=1", "a..b=1", ".a=1", "a!=1", "a>=1", "a==1", "a = 1", "a=1 && b=2", r#"a="x" OR b="y""#] {
        assert!(bad.parse::<FieldCondition>().is_err(), "{bad}");
    }
    for good in ["a=salt and pepper", r#"a="x && y=1""#] {
        assert!(good.parse::<FieldCondition>().is_ok(), "{good}");
    }
    assert!(text(&"x".repeat(4097)).check().is_err());
    assert!(Filter { headers: vec!["a".parse().unwrap(); 17], ..Filter::default() }.check().is_err());
}

#[test]
fn scans_that_stop_anywhere_find_each_committed_match_once() {
    for seed in 0..200 {
        let rng = &mut Rng::with_seed(seed);
        let (mut log, mut aborted, mut expected, mut end) = (Vec::new(), Vec::new(), Vec::new(), 0);
        for _ in 0..6 {
            let (base, is_aborted) = (end + rng.i64(0..3), rng.bool());
            let new = |codec, base| BatchBuilder::new(codec).base_offset(base).producer(7, 0, 0).transactional(true);
            let (mut data, mut delta) = (new(rng.choice([Codec::None, Codec::Snappy]).unwrap(), base), -1);
            for _ in 0..rng.usize(1..50) {
                delta += if rng.u8(..) == 0 { 100_000 } else { rng.i32(1..4) };
                let value = rng.choice(["needle", "hay", "hay", "hay"]).unwrap();
                data.append_at(delta, 0, None, Some(value.as_bytes()), &[]).unwrap();
                expected.extend((value == "needle" && !is_aborted).then_some(base + i64::from(delta)));
            }
            end = base + i64::from(delta) + 2;
            let mut marker = new(Codec::None, end - 1).control(true);
            let kind = if is_aborted { ControlRecordType::Abort } else { ControlRecordType::Commit };
            marker.append(0, Some(&kind.to_key()), Some(b"needle"), &[]).unwrap();
            log.extend([data.build().unwrap(), marker.build().unwrap()].concat());
            aborted.extend(is_aborted.then_some((7, base)));
        }
        for direction in [Direction::OldestFirst, Direction::NewestFirst] {
            let step = Step { filter: text("needle"), direction, max_bytes: rng.usize(..2000), ..Step::default() };
            let (mut remaining, mut found) = (2..end, Vec::new());
            while !remaining.is_empty() {
                let chunk = Chunk { batches: &log, aborted: aborted.clone(), end_offset: end };
                let scanned = scan(&step, chunk, remaining.clone(), rng.usize(1..20), rng.bool());
                assert_ne!(scanned.remaining, remaining, "seed {seed}");
                found.extend(scanned.matches.iter().map(|found| found.record.offset));
                remaining = scanned.remaining;
            }
            expected.retain(|offset| *offset >= 2);
            assert_eq!(found, expected, "seed {seed}");
            expected.reverse();
        }
    }
}

#[test]
fn no_condition_value_or_batch_causes_a_panic() {
    const PIECES: [&str; 18] =
        ["{", "}", "[", "]", "\"", "\"a\":", "a", ".", "=", "0", "1.0", ",", "\\", "\\ud800", "ü", "😀", "\0", " "];
    let rng = &mut Rng::with_seed(1);
    for _ in 0..20_000 {
        let [condition, value] =
            [6, 12].map(|most| (0..rng.usize(..most)).map(|_| rng.choice(PIECES).unwrap()).collect::<String>());
        let fields: Vec<FieldCondition> = format!("a{condition}=0").parse().into_iter().collect();
        assert!(fields.iter().all(|field| field.to_string().parse().as_ref() == Ok(field)));
        assert!(condition.parse::<HeaderCondition>().iter().all(|header| header.to_string() == condition));
        let mut stored = batch("", &value, &[]);
        search(Filter { fields, ..Filter::default() }, &stored);
        *rng.choice(&mut stored).unwrap() = rng.u8(..);
        search(text(&condition), &stored);
    }
}
