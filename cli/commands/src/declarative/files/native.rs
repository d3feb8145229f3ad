//! Weir's own form of a document. `docs/reference/apply.schema.json` describes it for editors.

use weir_admin::access::quotas;
use weir_private::groups::BOOKMARK_SUFFIX;
use weir_protocol::acl::{Acl, CLUSTER_NAME, Operation, PatternType, Permission, ResourceType, WILDCARD};
use weir_protocol::sasl::ScramMechanism;

use super::declaration::Declaration;
use super::mistake::Mistake;
use super::node::Node;
use super::{delivery, link, schema};
use crate::declarative::item::{Item, Scope, Shape, Wanted};
use crate::declarative::secret::{SecretSource, default_variable};

/// A list at the top of a document.
pub(super) struct Section {
    pub(super) name: &'static str,
    /// The keys of an entry.
    pub(super) keys: &'static [&'static str],
    add: fn(&mut Declaration, &Node) -> Result<(), Mistake>,
}

pub(super) const SECTIONS: [Section; 9] = [
    Section { name: "topics", keys: &["name", "partitions", "replicationFactor", "settings"], add: add_topic },
    Section { name: "groups", keys: &["name", "settings"], add: add_group },
    Section { name: "users", keys: &["name", "password", "mechanisms"], add: add_user },
    Section {
        name: "acls",
        keys: &[
            "principal",
            "allow",
            "deny",
            "topic",
            "group",
            "cluster",
            "transactionalId",
            "token",
            "tokenOwner",
            "prefix",
            "host",
        ],
        add: add_acls,
    },
    Section { name: "quotas", keys: &["user", "clientId", "ip", "limits"], add: add_quotas },
    Section { name: "queues", keys: &["name", "topics", "settings"], add: add_queue },
    Section { name: "deliveries", keys: &["name", "topic", "options"], add: delivery::add },
    Section {
        name: "schemas",
        keys: &["subject", "file", "schema", "type", "references", "compatibility"],
        add: schema::add,
    },
    Section {
        name: "links",
        keys: &[
            "name",
            "from",
            "commandConfig",
            "iamAsBrokers",
            "topics",
            "excludeTopics",
            "excludeGroups",
            "without",
            "throttle",
        ],
        add: link::add,
    },
];

/// The key that names an ACL's resource.
pub(crate) fn resource_key(resource_type: ResourceType) -> &'static str {
    match resource_type {
        ResourceType::Topic => "topic",
        ResourceType::Group => "group",
        ResourceType::Cluster => "cluster",
        ResourceType::TransactionalId => "transactionalId",
        ResourceType::DelegationToken => "token",
        ResourceType::User => "tokenOwner",
    }
}

pub(super) fn add(declaration: &mut Declaration, document: &Node) -> Result<(), Mistake> {
    document.check_keys(&[&["set", "cluster", "settings"][..], &SECTIONS.map(|section| section.name)].concat())?;
    if let Some(set) = document.get("set") {
        declaration.name_set(set)?;
    }
    if let Some(cluster) = document.get("cluster") {
        declaration.clusters.push((cluster.name()?.to_owned(), cluster.place.clone()));
    }
    declaration.add_settings(&Scope::Cluster, document.get("settings"))?;
    for section in SECTIONS {
        for entry in document.list_at(section.name)? {
            entry.check_keys(section.keys)?;
            (section.add)(declaration, entry)?;
        }
    }
    Ok(())
}

fn add_topic(declaration: &mut Declaration, topic: &Node) -> Result<(), Mistake> {
    let shape = Shape {
        partitions: topic.get("partitions").map(Node::count).transpose()?,
        replication_factor: topic.get("replicationFactor").map(Node::count).transpose()?,
    };
    declaration.add_topic(topic.require("name")?, shape, topic.get("settings"))
}

fn add_group(declaration: &mut Declaration, group: &Node) -> Result<(), Mistake> {
    let scope = Scope::Group(group.require("name")?.name()?.to_owned());
    declaration.add_settings(&scope, Some(group.require("settings")?))
}

fn add_queue(declaration: &mut Declaration, queue: &Node) -> Result<(), Mistake> {
    let node = queue.require("name")?;
    let name = node.name()?;
    if name.ends_with(BOOKMARK_SUFFIX) {
        return Err(node.place.mistake(&format!("the ending {BOOKMARK_SUFFIX} is reserved"), "choose another name"));
    }
    for topic in queue.get("topics").unwrap_or(node).one_or_many() {
        declaration.add(Item::Queue(name.to_owned(), topic.name()?.to_owned()), Wanted::Queue, topic)?;
    }
    declaration.add_settings(&Scope::Group(name.to_owned()), queue.get("settings"))
}

fn add_user(declaration: &mut Declaration, user: &Node) -> Result<(), Mistake> {
    let node = user.require("name")?;
    let name = node.name()?;
    warn_of_principal(declaration, node)?;
    let password = user.get("password");
    let source =
        password.map_or_else(|| Ok(SecretSource::Variable(default_variable("password", name))), Node::secret_source)?;
    let choices = ScramMechanism::ALL.map(|mechanism| (mechanism.name(), mechanism));
    let mechanisms = match user.get("mechanisms") {
        Some(named) => named.one_or_many().iter().map(|it| it.choice(&choices)).collect::<Result<_, _>>()?,
        None => ScramMechanism::ALL.to_vec(),
    };
    for mechanism in mechanisms {
        let item = Item::Credential(name.to_owned(), mechanism);
        declaration.add(item, Wanted::Credential(source.clone()), password.unwrap_or(node))?;
    }
    Ok(())
}

fn add_acls(declaration: &mut Declaration, entry: &Node) -> Result<(), Mistake> {
    let mut resources = ResourceType::VALUES.iter().filter_map(|it| Some((*it, entry.get(resource_key(*it))?)));
    let (Some((resource_type, resource)), None) = (resources.next(), resources.next()) else {
        let remedy = "write one entry for each topic, group, transactionalId, or `cluster: true`";
        return Err(entry.place.mistake("an entry needs exactly one resource", remedy));
    };
    let (permission, operations) = match (entry.get("allow"), entry.get("deny")) {
        (Some(operations), None) => (Permission::Allow, operations),
        (None, Some(operations)) => (Permission::Deny, operations),
        _ => {
            return Err(entry
                .place
                .mistake("an entry needs either allow or deny", "write `allow: [read]`, for example"));
        }
    };
    let name = match resource_type {
        ResourceType::Cluster => resource.choice(&[("true", CLUSTER_NAME)])?,
        _ => resource.name()?,
    };
    let principal = entry.require("principal")?.name()?;
    let acl = Acl {
        resource_type,
        pattern_type: if entry.flag_at("prefix")? { PatternType::Prefixed } else { PatternType::Literal },
        name: name.into(),
        principal: if principal.contains(':') { principal.into() } else { format!("User:{principal}").into() },
        host: entry.text_at("host")?.unwrap_or(WILDCARD).into(),
        operation: Operation::All,
        permission,
    };
    declaration.add_acls(&acl, operations)
}

fn add_quotas(declaration: &mut Declaration, entry: &Node) -> Result<(), Mistake> {
    let entity = quotas::literal_entity(entry.text_at("user")?, entry.text_at("clientId")?, entry.text_at("ip")?);
    if let Some(user) = entry.get("user") {
        warn_of_principal(declaration, user)?;
    }
    if let Some(warning) = quotas::pattern_warning(&entity) {
        declaration.warn(entry, &warning);
    }
    for limit in entry.require("limits")?.entries()? {
        let key = quotas::key(limit.key()).map_err(|all| limit.place.mistake("unknown quota", &all))?;
        declaration.add_quota(&entity, key, limit)?;
    }
    Ok(())
}

/// Names are taken literally, so that an export means the same when it is applied.
fn warn_of_principal(declaration: &mut Declaration, user: &Node) -> Result<(), Mistake> {
    if user.text()?.starts_with("User:") {
        declaration.warn(user, "`User:` is a part of this name; only the principal of an ACL needs it");
    }
    Ok(())
}
