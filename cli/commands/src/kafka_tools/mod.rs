//! Kafka's scripts under their own names: health checks and init containers that call `kafka-topics` find it here.
//!
//! The image has a link to this binary for each of them, with and without `.sh`, and the name that the binary is called by
//! chooses the tool. A tool understands the options that scripts use, and prints what Kafka's prints. It translates them to
//! the options of a `weir` command, or shares that command's functions. For every other option and script the error names
//! the command that does the work.

mod acls;
mod broker_api_versions;
mod cluster;
mod configs;
mod connection;
mod console_consumer;
mod console_producer;
mod consumer_groups;
mod daemon;
mod elsewhere;
mod features;
mod get_offsets;
mod iso_duration;
mod metadata_quorum;
mod metadata_version;
mod options;
mod ready;
mod run_class;
mod server_start;
mod storage;
mod tab_table;
mod topic_pattern;
mod topics;
mod transactions;

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use weir_client::ClientError;
use weir_services::NewConsole;

use crate::error::{CommandError, Failure};
use crate::output;
use options::parse;

/// The words of a command line, the tool's name first.
type Words = Vec<OsString>;

/// Does the work of a script.
#[derive(Clone, Copy)]
enum Tool {
    Plain(fn(Words) -> Result<(), CommandError>),
    /// A script that may run a broker, which needs the console.
    Serving(fn(Words, NewConsole) -> Result<(), CommandError>),
}

impl Tool {
    fn run(self, words: Words, new_console: NewConsole) -> Result<(), CommandError> {
        match self {
            Self::Plain(run) => run(words),
            Self::Serving(run) => run(words, new_console),
        }
    }
}

/// Kafka's scripts, by name without `.sh`.
const TOOLS: [(&str, Tool); 17] = [
    ("cub", Tool::Plain(ready::main)),
    ("kafka-acls", Tool::Plain(acls::main)),
    ("kafka-broker-api-versions", Tool::Plain(broker_api_versions::main)),
    ("kafka-cluster", Tool::Plain(cluster::main)),
    ("kafka-configs", Tool::Plain(configs::main)),
    ("kafka-console-consumer", Tool::Plain(console_consumer::main)),
    ("kafka-console-producer", Tool::Plain(console_producer::main)),
    ("kafka-consumer-groups", Tool::Plain(consumer_groups::main)),
    ("kafka-features", Tool::Plain(features::main)),
    ("kafka-get-offsets", Tool::Plain(get_offsets::main)),
    ("kafka-metadata-quorum", Tool::Plain(metadata_quorum::main)),
    ("kafka-run-class", Tool::Serving(run_class::main)),
    ("kafka-server-start", Tool::Serving(server_start::main)),
    ("kafka-storage", Tool::Plain(storage::main)),
    ("kafka-topics", Tool::Plain(topics::main)),
    ("kafka-transactions", Tool::Plain(transactions::main)),
    ("ub", Tool::Plain(ready::main)),
];

/// The release of Kafka whose tools these follow, for scripts that choose options by it.
const VERSION: &str = concat!("4.4.0 (Weir ", env!("CARGO_PKG_VERSION"), ")");

/// An error in the words of Kafka's tool.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct ToolError(String);

impl Failure for ToolError {}

/// Runs the tool that this process is called by the name of; `None` if it is called `weir`.
pub(crate) fn run_by_name(new_console: NewConsole) -> Option<ExitCode> {
    let words: Words = std::env::args_os().collect();
    let name = Path::new(words.first()?).file_name()?.to_str()?.to_owned();
    let name = name.strip_suffix(".sh").unwrap_or(&name);
    let replaced = elsewhere::SCRIPTS.iter().find(|(replaced, _)| *replaced == name);
    let tool = TOOLS.iter().find(|(tool, _)| *tool == name);
    let has = |option: &str| words.iter().skip(1).any(|word| word == option);
    let outcome = match (replaced, tool) {
        (None, None) => return None,
        _ if has("--version") => output::print(VERSION),
        (Some((_, instead)), _) => {
            let sentence = format!("there is no {name} here: {instead}");
            if has("--help") { output::print(&sentence) } else { Err(ToolError(sentence).into()) }
        }
        (None, Some((_, tool))) => tool.run(words, new_console),
    };
    Some(match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => error.report(),
    })
}

/// The broker's own words where it refused something, as Kafka's tools print them; else the whole sentence.
fn in_words_of_kafka(error: &CommandError) -> String {
    match error {
        CommandError::Client { source, .. } => match &**source {
            ClientError::Refused { code, message, .. } => message.clone().unwrap_or_else(|| code.message().to_owned()),
            _ => error.to_string(),
        },
        _ => error.to_string(),
    }
}

/// Prints an error to standard output after `start`, as some of Kafka's tools do: scripts look for it there.
fn also_on_output(start: &str, error: CommandError) -> CommandError {
    output::print(&format!("{start}{}", crate::terminal::secrets::hidden(&in_words_of_kafka(&error))))
        .err()
        .unwrap_or(error)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_image_has_a_link_for_every_script() {
        let build = include_str!("../../../../docker/build");
        let (linked, _) = build.split_once("\nscripts=(").and_then(|(_, rest)| rest.split_once(')')).unwrap();
        let mut linked: Vec<_> = linked.split_whitespace().collect();
        let mut known: Vec<_> =
            TOOLS.map(|(name, _)| name).into_iter().chain(elsewhere::SCRIPTS.map(|(name, _)| name)).collect();
        linked.sort_unstable();
        known.sort_unstable();
        assert_eq!(linked, known);
    }

    #[test]
    fn the_commands_that_stand_for_scripts_exist() {
        for (_, sentence) in elsewhere::SCRIPTS {
            let commands = sentence.split('`').filter(|quoted| quoted.starts_with("weir "));
            commands.for_each(|command| crate::tests::check_commands(&format!("`{command} --help`")));
        }
    }
}
