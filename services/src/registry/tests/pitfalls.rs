//! Situations in which other registries have gone wrong. One more, a caller without rights, is in `rights`.

use super::memory_log::{schema_key, stored};
use super::node::Node;
use super::*;

#[test]
fn null_and_unknown_fields_of_a_request_are_ignored() {
    let nulls = json!({"metadata": null, "ruleSet": null, "references": null, "schemaType": null, "id": null, "x": 1});
    let node = Node::new();
    assert_eq!(node.add("s", with(numbered(1), nulls)), node.add("s", numbered(1)));
}

#[test]
fn a_nested_type_that_repeats_its_namespace_has_the_same_id() {
    let outer = |inner| avro(json!({"type": "record", "name": "n.R", "fields": [{"name": "f", "type": inner}]}));
    let (node, inner) = (Node::new(), json!({"type": "fixed", "name": "F", "size": 1}));
    assert_eq!(node.add("a", outer(inner.clone())), node.add("b", outer(with(inner, json!({"namespace": "n"})))));
}

#[test]
fn a_look_up_ignores_blanks_and_the_order_of_attributes() {
    for format in ["AVRO", "JSON"] {
        let node = Node::new();
        node.add("s", json!({"schemaType": format, "schema": r#"{"type":"string","a":1,"b":2}"#}));
        let respelt = json!({"schemaType": format, "schema": r#"{ "b": 2, "a": 1, "type": "string" }"#});
        assert_eq!(node.post("/subjects/s/", respelt)["id"], 1);
    }
}

#[test]
fn protobuf_in_base64_is_served_as_text() {
    let (source, node) = (Node::new(), Node::new());
    source.add("s", protobuf("message M { optional int32 a = 1; map<string, int32> b = 2; }"));
    let serialized = source.get("/schemas/ids/1?format=serialized");
    assert!(!serialized["schema"].as_str().unwrap().contains(' '));
    assert_eq!(
        node.offer("s", serialized.clone())["schema"],
        serialized["schema"],
        "a descriptor is answered with one"
    );
    let text = node.get("/schemas/ids/1/schema").to_string();
    assert!(text.contains("optional int32 a = 1;") && !text.contains("oneof"), "{text}");
    assert_eq!(source.add("s", serialized), (1, 1));
}

#[test]
fn the_same_protobuf_twice_is_one_version() {
    let (node, schema) = (Node::new(), || protobuf("/* A note. */ message M { string a = 1; }"));
    assert_eq!([node.add("s", schema()), node.add("s", schema())], [(1, 1); 2]);
    assert_eq!(node.post("/subjects/s", schema())["version"], 1);
}

#[test]
fn a_schema_by_id_names_its_type() {
    let node = Node::new();
    node.add("p", protobuf("message M {}"));
    node.add("j", json_schema(json!({})));
    assert_eq!([1, 2].map(|id| node.get(&format!("/schemas/ids/{id}"))["schemaType"].take()), ["PROTOBUF", "JSON"]);
}

#[test]
fn a_well_known_import_needs_no_reference_and_a_message_may_contain_itself() {
    let text = r#"import "google/protobuf/timestamp.proto"; message M { google.protobuf.Timestamp at = 1; M m = 2; }"#;
    assert_eq!(Node::new().add("s", protobuf(text)), (1, 1));
}

#[test]
fn id_is_no_keyword_in_a_recent_draft() {
    let schema = json!({"$schema": "https://json-schema.org/draft/2020-12/schema", "id": {"type": "integer"}});
    assert_eq!(Node::new().add("s", json_schema(schema)), (1, 1));
}

#[test]
fn a_list_of_types_is_compared_with_any_of() {
    let node = Node::new();
    node.add("s", json_schema(json!({"type": ["string", "null"]})));
    let any_of = json_schema(json!({"anyOf": [{"type": "string"}, {"type": "null"}]}));
    assert_eq!(node.post("/compatibility/subjects/s/versions/1", any_of), json!({"is_compatible": true}));
}

#[test]
fn a_new_nullable_field_needs_a_default() {
    let node = Node::new();
    node.add("s", record(json!([])));
    let refusal = node.offer("s", record(json!([{"name": "note", "type": ["null", "string"]}])));
    assert_refused(refusal.clone(), 40901, "READER_FIELD_MISSING_DEFAULT_VALUE");
    assert_refused(refusal, 40901, "/note");
}

#[test]
fn an_enum_without_a_default_keeps_its_symbols() {
    let (node, of) = (Node::new(), |symbols: &[&str]| avro(json!({"type": "enum", "name": "E", "symbols": symbols})));
    node.add("s", of(&["A", "B"]));
    assert_refused(node.offer("s", of(&["A"])), 40901, "MISSING_ENUM_SYMBOLS");
}

#[test]
fn a_test_and_a_registration_agree_at_every_level() {
    let optional = |kind: &str, default: Value| record(json!([{"name": "a", "type": kind, "default": default}]));
    // Against the first version: a wider type, and a narrower one. Against the second: a field without a default.
    let candidates =
        [optional("double", json!(0)), optional("int", json!(0)), record(json!([{"name": "b", "type": "int"}]))];
    for (level, verdicts) in [
        ("NONE", [true, true, true]),
        ("BACKWARD", [true, true, false]),
        ("BACKWARD_TRANSITIVE", [true, false, false]),
        ("FORWARD", [true, true, true]),
        ("FORWARD_TRANSITIVE", [false, true, true]),
        ("FULL", [true, true, false]),
        ("FULL_TRANSITIVE", [false, false, false]),
    ] {
        for (candidate, passes) in candidates.iter().zip(verdicts) {
            let node = Node::new();
            node.put("/config", json!({"compatibility": level}));
            node.add("s", optional("long", json!(0)));
            node.add("s", record(json!([])));
            let tested = node.post("/compatibility/subjects/s/versions?verbose=true", candidate.clone());
            assert!(
                tested["is_compatible"] == passes && (tested["messages"] == json!([])) == passes,
                "{level} {tested}"
            );
            assert_eq!(node.offer("s", candidate.clone())["id"] == 3, passes, "{level} {candidate}");
        }
    }
}

#[test]
fn another_version_of_a_reference_makes_another_schema() {
    let node = Node::new();
    node.add("inner", numbered(1));
    node.add("inner", numbered(2));
    assert_eq!([1, 2, -1].map(|it| node.add("s", referring("O", "R", "inner", it))), [(3, 1), (4, 2), (4, 2)]);
}

#[test]
fn a_reference_finds_what_another_node_has_just_registered() {
    let node = Node::new();
    assert_refused(node.offer("s", referring("O", "R", "inner", 1)), 42201, "No schema reference found");
    node.peer().add("inner", numbered(1));
    assert_eq!(node.add("s", referring("O", "R", "inner", 1)), (2, 1));
}

#[test]
fn a_target_can_be_deleted_once_its_referrer_is() {
    let node = Node::new();
    node.add("inner", numbered(1));
    node.add("s", referring("O", "R", "inner", 1));
    assert_eq!(node.get("/subjects/inner/versions/1/referencedby"), json!([2]));
    for path in ["/subjects/inner", "/subjects/inner/versions/1"] {
        assert_refused(node.delete(path), 42206, "One or more references exist");
    }
    node.delete("/subjects/s");
    assert_eq!(node.delete("/subjects/inner"), json!([1]));
    assert_eq!(node.offer("t", referring("O", "R", "inner", 1))["error_code"], 42201);
}

#[test]
fn a_soft_deleted_subject_goes_on_with_new_numbers() {
    let node = Node::new();
    node.add("s", numbered(1));
    node.delete("/subjects/s");
    assert_eq!(node.add("s", avro(json!("int"))), (2, 2));
    assert_eq!(node.peer().get("/subjects/s/versions"), json!([2]));
}

#[test]
fn a_subject_without_a_live_version_is_not_listed() {
    let node = Node::new();
    node.put("/config/configured", json!({"compatibility": "NONE"}));
    node.add("deleted", numbered(1));
    node.delete("/subjects/deleted/versions/1");
    assert_eq!([node.get("/subjects"), node.get("/subjects?deleted=true")], [json!([]), json!(["deleted"])]);
}

#[test]
fn the_referrers_of_an_unknown_version_are_an_error() {
    let node = Node::new();
    node.add("s", numbered(1));
    assert_refused(node.get("/subjects/t/versions/1/referencedby"), 40401, "Subject 't' not found.");
    assert_refused(node.get("/subjects/s/versions/2/referencedby"), 40402, "Version 2 not found.");
}

#[test]
fn an_import_can_be_repeated() {
    let (node, body) = (Node::new(), || with(numbered(1), json!({"id": 7, "version": 3})));
    node.put("/mode", json!({"mode": "IMPORT"}));
    assert_eq!([node.add("s", body()), node.add("s", body())], [(7, 3); 2]);
}

#[test]
fn no_restart_and_no_compaction_frees_an_id() {
    let mut node = Node::new();
    for id in 1..5 {
        for subject in ["s", ":.c:s"] {
            assert_eq!(node.add(subject, numbered(1)), (id, 1));
            node.purge(&format!("/subjects/{subject}"));
        }
        node.log.lock().compact();
        node = node.peer();
    }
}

#[test]
fn a_log_may_end_with_a_bad_record_or_a_marker() {
    let node = Node::new().adopting();
    node.log.lock().push_version(stored("s", 1, 1, numbered(1)));
    node.log.lock().push("{", Some("}"));
    assert_eq!(node.peer().get("/subjects"), json!(["s"]));
    node.log.lock().end += 1;
    assert_eq!(node.add("s", numbered(2)), (2, 2));
}

#[test]
fn a_tombstone_without_a_soft_delete_clears_every_index() {
    let node = Node::new();
    node.add("inner", numbered(1));
    let guid = node.offer("s", referring("O", "R", "inner", 1))["guid"].take();
    node.log.lock().push(&schema_key(&json!("s"), &json!(1)), None);
    assert_eq!(node.get("/subjects/inner/versions/1/referencedby"), json!([]));
    assert_eq!(node.get("/schemas/ids/2")["error_code"], 40403);
    assert_eq!(node.get(&format!("/schemas/guids/{}", guid.as_str().unwrap()))["error_code"], 40403);
    assert_eq!(node.add("s", referring("O", "R", "inner", 1)), (3, 1));
}

#[test]
fn minus_one_is_the_latest_version_and_a_subject_may_have_a_slash() {
    let node = Node::new();
    node.add("a%2Fb", numbered(1));
    node.add("a%2Fb", numbered(2));
    let latest = node.get("/subjects/a%2Fb/versions/-1");
    assert_eq!((&latest["subject"], &latest["version"]), (&json!("a/b"), &json!(2)));
}

#[test]
fn each_error_has_its_own_code_and_two_fields() {
    let node = Node::new();
    node.add("s", numbered(1));
    let text_of = |bytes| json!({"schema": "x".repeat(bytes)}).to_string();
    for (line, body, code) in [
        ("GET /nothing", "", 404),
        ("GET /schemas/ids/x", "", 404),
        ("PUT /subjects", "", 405),
        ("GET /subjects?limit=x", "", 400),
        ("GET /schemas/ids/9/versions", "", 40403),
        ("GET /schemas/guids/x", "", 40403),
        ("GET /subjects/s/versions/0", "", 42202),
        ("GET /subjects/s/versions/2147483648", "", 42202),
        ("POST /subjects/t", r#"{"schema":"\"int\""}"#, 40401),
        ("POST /subjects/s", r#"{"schema":"\"int\""}"#, 40403),
        ("POST /compatibility/subjects/t/versions/1", r#"{"schema":"\"int\""}"#, 40402),
        ("POST /subjects/s/versions", "", 422),
        ("POST /subjects/s/versions", "{", 400),
        ("POST /subjects/s/versions", "[]", 400),
        ("POST /subjects/s/versions", &format!("{{\"ruleSet\":{}", "[".repeat(100_000)), 400),
        ("POST /subjects/s/versions", "{}", 42201),
        ("POST /subjects/s/versions", &text_of(1), 42201),
        ("POST /subjects/s/versions", &text_of(1_000_001), 42209),
        ("POST /subjects/s/versions", &" ".repeat(3_000_001), 42209),
        ("POST /subjects/s/versions", &json!({"ruleSet": text_of(300_000)}).to_string(), 42209),
        ("POST /subjects/s/versions", r#"{"schema":"{}","schemaType":"XML"}"#, 42201),
        ("POST /subjects/t/versions", r#"{"schema":"\"int\"","version":2}"#, 42201),
        ("POST /subjects/t/versions", r#"{"schema":"\"int\"","ruleSet":{"domainRules":[{}]}}"#, 42210),
        ("POST /subjects/a%00/versions", r#"{"schema":"\"int\""}"#, 42208),
        ("POST /subjects/:.c:/versions", r#"{"schema":"\"int\""}"#, 42208),
        (&format!("PUT /config/{}", "s".repeat(1025)), "{}", 42208),
        ("PUT /config", r#"{"compatibility":"SIDEWAYS"}"#, 42203),
        ("PUT /mode", r#"{"mode":1}"#, 42204),
    ] {
        assert_eq!(node.send(line, body)["error_code"], code, "{line} {body:.80}");
    }
}

#[test]
fn a_schema_that_reaches_two_versions_of_a_type_is_rejected_and_can_still_be_imported() {
    let node = Node::new();
    node.add("r", numbered(1));
    node.add("line", referring("Line", "R", "r", 1));
    node.add("r", numbered(2));
    let references =
        json!([{"name": "Line", "subject": "line", "version": 1}, {"name": "R", "subject": "r", "version": 2}]);
    let order = with(referring("Order", "Line", "line", 1), json!({"references": references}));
    assert_refused(node.offer("order", order.clone()), 42201, "version 2 of r (in this schema) and version 1 of r");
    node.put("/mode/order", json!({"mode": "IMPORT"}));
    assert_eq!(node.add("order", with(order.clone(), json!({"id": 9}))), (9, 1));
    node.delete("/mode/order");
    assert_eq!(node.add("order", order), (9, 1));
}

#[test]
fn a_byte_order_mark_and_numbers_in_quotes_are_accepted() {
    let node = Node::new();
    assert_eq!(node.send("POST /subjects/r/versions", &format!("\u{feff}{}", numbered(1)))["id"], 1);
    let quoted = json!({"version": "1", "references": [{"name": "R", "subject": "r", "version": "1"}]});
    assert_eq!(node.add("line", with(referring("Line", "R", "r", 1), quoted)), (2, 1));
}

#[test]
fn an_empty_config_is_answered_with_the_level_that_applies() {
    let node = Node::new();
    assert_eq!(node.put("/config", json!({})), json!({"compatibility": "BACKWARD"}));
    node.put("/config", json!({"compatibility": "FULL"}));
    assert_eq!(node.put("/config/s", json!({})), json!({"compatibility": "FULL"}));
}
