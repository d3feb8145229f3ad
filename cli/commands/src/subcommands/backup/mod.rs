//! `weir backup`: the cluster's backups in its bucket. The brokers do the work.

mod create;
mod list;
mod reclaim;
mod verify;

use clap::{Args, Subcommand};

use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;

/// List, make and verify the cluster's backups in its bucket.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir backup list", "weir backup create"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the backups that a restore can go back to, and the topics that they have no copy of.
    #[command(aliases = ["ls", "get"], after_help = examples!["weir backup list"])]
    List,
    /// Make a backup now, and return when everything acknowledged before is in the bucket.
    Create(create::Arguments),
    Verify(verify::Arguments),
    /// Make this cluster the owner of the bucket again: after a mistaken restore, a disk snapshot or recover-quorum.
    Reclaim(reclaim::Arguments),
}

pub(crate) async fn run(Arguments { cluster, action }: Arguments) -> Result<(), CommandError> {
    let format = cluster.output;
    let client = cluster.connect().await?;
    match action {
        Action::List => list::run(&client, format).await,
        Action::Create(create) => create::run(&client, &create, format).await,
        Action::Verify(verify) => verify::run(&client, &verify, format).await,
        Action::Reclaim(reclaim) => reclaim::run(&client, &reclaim, format).await,
    }
}

/// The sentence that names the topics without a copy, if there are any.
fn without_copy(topics: &[String]) -> Option<String> {
    (!topics.is_empty()).then(|| {
        format!(
            "Topics without a copy, whose records a restore lacks unless tiering has uploaded them: {}",
            topics.join(", ")
        )
    })
}
