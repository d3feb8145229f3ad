//! DescribeConfigs (32): every key with its value, source, synonyms, type and documentation (KIP-133, KIP-226,
//! KIP-569).

use std::borrow::Cow;

use weir_broker::api::call::Call;
use weir_broker::cluster::administration::Administration;
use weir_broker::net::Dispatch;
use weir_broker::security::Operation;
use weir_client::pem::is_key_material;
use weir_config::client_metrics_keys::CLIENT_METRICS_KEYS;
use weir_config::definition::{Kind, Update};
use weir_config::effective::{ConfigSource, Effective, client_metrics_value, other_broker_value};
use weir_controller::decide::{ApiError, check_topic_name};
use weir_controller::image::{ConfigResource, MetadataImage};
use weir_controller::moves::RATE_CONFIGS;
use weir_controller::record::ConfigResourceType;
use weir_private::numbers::PROVENANCE_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::BrokerId;
use weir_protocol::messages::describe_configs_request::DescribeConfigsResource;
use weir_protocol::messages::describe_configs_response::{
    DescribeConfigsResourceResult, DescribeConfigsResult, DescribeConfigsSynonym,
};
use weir_protocol::messages::{DescribeConfigsRequest, DescribeConfigsResponse, StrBytes};
use weir_protocol::ordered::Ordered;

use super::alter_configs::{are_throttle_rates, guarded_by};

const TOPIC: i8 = ConfigResourceType::Topic.code();
const BROKER: i8 = ConfigResourceType::Broker.code();
const BROKER_LOGGER: i8 = ConfigResourceType::BrokerLogger.code();
const CLIENT_METRICS: i8 = ConfigResourceType::ClientMetrics.code();
const GROUP: i8 = ConfigResourceType::Group.code();

pub(in crate::api) fn handle(call: Call<Administration>, request: DescribeConfigsRequest) -> Dispatch {
    let image = call.image();
    let results = request.resources.iter().map(|resource| {
        let described = describe(&call, &image, resource);
        let result = DescribeConfigsResult::default()
            .with_resource_type(resource.resource_type)
            .with_resource_name(StrBytes::from_string(resource.resource_name.to_string()));
        match described {
            Ok(values) => {
                let is_asked_for =
                    resource.resource_type == TOPIC && request.unknown_tagged_fields.contains_key(&PROVENANCE_TAG);
                let origin = image.topic_link(&resource.resource_name).filter(|_| is_asked_for);
                let provenance = origin.and_then(|origin| serde_json::to_vec(&origin.provenance()).ok());
                let result = result.with_unknown_tagged_fields(
                    provenance.map(|json| (PROVENANCE_TAG, json.into())).into_iter().into_map(),
                );
                let asked = values.into_iter().filter(|value| is_asked(resource, &value.name));
                result.with_configs(asked.map(|value| config(value, &request)).collect())
            }
            Err(error) => result
                .with_error_code(error.code.code())
                .with_error_message(Some(StrBytes::from_string(error.message.unwrap_or_default()))),
        }
    });
    let response = DescribeConfigsResponse::default().with_results(results.collect());
    call.ready(&response)
}

/// A request that names no keys asks for all of them.
fn is_asked(resource: &DescribeConfigsResource, name: &str) -> bool {
    let keys = resource.configuration_keys.as_deref().unwrap_or_default();
    keys.is_empty() || keys.iter().any(|key| **key == *name)
}

fn describe(
    call: &Call<Administration>,
    image: &MetadataImage,
    resource: &DescribeConfigsResource,
) -> Result<Vec<Effective>, ApiError> {
    let name: &str = &resource.resource_name;
    if let Some(resource_type) = ConfigResourceType::from_code(resource.resource_type) {
        call.authorise(Operation::DescribeConfigs, guarded_by(resource_type, name))?;
    }
    match resource.resource_type {
        TOPIC if image.topic_by_name(name).is_none() => {
            check_topic_name(name).and(Err(ApiError::bare(ErrorCode::UnknownTopicOrPartition)))
        }
        TOPIC => Ok(call.node.topic_values(image, name, |key| is_asked(resource, key))),
        BROKER if name.is_empty() => Ok(cluster_values(call, image)),
        BROKER if is_this_broker(call, name) => Ok(call.node.broker_values(image)),
        BROKER if name.parse::<i32>().is_err() => {
            Err(ApiError::new(ErrorCode::InvalidRequest, format!("Broker id must be an integer, but it is: {name}")))
        }
        BROKER
            if are_throttle_rates(resource.configuration_keys.as_deref().unwrap_or_default().iter())
                && name.parse().is_ok_and(|id| image.broker(BrokerId(id)).is_some()) =>
        {
            Ok(throttle_rates(image, name))
        }
        BROKER => {
            let own = call.node.id();
            let message = format!("Unexpected broker id, expected {own} or empty string, but received {name}");
            Err(ApiError::new(ErrorCode::InvalidRequest, message))
        }
        BROKER_LOGGER if is_this_broker(call, name) => Ok(Vec::new()),
        GROUP if name.is_empty() => Err(ApiError::new(ErrorCode::InvalidRequest, "Group name must not be empty")),
        GROUP => Ok(call.node.group_values(image, name)),
        CLIENT_METRICS if name.is_empty() => {
            Err(ApiError::new(ErrorCode::InvalidRequest, "Client metrics subscription name must not be empty"))
        }
        CLIENT_METRICS => Ok(client_metrics_values(image, name)),
        _ => Err(ErrorCode::InvalidRequest.into()),
    }
}

fn throttle_rates(image: &MetadataImage, broker: &str) -> Vec<Effective> {
    let set = image.configs(&ConfigResource::new(ConfigResourceType::Broker, broker));
    RATE_CONFIGS.into_iter().filter_map(|name| other_broker_value(set?, name)).collect()
}

fn client_metrics_values(image: &MetadataImage, subscription: &str) -> Vec<Effective> {
    let set = image.configs(&ConfigResource::new(ConfigResourceType::ClientMetrics, subscription));
    let set = set.cloned().unwrap_or_default();
    CLIENT_METRICS_KEYS.iter().map(|definition| client_metrics_value(&set, definition)).collect()
}

fn is_this_broker(call: &Call<Administration>, name: &str) -> bool {
    name.parse().is_ok_and(|id| BrokerId(id) == call.node.id())
}

/// The settings of the cluster's default broker. As in Kafka, only values that were set for all brokers are included.
fn cluster_values(call: &Call<Administration>, image: &MetadataImage) -> Vec<Effective> {
    let set = image.configs(&ConfigResource::default_broker());
    let values = call.node.broker_values(image);
    values
        .into_iter()
        .filter(|value| set.is_some_and(|set| set.contains_key(&*value.name)))
        .filter_map(|mut value| {
            value.synonyms.retain(|entry| entry.source == ConfigSource::DynamicDefaultBroker);
            let entry = value.synonyms.first()?;
            value.value = Some(entry.value.clone());
            value.source = ConfigSource::DynamicDefaultBroker;
            Some(value)
        })
        .collect()
}

fn config(effective: Effective, request: &DescribeConfigsRequest) -> DescribeConfigsResourceResult {
    let Effective { name, definition, value, source, synonyms } = effective;
    let is_sensitive = definition.is_sensitive();
    let may_be_shown = |value: &String| !is_sensitive && !is_key_material(value);
    let shown = |value: Option<String>| value.filter(may_be_shown).map(StrBytes::from_string);
    let synonyms = synonyms.into_iter().filter(|_| request.include_synonyms).map(|entry| {
        DescribeConfigsSynonym::default()
            .with_name(wire_name(entry.name))
            .with_value(shown(Some(entry.value)))
            .with_source(entry.source as i8)
    });
    let documentation = request.include_documentation.then(|| StrBytes::from_string(definition.documentation()));
    DescribeConfigsResourceResult::default()
        .with_name(wire_name(name))
        .with_value(shown(value))
        .with_read_only(definition.update == Update::ReadOnly)
        .with_config_source(source as i8)
        .with_is_sensitive(is_sensitive)
        .with_synonyms(synonyms.collect())
        .with_config_type(type_number(definition.kind))
        .with_documentation(documentation)
}

fn wire_name(name: Cow<'static, str>) -> StrBytes {
    match name {
        Cow::Borrowed(name) => StrBytes::from_static_str(name),
        Cow::Owned(name) => StrBytes::from_string(name),
    }
}

/// Kafka's `ConfigType`.
fn type_number(kind: Kind) -> i8 {
    match kind {
        Kind::Boolean => 1,
        Kind::String | Kind::NonEmptyString | Kind::OneOf(_) | Kind::OneOfAnyCase(_) | Kind::ShareOffsetReset => 2,
        Kind::Int(..) | Kind::IntOr(..) => 3,
        Kind::Short(..) => 4,
        Kind::Long(..) => 5,
        Kind::Double(..) => 6,
        Kind::List | Kind::ListOf(_) | Kind::ThrottledReplicas => 7,
        Kind::Class => 8,
        Kind::Password => 9,
    }
}
