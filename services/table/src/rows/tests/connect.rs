//! The types of Kafka Connect and Debezium, and the rows of a mirror.

use super::masks::masked;
use super::*;

/// The type, its logical name and other members, a value, the type of its column, the value there, and that in `_rest`.
const TYPES: &str = r#"
int16 | | | -1 | int | -1 | null
int64 | | | 6011000990139424123 | long | 6011000990139424123 | null
float | | | 0.5 | float | 0.5 | null
string | | | "2026-01-01" | string | "2026-01-01" | null
string | | "default":"a" | null | string | "a" | null
string | | "default":"a","optional":true | null | string | null | null
bytes | io.debezium.data.Bits | | "YWI=" | binary | "ab" | null
array | | "items":{"type":"int32","name":"io.debezium.time.Date"} | [1,null] | list<date> | [1,null] | null
map | | "keys":{"type":"string"},"values":{"type":"int8"} | {"a":1,"b":"x"} | map<string, int> | [["a",1],["b",null]] | {"b":"x"}
map | | "keys":{"type":"int32"},"values":{"type":"boolean"} | [[1,true]] | map<int, boolean> | [[1,true]] | null
map | | "keys":{"type":"int32"},"values":{"type":"boolean"} | [[null,true]] | map<int, boolean> | null | [[null,true]]
bytes | org.apache.kafka.connect.data.Decimal | "parameters":{"scale":"2","connect.decimal.precision":"10"} | "Jw8=" | decimal(10, 2) | 9999 | null
bytes | org.apache.kafka.connect.data.Decimal | "parameters":{"scale":"2"} | -1.5 | decimal(38, 2) | "-150" | null
bytes | org.apache.kafka.connect.data.Decimal | "parameters":{"scale":"-2","connect.decimal.precision":"3"} | "/w==" | decimal(5, 0) | -100 | null
struct | io.debezium.data.VariableScaleDecimal | | {"scale":5,"value":"Jw8="} | string | "0.09999" | null
int32 | org.apache.kafka.connect.data.Date | | 7306 | date | 7306 | null
int32 | io.debezium.time.Date | | 2932897 | date | null | 2932897
int32 | io.debezium.time.Date | | 2146033979 | date | 2932896 | "infinity"
int32 | io.debezium.time.Date | | -2147472692 | date | 2932896 | "infinity"
int32 | io.debezium.time.Date | | -2147472691 | date | -719162 | "-infinity"
int32 | io.debezium.time.Time | | 1 | string | "00:00:00.001000" | null
int64 | io.debezium.time.MicroTime | | 86400000000 | string | "24:00:00" | null
int64 | io.debezium.time.MicroTime | | -3020399000000 | string | "-838:59:59" | null
int64 | io.debezium.time.NanoTime | | 2001 | string | "00:00:00.000002001" | null
int64 | io.debezium.time.MicroTimestamp | | 9223372036854775807 | timestamp | 253402300799999999 | "infinity"
int64 | io.debezium.time.NanoTimestamp | | -9223372036854775808 | timestamp | -62135596800000000 | "-infinity"
int64 | org.apache.kafka.connect.data.Timestamp | | -1 | timestamptz | -1000 | null
int64 | io.debezium.time.MicroTimestamp | | 253402300799999999 | timestamp | 253402300799999999 | null
int64 | io.debezium.time.MicroTimestamp | | 9223372036825200000 | timestamp | 253402300799999999 | "infinity"
int64 | io.debezium.time.NanoTimestamp | | 1001 | timestamp | 1 | 1001
string | io.debezium.time.ZonedTimestamp | | "1970-01-01T00:00:01.5Z" | timestamptz | 1500000 | null
string | io.debezium.time.ZonedTimestamp | | "-infinity" | timestamptz | -62135596800000000 | "-infinity"
string | io.debezium.data.Json | | "{}" | string | "{}" | null"#;

fn wrapped(fields: &str, payload: &str) -> Entry {
    plain(format!(r#"{{"schema":{{"type":"struct","fields":[{fields}]}},"payload":{payload}}}"#))
}

#[test]
fn each_declared_type_has_its_column() {
    for line in TYPES.trim().lines() {
        let [kind, name, more, value, column, cell, rest] =
            Vec::from_iter(line.split('|').map(str::trim)).try_into().unwrap();
        let comma = if more.is_empty() { "" } else { "," };
        let field = format!(r#"{{"type":"{kind}","name":"{name}",{more}{comma}"field":"f"}}"#);
        let entry = wrapped(&field, &format!(r#"{{"f":{value}}}"#));
        let mut table = Table::default();
        for _ in 0..2 {
            let rows = table.write(&[entry.clone(), entry.clone()]);
            table.assert_refused(&[]);
            let found = (table.columns(), rows[1]["f"].to_string(), rows[1]["_rest"]["f"].to_string());
            assert_eq!(found, (format!("f: {column}"), cell.to_owned(), rest.to_owned()), "{line}");
        }
    }
}

#[test]
fn the_messages_of_confluents_converter_have_their_types() {
    let text = r#"syntax = "proto3"; import "confluent/type/decimal.proto"; import "google/type/date.proto";
        import "google/type/timeofday.proto";
        message M { confluent.type.Decimal d = 1 [(confluent.field_meta) = { params: [{ value: "10", key: "precision" },
          { key: "scale", value: "2" }] }]; google.type.Date day = 2; google.type.TimeOfDay time = 3; }"#;
    let value = r#"{"d":{"value":"Jw8=","scale":2},"day":{"year":1970,"month":1,"day":2},"time":{"minutes":1}}"#;
    let mut table = Table::default();
    let rows = table.write(&[encoded(&parsed(Format::Protobuf, text), value)]);
    assert_eq!(table.columns(), "d: decimal(10, 2), day: date, time: string");
    assert_eq!(rows, json!([{"d": 9999, "day": 1, "time": "00:01:00"}]));
}

#[test]
fn a_table_of_version_1_keeps_its_columns() {
    let mut table = Table::default();
    table.write_plain(&[r#"{"schema":"","payload":{"born":0.5},"day":1}"#]);
    table.schema.fields.iter_mut().filter(|field| field.name == names::OFFSET).for_each(|field| field.doc = None);
    let field = r#"{"type":"int32","name":"io.debezium.time.Date","field":"born"}"#;
    let day = avro(&[("day", r#"{"type":"int","connect.name":"io.debezium.time.Date"}"#)]);
    let rows = table.write(&[wrapped(field, r#"{"born":7306}"#), encoded(&day, r#"{"day":2}"#)]);
    let schema = format!(r#"{{"type":"struct","fields":[{field}]}}"#);
    assert_eq!(rows, json!([{"schema": schema, "payload": {"born": 7306.0}}, {"day": 2}]));
}

#[test]
fn a_mirror_has_the_masked_fields_of_after() {
    let event = r#"{"before":{"id":1,"email":"old"},"after":{"id":2,"email":"secret"},"op":"u"}"#;
    let row = r#""type":"struct","fields":[{"type":"int64","field":"id"},{"type":"string","field":"email"}]"#;
    let fields = format!(r#"{{{row},"field":"before"}},{{{row},"field":"after"}},{{"type":"string","field":"op"}}"#);
    let record = avro_record("V", &[("id", "long"), ("email", "string")]);
    let object = r#"{"properties":{"id":{"type":"integer"},"email":{"type":"string"}}}"#;
    for entry in [
        plain(event),
        wrapped(&fields, event),
        encoded(
            &avro(&[("before", &format!(r#"["null",{record}]"#)), ("after", r#"["null","V"]"#), ("op", "string")]),
            event,
        ),
        encoded(
            &protobuf("V before = 1; V after = 2; string op = 3; message V { int64 id = 1; string email = 2; }"),
            event,
        ),
        encoded(
            &parsed(Format::Json, &format!(r#"{{"properties":{{"before":{object},"after":{object},"op":{{}}}}}}"#)),
            event,
        ),
    ] {
        let mut table = Table { is_mirror: true, ..masked("after.email op", "") };
        assert_eq!((table.write(&[entry]), table.columns().as_str()), (json!([{"id": 2}]), "id: long"));
    }
    let unwrapped = [
        plain(r#"{"id":2,"__deleted":"false"}"#),
        encoded(&avro(&[("__deleted", "string")]), r#"{"__deleted":"false"}"#),
    ];
    assert_eq!(Table { is_mirror: true, ..Table::default() }.write(&unwrapped), json!([{"id": 2}, {}]));
}

#[test]
fn a_record_that_only_resembles_a_change_event_keeps_all_its_fields_in_a_mirror() {
    let after = r#"{"type":"struct","fields":[{"type":"int64","field":"x"}],"field":"after"}"#;
    let fields = format!(r#"{after},{{"type":"string","field":"op"}}"#);
    let row = avro_record("V", &[("x", "long")]);
    let forms = |value: &str, [in_wrapper, in_protobuf]: [&str; 2], in_avro: &[(&str, &str)]| {
        [
            plain(value),
            wrapped(&format!("{fields}{in_wrapper}"), value),
            encoded(&avro(&[&[("after", row.as_str()), ("op", "string")], in_avro].concat()), value),
            encoded(
                &protobuf(&format!("V after = 1; string op = 2; message V {{ int64 x = 1; }} {in_protobuf}")),
                value,
            ),
        ]
    };
    let with_user = json!({"op": "u", "after": {"x": 1}, "user": "ann"});
    let user = [r#",{"type":"string","field":"user"}"#, "string user = 3;"];
    for entry in forms(&with_user.to_string(), user, &[("user", "string")]) {
        assert_eq!(Table { is_mirror: true, ..Table::default() }.write(&[entry]), json!([with_user]));
    }
    let other_op = json!({"op": "update", "after": {"x": 1}});
    let events = forms(r#"{"op":"u","after":{"x":2}}"#, [""; 2], &[]);
    for (entry, mut event) in forms(&other_op.to_string(), [""; 2], &[]).into_iter().zip(events) {
        event.value_schema.clone_from(&entry.value_schema);
        let rows = Table { is_mirror: true, ..Table::default() }.write(&[entry.clone(), event, entry]);
        assert_eq!(rows, json!([other_op, {"x": 2}, other_op]));
    }
}

#[test]
fn a_new_column_for_a_time_is_one_that_spark_accepts_and_an_existing_one_stays() {
    let entries = [encoded(&avro(&[("at", r#"{"type":"int","logicalType":"time-millis"}"#)]), r#"{"at":60000}"#)];
    let mut table = Table::default();
    assert_eq!((table.write(&entries), table.columns().as_str()), (json!([{"at": "00:01:00"}]), "at: string"));
    table.schema.fields[0].kind = Type::Primitive(Primitive::Time);
    assert_eq!((table.write(&entries), table.columns().as_str()), (json!([{"at": 60_000_000}]), "at: time"));
}
