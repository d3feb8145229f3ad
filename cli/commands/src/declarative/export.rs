//! Writes a cluster's items in the form that `files/native.rs` reads. Pure: equal items give equal text.

use std::collections::BTreeMap;

use weir_admin::access::quotas::DEFAULT;
use weir_admin::text::acl_words::operation_word;
use weir_delivery::settings::{Takes, flag};
use weir_private::links::CopyState;
use weir_protocol::acl::{Acl, PatternType, ResourceType, WILDCARD};
use weir_protocol::quota::{CLIENT_ID, IP, QuotaEntity, USER};

use super::files::native::resource_key;
use super::item::{Actual, ActualDelivery, Cluster, Item, Scope, Subject, topics_of_queue};
use super::links::WantedLink;
use super::secret::default_variable;
use crate::registry::{Definition, Reference};

/// Words that some YAML reader takes for a boolean or for null.
const RESERVED_WORDS: [&str; 9] = ["y", "n", "yes", "no", "on", "off", "true", "false", "null"];

pub(crate) struct Export {
    pub(crate) yaml: String,
    /// A sentence for each item that a file cannot declare.
    pub(crate) omissions: Vec<String>,
}

/// The entries of a list: their first lines, and the values of their last key.
type Entries = BTreeMap<Vec<String>, Vec<String>>;

pub(crate) fn export(cluster: &Cluster) -> Export {
    let mut omissions = omissions_of_registry(cluster);
    let (mut schemas, mut links) = (Entries::new(), Entries::new());
    let mut settings = Vec::new();
    let [mut topics, mut groups, mut users, mut acls, mut quotas, mut queues, mut deliveries]: [Entries; 7] =
        Default::default();
    for (item, actual) in &cluster.items {
        match (item, actual) {
            (Item::Topic(_), _) => {
                topics.entry(topic_lines(item, cluster)).or_default();
            }
            (Item::Setting(scope, key), Actual::Setting(Some(value))) => {
                let values = match scope {
                    Scope::Cluster => &mut settings,
                    Scope::Topic(_) => topics.entry(topic_lines(item, cluster)).or_default(),
                    Scope::Group(name) if !topics_of_queue(&cluster.items, name).is_empty() => {
                        queues.entry(queue_lines(name, cluster)).or_default()
                    }
                    Scope::Group(name) => groups.entry(vec![pair("name", name)]).or_default(),
                };
                values.push(setting(key, value));
            }
            (Item::Credential(name, mechanism), _) => {
                let password = secret("password", name);
                let lines = vec![pair("name", name), password, "mechanisms:".to_owned()];
                users.entry(lines).or_default().push(mechanism.name().to_owned());
            }
            (Item::Acl(acl), _) => acls.entry(acl_lines(acl)).or_default().push(operation_word(acl.operation)),
            (Item::Quota(entity, _), _) if entity.parts().any(|(_, name)| name == Some(DEFAULT)) => {
                omissions.push(format!("{item} is left out: in a file, {DEFAULT} stands for the default"));
            }
            (Item::Quota(entity, key), Actual::Quota(value)) => {
                quotas.entry(owner_lines(entity)).or_default().push(format!("{key}: {value}"));
            }
            (Item::Queue(name, _), _) => {
                queues.entry(queue_lines(name, cluster)).or_default();
            }
            (Item::Delivery(name), Actual::Delivery(delivery)) => {
                if let Some((child, option)) = delivery.own_restrictions().next() {
                    omissions
                        .push(format!("{item} is left out: no file can declare the {option} of its child {child}"));
                    continue;
                }
                omissions.extend(omissions_of(name, delivery));
                if delivery.topic.is_none() {
                    omissions.push(format!("no file names the owner of {item}: it will take each matching topic that the applying user may see"));
                }
                let mut lines = vec![pair("name", name)];
                lines.extend(delivery.topic.as_ref().map(|topic| pair("topic", topic)));
                deliveries.insert(lines, delivery.options.0.iter().map(|(key, all)| option(name, key, all)).collect());
            }
            (Item::Schema(name), Actual::Schema(Subject { definition: Some(definition), level })) => {
                if definition.metadata.is_some() || definition.rule_set.is_some() {
                    omissions.push(format!("{item} is left out: it has metadata or rules"));
                } else {
                    schemas.insert(schema_lines(name, definition, level.as_deref()), Vec::new());
                }
            }
            (Item::Link(name), Actual::Link(link)) => {
                omissions.extend(link.settings.paused.then(|| format!("the pause of {item} is left out")));
                if link.acls + link.quotas + link.users > 0 {
                    omissions.push(format!("remove the users, ACLs and quotas that {item} has copied: once applied, they no longer follow the source"));
                }
                for topic in link.topics.iter().filter(|it| it.state == CopyState::Promoted) {
                    omissions
                        .push(format!("topic {} is promoted: for another cluster, exclude it from {item}", topic.name));
                }
                links.insert(link_lines(name, &WantedLink::of(link)), Vec::new());
            }
            _ => omissions.push(format!("{item} is left out: its value is secret")),
        }
    }
    let in_line = |values: &[String]| format!(" [{}]", values.join(", "));
    let sections = [
        block("", "settings", &settings),
        list("topics", &topics, &|values| block("    ", "settings", values)),
        list("groups", &groups, &|values| block("    ", "settings", values)),
        list("users", &users, &in_line),
        list("acls", &acls, &in_line),
        list("quotas", &quotas, &|values| block("    ", "limits", values)),
        list("queues", &queues, &|values| block("    ", "settings", values)),
        list("deliveries", &deliveries, &|values| block("    ", "options", values)),
        list("schemas", &schemas, &|_| String::new()),
        list("links", &links, &|_| String::new()),
    ];
    Export { yaml: sections.concat().trim_start().to_owned(), omissions }
}

fn omissions_of_registry(cluster: &Cluster) -> Vec<String> {
    let level = cluster.registry_level.iter().filter(|level| *level != "BACKWARD");
    let mut omissions =
        Vec::from_iter(level.map(|level| format!("the compatibility {level} of the whole registry is left out")));
    for (item, actual) in &cluster.items {
        if let (Item::Setting(_, key), Actual::Setting(Some(value))) = (item, actual)
            && matches!(key.as_str(), "schema.key.subject" | "schema.value.subject")
            && let Some((subject, version)) = value.split('#').next().and_then(|it| it.rsplit_once(':'))
            && version.parse::<u32>().is_ok()
            && cluster.items.contains_key(&Item::Schema(subject.to_owned()))
        {
            omissions.push(format!("{item} names a version, and their numbers are left out: use `weir schema import`"));
        }
    }
    omissions
}

fn omissions_of(name: &String, delivery: &ActualDelivery) -> Vec<String> {
    let children = delivery.children.iter().filter(|_| !delivery.is_paused);
    let pauses = children.chain([(name, delivery)]).filter(|(_, it)| it.is_paused).map(|(name, _)| (name, "pause"));
    delivery
        .own_options()
        .chain(pauses)
        .map(|(name, part)| format!("the {part} of delivery {name} is left out"))
        .collect()
}

/// A key with these lines below it, each after a line break. Empty without lines.
fn block(indent: &str, key: &str, lines: &[String]) -> String {
    let separator = format!("\n{indent}  ");
    if lines.is_empty() { String::new() } else { format!("\n{indent}{key}:{separator}{}", lines.join(&separator)) }
}

fn list(key: &str, entries: &Entries, ending: &dyn Fn(&[String]) -> String) -> String {
    let entries = entries.iter().map(|(lines, values)| format!("- {}{}", lines.join("\n    "), ending(values)));
    block("", key, &Vec::from_iter(entries))
}

fn topic_lines(item: &Item, cluster: &Cluster) -> Vec<String> {
    let mut lines = Vec::from_iter(item.topic().map(|name| pair("name", name)));
    if let Some(topic) = cluster.topic_of(item) {
        lines.push(format!("partitions: {}", topic.partitions));
        lines.push(format!("replicationFactor: {}", topic.replication_factor));
    }
    lines
}

fn acl_lines(acl: &Acl) -> Vec<String> {
    let resource = match acl.resource_type {
        ResourceType::Cluster => "cluster: true".to_owned(),
        other => pair(resource_key(other), &acl.name),
    };
    let mut lines = vec![pair("principal", &acl.principal), resource];
    lines.extend((acl.pattern_type == PatternType::Prefixed).then(|| "prefix: true".to_owned()));
    lines.extend((*acl.host != *WILDCARD).then(|| pair("host", &acl.host)));
    lines.push(format!("{}:", acl.permission.name().to_ascii_lowercase()));
    lines
}

fn owner_lines(entity: &QuotaEntity) -> Vec<String> {
    let keys = [(USER, "user"), (CLIENT_ID, "clientId"), (IP, "ip")].into_iter();
    keys.filter_map(|(entity_type, key)| Some(pair(key, entity.name_of(entity_type)?.unwrap_or(DEFAULT)))).collect()
}

fn queue_lines(name: &str, cluster: &Cluster) -> Vec<String> {
    let topics = Vec::from_iter(topics_of_queue(&cluster.items, name).into_iter().map(scalar));
    vec![pair("name", name), format!("topics: [{}]", topics.join(", "))]
}

fn schema_lines(subject: &str, definition: &Definition, level: Option<&str>) -> Vec<String> {
    let references = Vec::from_iter(definition.references.iter().map(|it| match it.version {
        Reference::LATEST => scalar(&format!("{}={}", it.name, it.subject)),
        _ => scalar(&it.to_string()),
    }));
    let mut lines = vec![pair("subject", subject), pair("type", &definition.type_name().to_lowercase())];
    lines.extend(level.map(|level| pair("compatibility", level)));
    lines.extend((!references.is_empty()).then(|| format!("references: [{}]", references.join(", "))));
    lines.push(pair("schema", &definition.schema));
    lines
}

fn link_lines(name: &str, link: &WantedLink) -> Vec<String> {
    let mut lines = vec![pair("name", name)];
    lines.extend(link.values().map(|(key, value)| setting(key, &value)));
    lines.extend(link.lists().map(|(key, values)| sequence(key, &values)));
    lines
}

fn sequence(key: &str, values: &[String]) -> String {
    format!("{key}: [{}]", Vec::from_iter(values.iter().map(|value| scalar(value))).join(", "))
}

fn option(delivery: &str, key: &str, values: &[String]) -> String {
    match (flag(key).map(|flag| flag.takes), values) {
        (Some(Takes::Secret), _) => secret(key, delivery),
        // The cluster hides the parts of a URL that may be a token.
        (Some(Takes::Address), [url]) if url.contains("***") => secret(key, delivery),
        (_, []) => format!("{key}: true"),
        (_, [value]) => setting(key, value),
        _ => sequence(key, values),
    }
}

fn secret(key: &str, owner: &str) -> String {
    format!("{key}: {{env: {}}}", default_variable(key, owner))
}

fn setting(key: &str, value: &str) -> String {
    let is_typed = value.parse::<bool>().is_ok() || value.parse::<i64>().is_ok_and(|it| it.to_string() == value);
    format!("{}: {}", scalar(key), if is_typed { value.to_owned() } else { scalar(value) })
}

fn pair(key: &str, text: &str) -> String {
    format!("{key}: {}", scalar(text))
}

/// A text in a form that every YAML reader takes for that text.
fn scalar(text: &str) -> String {
    let is_plain = text.starts_with(|it: char| it.is_ascii_alphabetic())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || "._-:=".contains(it))
        && !text.ends_with(':')
        && !RESERVED_WORDS.iter().any(|word| word.eq_ignore_ascii_case(text));
    if is_plain {
        return text.to_owned();
    }
    let escaped = text.chars().map(|letter| match letter {
        '"' | '\\' => format!("\\{letter}"),
        '\n' => "\\n".to_owned(),
        _ if letter == ' ' || letter.is_ascii_graphic() || letter.is_alphanumeric() => letter.to_string(),
        _ => format!("\\U{:08x}", u32::from(letter)),
    });
    format!("\"{}\"", String::from_iter(escaped))
}
