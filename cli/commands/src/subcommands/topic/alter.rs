//! `weir topic alter`: more partitions (CreatePartitions), other configs (IncrementalAlterConfigs, KIP-339), another
//! replication factor (reassignments, KIP-455).

use clap::Args;
use serde::Serialize;
use weir_admin::moves::assignment;
use weir_admin::moves::replication::ReplicationChange;
use weir_admin::setting::{meant, settings, until_applied};
use weir_admin::topics::min_insync;
use weir_client::{Admin, ConfigChange, ConfigResource};
use weir_protocol::error_code::ErrorCode;

use crate::admin::moving::{MoveOptions, Mover};
use crate::admin::topic_lookup::find;
use crate::connection::candidates;
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::input::name_value::NameValue;
use crate::output::{self, Format};

/// Add partitions to a topic, or change its replication factor or its configs.
#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir topic alter orders --partitions 12",
    "weir topic alter orders --replication-factor 3 --throttle 50MiB",
    "weir topic alter orders --set retention.ms=7d",
    "weir topic alter orders --unset retention.ms",
])]
pub(super) struct Arguments {
    /// Its name.
    #[arg(add = candidates::topics())]
    name: String,
    /// The new number of partitions: more than now, because partitions are never removed.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(i32).range(1..))]
    partitions: Option<i32>,
    /// The new number of replicas of each partition, spread over zones. The command waits until they are in sync.
    #[arg(long, short, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    replication_factor: Option<u16>,
    #[command(flatten)]
    moving: MoveOptions,
    /// Set a config; may be given many times.
    #[arg(long, value_name = "NAME=VALUE", add = candidates::topic_settings("="))]
    set: Vec<NameValue>,
    /// Remove a config from the topic, so that the inherited value applies again; may be given many times.
    #[arg(long, value_name = "NAME", value_parser = crate::input::name_value::name_alone, add = candidates::topic_settings(""))]
    unset: Vec<String>,
    /// Add an element to a config that is a list; may be given many times.
    #[arg(long, value_name = "NAME=VALUE")]
    append: Vec<NameValue>,
    /// Remove an element from a config that is a list; may be given many times.
    #[arg(long, value_name = "NAME=VALUE")]
    subtract: Vec<NameValue>,
    /// Only validate the change.
    #[arg(long)]
    validate_only: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Debug, Serialize)]
struct Altered<'a> {
    name: &'a str,
    /// The new number of partitions, if it was to change.
    partitions: Option<i32>,
    /// The new replication factor, if it was to change.
    #[serde(skip_serializing_if = "Option::is_none")]
    replication_factor: Option<u16>,
    /// The moves that this takes, as `weir partition move` reads them.
    #[serde(skip_serializing_if = "Option::is_none")]
    moves: Option<Vec<String>>,
    /// The names of the configs that were to change.
    configs: Vec<&'a str>,
    validate_only: bool,
}

impl Arguments {
    /// Refuses a call that asks for nothing.
    pub(super) fn check(&self) -> Result<(), CommandError> {
        if self.moving.throttle.is_some() && self.replication_factor.is_none() {
            return Err(CommandError::Usage(
                "--throttle limits new replicas: say --replication-factor N too".to_owned(),
            ));
        }
        if self.partitions.is_some() || self.replication_factor.is_some() || !self.changes().is_empty() {
            return Ok(());
        }
        let ways = "--partitions N, --replication-factor N, --set NAME=VALUE, --unset NAME, --append NAME=VALUE or \
                    --subtract NAME=VALUE";
        Err(CommandError::Usage(format!("nothing to alter: say {ways}")))
    }

    fn changes(&self) -> Vec<(String, ConfigChange)> {
        let with = |list: &[NameValue], change: fn(String) -> ConfigChange| {
            list.iter().map(move |it| (it.name.clone(), change(it.value.clone()))).collect::<Vec<_>>()
        };
        let mut changes = with(&self.set, ConfigChange::Set);
        changes.extend(self.unset.iter().map(|name| (name.clone(), ConfigChange::Delete)));
        changes.extend(with(&self.append, ConfigChange::Append));
        changes.extend(with(&self.subtract, ConfigChange::Subtract));
        changes
    }
}

pub(super) async fn run(admin: &Admin, arguments: &Arguments, format: Format) -> Result<(), CommandError> {
    let name = &arguments.name;
    find(admin, name).await?;
    let changes = arguments.changes();
    let replication = plan_replication(admin, arguments, &changes).await?;
    if let Some(count) = arguments.partitions.filter(|_| !arguments.validate_only) {
        let question = format!(
            "give topic {name} {count} partitions, so that a key's new records may be read before its old ones?"
        );
        arguments.confirmation.ask(&question)?;
    }
    if !changes.is_empty() {
        if !arguments.validate_only {
            crate::losses::ask_before_settings(admin, arguments.confirmation, name, &changes).await?;
        }
        let resource = ConfigResource::Topic(name.clone());
        if let Err(error) = admin.alter_configs(&resource, &changes, arguments.validate_only).await {
            // The known names are needed only for the hint, so a failure to get them is ignored.
            let known = settings(admin, &resource).await.unwrap_or_default();
            let known: Vec<&str> = known.iter().map(|setting| &*setting.name).collect();
            let meant = meant(changes.iter().map(|(name, _)| &**name), &known);
            return Err(CommandError::client(format!("change the configs of topic {name}"), error).with_hint(meant));
        }
        if !arguments.validate_only {
            until_applied(admin.client(), &resource, &changes).await;
        }
    }
    // Before new partitions, which get the factor of the present ones. An interrupted command can then be repeated.
    if let Some(change) = replication.as_ref().filter(|_| !arguments.validate_only) {
        Mover::new(admin, arguments.moving).change_replication(change).await?;
    }
    if let Some(count) = arguments.partitions {
        let grown = admin.create_partitions(name, count, arguments.validate_only).await;
        grown.map_err(|error| {
            let configs = if changes.is_empty() || arguments.validate_only { "" } else { " (its configs are changed)" };
            CommandError::client(format!("give topic {name} {count} partitions{configs}"), error)
        })?;
    }
    // The plan of a new replication factor has checked the setting.
    if replication.is_none()
        && let Some(remark) = min_insync::remark_on_changes(admin, name, &changes).await
    {
        output::remark(&remark);
    }
    let altered = Altered {
        name,
        partitions: arguments.partitions,
        replication_factor: arguments.replication_factor,
        moves: replication.map(|change| change.moves.iter().map(|it| assignment(&it.partition, &it.to)).collect()),
        configs: changes.iter().map(|(name, _)| name.as_str()).collect(),
        validate_only: arguments.validate_only,
    };
    match format {
        Format::Json => output::print_json(&altered),
        Format::Table => output::print(&altered.sentence()),
    }
}

/// Plans the new replication factor, if there is one, before anything is changed.
async fn plan_replication(
    admin: &Admin,
    arguments: &Arguments,
    changes: &[(String, ConfigChange)],
) -> Result<Option<ReplicationChange>, CommandError> {
    let Some(factor) = arguments.replication_factor else { return Ok(None) };
    let name = &arguments.name;
    // A wrong number must not fail the command after hours of copying.
    if let Some(count) = arguments.partitions {
        let checked = admin.create_partitions(name, count, true).await;
        if let Some(error) = checked.err().filter(|it| it.code() == Some(ErrorCode::InvalidPartitions)) {
            return Err(CommandError::client(format!("give topic {name} {count} partitions"), error));
        }
    }
    Ok(Some(ReplicationChange::plan(admin, name, factor.into(), changes).await?))
}

impl Altered<'_> {
    fn sentence(&self) -> String {
        let partitions = self.partitions.map(|count| format!("{count} partitions"));
        let factor = self.replication_factor.map(|factor| format!("replication factor {factor}"));
        let configs = (!self.configs.is_empty()).then(|| self.configs.join(", "));
        let what: Vec<_> = partitions.into_iter().chain(factor).chain(configs).collect();
        let done = if self.validate_only { "could be altered" } else { "altered" };
        format!("topic {} {done}: {}", self.name, what.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        arguments: Arguments,
    }

    fn parse(line: &str) -> Arguments {
        Line::try_parse_from(format!("alter {line}").split(' ')).unwrap().arguments
    }

    #[test]
    fn each_way_of_change_keeps_its_meaning() {
        let changes = parse("t --set a=1 --unset b --append c=2 --subtract d=3").changes();
        let expected = [
            ("a", ConfigChange::Set("1".into())),
            ("b", ConfigChange::Delete),
            ("c", ConfigChange::Append("2".into())),
            ("d", ConfigChange::Subtract("3".into())),
        ];
        assert_eq!(changes, expected.map(|(name, change)| (name.to_owned(), change)));
    }

    #[test]
    fn asking_for_nothing_is_a_usage_error() {
        assert!(matches!(parse("t").check(), Err(CommandError::Usage(_))));
        assert!(parse("t -p 3").check().is_ok());
    }
}
