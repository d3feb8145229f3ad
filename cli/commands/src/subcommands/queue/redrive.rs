//! `weir queue redrive`: gives a queue the records of its dead letters again.

use clap::Args;
use weir_admin::queues::dead_letters::Owner;
use weir_client::Admin;

use crate::admin::queue_lookup;
use crate::admin::redriving::RedriveOptions;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::help::examples;
use crate::input::patience::Patience;
use crate::output::Format;

/// Give a queue the records of its dead letters again.
///
/// Nothing is written, so no other reader of the topic gets them. Only a letter whose original is gone is appended as a new record.
#[derive(Debug, Args)]
#[command(after_help = examples!["weir queue redrive jobs --dry-run", "weir queue redrive jobs"])]
pub(super) struct Arguments {
    /// The queue.
    #[arg(add = candidates::queues())]
    name: String,
    #[command(flatten)]
    options: RedriveOptions,
    #[command(flatten)]
    pub(super) patience: Patience,
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    queue_lookup::existing(admin, name).await?;
    let topic = queue_lookup::dead_letter_topic(admin, name).await?;
    arguments.options.run(admin, &topic, Owner::Queue(name), false, format).await
}
