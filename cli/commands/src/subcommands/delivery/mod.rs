//! `weir delivery`: from a topic to a table, files, an endpoint or an index. The nodes do the work.
//!
//! | file | owns |
//! |---|---|
//! | `flags` | the options of `create` and `alter`, made from the deliveries' table |
//! | `shown` | a delivery and its changes as text and as JSON |
//! | `watch` | the wait for a redrive or an erasure |
//! | `pattern` | the topics of a pattern |
//! | `create`, `list`, `describe`, `alter`, `redrive`, `erase`, `delete` | one action each |

mod alter;
mod create;
mod delete;
mod describe;
mod erase;
mod flags;
mod list;
mod pattern;
mod redrive;
mod shown;
mod watch;

use clap::{Args, Subcommand};
use weir_delivery::api;

use crate::admin::deliveries::failed;
use crate::connection::{ClusterOptions, candidates};
use crate::error::CommandError;
use crate::input::help::examples;

/// Deliver a topic to a table, files, an endpoint, a function or an index.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir delivery create orders --table", "weir delivery describe orders"])]
pub(crate) struct Arguments {
    #[command(flatten)]
    cluster: ClusterOptions,
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Start to deliver a topic.
    Create(create::Arguments),
    /// List the deliveries with their state and lag.
    #[command(aliases = ["ls", "get"])]
    List(list::Arguments),
    /// Show a delivery's progress, its errors and its options.
    #[command(after_help = examples!["weir delivery describe orders", "weir delivery describe orders -o json"])]
    Describe(Named),
    /// Pause a delivery, and keep its position.
    #[command(after_help = examples!["weir delivery pause orders"])]
    Pause(Named),
    /// Resume a paused or stopped delivery.
    #[command(after_help = examples!["weir delivery resume orders"])]
    Resume(Named),
    /// Change a delivery's options. It then acts with your rights.
    Alter(alter::Arguments),
    /// Deliver a delivery's dead letters again, to its target alone.
    Redrive(redrive::Arguments),
    /// Erase the rows of some keys from all files of a delivery's table.
    Erase(erase::Arguments),
    /// Delete deliveries. Their tables and files stay.
    #[command(alias = "rm")]
    Delete(delete::Arguments),
}

#[derive(Debug, Args)]
struct Named {
    /// Its name.
    #[arg(add = candidates::deliveries())]
    name: String,
}

pub(crate) async fn run(Arguments { cluster, action }: Arguments) -> Result<(), CommandError> {
    let format = cluster.output;
    match action {
        Action::Create(create) => create::run(&cluster, create).await,
        Action::List(list) => list::run(&cluster.connect().await?, &list, format).await,
        Action::Describe(Named { name }) => describe::run(&cluster.connect().await?, &name, format).await,
        Action::Pause(Named { name }) => {
            let paused = api::pause(&cluster.connect().await?, &name).await;
            let paused = paused.map_err(|error| failed(format!("pause delivery {name}"), error))?;
            shown::print_change(&paused, "paused", "is paused already", format)
        }
        Action::Resume(Named { name }) => {
            let resumed = api::resume(&cluster.connect().await?, &name).await;
            let resumed = resumed.map_err(|error| failed(format!("resume delivery {name}"), error))?;
            shown::print_change(&resumed, "resumed", "was not paused", format)
        }
        Action::Alter(alter) => alter::run(&cluster, alter).await,
        Action::Redrive(redrive) => redrive::run(&cluster.connect().await?, redrive, format).await,
        Action::Erase(erase) => erase::run(&cluster, erase).await,
        Action::Delete(delete) => delete::run(&cluster.connect().await?, &delete, format).await,
    }
}
