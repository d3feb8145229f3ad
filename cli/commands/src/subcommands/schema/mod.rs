//! `weir schema`: the subjects of a schema registry, with one file for each action. No broker is asked.

mod check;
mod config;
mod delete;
mod diff;
mod get;
mod import;
mod list;
mod register;
mod tree;

use clap::{Args, Subcommand};

use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::registry::Registry;

/// Register, show, compare and import schemas.
///
/// The subjects of a topic are TOPIC-value and TOPIC-key.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir schema register orders-value order.avsc",
    "weir produce orders --schema latest --file orders.jsonl",
    "weir consume orders --from earliest --decode",
])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the subjects with their latest versions.
    #[command(alias = "ls")]
    List(list::Arguments),
    /// Print a schema.
    #[command(aliases = ["show", "describe"])]
    Get(get::Arguments),
    /// Add a schema to a subject, as its next version, or register a folder of .proto files.
    #[command(aliases = ["create", "add"])]
    Register(register::Arguments),
    /// Check whether a schema is compatible with a subject. Exit status 3 means no.
    Check(check::Arguments),
    /// Show what differs between two schemas, and whether each reads the other's records.
    Diff(diff::Arguments),
    /// Delete a subject, or one of its versions.
    #[command(aliases = ["rm", "remove"])]
    Delete(delete::Arguments),
    /// Show and change the level of compatibility and the mode.
    Config(config::Arguments),
    /// Copy the schemas of another registry, with their ids and versions.
    Import(import::Arguments),
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let (registry, format) = (&Registry::new(arguments.cluster.registry_alone()?), arguments.cluster.output);
    match &arguments.action {
        Action::List(list) => list::run(registry, list, format).await,
        Action::Get(get) => get::run(registry, get, format).await,
        Action::Register(register) => register::run(registry, register, format).await,
        Action::Check(check) => check::run(registry, check, format).await,
        Action::Diff(diff) => diff::run(registry, diff, format).await,
        Action::Delete(delete) => delete::run(registry, delete, format).await,
        Action::Config(config) => config::run(registry, config, format).await,
        Action::Import(import) => import::run(registry, import, format).await,
    }
}
