//! Input that would exhaust time, memory or the stack.

use super::*;
use crate::avro::scalar::write_long;
use crate::limits::{MAX_INCOMPATIBILITIES, MAX_PAYLOAD_DEPTH};

fn union(branches: impl Iterator<Item = String>) -> String {
    format!("[{}]", branches.collect::<Vec<_>>().join(","))
}

/// `T0` holds `bottom`, and each further record holds the one before it twice, with `rest` after the type.
fn link(level: usize, bottom: &str, rest: &str) -> String {
    let inner = level.checked_sub(1).map_or(bottom.to_owned(), |below| format!("'T{below}'{rest}"));
    record(&format!("T{level}"), &[("a", &inner), ("b", &inner)])
}

fn chain(length: usize, bottom: &str, rest: &str) -> AvroSchema {
    importing(&union((0..=length).map(|level| link(level, bottom, rest))), &format!("'T{length}'")).unwrap()
}

#[test]
fn a_long_chain_of_types_is_compared_and_printed() {
    let (narrow, wide) = (chain(5000, "'int'", ""), chain(5000, "'long'", ""));
    assert_eq!(wide.incompatibilities(&narrow), []);
    assert_eq!(narrow.incompatibilities(&wide)[0].path, format!("/...{}", "/a".repeat(16)));
    assert_eq!(wide.resolved().matches("record").count(), 5001);
    assert_refused(wide.validate(b""), "nested more than 100 deep");
}

#[test]
fn a_text_is_refused_if_it_or_its_printed_form_cannot_be_loaded() {
    let arrays = |depth| format!("{}'int'{}", "{'type':'array','items':".repeat(depth), "}".repeat(depth));
    assert_eq!(schema(&arrays(127)).text(), quoted(&arrays(127)));
    assert_refused(parse(&arrays(128), Origin::New), "recursion limit");
    let forward = union((0..50).rev().map(|level| link(level, "'int'", "")));
    assert_refused(parse(&forward, Origin::New), "its printed form is invalid");
    let growing = format!("{{'type':'int','x':[{}0]}}", "1e6,".repeat(100_000));
    assert_refused(parse(&growing, Origin::New), "bytes when printed");
}

#[test]
fn a_comparison_is_bounded_in_work_and_in_its_answer() {
    let wide = schema(&union((0..1500).map(|it| record(&format!("T{it}"), &[]))));
    assert_eq!(wide.incompatibilities(&wide)[0].rule, "SCHEMA_TOO_COMPLEX");
    assert_eq!(schema("'int'").incompatibilities(&wide).len(), MAX_INCOMPATIBILITIES);
}

#[test]
fn values_without_bytes_are_counted() {
    let nulls = schema("{'type':'array','items':'null'}");
    for (count, is_valid) in [(1000, true), (2000, false), (i64::MAX, false), (i64::MIN, false)] {
        let mut payload = Vec::new();
        write_long(count, &mut payload);
        payload.push(0);
        assert_eq!(nulls.validate(&payload).is_ok(), is_valid);
    }
    let doubling = chain(60, "'null'", "");
    assert_refused(doubling.validate(b""), "more than 1024 values");
    assert_refused(decode(&doubling, b"", JsonStyle::Plain), "more than 1024 values");
}

#[test]
fn defaults_that_double_at_each_level_are_refused() {
    let (bottom, rest) = ("'null','default':null", ",'default':{}");
    assert_refused(parse(&union((0..60).map(|level| link(level, bottom, rest))), Origin::New), "too large");
    assert_refused(encode(&chain(60, bottom, rest), "{}"), "takes too long");
}

#[test]
fn the_deepest_value_makes_the_round_trip_and_a_deeper_one_is_refused() {
    let list = schema(&format!("['int',{}]", record("L", &[("next", "['int','L']")])));
    let payload = |depth| [vec![2; depth], vec![0, 0]].concat();
    for style in [JsonStyle::Plain, JsonStyle::Tagged] {
        let json = decode(&list, &payload(MAX_PAYLOAD_DEPTH), style).unwrap();
        assert_eq!(encode(&list, &json).unwrap(), payload(MAX_PAYLOAD_DEPTH));
        assert_refused(encode(&list, &format!("{{'next':{json}}}")), "nested more than");
        assert_refused(decode(&list, &payload(MAX_PAYLOAD_DEPTH + 1), style), "nested more than");
    }
    assert_refused(list.validate(&payload(MAX_PAYLOAD_DEPTH + 1)), "nested more than");
    assert_refused(encode(&list, &("[".repeat(100_000) + &"]".repeat(100_000))), "nested more than");
}

#[test]
fn nested_unions_of_similar_records_do_not_multiply_attempts() {
    let twin = |name, last| record(name, &[("next", "['null','A','B']"), ("last", last)]);
    let twins = schema(&format!("[{},{}]", twin("A", "'int'"), twin("B", "'boolean'")));
    let nested = |bottom| format!("{}{bottom}{}", "{'next':".repeat(90), ",'last':true}".repeat(90));
    assert_eq!(encode(&twins, &nested("null")).unwrap(), [&[2][..], &[4; 89], &[0], &[1; 90]].concat());
    assert_refused(encode(&twins, &nested("7")), "fits no branch");
}

#[test]
fn a_small_payload_makes_no_huge_json() {
    let symbols = format!("{{'type':'enum','name':'E','symbols':['{}']}}", "S".repeat(1000));
    let mut payload = Vec::new();
    write_long(40_000, &mut payload);
    payload.extend([0; 40_001]);
    let array = schema(&format!("{{'type':'array','items':{symbols}}}"));
    assert_refused(decode(&array, &payload, JsonStyle::Plain), "the result has more than");
}

#[test]
fn validation_fits_a_small_stack() {
    let maps = (0..50).fold("['L']".to_owned(), |inner, _| format!("[{{'type':'map','values':{inner}}}]"));
    let list = schema(&record("L", &[("next", &maps)]));
    let payload = [[0, 2, 0].repeat(50), vec![0]].concat().repeat(3);
    let thread = std::thread::Builder::new().stack_size(256 << 10).spawn(move || list.validate(&payload));
    assert_refused(thread.unwrap().join().unwrap(), "nested more than");
}
