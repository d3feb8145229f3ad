//! Records and schemas that are too wide, too deep or too large.

use super::*;

fn object(fields: usize) -> Value {
    (0..fields).map(|index| (format!("f{index}"), 1)).collect()
}

#[test]
fn json_beyond_a_limit_is_kept() {
    let deep = |depth| format!("{}1{}", r#"{"a":"#.repeat(depth), "}".repeat(depth));
    let mut table = Table::default();
    let lists = format!(r#"{{"a":{}1{}}}"#, "[".repeat(100_000), "]".repeat(100_000));
    for value in [deep(21), lists, json!({"a".repeat(256): 1}).to_string()] {
        assert_eq!(table.write_whole(&[plain(&value)])[0][names::REST], value);
    }
    assert_eq!(table.columns(), "");
    let rows =
        table.write_plain(&[&deep(20), &json!({"scores": object(301)}).to_string(), &object(10_000).to_string()]);
    let keys = |value: &Value| value.as_object().unwrap().len();
    assert_eq!([keys(&rows[0]), keys(&rows[1]["scores"]), keys(&rows[1]["_rest"]["scores"])], [1, 300, 1]);
    assert_eq!(keys(&rows[2]) - 1 + keys(&rows[2]["_rest"]), 10_000);
    assert!(table.schema.leaves().len() <= 2000);
    let wide = avro(&[("x", "int"), ("o", &avro_record("O", &[("y", "int")]))]);
    let value = json!({"x": 1, "o": {"y": 2}});
    assert_eq!(table.write(&[encoded(&wide, &value.to_string())]), json!([{"_rest": value}]));
}

#[test]
fn a_value_with_too_many_misfits_is_kept_as_a_whole() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"a":[1]}"#]);
    let value = json!({"a": vec![true; 100_001]});
    assert_eq!(table.write_plain(&[&value.to_string()]), json!([{"_rest": value}]));
}

#[test]
fn a_row_costs_no_memory_for_the_columns_that_it_lacks() {
    let mut rows = Table::default().rows();
    rows.push_in(None, 0, &plain(object(1900).to_string())).unwrap();
    let before = rows.size_bytes();
    (0..1000).for_each(|index| rows.push_in(None, 0, &plain(format!(r#"{{"f{index}":1}}"#))).unwrap());
    assert!((8_000..64_000).contains(&(rows.size_bytes() - before)));
}

#[test]
fn a_small_payload_cannot_make_a_huge_row() {
    let array = |items: &str| avro(&[("a", &format!(r#"{{"type":"array","items":{items}}}"#))]);
    let endless = [0xfe, 0xff, 0xff, 0xff, 0x7f, 0];
    let symbols = array(&format!(r#"{{"type":"enum","name":"E","symbols":["{}"]}}"#, "A".repeat(200)));
    let mut table = Table::default();
    table.write(&[
        framed(&array(r#""null""#), endless),
        framed(&array(&avro_record("E", &[])), endless),
        framed(&symbols, [&[0x80, 0x80, 0x10][..], &vec![0; (1 << 17) + 1]].concat()),
    ]);
    table.assert_refused(&["claims more than", "claims more than", "more than 16 MiB"]);
    assert_eq!(table.columns(), "");
}

#[test]
fn a_schema_that_unfolds_without_measure_is_refused() {
    let doubled = |inner: String, level: usize| {
        avro_record(&format!("T{level}"), &[("a", &inner), ("b", &format!("T{}", level - 1))])
    };
    let schema = parsed(Format::Avro, &(1..19).fold(avro_record("T0", &[]), doubled));
    assert!(Table::default().rows().declare(&schema, FIRST_MESSAGE).unwrap_err().0.contains("more than 10000 fields"));
}

#[test]
fn the_deepest_part_of_a_schema_is_json() {
    let nested = |opening: &str, inner, closing: &str| format!("{}{inner}{}", opening.repeat(30), closing.repeat(30));
    let messages: String =
        (0..30).map(|level| format!("message T{level} {{ repeated T{} a = 1; }}", level + 1)).collect();
    for schema in [
        parsed(Format::Avro, &nested(r#"{"type":"array","items":"#, r#""int""#, "}")),
        parsed(Format::Json, &nested(r#"{"items":"#, r#"{"type":"integer"}"#, "}")),
        protobuf(&format!("T0 a = 1; {messages} message T30 {{}}")),
    ] {
        let mut rows = Table::default().rows();
        rows.declare(&schema, FIRST_MESSAGE).unwrap();
        assert_eq!(rows.schema().leaves()[0].primitive, Primitive::String);
    }
}

#[test]
fn a_value_that_no_reader_could_take_is_kept() {
    let field = |kind| avro(&[("f", kind)]);
    for (entry, rest) in [
        (
            framed(&field(r#"{"type":"map","values":"int"}"#), b"\x06\x02a\0\x02b\0\x02a\x02\0"),
            r#"{"a":0,"b":0,"a":1}"#,
        ),
        (framed(&protobuf("map<int32, bool> f = 1;"), [10, 0, 10, 2, 16, 1]), r#"{"0":false,"0":true}"#),
        (framed(&field(r#"{"type":"bytes","logicalType":"decimal","precision":2}"#), [2, 100]), "100"),
        (
            encoded(&field(r#"{"type":"long","logicalType":"timestamp-millis"}"#), r#"{"f":9223372036854775807}"#),
            "9223372036854775807",
        ),
        (
            framed(
                &parsed(Format::Json, r#"{"properties":{"f":{"type":"string","format":"date"}}}"#),
                r#"{"f":"2026-02-30"}"#,
            ),
            r#""2026-02-30""#,
        ),
    ] {
        let rows = Table::default().write_whole(&[entry]);
        assert_eq!((&rows[0]["f"], &rows[0][names::REST]), (&Value::Null, &json!(format!(r#"{{"f":{rest}}}"#))));
    }
}
