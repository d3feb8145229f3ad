//! Shared code of AlterConfigs and IncrementalAlterConfigs: duplicates, null values, the check of the result, and the
//! records.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;

use super::topic_name::check_topic_name;
use super::{ApiError, Context, Decision, config_effects};
use crate::image::{ConfigResource, MetadataImage, ResourceConfigs};
use crate::record::{ConfigRecord, ConfigResourceType, MAX_STRING_BYTES, MetadataRecord};

/// The response to AlterConfigs and to IncrementalAlterConfigs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlterConfigsResponse {
    /// The resources, in the order of the request, one for each.
    pub resources: Vec<ResourceResult>,
}

/// The result for one resource.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceResult {
    /// The resource.
    pub resource: ConfigResource,
    /// An error if none of its configs changed.
    pub outcome: Result<(), ApiError>,
}

/// Whether the resource must already exist.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Existence {
    /// It must exist.
    Required,
    /// The same decision creates it.
    Created,
}

/// The changes that a request wants for one resource.
pub(super) trait ResourceChanges {
    fn resource(&self) -> &ConfigResource;

    /// Checks the changes, and returns their records.
    fn records(&self, image: &MetadataImage, context: &Context<'_>) -> Result<Vec<ConfigRecord>, ApiError>;
}

/// Decides each resource on its own: all of its changes are made, or none. A resource named twice is refused both
/// times. Adds the changes of partitions that follow from the new configs.
pub(super) fn decide_each(
    image: &MetadataImage,
    requests: &[impl ResourceChanges],
    validate_only: bool,
    context: &Context<'_>,
) -> Decision<AlterConfigsResponse> {
    let mut counts: HashMap<&ConfigResource, usize> = HashMap::new();
    for request in requests {
        *counts.entry(request.resource()).or_default() += 1;
    }
    let mut records = Vec::new();
    let resources = requests.iter().map(|request| {
        let resource = request.resource();
        let outcome = if counts[resource] > 1 {
            Err(ApiError::new(ErrorCode::InvalidRequest, "Each resource must appear at most once."))
        } else {
            request
                .records(image, context)
                .map(|changes| records.extend(changes.into_iter().map(MetadataRecord::Config)))
        };
        ResourceResult { resource: resource.clone(), outcome }
    });
    let resources = resources.collect();
    if validate_only {
        records.clear();
    }
    config_effects::with_effects(image, Decision { records, response: AlterConfigsResponse { resources } }, context)
}

/// Refuses keys that occur twice, and the keys in `nulls`, which lack a required value.
pub(super) fn check_keys<'a>(
    keys: impl Iterator<Item = &'a Arc<str>>,
    nulls: impl Iterator<Item = &'a Arc<str>>,
) -> Result<(), ApiError> {
    let mut seen = BTreeSet::new();
    for key in keys {
        if !seen.insert(key) {
            return Err(ApiError::new(ErrorCode::InvalidRequest, "Error due to duplicate config keys"));
        }
    }
    let nulls: Vec<&str> = nulls.map(|key| &**key).collect();
    if nulls.is_empty() {
        Ok(())
    } else {
        let message = format!("Null value not supported for : {}", nulls.join(", "));
        Err(ApiError::new(ErrorCode::InvalidRequest, message))
    }
}

/// The value to record: without the blanks and line ends around it that a block of YAML adds (Kafka:
/// `ConfigDef.parseType`).
pub(super) fn trimmed(value: &Arc<str>) -> Arc<str> {
    let bare = value.trim();
    if bare.len() == value.len() { Arc::clone(value) } else { bare.into() }
}

/// The configs now set on a resource.
pub(super) fn existing(image: &MetadataImage, resource: &ConfigResource) -> Arc<ResourceConfigs> {
    image.configs(resource).cloned().unwrap_or_default()
}

/// The record that sets or deletes one config.
pub(super) fn record(resource: &ConfigResource, key: &Arc<str>, value: Option<Arc<str>>) -> ConfigRecord {
    ConfigRecord {
        resource_type: resource.resource_type,
        resource_name: resource.name.clone(),
        name: key.clone(),
        value,
    }
}

/// Whether a change must be recorded. For brokers it always must: they reload the file that a value names even if the
/// name stays the same (KAFKA-14136).
pub(super) fn must_record(resource: &ConfigResource, before: Option<&Arc<str>>, after: Option<&Arc<str>>) -> bool {
    before != after || resource.resource_type == ConfigResourceType::Broker
}

/// Adds the key that the cluster sets on a topic by itself, if there is one, and returns it.
pub(super) fn complete(
    image: &MetadataImage,
    resource: &ConfigResource,
    configs: &mut ResourceConfigs,
    context: &Context<'_>,
) -> Option<Arc<str>> {
    if resource.resource_type != ConfigResourceType::Topic {
        return None;
    }
    let (key, value) = context.catalog.implied(image, &resource.name, configs)?;
    configs.insert(key.clone(), value);
    Some(key)
}

/// Checks all configs that a resource would have after a change.
pub(super) fn check(
    image: &MetadataImage,
    resource: &ConfigResource,
    configs: &ResourceConfigs,
    existence: Existence,
    context: &Context<'_>,
) -> Result<(), ApiError> {
    if configs.values().any(|value| value.len() > MAX_STRING_BYTES) {
        let message = format!(
            "The configuration value cannot be added because it exceeds the maximum value size of {MAX_STRING_BYTES} bytes."
        );
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }
    if resource.name.len() > MAX_STRING_BYTES || configs.keys().any(|key| key.len() > MAX_STRING_BYTES) {
        let message = format!("A name exceeds the maximum size of {MAX_STRING_BYTES} bytes.");
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }
    check_resource_name(resource)?;
    context.catalog.validate(resource, configs, &existing(image, resource))?;
    context.catalog.validate_in(image, resource, configs)?;
    match existence {
        Existence::Required => check_exists(image, resource),
        Existence::Created => Ok(()),
    }
}

fn check_resource_name(resource: &ConfigResource) -> Result<(), ApiError> {
    let invalid = |message: &str| Err(ApiError::new(ErrorCode::InvalidRequest, message));
    match resource.resource_type {
        ConfigResourceType::Topic if resource.name.is_empty() => invalid("Default topic resources are not allowed."),
        ConfigResourceType::Topic => check_topic_name(&resource.name),
        ConfigResourceType::Broker if resource.name.is_empty() => Ok(()),
        ConfigResourceType::Broker => match resource.name.parse::<i32>() {
            Err(_) => invalid("Unable to parse broker name as a base 10 number."),
            Ok(id) if id < 0 => invalid("Invalid negative broker ID."),
            Ok(_) => Ok(()),
        },
        ConfigResourceType::Group if resource.name.is_empty() => invalid("Default group resources are not allowed."),
        ConfigResourceType::Group | ConfigResourceType::ClientMetrics => Ok(()),
        ConfigResourceType::BrokerLogger => invalid("Unknown resource type BROKER_LOGGER"),
    }
}

/// Topics and brokers must exist; configuring a group or a client metrics subscription creates it.
fn check_exists(image: &MetadataImage, resource: &ConfigResource) -> Result<(), ApiError> {
    match resource.resource_type {
        ConfigResourceType::Topic if image.topic_id(&resource.name).is_none() => {
            let message = format!("The topic '{}' does not exist.", resource.name);
            Err(ApiError::new(ErrorCode::UnknownTopicOrPartition, message))
        }
        ConfigResourceType::Broker if !resource.name.is_empty() => {
            let id = resource.name.parse().map_or(BrokerId::NONE, BrokerId);
            if image.broker(id).is_some() {
                return Ok(());
            }
            Err(ApiError::new(ErrorCode::BrokerIdNotRegistered, format!("No node with id {id} found.")))
        }
        _ => Ok(()),
    }
}
