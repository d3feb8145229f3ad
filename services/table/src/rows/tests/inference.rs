//! The columns of plain JSON.

use super::*;

#[test]
fn a_whole_amount_leaves_room_for_a_fraction() {
    let mut table = Table::default();
    assert_eq!(table.write_plain(&[r#"{"total":10}"#]), json!([{"total": 10.0}]));
    assert_eq!(table.write_plain(&[r#"{"total":10.5}"#]), json!([{"total": 10.5}]));
}

#[test]
fn a_number_keeps_all_digits() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"id":1,"n":0.5,"hash":18446744073709551615}"#]);
    assert_eq!(table.columns(), "id: long, n: double, hash: decimal(38, 0)");
    let rows = table.write_plain(&[r#"{"id":9223372036854775807,"n":9007199254740992,"hash":1}"#, r#"{"id":3.0}"#]);
    assert_eq!(rows, json!([{"id": i64::MAX, "n": 9_007_199_254_740_992.0, "hash": "1"}, {"id": 3}]));
    for value in [
        r#"{"n":9007199254740993}"#,
        r#"{"n":1e999}"#,
        r#"{"n":12345678901234567.89}"#,
        r#"{"id":9223372036854775808}"#,
        r#"{"id":1.5}"#,
        r#"{"hash":1e38}"#,
    ] {
        assert_eq!(table.write_whole(&[plain(value)])[0][names::REST], value);
    }
}

#[test]
fn only_a_last_word_makes_a_measurement() {
    for (names, column) in [("price unit_price unitPrice PRICES", "double"), ("qty migrate total_count s €", "long")]
    {
        for name in names.split(' ') {
            let mut table = Table::default();
            table.write_plain(&[&json!({name: [1]}).to_string()]);
            assert!(table.columns().ends_with(&format!("list<{column}>")), "{name}");
        }
    }
}

#[test]
fn a_new_column_gets_the_type_of_most_values() {
    let mut table = Table::default();
    let rows = table.write_plain(&[
        r#"{"a":"test","n":1,"o":0}"#,
        r#"{"a":1,"n":1.5,"o":{"p":1}}"#,
        r#"{"a":2.5,"o":{"p":2}}"#,
    ]);
    assert_eq!(table.columns(), "a: double, n: double, o: struct<p: long>");
    assert_eq!(rows[0], json!({"n": 1.0, "_rest": {"a": "test", "o": 0}}));
    assert_eq!(rows[2], json!({"a": 2.5, "o": {"p": 2}}));
}

#[test]
fn a_late_fraction_makes_a_double_of_a_column_that_no_file_has() {
    let long = format!(r#"{{"n":7,"s":"{}"}}"#, "x".repeat(1 << 20));
    let rows = Table::default().write_plain(&[&long, &long, &long, r#"{"n":0.5}"#]);
    assert_eq!([&rows[0]["n"], &rows[2]["n"], &rows[3]], [&json!(7.0), &json!(7.0), &json!({"n": 0.5})]);
}

#[test]
fn a_time_keeps_its_text_if_its_column_cannot_tell_all() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"t":"1970-01-01T00:00:01Z","l":"1970-01-01 00:00:01.5","d":"1969-12-31","s":"01:00:00"}"#]);
    assert_eq!(table.columns(), "t: timestamptz, l: timestamp, d: date, s: string");
    for (text, micros, is_kept) in [
        ("1970-01-01T00:00:01.000002000+00:00", Some(1_000_002), false),
        ("1970-01-01T00:00:01.0000029Z", Some(1_000_002), true),
        ("1970-01-01T01:00:00+01:00", Some(0), true),
        ("1970-01-01T00:00:00", Some(0), true),
        ("0000-01-01T00:00:00Z", None, true),
        ("1970-02-30T00:00:00Z", None, true),
    ] {
        let rows = table.write_plain(&[&json!({"t": text}).to_string()]);
        assert_eq!((rows[0]["t"].as_i64(), rows[0]["_rest"]["t"].as_str()), (micros, is_kept.then_some(text)));
    }
}

#[test]
fn a_value_that_tells_no_type_makes_no_column_and_is_kept() {
    let mut table = Table::default();
    let empty = r#"{"a":null,"b":[ ],"c":{},"d":[null,{"e":[[]]}]}"#;
    let kept = json!({"_rest": {"b": [], "c": {}, "d": [null, {"e": [[]]}]}});
    assert_eq!((table.write_plain(&[empty]), table.columns()), (json!([kept]), String::new()));
    let rows =
        table.write_plain(&[empty, r#"{"b":[null,[],["x"]],"c":{"x":true},"d":"x"}"#, r#"{"b":[],"c":{},"d":[]}"#]);
    assert_eq!(
        rows,
        json!([kept, {"b": [null, [], ["x"]], "c": {"x": true}, "d": "x"}, {"b": [], "c": {}, "_rest": {"d": []}}])
    );
}

#[test]
fn a_value_of_another_type_is_kept_and_counted() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"a":[{"b":"x","n":1}],"qty":1}"#]);
    let value = r#"{"qty":1.5,"a":[{"b":1,"n":2},{"b":[1],"n":"two"},7]}"#;
    let rest = json!({"qty": 1.5, "a": {"1": {"b": [1], "n": "two"}, "2": 7}});
    assert_eq!(table.write_plain(&[value]), json!([{"a": [{"b": "1", "n": 2}, {}, null], "_rest": rest}]));
    let mut rows = table.rows();
    rows.push_in(None, 0, &plain(value)).unwrap();
    let fits =
        rows.fits().into_iter().map(|(path, it)| format!("{path} {}/{} {}", it.missed, it.stored, it.wanted.unwrap()));
    assert_eq!(Vec::from_iter(fits), ["a 1/2 json", "a.b 1/1 json", "a.n 1/1 string", "qty 1/0 double"]);
}

#[test]
fn the_last_of_two_equal_keys_counts() {
    let rows = Table::default()
        .write_plain(&[r#"{"a":"x","o":{"l":["x"],"p":1},"n":1,"\u0061":"y","o":{"l":["y"]},"n":null}"#]);
    assert_eq!(rows, json!([{"a": "y", "o": {"l": ["y"]}}]));
}

#[test]
fn fields_never_share_a_column_and_keep_theirs_in_any_order() {
    let columns = [
        ("e", "e"),
        ("E", "E_2"),
        ("e_2", "e_2_2"),
        ("a.b", "a_b"),
        ("a b", "a_b_2"),
        ("", "_"),
        ("größe", "größe"),
        ("`\n\"", "___"),
        ("_offset", "_offset_"),
        ("_offset_", "_offset__"),
        ("_VALUE", "_VALUE_2"),
        ("-key", "_key_2"),
        ("_file", "_file_2"),
        ("_rest", "_rest_2"),
        ("_timestamp_day", "_timestamp_day_2"),
    ];
    let mut members = columns.map(|(field, _)| format!("{0}:{0}", json!(field)));
    let mut table = Table::default();
    for _ in 0..2 {
        let rows = table.write_plain(&[&format!("{{{}}}", members.join(","))]);
        assert_eq!(rows[0], Value::from_iter(columns.map(|(field, column)| (column, field))));
        members.reverse();
    }
}
