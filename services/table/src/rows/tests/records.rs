//! Modes, keys, headers, tombstones and times.

use super::*;
use crate::types::{Period, timestamp_micros};

#[test]
fn a_broken_record_among_json_is_bad_even_as_the_first() {
    let mut table = Table::default();
    assert_eq!(table.write_plain(&[r#"{"a":"#, r#"{"a":"x"}"#, "oops"]), json!([{"a": "x"}]));
    assert_eq!(table.write_plain(&["", "[1]", "{a:1}", r#"{"a":"x"}}"#]), json!([{"_rest": [1]}]));
    table.assert_refused(&["not JSON", "not valid JSON (at byte 1)", "not valid JSON"]);
    assert_eq!(table.columns(), "a: string");
}

#[test]
fn a_topic_of_bytes_stays_one_if_a_value_looks_like_json() {
    let mut table = Table::default();
    for value in ["{text", "", "12", r#"{"a"#, "{}"] {
        assert_eq!(table.write_plain(&[value]), json!([{"_value": value}]));
    }
    assert_eq!(table.write_plain(&[r#"{"a":"x"}"#, "text"]), json!([{"a": "x"}, {"_value": "text"}]));
}

#[test]
fn a_mode_overrides_what_the_values_look_like() {
    let entries = [plain("text"), plain("{}"), encoded(&avro(&[("a", "int")]), r#"{"a":1}"#)];
    let write = |mode| Table { mode, ..Table::default() }.write(&entries);
    assert_eq!(write(Mode::Json), json!([{}, {"a": 1}]));
    assert_eq!(write(Mode::Schema), json!([{"a": 1}]));
    assert_eq!(write(Mode::Bytes), json!([{"_value": "text"}, {"_value": "{}"}, {"_value": "\u{2}"}]));
}

#[test]
fn a_tombstone_is_a_row_in_every_mode() {
    let mut entry = plain("");
    let headers = vec![("h".into(), Some("v".into())), ("h".into(), None), (vec![0xff].into(), Some("\0".into()))];
    entry.record = Record { key: Some("k".into()), value: None, headers, ..entry.record };
    let headers = json!([{"key": "h", "value": "v"}, {"key": "h"}, {"key": r"\xff", "value": r"\x00"}]);
    let row = json!({"_kafka_partition": 3, "_offset": 7, "_timestamp": 1000, "_key": "k", "_headers": headers, "_tombstone": true});
    for mode in [Mode::Auto, Mode::Json, Mode::Schema, Mode::Bytes] {
        assert_eq!(Table { mode, ..Table::default() }.write_whole(std::slice::from_ref(&entry))[0], row);
    }
}

#[test]
fn null_is_a_delete_and_a_byte_order_mark_is_skipped() {
    let values = [
        "null",
        r#"{"schema":null,"payload":null}"#,
        r#"{"schema":{"type":"string"},"payload":null}"#,
        r#" { "payload": null, "schema": null } "#,
        "\u{feff}{\"a\":1}",
    ];
    let mut table = Table::default();
    let rows = table.write_whole(&values.map(plain));
    assert_eq!(Vec::from_iter(rows.iter().map(|row| &row[names::TOMBSTONE])), [true, true, true, true, false]);
    assert_eq!(table.columns(), "a: long");
    let is_deleted = |mut table: Table| table.write_whole(&[plain("null")])[0][names::TOMBSTONE].clone();
    let tables =
        [masks::masked("", "value"), masks::masked("a.b", ""), Table { mode: Mode::Bytes, ..Table::default() }];
    assert_eq!(tables.map(is_deleted), [true, true, false]);
}

#[test]
fn a_lone_surrogate_is_replaced_in_columns_and_in_rest() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"n":1}"#]);
    let rows = table.write_plain(&[r#"{"s":"a\ud83d\ud83d\ude00\uDE00\\ud83d","n":["\ud83d"]}"#]);
    assert_eq!(rows, json!([{"s": "a\u{fffd}\u{1f600}\u{fffd}\\ud83d", "_rest": {"n": ["\u{fffd}"]}}]));
}

#[test]
fn the_comment_of_a_column_tells_that_it_has_missed_a_value() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"qty":10,"tags":[1],"box":{"n":1},"id":1}"#]);
    for _ in 0..2 {
        table.write_plain(&[r#"{"qty":10.5,"tags":["a"],"box":{"n":true},"id":2}"#]);
    }
    let fields = &table.schema.fields;
    assert_eq!(Vec::from_iter(fields[..4].iter().map(|field| field.has_misfits())), [true, true, false, false]);
    assert!(fields[2].kind.children()[0].has_misfits());
    assert_eq!(fields[0].doc.as_deref(), Some("Some values are in _rest. From the field `qty`"));
    assert_eq!(table.write_plain(&[r#"{"qty":1}"#]), json!([{"qty": 1}]));
}

#[test]
fn keys_are_readable_and_different_keys_stay_different() {
    for (mut entry, key) in [
        (plain("é\t1"), "é\t1"),
        (plain(""), ""),
        (plain([0xff]), r"\xff"),
        (plain(r"\xff"), r"\x5c786666"),
        (plain(42_i32.to_be_bytes()), r"\x0000002a"),
        (encoded(&parsed(Format::Avro, r#""string""#), r#""a""#), "a"),
        (encoded(&avro(&[("id", "int")]), r#"{"id":1}"#), r#"{"id":1}"#),
    ] {
        (entry.record.key, entry.key_schema) = (entry.record.value.take(), entry.value_schema.take());
        assert_eq!(Table::default().write_whole(&[entry])[0][names::KEY], key);
    }
}

#[test]
fn periods_are_rounded_down_and_share_their_columns_and_a_wild_time_is_null() {
    for (period, later) in [(Period::Hour, 9600), (Period::Day, 400), (Period::Month, 13), (Period::Year, 1)] {
        let mut rows = Rows::new(&Schema::default(), &Mask::default(), Mode::Json);
        for (timestamp, value) in
            [(i64::MIN, "{}"), (i64::MAX, "{}"), (-1, "{}"), (-2, "{}"), (0, "bad"), (400 * 86_400_000, r#"{"a":[1]}"#)]
        {
            let mut entry = plain(value);
            entry.record.timestamp = timestamp;
            assert_eq!(
                rows.push_in(timestamp_micros(timestamp).map(|micros| period.of(micros)), 0, &entry).is_err(),
                value == "bad"
            );
        }
        let (schema, batches) = (rows.schema(), rows.finish());
        assert_eq!(
            Vec::from_iter(batches.iter().map(|it| (it.period(), it.rows()))),
            [(None, 3), (Some(-1), 1), (Some(later), 1)]
        );
        assert!(assembled(&schema, &batches[0]).iter().all(|row| row[names::TIMESTAMP].is_null()));
    }
}

#[test]
fn the_advice_for_a_decimal_column_is_no_double() {
    let declared = Declared::parse(&["p=decimal(10,2)".to_owned()]).unwrap();
    let mut rows = Table { declared, ..Table::default() }.rows();
    rows.push_in(None, 0, &plain(r#"{"p":1.2345}"#)).unwrap();
    assert_eq!(rows.fits()["p"].wanted.as_deref(), Some("decimal(38, 18)"));
}
