//! `weir client`: who is connected, and which requests were refused. Kafka has no API for either.

mod list;
mod refusals;

use clap::{Args, Subcommand};
use weir_admin::brokers::{self, Answers};
use weir_private::refusals::ListRefusals;

use crate::admin::answers::require_all;
use crate::connection::ClusterOptions;
use crate::error::CommandError;
use crate::input::help::examples;

/// Show the connected clients, and which requests were rejected.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir client list", "weir client refusals"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List the clients with their libraries, rates, topics and throttles.
    #[command(alias = "ls", after_help = examples!["weir client list", "weir client list --topic orders -o json"])]
    List(list::Arguments),
    /// List the latest ACL denials, failed logins and rejected records.
    #[command(after_help = examples!["weir client refusals"])]
    Refusals,
}

pub(crate) async fn run(arguments: Arguments) -> Result<(), CommandError> {
    let (format, client) = (arguments.cluster.output, arguments.cluster.connect().await?);
    let failed = |error| CommandError::client("find the brokers", error);
    match arguments.action {
        Action::List(wanted) => {
            let all = brokers::ask_all(&client, &wanted.question()).await.map_err(failed)?;
            report(all, |answers| list::print(answers, format))
        }
        Action::Refusals => {
            let all = brokers::ask_all(&client, &ListRefusals::ALL).await.map_err(failed)?;
            report(all, |answers| refusals::print(answers, format))
        }
    }
}

/// Prints the answers that came. Then fails if any is missing.
fn report<A>(all: Answers<A>, print: impl FnOnce(Vec<A>) -> Result<(), CommandError>) -> Result<(), CommandError> {
    if !all.answers.is_empty() {
        print(all.answers.into_values().collect())?;
    }
    require_all(all.missing)
}
