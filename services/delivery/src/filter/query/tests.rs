//! Filters and queries against single records.

use std::sync::Arc;

use bytes::Bytes;
use weir_admin::records::payload::{self, Part};
use weir_private::search::{Filter, MatchOutcome};
use weir_protocol::compression::Codec;
use weir_protocol::records::{BatchBuilder, Header, RecordBuffer, RecordViews, batches};
use weir_schema::frame::bare::Versions;
use weir_schema::frame::{FIRST_MESSAGE, Frame};
use weir_schema::{Format, JsonStyle, Origin, Schema};

use super::*;

/// Gives its schema for any id.
struct OneSchema(Option<Arc<Schema>>);

impl SchemaSource for OneSchema {
    fn has_subject(&self, _: Part) -> bool {
        false
    }

    fn versions(&mut self, _: Part) -> Option<&Versions> {
        None
    }

    fn schema(&mut self, _: Part, _: Frame<'_>) -> Option<&Arc<Schema>> {
        self.0.as_ref()
    }
}

fn judge(filter: &Filter, schema: Option<Arc<Schema>>, key: &[u8], value: &[u8], headers: &[Header]) -> MatchOutcome {
    let mut builder = BatchBuilder::new(Codec::None);
    builder.append(0, Some(key), Some(value), headers).unwrap();
    let stored = builder.build().unwrap();
    let (header, bytes) = batches(&stored).next().unwrap().unwrap();
    let mut buffer = RecordBuffer::default();
    let records = buffer.unpack(&header, bytes, 1 << 20).unwrap();
    let record = RecordViews::new(&header, records).next().unwrap().unwrap();
    let mut matcher = Matcher::new(filter, Box::new(OneSchema(schema))).unwrap();
    let verdict = matcher.judge(&record, 0);
    matcher.begin_batch(records);
    assert_eq!(matcher.judge(&record, 0), verdict, "the look at the batch has changed the verdict");
    verdict
}

fn finds(filter: &Filter, value: &str) -> bool {
    judge(filter, None, b"", value.as_bytes(), &[]) == MatchOutcome::Match
}

fn query(text: &str) -> Filter {
    Filter { query: Some(text.to_owned()), ..Filter::default() }
}

fn text(text: &str) -> Filter {
    Filter { text: Some(text.to_owned()), ..Filter::default() }
}

fn has_field(json: &str, condition: &str) -> bool {
    finds(&Filter { fields: vec![condition.parse().unwrap()], ..Filter::default() }, json)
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
    assert!(has_field(json, "$.a.b[1].c=true") && has_field(r#"{"$": {"id": 1}}"#, "$.id=1"));
}

#[test]
fn numbers_are_never_rounded() {
    let json = r#"{"id":9007199254740993,"quoted":"18446744073709551615","price":12.50,"n":100,"e":1.234E7}"#;
    for found in ["id=9007199254740993", "quoted=18446744073709551615", "price=12.500", "n=100.0", "e=12340000"] {
        assert!(has_field(json, found), "{found}");
    }
    for missed in ["id=9007199254740992", "quoted=18446744073709551614", "price=12", "n=1", "n=10"] {
        assert!(!has_field(json, missed), "{missed}");
    }
    assert!(finds(&query("id > 9007199254740992 and quoted < 18446744073709551616"), json));
}

#[test]
fn values_are_found_as_people_type_them() {
    let json = r#"{"id":123456,"ok":true,"name":"O'Brien","g":"οδοσημα","d":-99999999.0000000000000001,"n":null,
        "us":1767225600000900,"s":1767225600.123,"z":"2026-01-02T03:04:05.0001+01:00[Europe/Berlin]"}"#;
    for found in [
        "id contains 345",
        "id like 123*",
        "id = +123456",
        "ok = True",
        r"name = 'O\'Brien'",
        "name = ‘O'Brien’",
        "name = „O'Brien“",
        "g contains ΟΔΟΣ",
        "d < -99999999",
        "us > 2026-01-01T00:00:00.000500Z",
        "s = 2026-01-01T00:00:00.123",
        "z = 2026-01-02T02:04:05.0001",
        "@time < 2026-01-02",
    ] {
        assert!(finds(&query(found), json), "{found}");
    }
    for missed in ["n contains ul", "d >= -99999999", "us = 2026-01-01T00:00:00.000100Z"] {
        assert!(!finds(&query(missed), json), "{missed}");
    }
    let verdict = |text| judge(&query(text), None, b"", b"", &[(Bytes::from("h"), None)]);
    assert_eq!(["header.h exists", "header.h = null"].map(verdict), [MatchOutcome::Match; 2]);
}

#[test]
fn a_comparison_that_could_never_hold_is_an_error() {
    for text in [
        "@time > 1h",
        "@time > yesterday",
        "@time = today",
        "at > 2026-1-2",
        "at > 2026-02-30",
        "t > $800",
        "n in (null, 1)",
        "s = PAID;",
        "items = []",
        "items != [1]",
        "box = {}",
        "box in (1, {})",
        "total > profit",
    ] {
        assert!(outline(text).is_err(), "{text}");
    }
}

#[test]
fn the_remedies_for_arrays_and_words_find_their_records() {
    let values = [r#"{"a":[]}"#, "{}", r#"{"a":[1]}"#, r#"{"a":[{"b":1}]}"#];
    assert_eq!(values.map(|it| finds(&query("a not exists"), it)), [true, true, false, false]);
    assert!(finds(&query(r#"a = "[]" and b > "m""#), r#"{"a":"[]","b":"n"}"#));
}

#[test]
fn a_time_of_avro_has_the_unit_of_its_schema() {
    let avro = r#"{"type": "record", "name": "P", "fields": [{"name": "day", "type": {"type": "int", "logicalType": "date"}},
        {"name": "born", "type": ["null", {"type": "long", "logicalType": "timestamp-millis"}]}]}"#;
    let schema = Arc::new(Schema::parse(Format::Avro, avro, &[], Origin::New).unwrap());
    let json = r#"{"day": 2932896, "born": 44668800000}"#;
    let value = payload::encode(Some(1), &schema, FIRST_MESSAGE, json, JsonStyle::Plain).unwrap();
    let verdict = |text| judge(&query(text), Some(schema.clone()), b"", &value, &[]);
    assert_eq!(["born = 1971-06-02", "born = 44668800000", "day = 9999-12-31"].map(verdict), [MatchOutcome::Match; 3]);
    assert_eq!(["born > 2026-01-01", "day < 2026-01-01"].map(verdict), [MatchOutcome::Miss; 2]);
}

#[test]
fn deep_nesting_is_skipped_without_recursion() {
    let json = format!(r#"{{"deep":{}1{},"a":1}}"#, "[".repeat(50_000), "]".repeat(50_000));
    assert!(has_field(&json, "a=1") && !has_field(&json, "deep=1"));
}

#[test]
fn a_text_lies_within_one_part_in_any_spelling_of_json() {
    let headers = [(Bytes::from("trace"), Some(Bytes::from("abc")))];
    let verdict = |wanted| judge(&text(wanted), None, b"key", br#"{"a":"M\u00fcller \"x\""}"#, &headers);
    assert_eq!(["ey", "Müller", "\"x\"", "trace", "bc", "\"a\": \"M"].map(verdict), [MatchOutcome::Match; 6]);
    // The byte 6 is the length between the header's name and its value.
    assert_eq!(["müller", "trace\x06abc"].map(verdict), [MatchOutcome::Miss; 2]);
}

#[test]
fn a_text_is_found_whichever_encoder_has_escaped_it() {
    let finds = |wanted, stored| finds(&text(wanted), stored);
    assert!(finds("AT&T", r"AT\u0026T"), "Go");
    assert!(finds("/a/ü", r"\/a\/\u00fc"), "PHP");
    assert!(finds("id='ü'", r"id\u003d\u0027ü\u0027"), "Gson");
    assert!(finds("+1 \"😀\"\n", r"\u002B1 \u0022\uD83D\uDE00\u0022\n"), ".NET");
    assert!(finds(r"C:\new", r"C:\new") && finds(r"C:\new", r"C:\\new"));
    assert!(finds("&", r"\x\ud83d\u0026\u00") && !finds("&", r"\\u0026\u026\"));
}

#[test]
fn keys_and_headers_are_compared_whole() {
    let headers = [(Bytes::from("a"), None), (Bytes::from("a"), Some(Bytes::from("12")))];
    let is_found = |(key, header): (&str, &str)| {
        let filter = Filter { key: Some(key.to_owned()), headers: vec![header.parse().unwrap()], ..Filter::default() };
        judge(&filter, None, b"k1", b"", &headers) == MatchOutcome::Match
    };
    let found = [("k1", "a"), ("k1", "a=12"), ("k", "a"), ("k1", "a=1"), ("k1", "a=")].map(is_found);
    assert_eq!(found, [true, true, false, false, false]);
}

#[test]
fn a_key_that_its_schema_does_not_decode_is_counted_unless_it_may_be_a_number() {
    let verdict = |key: &str| judge(&query("key = a"), None, key.as_bytes(), b"", &[]);
    assert_eq!(
        ["\0\0\0\0\x01\x06key", "\0\0\0\0\x01\0\0\0"].map(verdict),
        [MatchOutcome::Undecoded, MatchOutcome::Miss]
    );
}

#[test]
fn an_unreadable_field_meets_neither_a_comparison_nor_its_opposite() {
    let verdict = |text| judge(&query(text), None, b"k", b"\0\0\0\0\x01\x02x", &[]);
    for text in ["n = x", "n != x", "not n != x", "n = null", "n not in (x)", "not (n = x or key = z)"] {
        assert_eq!(verdict(text), MatchOutcome::Undecoded, "{text}");
    }
    for text in ["n != x or key = k", "not (n = x and key = z)", "key != z"] {
        assert_eq!(verdict(text), MatchOutcome::Match, "{text}");
    }
    assert!(finds(&query("n != x"), "{}") && finds(&query("n != x"), "plain text"));
}

#[test]
fn an_unreadable_value_meets_no_negation_unless_it_is_shown_as_a_number() {
    for text in ["value != 7", r#"key = k and not "z""#] {
        let verdict = |value: &str| judge(&query(text), None, b"k", value.as_bytes(), &[]);
        let verdicts = ["\0\0\0\0\x01\x02x", "\0\0\0\0\x01\0\0\0", "plain"].map(verdict);
        assert_eq!(verdicts, [MatchOutcome::Undecoded, MatchOutcome::Match, MatchOutcome::Match], "{text}");
    }
}

#[test]
fn a_probe_agrees_with_the_whole_json() {
    let avro = r#"{"type": "record", "name": "O", "fields": [{"name": "n", "type": "long"},
        {"name": "note", "type": ["null", "string"]}, {"name": "tags", "type": {"type": "map", "values": "int"}},
        {"name": "items", "type": {"type": "array", "items": {"type": "record", "name": "I", "fields": [
            {"name": "count", "type": "int"}]}}}]}"#;
    let protobuf = "syntax = 'proto3'; message O { int64 n = 1; optional string note = 2; map<string, int32> tags = 3;
        repeated I items = 4; } message I { int32 count = 1; }";
    let json = r#"{"n": 0, "note": null, "tags": {"a": 1}, "items": [{"count": 2}, {"count": 0}]}"#;
    let found = ["n = 0", "note = null", "tags.a >= 1", "items.count = 0", "items[0].count = 2 and items.count < 1"];
    let missed = ["n != 0", "note exists", "tags.b = 1", "items.count > 2", "items[0].count = 0", "absent = 0"];
    for (format, source) in [(Format::Avro, avro), (Format::Protobuf, protobuf)] {
        let schema = Arc::new(Schema::parse(format, source, &[], Origin::New).unwrap());
        let value = payload::encode(Some(1), &schema, FIRST_MESSAGE, json, JsonStyle::Plain).unwrap();
        for text in found.iter().chain(&missed) {
            let is_found = judge(&query(text), Some(schema.clone()), b"", &value, &[]) == MatchOutcome::Match;
            assert_eq!([is_found, finds(&query(text), json)], [found.contains(text); 2], "{format:?}: {text}");
        }
    }
}

#[test]
fn doubles_and_booleans_are_judged_as_their_json() {
    let avro = r#"{"type": "record", "name": "P", "fields": [{"name": "x", "type": "double"}, {"name": "b", "type": "boolean"}]}"#;
    let protobuf = r#"syntax = "proto3"; message P { double x = 1; bool b = 2; }"#;
    let queries = ["x = 0.10", "x = 0", "x > 1", "x < 0", r#"x = "NaN""#, "x exists", "b = true", "b = false"];
    for (format, source) in [(Format::Avro, avro), (Format::Protobuf, protobuf)] {
        let schema = Arc::new(Schema::parse(format, source, &[], Origin::New).unwrap());
        for x in ["0.0", "0.1", "1e30", r#""NaN""#, r#""Infinity""#, r#""-Infinity""#] {
            let json = format!(r#"{{"x": {x}, "b": {}}}"#, x == "0.1");
            let value = payload::encode(Some(1), &schema, FIRST_MESSAGE, &json, JsonStyle::Plain).unwrap();
            for text in queries {
                let is_found = judge(&query(text), Some(schema.clone()), b"", &value, &[]) == MatchOutcome::Match;
                assert_eq!(is_found, finds(&query(text), &json), "{format:?}: {text} in {json}");
            }
        }
    }
}

#[test]
fn no_query_and_no_value_causes_a_panic() {
    const PIECES: [&str; 24] = [
        "{", "}", "[", "]", "\"", "\"a\":", "a", ".", "=", "0", "1.0", ",", "\\", "\\ud800", "ü", "“", "\0", " ", "(",
        ")", " in ", " not ", " or ", ">",
    ];
    let mut random = fastrand::Rng::with_seed(1);
    for _ in 0..20_000 {
        let [condition, value] =
            [8, 12].map(|most| (0..random.usize(..most)).map(|_| random.choice(PIECES).unwrap()).collect::<String>());
        let fields = format!("a{condition}=0").parse().into_iter().collect();
        finds(&Filter { fields, ..Filter::default() }, &value);
        finds(&text(&condition), &value);
        if outline(&condition).is_ok() {
            finds(&query(&condition), &value);
        }
    }
    assert!(outline(&format!("{}a = 1", "(".repeat(4000))).is_err());
}
