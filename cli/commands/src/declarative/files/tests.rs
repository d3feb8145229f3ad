use weir_json::tree::Tree;

use super::*;

fn parse(bytes: &[u8]) -> Result<Declaration, Mistake> {
    let mut declaration = Declaration::default();
    add_file(&mut declaration, Path::new("f.yaml"), bytes).map(|()| declaration)
}

pub(crate) fn declare(text: &str) -> Declaration {
    parse(text.as_bytes()).unwrap()
}

fn items(bytes: &[u8]) -> Vec<String> {
    parse(bytes).unwrap().items.keys().map(ToString::to_string).collect()
}

#[track_caller]
fn check_mistake(text: &str, expected: &str) {
    let message = parse(text.as_bytes()).unwrap_err().to_string();
    assert!(message.contains(expected) && !message.contains("hunter2"), "{message}");
}

#[test]
fn names_are_text_and_the_file_is_in_utf8() {
    let text = "\u{feff}topics:\r\n- name: no\r\n- name: 010\r\n---\r\n";
    let wide = Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes));
    assert_eq!(items(text.as_bytes()), ["topic 010", "topic no"]);
    assert!(parse(&wide).unwrap_err().to_string().contains("not in UTF-8"));
}

#[test]
fn an_own_key_overrides_a_merged_one() {
    let found = items(b"topics: [&a {name: a, settings: {k: 1}}, {<<: *a, name: b}]");
    assert_eq!(found, ["topic a", "topic b", "setting k of topic a", "setting k of topic b"]);
}

#[test]
fn a_mistake_names_file_line_and_key() {
    check_mistake("topics:\n- name: a\n  partition: 1", "f.yaml:3: partition: unknown key; did you mean partitions?");
    check_mistake("topics:\n- name: a\n  partitions: 010", "f.yaml:3: partitions: invalid number");
    check_mistake("topics:\n- name: a\n  name: b", "f.yaml:3: name: the key appears twice");
    check_mistake("topics:\n- name: a\n- name: a", "f.yaml:3: name: topic a is also declared at f.yaml:2");
    check_mistake("topics:\n- name:\n", "f.yaml:2: name: the value is missing");
    check_mistake("apiVersion: v1\nkind: KafkaTopik", "f.yaml:2: kind: unknown kind; did you mean KafkaTopic?");
    check_mistake("topics: [{name: __weir_apply}]", "internal topic");
}

#[test]
fn a_secret_in_a_file_is_rejected_and_not_repeated() {
    check_mistake("users: [{name: a, password: hunter2}]", "password: a secret needs one source");
    check_mistake("users: [{name: a, password:hunter2}]", "password: a colon and a space");
    check_mistake("users: [{name: a, password: *hunter2}]", "invalid YAML");
    check_mistake("settings: {listener.name.a.ssl.key.password: hunter2}", "a secret setting");
    check_mistake("deliveries: [{name: a, options: {bearer-token-file: hunter2}}]", "a secret needs one source");
}

#[test]
fn nesting_and_aliases_are_bounded() {
    check_mistake(&"- ".repeat(100), "levels are nested");
    let tenfold = (1..9).map(|level| format!("- &a{level} [{}]\n", format!("*a{} ,", level - 1).repeat(10)));
    check_mistake(&format!("- &a0 x\n{}", String::from_iter(tenfold)), "aliases copy more than");
}

#[test]
fn the_published_schema_has_the_keys_that_are_read() {
    let text = include_str!("../../../../../docs/reference/apply.schema.json");
    let Tree(schema) = serde_json::from_str(text).unwrap();
    for section in native::SECTIONS {
        let keys = schema["properties"][section.name]["items"]["properties"].as_object().unwrap();
        assert_eq!(keys.len(), section.keys.len(), "{}", section.name);
        assert!(section.keys.iter().all(|key| keys.contains_key(*key)), "{}", section.name);
    }
}
