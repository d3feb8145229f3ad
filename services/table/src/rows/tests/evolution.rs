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
fn a_field_of_another_type_is_converted_or_kept() {
    let decimal = |scale| format!(r#"{{"type":"bytes","logicalType":"decimal","precision":12,"scale":{scale}}}"#);
    let first = avro(&[("a", "int"), ("s", "string"), ("d", &decimal(2)), ("o", "int")]);
    let inner = avro_record("O", &[("x", "string"), ("y", "int")]);
    let date = r#"{"type":"int","logicalType":"date"}"#;
    let changed = avro(&[("a", "string"), ("s", date), ("d", &decimal(4)), ("o", &inner)]);
    let mut table = super::masks::masked("o.x", "");
    table.schema = {
        let mut rows = Table::default().rows();
        rows.declare(&first, FIRST_MESSAGE).unwrap();
        rows.schema()
    };
    let entries = ["1.25", "1.2501"]
        .map(|d| encoded(&changed, &format!(r#"{{"a":"x","s":1,"d":{d},"o":{{"x":"secret","y":1}}}}"#)));
    let rows = table.write(&entries);
    assert_eq!(rows[0], json!({"s": "1970-01-02", "d": 125, "_rest": {"a": "x", "o": {"y": 1}}}));
    assert_eq!((&rows[1]["d"], &rows[1]["_rest"]["d"]), (&Value::Null, &json!(1.2501)));
}

#[test]
fn a_changed_field_of_protobuf_is_kept_instead_of_its_default() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"n":1,"r":1,"m":1}"#]);
    let schema = protobuf("double n = 1; repeated int32 r = 2; map<int32, string> m = 3;");
    let value = json!({"n": 1.5, "r": [1, 2], "m": {"1": "a"}});
    assert_eq!(
        table.write(&[encoded(&schema, &value.to_string()), encoded(&schema, "{}")]),
        json!([{"_rest": value}, {"n": 0}])
    );
}

#[test]
fn a_topic_of_json_can_adopt_a_schema() {
    let entries = [plain(r#"{"n":1.5}"#), encoded(&avro(&[("n", "long")]), r#"{"n":2}"#)];
    assert_eq!(Table::default().write(&entries), json!([{"n": 1.5}, {"n": 2.0}]));
}

#[test]
fn plain_json_fits_the_free_form_properties_of_a_schema() {
    let schema = parsed(Format::Json, r#"{"properties":{"o":{"type":"object"},"l":{"type":"array"}}}"#);
    let mut table = Table::default();
    let mut rows = table.rows();
    rows.declare(&schema, FIRST_MESSAGE).unwrap();
    table.schema = serde_json::from_value(json!(rows.schema())).unwrap();
    assert_eq!(table.write_plain(&[r#"{"o":{"a":1},"l":[[1]]}"#]), json!([{"o": r#"{"a":1}"#, "l": ["[1]"]}]));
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
    assert_eq!(
        rows,
        json!([{"username": "a", "other": {"p": "b"}, "other_2": "c", "price": 110}, {"_rest": {"price": 1.111}}])
    );
}

#[test]
fn a_dropped_column_comes_back_only_with_a_value_and_under_a_new_id() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"a":1,"b":1}"#]);
    let mut rows = table.rows();
    rows.push_in(None, 0, &plain(r#"{"b":2}"#)).unwrap();
    table.schema.fields.drain(..2);
    table.schema = table.schema.union(&rows.schema(), 50).unwrap();
    assert_eq!((table.columns().as_str(), table.schema.fields[0].id), ("b: long", 51));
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
    assert_eq!(both.fields[0].kind.to_string(), "struct<a: long, A_2: string>");
    let conflict = first.union(&schema_of(r#"{"o":{"a":""}}"#), 0).unwrap_err();
    assert_eq!(conflict.to_string(), "the column o.a has the type long, but its field needs string");
}
