//! Configs, modes, metadata and rule sets.

use super::node::Node;
use super::*;

#[test]
fn a_config_is_merged_with_the_stored_one_and_falls_back_to_the_global_one() {
    let (node, level) = (Node::new(), |name| json!({"compatibilityLevel": name}));
    assert_eq!(node.get("/config"), level("BACKWARD"));
    assert_eq!(node.put("/config", json!({"compatibility": "full"})), json!({"compatibility": "FULL"}));
    assert_eq!(node.get("/config/s")["error_code"], 40408);
    assert_eq!(node.get("/config/s?defaultToGlobal=true"), level("FULL"));
    node.put("/config/s", json!({"compatibility": "NONE"}));
    assert_eq!(node.put("/config/s", json!({"normalize": true, "alias": null})), json!({"normalize": true}));
    assert_eq!(node.delete("/config/s"), with(level("NONE"), json!({"normalize": true})));
    assert_eq!(node.delete("/config/s")["error_code"], 40401);
    assert_eq!([node.delete("/config"), node.get("/config")], [level("FULL"), level("BACKWARD")]);
    node.put("/config", level("FORWARD"));
    assert_eq!(node.get("/config"), level("FORWARD"));
}

#[test]
fn the_parameter_or_the_config_normalizes() {
    let (node, unsorted) = (Node::new(), || protobuf("message M { int32 b = 2; int32 a = 1; }"));
    node.add("s", protobuf("message M { int32 a = 1; int32 b = 2; }"));
    assert_eq!(node.post("/subjects/s?normalize=true", unsorted())["id"], 1);
    assert_eq!(node.add("t", unsorted()).0, 2);
    node.put("/config", json!({"normalize": true}));
    assert_eq!(node.add("u", unsorted()).0, 1);
}

#[test]
fn an_alias_stands_for_its_subject_until_it_is_emptied() {
    let node = Node::new();
    node.put("/config/short", json!({"alias": "long"}));
    node.add("short", numbered(1));
    assert_eq!(node.get("/subjects/short/versions/1")["subject"], "long");
    node.put("/config/short", json!({"alias": ""}));
    assert_eq!(node.get("/subjects/short/versions")["error_code"], 40401);
}

#[test]
fn a_config_can_let_a_refused_schema_pass() {
    let major = |body, number: i32| with(body, json!({"metadata": {"properties": {"major": number}}}));
    let open = |properties| json_schema(json!({"type": "object", "properties": properties}));
    for (first, second, config) in [
        (major(numbered(1), 1), major(avro(json!("int")), 2), json!({"compatibilityGroup": "major"})),
        (open(json!({})), open(json!({"a": {"type": "string"}})), json!({"compatibilityPolicy": "lenient"})),
        (
            numbered(1),
            record(json!([{"name": "f1", "type": "int", "default": []}])),
            json!({"validateNewSchemas": false}),
        ),
    ] {
        let node = Node::new();
        node.add("s", first);
        assert!(node.offer("s", second.clone())["id"].is_null(), "{config}");
        node.put("/config/s", config);
        assert_eq!(node.add("s", second), (2, 2));
    }
}

#[test]
fn validate_fields_enforces_reserved_names_at_any_level() {
    let reserving = |body, names| with(body, json!({"metadata": {"properties": {"confluent:reserved": names}}}));
    let node = Node::new();
    node.add("lax", reserving(numbered(1), "f1"));
    node.put("/config/s", json!({"validateFields": true, "compatibility": "NONE"}));
    assert_refused(node.offer("s", reserving(numbered(1), "f1")), 40901, "conflicts with the reserved field f1");
    node.add("s", reserving(numbered(1), "f2, old"));
    assert_refused(node.offer("s", numbered(2)), 40901, "conflicts with the reserved field f2");
    assert_refused(node.offer("s", reserving(numbered(1), "f2")), 40901, "reserved field old removed");
    for route in ["/compatibility/subjects/s/versions", "/compatibility/subjects/s/versions/1"] {
        assert_eq!(node.post(route, numbered(2))["is_compatible"], false);
    }
    assert_eq!(node.add("s", reserving(numbered(1), "f2, old, older")).1, 2);
}

#[test]
fn metadata_and_rules_are_part_of_a_schema_and_are_inherited() {
    let node = Node::new();
    let rules = json!({"domainRules": [{"name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT"}]});
    let annotations = json!({"metadata": {"properties": {"owner": "a"}, "tags": {"R.f1": ["PII"]}}, "ruleSet": rules});
    node.add("s", numbered(1));
    assert_eq!(node.add("s", annotations.clone()), (2, 2));
    let mut respelt = with(numbered(1), annotations.clone());
    respelt["ruleSet"]["domainRules"][0]["disabled"] = json!(false);
    assert_eq!([respelt, numbered(2), numbered(2)].map(|it| node.add("s", it).1), [2, 3, 3]);
    let heir = node.peer().get("/schemas/ids/3");
    assert_eq!(with(heir.clone(), annotations), heir);

    let bare = node.offer("s", with(numbered(3), json!({"metadata": {}, "ruleSet": {}})));
    assert!(bare["version"] == 4 && bare["metadata"].is_null() && bare["ruleSet"].is_null(), "{bare}");
    assert_eq!(node.get("/subjects/s/metadata?key=owner&value=a")["version"], 3);
    assert_eq!(node.get("/subjects/s/metadata?key=owner&value=a&key=b&value=c")["error_code"], 40403);
}

#[test]
fn the_annotations_of_a_request_lie_between_the_defaults_and_the_overrides() {
    let (node, rule) = (Node::new(), |name, doc| json!({"name": name, "doc": doc}));
    let config = json!({
        "defaultMetadata": {"properties": {"a": "default", "b": "default"}},
        "overrideMetadata": {"properties": {"c": "override"}},
        "defaultRuleSet": {"domainRules": [rule("a", "default")]},
        "overrideRuleSet": {"domainRules": [rule("c", "override")]},
    });
    assert_eq!(node.put("/config", config.clone()), config);
    let own =
        json!({"metadata": {"properties": {"b": "own", "c": "own"}}, "ruleSet": {"domainRules": [rule("c", "own")]}});
    let answer = node.offer("s", with(numbered(1), own));
    assert_eq!(answer["metadata"]["properties"], json!({"a": "default", "b": "own", "c": "override"}));
    assert_eq!(answer["ruleSet"]["domainRules"], json!([rule("a", "default"), rule("c", "override")]));
}

#[test]
fn a_read_only_scope_returns_known_schemas_and_takes_no_change() {
    let (node, mode) = (Node::new(), |name| json!({"mode": name}));
    node.add("s", numbered(1));
    assert_eq!([node.get("/mode"), node.put("/mode", mode("readonly"))], [mode("READWRITE"), mode("READONLY")]);
    assert_eq!(node.get("/mode/s")["error_code"], 40409);
    assert_eq!(node.get("/mode/s?defaultToGlobal=true"), mode("READONLY"));
    assert_eq!(node.add("s", numbered(1)), (1, 1));
    for line in ["POST /subjects/s/versions", "DELETE /subjects/s", "DELETE /subjects/s/versions/1", "PUT /config/s"] {
        assert_refused(node.send(line, &numbered(2).to_string()), 42205, "Subject s is in read-only mode");
    }
    node.put("/mode/s", mode("READWRITE"));
    node.add("s", numbered(2));
    node.put("/mode", mode("READONLY_OVERRIDE"));
    assert_eq!(node.offer("s", numbered(3))["error_code"], 42205);
    assert_eq!(node.delete("/mode/s"), mode("READWRITE"));
}

#[test]
fn an_import_chooses_ids_and_versions_and_overwrites_none() {
    let (node, at) = (Node::new(), |body, id: i32, version: i32| with(body, json!({"id": id, "version": version})));
    assert_refused(node.offer("s", at(numbered(1), 9, 5)), 42205, "not in import mode");
    node.put("/mode/s", json!({"mode": "IMPORT"}));
    assert_refused(node.offer("s", numbered(1)), 42205, "needs an id");
    assert_eq!([node.add("s", at(numbered(1), 9, 5)), node.add("s", at(avro(json!("int")), 4, 2))], [(9, 5), (4, 2)]);
    assert_refused(node.offer("s", at(numbered(2), 9, 6)), 42205, "Overwrite new schema with id 9");
    assert_refused(node.offer("s", at(numbered(2), 10, 5)), 42205, "Version 5 has another schema");
    assert_refused(node.offer("s", at(numbered(1), 10, 5)), 42207, "with id 9 instead of input id 10");
    assert_eq!(node.add("t", numbered(2)), (10, 1));

    node.add("s", at(numbered(3), i32::MAX, i32::MAX));
    assert_refused(node.offer("t", numbered(4)), 42205, "highest possible id");
    assert_refused(node.offer("s", at(numbered(4), 11, 0)), 42205, "highest possible version");
}

#[test]
fn an_import_needs_an_empty_scope_and_clears_it_unless_it_is_forced() {
    for (path, kept) in [("/mode", json!([])), ("/mode?force=true", json!(["s"]))] {
        let (node, import) = (Node::new(), || json!({"mode": "IMPORT"}));
        node.add("s", numbered(1));
        assert_refused(node.put("/mode", import()), 42205, "Cannot import since found existing subjects");
        node.delete("/subjects/s");
        assert_eq!(node.put(path, import()), import());
        assert_eq!(node.get("/subjects?deleted=true"), kept);
    }
}

#[test]
fn a_request_without_metadata_finds_its_version_after_the_metadata_has_changed() {
    let (node, owned) =
        (Node::new(), |number, owner| with(numbered(number), json!({"metadata": {"properties": {"owner": owner}}})));
    assert_eq!([owned(1, "a"), numbered(2), owned(3, "b"), numbered(2)].map(|it| node.add("s", it).1), [1, 2, 3, 2]);
    node.put("/config", json!({"overrideMetadata": {"properties": {"owner": "c"}}}));
    assert_eq!(node.post("/subjects/s", numbered(2))["version"], 2);
    assert_eq!(node.add("s", numbered(2)), (4, 4));
}

#[test]
fn only_an_import_keeps_a_given_guid() {
    let (node, guid) = (Node::new(), "00000000-0000-0000-0000-000000000007");
    assert_ne!(node.offer("t", with(numbered(1), json!({"guid": guid})))["guid"], guid);
    node.put("/mode/s", json!({"mode": "IMPORT"}));
    node.add("s", with(numbered(2), json!({"id": 2, "guid": guid})));
    assert_eq!(node.peer().get("/schemas/ids/2")["guid"], guid);
    assert_refused(node.offer("s", with(numbered(3), json!({"id": 3, "guid": guid}))), 42205, "names another schema");
}
