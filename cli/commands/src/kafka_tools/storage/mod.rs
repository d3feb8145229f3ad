//! `kafka-storage` (Kafka: `StorageTool`): scripts call it before the first start.

mod format;
mod info;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::{Parser, Subcommand};
use weir_config::BrokerConfig;
use weir_storage::identity::{format_uuid, random_uuid};

use super::{ToolError, Words, options, parse};
use crate::error::CommandError;
use crate::node::NodeOptions;
use crate::output;

/// Make a cluster id, name the first users, and show whose a node's directories are.
#[derive(Debug, Parser)]
#[command(name = "kafka-storage", infer_long_args = true)]
struct Arguments {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Print a new id for a cluster.
    RandomUuid,
    /// Leave the cluster's id and its first users for the first start, which needs no format otherwise.
    Format(format::Arguments),
    /// Show the node's directories, and the cluster that they belong to.
    Info {
        /// The node's server.properties.
        #[arg(long, short, value_name = "FILE")]
        config: Option<PathBuf>,
    },
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let read = with_files(&words)?;
    let arguments: Arguments = if read == words {
        parse(words, "weir serve")
    } else {
        // Clap's message would quote a line of the file.
        options::try_parse(read).map_err(|error| {
            ToolError(format!("the arguments are wrong ({}); a file after @ has one in each line", error.kind()))
        })?
    };
    match arguments.action {
        Action::RandomUuid => output::print(&format_uuid(&random_uuid())),
        Action::Format(arguments) => format::run(&arguments),
        Action::Info { config } => info::run(&node_config(config.as_deref())?),
    }
}

/// Puts the lines of a file in the place of `@FILE`, which keeps passwords off the command line.
fn with_files(words: &[OsString]) -> Result<Words, ToolError> {
    let mut read = Words::new();
    for (place, word) in words.iter().enumerate() {
        match word.to_str().and_then(|word| word.strip_prefix('@')) {
            Some(path) => {
                // The error does not quote the word, which may be the rest of a password.
                let unreadable =
                    |error| ToolError(format!("cannot read the file that argument {place} names: {error}"));
                let text = std::fs::read_to_string(path).map_err(unreadable)?;
                read.extend(text.lines().filter(|line| !line.is_empty()).map(OsString::from));
            }
            None => read.push(word.clone()),
        }
    }
    Ok(read)
}

/// The configuration that a start with this file would have. The start tells the warnings about it.
fn node_config(file: Option<&Path>) -> Result<BrokerConfig, ToolError> {
    let (settings, _) = NodeOptions::new(file.map(Path::to_owned), Vec::new()).settings().map_err(ToolError)?;
    BrokerConfig::new(settings).map_err(|error| ToolError(error.to_string()))
}
