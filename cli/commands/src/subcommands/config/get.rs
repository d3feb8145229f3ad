//! `weir config get`. Each broker is asked for its own settings, and equal ones of several brokers are shown together.

use std::collections::BTreeMap;

use clap::Args;
use serde::Serialize;
use weir_admin::setting::{ConfigSource, Setting, meant, settings};
use weir_client::{Admin, ConfigResource};
use weir_config::topic_keys::{TopicKey, UNLISTED_TOPIC_KEYS};

use crate::error::{CommandError, Failure};
use crate::input::help::examples;
use crate::output::{self, Format, words};

#[derive(Debug, Args)]
#[command(after_help = examples![
    "weir config get topic orders",
    "weir config get topic orders retention.ms",
    "weir config get brokers --all",
])]
pub(super) struct Arguments {
    /// Only these settings, whatever their values; a single one is shown with its meaning.
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Show every setting, not only those that differ from their defaults.
    #[arg(long, short)]
    all: bool,
}

/// A setting, with the brokers that have it with this value.
type Found = BTreeMap<Setting, Vec<i32>>;

#[derive(Debug, Serialize)]
struct Shown<'a> {
    #[serde(flatten)]
    setting: &'a Setting,
    /// The brokers with this value; left out for topics and groups.
    #[serde(skip_serializing_if = "<[i32]>::is_empty")]
    brokers: &'a [i32],
    /// Told if a single setting was asked for.
    #[serde(skip_serializing_if = "Option::is_none")]
    documentation: Option<&'a str>,
}

#[derive(Debug, thiserror::Error)]
#[error("there is no setting {name} of {resource}")]
struct UnknownSetting {
    resource: ConfigResource,
    name: String,
}

impl Failure for UnknownSetting {
    fn hint(&self) -> Option<String> {
        match (&self.resource, self.name.parse::<i32>()) {
            (ConfigResource::ClusterDefault, Ok(id)) => Some(format!("`weir config get broker {id}` shows one broker")),
            _ => Some("--all shows every setting".to_owned()),
        }
    }
}

/// One of Weir's own topic keys, which a broker lists only if it is set.
#[derive(Debug, thiserror::Error)]
#[error("{resource} does not set {}", .key.definition.name)]
struct UnsetSetting {
    resource: ConfigResource,
    key: &'static TopicKey,
}

impl Failure for UnsetSetting {
    fn hint(&self) -> Option<String> {
        let definition = &self.key.definition;
        definition.default.map(|value| {
            format!("unless another key stands in for it, its default in Weir is {value:?}. {}", definition.doc)
        })
    }
}

pub(super) async fn run(
    admin: &Admin,
    resource: &ConfigResource,
    arguments: &Arguments,
    format: Format,
) -> Result<(), CommandError> {
    let resources = match resource {
        ConfigResource::ClusterDefault => {
            admin.client().metadata().brokers.keys().map(|id| ConfigResource::Broker(*id)).collect()
        }
        resource => vec![resource.clone()],
    };
    let mut found = Found::new();
    let mut failures = Vec::new();
    for resource in &resources {
        match settings(admin, resource).await {
            Ok(settings) => settings.into_iter().for_each(|setting| {
                let brokers = found.entry(setting).or_default();
                brokers.extend(if let ConfigResource::Broker(id) = resource { Some(id.get()) } else { None });
            }),
            Err(error) => failures.push(error.into()),
        }
    }
    if !found.is_empty() {
        failures.extend(arguments.unknown(resource, &found));
    }
    found.retain(|setting, _| arguments.are_for(setting));
    if found.is_empty() && !failures.is_empty() {
        return CommandError::all(failures);
    }
    let documentation = match (&*arguments.names, &*resources) {
        // An older broker lacks this API, and the command does without its answer.
        ([name], [first, ..]) => admin.config_documentation(first, name).await.ok().flatten(),
        _ => None,
    };
    match format {
        Format::Json => {
            let documentation = documentation.as_deref();
            let shown = found.iter().map(|(setting, brokers)| Shown { setting, brokers, documentation });
            output::print_json(&shown.collect::<Vec<_>>())?;
        }
        Format::Table if found.is_empty() => {
            output::print(&format!("no setting of {resource} differs from its default; --all shows every one"))?;
        }
        Format::Table => {
            let table = match resource {
                ConfigResource::ClusterDefault => table_by_broker(&found, resources.len()),
                _ => table(&found),
            };
            let documentation = documentation.map_or_else(String::new, |text| format!("\n\n{text}"));
            output::print(&format!("{table}{documentation}"))?;
        }
    }
    CommandError::all(failures)
}

impl Arguments {
    fn are_for(&self, setting: &Setting) -> bool {
        if self.names.is_empty() {
            self.all || setting.source != ConfigSource::Default
        } else {
            self.names.contains(&setting.name)
        }
    }

    /// An error for each name that no setting has.
    fn unknown(&self, resource: &ConfigResource, found: &Found) -> Vec<CommandError> {
        let known: Vec<&str> = found.keys().map(|setting| &*setting.name).collect();
        let unknown = self.names.iter().filter(|name| !known.contains(&&***name));
        let error = |name: &String| {
            if matches!(resource, ConfigResource::Topic(_))
                && let Some(key) = UNLISTED_TOPIC_KEYS.iter().find(|key| key.definition.name == name)
            {
                return UnsetSetting { resource: resource.clone(), key }.into();
            }
            let error = UnknownSetting { resource: resource.clone(), name: name.clone() };
            CommandError::from(error).with_hint(meant([&**name], &known))
        };
        unknown.map(error).collect()
    }
}

fn row(setting: &Setting) -> [String; 4] {
    let overridden = setting.synonyms.iter().skip(1).map(|synonym| setting.shown_synonym(synonym));
    let overridden = overridden.collect::<Vec<_>>().join(", ");
    [setting.name.clone(), setting.shown(), setting.set_by(), overridden]
}

fn table(found: &Found) -> String {
    let columns = [words("CONFIG"), words("VALUE"), words("SET BY"), words("OVERRIDES")];
    output::table(columns, found.keys().map(row))
}

fn table_by_broker(found: &Found, brokers: usize) -> String {
    let columns = [words("CONFIG"), words("BROKERS"), words("VALUE"), words("SET BY"), words("OVERRIDES")];
    let row = |(setting, having): (&Setting, &Vec<i32>)| {
        let [name, value, set_by, overridden] = row(setting);
        let having = if having.len() == brokers { "all".to_owned() } else { output::joined(having) };
        [name, having, value, set_by, overridden]
    };
    output::table(columns, found.iter().map(row))
}
