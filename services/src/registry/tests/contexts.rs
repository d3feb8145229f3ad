//! Contexts: their names, their ids and their settings.

use super::node::Node;
use super::*;

#[test]
fn each_context_counts_its_ids_and_a_subject_chooses_among_them() {
    let node = Node::new();
    assert_eq!([node.add(":.:a", numbered(1)), node.add(":.c:b", numbered(2))], [(1, 1); 2]);
    assert_eq!(node.post("/contexts/c/subjects/d/versions", referring("O", "R", "b", 1))["id"], 2);
    for (path, subject) in [
        ("/schemas/ids/1", "a"),
        ("/schemas/ids/1?subject=unknown", "a"),
        ("/schemas/ids/1?subject=b", ":.c:b"),
        ("/schemas/ids/1?subject=:.c:", ":.c:b"),
        ("/contexts/.c/schemas/ids/1?subject=a", ":.c:b"),
    ] {
        assert_eq!(node.get(path)["subject"], subject, "{path}");
    }
    assert_refused(node.get("/schemas/ids/2"), 40403, "Schema 2 not found");
    for (path, expected) in [
        ("/subjects", json!([":.c:b", ":.c:d", "a"])),
        ("/subjects?subjectPrefix=:.:", json!(["a"])),
        ("/subjects?subjectPrefix=:*:b", json!([":.c:b"])),
        ("/contexts/.c/subjects", json!([":.c:b", ":.c:d"])),
        ("/contexts", json!([".", ".c"])),
        ("/contexts?contextPrefix=.c", json!([".c"])),
    ] {
        assert_eq!(node.get(path), expected, "{path}");
    }
}

#[test]
fn the_settings_of_a_context_apply_to_its_subjects_alone() {
    let node = Node::new();
    node.put("/contexts/.c/config", json!({"compatibility": "NONE"}));
    node.put("/mode/:.c:", json!({"mode": "READONLY"}));
    for (subject, level, mode) in [(":.c:s", "NONE", "READONLY"), (":.cd:s", "BACKWARD", "READWRITE")] {
        assert_eq!(node.get(&format!("/config/{subject}?defaultToGlobal=true"))["compatibilityLevel"], level);
        assert_eq!(node.get(&format!("/mode/{subject}?defaultToGlobal=true"))["mode"], mode);
    }
}

#[test]
fn only_an_empty_context_is_deleted_and_its_ids_stay_used() {
    let node = Node::new();
    node.add(":.c:s", numbered(1));
    assert_eq!(node.delete("/contexts/.c")["error_code"], 42211);
    node.purge("/subjects/:.c:s");
    assert_eq!(node.delete("/contexts/.c"), "");
    assert_eq!(node.get("/contexts"), json!(["."]));
    assert_eq!(node.add(":.c:s", numbered(2)), (2, 1));
}

#[test]
fn a_delivery_finds_an_id_in_the_context_of_its_topic() {
    let node = Node::new();
    assert_eq!([node.add("t-value", numbered(1)).0, node.add(":.eu:R", numbered(2)).0], [1, 1]);
    for (own, expected) in [("t-value", "t-value"), (":.eu:t-value", ":.eu:R")] {
        let own = [own.to_owned()];
        let found = node.runtime.block_on(node.registry.holders(weir_schema::frame::SchemaId::Number(1), &own));
        assert_eq!(&*found.unwrap().1[0].subject, expected);
    }
}
