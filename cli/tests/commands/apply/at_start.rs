//! `weir serve --apply`.

use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::commands::{CommandOutput, weir};

fn serve(home: &TempDir, text: &str) -> Command {
    fs::write(home.path().join("f.yaml"), text).unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.args(["serve", "--temporary", "--apply", "f.yaml"]).current_dir(home).env("TMPDIR", home.path());
    command
}

#[test]
fn a_temporary_broker_has_its_items_when_it_prints_its_addresses() {
    let home = TempDir::new().unwrap();
    let text = "cluster: production\n\
                topics: [{name: orders, replicationFactor: 3, settings: {remote.storage.enable: true}}]\n\
                acls: [{principal: bob, topic: orders, allow: read}]\n\
                queues: [{name: orders}]\nschemas: [{subject: s, type: json, schema: '{}'}]";
    let mut command = serve(&home, text);
    let mut broker = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    let line = BufReader::new(broker.stdout.take().unwrap()).lines().next().unwrap().unwrap();
    let addresses: Value = serde_json::from_str(&line).unwrap();
    let listed = weir(addresses["bootstrap"].as_str().unwrap(), "queue list", b"");
    broker.kill().unwrap();
    broker.wait().unwrap();
    listed.said(0, &["orders"]);
}

#[test]
fn a_temporary_broker_ends_if_its_files_cannot_be_applied() {
    let home = TempDir::new().unwrap();
    for text in ["topic: []", "topics: [{name: a, settings: {retention.ms: soon}}]"] {
        CommandOutput::from(serve(&home, text).output().unwrap()).failed(1, &["f.yaml:1"]);
    }
}

#[test]
fn a_shorter_log_has_no_lines_of_openraft_unless_its_filter_names_it() {
    let home = TempDir::new().unwrap();
    for (filter, has_lines) in [("warn", false), ("info", false), ("warn,openraft=info", true)] {
        // The mistake ends the broker once it is up.
        let output = CommandOutput::from(serve(&home, "topic: []").env("WEIR_LOG", filter).output().unwrap());
        assert_eq!(output.err.contains("openraft"), has_lines, "{output:?}");
    }
}
