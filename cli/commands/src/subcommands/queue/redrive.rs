//! `weir queue redrive`: writes the records of a queue's dead letters to their partitions again.

use clap::Args;
use weir_admin::queues::dead_letters::{self, Owner};
use weir_admin::setting::settings;
use weir_admin::text::shell::quoted;
use weir_client::{Admin, ConfigResource};

use super::lookup;
use crate::admin::redriving::RedriveOptions;
use crate::admin::topic_lookup;
use crate::connection::candidates;
use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::input::patience::Patience;
use crate::output::Format;

/// Redrive a queue's dead letters to the topics that they came from. Other groups that read those topics get the
/// records again too.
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

#[derive(Debug, thiserror::Error)]
#[error("queue {0} has no dead-letter topic")]
struct NoTopic(String);

impl Failure for NoTopic {
    fn hint(&self) -> Option<String> {
        Some(format!("`weir queue create {} --dead-letter-topic TOPIC` gives it one", quoted(&self.0)))
    }
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    lookup::existing(admin, name).await?;
    let settings = settings(admin, &ConfigResource::Group(name.clone())).await?;
    let topic = dead_letters::topic_in(&settings).ok_or_else(|| NoTopic(name.clone()))?;
    topic_lookup::find(admin, topic).await.map_err(|error| match error {
        CommandError::Client { .. } => error,
        missing => missing.with_hint(Some(format!("`weir queue create {}` creates it again", quoted(name)))),
    })?;
    arguments.options.run(admin, topic, Owner::Queue(name), false, format).await
}
