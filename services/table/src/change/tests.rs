//! Records in each form that Debezium writes.

use std::sync::Arc;

use weir_protocol::records::{Record, TimestampType};
use weir_schema::frame::{FIRST_MESSAGE, SchemaId};
use weir_schema::{JsonStyle, Origin, Schema};

use super::Action::{Delete, Ignore, Truncate, Upsert};
use super::*;
use crate::connect::is_null;
use crate::entry::Framing;
use crate::mask::Mask;

const AVRO: &str = r#"{"type":"record","name":"Envelope","fields":[
    {"name":"after","type":["null",{"type":"record","name":"Row","fields":[{"name":"v","type":{"type":"array","items":"int"}}]}]},
    {"name":"source","type":{"type":"record","name":"Source","fields":[{"name":"lsn","type":["null","long"]}]}},
    {"name":"op","type":"string"},{"name":"ts_us","type":["null","long"]}]}"#;
const PROTOBUF: &str = "syntax = 'proto3'; message Envelope { Row after = 1; Source source = 2; string op = 3; \
    int64 ts_us = 4; message Row { repeated int32 v = 1; } message Source { int64 lsn = 1; } }";

fn plain(text: &[u8]) -> Entry {
    let part = Some(text.to_vec().into());
    let record = Record { offset: 0, timestamp: 9, key: part.clone(), value: part, headers: Vec::new() };
    Entry::new(record, TimestampType::CreateTime)
}

fn encoded(format: Format, schema: &str, json: &str) -> Entry {
    let schema = Arc::new(Schema::parse(format, schema, &[], Origin::New).unwrap());
    let mut payload = Vec::new();
    schema.encode(FIRST_MESSAGE, json, JsonStyle::Plain, &mut payload).unwrap();
    let framing = Arc::new(Framing {
        rule: None,
        id: SchemaId::Number(1),
        schema,
        message: FIRST_MESSAGE.into(),
        payload_start: 0,
    });
    Entry { key_schema: Some(framing.clone()), value_schema: Some(framing), ..plain(&payload) }
}

fn wrapped(json: &str) -> Entry {
    plain(format!(r#"{{"schema":{{"type":"struct"}},"payload":{json}}}"#).as_bytes())
}

fn forms(json: &str) -> [Entry; 4] {
    [
        plain(json.as_bytes()),
        wrapped(json),
        encoded(Format::Avro, AVRO, json),
        encoded(Format::Protobuf, PROTOBUF, json),
    ]
}

fn action(entry: &Entry) -> Result<Action, BadRecord> {
    Classifier::default().classify(&mut entry.clone()).0
}

fn key(entry: &Entry, mask: &Mask) -> Result<String, BadRecord> {
    let mut out = Vec::new();
    write_key(entry, mask, &mut out).map(|()| String::from_utf8(out).unwrap())
}

#[test]
fn an_envelope_means_the_same_in_every_format() {
    let row = r#"{"v":[1]}"#;
    let cases =
        [("r", row, Upsert), ("c", row, Upsert), ("u", row, Upsert), ("d", "null", Delete), ("t", "null", Truncate)];
    for (op, after, expected) in cases.into_iter().chain([("m", "null", Ignore)]) {
        for mut entry in forms(&format!(r#"{{"after":{after},"source":{{"lsn":7}},"op":"{op}","ts_us":5}}"#)) {
            let found = Classifier::default().classify(&mut entry);
            assert_eq!(found, (Ok(expected), Stamp { micros: 5, lsn: 7 }), "{op}");
        }
    }
    for entry in forms(r#"{"after":null,"source":{"lsn":7},"op":"u","ts_us":5}"#) {
        assert!(action(&entry).unwrap_err().0.contains("no `after`"));
    }
}

#[test]
fn only_nulls_and_marked_rows_are_deletes_without_an_envelope() {
    let deletes = ["null", r#"{"id":1,"__deleted":"true"}"#, r#"{"__deleted":true}"#, r#"{"__op":"d"}"#];
    let rows = [
        r#"{"__deleted":"false"}"#,
        r#"{"op":"d"}"#,
        r#"{"op":"t","source":"web"}"#,
        r#"{"a":{"op":"d","after":null}}"#,
        r#"{"id":4,"op":"t","before":null,"after":null}"#,
        r#"{"op":"d","before":"a","after":null}"#,
        r#"{"op":"d","before":{},"source":"web"}"#,
        r#"{"op":"t","after":{"id":1}}"#,
    ];
    for (json, expected) in deletes.map(|it| (it, Delete)).into_iter().chain(rows.map(|it| (it, Upsert))) {
        for entry in [plain(json.as_bytes()), wrapped(json)] {
            assert_eq!(action(&entry), Ok(expected), "{json}");
            assert_eq!(is_null(entry.record.value.as_ref().unwrap()), json == "null");
        }
    }
    let schema = r#"{"type":"record","name":"R","fields":[{"name":"__deleted","type":["null","string"]}]}"#;
    assert_eq!(action(&encoded(Format::Avro, schema, r#"{"__deleted":"true"}"#)), Ok(Delete));
}

#[test]
fn a_notice_of_the_connector_concerns_no_row() {
    let keyed = |key: &str, mut entry: Entry| {
        (entry.record.key, entry.key_schema) = (wrapped(key).record.key, None);
        action(&entry)
    };
    let server = r#"{"serverName":"shop"}"#;
    let marker = r#"{"status":"BEGIN","id":"5:7","event_count":null,"data_collections":null}"#;
    let ddl = r#"{"source":{},"ts_ms":1,"databaseName":"d","schemaName":null,"ddl":"DROP TABLE a","tableChanges":[]}"#;
    for (key, value, expected) in [
        (server, r#"{"ts_ms":1}"#, Ignore),
        (r#"{"id":"5:7"}"#, marker, Ignore),
        (r#"{"databaseName":"d"}"#, ddl, Ignore),
        (r#"{"id":1}"#, r#"{"ts_ms":1}"#, Upsert),
        (server, r#"{"ts_ms":1,"load":2}"#, Upsert),
        (r#"{"id":1}"#, r#"{"id":1,"status":"END","event_count":3}"#, Upsert),
        (r#"{"id":1}"#, r#"{"id":1,"source":"a","databaseName":"d","ddl":""}"#, Upsert),
    ] {
        for entry in [plain(value.as_bytes()), wrapped(value)] {
            assert_eq!(keyed(key, entry), Ok(expected), "{value}");
        }
    }
    let avro = r#"{"type":"record","name":"Heartbeat","fields":[{"name":"ts_ms","type":"long"}]}"#;
    for (format, schema) in
        [(Format::Avro, avro), (Format::Protobuf, "syntax = 'proto3'; message H { int64 ts_ms = 1; }")]
    {
        let heartbeat = || encoded(format, schema, r#"{"ts_ms":1}"#);
        assert_eq!([server, r#"{"id":1}"#].map(|key| keyed(key, heartbeat())), [Ok(Ignore), Ok(Upsert)]);
    }
}

#[test]
fn the_time_of_the_record_stands_in_for_a_missing_or_wild_one() {
    let micros = |times: &str| {
        let mut entry = plain(format!(r#"{{"after":{{}},"op":"c"{times}}}"#).as_bytes());
        Classifier::default().classify(&mut entry).1.micros
    };
    assert_eq!(["", r#","ts_ms":3"#, r#","ts_ms":99999999999"#].map(micros), [9000, 3000, 9000]);
}

#[test]
fn a_placeholder_leaves_its_field_unchanged_unless_that_is_omitted() {
    let numbers = serde_json::to_string(b"__debezium_unavailable_value").unwrap();
    let event = |value: &str| format!(r#"{{"after":{{"v":{value}}},"source":{{"lsn":7}},"op":"u","ts_us":5}}"#);
    let texts = [r#""__debezium_unavailable_value""#, r#"["X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="]"#];
    let field = ["after.v".to_owned()];
    let unchanged = |mut entry: Entry, mask: Result<Mask, String>| {
        assert_eq!(Classifier::default().classify(&mut entry).0, Ok(Upsert));
        unchanged_fields(&entry, &mask.unwrap()).map(|fields| fields.join(" "))
    };
    for entry in forms(&event(&numbers)).into_iter().chain(texts.map(|it| wrapped(&event(it)))) {
        assert_eq!(unchanged(entry, Ok(Mask::default())).unwrap(), "v");
    }
    let under = |mask| unchanged(plain(event(texts[0]).as_bytes()), mask).unwrap();
    assert_eq!([Mask::new(&field, &[], None), Mask::new(&[], &field, None)].map(under), ["", "v"]);
    let unmasked = |value| unchanged(plain(event(value).as_bytes()), Ok(Mask::default()));
    assert_eq!(unmasked(r#""about __debezium_unavailable_value""#).unwrap(), "");
    assert!(unmasked(r#"{"a":1,"b":"__debezium_unavailable_value"}"#).unwrap_err().0.contains("field v has"));
}

#[test]
fn a_key_is_the_same_under_every_schema_and_converter() {
    let json = r#"{"id": 1, "a": "\u00e9"}"#;
    let avro = |kind| {
        let fields = format!(r#"[{{"name":"id","type":"{kind}"}},{{"name":"a","type":["null","string"]}}]"#);
        encoded(Format::Avro, &format!(r#"{{"type":"record","name":"K","fields":{fields}}}"#), json)
    };
    let protobuf = encoded(Format::Protobuf, "syntax = 'proto3'; message K { int64 id = 1; string a = 2; }", json);
    let hashing = Mask::new(&[], &["key".to_owned()], None).unwrap();
    let expected = r#"{"a":"é","id":1}"#;
    for entry in [plain(json.as_bytes()), wrapped(json), avro("int"), avro("long"), protobuf] {
        assert_eq!(key(&entry, &Mask::default()).unwrap(), expected);
        assert_eq!(key(&entry, &hashing).unwrap().as_bytes(), hashing.hash(expected.as_bytes()));
    }
    let others = [plain(b"a b"), wrapped(r#""a b""#), plain(b"\0\xff"), plain(b"{a")];
    assert_eq!(others.map(|it| key(&it, &Mask::default()).unwrap()), ["a b", "a b", r"\x00ff", "{a"]);
    assert!(key(&wrapped("null"), &Mask::default()).unwrap_err().0.contains("no key"));
}

#[test]
fn a_decimal_or_binary_key_is_the_same_under_every_scale_and_converter() {
    let connect = |kind: &str, value: &str| {
        let schema = format!(r#"{{"type":"struct","fields":[{{{kind},"field":"id"}}]}}"#);
        plain(format!(r#"{{"schema":{schema},"payload":{{"id":{value}}}}}"#).as_bytes())
    };
    let scaled = |scale: u8, value| {
        let name = "org.apache.kafka.connect.data.Decimal";
        connect(&format!(r#""type":"bytes","name":"{name}","parameters":{{"scale":"{scale}"}}"#), value)
    };
    let avro = |kind: &str, value: &str| {
        let schema = format!(r#"{{"type":"record","name":"K","fields":[{{"name":"id","type":{kind}}}]}}"#);
        encoded(Format::Avro, &schema, &format!(r#"{{"id":{value}}}"#))
    };
    let protobuf = |kind: &str, value: &str| {
        let schema =
            format!("syntax = 'proto3'; import 'confluent/type/decimal.proto'; message K {{ {kind} id = 1; }}");
        encoded(Format::Protobuf, &schema, &format!(r#"{{"id":{value}}}"#))
    };
    for (entry, expected) in [
        (scaled(2, r#""ZA==""#), "1"),
        (scaled(4, r#""JxA=""#), "1"),
        (scaled(4, r#""ZA==""#), "0.01"),
        (scaled(0, r#""ZA==""#), "100"),
        (scaled(2, "1.00"), "1"),
        (
            connect(
                r#""type":"struct","name":"io.debezium.data.VariableScaleDecimal""#,
                r#"{"scale":1,"value":"ZA=="}"#,
            ),
            "10",
        ),
        (avro(r#"{"type":"bytes","logicalType":"decimal","precision":9,"scale":4}"#, "1"), "1"),
        (protobuf("confluent.type.Decimal", r#"{"value":"JxA=","scale":4}"#), "1"),
        (connect(r#""type":"bytes""#, r#""/wc=""#), r#""/wc=""#),
        (avro(r#""bytes""#, r#""\u00ff\u0007""#), r#""/wc=""#),
        (protobuf("bytes", r#""/wc=""#), r#""/wc=""#),
        (avro(r#""string""#, r#""1.0""#), r#""1.0""#),
    ] {
        assert_eq!(key(&entry, &Mask::default()).unwrap(), format!(r#"{{"id":{expected}}}"#));
        let hashing = Mask::new(&[], &["key.id".to_owned()], None).unwrap();
        let hash = String::from_utf8(hashing.hash(expected.trim_matches('"').as_bytes()).to_vec()).unwrap();
        match key(&entry, &hashing) {
            Ok(key) => assert_eq!(key, format!(r#"{{"id":"{hash}"}}"#), "{expected}"),
            Err(BadRecord(cause)) => assert!(cause.contains("a field to hash is an object"), "{cause}"),
        }
    }
}

#[test]
fn several_source_tables_count_from_the_first_event_of_the_second() {
    let schema = r#"{"type":"record","name":"E","fields":[{"name":"op","type":"string"},{"name":"ts_us","type":"long"},
        {"name":"source","type":{"type":"record","name":"S","fields":[{"name":"connector","type":"string"},
        {"name":"table","type":"string"}]}}]}"#;
    let mut classifier = Classifier::default();
    let mut since = |op: &str, table: &str, micros: i64| {
        let event = format!(r#"{{"op":"{op}","ts_us":{micros},"source":{{"connector":"c","table":"{table}"}}}}"#);
        for mut entry in [plain(event.as_bytes()), encoded(Format::Avro, schema, &event)] {
            classifier.classify(&mut entry).0.unwrap();
        }
        (0..100).find(|micros| classifier.sources.are_several_at(*micros))
    };
    let events = [("d", "a", 10), ("m", "x", 11), ("d", "a", 12), ("t", "b", 30), ("d", "c", 40), ("d", "c", 20)];
    assert_eq!(events.map(|(op, table, at)| since(op, table, at)), [None, None, None, Some(30), Some(30), Some(20)]);
}
