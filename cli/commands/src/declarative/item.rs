//! The items of a cluster: the smallest things that are created, owned and deleted on their own.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_admin::access::quotas;
use weir_admin::queues::dead_letters;
use weir_admin::text::acl_words;
use weir_client::ConfigResource;
use weir_client::host::SCHEMAS_TOPIC;
use weir_delivery::settings::{Options, flags};
use weir_private::links::LinkDescription;
use weir_protocol::acl::Acl;
use weir_protocol::ids::TopicId;
use weir_protocol::quota::QuotaEntity;
use weir_protocol::sasl::ScramMechanism;

use super::links::WantedLink;
use super::secret::SecretSource;
use super::subjects::Versions;
use crate::registry::Definition;

/// The beginnings of the names of internal topics. Applications use `__` too, as in `__debezium-heartbeat`.
const INTERNAL_TOPICS: [&str; 8] = [
    "__amazon_msk_canary",
    "__cluster_metadata",
    "__consumer_offsets",
    "__remote_log_metadata",
    "__share_group_state",
    "__strimzi",
    "__transaction_state",
    "__weir_",
];
/// The options in which each child of a pattern differs from it.
const DERIVED_OPTIONS: [&str; 4] = ["topic-pattern", "exclude-topic", "table-name", "to"];
/// The options without which a delivery would pass on or keep more data.
const RESTRICTIONS: [&str; 6] = ["omit", "hash", "hash-key-file", "filter", "fields", "keep-rows"];

/// The name of an item. Its JSON is a stored format: it is a part of a claim's key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Item {
    Topic(String),
    Setting(Scope, String),
    Credential(String, ScramMechanism),
    Acl(Acl),
    Quota(QuotaEntity, String),
    /// A share group, and one topic that it reads.
    Queue(String, String),
    Delivery(String),
    /// A subject of the registry.
    Schema(String),
    Link(String),
}

/// The resource that a setting is on.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Scope {
    Cluster,
    Topic(String),
    Group(String),
}

/// The state that files declare for an item.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Wanted {
    Topic(Shape),
    Setting(String),
    Credential(SecretSource),
    Acl,
    Quota(f64),
    Queue,
    Delivery(WantedDelivery),
    Link(Box<WantedLink>),
    Schema(Subject),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Subject {
    /// One of its versions.
    pub(super) definition: Option<Box<Definition>>,
    /// Its own level of compatibility.
    pub(super) level: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct WantedDelivery {
    /// `None` for a pattern of topics.
    pub(super) topic: Option<String>,
    pub(super) options: Options,
    /// The further options, whose values are not in the files.
    pub(super) secrets: BTreeMap<String, SecretSource>,
}

/// The numbers of a topic. `None` leaves a number to the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shape {
    pub(super) partitions: Option<i32>,
    pub(super) replication_factor: Option<i16>,
}

/// The state of an item in the cluster.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum Actual {
    Topic(ActualTopic),
    /// `None` for a value that the cluster keeps secret.
    Setting(Option<String>),
    Credential {
        iterations: i32,
    },
    /// With its id, which Kafka does not tell.
    Acl(Option<Uuid>),
    Quota(f64),
    Queue,
    Delivery(ActualDelivery),
    Link(Box<LinkDescription>),
    Schema(Subject),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ActualDelivery {
    /// `None` for a pattern of topics.
    pub(super) topic: Option<String>,
    /// With their secrets hidden.
    pub(super) options: Options,
    pub(super) created_ms: i64,
    pub(super) is_paused: bool,
    /// The deliveries that this pattern has created, by name. They are no items.
    pub(super) children: BTreeMap<String, Self>,
}

/// Tells an item from a later item of the same name. Its JSON is a stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Instance {
    /// Identifies a topic and its settings.
    TopicId(TopicId),
    /// Identifies a delivery by its time of creation.
    CreatedMs(i64),
    AclId(Uuid),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ActualTopic {
    /// `None` before Kafka 2.8.
    pub(super) id: Option<TopicId>,
    pub(super) partitions: i32,
    /// The highest number of replicas of a partition, once the current moves have ended.
    pub(super) replication_factor: i16,
    /// Whether a change of the replication factor has begun, and has left moves or a throttle.
    pub(super) is_changing: bool,
    /// Whether a link fills it, and it is not promoted.
    pub(super) is_copy: bool,
}

/// The items that a survey has found.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    pub(super) items: BTreeMap<Item, Actual>,
    pub(super) versions: Versions,
    /// The level of compatibility of the whole registry.
    pub(super) registry_level: Option<String>,
}

impl Cluster {
    /// The topic that `item` is, or is a setting of.
    pub(super) fn topic_of(&self, item: &Item) -> Option<&ActualTopic> {
        match self.items.get(&Item::Topic(item.topic()?.to_owned()))? {
            Actual::Topic(topic) => Some(topic),
            _ => None,
        }
    }

    pub(super) fn instance_of(&self, item: &Item) -> Option<Instance> {
        match self.items.get(item) {
            Some(Actual::Delivery(delivery)) => Some(Instance::CreatedMs(delivery.created_ms)),
            Some(Actual::Acl(id)) => id.map(Instance::AclId),
            _ => self.topic_of(item)?.id.map(Instance::TopicId),
        }
    }
}

impl Item {
    /// The name of the topic that this item is, or is a setting of.
    pub(super) fn topic(&self) -> Option<&str> {
        match self {
            Self::Topic(name) | Self::Setting(Scope::Topic(name), _) => Some(name),
            _ => None,
        }
    }
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Topic(name) => write!(f, "topic {name}"),
            Self::Setting(scope, key) => write!(f, "setting {key} of {}", scope.resource()),
            Self::Credential(name, mechanism) => write!(f, "user {name} ({})", mechanism.name()),
            Self::Queue(name, topic) => write!(f, "queue {name} on topic {topic}"),
            Self::Schema(subject) => write!(f, "schema {subject}"),
            Self::Delivery(name) => write!(f, "delivery {name}"),
            Self::Link(name) => write!(f, "link {name}"),
            Self::Acl(acl) => write!(f, "ACL {}", acl_words::sentence(acl)),
            Self::Quota(entity, key) => write!(f, "quota {key} of {}", quotas::in_words(entity)),
        }
    }
}

impl ActualDelivery {
    /// Each child with each option that was altered for that child alone.
    pub(super) fn own_options(&self) -> impl Iterator<Item = (&String, &'static str)> {
        self.children.iter().flat_map(move |(name, child)| {
            let options = flags().map(|flag| flag.name).filter(|it| !DERIVED_OPTIONS.contains(it));
            options.filter(move |it| child.options.0.get(*it) != self.options.0.get(*it)).map(move |it| (name, it))
        })
    }

    /// Each child with each mask, filter or other of the [`RESTRICTIONS`] in which it differs from its pattern.
    pub(super) fn own_restrictions(&self) -> impl Iterator<Item = (&String, &'static str)> {
        self.own_options().filter(|(_, option)| RESTRICTIONS.contains(option))
    }
}

impl WantedDelivery {
    /// Whether `other` takes the same topics to the same target. A URL that is a secret may be any.
    pub(super) fn has_route_of(&self, other: &ActualDelivery) -> bool {
        let shown = self.options.shown();
        let is_same = |name: &str| self.secrets.contains_key(name) || shown.0.get(name) == other.options.0.get(name);
        self.topic == other.topic
            && other
                .options
                .kind()
                .is_ok_and(|kind| [kind.name(), "topic-pattern", "to", "index"].into_iter().all(is_same))
    }

    /// The names of the options that differ from those `present`. Of a secret, only its presence is compared.
    pub(super) fn differences<'a>(&'a self, present: &'a Options) -> Vec<&'a str> {
        let shown = self.options.shown();
        let changed = self.options.0.keys().filter(|name| shown.0.get(*name) != present.0.get(*name));
        let added = self.secrets.keys().filter(|name| !present.has(name));
        let removed = present.0.keys().filter(|name| !shown.has(name) && !self.secrets.contains_key(*name));
        // Setting `from` again would restart an existing delivery, which then repeats or skips records.
        let applies = |name: &&str| *name != "from" || present.0.is_empty();
        changed.chain(added).chain(removed).map(String::as_str).filter(applies).collect()
    }
}

impl Wanted {
    /// The topic that `item` reads, if it is a queue or a delivery, and the topic is an item.
    pub(super) fn source_topic<'a>(&'a self, item: &'a Item) -> Option<&'a str> {
        let topic = match (item, self) {
            (Item::Queue(_, topic), _) => Some(topic.as_str()),
            (_, Self::Delivery(delivery)) => delivery.topic.as_deref(),
            _ => None,
        };
        topic.filter(|topic| !is_internal(topic))
    }

    /// The topics to which `item` sends records or dead letters.
    pub(super) fn target_topics(&self, item: &Item) -> Vec<String> {
        match (item, self) {
            (Item::Setting(Scope::Group(_), key), Self::Setting(topic)) if key == dead_letters::TOPIC_KEY => {
                vec![topic.clone()]
            }
            (Item::Delivery(name), Self::Delivery(WantedDelivery { options, .. })) => {
                let letters = options.get("dead-letters").map_or_else(|| format!("{name}.dead-letters"), str::to_owned);
                options.get("to-topic").map(str::to_owned).into_iter().chain([letters]).collect()
            }
            _ => Vec::new(),
        }
    }

    pub(super) fn has_secret(&self) -> bool {
        match self {
            Self::Credential(_) => true,
            Self::Link(link) => link.source.command_config.is_some(),
            Self::Delivery(delivery) => !delivery.secrets.is_empty() || !delivery.options.secrets().0.is_empty(),
            _ => false,
        }
    }
}

impl Scope {
    pub(super) fn resource(&self) -> ConfigResource {
        match self {
            Self::Cluster => ConfigResource::ClusterDefault,
            Self::Topic(name) => ConfigResource::Topic(name.clone()),
            Self::Group(name) => ConfigResource::Group(name.clone()),
        }
    }
}

/// Whether the cluster or one of its services keeps its own state in a topic. Such a topic is no item.
pub(super) fn is_internal(topic: &str) -> bool {
    INTERNAL_TOPICS.iter().any(|start| topic.starts_with(start)) || topic == SCHEMAS_TOPIC
}

/// The topics that a group reads as a queue, among `items`.
pub(super) fn topics_of_queue<'a, T>(items: &'a BTreeMap<Item, T>, group: &str) -> Vec<&'a str> {
    let from_first = items.range(Item::Queue(group.to_owned(), String::new())..);
    Vec::from_iter(from_first.map_while(|(item, _)| match item {
        Item::Queue(name, topic) if name == group => Some(topic.as_str()),
        _ => None,
    }))
}
