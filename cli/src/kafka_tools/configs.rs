//! `kafka-configs` for topics, brokers and groups (Kafka: `ConfigCommand`).

use std::path::PathBuf;

use clap::{ArgGroup, Parser, ValueEnum};
use weir_protocol::client::{Admin, ConfigChange, ConfigResource};
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::describe_configs_response::DescribeConfigsResourceResult;

use super::connection::{self, Connection};
use super::{ToolError, Words, parse};
use crate::command_error::CommandError;
use crate::output;

/// Show and change the settings of topics, brokers and groups.
#[derive(Debug, Parser)]
#[command(name = "kafka-configs", infer_long_args = true)]
#[command(group = ArgGroup::new("action").required(true).args(["describe", "alter"]))]
struct Arguments {
    #[command(flatten)]
    connection: Connection,
    /// Show the settings that were made at run time.
    #[arg(long)]
    describe: bool,
    /// With --describe: show defaults and settings of the file too.
    #[arg(long, requires = "describe")]
    all: bool,
    /// Change settings.
    #[arg(long)]
    alter: bool,
    /// The owner of the settings.
    #[arg(long, value_enum, value_name = "TYPE", required_unless_present_any = ["topic", "broker", "broker_defaults", "group"])]
    entity_type: Option<Entity>,
    /// Its name; all by default.
    #[arg(long, value_name = "NAME", requires = "entity_type")]
    entity_name: Option<String>,
    /// The defaults of all brokers.
    #[arg(long, requires = "entity_type", conflicts_with = "entity_name")]
    entity_default: bool,
    /// A topic.
    #[arg(long, value_name = "NAME", conflicts_with_all = ["entity_type", "broker", "broker_defaults", "group"])]
    topic: Option<String>,
    /// A broker.
    #[arg(long, value_name = "ID", conflicts_with_all = ["entity_type", "broker_defaults", "group"])]
    broker: Option<String>,
    /// The defaults of all brokers.
    #[arg(long, conflicts_with_all = ["entity_type", "group"])]
    broker_defaults: bool,
    /// A consumer group.
    #[arg(long, value_name = "NAME", conflicts_with = "entity_type")]
    group: Option<String>,
    /// Settings to make, with commas between; the elements of a list stand in brackets.
    #[arg(long, value_name = "NAME=VALUE,...", requires = "alter")]
    add_config: Option<String>,
    /// A properties file with settings to make.
    #[arg(long, value_name = "FILE", requires = "alter", conflicts_with = "add_config")]
    add_config_file: Option<PathBuf>,
    /// Settings to remove, with commas between.
    #[arg(long, value_name = "NAME,...", requires = "alter", value_delimiter = ',')]
    delete_config: Vec<String>,
    /// Has no effect: nothing is asked.
    #[arg(long, hide = true)]
    force: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Entity {
    Topics,
    Brokers,
    Groups,
    /// Owners of quotas, credentials and the like, which this script does not change.
    #[value(name = "users", aliases = ["clients", "ips", "broker-loggers", "client-metrics"], hide = true)]
    Others,
}

pub(super) fn main(words: Words) -> Result<(), CommandError> {
    let arguments: Arguments = parse(words, "weir config");
    crate::run(run(&arguments))
}

async fn run(arguments: &Arguments) -> Result<(), CommandError> {
    let resource = arguments.resource()?;
    let changes = arguments.changes()?;
    let admin = Admin::new(arguments.connection.connect_patiently().await?);
    if arguments.describe {
        let resources = match resource {
            Some(resource) => vec![resource],
            None => arguments.every(&admin).await?,
        };
        for resource in resources {
            describe(&admin, &resource, arguments.all).await?;
        }
        return Ok(());
    }
    let Some(resource) = resource.filter(|_| !changes.is_empty()) else {
        let missing = "--alter needs an entity's name, and --add-config, --add-config-file or --delete-config";
        return Err(ToolError(missing.to_owned()).into());
    };
    let altered = admin.alter_configs(&resource, &changes, false).await;
    altered.map_err(|error| CommandError::client(format!("change the configs of {resource}"), error))?;
    output::print(&match resource {
        ConfigResource::ClusterDefault => "Completed updating default config for brokers in the cluster.".to_owned(),
        resource => format!("Completed updating config for {resource}."),
    })
}

impl Arguments {
    /// The resource that is named; `None` means every one of its type.
    fn resource(&self) -> Result<Option<ConfigResource>, CommandError> {
        if self.entity_type == Some(Entity::Others) {
            let unsupported = "quotas, SASL users, loggers and client metrics cannot be set here; `weir config` knows \
                               topics, brokers and groups, and `weir quota` knows quotas";
            return Err(ToolError(unsupported.to_owned()).into());
        }
        let broker = |id: &String| {
            let wrong =
                || ToolError(format!("The entity name for brokers must be a valid integer broker id, but it is: {id}"));
            id.parse().map(|id| ConfigResource::Broker(BrokerId(id))).map_err(|_| wrong())
        };
        if self.broker_defaults || (self.entity_default && self.entity_type == Some(Entity::Brokers)) {
            return Ok(Some(ConfigResource::ClusterDefault));
        }
        let name = self.entity_name.as_ref();
        let named = |wanted| name.filter(|_| self.entity_type == Some(wanted));
        if let Some(topic) = self.topic.as_ref().or(named(Entity::Topics)) {
            return Ok(Some(ConfigResource::Topic(topic.clone())));
        }
        if let Some(group) = self.group.as_ref().or(named(Entity::Groups)) {
            return Ok(Some(ConfigResource::Group(group.clone())));
        }
        Ok(self.broker.as_ref().or(named(Entity::Brokers)).map(broker).transpose()?)
    }

    /// Every resource of the type.
    async fn every(&self, admin: &Admin) -> Result<Vec<ConfigResource>, CommandError> {
        match self.entity_type {
            Some(Entity::Topics) => {
                let topics = admin.list_topics().await;
                let topics = topics.map_err(|error| CommandError::client("list the topics", error))?;
                Ok(topics.keys().map(|name| ConfigResource::Topic(name.to_string())).collect())
            }
            Some(Entity::Brokers) => {
                let brokers =
                    admin.client().metadata().brokers.keys().copied().map(ConfigResource::Broker).collect::<Vec<_>>();
                Ok(brokers.into_iter().chain([ConfigResource::ClusterDefault]).collect())
            }
            _ => Err(ToolError("name the group: --entity-name NAME".to_owned()).into()),
        }
    }

    fn changes(&self) -> Result<Vec<(String, ConfigChange)>, CommandError> {
        let mut changes: Vec<_> =
            self.delete_config.iter().map(|name| (name.trim().to_owned(), ConfigChange::Delete)).collect();
        for pair in self.add_config.as_deref().map(split_outside_brackets).unwrap_or_default() {
            let Some((name, value)) = pair.split_once('=') else {
                let wrong = "Invalid entity config: all configs to be added must be in the format \"key=val\" or  \"key=[val1,val2]\" to \
                             group values which contain commas.";
                return Err(ToolError(format!("requirement failed: {wrong}")).into());
            };
            let value = value.replace(['[', ']'], "").trim().to_owned();
            changes.push((name.trim().to_owned(), ConfigChange::Set(value)));
        }
        let file = self.add_config_file.as_deref().map(connection::read).transpose()?.unwrap_or_default();
        changes.extend(file.into_iter().map(|it| (it.key, ConfigChange::Set(it.value.unwrap_or_default()))));
        Ok(changes)
    }
}

/// The parts between commas; a comma in brackets is part of a value.
fn split_outside_brackets(text: &str) -> Vec<&str> {
    let mut is_inside = false;
    text.split(|letter| {
        is_inside = (is_inside || letter == '[') && letter != ']';
        letter == ',' && !is_inside
    })
    .collect()
}

async fn describe(admin: &Admin, resource: &ConfigResource, all: bool) -> Result<(), CommandError> {
    let failed = |error| CommandError::client(format!("describe {resource}"), error);
    let described = admin.describe_configs(std::slice::from_ref(resource)).await.map_err(failed)?;
    let configs = described.into_iter().next().map(|(_, configs)| configs).transpose().map_err(failed)?;
    let mut lines = vec![match (resource, all) {
        (ConfigResource::ClusterDefault, _) => "Default configs for brokers in the cluster are:".to_owned(),
        (_, true) => format!("All configs for {resource} are:"),
        (_, false) => format!("Dynamic configs for {resource} are:"),
    }];
    let mut configs = configs.unwrap_or_default();
    configs.sort_by(|left, right| left.name.cmp(&right.name));
    let shown = configs.iter().filter(|config| all || config.config_source == dynamic_source(resource));
    lines.extend(shown.map(config_line));
    output::print(&lines.join("\n"))
}

fn config_line(config: &DescribeConfigsResourceResult) -> String {
    let value = |value: &Option<weir_protocol::messages::StrBytes>| value.as_deref().unwrap_or("null").to_owned();
    let synonym = |it: &weir_protocol::messages::describe_configs_response::DescribeConfigsSynonym| {
        format!("{}:{}={}", source(it.source), &*it.name, value(&it.value))
    };
    let synonyms: Vec<_> = config.synonyms.iter().map(synonym).collect();
    let (name, sensitive) = (&*config.name, config.is_sensitive);
    format!("  {name}={} sensitive={sensitive} synonyms={{{}}}", value(&config.value), synonyms.join(", "))
}

/// The source of what is set on the resource itself.
fn dynamic_source(resource: &ConfigResource) -> i8 {
    match resource {
        ConfigResource::Topic(_) => 1,
        ConfigResource::Broker(_) => 2,
        ConfigResource::ClusterDefault => 3,
        ConfigResource::Group(_) => 8,
    }
}

/// Kafka's name of a source (`ConfigEntry.ConfigSource`).
fn source(code: i8) -> &'static str {
    match code {
        1 => "DYNAMIC_TOPIC_CONFIG",
        2 => "DYNAMIC_BROKER_CONFIG",
        3 => "DYNAMIC_DEFAULT_BROKER_CONFIG",
        4 => "STATIC_BROKER_CONFIG",
        5 => "DEFAULT_CONFIG",
        8 => "DYNAMIC_GROUP_CONFIG",
        _ => "UNKNOWN",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn arguments(line: &str) -> Arguments {
        let words = format!("kafka-configs --bootstrap-server b:1 {line}");
        Arguments::try_parse_from(words.split_whitespace()).unwrap()
    }

    #[test]
    fn a_resource_has_two_ways_to_be_named() {
        let resource = |line: &str| arguments(&format!("--describe {line}")).resource().unwrap();
        let topic = Some(ConfigResource::Topic("t".to_owned()));
        assert_eq!([resource("--topic t"), resource("--entity-type topics --entity-name t")], [topic.clone(), topic]);
        assert_eq!(resource("--entity-type brokers --entity-name 2"), Some(ConfigResource::Broker(BrokerId(2))));
        let defaults = Some(ConfigResource::ClusterDefault);
        assert_eq!(
            [resource("--broker-defaults"), resource("--entity-type brokers --entity-default")],
            [defaults.clone(), defaults]
        );
        assert_eq!(resource("--entity-type topics"), None);
    }

    #[test]
    fn a_value_in_brackets_has_commas() {
        let changes = arguments("--alter --topic t --add-config a=1,b=[c,d] --delete-config e,f").changes().unwrap();
        let set = |name: &str, value: &str| (name.to_owned(), ConfigChange::Set(value.to_owned()));
        let unset = |name: &str| (name.to_owned(), ConfigChange::Delete);
        assert_eq!(changes, [unset("e"), unset("f"), set("a", "1"), set("b", "c,d")]);
        assert!(arguments("--alter --topic t --add-config a").changes().is_err());
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), "# later\na=1\nb=c,d\n").unwrap();
        let changes = arguments(&format!("--alter --topic t --add-config-file {}", file.path().display())).changes();
        assert_eq!(changes.unwrap(), [set("a", "1"), set("b", "c,d")]);
    }

    #[test]
    fn owners_of_other_settings_are_refused_with_a_reason() {
        for owner in ["users", "clients", "broker-loggers"] {
            let refused = arguments(&format!("--describe --entity-type {owner}")).resource().unwrap_err();
            assert!(refused.to_string().contains("quotas"), "{owner}");
        }
    }
}
