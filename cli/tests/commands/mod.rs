//! Every command of the binary, as a newcomer types it, against a broker of the same binary.

mod admin_scripts;
mod apply;
mod basics;
mod bench;
mod bucket;
mod cluster;
mod compaction;
mod config;
mod console;
mod consume;
mod encryption;
mod groups;
mod habits;
mod health;
mod kafka_tools;
mod log;
mod produce;
mod queue_consumers;
mod queue_delays;
mod queue_removal;
mod queues;
mod quota;
mod recover_quorum;
mod schemas;
mod security;
mod signals;
mod streams_groups;
mod topic_records;

use std::io::Write;
use std::process::{Command, Output, Stdio};

use serde_json::Value;

use crate::broker::Broker;

/// Output and exit code of a command.
#[derive(Debug)]
struct CommandOutput {
    code: Option<i32>,
    out: String,
    err: String,
}

impl From<Output> for CommandOutput {
    fn from(output: Output) -> Self {
        let text = |bytes| String::from_utf8(bytes).expect("the commands of these tests print text");
        Self { code: output.status.code(), out: text(output.stdout), err: text(output.stderr) }
    }
}

impl CommandOutput {
    #[track_caller]
    fn printed(&self, out: &str) {
        assert_eq!((self.code, self.out.as_str()), (Some(0), out), "{self:?}");
    }

    #[track_caller]
    fn failed(&self, code: i32, words: &[&str]) {
        assert_eq!((self.code, self.out.as_str()), (Some(code), ""), "{self:?}");
        for word in words {
            assert!(self.err.contains(word), "{word:?} is not in {:?}", self.err);
        }
    }

    #[track_caller]
    fn json(&self) -> Value {
        assert_eq!(self.code, Some(0), "{self:?}");
        serde_json::from_str(&self.out).unwrap_or_else(|error| panic!("{error}: {self:?}"))
    }

    #[track_caller]
    fn json_lines(&self) -> Vec<Value> {
        assert_eq!(self.code, Some(0), "{self:?}");
        self.out.lines().map(|line| serde_json::from_str(line).expect("a line of JSON")).collect()
    }
}

/// Runs `weir` with these words, and `input` on its standard input.
fn weir(bootstrap: &str, line: &str, input: &[u8]) -> CommandOutput {
    weir_with(bootstrap, &line.split(' ').collect::<Vec<_>>(), input)
}

/// Runs `weir` with arguments that may contain blanks.
fn weir_with(bootstrap: &str, arguments: &[&str], input: &[u8]) -> CommandOutput {
    let mut command = Command::new(env!("CARGO_BIN_EXE_weir"));
    command.args(arguments).env("WEIR_BOOTSTRAP", bootstrap);
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("weir starts");
    // A command that reads nothing may have closed its input.
    let _ = child.stdin.take().expect("stdin is piped").write_all(input);
    child.wait_with_output().expect("weir ends").into()
}

impl Broker {
    fn weir(&self, line: &str) -> CommandOutput {
        weir(self.address(), line, b"")
    }

    fn produce(&self, line: &str, input: &[u8]) -> CommandOutput {
        weir(self.address(), &format!("produce {line}"), input)
    }
}
