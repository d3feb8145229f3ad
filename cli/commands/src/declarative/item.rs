//! The items of a cluster: the smallest things that are created, owned and deleted on their own.

use std::collections::BTreeMap;
use std::fmt;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use weir_admin::access::quotas;
use weir_admin::text::acl_words;
use weir_client::ConfigResource;
use weir_client::host::SCHEMAS_TOPIC;
use weir_protocol::acl::Acl;
use weir_protocol::ids::TopicId;
use weir_protocol::quota::QuotaEntity;
use weir_protocol::sasl::ScramMechanism;

/// The name of an item. Its JSON is a stored format: it is a part of a claim's key.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Item {
    Topic(String),
    Setting(Scope, String),
    Credential(String, ScramMechanism),
    Acl(Acl),
    Quota(QuotaEntity, String),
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
    Credential(PasswordSource),
    Acl,
    Quota(f64),
}

/// The numbers of a topic. `None` leaves a number to the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Shape {
    pub(super) partitions: Option<i32>,
    pub(super) replication_factor: Option<i16>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PasswordSource {
    File(PathBuf),
    Variable(String),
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
    Acl,
    Quota(f64),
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
}

/// The items that a survey has found.
#[derive(Debug, Default)]
pub(crate) struct Cluster {
    pub(super) items: BTreeMap<Item, Actual>,
}

impl Cluster {
    /// The topic that `item` is, or is a setting of.
    pub(super) fn topic_of(&self, item: &Item) -> Option<&ActualTopic> {
        match self.items.get(&Item::Topic(item.topic()?.to_owned()))? {
            Actual::Topic(topic) => Some(topic),
            _ => None,
        }
    }

    pub(super) fn topic_id_of(&self, item: &Item) -> Option<TopicId> {
        self.topic_of(item)?.id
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
            Self::Acl(acl) => write!(f, "ACL {}", acl_words::sentence(acl)),
            Self::Quota(entity, key) => write!(f, "quota {key} of {}", quotas::in_words(entity)),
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
    topic.starts_with("__") || topic == SCHEMAS_TOPIC
}

/// The default variable for a user's password: `PASSWORD_ORDER_SERVICE` for `order-service`. No two users share a variable.
pub(super) fn password_variable(user: &str) -> String {
    let mut name = "PASSWORD_".to_owned();
    for byte in user.bytes() {
        match byte {
            b'a'..=b'z' | b'0'..=b'9' => name.push(char::from(byte.to_ascii_uppercase())),
            b'-' => name.push('_'),
            _ => name.push_str(&format!("x{byte:02X}")),
        }
    }
    name
}
