//! Every configuration key: name, type, default, range, documentation.
//!
//! One table each for brokers, topics, groups and client metrics is the source for the parsing of `server.properties`,
//! for DescribeConfigs, for the validation of changes and for the reference page. Names, meanings and defaults are
//! Kafka's. So is the set of keys, because tools expect all of them: a key without effect is marked in its row.
//! `docs/reference/configuration.md` lists the defaults that differ.

pub mod balancer;
pub mod broker_config;
pub mod broker_keys;
pub mod bucket;
pub mod catalog;
pub mod cleaner;
pub mod client_metrics_keys;
pub mod connection_limits;
pub mod console;
pub mod consumer_intervals;
pub mod definition;
pub mod delivery;
pub mod effective;
pub mod encryption;
pub mod group_keys;
pub mod group_settings;
mod host_name;
pub mod http_client;
pub mod in_metadata;
pub mod internal_topics;
pub mod kafka_images;
mod key;
pub mod listener;
mod listener_zones;
pub mod properties;
pub mod providers;
pub mod quorum;
#[cfg(test)]
mod reference;
mod relay;
pub mod restore;
pub mod roles;
pub mod secrets;
mod security_protocol;
pub mod serverless;
pub mod settings;
pub mod throttled_replicas;
pub mod topic_config;
pub mod topic_keys;
pub mod validation;
pub mod web;
pub(crate) mod zookeeper;

pub use broker_config::BrokerConfig;
pub use definition::{ConfigError, Definition};
pub use host_name::host_name;
pub use key::{Key, Number, ReadAs, Text, Values, key};
pub use listener::ListenerConfig;
pub use quorum::QuorumConfig;
pub use restore::RestoreOptions;
pub use roles::Roles;
pub use security_protocol::SecurityProtocol;
pub use settings::{ENVIRONMENT_PREFIX, Settings, SettingsError, SettingsWarning};
pub use topic_config::{CopiedBy, Copying, TopicConfig};
