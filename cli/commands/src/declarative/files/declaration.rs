//! The items that a set of files declares, and the checks that do not depend on the form of a document.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use weir_admin::access::acls::{self, Fault, Selection};
use weir_admin::access::quotas::{self, OwnerFault};
use weir_admin::text::quantity;
use weir_config::{broker_keys, group_keys, topic_keys};
use weir_controller::moves::REPLICAS_CONFIGS;
use weir_protocol::acl::Acl;
use weir_protocol::quota::{QuotaEntity, QuotaKey};

use super::mistake::{Mistake, Place};
use super::node::{Content, Node};
use crate::declarative::item::{Item, Scope, Shape, Wanted, is_internal};

#[derive(Debug, Default)]
pub(crate) struct Declaration {
    /// The name under which the cluster stores what these files have created.
    pub(crate) set: Option<String>,
    /// Each id by which a document names the only cluster that it is for.
    pub(crate) clusters: Vec<(String, Place)>,
    /// `None` if a single file was read.
    pub(crate) folder: Option<PathBuf>,
    /// The name of that single file, and the names of the other files beside it.
    pub(crate) file: Option<String>,
    pub(crate) neighbours: BTreeSet<String>,
    pub(crate) items: BTreeMap<Item, Declared>,
    /// The topics that Strimzi's annotation exempts from changes and from deletion.
    pub(crate) unmanaged_topics: BTreeSet<String>,
    /// A file without content, which a failed generator may have left.
    pub(crate) empty_file: Option<PathBuf>,
    /// Sentences about input that has no effect.
    pub(crate) warnings: Vec<String>,
}

#[derive(Debug)]
pub(crate) struct Declared {
    pub(crate) wanted: Wanted,
    pub(crate) place: Place,
}

impl Declaration {
    pub(crate) fn has_schemas(&self) -> bool {
        self.items.keys().any(|item| matches!(item, Item::Schema(_)))
    }

    /// Whether the files allow the cluster to add partitions to a topic.
    pub(crate) fn lets_grow(&self, topic: &str) -> bool {
        self.items.contains_key(&Item::Setting(Scope::Topic(topic.to_owned()), "serverless.partitions.max".to_owned()))
    }

    /// Rejects files that name another cluster than the one with this id.
    pub(crate) fn check_cluster(&self, id: Option<&str>) -> Result<(), Mistake> {
        let Some((named, place)) = self.clusters.iter().find(|(named, _)| Some(named.as_str()) != id) else {
            return Ok(());
        };
        let problem =
            format!("the files are for cluster {named}, and this is cluster {}", id.unwrap_or("without an id"));
        Err(place.mistake(&problem, "check the path, and --context or --bootstrap; nothing was changed"))
    }

    pub(super) fn name_set(&mut self, node: &Node) -> Result<(), Mistake> {
        let name = node.name()?;
        // Otherwise the subfolder alone would pass for the whole set, and prune the rest.
        if self.folder.as_deref().is_some_and(|folder| node.place.file.parent() != Some(folder)) {
            return Err(node.place.mistake("a subfolder names a set", "apply that folder, or name the set at the top"));
        }
        match self.set.replace(name.to_owned()) {
            Some(other) if other != name => {
                Err(node.place.mistake(&format!("the set is already named {other}"), "give each set its own folder"))
            }
            _ => Ok(()),
        }
    }

    /// Only an ACL may be repeated, because it has no value that could differ.
    pub(super) fn add(&mut self, item: Item, wanted: Wanted, node: &Node) -> Result<(), Mistake> {
        if let Some(first) = self.items.get(&item).filter(|_| wanted != Wanted::Acl) {
            let problem = format!("{item} is also declared at {}", first.place.file_and_line());
            return Err(node.place.mistake(&problem, "remove one of the two"));
        }
        self.items.insert(item, Declared { wanted, place: node.place.clone() });
        Ok(())
    }

    pub(super) fn warn(&mut self, node: &Node, warning: &str) {
        self.warnings.push(format!("{}: {warning}", node.place));
    }

    pub(super) fn add_topic(&mut self, node: &Node, shape: Shape, settings: Option<&Node>) -> Result<(), Mistake> {
        let name = node.name()?;
        if !acls::is_topic_name(name) {
            return Err(node.place.mistake("invalid topic name", "use ASCII letters, digits, '.', '_' and '-'"));
        }
        if is_internal(name) {
            return Err(node.place.mistake(&format!("{name} is the name of an internal topic"), "remove the entry"));
        }
        self.add(Item::Topic(name.to_owned()), Wanted::Topic(shape), node)?;
        self.add_settings(&Scope::Topic(name.to_owned()), settings)
    }

    pub(super) fn add_settings(&mut self, scope: &Scope, settings: Option<&Node>) -> Result<(), Mistake> {
        for setting in settings.map(Node::entries).transpose()?.unwrap_or_default() {
            setting.check_separator()?;
            let key = setting.key();
            if is_secret(key) {
                return Err(setting.place.mistake("a secret setting cannot be declared", "use `weir config set`"));
            }
            let value = match &setting.content {
                Content::List(_) => setting.joined()?,
                _ => value_of(scope, key, setting.text()?),
            };
            if REPLICAS_CONFIGS.contains(&key) && value.contains(':') {
                self.warn(setting, "the throttle of a move is skipped; a lasting one is \"*\"");
                continue;
            }
            self.add(Item::Setting(scope.clone(), key.to_owned()), Wanted::Setting(value), setting)?;
        }
        Ok(())
    }

    /// Adds `acl` with each of the operations. An ACL that matches nothing is no error, because an export may have one.
    pub(super) fn add_acls(&mut self, acl: &Acl, operations: &Node) -> Result<(), Mistake> {
        for node in operations.one_or_many() {
            let operation =
                acls::operation(node.text()?).map_err(|all| node.place.mistake("unknown operation", &all))?;
            let acl = Acl { operation, ..acl.clone() };
            let doubt = doubt_about(&acl);
            let item = Item::Acl(acl);
            if let Some(doubt) = doubt {
                self.warnings.push(format!("{}: {item} may match nothing: {doubt}", node.place.file_and_line()));
            }
            self.add(item, Wanted::Acl, node)?;
        }
        Ok(())
    }

    pub(super) fn add_quota(&mut self, entity: &QuotaEntity, key: QuotaKey, node: &Node) -> Result<(), Mistake> {
        quotas::check_owner(entity, [key]).map_err(|fault| {
            let owner = match fault {
                OwnerFault::Missing => "user, clientId or ip",
                OwnerFault::NeedsAddress(_) => "ip",
                OwnerFault::NeedsUserAlone(_) => "user alone",
                OwnerFault::NeedsClient(_) => "user or clientId",
            };
            node.place.mistake("the quota does not fit its owner", &format!("name the owner with {owner}"))
        })?;
        let text = node.text()?;
        let value = quotas::value(key, whole_number(text).as_deref().unwrap_or(text))
            .map_err(|remedy| node.place.mistake("invalid quota", &remedy))?;
        self.add(Item::Quota(entity.clone(), key.name().to_owned()), Wanted::Quota(value), node)
    }
}

/// Reads units, and the numbers and booleans of YAML 1.1 where the key takes no such text.
fn value_of(scope: &Scope, key: &str, text: &str) -> String {
    let value = quantity::value_of_setting(key, text);
    let definition = match scope {
        Scope::Cluster => broker_keys::broker_key(key),
        Scope::Topic(_) => topic_keys::topic_key(key).map(|it| &it.definition),
        Scope::Group(_) => group_keys::group_key(key),
    };
    let Some(definition) = definition.filter(|it| it.check(&value).is_err()) else { return value };
    let meant = match text.to_ascii_lowercase().as_str() {
        "yes" | "on" => Some("true".to_owned()),
        "no" | "off" => Some("false".to_owned()),
        _ => whole_number(text),
    };
    meant.filter(|meant| definition.check(meant).is_ok()).unwrap_or(value)
}

/// The digits of `604_800_000`, or of `6.048e+08`, as Helm writes each number from a million on.
fn whole_number(text: &str) -> Option<String> {
    let text = text.replace('_', "");
    let of_float =
        || text.parse::<f64>().ok().filter(|it| text.contains("e+") && it.fract() == 0.0).map(|it| it as i64);
    text.parse::<i64>().ok().or_else(of_float).map(|number| number.to_string())
}

/// The cluster never tells the value of such a setting, so no plan could compare it.
fn is_secret(key: &str) -> bool {
    // The key of one listener has a prefix.
    broker_keys::BROKER_KEYS.iter().any(|it| it.is_sensitive() && key.ends_with(it.name))
}

fn doubt_about(acl: &Acl) -> Option<String> {
    if acl.principal.contains(',') && !acl.principal.contains('=') {
        return Some("write one entry for each principal".to_owned());
    }
    if let Ok(usual) = acls::principal(&acl.principal)
        && *usual != *acl.principal
    {
        return Some(format!("write the principal as {usual}"));
    }
    Some(match Selection::of(acl).acls(&[], acl.permission).err()? {
        Fault::Host(host, reason) => format!("{host} {reason}"),
        Fault::TrailingStar(..) | Fault::WildcardAsPrefix(_) => "a star matches only alone, and not as a prefix".into(),
        Fault::TopicName(_) => "no topic can have this name".into(),
        _ => "the resource has no such operation".into(),
    })
}
