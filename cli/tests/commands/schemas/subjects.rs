//! The life of a subject.

use serde_json::json;
use weir_wait::{matching, until};

use super::other_registry::{OtherRegistry, error};
use super::{Shell, start};

#[test]
fn a_subject_is_registered_shown_compared_and_deleted() {
    let (_broker, shell) = start();
    shell.weir("schema register a/b-value 1.avsc").printed("registered version 1 of a/b-value with id 1\n");
    shell.write("saved", shell.weir("schema get a/b-value").out);
    shell
        .weir("schema register a/b-value saved")
        .printed("a/b-value has this schema already, as version 1 with id 1\n");
    shell.weir("schema diff a/b-value saved").printed("version 1 of a/b-value and saved are the same\n");
    shell.weir("schema get a/b").failed(1, &["did you mean a/b-value?"]);
    shell.prepare(&["schema register a/b-value 2.avsc"]);
    shell.weir("schema list").printed("SUBJECT    VERSION  ID  TYPE  STATE\na/b-value        2   2  AVRO  live\n");
    // A Tab gives up early on a busy machine, so it is pressed again.
    let tab = || shell.command("-- 'weir schema get a' a").env("_WEIR_COMPLETE", "bash").output().unwrap().stdout;
    assert_eq!(until("a completion", || matching(tab(), |names| !names.is_empty())), b"a/b-value\n");

    let diff = shell.weir("schema diff a/b-value").out;
    assert!(diff.contains("\n+    {\"name\": \"note\"") && diff.contains("(backward): yes"), "{diff}");
    let diff = shell.weir("schema diff a/b-value id:1 breaking.avsc -o json").json();
    assert!(diff["breaks_backward"][0].as_str().unwrap().contains("price"), "{diff}");

    shell.weir("schema delete a/b-value 1").printed("deleted version 1 of a/b-value\n");
    let all = shell.weir("schema list --all -o json").json();
    assert_eq!([&all[0]["deleted"], &all[1]["deleted"]], [true, false]);
    shell.prepare(&["schema get --id 1", "schema delete a/b-value", "schema delete a/b-value --permanent"]);
    shell.weir("schema get --id 1").failed(1, &["40403"]);
    shell.weir("schema delete a/b-value --if-exists").printed("there was no subject a/b-value\n");
}

#[test]
fn a_changed_decimal_and_an_unchecked_pattern_pass_with_a_warning() {
    let (_broker, shell) = start();
    let decimal = |scale| json!({"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": scale});
    for (kind, old, new, warning) in [
        ("avro", decimal(2), decimal(4), "warning: at /, decimal(9, 2) becomes decimal(9, 4)"),
        ("json", json!({"pattern": r"(a)\1", "title": "old"}), json!({"pattern": r"(a)\1"}), r"'(a)\1' is not checked"),
    ] {
        shell.write("file", old.to_string());
        shell.prepare(&[&format!("schema register {kind} file --type {kind}")]);
        shell.write("file", new.to_string());
        for command in ["check", "diff", "register"] {
            let output = shell.weir(&format!("schema {command} {kind} file --type {kind}"));
            assert!(output.code == Some(0) && output.err.contains(warning), "{command}: {output:?}");
        }
    }
}

#[test]
fn a_check_follows_the_level_and_tells_a_no_from_a_failure() {
    let (_broker, shell) = start();
    shell.write("invalid.avsc", r#"{"type":"nothing"}"#);
    let status = |file: &str| shell.weir(&format!("schema check s {file}")).code.unwrap();
    assert_eq!(["breaking.avsc", "invalid.avsc"].map(status), [0, 3]);
    shell.prepare(&["schema register s 1.avsc"]);
    assert_eq!(["2.avsc", "breaking.avsc", "missing.avsc", "2.avsc --against 7"].map(status), [0, 3, 1, 1]);
    assert!(shell.weir("schema check s breaking.avsc").out.contains("MISSING_DEFAULT_VALUE (/price): "));
    shell.weir("schema register s breaking.avsc").failed(1, &["price", "weir schema diff"]);
    shell.prepare(&["schema register topic-value 1.avsc"]);
    shell.weir("schema check topic breaking.avsc").failed(1, &["topic-value"]);

    shell.prepare(&["schema config s --level NONE --mode readonly"]);
    assert_eq!(status("breaking.avsc"), 0);
    shell.weir("schema register s breaking.avsc").failed(1, &["42205"]);
    shell
        .weir("schema config s --unset mode")
        .printed("SETTING  VALUE      INHERITED\nlevel    NONE       -\nmode     READWRITE  yes\n");
}

#[test]
fn a_check_waits_for_a_busy_registry_does_with_few_routes_and_never_passes_at_a_wrong_url() {
    let mut is_loading = true;
    let other = OtherRegistry::start(move |line| match line {
        "POST /compatibility/subjects/s/versions/latest" if std::mem::take(&mut is_loading) => error(503, 50003),
        "POST /compatibility/subjects/s/versions/latest" => Some((200, json!({ "is_compatible": false }))),
        _ => error(404, 404),
    });
    let status = |path| Shell::with(&[]).weir(&format!("schema check s 1.avsc --registry {}{path}", other.url)).code;
    assert_eq!(["", "/wrong"].map(status), [Some(3), Some(1)]);
}
