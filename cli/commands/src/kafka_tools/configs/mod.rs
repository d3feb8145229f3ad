//! `kafka-configs` (Kafka: `ConfigCommand`): configs, quotas and SCRAM credentials.
//!
//! No message repeats a value that may be a secret. Kafka's tool prints its whole command line after an error.

mod changes;
mod credentials;
mod entities;
mod quotas;
mod resources;

use clap::{ArgGroup, Parser};
use weir_client::Admin;

use super::connection::Connection;
use super::{ToolError, Words, parse};
use crate::error::CommandError;
use crate::output;
use crate::process;
use changes::{ChangeOptions, Changes};
use entities::{Entity, EntityOptions, Kind, Name};

/// Show and change the settings of topics, brokers and groups, quotas, and the passwords of users.
#[derive(Debug, Parser)]
#[command(name = "kafka-configs", infer_long_args = true)]
#[command(group = ArgGroup::new("action").required(true).args(["describe", "alter"]))]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// Show the settings that were made at run time.
    #[arg(long, conflicts_with_all = ["add_config", "add_config_file", "delete_config"])]
    describe: bool,
    /// With --describe: show defaults and settings of the file too.
    #[arg(long)]
    all: bool,
    /// Change settings.
    #[arg(long)]
    alter: bool,
    #[command(flatten)]
    entities: EntityOptions,
    #[command(flatten)]
    changes: ChangeOptions,
    /// Has no effect: nothing is asked.
    #[arg(long, hide = true)]
    force: bool,
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir config");
    let entities = arguments.entities.entities()?;
    if arguments.describe {
        return process::run(describe(&arguments, &entities));
    }
    process::run(alter(&arguments, &entities, &arguments.changes.changes()?))?;
    let Entity { kind, name } = &entities[0];
    output::print(&match name {
        Name::One(name) => format!("Completed updating config for {} {name}.", kind.to_string().trim_end_matches('s')),
        _ => format!("Completed updating default config for {kind} in the cluster."),
    })
}

impl Arguments {
    async fn connect(&self) -> Result<Admin, CommandError> {
        self.connection.connect_patiently().await.map(Admin::new)
    }
}

async fn describe(arguments: &Arguments, entities: &[Entity]) -> Result<(), CommandError> {
    let first = &entities[0];
    if first.kind.quota_type().is_none() {
        let named = resources::resource(first)?;
        return resources::describe(&arguments.connect().await?, first.kind, named, arguments.all).await;
    }
    let admin = arguments.connect().await?;
    quotas::describe(&admin, entities).await?;
    match entities {
        [Entity { kind: Kind::Users, name: Name::One(user) }] => credentials::describe(&admin, Some(user)).await,
        [Entity { kind: Kind::Users, name: Name::Every }] => credentials::describe(&admin, None).await,
        _ => Ok(()),
    }
}

/// Checks the changes, and only then connects to make them.
async fn alter(arguments: &Arguments, entities: &[Entity], changes: &Changes) -> Result<(), CommandError> {
    if entities.iter().any(|entity| entity.name == Name::Every) {
        let missing = "An entity name must be specified for every entity type: --entity-name NAME, or --entity-default";
        return Err(ToolError(missing.to_owned()).into());
    }
    if entities[0].kind.quota_type().is_none()
        && let Some(resource) = resources::resource(&entities[0])?
    {
        return resources::alter(&arguments.connect().await?, &resource, changes).await;
    }
    if let [Entity { kind: Kind::Users, name }] = entities
        && changes.names().any(|name| credentials::mechanism(name).is_some())
    {
        let alteration = credentials::Alteration::new(name, changes)?;
        return alteration.make(&arguments.connect().await?).await;
    }
    let alteration = quotas::Alteration::new(entities, changes)?;
    alteration.make(&arguments.connect().await?).await
}

#[cfg(test)]
impl Arguments {
    fn of_line(line: &str) -> Self {
        Self::try_parse_from(format!("kafka-configs --bootstrap-server b:1 {line}").split(' ')).unwrap()
    }
}
