//! Strimzi's `KafkaTopic` and `KafkaUser`, alone or in the `List` that `kubectl get -o yaml` prints.

use weir_admin::access::quotas;
use weir_admin::text::nearest::{did_you_mean, nearest};
use weir_protocol::acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
use weir_protocol::quota::QuotaKey;
use weir_protocol::sasl::ScramMechanism;

use super::declaration::Declaration;
use super::mistake::Mistake;
use super::native::resource_key;
use super::node::Node;
use crate::declarative::item::{Item, Shape, Wanted, is_internal};
use crate::declarative::secret::{SecretSource, default_variable};

const RESOURCE_KEYS: [&str; 5] = ["apiVersion", "kind", "metadata", "spec", "status"];
const MANAGED: &str = "strimzi.io/managed";
const PAUSED: &str = "strimzi.io/pause-reconciliation";
const QUOTAS: [(&str, QuotaKey); 4] = [
    ("producerByteRate", QuotaKey::ProducerByteRate),
    ("consumerByteRate", QuotaKey::ConsumerByteRate),
    ("requestPercentage", QuotaKey::RequestPercentage),
    ("controllerMutationRate", QuotaKey::ControllerMutationRate),
];

#[derive(Clone, Copy)]
enum Authentication {
    Scram,
    Tls,
    ExternalTls,
}

pub(super) fn add(declaration: &mut Declaration, resource: &Node) -> Result<(), Mistake> {
    let kind = resource.require("kind")?;
    match kind.text()? {
        "KafkaTopic" => add_topic(declaration, resource),
        "KafkaUser" => add_user(declaration, resource),
        "List" | "KafkaTopicList" | "KafkaUserList" => {
            resource.require("items")?.list()?.iter().try_for_each(|item| add(declaration, item))
        }
        other => {
            // If a mistyped resource were skipped, its items would be pruned.
            let group = resource.require("apiVersion")?.text()?.split_once('/');
            let is_foreign = group.is_some_and(|(group, _)| !group.contains("strimzi"));
            let meant = did_you_mean(&nearest(other, ["KafkaTopic", "KafkaUser"]));
            let lacks_prefix =
                group.is_some_and(|(group, _)| group == "kafka.strimzi.io") && !other.starts_with("Kafka");
            if lacks_prefix || !meant.is_empty() && !is_foreign {
                return Err(kind.place.mistake(&format!("unknown kind{meant}"), "correct its spelling"));
            }
            declaration.warn(kind, &format!("{other} is skipped; only KafkaTopic and KafkaUser are read"));
            Ok(())
        }
    }
}

fn add_topic(declaration: &mut Declaration, resource: &Node) -> Result<(), Mistake> {
    let field = spec(resource, &["topicName", "partitions", "replicas", "config"])?;
    let metadata = resource.require("metadata")?;
    let name = field("topicName").map_or_else(|| metadata.require("name"), Ok)?;
    if is_internal(name.text()?) {
        declaration.warn(name, "an internal topic is skipped");
        return Ok(());
    }
    if let Some(exemption) = annotation(metadata, MANAGED, false)?.or(annotation(metadata, PAUSED, true)?) {
        declaration.warn(exemption, "an unmanaged or paused topic is skipped");
        declaration.unmanaged_topics.insert(name.text()?.to_owned());
        return Ok(());
    }
    let shape = Shape {
        partitions: field("partitions").map(Node::count).transpose()?,
        replication_factor: field("replicas").map(Node::count).transpose()?,
    };
    declaration.add_topic(name, shape, field("config"))
}

fn add_user(declaration: &mut Declaration, resource: &Node) -> Result<(), Mistake> {
    let field = spec(resource, &["authentication", "authorization", "quotas", "template"])?;
    let metadata = resource.require("metadata")?;
    let name = metadata.require("name")?.name()?;
    // Applying the user would grant rights that Strimzi withholds, and skipping it would prune its present ones.
    if let Some(pause) = annotation(metadata, PAUSED, true)? {
        return Err(pause.place.mistake("a paused user cannot be applied", "remove the annotation to apply the user"));
    }
    let user = match field("authentication") {
        Some(authentication) => add_login(declaration, name, authentication)?,
        None => name.to_owned(),
    };
    if let Some(authorization) = field("authorization") {
        authorization.check_keys(&["type", "acls"])?;
        authorization.require("type")?.choice(&[("simple", ())])?;
        authorization.list_at("acls")?.iter().try_for_each(|rule| add_rule(declaration, &user, rule))?;
    }
    let Some(limits) = field("quotas") else { return Ok(()) };
    limits.check_keys(&QUOTAS.map(|(name, _)| name))?;
    let entity = quotas::literal_entity(Some(&user), None, None);
    for (name, key) in QUOTAS {
        if let Some(limit) = limits.get(name) {
            declaration.add_quota(&entity, key, limit)?;
        }
    }
    Ok(())
}

/// The annotation `key`, if it has this `value`.
fn annotation<'a>(metadata: &'a Node, key: &str, value: bool) -> Result<Option<&'a Node>, Mistake> {
    let Some(node) = metadata.get("annotations").and_then(|it| it.get(key)) else { return Ok(None) };
    Ok((node.flag()? == value).then_some(node))
}

/// Checks the keys of a resource and of its optional `spec`. Returns the look-up of the latter.
fn spec<'a>(resource: &'a Node, keys: &[&str]) -> Result<impl Fn(&str) -> Option<&'a Node> + use<'a>, Mistake> {
    resource.check_keys(&RESOURCE_KEYS)?;
    let spec = resource.get("spec");
    spec.map_or(Ok(()), |spec| spec.check_keys(keys))?;
    Ok(move |key: &str| spec?.get(key))
}

/// Returns the name that the user has after its login.
fn add_login(declaration: &mut Declaration, name: &str, node: &Node) -> Result<String, Mistake> {
    use Authentication::{ExternalTls, Scram, Tls};
    match node.require("type")?.choice(&[("scram-sha-512", Scram), ("tls", Tls), ("tls-external", ExternalTls)])? {
        Scram => {
            let variable = default_variable("password", name);
            if let Some(password) = node.get("password") {
                declaration.warn(password, &format!("no Secret is read; the password comes from {variable}"));
            }
            let item = Item::Credential(name.to_owned(), ScramMechanism::Sha512);
            declaration.add(item, Wanted::Credential(SecretSource::Variable(variable)), node)?;
            return Ok(name.to_owned());
        }
        Tls => declaration.warn(node, &format!("no certificate is issued; the client needs one for CN={name}")),
        ExternalTls => {}
    }
    Ok(format!("CN={name}"))
}

fn add_rule(declaration: &mut Declaration, user: &str, rule: &Node) -> Result<(), Mistake> {
    rule.check_keys(&["resource", "operations", "operation", "host", "type"])?;
    let resource = rule.require("resource")?;
    resource.check_keys(&["type", "name", "patternType"])?;
    let types = [ResourceType::Topic, ResourceType::Group, ResourceType::Cluster, ResourceType::TransactionalId];
    let resource_type = resource.require("type")?.choice(&types.map(|it| (resource_key(it), it)))?;
    let name = if resource_type == ResourceType::Cluster { CLUSTER_NAME } else { resource.require("name")?.name()? };
    let pattern = resource.get("patternType").filter(|_| resource_type != ResourceType::Cluster);
    let patterns = [("literal", PatternType::Literal), ("prefix", PatternType::Prefixed)];
    let permissions = [("allow", Permission::Allow), ("deny", Permission::Deny)];
    let acl = Acl {
        resource_type,
        pattern_type: pattern.map_or(Ok(PatternType::Literal), |it| it.choice(&patterns))?,
        name: name.into(),
        principal: format!("User:{user}").into(),
        host: rule.text_at("host")?.unwrap_or(WILDCARD).into(),
        operation: Operation::All,
        permission: rule.get("type").map_or(Ok(Permission::Allow), |it| it.choice(&permissions))?,
    };
    match (rule.get("operations"), rule.get("operation")) {
        (Some(operations), None) | (None, Some(operations)) => declaration.add_acls(&acl, operations),
        _ => Err(rule
            .place
            .mistake("a rule needs either operations or operation", "write `operations: [Read]`, for example")),
    }
}
