//! The entities of `kafka-configs` that have configs: topics, brokers, groups and subscriptions to client metrics.

use std::collections::BTreeSet;

use weir_client::{Admin, ConfigChange, ConfigResource};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::StrBytes;
use weir_protocol::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsSynonym};
use weir_protocol::ordered::Ordered;

use super::super::ToolError;
use super::changes::Changes;
use super::entities::{Entity, Kind, Name};
use crate::error::CommandError;
use crate::output;

/// The resource that an entity names; `None` for every one of its kind.
pub(super) fn resource(entity: &Entity) -> Result<Option<ConfigResource>, ToolError> {
    let name = match &entity.name {
        Name::Every => return Ok(None),
        Name::Default if entity.kind == Kind::Brokers => return Ok(Some(ConfigResource::ClusterDefault)),
        Name::Default => {
            return Err(ToolError(format!("--entity-default must not be specified with {}: name one", entity.kind)));
        }
        Name::One(name) => name.clone(),
    };
    let wrong =
        |_| ToolError(format!("The entity name for brokers must be a valid integer broker id, but it is: {name}"));
    Ok(Some(match entity.kind {
        Kind::Topics => ConfigResource::Topic(name),
        Kind::Groups => ConfigResource::Group(name),
        Kind::ClientMetrics => ConfigResource::ClientMetrics(name),
        _ => ConfigResource::Broker(BrokerId(name.parse().map_err(wrong)?)),
    }))
}

pub(super) async fn alter(admin: &Admin, resource: &ConfigResource, changes: &Changes) -> Result<(), CommandError> {
    // Unexpected names are refused here: one may be a piece of a password, which the broker's error would repeat. All
    // names of configs but one have a dot.
    if let Some(names) = changes.unexpected(|name| name.contains('.') || name == "listeners")
        && changes.has_secret()
    {
        return Err(ToolError(format!("Unknown config names for {resource}: {names}")).into());
    }
    let deleted = changes.deleted.iter().map(|name| (name.clone(), ConfigChange::Delete));
    let added = changes.added.iter().map(|(name, value)| (name.clone(), ConfigChange::Set(value.clone())));
    let altered = admin.alter_configs(resource, &deleted.chain(added).collect::<Vec<_>>(), false).await;
    altered.map_err(|error| CommandError::client(format!("change the configs of {resource}"), error))
}

/// Prints the configs of the resource that is `named`, or of every one of its kind.
pub(super) async fn describe(
    admin: &Admin,
    kind: Kind,
    named: Option<ConfigResource>,
    all: bool,
) -> Result<(), CommandError> {
    let resources = match named {
        None => every(admin, kind).await?,
        Some(named) if all || every(admin, kind).await?.contains(&named) => [named].into(),
        Some(named) => {
            let named = named.to_string().replacen(' ', " '", 1);
            return output::print(&format!("The {named}' doesn't exist and doesn't have dynamic config."));
        }
    };
    for resource in resources {
        print(admin, &resource, all).await?;
    }
    Ok(())
}

/// Every resource of a kind that exists or has configs.
async fn every(admin: &Admin, kind: Kind) -> Result<BTreeSet<ConfigResource>, CommandError> {
    let failed = |error| CommandError::client(format!("list the {kind}"), error);
    Ok(match kind {
        Kind::Topics => {
            let topics = admin.list_topics().await.map_err(failed)?;
            topics.keys().map(|name| ConfigResource::Topic(name.to_string())).into_set()
        }
        Kind::Groups => {
            let configured = match admin.configured_resources().await {
                // Without that list, the groups that exist are still shown.
                Err(error) if error.is_unsupported() || error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                    Vec::new()
                }
                listed => listed.map_err(failed)?,
            };
            let groups = admin.list_groups().await.map_err(failed)?.into_keys().map(ConfigResource::Group);
            groups.chain(configured.into_iter().filter(|it| matches!(it, ConfigResource::Group(_)))).into_set()
        }
        Kind::ClientMetrics => {
            let configured = admin.configured_resources().await.map_err(failed)?;
            configured.into_iter().filter(|it| matches!(it, ConfigResource::ClientMetrics(_))).into_set()
        }
        _ => {
            let metadata = admin.client().metadata();
            metadata
                .brokers
                .keys()
                .copied()
                .map(ConfigResource::Broker)
                .chain([ConfigResource::ClusterDefault])
                .into_set()
        }
    })
}

async fn print(admin: &Admin, resource: &ConfigResource, all: bool) -> Result<(), CommandError> {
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
    let value = |value: &Option<StrBytes>| value.as_deref().unwrap_or("null").to_owned();
    let synonym = |it: &DescribeConfigsSynonym| format!("{}:{}={}", source(it.source), &*it.name, value(&it.value));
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
        ConfigResource::ClientMetrics(_) => 7,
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
        7 => "DYNAMIC_CLIENT_METRICS_CONFIG",
        8 => "DYNAMIC_GROUP_CONFIG",
        _ => "UNKNOWN",
    }
}
