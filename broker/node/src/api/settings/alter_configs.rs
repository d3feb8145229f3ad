//! AlterConfigs (33) and IncrementalAlterConfigs (44): replace a resource's settings, or change some of them (KIP-133,
//! KIP-339).
//!
//! The active controller validates the change. Values that only the broker can check, such as the files of its
//! certificates, are checked here first. Passwords are sealed before they leave this node.

use std::sync::Arc;

use weir_broker::api::call::Call;
use weir_broker::api::table::ListenerKind;
use weir_broker::api::wire::{error_fields, owned, text};
use weir_broker::cluster::administration::Administration;
use weir_broker::cluster::reconfigure::{is_about_certificates, is_judged_by_the_broker};
use weir_broker::net::Dispatch;
use weir_broker::security::sealed_settings;
use weir_broker::security::{Operation, Resource};
use weir_client::host::{DELIVERIES_TOPIC, REGISTRY_FORMAT_KEY, SCHEMAS_TOPIC};
use weir_config::broker_keys::broker_key;
use weir_config::definition::{Definition, list};
use weir_config::settings::{SettingsWarning, definition_of, listener_key};
use weir_controller::decide::{
    AlterConfigsRequest as DecideReplace, AlterConfigsResponse as Decided, ApiError, ConfigOperation,
    ConfigOperationType, IncrementalAlterConfigsRequest as DecideChange, Request, ResourceConfigOperations,
    ResourceConfigValues, Undoable,
};
use weir_controller::image::{ConfigResource, MetadataImage, ResourceConfigs};
use weir_controller::moves::RATE_CONFIGS;
use weir_controller::record::ConfigResourceType;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::alter_configs_response::AlterConfigsResourceResponse;
use weir_protocol::messages::incremental_alter_configs_response::AlterConfigsResourceResponse as IncrementalResponse;
use weir_protocol::messages::{
    AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    StrBytes,
};
use weir_protocol::ordered::Ordered;

const CLEANUP_POLICY: &str = "cleanup.policy";

/// A resource as the request names it.
type Named = (i8, Arc<str>);

/// A resource's outcome, in the order of the request.
type Outcome = (Named, Result<(), ApiError>);

pub(in crate::api) fn replace(call: Call<Administration>, request: AlterConfigsRequest) -> Dispatch {
    let mut work = Work::default();
    for asked in &request.resources {
        work.add(&call, (asked.resource_type, owned(&asked.resource_name)), false, |resource| {
            for config in asked.configs.iter().filter(|config| config.value.is_some()) {
                refuse_capitals(&owned(&config.name))?;
            }
            let policy = asked.configs.iter().find(|config| config.name.as_str() == CLEANUP_POLICY);
            keep_state_compacted(&call.image(), &resource, policy.and_then(|config| config.value.as_deref()))?;
            let configs = asked.configs.iter().map(|config| (owned(&config.name), config.value.as_ref().map(owned)));
            Ok(ResourceConfigValues { resource, configs: configs.collect() })
        });
    }
    let validate_only = request.validate_only;
    call.later(async move |call| {
        work.check_on_broker(&call, replaced).await;
        for ResourceConfigValues { resource, configs } in &mut work.items {
            configs.iter_mut().for_each(|(key, value)| seal(&call, resource, key, value));
        }
        let outcomes = work
            .submit(&call, (!validate_only).then_some(replacement_detail), |resources| DecideReplace {
                resources,
                validate_only,
            })
            .await;
        let responses = outcomes.into_iter().map(|((kind, name), outcome)| {
            let (code, message) = error_fields(&outcome);
            AlterConfigsResourceResponse::default()
                .with_resource_type(kind)
                .with_resource_name(text(&*name))
                .with_error_code(code)
                .with_error_message(message)
        });
        AlterConfigsResponse::default().with_responses(responses.collect())
    })
}

pub(in crate::api) fn change(call: Call<Administration>, request: IncrementalAlterConfigsRequest) -> Dispatch {
    let mut work = Work::default();
    for asked in &request.resources {
        let of_any_broker = are_throttle_rates(asked.configs.iter().map(|config| &config.name));
        work.add(&call, (asked.resource_type, owned(&asked.resource_name)), of_any_broker, |resource| {
            let operations = asked.configs.iter().map(|config| {
                let operation = operation_type(config.config_operation)?;
                if operation != ConfigOperationType::Delete {
                    refuse_capitals(&owned(&config.name))?;
                }
                if config.name.as_str() == CLEANUP_POLICY {
                    let policy = config.value.as_deref().filter(|_| operation == ConfigOperationType::Set);
                    keep_state_compacted(&call.image(), &resource, policy)?;
                }
                Ok(ConfigOperation { key: owned(&config.name), operation, value: config.value.as_ref().map(owned) })
            });
            let operations = operations.collect::<Result<_, ApiError>>()?;
            Ok(ResourceConfigOperations { resource, operations })
        });
    }
    let validate_only = request.validate_only;
    call.later(async move |call| {
        work.check_on_broker(&call, changed).await;
        for ResourceConfigOperations { resource, operations } in &mut work.items {
            let sets = operations.iter_mut().filter(|it| it.operation == ConfigOperationType::Set);
            sets.for_each(|set| seal(&call, resource, &set.key, &mut set.value));
        }
        let outcomes = work
            .submit(&call, (!validate_only).then_some(change_detail), |resources| DecideChange {
                resources,
                validate_only,
            })
            .await;
        let responses = outcomes.into_iter().map(|((kind, name), outcome)| {
            let (code, message) = error_fields(&outcome);
            IncrementalResponse::default()
                .with_resource_type(kind)
                .with_resource_name(text(&*name))
                .with_error_code(code)
                .with_error_message(message)
        });
        IncrementalAlterConfigsResponse::default().with_responses(responses.collect())
    })
}

/// No listener reads a key that names it in capitals. Stored, it would look as if it were in force.
fn refuse_capitals(key: &str) -> Result<(), ApiError> {
    if listener_key(key).is_some() && key.contains(|letter: char| letter.is_ascii_uppercase()) {
        let message = format!("Nothing was changed: {}", SettingsWarning::Capitals(key.to_owned()));
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }
    Ok(())
}

/// Refuses any other `policy` than compaction for a topic in which the nodes keep a state. After retention or a trim, a node that
/// starts would forget deliveries, or give a schema's id out again.
fn keep_state_compacted(
    image: &MetadataImage,
    resource: &ConfigResource,
    policy: Option<&str>,
) -> Result<(), ApiError> {
    let has_state = match (resource.resource_type, &*resource.name) {
        (ConfigResourceType::Topic, DELIVERIES_TOPIC) => image.has_deliveries(),
        (ConfigResourceType::Topic, SCHEMAS_TOPIC) => {
            image.configs(resource).is_some_and(|configs| configs.contains_key(REGISTRY_FORMAT_KEY))
        }
        _ => false,
    };
    if has_state && policy.map(str::trim) != Some("compact") {
        let topic = &resource.name;
        let message = format!(
            "Nothing was changed: the nodes keep their state in {topic}, so it needs {CLEANUP_POLICY}=compact."
        );
        return Err(ApiError::new(ErrorCode::InvalidConfig, message));
    }
    Ok(())
}

fn seal(call: &Call<Administration>, resource: &ConfigResource, key: &str, value: &mut Option<Arc<str>>) {
    if let Some(value) = value {
        sealed_settings::seal(call.node.security.logins.sealing_key.as_ref(), (resource, key), value);
    }
}

fn replacement_detail(asked: &ResourceConfigValues) -> String {
    audit_detail("replaced", &asked.resource, asked.configs.iter().map(|(key, _)| format!("set {key}")).collect())
}

fn change_detail(asked: &ResourceConfigOperations) -> String {
    let keys = asked.operations.iter().map(|ConfigOperation { key, operation, .. }| match operation {
        ConfigOperationType::Set => format!("set {key}"),
        ConfigOperationType::Delete => format!("deleted {key}"),
        ConfigOperationType::Append => format!("appended to {key}"),
        ConfigOperationType::Subtract => format!("subtracted from {key}"),
    });
    audit_detail("changed", &asked.resource, keys.collect())
}

/// Names the resource and the keys, and no value: it may be a password.
fn audit_detail(verb: &str, resource: &ConfigResource, keys: Vec<String>) -> String {
    let name = &resource.name;
    let resource = match resource.resource_type {
        ConfigResourceType::Broker if name.is_empty() => "all brokers".to_owned(),
        ConfigResourceType::Broker | ConfigResourceType::BrokerLogger => format!("broker {name}"),
        ConfigResourceType::Topic => format!("topic {name}"),
        ConfigResourceType::Group => format!("group {name}"),
        ConfigResourceType::ClientMetrics => format!("client metrics subscription {name}"),
    };
    let keys = if keys.is_empty() { "no key".to_owned() } else { keys.join(", ") };
    format!("{verb} the settings of {resource}: {keys}")
}

/// A change of a broker's settings, of which some are for the broker itself to check.
struct Proposal {
    resource: ConfigResource,
    /// The settings after the change.
    configs: ResourceConfigs,
    /// The keys that the change sets or removes.
    keys: Vec<Arc<str>>,
}

impl Proposal {
    /// Only the node whose settings they are can check them. Reads files, and may ask other nodes.
    fn check(&self, node: &Administration, image: &MetadataImage) -> Result<(), String> {
        let reconfigurer = node.reconfigurer.as_ref();
        if self.resource == ConfigResource::default_broker() {
            return reconfigurer.map_or(Ok(()), |it| it.check_of_all(image, &self.configs));
        }
        if self.resource != ConfigResource::broker(node.id()) {
            return Ok(());
        }
        reconfigurer.map_or(Ok(()), |it| it.check(image, &self.configs))?;
        node.certificates.check(&self.configs, &self.keys).map_err(|error| error.to_string())
    }
}

fn replaced(_: &Administration, image: &MetadataImage, asked: &ResourceConfigValues) -> Option<Proposal> {
    // The request removes the stores that it leaves out.
    let before = image.configs(&asked.resource).into_iter().flat_map(|set| set.keys());
    let before = before.filter(|key| is_about_certificates(key));
    let keys = judged(asked.configs.iter().map(|(key, _)| key).chain(before))?;
    let configs = asked.configs.iter().filter_map(|(key, value)| Some((key.clone(), value.clone()?))).into_map();
    Some(Proposal { resource: asked.resource.clone(), configs, keys })
}

fn changed(node: &Administration, image: &MetadataImage, asked: &ResourceConfigOperations) -> Option<Proposal> {
    let keys = judged(asked.operations.iter().map(|operation| &operation.key))?;
    let mut configs = image.configs(&asked.resource).map(|set| ResourceConfigs::clone(set)).unwrap_or_default();
    for ConfigOperation { key, operation, value } in &asked.operations {
        match (value, *operation) {
            (_, ConfigOperationType::Delete) => drop(configs.remove(key)),
            (Some(value), ConfigOperationType::Set) => drop(configs.insert(key.clone(), value.clone())),
            (Some(value), operation) if definition_of(key).is_some_and(Definition::is_list) => {
                let default = || broker_key(key).and_then(|key| node.settings.value(key.name));
                let before = configs.get(key).map(|set| &**set).or_else(default).unwrap_or_default();
                let kept = list(before).filter(|element| list(value).all(|named| named != *element));
                let added = list(value).filter(|_| operation == ConfigOperationType::Append);
                let after = kept.chain(added).collect::<Vec<_>>().join(",");
                configs.insert(key.clone(), after.into());
            }
            // The controller refuses these.
            _ => {}
        }
    }
    Some(Proposal { resource: asked.resource.clone(), configs, keys })
}

/// Those of `keys` that are for the broker itself to check, if there are any.
fn judged<'a>(keys: impl Iterator<Item = &'a Arc<str>>) -> Option<Vec<Arc<str>>> {
    let keys: Vec<_> = keys.filter(|key| is_judged_by_the_broker(key)).cloned().collect();
    (!keys.is_empty()).then_some(keys)
}

/// The resources of a request: those that go to the controller, and the outcomes that need no controller.
struct Work<T> {
    items: Vec<T>,
    /// One outcome for each resource of the request; `None` until the controller decides it.
    outcomes: Vec<(Named, Option<Result<(), ApiError>>)>,
}

impl<T> Default for Work<T> {
    fn default() -> Self {
        Self { items: Vec::new(), outcomes: Vec::new() }
    }
}

impl<T> Work<T> {
    /// Adds a resource of the request. `item` is what the controller is asked to change, if the client may change it.
    fn add(
        &mut self,
        call: &Call<Administration>,
        named: Named,
        of_any_broker: bool,
        item: impl FnOnce(ConfigResource) -> Result<T, ApiError>,
    ) {
        match resource(call, named.0, &named.1, of_any_broker).and_then(item) {
            Ok(item) => {
                self.items.push(item);
                self.outcomes.push((named, None));
            }
            Err(error) => self.outcomes.push((named, Some(Err(error)))),
        }
    }

    /// Refuses the changes that would leave a listener without usable certificates, cordon directories that this broker
    /// does not have, or change its log cleaner too much at once. No controller can check them, because it does not know
    /// what this broker has.
    async fn check_on_broker(
        &mut self,
        call: &Call<Administration>,
        proposed: fn(&Administration, &MetadataImage, &T) -> Option<Proposal>,
    ) {
        let image = call.image();
        let mut at = 0;
        while let Some(item) = self.items.get(at) {
            let Some(proposal) = proposed(&call.node, &image, item) else {
                at += 1;
                continue;
            };
            let (node, image) = (Arc::clone(&call.node), image.clone());
            let checked = tokio::task::spawn_blocking(move || proposal.check(&node, &image)).await;
            match checked {
                Ok(Ok(())) => at += 1,
                refused => {
                    let message =
                        refused.map_or_else(|error| error.to_string(), |checked| checked.err().unwrap_or_default());
                    self.items.remove(at);
                    let outcome = self.outcomes.iter_mut().filter(|(_, outcome)| outcome.is_none()).nth(at);
                    if let Some((_, outcome)) = outcome {
                        *outcome = Some(Err(ApiError::new(ErrorCode::InvalidRequest, message)));
                    }
                }
            }
        }
    }

    /// Submits the items. The audit log gets the `detail` of each change that is made.
    async fn submit<R: Request<Answer = Decided>>(
        self,
        call: &Call<Administration>,
        detail: Option<fn(&T) -> String>,
        request: impl FnOnce(Vec<T>) -> R,
    ) -> Vec<Outcome> {
        let details: Vec<String> = detail.into_iter().flat_map(|detail| self.items.iter().map(detail)).collect();
        let mut decided: Vec<Result<(), ApiError>> = Vec::new();
        let mut failure = ErrorCode::UnknownServerError;
        if !self.items.is_empty() {
            match call.node.submit(Undoable(call.stamp(), request(self.items))).await {
                Ok(response) => decided = response.resources.into_iter().map(|result| result.outcome).collect(),
                Err(code) => failure = code,
            }
        }
        for (detail, _) in details.into_iter().zip(&decided).filter(|(_, outcome)| outcome.is_ok()) {
            call.access().note_change(|| detail);
        }
        let mut decided = decided.into_iter();
        let outcomes = self.outcomes.into_iter().map(|(named, known)| {
            let outcome = known.or_else(|| decided.next()).unwrap_or_else(|| Err(failure.into()));
            (named, outcome)
        });
        outcomes.collect()
    }
}

/// The resource that the client names, if the client may change it here.
fn resource(
    call: &Call<Administration>,
    kind: i8,
    name: &str,
    of_any_broker: bool,
) -> Result<ConfigResource, ApiError> {
    let resource_type = ConfigResourceType::from_code(kind)
        .ok_or_else(|| ApiError::new(ErrorCode::InvalidRequest, format!("Unknown resource type {kind}")))?;
    if resource_type == ConfigResourceType::Broker && !name.is_empty() {
        let id: Option<i32> = name.parse().ok();
        if id.is_none() {
            let message = format!("Node id must be an integer, but it is: {name}");
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
        // A broker can check only its own settings; a controller accepts those of any broker.
        if id != Some(call.node.id().get()) && !of_any_broker && call.listener_kind == ListenerKind::Broker {
            let message = format!("Unexpected broker id, expected {}, but received {name}", call.node.id());
            return Err(ApiError::new(ErrorCode::InvalidRequest, message));
        }
    }
    call.authorise(Operation::AlterConfigs, guarded_by(resource_type, name))?;
    Ok(ConfigResource::new(resource_type, name))
}

/// Whether a request names only the rates of a replication throttle. Any broker handles those for another, so that a
/// broker that is down does not keep its throttle.
pub(super) fn are_throttle_rates<'a>(mut keys: impl ExactSizeIterator<Item = &'a StrBytes>) -> bool {
    keys.len() > 0 && keys.all(|key| RATE_CONFIGS.contains(&key.as_str()))
}

/// The resource on which an operation on these settings must be allowed.
pub(super) fn guarded_by(resource_type: ConfigResourceType, name: &str) -> Resource<'_> {
    match resource_type {
        ConfigResourceType::Topic => Resource::Topic(name),
        ConfigResourceType::Group => Resource::Group(name),
        ConfigResourceType::Broker | ConfigResourceType::BrokerLogger | ConfigResourceType::ClientMetrics => {
            Resource::Cluster
        }
    }
}

fn operation_type(number: i8) -> Result<ConfigOperationType, ApiError> {
    match number {
        0 => Ok(ConfigOperationType::Set),
        1 => Ok(ConfigOperationType::Delete),
        2 => Ok(ConfigOperationType::Append),
        3 => Ok(ConfigOperationType::Subtract),
        _ => Err(ApiError::new(ErrorCode::InvalidRequest, format!("Unknown operation type {number}."))),
    }
}
