//! The columns of plain JSON.

use super::*;

#[test]
fn a_whole_amount_leaves_room_for_a_fraction() {
    let mut table = Table::default();
    assert_eq!(table.write_plain(&[r#"{"total":10}"#]), json!([{"total": 10.0}]));
    assert_eq!(table.write_plain(&[r#"{"total":10.5}"#]), json!([{"total": 10.5}]));
}

#[test]
fn an_integer_keeps_all_digits_or_is_refused() {
    let mut table = Table::default();
    let rows = table.write_plain(&[
        r#"{"id":1,"n":1,"hash":9007199254740993}"#,
        r#"{"id":9223372036854775807,"n":9007199254740992,"hash":18446744073709551615}"#,
        r#"{"n":9007199254740993}"#,
        r#"{"n":18446744073709551617}"#,
        r#"{"n":1e999}"#,
        r#"{"id":9223372036854775808}"#,
        r#"{"id":1.5}"#,
        r#"{"hash":1e38}"#,
    ]);
    assert_eq!(table.columns(), "id: long, n: double, hash: decimal(38, 0)");
    assert_eq!(rows[1], json!({"id": i64::MAX, "n": 9_007_199_254_740_992.0, "hash": u64::MAX.to_string()}));
    table.assert_refused(&["cannot hold exactly"; 6]);
}

#[test]
fn only_a_last_word_makes_an_id() {
    for (names, column) in
        [("id ID _id user_id userId userID user-ids USER_ID", "long"), ("paid BID bids idle d €", "double")]
    {
        for name in names.split(' ') {
            let mut table = Table::default();
            table.write_plain(&[&json!({name: [1]}).to_string()]);
            assert!(table.columns().ends_with(&format!("list<{column}>")), "{name}");
        }
    }
}

#[test]
fn a_value_that_tells_no_type_makes_no_column_and_fits_any() {
    let mut table = Table::default();
    let empty = r#"{"a":null,"b":[ ],"c":{},"d":[null,{"e":[[]]}]}"#;
    assert_eq!((table.write_plain(&[empty]), table.columns()), (json!([{}]), String::new()));
    let rows =
        table.write_plain(&[empty, r#"{"b":[null,[],["x"]],"c":{"x":true},"d":"x"}"#, r#"{"b":[],"c":{},"d":[]}"#]);
    assert_eq!(rows, json!([{}, {"b": [null, [], ["x"]], "c": {"x": true}, "d": "x"}, {"b": [], "c": {}}]));
}

#[test]
fn a_change_of_type_is_refused_and_leaves_nothing_behind() {
    let mut table = Table::default();
    let rows =
        table.write_plain(&[r#"{"a":[{"b":"x"}]}"#, r#"{"new":1,"a":[{"b":"y","c":1},{"b":1}]}"#, r#"{"a":[{}]}"#]);
    assert_eq!(rows, json!([{"a": [{"b": "x"}]}, {"a": [{}]}]));
    assert_eq!(table.columns(), "a: list<struct<b: string>>");
    table.assert_refused(&["the field a.element.b has the type number, but its column has the type string"]);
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

#[test]
fn the_schema_in_an_envelope_of_connect_is_text() {
    let schema = r#"{"type": "struct", "fields": [{"field":"id","default":0},{"field":"snapshot","default":"false"}]}"#;
    let mut table = Table::default();
    for _ in 0..2 {
        let rows = table.write_plain(&[&format!(r#"{{"schema":{schema},"payload":{{"id":1}}}}"#)]);
        assert_eq!(rows, json!([{"schema": schema, "payload": {"id": 1}}]));
    }
}
