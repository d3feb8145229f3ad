//! `weir config set` and `weir config unset`: all of the changes to one resource, or none.

use clap::Args;
use serde::Serialize;
use weir_admin::setting::{Setting, Synonym, meant, settings, until_applied};
use weir_admin::topics::min_insync;
use weir_client::{Admin, ConfigChange, ConfigResource};
use weir_config::serverless;

use crate::declarative::broker_keeps_less;
use crate::error::CommandError;
use crate::input::confirm::Confirmation;
use crate::input::help::examples;
use crate::input::name_value::{NameValue, name_alone};
use crate::losses;
use crate::output::{self, Format};

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir config set topic orders retention.ms=7d",
    "weir config set brokers log.retention.ms=7d",
])]
pub(super) struct SetArguments {
    /// Settings and their values; durations and sizes take units: retention.ms=7d, segment.bytes=64MiB.
    #[arg(value_name = "NAME=VALUE", required = true)]
    settings: Vec<NameValue>,
    /// Only validate the change.
    #[arg(long)]
    validate_only: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir config unset topic orders retention.ms",
    "weir config unset brokers log.retention.ms",
])]
pub(super) struct UnsetArguments {
    /// The settings to remove.
    #[arg(value_name = "NAME", required = true, value_parser = name_alone)]
    names: Vec<String>,
    /// Only validate the change.
    #[arg(long)]
    validate_only: bool,
    #[command(flatten)]
    confirmation: Confirmation,
}

/// The changes that `set` or `unset` asks for.
#[derive(Debug)]
pub(super) struct Changes {
    /// Names with their new values; `None` removes a setting.
    values: Vec<(String, Option<String>)>,
    validate_only: bool,
    confirmation: Confirmation,
}

impl From<SetArguments> for Changes {
    fn from(arguments: SetArguments) -> Self {
        let values = arguments.settings.into_iter().map(|it| (it.name, Some(it.value)));
        Self { values: values.collect(), validate_only: arguments.validate_only, confirmation: arguments.confirmation }
    }
}

impl From<UnsetArguments> for Changes {
    fn from(arguments: UnsetArguments) -> Self {
        let values = arguments.names.into_iter().map(|name| (name, None));
        Self { values: values.collect(), validate_only: arguments.validate_only, confirmation: arguments.confirmation }
    }
}

/// A change of one setting. What is secret is null.
#[derive(Debug, Serialize)]
struct Changed<'a> {
    name: &'a str,
    /// Null also if the setting was removed.
    value: Option<&'a str>,
    /// The value that was set there before, if there was one.
    previous_value: Option<&'a str>,
    validate_only: bool,
}

pub(super) async fn run(
    admin: &Admin,
    resource: &ConfigResource,
    changes: &Changes,
    format: Format,
) -> Result<(), CommandError> {
    let before = settings_before(admin, resource).await?;
    if !changes.validate_only {
        confirm(admin, resource, &before, changes).await?;
    }
    let known: Vec<&str> = before.iter().map(|setting| &*setting.name).collect();
    let meant = meant(changes.values.iter().map(|(name, _)| &**name), &known);
    if let Err(error) = admin.alter_configs(resource, &changes.wire(), changes.validate_only).await {
        let refused = CommandError::client(format!("change the settings of {resource}"), error);
        // Weir suggests names of brokers' settings itself.
        let meant = meant.filter(|_| !refused.to_string().contains("did you mean"));
        return Err(refused.with_hint(meant.or_else(|| changes.read_at_start(&before))));
    }
    if !changes.validate_only {
        until_applied(admin.client(), resource, &changes.wire()).await;
    }
    if let Some(meant) = meant {
        // Apache Kafka keeps unknown settings of brokers, because a plugin may read them.
        output::remark(&format!("the cluster accepted a setting that it does not know\n  {meant}"));
    }
    if let Some(warning) = changes.without_effect(resource).or_else(|| changes.of_schema_context()) {
        output::remark(&warning);
    }
    if let ConfigResource::Topic(topic) = resource
        && let Some(remark) = min_insync::remark_on_changes(admin, topic, &changes.wire()).await
    {
        output::remark(&remark);
    }
    let changed = changes.values.iter().map(|(name, value)| {
        let setting = before.iter().find(|setting| setting.name == *name);
        (name, value.as_deref(), setting, setting.and_then(|setting| setting.set_on(resource)))
    });
    match format {
        Format::Json => {
            let changed = changed.map(|(name, value, setting, previous)| Changed {
                name,
                value: value.filter(|_| setting.is_some_and(|setting| !setting.sensitive)),
                previous_value: previous.and_then(|previous| previous.value.as_deref()),
                validate_only: changes.validate_only,
            });
            output::print_json(&changed.collect::<Vec<_>>())
        }
        Format::Table if changes.validate_only => output::print(&format!("{resource} could be changed")),
        Format::Table => {
            let lines = changed.map(|(name, value, setting, previous)| {
                let change = match setting {
                    Some(setting) => sentence(setting, value, previous),
                    // The value of an unknown setting is not printed: it may be a plugin's secret.
                    None => format!("{name} is {}", if value.is_some() { "set" } else { "not set any more" }),
                };
                format!("{resource}: {change}")
            });
            output::print(&lines.collect::<Vec<_>>().join("\n"))
        }
    }
}

/// Asks before a change that deletes records or backups.
async fn confirm(
    admin: &Admin,
    resource: &ConfigResource,
    before: &[Setting],
    changes: &Changes,
) -> Result<(), CommandError> {
    let Changes { values, confirmation, .. } = changes;
    match resource {
        ConfigResource::Topic(topic) => losses::ask_before_settings(admin, *confirmation, topic, &changes.wire()).await,
        ConfigResource::ClusterDefault | ConfigResource::Broker(_) if confirmation.will_ask() => {
            let lossy = values.iter().filter(|(name, value)| broker_keeps_less(before, name, value.as_deref()));
            let names = Vec::from_iter(lossy.map(|(name, _)| name.as_str()));
            let question = format!("change {} of {resource}, so that less is kept", names.join(", "));
            let is_final = !names.iter().all(|name| weir_controller::retention::Retention::has_key(name));
            if names.is_empty() { Ok(()) } else { losses::ask(admin, *confirmation, (&question, &[]), is_final).await }
        }
        _ => Ok(()),
    }
}

/// The settings of a resource, also those that are not set. Any broker tells those of all brokers among its own.
async fn settings_before(admin: &Admin, resource: &ConfigResource) -> Result<Vec<Setting>, CommandError> {
    match (resource, admin.client().metadata().brokers.keys().next()) {
        (ConfigResource::ClusterDefault, Some(&any)) => settings(admin, &ConfigResource::Broker(any)).await,
        _ => settings(admin, resource).await,
    }
    .map_err(CommandError::from)
}

fn sentence(setting: &Setting, value: Option<&str>, previous: Option<&Synonym>) -> String {
    let name = &setting.name;
    let previous = previous.map(|previous| setting.shown_as(name, previous.value.as_deref()));
    match (value, previous) {
        (Some(_), None) => format!("{name}={}", setting.shown_as(name, value)),
        (Some(_), Some(previous)) => format!("{name}={}, was {previous}", setting.shown_as(name, value)),
        (None, Some(previous)) => format!("{name} is not set any more, was {previous}"),
        (None, None) => format!("{name} was not set"),
    }
}

impl Changes {
    fn wire(&self) -> Vec<(String, ConfigChange)> {
        let change = |value: &Option<String>| value.clone().map_or(ConfigChange::Delete, ConfigChange::Set);
        self.values.iter().map(|(name, value)| (name.clone(), change(value))).collect()
    }

    /// The warning for a setting that one broker accepts, and that counts only if it is set for all.
    fn without_effect(&self, resource: &ConfigResource) -> Option<String> {
        let ConfigResource::Broker(id) = resource else { return None };
        let (name, _) = self.values.iter().find(|(name, value)| value.is_some() && serverless::is_of_policy(name))?;
        Some(format!(
            "{name} has no effect on one broker\n  set it with `weir config set brokers`, and remove this one with \
             `weir config unset broker {id} {name}`"
        ))
    }

    /// The warning for a setting that also applies to the records which a topic has already.
    fn of_schema_context(&self) -> Option<String> {
        let (name, _) = self.values.iter().find(|(name, _)| name.contains("schema.validation.context"))?;
        Some(format!(
            "warning: {name} applies to the topic's existing records too, and their ids can mean other schemas in another context"
        ))
    }

    /// The hint for settings that no running broker changes.
    fn read_at_start(&self, settings: &[Setting]) -> Option<String> {
        let mut names = self.values.iter().map(|(name, _)| name);
        let name = names.find(|name| settings.iter().any(|it| it.read_only && it.name == **name))?;
        Some(format!("brokers read {name} when they start: change it in their files, and restart them"))
    }
}

#[cfg(test)]
mod tests {
    use weir_admin::setting::ConfigSource;

    use super::*;

    #[test]
    fn a_change_tells_the_value_that_it_replaces_but_no_secret() {
        let synonym =
            |value: &str, source| Synonym { name: "log.retention.ms".into(), value: Some(value.into()), source };
        let mut setting = Setting {
            name: "log.retention.ms".into(),
            value: Some("1".into()),
            source: ConfigSource::Broker,
            read_only: false,
            sensitive: false,
            synonyms: vec![synonym("60000", ConfigSource::Broker), synonym("86400000", ConfigSource::Cluster)],
        };
        let was = setting.set_on(&ConfigResource::ClusterDefault).cloned();
        let new = Some("604800000");
        assert_eq!(sentence(&setting, new, was.as_ref()), "log.retention.ms=604800000 (7d), was 86400000 (1d)");
        assert_eq!(sentence(&setting, None, was.as_ref()), "log.retention.ms is not set any more, was 86400000 (1d)");
        assert_eq!(setting.set_on(&ConfigResource::Topic("t".into())), None);
        setting.sensitive = true;
        assert_eq!(sentence(&setting, new, was.as_ref()), "log.retention.ms=(secret), was (secret)");
    }

    #[test]
    fn a_key_of_scaling_on_one_broker_gets_a_warning() {
        let warns = |resource: &ConfigResource, name: &str| {
            let values = vec![(name.to_owned(), Some("4".to_owned()))];
            let changes = Changes { values, validate_only: false, confirmation: Confirmation::default() };
            changes.without_effect(resource).is_some()
        };
        let one = ConfigResource::Broker(weir_protocol::ids::BrokerId(1));
        let names = ["serverless.brokers.max", "serverless.move.bytes.per.second", "log.retention.ms"];
        assert_eq!(names.map(|name| warns(&one, name)), [true, false, false]);
        assert!(!warns(&ConfigResource::ClusterDefault, names[0]));
    }
}
