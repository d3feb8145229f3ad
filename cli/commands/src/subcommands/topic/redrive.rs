//! `weir topic redrive`: sends back the dead letters that Spring for Apache Kafka or Kafka Connect has written.
//!
//! Only letters whose headers name the topic of `--to` are sent, because any producer can write such headers.

use clap::Args;
use weir_admin::queues::dead_letters::Owner;
use weir_client::Admin;

use crate::admin::redriving::RedriveOptions;
use crate::admin::topic_lookup::find;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::output::Format;

/// Append the dead letters of Spring or Kafka Connect to the topic that they came from, in transactions.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir topic redrive invoices-dlt --to invoices"])]
pub(super) struct Arguments {
    /// The topic with the dead letters.
    #[arg(add = candidates::topics())]
    name: String,
    /// Redrive the dead letters whose headers name this topic. No other topic is written to.
    #[arg(long, value_name = "TOPIC", add = candidates::topics())]
    to: String,
    /// Also redrive a dead letter whose key has a later record, which it then replaces.
    #[arg(long)]
    include_superseded: bool,
    #[command(flatten)]
    options: RedriveOptions,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let Arguments { name, to, include_superseded, options } = arguments;
    find(admin, name).await?;
    find(admin, to).await?;
    options.run(admin, name, Owner::Topic(to), *include_superseded, format).await
}
