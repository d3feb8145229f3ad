//! AlterConfigs: replaces all configs of a resource; configs that the request does not name are unset.
//!
//! Counterpart of Kafka's `ConfigurationControlManager.legacyAlterConfigs`, which old clients still call.

use std::sync::Arc;

use super::config_changes::{self, AlterConfigsResponse, Existence, ResourceChanges, trimmed};
use super::note_session_secret::SESSION_KEYS;
use super::{ApiError, Context, Decision, HELD_FEATURES, REMOVED_VOTERS, config_effects};
use crate::image::{
    ConfigResource, DELETION_HOLD, FLEET, MetadataImage, ResourceConfigs, SHORT_OF_DISK, STARTING_ZONES,
    is_balancer_note,
};
use crate::record::ConfigRecord;
use serde::{Deserialize, Serialize};
use weir_protocol::ordered::Ordered;

/// Replaces all configs of resources.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterConfigsRequest {
    /// The resources.
    pub resources: Vec<ResourceConfigValues>,
    /// Whether to check the request without changing anything.
    pub validate_only: bool,
}

/// All configs that one resource should have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceConfigValues {
    /// The resource.
    pub resource: ConfigResource,
    /// Key and value, each key once.
    pub configs: Vec<(Arc<str>, Option<Arc<str>>)>,
}

pub(super) fn decide(
    image: &MetadataImage,
    request: &AlterConfigsRequest,
    context: &mut Context<'_>,
) -> Decision<AlterConfigsResponse> {
    config_changes::decide_each(image, &request.resources, request.validate_only, context)
}

impl ResourceChanges for ResourceConfigValues {
    fn resource(&self) -> &ConfigResource {
        &self.resource
    }

    fn records(&self, image: &MetadataImage, context: &Context<'_>) -> Result<Vec<ConfigRecord>, ApiError> {
        let nulls = self.configs.iter().filter(|(_, value)| value.is_none());
        config_changes::check_keys(self.configs.iter().map(|(key, _)| key), nulls.map(|(key, _)| key))?;
        let resource = &self.resource;
        let existing = config_changes::existing(image, resource);
        let mut configs: ResourceConfigs =
            self.configs.iter().filter_map(|(key, value)| Some((key.clone(), trimmed(value.as_ref()?)))).into_map();
        config_changes::complete(image, resource, &mut configs, context);
        config_changes::check(image, resource, &configs, Existence::Required, context)?;
        let set = configs
            .iter()
            .filter(|(key, value)| config_changes::must_record(resource, existing.get(&**key), Some(*value)));
        let set = set.map(|(key, value)| config_changes::record(resource, key, Some(value.clone())));
        // Clients do not know the configs that the controller keeps for itself, and do not mean to unset them.
        let is_own = |key: &str| {
            [REMOVED_VOTERS, HELD_FEATURES, FLEET, SHORT_OF_DISK, STARTING_ZONES, DELETION_HOLD].contains(&key)
                || SESSION_KEYS.contains(&key)
                || is_balancer_note(key)
        };
        let unset = existing.keys().filter(|key| !configs.contains_key(&**key) && !is_own(key));
        let records: Vec<_> = set.chain(unset.map(|key| config_changes::record(resource, key, None))).collect();
        config_effects::check(image, resource, &records)?;
        Ok(records)
    }
}
