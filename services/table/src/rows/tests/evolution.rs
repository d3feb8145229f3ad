//! Schemas that change, and tables that others change.

use super::*;
use crate::types::Field;

#[test]
fn schemas_that_alternate_fill_their_union() {
    let decimal = |precision| format!(r#"{{"type":"bytes","logicalType":"decimal","precision":{precision}}}"#);
    let old = avro(&[("n", "int"), ("r", "float"), ("d", &decimal(5)), ("gone", "int")]);
    let new = avro(&[("added", "int"), ("d", &decimal(20)), ("r", "double"), ("n", "long")]);
    let old = encoded(&old, r#"{"n":1,"r":0.5,"d":-1,"gone":1}"#);
    let new = encoded(&new, r#"{"n":5000000000,"r":0.1,"d":1000000,"added":2}"#);
    let mut table = Table::default();
    table.write(std::slice::from_ref(&old));
    let old_row = json!({"n": 1, "r": 0.5, "d": "-1", "gone": 1});
    let new_row = json!({"n": 5_000_000_000_i64, "r": 0.1, "d": "1000000", "added": 2});
    assert_eq!(table.write(&[old.clone(), new, old]), json!([old_row, new_row, old_row]));
    assert_eq!(table.columns(), "n: long, r: double, d: decimal(20, 0), gone: int, added: int");
}

#[test]
fn a_field_of_another_type_refuses_only_the_records_that_have_it() {
    let first = encoded(&avro(&[("n", "int"), ("a", "int")]), r#"{"n":1,"a":1}"#);
    let changed = avro(&[("n", "long"), ("b", "int"), ("a", r#"["null","string"]"#)]);
    let [bad, good] = [r#""x""#, "null"].map(|a| encoded(&changed, &format!(r#"{{"n":2,"b":3,"a":{a}}}"#)));
    let mut table = Table::default();
    table.write(&[first.clone(), bad.clone(), first]);
    assert_eq!(table.columns(), "n: int, a: int");
    assert_eq!(table.write(&[bad, plain(r#"{"c":"x"}"#), good]), json!([{"c": "x"}, {"n": 2, "b": 3}]));
    table.assert_refused(&["with schema 1: the field a has the type string, but its column has the type int"]);
}

#[test]
fn a_topic_of_json_can_adopt_a_schema() {
    let entries = [plain(r#"{"n":1}"#), encoded(&avro(&[("n", "long")]), r#"{"n":2}"#)];
    assert_eq!(Table::default().write(&entries), json!([{"n": 1.0}, {"n": 2.0}]));
}

#[test]
fn a_renamed_column_keeps_its_field_and_an_added_one_keeps_its_type() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"userName":"a","o":{"p":"b"}}"#]);
    table.schema.fields[0].name = "username".into();
    table.schema.fields[1].name = "other".into();
    for (id, name, kind) in [(90, "price", "decimal(9,2)"), (91, "unused", "uuid")] {
        let kind = Type::Primitive(Primitive::parse(kind).unwrap());
        table.schema.fields.push(Field { required: true, ..Field::optional(id, name, kind) });
    }
    let rows = table.write_plain(&[r#"{"userName":"a","o":{"p":"b"},"other":"c","price":1.1}"#, r#"{"price":1.111}"#]);
    assert_eq!(rows, json!([{"username": "a", "other": {"p": "b"}, "other_2": "c", "price": 110}]));
}

#[test]
fn a_dropped_column_comes_back_only_with_a_value_and_under_a_new_id() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"a":1,"b":1}"#]);
    let mut rows = table.rows();
    rows.push_in(None, 0, &plain(r#"{"b":2}"#)).unwrap();
    table.schema.fields.drain(..2);
    table.schema = table.schema.union(&rows.schema(), 50).unwrap();
    assert_eq!((table.columns().as_str(), table.schema.fields[0].id), ("b: double", 51));
}

#[test]
fn two_writers_conflict_only_if_they_give_one_field_two_types() {
    let schema_of = |json| {
        let mut table = Table::default();
        table.write_plain(&[json]);
        table.schema
    };
    let first = schema_of(r#"{"o":{"a":1}}"#);
    let both = first.union(&schema_of(r#"{"o":{"A":""}}"#), 0).unwrap();
    assert_eq!(both.fields[0].kind.to_string(), "struct<a: double, A_2: string>");
    let conflict = first.union(&schema_of(r#"{"o":{"a":""}}"#), 0).unwrap_err();
    assert_eq!(conflict.to_string(), "the column o.a has the type double, but its field needs string");
}
