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
    let text = "topics: [{name: orders, replicationFactor: 3, settings: {remote.storage.enable: true}}]\n\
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
