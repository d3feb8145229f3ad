//! `weir schema`, and records with schemas in `weir produce` and `weir consume`.

mod access;
mod import;
mod other_registry;
mod records;
mod subjects;
mod tree;

use std::fs;
use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tempfile::TempDir;
use weir_client::http::header::{CONTENT_TYPE, HeaderMap};
use weir_client::http::{HttpClient, Limits, Proxies, Request};
use weir_wait::PATIENCE;

use crate::broker::Broker;
use crate::commands::CommandOutput;

const FILES: [(&str, &str); 7] = [
    ("1.avsc", r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}"#),
    (
        "2.avsc",
        r#"{"type":"record","name":"Order","fields":[{"name":"id","type":"int"},
           {"name":"note","type":["null","string"],"default":null}]}"#,
    ),
    ("breaking.avsc", r#"{"type":"record","name":"Order","fields":[{"name":"price","type":"int"}]}"#),
    ("text.avsc", r#""string""#),
    ("event.json", r#"{"type":"object","required":["at"]}"#),
    ("money.proto", r#"syntax = "proto3"; package shop; message Money { int32 cents = 1; }"#),
    (
        "bill.proto",
        r#"syntax = "proto3"; package shop; import "money.proto"; message Other {} message Bill { Money sum = 1; }"#,
    ),
];

/// A user's directory with [`FILES`], and the variables of that user's shell.
struct Shell {
    home: TempDir,
    variables: Vec<(&'static str, String)>,
}

impl Shell {
    fn with(variables: &[(&'static str, &str)]) -> Self {
        let variables = variables.iter().map(|(name, value)| (*name, (*value).to_owned())).collect();
        let shell = Self { home: TempDir::new().unwrap(), variables };
        FILES.iter().for_each(|(name, text)| shell.write(name, text));
        shell
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::write(self.home.path().join(name), content).unwrap();
    }

    fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
        command.args(shlex::split(line).unwrap()).current_dir(&self.home).stdin(Stdio::null());
        command.env_clear().env("HOME", self.home.path()).envs(self.variables.clone());
        command
    }

    fn weir(&self, line: &str) -> CommandOutput {
        self.command(line).output().expect("weir runs").into()
    }

    /// Runs commands that must succeed.
    #[track_caller]
    fn prepare(&self, lines: &[&str]) {
        for line in lines {
            let output = self.weir(line);
            assert_eq!(output.code, Some(0), "{line}: {output:?}");
        }
    }
}

/// A broker with its registry, and a shell whose variable names the broker. Commands find the registry.
fn start() -> (Broker, Shell) {
    let settings = [
        "web.listener=127.0.0.1:0",
        "group.initial.rebalance.delay.ms=0",
        "offsets.topic.num.partitions=1",
        "share.coordinator.state.topic.num.partitions=1",
        "group.share.assignment.interval.ms=0",
        "group.share.min.heartbeat.interval.ms=200",
        "group.share.heartbeat.interval.ms=200",
    ];
    let broker = Broker::start_with(&settings.map(str::to_owned));
    let shell = Shell::with(&[("WEIR_BOOTSTRAP", broker.address())]);
    (broker, shell)
}

fn block_on<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(work)
}

/// Registers `"int"` with metadata and a rule that encrypts, for which no command has options.
fn register_with_rules(broker: &Broker, subject: &str) {
    let body: Value = json!({
        "schema": "\"int\"",
        "metadata": { "properties": { "owner": "shop" } },
        "ruleSet": { "domainRules": [{ "name": "hide", "kind": "TRANSFORM", "mode": "WRITEREAD", "type": "ENCRYPT" }] },
    });
    let request = Request {
        method: "POST".parse().unwrap(),
        url: format!("{}/subjects/{subject}/versions", broker.web_url()).parse().unwrap(),
        headers: HeaderMap::from_iter([(CONTENT_TYPE, "application/json".parse().unwrap())]),
        body: Some(body.to_string().into()),
    };
    let limits = Limits { max_body_bytes: 1 << 20, timeout: PATIENCE };
    let answer = block_on(HttpClient::new(None, Proxies::default(), limits).send(&request)).unwrap();
    assert!(answer.status.is_success(), "{:?}", answer.body);
}
