//! Filters on single records, and scans against a list of the visible records.

use bytes::Bytes;
use fastrand::Rng;
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, ControlRecordType, Header, RecordBuffer, RecordView};

use super::*;

/// Takes data after a zero byte for JSON that is written backwards, so that only decoding finds anything.
struct Mirror;

impl Decoder for Mirror {
    fn decode(&mut self, record: &RecordView<'_>, part: Part, json: &mut Vec<u8>) -> Decoding {
        match if part == Part::Key { record.key } else { record.value } {
            Some([0] | [0, 0, ..]) => Decoding::Failed,
            Some([0, payload @ ..]) => {
                json.extend(payload.iter().rev());
                Decoding::Json
            }
            _ => Decoding::Plain,
        }
    }
}

fn batch(key: &str, value: &str, headers: &[Header]) -> Vec<u8> {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(5, Some(key.as_bytes()), Some(value.as_bytes()), headers).unwrap();
    builder.build().unwrap().into()
}

fn scan(step: &Step, chunk: Chunk<'_>, remaining: std::ops::Range<i64>, max_matches: usize, is_late: bool) -> Scanned {
    let span = Span { partition: 0, from: Bound::Start, until: Bound::End, max_matches, min_one: true };
    let (matcher, room_bytes) = (&mut Matcher::new(&step.filter, Box::new(Mirror)), &mut { step.max_bytes });
    let scanned = Scanned { remaining, ..Scanned::default() };
    let mut scan = Scan { step, span, matcher, room_bytes, is_late: &|| is_late, scanned };
    // A broken chunk leaves the result as it was.
    let _ = scan.take(chunk, &mut RecordBuffer::default());
    scan.scanned
}

fn search(filter: Filter, batches: &[u8]) -> Scanned {
    scan(&Step { filter, ..Step::default() }, Chunk { batches, aborted: Vec::new() }, 0..1, 1, false)
}

fn text(text: &str) -> Filter {
    Filter { text: Some(text.to_owned()), ..Filter::default() }
}

fn has_field(json: &str, condition: &str) -> bool {
    let filter = Filter { fields: vec![condition.parse().unwrap()], ..Filter::default() };
    !search(filter, &batch("", json, &[])).matches.is_empty()
}

#[test]
fn a_path_leads_through_objects_and_arrays() {
    let json =
        r#" {"a": {"b": [{"c": "x"}, {"c": true}]}, "k8s.pod": null, "t": ["p"], "\u00fc": "\u00e4=", "e": ""} "#;
    for found in ["a.b.c=x", "a.b.c=true", "a.b.1.c=true", "k8s.pod=null", "t=p", "ü=ä=", "e=", r#"t.0="p""#] {
        assert!(has_field(json, found), "{found}");
    }
    for missed in ["c=x", "a.b=x", "a.b.0.c=true", "a.b.c.d=x", "ab.c=x", "t=P", r#"a.b.c="true""#, "z=null"] {
        assert!(!has_field(json, missed), "{missed}");
    }
}

#[test]
fn numbers_are_never_rounded() {
    let json = r#"{"id":9007199254740993,"quoted":"18446744073709551615","price":12.50,"n":100}"#;
    for found in ["id=9007199254740993", "quoted=18446744073709551615", "price=12.5", "price=12.500", "n=100.0"] {
        assert!(has_field(json, found), "{found}");
    }
    for missed in ["id=9007199254740992", "quoted=18446744073709551614", "price=12", "n=1", "n=10"] {
        assert!(!has_field(json, missed), "{missed}");
    }
}

#[test]
fn deep_nesting_is_skipped_without_recursion() {
    let json = format!(r#"{{"deep":{}1{},"a":1}}"#, "[".repeat(50_000), "]".repeat(50_000));
    assert!(has_field(&json, "a=1") && !has_field(&json, "deep=1"));
}

#[test]
fn a_text_lies_within_one_part_in_any_spelling_of_json() {
    let stored = batch("key", r#"{"a":"M\u00fcller \"x\""}"#, &[(Bytes::from("trace"), Some(Bytes::from("abc")))]);
    let count = |wanted| search(text(wanted), &stored).matches.len();
    assert_eq!(["ey", "Müller", "\"x\"", "trace", "bc"].map(count), [1; 5]);
    // The byte 6 is the length between the header's name and its value.
    assert_eq!(["müller", "trace\x06abc"].map(count), [0; 2]);
}

#[test]
fn a_text_is_found_whichever_encoder_has_escaped_it() {
    let finds = |wanted, stored| !search(text(wanted), &batch("", stored, &[])).matches.is_empty();
    assert!(finds("AT&T", r"AT\u0026T"), "Go");
    assert!(finds("/a/ü", r"\/a\/\u00fc"), "PHP");
    assert!(finds("id='ü'", r"id\u003d\u0027ü\u0027"), "Gson");
    assert!(finds("+1 \"😀\"\n", r"\u002B1 \u0022\uD83D\uDE00\u0022\n"), ".NET");
    assert!(finds(r"C:\new", r"C:\new") && finds(r"C:\new", r"C:\\new"));
    assert!(finds("&", r"\x\ud83d\u0026\u00") && !finds("&", r"\\u0026\u026\"));
}

#[test]
fn keys_and_headers_are_compared_whole() {
    let stored = batch("k1", "", &[(Bytes::from("a"), None), (Bytes::from("a"), Some(Bytes::from("12")))]);
    let count = |(key, header): (&str, &str)| {
        let filter = Filter { key: Some(key.to_owned()), headers: vec![header.parse().unwrap()], ..Filter::default() };
        search(filter, &stored).matches.len()
    };
    assert_eq!([("k1", "a"), ("k1", "a=12"), ("k", "a"), ("k1", "a=1"), ("k1", "a=")].map(count), [1, 1, 0, 0, 0]);
}

#[test]
fn a_record_with_a_schema_is_searched_as_json_or_counted() {
    let stored = batch("\0\"yek\"", "\0}24:\"di\"{", &[]);
    let filter = Filter { key: Some("key".to_owned()), fields: vec!["id=42".parse().unwrap()], ..text("42") };
    assert_eq!(search(filter, &stored).matches.len(), 1);
    assert_eq!(search(text("42"), &batch("", "\0", &[])).undecoded, 1);
}

#[test]
fn a_key_that_its_schema_does_not_decode_is_counted_unless_it_may_be_a_number() {
    let filter = Filter { key: Some("key".to_owned()), ..Filter::default() };
    let undecoded = |key| search(filter.clone(), &batch(key, "", &[])).undecoded;
    assert_eq!(["\0\0\0\0\x01\x06key", "\0\0\0\0\x01\0\0\0"].map(undecoded), [1, 0]);
}

#[test]
fn a_cut_record_tells_its_size_and_survives_json() {
    let stored = batch("k", "0123456789", &vec![(Bytes::new(), None); 100]);
    let step = Step { cut_bytes: Some(4), ..Step::default() };
    let found = scan(&step, Chunk { batches: &stored, aborted: Vec::new() }, 0..1, 1, false).matches.remove(0);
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
fn other_operators_and_large_filters_are_refused() {
    for bad in ["", "a", "=1", "a..b=1", ".a=1", "a!=1", "a>=1", "a==1", "a = 1"] {
        assert!(bad.parse::<FieldCondition>().is_err(), "{bad}");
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
                let chunk = Chunk { batches: &log, aborted: aborted.clone() };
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
