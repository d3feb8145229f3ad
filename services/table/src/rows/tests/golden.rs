//! The mapping of types. Existing tables depend on each line.
//!
//! A line has a type, a value, the type of its column and the value there.

use super::*;

const AVRO: &str = r#"
boolean | true | boolean | true
int | -1 | int | -1
long | 9223372036854775807 | long | 9223372036854775807
float | 0.5 | float | 0.5
double | 0.1 | double | 0.1
string | "é" | string | "é"
bytes | "ab" | binary | "ab"
{"type":"fixed","name":"F","size":2} | "ab" | binary | "ab"
{"type":"enum","name":"E","symbols":["A","B"]} | "B" | string | "B"
{"type":"int","logicalType":"date"} | -1 | date | -1
{"type":"int","logicalType":"time-millis"} | 1 | string | "00:00:00.001000"
{"type":"long","logicalType":"time-micros"} | 1 | string | "00:00:00.000001"
{"type":"long","logicalType":"timestamp-millis"} | -1 | timestamptz | -1000
{"type":"long","logicalType":"timestamp-micros"} | 1 | timestamptz | 1
{"type":"long","logicalType":"timestamp-nanos"} | -1001 | timestamptz | -2
{"type":"long","logicalType":"local-timestamp-millis"} | 1 | timestamp | 1000
{"type":"long","logicalType":"local-timestamp-micros"} | 1 | timestamp | 1
{"type":"long","logicalType":"local-timestamp-nanos"} | 1999 | timestamp | 1
{"type":"long","logicalType":"date"} | 1 | long | 1
{"type":"string","logicalType":"uuid"} | "a" | string | "a"
{"type":"fixed","name":"U","size":16,"logicalType":"uuid"} | "aaaabbccddeeeeee" | string | "61616161-6262-6363-6464-656565656565"
{"type":"bytes","logicalType":"decimal","precision":9,"scale":2} | -1.5 | decimal(9, 2) | -150
{"type":"fixed","name":"D","size":20,"logicalType":"decimal","precision":38} | -300 | decimal(38, 0) | "-300"
{"type":"bytes","logicalType":"decimal","precision":39,"scale":2} | 1.5 | string | "1.50"
{"type":"int","connect.name":"io.debezium.time.Date"} | -1 | date | -1
["null",{"type":"long","connect.name":"io.debezium.time.MicroTime"}] | 5 | string | "00:00:00.000005"
{"type":"long","connect.name":"io.debezium.time.Timestamp"} | 5 | timestamp | 5000
{"type":"long","logicalType":"timestamp-millis"} | 9223372036825200000 | timestamptz | 253402300799999999
{"type":"string","connect.name":"io.debezium.time.ZonedTimestamp"} | "1970-01-01T00:00:01Z" | timestamptz | 1000000
{"type":"bytes","logicalType":"decimal","precision":64,"scale":2,"connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}} | 1.5 | decimal(38, 2) | "150"
["null",{"type":"record","name":"V","fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}],"connect.name":"io.debezium.data.VariableScaleDecimal"}] | {"scale":3,"value":"\u00ff\u0000"} | string | "-0.256"
["null","int"] | null | int | null
["int","null"] | 1 | int | 1
["null","int","string"] | "a" | struct<int: int, string: string> | {"string":"a"}
["null","int","string"] | null | struct<int: int, string: string> | null
["int",{"type":"record","name":"a.Stop","fields":[]}] | {} | struct<int: int, Stop: struct<_present: boolean>> | {"Stop":{"_present":true}}
[{"type":"fixed","name":"a.F","size":1},{"type":"fixed","name":"b.F","size":2}] | "x" | struct<a_F: binary, b_F: binary> | {"a_F":"x"}
{"type":"array","items":["null",{"type":"array","items":"int"}]} | [[1,2],null,[]] | list<list<int>> | [[1,2],null,[]]
{"type":"map","values":["null","int"]} | {"a":1,"b":null} | map<string, int> | [["a",1],["b",null]]
{"type":"map","values":"null"} | {"a":null} | map<string, string> | [["a",null]]
["null","R"] | {"f":{"f":null}} | string | "{\"f\":{\"f\":null}}"
["null","R"] | null | string | null
{"type":"array","items":"R"} | [{"f":[]}] | list<string> | ["{\"f\":[]}"]"#;

const PROTOBUF: &str = r#"
bool | true | boolean | true
int32 | -1 | int | -1
sint32 | -2147483648 | int | -2147483648
sfixed32 | -1 | int | -1
uint32 | 4294967295 | long | 4294967295
fixed32 | 4294967295 | long | 4294967295
int64 | -1 | long | -1
sint64 | -9223372036854775808 | long | -9223372036854775808
sfixed64 | -1 | long | -1
uint64 | 18446744073709551615 | decimal(20, 0) | "18446744073709551615"
fixed64 | 18446744073709551615 | decimal(20, 0) | "18446744073709551615"
float | 0.5 | float | 0.5
double | 0.1 | double | 0.1
string | "é" | string | "é"
bytes | "YWI=" | binary | "ab"
E | "B" | string | "B"
E | 9 | string | "9"
E | null | string | "A"
int32 | null | int | 0
string | null | string | ""
optional int32 | null | int | null
optional int32 | 0 | int | 0
N | null | struct<n: int> | null
repeated N | [{},{"n":1}] | list<struct<n: int>> | [{"n":0},{"n":1}]
repeated sint32 | [1,-1] | list<int> | [1,-1]
repeated double | [0.5,1.5] | list<double> | [0.5,1.5]
repeated string | [] | list<string> | []
map<int32, N> | {"0":{}} | map<int, struct<n: int>> | [[0,{"n":0}]]
map<string, E> | {} | map<string, string> | []
M | {"f":{}} | string | "{\"f\":{}}"
google.protobuf.Timestamp | "1969-12-31T23:59:59.999998500Z" | timestamptz | -2
google.protobuf.Duration | "-1.000000001s" | decimal(21, 9) | "-1000000001"
google.protobuf.Int32Value | 0 | int | 0
google.protobuf.StringValue | null | string | null
google.protobuf.Struct | {"a":["b"]} | string | "{\"a\":[\"b\"]}"
google.protobuf.Empty | {} | struct<_present: boolean> | {"_present":true}
google.protobuf.Any | {"@type":"type.googleapis.com/M"} | struct<type_url: string, value: binary> | {"type_url":"type.googleapis.com/M","value":""}"#;

const JSON_SCHEMA: &str = r##"
{"type":"boolean"} | false | boolean | false
{"type":"integer"} | 1.0e3 | long | 1000
{"type":["number","null"]} | 1 | double | 1.0
{"enum":["a",null]} | "a" | string | "a"
{"type":"string","format":"date"} | "1969-12-31" | date | -1
{"type":"string","format":"date-time"} | "1970-01-01T01:30:01.0000029+01:30" | timestamptz | 1000002
{"oneOf":[{"type":"null"},{"type":"string","format":"date-time"}]} | "1970-01-01 00:00:01.5" | timestamptz | 1500000
{"anyOf":[{"type":"string"},{"type":"string","format":"date"}]} | "soon" | string | "soon"
{"type":["string","integer"]} | 1 | string | "1"
{} | "a" | string | "a"
{"type":"object"} | {"a":1} | string | "{\"a\":1}"
{"type":"array"} | [1,[]] | list<string> | ["1","[]"]
{"items":{"type":"integer"}} | [] | list<long> | []
{"additionalProperties":{"type":"integer"}} | {"a":1} | map<string, long> | [["a",1]]
{"properties":{"a":{"type":"integer"}}} | {"open":1} | struct<a: long, open: long> | {"open":1}
{"anyOf":[{"properties":{"a":{"const":1}}},{"properties":{"b":{"const":""}}}]} | {"a":1} | struct<a: long, b: string> | {"a":1}
{"$ref":"#"} | {"f":{}} | string | "{\"f\":{}}""##;

pub(super) struct Case {
    pub(super) schema: Registered,
    pub(super) entry: Entry,
    pub(super) column: &'static str,
    cell: Value,
    pub(super) line: &'static str,
}

pub(super) fn cases() -> impl Iterator<Item = Case> {
    let all = [(Format::Avro, AVRO), (Format::Protobuf, PROTOBUF), (Format::Json, JSON_SCHEMA)];
    all.into_iter().flat_map(|(format, lines)| lines.trim().lines().map(move |line| case(format, line)))
}

fn case(format: Format, line: &'static str) -> Case {
    let [kind, value, column, cell] = Vec::from_iter(line.split(" | ")).try_into().unwrap();
    let schema = match format {
        Format::Avro => avro(&[("f", kind)]),
        Format::Protobuf => protobuf(&format!("{kind} f = 1; enum E {{ A = 0; B = 1; }} message N {{ int32 n = 1; }}")),
        Format::Json => parsed(format, &format!(r#"{{"properties":{{"f":{kind}}}}}"#)),
    };
    Case { entry: encoded(&schema, &format!(r#"{{"f":{value}}}"#)), schema, column, cell: cell.parse().unwrap(), line }
}

#[test]
fn each_type_has_its_column_and_its_value_in_a_new_table_and_an_old_one() {
    for Case { entry, column, cell, line, .. } in cases() {
        let mut table = Table::default();
        for _ in 0..2 {
            let rows = table.write(&[entry.clone(), entry.clone()]);
            table.assert_refused(&[]);
            assert_eq!(
                (table.columns(), &rows[0]["f"], &rows[1]["f"]),
                (format!("f: {column}"), &cell, &cell),
                "{line}"
            );
        }
        assert_eq!(serde_json::from_str::<Schema>(&json!(table.schema).to_string()).unwrap(), table.schema);
    }
}

#[test]
fn a_schema_has_its_columns_before_any_record() {
    for Case { schema, column, .. } in cases() {
        let mut rows = Table::default().rows();
        rows.declare(&schema, FIRST_MESSAGE).unwrap();
        assert_eq!(rows.schema().fields[0].kind.to_string(), column.replace(", open: long", ""));
        assert!(rows.finish().is_empty());
    }
}

#[test]
fn a_value_that_is_no_record_is_one_column() {
    for (format, schema) in [(Format::Avro, r#""string""#), (Format::Avro, r#""bytes""#), (Format::Json, "{}")] {
        assert_eq!(Table::default().write(&[encoded(&parsed(format, schema), r#""a""#)]), json!([{"value": "a"}]));
    }
}

#[test]
fn joined_messages_of_protobuf_are_merged() {
    let schema = protobuf(
        "int32 a = 1; repeated int32 r = 2; N n = 3; oneof o { N x = 4; int32 y = 5; } message N { int32 p = 1; int32 q = 2; }",
    );
    let parts = [r#"{"a":1,"r":[1],"n":{"p":1},"x":{}}"#, r#"{"a":2,"r":[2],"n":{"q":2},"y":0}"#];
    let [first, second] = parts.map(|json| encoded(&schema, json).record.value.unwrap());
    let (unpacked, unknown) = ([2 << 3, 3], [9 << 3, 1]);
    let rows = Table::default().write(&[framed(&schema, [&first[..], &unknown, &second, &unpacked].concat())]);
    assert_eq!(rows, json!([{"a": 2, "r": [1, 2, 3], "n": {"p": 1, "q": 2}, "y": 0}]));
}

#[test]
fn an_edition_has_null_or_a_default_for_an_absent_field_as_its_features_say() {
    let text = "edition = '2023'; message M { int32 a = 1;
        int32 b = 2 [features.field_presence = IMPLICIT]; N c = 3 [features.message_encoding = DELIMITED];
        message N { int32 n = 1; } }";
    let entry = encoded(&parsed(Format::Protobuf, text), r#"{"c":{"n":0}}"#);
    assert_eq!(Table::default().write(&[entry]), json!([{"b": 0, "c": {"n": 0}}]));
}

#[test]
fn proto2_has_groups_and_extensions_and_null_for_an_absent_field() {
    let text = "syntax = 'proto2'; package p; extend M { optional int32 more = 9; }
        message M { optional int32 a = 1 [default = 5]; repeated group G = 2 { required int32 b = 3; } extensions 9; }";
    let entry = encoded(&parsed(Format::Protobuf, text), r#"{"g":[{"b":1},{"b":2}],"[p.more]":3}"#);
    assert_eq!(Table::default().write(&[entry]), json!([{"g": [{"b": 1}, {"b": 2}], "p_more": 3}]));
}
