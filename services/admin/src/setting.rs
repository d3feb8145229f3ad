//! A setting of a topic, a broker or a group as DescribeConfigs tells it (KIP-226): its value, and the layers in which
//! it is set.
//!
//! A secret value never gets into a [`Setting`], even if a broker tells it.

mod applied;

use std::collections::BTreeMap;
use std::{fmt, slice};

use serde::Serialize;
use weir_client::{Admin, Client, ClientError, ConfigResource};
use weir_controller::record::ConfigResourceType;
use weir_protocol::messages::DescribeConfigsRequest;
use weir_protocol::messages::describe_configs_request::DescribeConfigsResource;
use weir_protocol::messages::describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsSynonym};
use weir_protocol::ordered::Ordered;

pub use self::applied::until_applied;
use crate::failure::Failed;
use crate::text::nearest::nearest;
use crate::text::quantity::readable_value_of_setting;

/// The key that has a topic compacted, or its old records deleted.
pub const CLEANUP_POLICY: &str = "cleanup.policy";

/// A setting with its effective value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Setting {
    /// Its key.
    pub name: String,
    /// Null if it is secret, or has none.
    pub value: Option<String>,
    /// The layer that the value comes from.
    pub source: ConfigSource,
    /// Whether a broker reads it only when it starts.
    pub read_only: bool,
    /// Whether its value is secret.
    pub sensitive: bool,
    /// The value in each layer that sets it, the effective one first.
    pub synonyms: Vec<Synonym>,
}

/// A value in one layer. A broker's setting for topics has another name than the topic's, and may have another unit.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct Synonym {
    /// Its key.
    pub name: String,
    /// Null if it is secret.
    pub value: Option<String>,
    /// The layer.
    pub source: ConfigSource,
}

/// Where a value was set (Kafka: `ConfigEntry.ConfigSource`).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum ConfigSource {
    /// On the topic.
    Topic,
    /// On the group.
    Group,
    /// On one broker, while it ran.
    Broker,
    /// On all brokers, while they ran.
    Cluster,
    /// In a broker's file, environment or command line.
    File,
    /// Nowhere.
    Default,
    /// In a layer that this release does not know.
    Unknown,
}

impl ConfigSource {
    fn from_code(code: i8) -> Self {
        match code {
            1 => Self::Topic,
            2 => Self::Broker,
            3 => Self::Cluster,
            4 => Self::File,
            5 => Self::Default,
            8 => Self::Group,
            _ => Self::Unknown,
        }
    }
}

impl fmt::Display for ConfigSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Topic => "topic",
            Self::Group => "group",
            Self::Broker => "broker",
            Self::Cluster => "cluster",
            Self::File => "file",
            Self::Default => "default",
            Self::Unknown => "unknown",
        })
    }
}

impl From<&DescribeConfigsResourceResult> for Setting {
    fn from(config: &DescribeConfigsResourceResult) -> Self {
        let sensitive = config.is_sensitive;
        let synonym = |synonym: &DescribeConfigsSynonym| Synonym {
            name: synonym.name.to_string(),
            value: synonym.value.as_ref().filter(|_| !sensitive).map(ToString::to_string),
            source: ConfigSource::from_code(synonym.source),
        };
        Self {
            name: config.name.to_string(),
            value: config.value.as_ref().filter(|_| !sensitive).map(ToString::to_string),
            source: ConfigSource::from_code(config.config_source),
            read_only: config.read_only,
            sensitive,
            synonyms: config.synonyms.iter().map(synonym).collect(),
        }
    }
}

/// The settings of a resource.
pub async fn settings(admin: &Admin, resource: &ConfigResource) -> Result<Vec<Setting>, Failed> {
    let failed = |error| Failed::new(format!("get the settings of {resource}"), error);
    let described = admin.describe_configs(slice::from_ref(resource)).await.map_err(failed)?;
    let configs = described.into_iter().next().map(|(_, configs)| configs.map_err(failed)).transpose()?;
    Ok(configs.unwrap_or_default().iter().map(Setting::from).collect())
}

/// The effective value of `key`.
pub fn value<'a>(settings: &'a [Setting], key: &str) -> Option<&'a str> {
    settings.iter().find(|it| it.name == key)?.value.as_deref()
}

/// Whether `policy` is one of a topic's cleanup policies.
pub fn has_policy(settings: &[Setting], policy: &str) -> bool {
    value(settings, CLEANUP_POLICY).is_some_and(|policies| policies.split(',').any(|it| it.trim() == policy))
}

/// Whether compaction is one of a topic's cleanup policies.
pub async fn is_compacted(admin: &Admin, topic: &str) -> Result<bool, Failed> {
    Ok(has_policy(&settings(admin, &ConfigResource::Topic(topic.to_owned())).await?, "compact"))
}

/// The meaning of each setting of a topic, in the cluster's words (KIP-569).
pub async fn meanings(client: &Client, topic: &str) -> Result<BTreeMap<String, String>, ClientError> {
    let asked = DescribeConfigsResource::default()
        .with_resource_type(ConfigResourceType::Topic.code())
        .with_resource_name(topic.to_owned().into())
        .with_configuration_keys(None);
    let request = DescribeConfigsRequest::default().with_resources(vec![asked]).with_include_documentation(true);
    let configs = client.ask_any(&request).await?.results.into_iter().flat_map(|result| result.configs);
    Ok(configs.filter_map(|it| Some((it.name.to_string(), it.documentation?.to_string()))).into_map())
}

/// Suggests the known names that may have been meant by unknown ones; `None` if there is nothing to suggest.
pub fn meant<'a>(names: impl IntoIterator<Item = &'a str>, known: &[&str]) -> Option<String> {
    let suggest = |name: &str| {
        // A setting of one listener is known only where it is set (KIP-103).
        let is_unknown = !known.contains(&name) && !name.starts_with("listener.name.");
        let nearest = if is_unknown { nearest(name, known.iter().copied()) } else { Vec::new() };
        (!nearest.is_empty()).then(|| format!("did you mean {} instead of {name}?", nearest.join(" or ")))
    };
    let suggestions: Vec<_> = names.into_iter().filter_map(suggest).collect();
    (!suggestions.is_empty()).then(|| suggestions.join("\n  "))
}

impl Setting {
    /// The value that is set on `resource` itself.
    pub fn set_on(&self, resource: &ConfigResource) -> Option<&Synonym> {
        let layer = match resource {
            ConfigResource::Topic(_) => ConfigSource::Topic,
            ConfigResource::Broker(_) => ConfigSource::Broker,
            ConfigResource::ClusterDefault => ConfigSource::Cluster,
            ConfigResource::Group(_) => ConfigSource::Group,
            ConfigResource::ClientMetrics(_) => return None,
        };
        self.synonyms.iter().find(|synonym| synonym.source == layer && synonym.name == self.name)
    }

    /// The effective value for people.
    pub fn shown(&self) -> String {
        self.shown_as(&self.name, self.value.as_deref())
    }

    /// The value as programs read it.
    pub fn plain(&self) -> String {
        match &self.value {
            _ if self.sensitive => "(secret)".to_owned(),
            value => value.clone().unwrap_or_else(|| "-".to_owned()),
        }
    }

    /// A value in one layer for people: `default: log.retention.hours=168 (7d)`.
    pub fn shown_synonym(&self, synonym: &Synonym) -> String {
        let value = self.shown_as(&synonym.name, synonym.value.as_deref());
        if synonym.name == self.name {
            format!("{}: {value}", synonym.source)
        } else {
            format!("{}: {}={value}", synonym.source, synonym.name)
        }
    }

    /// A value of this setting under the name that it is set by.
    pub fn shown_as(&self, name: &str, value: Option<&str>) -> String {
        match value {
            _ if self.sensitive => "(secret)".to_owned(),
            Some(value) => readable_value_of_setting(name, value),
            None => "-".to_owned(),
        }
    }

    /// The layer that the value comes from, with the name that sets it there if that is another.
    pub fn set_by(&self) -> String {
        match self.synonyms.first() {
            Some(first) if first.name != self.name && self.source != ConfigSource::Default => {
                format!("{} ({})", self.source, first.name)
            }
            _ => self.source.to_string(),
        }
    }
}

#[cfg(test)]
mod tests {
    use weir_protocol::messages::StrBytes;

    use super::*;

    fn config(sensitive: bool) -> DescribeConfigsResourceResult {
        let text = StrBytes::from_static_str;
        let synonym = |name, value, source| {
            DescribeConfigsSynonym::default().with_name(text(name)).with_value(Some(text(value))).with_source(source)
        };
        DescribeConfigsResourceResult::default()
            .with_name(text("retention.ms"))
            .with_value(Some(text("86400000")))
            .with_config_source(4)
            .with_is_sensitive(sensitive)
            .with_synonyms(vec![synonym("log.retention.hours", "24", 4), synonym("log.retention.hours", "168", 5)])
    }

    #[test]
    fn a_setting_tells_where_its_value_comes_from_and_what_that_overrides() {
        let setting = Setting::from(&config(false));
        assert_eq!(setting.shown(), "86400000 (1d)");
        assert_eq!(setting.set_by(), "file (log.retention.hours)");
        assert_eq!(setting.shown_synonym(&setting.synonyms[1]), "default: log.retention.hours=168 (7d)");
    }

    #[test]
    fn a_secret_is_dropped_even_if_the_broker_tells_it() {
        let setting = Setting::from(&config(true));
        assert_eq!((&setting.value, &setting.synonyms[0].value), (&None, &None));
        assert_eq!(setting.shown(), "(secret)");
        assert!(!serde_json::to_string(&setting).unwrap().contains("24"));
    }

    #[test]
    fn an_unknown_name_is_answered_with_known_ones() {
        let known = ["retention.ms", "retention.bytes", "ssl.keystore.location"];
        let meant = |names: &[&str]| meant(names.iter().copied(), &known);
        assert_eq!(
            meant(&["retention.mss"]).unwrap(),
            "did you mean retention.ms or retention.bytes instead of retention.mss?"
        );
        assert_eq!(meant(&["retention.ms", "foo", "listener.name.x.ssl.keystore.location"]), None);
    }

    #[test]
    fn a_topic_is_compacted_if_that_is_one_of_its_policies() {
        let is_compacted = |policy: &'static str| {
            let config = DescribeConfigsResourceResult::default().with_name(CLEANUP_POLICY.into());
            has_policy(&[Setting::from(&config.with_value(Some(policy.into())))], "compact")
        };
        assert_eq!(["compact", "delete, compact", "delete", ""].map(is_compacted), [true, true, false, false]);
    }
}
