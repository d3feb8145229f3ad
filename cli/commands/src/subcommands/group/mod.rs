//! `weir group`: groups of every type, their lag and their offsets, with one file for each action. Replaces
//! Kafka's `kafka-consumer-groups.sh`, whose `ConsumerGroupCommand` is the counterpart of this module. `kafka_tools` answers
//! to that name, with the offsets that this module finds and commits.

mod delete;
mod delete_offsets;
mod describe;
mod list;
mod lookup;
pub(crate) mod offsets_file;
pub(crate) mod reset;
mod topic_partitions;
mod topology;

pub(crate) use list::STATES;
pub(crate) use topic_partitions::TopicPartitions;

use clap::{Args, Subcommand};
use weir_client::Admin;

use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;

/// Show consumer groups and their lag, and change their offsets.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir group list",
    "weir group describe billing",
    "weir group reset billing --topic orders --to earliest --execute",
])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the groups with their members and their lag.
    #[command(aliases = ["ls", "get"])]
    List(list::Arguments),
    /// Show a group's members, and its offset and lag in each partition.
    Describe(describe::Arguments),
    /// Reset a group's offsets. It shows the new offsets, and commits them only with --execute.
    Reset(reset::Arguments),
    /// Delete groups without members, and their committed offsets.
    #[command(alias = "rm")]
    Delete(delete::Arguments),
    /// Delete the offsets that a group has committed in some topics.
    DeleteOffsets(delete_offsets::Arguments),
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let format = arguments.cluster.output;
    let admin = Admin::new(arguments.cluster.connect().await?);
    match arguments.action {
        Action::List(list) => list::run(&admin, &list, format).await,
        Action::Describe(describe) => describe::run(&admin, &describe, format).await,
        Action::Reset(reset) => reset::run(&admin, &reset, format).await,
        Action::Delete(delete) => delete::run(&admin, &delete, format).await,
        Action::DeleteOffsets(delete) => delete_offsets::run(&admin, &delete, format).await,
    }
}
