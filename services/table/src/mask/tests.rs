//! The fields that a path may mean, and the counts of its matches.

use std::sync::Arc;

use weir_schema::{Format, Origin, Schema};

use super::*;
use crate::entry::tests::{framed, mask, plain, value};
use crate::entry::{Entry, Framing, Part};
use crate::rows::{Mode, Rows};

const CHANGE: &str = r#"{"before":{"id":1,"email":"abc"},"after":{"id":1,"email":"abc"},"source":{"db":"d"},"op":"u"}"#;

fn masked(json: &str, omit: &str, hash: &str) -> String {
    value(&plain(json), omit, hash).unwrap()
}

fn parsed(format: Format, text: &str) -> Arc<Schema> {
    Schema::parse(format, text, &[], Origin::New).unwrap().into()
}

/// Gives the entry the rule that a delivery makes from the versions of its subject.
fn bound(entry: &Entry, mask: &Mask, versions: &[Arc<Schema>]) -> Entry {
    let Framing { id, schema, message, .. } = entry.framing(Part::Value).unwrap();
    let rule = SchemaRule::new(mask, Part::Value, schema, message, versions).map(Arc::new);
    let framing = Framing { id: *id, schema: schema.clone(), message: message.clone(), payload_start: 0, rule };
    Entry { value_schema: Some(framing.into()), ..entry.clone() }
}

/// The paths that have matched when the entry has become a row.
fn matched(entry: &Entry, mask: &Mask, mode: Mode) -> Vec<usize> {
    let matches = Arc::new(Matches::default());
    let entry = Entry { matches: Some(matches.clone()), ..entry.clone() };
    Rows::new(&types::Schema::default(), mask, mode).push_in(None, 0, &entry).unwrap();
    matches.take_before(i64::MAX).into_keys().collect()
}

#[test]
fn a_path_looks_inside_the_wrapper_and_its_schema_follows() {
    let wrapped = |fields: &str, payload: &str| {
        format!(r#"{{"schema":{{"type":"struct","fields":[{fields}]}},"payload":{payload}}}"#)
    };
    let fields = concat!(
        r#"{"type":"string","default":"x","field":"card"},"#,
        r#"{"type":"bytes","optional":true,"name":"Decimal","version":1,"parameters":{"scale":"2"},"default":"AA==","field":"pay"},"#,
        r#"{"type":"array","items":{"type":"int32"},"field":"pins"},{"type":"int32","default":1,"field":"id"}"#
    );
    let expected = concat!(
        r#"{"type":"string","optional":true,"field":"pay"},"#,
        r#"{"type":"array","items":{"type":"string"},"field":"pins"},{"type":"int32","default":1,"field":"id"}"#
    );
    let record = wrapped(fields, r#"{"card":"c","pay":"abc","pins":[],"id":1}"#);
    for (omit, hash) in [("card", "pay pins"), ("payload.card", "payload.pay pay value.pins")] {
        assert_eq!(masked(&record, omit, hash), wrapped(expected, r##"{"pay":"#","pins":[],"id":1}"##));
    }
    assert_eq!(masked(r#"{"schema":{"type":"int32"},"payload":5}"#, "schema", ""), r#"{"payload":5}"#);
    assert!(value(&plain(r#"{"schema":null,"payload":"card=1"}"#), "card", "").is_err());
}

#[test]
fn a_scalar_on_a_path_is_named_unless_it_can_hide_nothing() {
    let harmless = r#"{"author":[false,0,"",null]}"#;
    assert_eq!(masked(harmless, "author.email", ""), harmless);
    for scalar in [r#""secret""#, "4111"] {
        let cause = value(&plain(format!(r#"{{"a":{{"author":{scalar}}}}}"#)), "a.author.email", "").unwrap_err().0;
        assert!(cause.ends_with("in the field author: mask that field as a whole"), "{cause}");
    }
}

#[test]
fn a_masked_map_and_its_schema_agree() {
    let map = |keys: &str, values: &str, payload: &str| {
        let field = format!(r#"{{"type":"map","keys":{{"type":"{keys}"}},"values":{values},"field":"m"}}"#);
        format!(r#"{{"schema":{{"type":"struct","fields":[{field}]}},"payload":{{"m":{payload}}}}}"#)
    };
    let [number, string] = [r#"{"type":"int32"}"#, r#"{"type":"string"}"#];
    let numbers = map("string", number, r#"{"a":"abc","b":2}"#);
    assert_eq!(masked(&numbers, "", "m.a"), map("string", string, r##"{"a":"#","b":"2"}"##));
    assert_eq!(masked(&numbers, "m.a", ""), map("string", number, r#"{"b":2}"#));
    assert_eq!(masked(&map("int32", number, r#"[["abc",null]]"#), "", "m"), map("string", string, r##"{"#":null}"##));

    let point = |x: &str, y: &str| format!(r#"{{"type":"struct","fields":[{{{x},"field":"x"}},{{{y},"field":"y"}}]}}"#);
    let int = r#""type":"int32""#;
    let points = map("string", &point(int, int), r#"{"a":{"x":"abc","y":1},"b":{"x":2,"y":3}}"#);
    let shared = point(r#""type":"string""#, r#""optional":true,"type":"int32""#);
    assert_eq!(masked(&points, "m.a.y", "m.a.x"), map("string", &shared, r##"{"a":{"x":"#"},"b":{"x":"2","y":3}}"##));
}

#[test]
fn a_wrapped_key_keeps_its_schema_unless_consumers_read_by_it() {
    let key = |kind: &str, id: &str| {
        format!(
            r#"{{"schema":{{"type":"struct","fields":[{{"type":"{kind}","field":"id"}}]}},"payload":{{"id":{id}}}}}"#
        )
    };
    let mut entry = plain("{}");
    entry.record.key = Some(key("int32", "7").into());
    for path in ["key.payload.id", "key.id"] {
        let mask = mask("", path).unwrap();
        let hash = format!("{:?}", str::from_utf8(&mask.hash(b"7")).unwrap());
        assert_eq!(entry.text(Part::Key, &mask).unwrap().unwrap(), key("int32", &hash));
        assert_eq!(entry.text(Part::Key, &mask.adapting_key_schemas()).unwrap().unwrap(), key("string", &hash));
    }
}

#[test]
fn debezium_does_not_repeat_a_masked_value_in_a_header_or_a_statement() {
    let event = |source: &str, update: &str| {
        format!(r#"{{"after":null,"source":{{{source}}},"updateDescription":{{{update}}},"op":"u"}}"#)
    };
    let whole = event(r#""query":"SET email='a'""#, r#""updatedFields":"{\"email\":\"a\"}""#);
    for path in ["email", "after.email", "before"] {
        assert_eq!(masked(&whole, path, ""), event("", ""), "{path}");
    }
    assert_eq!(masked(&whole, "source.db", ""), whole);
    assert_eq!(masked(r#"{"after":{},"source":"web","op":"c"}"#, "a", ""), r#"{"after":{},"source":"web","op":"c"}"#);

    let mut entry = plain("{}");
    entry.record.headers = ["__debezium.oldkey", "__debezium.newkey", "other"].map(|it| (it.into(), None)).into();
    let kept = |path| entry.headers(&mask("", path).unwrap()).unwrap().len();
    assert_eq!(["key", "key.id", "id"].map(kept), [1, 1, 3]);
}

#[test]
fn a_field_of_a_change_event_is_masked_in_both_rows() {
    let expected = CHANGE.replace("abc", "#");
    let wrapped = |event: &str| format!(r#"{{"schema":null,"payload":{event}}}"#);
    for path in ["email", "before.email", "after.email", "before.email after.email"] {
        assert_eq!(masked(CHANGE, "", path), expected);
        assert_eq!(masked(&wrapped(CHANGE), "", path), wrapped(&expected));
    }
    assert_eq!(masked(&wrapped(CHANGE), "", "payload.after.email"), wrapped(&expected));
    assert_eq!(masked(CHANGE, "before source.db", ""), r#"{"after":{"id":1,"email":"abc"},"source":{},"op":"u"}"#);
    assert!(value(&plain(r#"{"after":"{\"email\":1}","op":"c"}"#), "email", "").is_err(), "a row as a string");
    assert_eq!(masked(r#"{"before":"a","after":"b","email":1}"#, "email", ""), r#"{"before":"a","after":"b"}"#);
}

#[test]
fn the_name_of_a_part_also_masks_such_a_field_and_leaves_other_values_alone() {
    let request = r#"{"headers":{"Authorization":"t","host":"h"},"key":"abc"}"#;
    assert_eq!(masked(request, "headers.authorization", "key"), r##"{"headers":{"host":"h"},"key":"#"}"##);
    assert_eq!(masked(request, "_headers.authorization", "_key"), request);
    assert_eq!(masked(r#"{"value":{"a":1},"a":2}"#, "value.a", ""), r#"{"value":{}}"#);
    let mask = mask("headers.token key.id", "").unwrap();
    for other in [&b"\xff"[..], b"text", b"{ \"a\":\n1 }", br#"{"key":"k","headers":["h"]}"#, br#"{"a":NaN}"#] {
        assert_eq!(plain(other).bytes(Part::Value, &mask).unwrap().unwrap(), other);
    }
    assert!(plain(r#"{"headers":{"token":"t"},"a":NaN}"#).bytes(Part::Value, &mask).is_err());
}

#[test]
fn a_numbered_column_masks_the_field_that_it_was_made_from() {
    assert_eq!(masked(r#"{"e":1,"E":2,"x":3}"#, "E_2", ""), r#"{"x":3}"#);
    assert_eq!(masked(r#"{"line":1}"#, "line_2", ""), r#"{"line":1}"#);
    let mut rows = Rows::new(&types::Schema::default(), &Mask::default(), Mode::Auto);
    rows.push_in(None, 0, &plain(r#"{"l":[{"e":"a","E":"b"}]}"#)).unwrap();
    let mask = mask("l.E_2", "").unwrap().with_columns(&rows.schema().fields);
    assert_eq!(plain(r#"{"l":[{"E":"b"}]}"#).text(Part::Value, &mask).unwrap().unwrap(), r#"{"l":[{}]}"#);
}

#[test]
fn a_renamed_field_is_masked_under_each_of_its_names() {
    let avro = |field: &str| {
        let user = format!(
            r#"{{"type":"record","name":"U","fields":[{{"type":"string",{field}}},{{"name":"up","type":["null","U"]}}]}}"#
        );
        format!(
            r#"{{"type":"record","name":"R","fields":[{{"name":"user","type":{user}}},{{"name":"b","type":"string"}}]}}"#
        )
    };
    let protobuf = |field: &str| {
        format!(r#"syntax="proto3"; message R {{ U user=1; string b=2; }} message U {{ string {field}; U up=2; }}"#)
    };
    for (format, texts) in [
        (
            Format::Avro,
            [r#""name":"a""#, r#""name":"b","aliases":["a"]"#, r#""name":"c","aliases":["b","d"]"#].map(avro),
        ),
        (Format::Protobuf, ["a=1", "b=1", r#"c=1 [json_name="d"]"#].map(protobuf)),
    ] {
        let versions = texts.each_ref().map(|text| parsed(format, text));
        for (text, name) in texts.iter().zip(["a", "b", "c"]) {
            let json = format!(r#"{{"user":{{"{name}":"abc","up":{{"{name}":"abc","up":null}}}},"b":"kept"}}"#);
            for asked in ["a", "b", "c", "d"] {
                let paths = format!("user.{asked} user.up.{asked}");
                let mask = mask("", &paths).unwrap();
                let entry = bound(&framed(format, text, &json), &mask, &versions);
                let line = value(&entry, "", &paths).unwrap();
                assert!(line.matches('#').count() == 2 && line.contains("kept"), "{asked}: {line}");
                assert_eq!(matched(&entry, &mask, Mode::Auto), [0, 1]);
            }
        }
    }
}

#[test]
fn typed_rows_and_json_count_the_same_matches() {
    let inner = r#"{"type":"record","name":"I","fields":[{"name":"x","type":"string"}]}"#;
    let avro = format!(
        r#"{{"type":"record","name":"R","fields":[{{"name":"a","type":["null",{inner}]}},{{"name":"b","type":["null","I"]}},
        {{"name":"l","type":{{"type":"array","items":"I"}}}},{{"name":"m","type":{{"type":"map","values":"I"}}}},
        {{"name":"key","type":"string"}}]}}"#
    );
    let protobuf = r#"syntax="proto3"; message R { I a=1; I b=2; repeated I l=3; map<string, I> m=4; string key=5; }
        message I { string x=1; }"#;
    let json = r#"{"a":{"x":"1"},"b":null,"l":[],"m":{"k":{"x":"1"}},"key":"1"}"#;
    let mask = mask("a.x b.x l.x m.k.x m.absent unknown", "key headers.token").unwrap();
    assert_eq!(matched(&plain(json), &mask, Mode::Auto), [0, 3, 6]);
    for (format, schema) in [(Format::Avro, &*avro), (Format::Protobuf, protobuf), (Format::Json, "{}")] {
        let entry = bound(&framed(format, schema, json), &mask, &[]);
        for mode in [Mode::Auto, Mode::Json, Mode::Bytes] {
            assert_eq!(matched(&entry, &mask, mode), [0, 3, 6], "{format:?} {mode:?}");
        }
    }
    let rule = SchemaRule::new(&mask, Part::Value, &parsed(Format::Avro, &avro), &[], &[]).unwrap();
    assert!(rule.possible_paths().into_iter().eq([0, 1, 2, 3, 4, 6]));
    assert_eq!(rule.field_paths()[..6], ["a", "b", "l", "m", "key", "a.x"]);
}

#[test]
fn whole_parts_and_headers_count_only_if_the_record_has_them() {
    let mask = mask("headers.token headers.other", "key").unwrap();
    let mut entry = plain("{}");
    assert!(matched(&entry, &mask, Mode::Auto).is_empty());
    entry.record.key = Some("k".into());
    entry.record.headers = vec![("token".into(), Some("t".into()))];
    assert_eq!(matched(&entry, &mask, Mode::Auto), [0, 2]);
}

#[test]
fn an_any_of_an_unknown_type_is_its_two_fields_and_no_path_leads_into_it() {
    let schema = r#"syntax="proto3"; import "google/protobuf/any.proto"; message E { google.protobuf.Any data=1; }"#;
    let mut entry = framed(Format::Protobuf, schema, "{}");
    entry.record.value = Some(b"\n\x0a\n\x03x/P\x12\x03\n\x01a"[..].into());
    assert_eq!(value(&entry, "", "").unwrap(), r#"{"data":{"type_url":"x/P","value":"CgFh"}}"#);
    assert_eq!(value(&entry, "data.value", "").unwrap(), r#"{"data":{"type_url":"x/P"}}"#);
    assert!(value(&entry, "data.email", "").unwrap_err().0.contains("does not import"));
}
