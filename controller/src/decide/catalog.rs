//! The meaning of configs, as far as decisions need it. The broker's table of configs implements it; this crate knows
//! only the few keys that its own decisions read.

use std::sync::Arc;

use super::ApiError;
use super::eligible::MIN_INSYNC_REPLICAS;
use crate::image::{ConfigResource, MetadataImage, ResourceConfigs};
use crate::record::ConfigResourceType;

/// The config that allows a partition to lose records in order to have a leader.
pub(super) const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";

/// The part of the broker's table of configs that decisions use.
pub trait ConfigCatalog: Send + Sync {
    /// Checks all configs that a resource would have after a change, against those it has now: unknown keys, values
    /// that do not parse or are out of range, contradictory configs. Kafka's code for most of these errors is
    /// `INVALID_CONFIG`.
    fn validate(
        &self,
        resource: &ConfigResource,
        configs: &ResourceConfigs,
        existing: &ResourceConfigs,
    ) -> Result<(), ApiError>;

    /// Checks configs that have passed [`Self::validate`] by the rules that depend on the state of the cluster.
    fn validate_in(
        &self,
        _image: &MetadataImage,
        _resource: &ConfigResource,
        _configs: &ResourceConfigs,
    ) -> Result<(), ApiError> {
        Ok(())
    }

    /// A key that `configs` lack and that the cluster sets on this topic by itself, with its value.
    fn implied(
        &self,
        _image: &MetadataImage,
        _topic: &str,
        _configs: &ResourceConfigs,
    ) -> Option<(Arc<str>, Arc<str>)> {
        None
    }

    /// A key with its value, which a new topic gets unless it has that key.
    fn initial(&self, _image: &MetadataImage, _topic: &str) -> Option<(Arc<str>, Arc<str>)> {
        None
    }

    /// Whether a key holds a list, so that it can be appended to.
    fn is_list(&self, resource_type: ConfigResourceType, key: &str) -> bool;

    /// Value of a key that is not set dynamically: from the controller's own configuration, else Kafka's default.
    fn default_value(&self, resource_type: ConfigResourceType, key: &str) -> Option<String>;

    /// Number of a partition's replicas that must be in sync before a write with acks=all is answered
    /// (`min.insync.replicas`).
    fn min_insync_replicas(&self, image: &MetadataImage, topic: &str) -> usize {
        let set = set_on_topic(image, topic, MIN_INSYNC_REPLICAS).map(|value| value.to_string());
        let value = set.or_else(|| self.default_value(ConfigResourceType::Topic, MIN_INSYNC_REPLICAS));
        value.and_then(|value| value.trim().parse().ok()).unwrap_or(1)
    }
}

/// A catalog for a controller that runs without brokers: it knows no key and accepts every value.
#[derive(Clone, Copy, Debug)]
pub struct AnyConfig;

impl ConfigCatalog for AnyConfig {
    fn validate(&self, _: &ConfigResource, _: &ResourceConfigs, _: &ResourceConfigs) -> Result<(), ApiError> {
        Ok(())
    }

    fn is_list(&self, _: ConfigResourceType, _: &str) -> bool {
        false
    }

    fn default_value(&self, _: ConfigResourceType, _: &str) -> Option<String> {
        None
    }
}

/// Whether a replica outside the ISR may be elected leader of a topic's partitions: the topic's own config, else the
/// brokers' dynamic default, else the static one.
pub(super) fn unclean_election_enabled(image: &MetadataImage, topic: &str, catalog: &dyn ConfigCatalog) -> bool {
    let set = set_on_topic(image, topic, UNCLEAN_ELECTION);
    match set {
        Some(value) => value.eq_ignore_ascii_case("true"),
        None => (catalog.default_value(ConfigResourceType::Topic, UNCLEAN_ELECTION))
            .is_some_and(|value| value.eq_ignore_ascii_case("true")),
    }
}

/// The value set on a topic, or else in the default of all brokers.
fn set_on_topic<'a>(image: &'a MetadataImage, topic: &str, key: &str) -> Option<&'a Arc<str>> {
    let set = image.topic_configs(topic).and_then(|configs| configs.get(key));
    set.or_else(|| image.configs(&ConfigResource::default_broker())?.get(key))
}
