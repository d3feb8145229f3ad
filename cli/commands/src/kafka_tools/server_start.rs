//! `kafka-server-start [-daemon] FILE [--override KEY=VALUE]`: `weir serve` with that file.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::Parser;
use weir_config::BrokerConfig;
use weir_services::NewConsole;

use super::{Words, daemon, parse};
use crate::error::CommandError;
use crate::node::NodeOptions;
use crate::subcommands::serve;

/// Run a broker with this configuration.
#[derive(Debug, Parser)]
#[command(name = "kafka-server-start")]
struct Arguments {
    /// A server.properties file.
    config: PathBuf,
    /// Set a key over the file; may be given many times.
    #[arg(long = "override", value_name = "KEY=VALUE")]
    overrides: Vec<String>,
    /// Run in the background, with the log in kafkaServer.out in LOG_DIR.
    #[arg(long)]
    daemon: bool,
}

#[derive(Debug, Parser)]
struct Serve {
    #[command(flatten)]
    arguments: serve::Arguments,
}

pub(super) fn main(words: Words, new_console: NewConsole) -> Result<(), CommandError> {
    let script = words.first().map(PathBuf::from).unwrap_or_default();
    let arguments: Arguments = parse(words, "weir serve");
    if let Err(source) = std::fs::metadata(&arguments.config) {
        return Err(CommandError::File { path: arguments.config, source });
    }
    let overrides = arguments.overrides.iter().map(|pair| OsString::from(format!("--override={pair}")));
    let serve: Words = ["--config".into(), arguments.config.clone().into()].into_iter().chain(overrides).collect();
    if arguments.daemon {
        // The settings are checked before the daemon starts, so that an error reaches the terminal and not only the
        // log.
        let (settings, _) =
            NodeOptions::new(Some(arguments.config), arguments.overrides).settings().map_err(CommandError::Serve)?;
        BrokerConfig::new(settings).map_err(|error| CommandError::Serve(error.to_string()))?;
        return daemon::start(&script, &serve);
    }
    let serve: Serve = parse(std::iter::once("weir".into()).chain(serve).collect(), "weir serve");
    serve::run(&serve.arguments, new_console).map_err(CommandError::Serve)
}
