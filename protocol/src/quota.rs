//! The vocabulary of client quotas (KIP-546): what a quota limits, and whose it is.

use std::collections::BTreeMap;
use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

/// The entity type of users.
pub const USER: &str = "user";
/// The entity type of client ids.
pub const CLIENT_ID: &str = "client-id";
/// The entity type of clients' addresses.
pub const IP: &str = "ip";

/// The thing that a quota limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum QuotaKey {
    /// Bytes of Produce requests per second, on each broker.
    ProducerByteRate,
    /// Bytes of Fetch responses per second, on each broker.
    ConsumerByteRate,
    /// Percent of one thread's time, on each broker.
    RequestPercentage,
    /// Partitions that are created or deleted per second, in the cluster (KIP-599).
    ControllerMutationRate,
    /// New connections per second, on each broker (KIP-612).
    ConnectionCreationRate,
    /// Bytes of Produce requests per second, in the cluster. Weir's own, as are the following.
    ClusterProducerByteRate,
    /// Bytes of fetched records per second, in the cluster.
    ClusterConsumerByteRate,
    /// Requests per second, in the cluster.
    ClusterRequestRate,
    /// Open connections, in the cluster.
    ClusterConnections,
}

impl QuotaKey {
    /// Every key, in the order of declaration.
    pub const ALL: [Self; 9] = [
        Self::ProducerByteRate,
        Self::ConsumerByteRate,
        Self::RequestPercentage,
        Self::ControllerMutationRate,
        Self::ConnectionCreationRate,
        Self::ClusterProducerByteRate,
        Self::ClusterConsumerByteRate,
        Self::ClusterRequestRate,
        Self::ClusterConnections,
    ];

    /// Whether this is a limit of a tenant in serverless mode. Only a user alone can have it.
    pub fn is_of_tenant(self) -> bool {
        self >= Self::ClusterProducerByteRate
    }

    /// The name, which is Kafka's where Kafka has the key.
    pub fn name(self) -> &'static str {
        match self {
            Self::ProducerByteRate => "producer_byte_rate",
            Self::ConsumerByteRate => "consumer_byte_rate",
            Self::RequestPercentage => "request_percentage",
            Self::ControllerMutationRate => "controller_mutation_rate",
            Self::ConnectionCreationRate => "connection_creation_rate",
            Self::ClusterProducerByteRate => "cluster_producer_byte_rate",
            Self::ClusterConsumerByteRate => "cluster_consumer_byte_rate",
            Self::ClusterRequestRate => "cluster_request_rate",
            Self::ClusterConnections => "cluster_connections",
        }
    }

    /// The key with this name.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|key| key.name() == name)
    }
}

/// The owner of quotas: a name for each of its entity types. `None` stands for the default of the type.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct QuotaEntity(BTreeMap<Arc<str>, Option<Arc<str>>>);

impl QuotaEntity {
    /// The types with their names, sorted by type.
    pub fn parts(&self) -> impl ExactSizeIterator<Item = (&str, Option<&str>)> {
        self.0.iter().map(|(entity_type, name)| (&**entity_type, name.as_deref()))
    }

    /// The name for a type: `None` if the entity lacks the type, `Some(None)` for the default.
    pub fn name_of(&self, entity_type: &str) -> Option<Option<&str>> {
        self.0.get(entity_type).map(Option::as_deref)
    }
}

/// The last name of a repeated type holds, as in Kafka.
impl<T: Into<Arc<str>>> FromIterator<(T, Option<T>)> for QuotaEntity {
    fn from_iter<I: IntoIterator<Item = (T, Option<T>)>>(parts: I) -> Self {
        Self(parts.into_iter().map(|(entity_type, name)| (entity_type.into(), name.map(Into::into))).collect())
    }
}

/// The form in Kafka's error messages.
impl fmt::Display for QuotaEntity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts: Vec<_> = self.parts().map(|(kind, name)| format!("{kind}={}", name.unwrap_or("null"))).collect();
        write!(f, "ClientQuotaEntity(entries={{{}}})", parts.join(", "))
    }
}

/// The address that the name of an `ip` entity stands for. An IPv6 address may be in brackets.
pub fn entity_address(name: &str) -> Option<IpAddr> {
    let bare = name.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(name);
    bare.parse::<IpAddr>().ok().map(|address| address.to_canonical())
}

/// The value of a quota. It is kept as bits, so that it equals itself and passes through JSON unchanged.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct QuotaValue(u64);

impl QuotaValue {
    /// The number.
    pub fn get(self) -> f64 {
        f64::from_bits(self.0)
    }
}

impl From<f64> for QuotaValue {
    fn from(value: f64) -> Self {
        Self(value.to_bits())
    }
}

impl fmt::Debug for QuotaValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.get().fmt(f)
    }
}
