//! `weir schema import`.

use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use serde_json::json;
use weir_wait::PATIENCE;

use super::other_registry::{Answer, OtherRegistry, error};
use super::{Shell, register_with_rules, start};

#[test]
fn an_import_makes_an_equal_registry_and_may_be_repeated() {
    let ((old_broker, old), (_broker, new)) = (start(), start());
    old.prepare(&[
        "schema register gone text.avsc",
        "schema register orders 1.avsc",
        "schema register orders 2.avsc",
        "schema register money money.proto",
        "schema register bills bill.proto --reference money.proto=money",
        "schema register :.eu:events event.json",
        "schema delete gone --permanent",
        "schema delete orders 1",
        "schema config --level full",
        "schema config :.eu: --level forward",
        "schema config orders --level none",
    ]);
    register_with_rules(&old_broker, "secret");
    let import = format!("schema import {}", old_broker.web_url());
    let compare = || {
        for line in
            ["list --all", "get secret", "get bills 1", "get orders 1", "config", "config orders", "config :.eu:"]
        {
            let line = format!("schema {line} -o json");
            assert_eq!(new.weir(&line).json(), old.weir(&line).json(), "{line}");
        }
    };
    assert!(new.weir(&format!("{import} --dry-run")).out.contains("would import versions: 6 new"));
    new.weir("schema list --all -o json").printed("[]\n");
    new.weir(&import).printed("imported versions: 6 new, 0 there already, 1 soft-deleted; configs: 3\n");
    compare();
    new.weir(&import).printed("imported versions: 0 new, 6 there already, 0 soft-deleted; configs: 0\n");

    old.prepare(&["schema register orders breaking.avsc", "schema delete bills", "schema delete money"]);
    [&old, &new]
        .iter()
        .for_each(|it| it.prepare(&["schema config orders --mode readonly", "schema config --mode readonly"]));
    new.weir(&import).printed("imported versions: 1 new, 6 there already, 2 soft-deleted; configs: 0\n");
    compare();
}

#[test]
fn a_conflict_stops_the_import_before_it_writes_and_a_context_avoids_it() {
    let ((old_broker, old), (_broker, new)) = (start(), start());
    old.prepare(&[
        "schema register money money.proto",
        "schema register bills bill.proto --reference money.proto=money",
    ]);
    new.prepare(&["schema register orders 1.avsc"]);
    let (import, before) = (format!("schema import {}", old_broker.web_url()), new.weir("schema list").out);
    let refused = new.weir(&import);
    assert!(refused.code == Some(1) && refused.out.contains("id 1 is another schema here"), "{refused:?}");
    new.weir("schema list").printed(&before);
    new.prepare(&[&format!("{import} --into old")]);
    assert_eq!(new.weir("schema get :.old:bills -o json").json()["id"], 2);
}

/// A GUID that is no hash of its schema.
const GUID: &str = "00000000-0000-0000-0000-000000000008";

/// A registry that prints Avro in its own way, and has a schema that is none.
fn odd_source(line: &str) -> Answer {
    let body = match line {
        "GET /subjects" => json!(["bad", "good"]),
        "GET /subjects/bad/versions" => json!([3]),
        "GET /subjects/good/versions" => json!([3, 4]),
        "GET /subjects/bad/versions/3" => json!({ "id": 7, "schema": "{" }),
        "GET /subjects/good/versions/3" => {
            json!({ "id": 8, "guid": GUID, "schema": r#"{"type": "string"}"#, "references": null })
        }
        "GET /subjects/good/versions/4" => json!({ "id": 9, "schema": r#""string""#, "metadata": null }),
        _ => return error(404, 40408),
    };
    Some((200, body))
}

#[test]
fn a_refused_version_holds_up_neither_the_others_nor_the_end_of_the_mode() {
    let (source, (_broker, shell)) = (OtherRegistry::start(odd_source), start());
    shell.weir(&format!("schema import {}", source.url)).failed(1, &["cannot import version 3 of bad"]);
    assert_eq!(shell.weir(&format!("schema import {} --dry-run -o json", source.url)).json()["present"], 2);
    shell.prepare(&[&format!("schema get --id {GUID}")]);
    shell.weir("schema register orders 1.avsc").printed("registered version 1 of orders with id 10\n");
}

#[test]
fn an_interrupted_import_restores_the_mode_and_the_source_never_sees_the_login() {
    let source = OtherRegistry::start(odd_source);
    let target = OtherRegistry::start(|line| match line {
        "GET /subjects" => Some((200, json!([]))),
        "GET /mode" | "PUT /mode" => Some((200, json!({ "mode": "READONLY" }))),
        _ if line.starts_with("POST") => None,
        _ => error(404, 40408),
    });
    let shell = Shell::with(&[("WEIR_REGISTRY", &target.url), ("WEIR_USER", "a"), ("WEIR_PASSWORD", "b")]);
    let mut import = shell.command(&format!("schema import {}", source.url)).stderr(Stdio::null()).spawn().unwrap();
    while !target.requests.recv_timeout(PATIENCE).unwrap().line.starts_with("POST") {}
    kill_process(Pid::from_child(&import), Signal::TERM).unwrap();
    assert!(!import.wait().unwrap().success());
    let last = target.requests.try_iter().last().unwrap();
    assert_eq!((&*last.line, &*last.body, last.authorization.is_some()), ("PUT /mode", r#"{"mode":"READONLY"}"#, true));
    assert!(source.requests.try_iter().all(|it| it.line.starts_with("GET") && it.authorization.is_none()));
}

#[test]
fn an_import_warns_that_the_keys_of_encrypted_fields_are_not_copied() {
    let (broker, shell) = start();
    let remarks = || shell.weir(&format!("schema import {} --into copy --dry-run", broker.web_url())).err;
    shell.prepare(&["schema register plain 1.avsc"]);
    assert_eq!(remarks(), "");
    super::register_with_rules(&broker, "secret");
    assert!(remarks().contains("secret encrypt data, and their keys (/dek-registry) are not copied"));
}
