//! `weir bucket`: the bucket that holds tiered topics and backups.

mod check;
mod usage;

use clap::{Args, Subcommand};

use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;

/// Show the size of the bucket with tiered topics and backups, or test it.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir bucket usage", "weir bucket check --config server.properties"])]
// `check` talks to no cluster, and has a `-o` of its own.
#[command(args_conflicts_with_subcommands = true, mut_args = |argument| argument.global(false))]
pub(crate) struct Arguments {
    #[command(subcommand)]
    action: Option<Action>,
    #[command(flatten)]
    cluster: ClusterOptions,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Show the stored bytes beside the live ones, and what only backups keep. This is the default.
    #[command(after_help = examples!["weir bucket usage", "weir bucket usage --output json"])]
    Usage(Box<ClusterOptions>),
    /// Write, read, list and delete a few objects with a node's settings, and name what is wrong: exit status 0 if nothing
    /// is, 1 otherwise. Needs no broker.
    #[command(after_help = examples![
        "weir bucket check --config server.properties",
        "weir bucket check -o bucket.url=./weir-bucket --output json",
    ])]
    Check(check::Arguments),
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    match arguments.action {
        None => usage::run(&arguments.cluster).await,
        Some(Action::Usage(cluster)) => usage::run(&cluster).await,
        Some(Action::Check(arguments)) => check::run(arguments).await,
    }
}
