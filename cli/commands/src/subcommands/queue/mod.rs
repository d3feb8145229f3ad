//! `weir queue`: share groups as queues, with one file for each action.
//!
//! A queue has no state of its own. It is a share group, usually with a topic of the same name, and the group's settings
//! name its dead-letter topic. So these commands also work on share groups that applications have made.

mod create;
mod create_topics;
mod delete;
mod describe;
mod list;
mod peek;
mod purge;
mod redrive;
mod state;

use clap::{Args, Subcommand};
use weir_client::Admin;

use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;

/// Create, purge and delete queues, show their backlog, and redrive dead letters.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir queue create jobs",
    "weir consume --queue jobs --exec ./work.sh",
    "weir queue describe jobs",
])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a topic, a share group of the same name, and a topic for its dead letters.
    Create(create::Arguments),
    /// List the queues with their consumers and their records.
    #[command(aliases = ["ls", "get"])]
    List(list::Arguments),
    /// Show a queue's waiting, held and dead records, its consumers and its settings.
    Describe(describe::Arguments),
    /// Show a queue's oldest unfinished records without taking them.
    Peek(peek::Arguments),
    /// Give a queue the records of its dead letters again.
    Redrive(redrive::Arguments),
    /// Drop a queue's unfinished records. Other groups that read its topic keep theirs.
    Purge(purge::Arguments),
    /// Delete a queue with its settings, its topic and its dead letters.
    #[command(alias = "rm")]
    Delete(delete::Arguments),
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let (cluster, format) = (&arguments.cluster, arguments.cluster.output);
    let client = match &arguments.action {
        Action::Redrive(redrive) => cluster.connect_with(|config| redrive.patience.adapt(config)).await?,
        _ => cluster.connect().await?,
    };
    let admin = Admin::new(client);
    match arguments.action {
        Action::Create(create) => create::run(&admin, &create, format).await,
        Action::List(list) => list::run(&admin, &list, format).await,
        Action::Describe(describe) => describe::run(&admin, &describe, format).await,
        Action::Peek(peek) => peek::run(&admin, &peek, format).await,
        Action::Redrive(redrive) => redrive::run(&admin, &redrive, format).await,
        Action::Purge(purge) => purge::run(&admin, &purge, format).await,
        Action::Delete(delete) => delete::run(&admin, &delete, format).await,
    }
}
