//! The metadata image: the state of the cluster after all records so far.
//!
//! Owns [`MetadataImage`]. Its collections are persistent maps: a clone costs nothing and shares its content, and a
//! change costs only as much as it changes. Only [`MetadataImage::apply`] changes it, record by record, and never
//! asserts: a record that cannot be applied is a [`ReplayError`] that names it. [`MetadataImage::to_records`] returns
//! records that rebuild it (Kafka's `MetadataImage`, `MetadataDelta`; KIP-631).
//!
//! Invariants: a topic's partitions are numbered from zero without gaps; a topic is found by id if and only if it is
//! found by name; a topic's configs are deleted with it.

mod accounts;
mod acls;
mod balancer;
mod broker;
mod bucket;
mod client_quotas;
mod configs;
mod deletion_hold;
mod delta;
mod fleet;
mod links;
mod origins;
mod partition;
mod replay;
mod sessions;
mod snapshot;
mod topic;
mod undo;

use std::sync::Arc;

use imbl::{HashMap, OrdMap};
use weir_protocol::ids::{BrokerId, LeaderEpoch, Offset, PartitionIndex, ProducerId, TopicId};
use weir_protocol::own_topics::DELIVERIES_TOPIC;

pub use accounts::Accounts;
pub use acls::{Acls, PatternAcls};
pub use balancer::PartitionSet;
pub(crate) use balancer::{formed_with_balancer, is_balancer_note};
pub use broker::BrokerRegistration;
pub use bucket::{
    BUCKET_VERSION_FEATURE, BUCKET_VERSION_WITH_HISTORY, BucketImage, RELAY_VERSION_FEATURE, asks_for_relay,
};
pub use client_quotas::{ClientQuotas, EntityQuotas};
pub use configs::{ConfigResource, ResourceConfigs};
pub use deletion_hold::{DELETION_HOLD, DeletionHold, StepBack};
pub use delta::{MetadataDelta, PartitionDelta, TopicChange, TopicDelta};
pub use fleet::{FLEET, Fleet, SHORT_OF_DISK, STARTING_ZONES, Stage, StartingZones};
pub use links::{LINK_VERSION_FEATURE, Links};
pub use partition::{DIRECTORY_LOST, DIRECTORY_MIGRATING, DIRECTORY_UNASSIGNED, PartitionRegistration};
pub use replay::ReplayError;
pub(crate) use sessions::{SESSION_SIGNERS, SIGN_OUTS};
pub use sessions::{SessionId, SignOuts};
pub use topic::Topic;
pub use undo::{UNDO_VERSION_FEATURE, UndoImage};

use configs::ConfigsImage;

/// The name of the feature that clients see as the cluster's version.
pub const METADATA_VERSION_FEATURE: &str = "metadata.version";

/// The name of the feature that gates Weir's own records.
pub const WEIR_METADATA_VERSION_FEATURE: &str = "weir.metadata.version";

/// The name of the feature that keeps eligible leader replicas (KIP-966).
pub const ELIGIBLE_LEADER_REPLICAS_FEATURE: &str = "eligible.leader.replicas.version";

/// The feature whose level 1 allows groups of the consumer protocol (KIP-848), and their records.
pub const GROUP_VERSION_FEATURE: &str = "group.version";

/// The feature whose level 1 allows share groups (KIP-932) and their records, and whose level 2 allows dead letters.
pub const SHARE_VERSION_FEATURE: &str = "share.version";

/// The feature whose level 1 allows streams groups (KIP-1071), and their records.
pub const STREAMS_VERSION_FEATURE: &str = "streams.version";

/// The feature whose level 1 lets a clean stop write one checkpoint for a log directory instead of files for each log.
pub const STORAGE_VERSION_FEATURE: &str = "weir.storage.version";

/// The feature whose level 1 allows transactions and their records, and whose level 2 is the protocol of KIP-890.
pub const TRANSACTION_VERSION_FEATURE: &str = "transaction.version";

/// The feature whose level 1 allows the records of ACLs, accounts and quotas.
pub const SECURITY_VERSION_FEATURE: &str = "weir.security.version";

/// The feature under which only nodes write [`DELIVERIES_TOPIC`]. The first delivery finalizes it.
pub const DELIVERY_VERSION_FEATURE: &str = "weir.delivery.version";

/// The level of [`SECURITY_VERSION_FEATURE`] at which nodes enforce ACLs for ranges of addresses.
pub const SECURITY_VERSION_WITH_RANGES: i16 = 2;

/// Position up to which the metadata log has been applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AppliedPosition {
    /// The offset of the last applied entry.
    pub offset: Offset,
    /// The term of that entry.
    pub epoch: LeaderEpoch,
}

/// The cluster's metadata, as replayed from records.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct MetadataImage {
    applied: Option<AppliedPosition>,
    cluster_id: Option<Arc<str>>,
    features: OrdMap<Arc<str>, i16>,
    brokers: OrdMap<BrokerId, Arc<BrokerRegistration>>,
    topics: HashMap<TopicId, Arc<Topic>>,
    topic_ids: OrdMap<Arc<str>, TopicId>,
    /// The exclusive or of all topic ids.
    topics_fingerprint: u128,
    /// Topic names that contain `.` or `_`, sorted, by their name with every `.` replaced by `_`. Metrics cannot tell
    /// the names of one entry apart.
    colliding_names: OrdMap<Arc<str>, Arc<[Arc<str>]>>,
    configs: ConfigsImage,
    next_producer_id: ProducerId,
    acls: Arc<Acls>,
    accounts: Accounts,
    client_quotas: ClientQuotas,
    bucket: BucketImage,
    links: Links,
    undo: UndoImage,
}

impl MetadataImage {
    /// Position up to which the log has been applied; `None` before the first entry.
    pub fn applied(&self) -> Option<AppliedPosition> {
        self.applied
    }

    /// Notes that the entry at `offset` has been applied.
    pub fn set_applied(&mut self, offset: Offset, epoch: LeaderEpoch) {
        debug_assert_eq!(self.topics.len(), self.topic_ids.len(), "a topic is found only by id or only by name");
        self.applied = Some(AppliedPosition { offset, epoch });
    }

    /// The cluster's id; `None` until the cluster has been formed.
    pub fn cluster_id(&self) -> Option<&Arc<str>> {
        self.cluster_id.as_ref()
    }

    /// The finalized level of a feature; zero if it is off.
    pub fn feature_level(&self, name: &str) -> i16 {
        self.features.get(name).copied().unwrap_or(0)
    }

    /// Whether the nodes have created [`DELIVERIES_TOPIC`]. Without the feature, a topic of that name is a user's.
    pub fn has_deliveries(&self) -> bool {
        self.feature_level(DELIVERY_VERSION_FEATURE) >= 1 && self.topic_by_name(DELIVERIES_TOPIC).is_some()
    }

    /// Every finalized feature, by name.
    pub fn features(&self) -> impl Iterator<Item = (&Arc<str>, i16)> {
        self.features.iter().map(|(name, level)| (name, *level))
    }

    /// A registered broker, fenced or not.
    pub fn broker(&self, id: BrokerId) -> Option<&Arc<BrokerRegistration>> {
        self.brokers.get(&id)
    }

    /// Every registered broker, by id.
    pub fn brokers(&self) -> impl Iterator<Item = &Arc<BrokerRegistration>> {
        self.brokers.values()
    }

    /// How many brokers are registered.
    pub fn broker_count(&self) -> usize {
        self.brokers.len()
    }

    /// Whether a broker is registered and active: neither fenced nor in controlled shutdown.
    pub fn is_active(&self, id: BrokerId) -> bool {
        self.brokers.get(&id).is_some_and(|broker| broker.is_active())
    }

    /// The broker that makes the backups and drives all links: the first active one. Two brokers may believe so for a moment.
    pub fn driving_broker(&self) -> Option<BrokerId> {
        self.brokers().find(|broker| broker.is_active()).map(|broker| broker.id)
    }

    /// Whether a broker may get new replicas: it is active, not cordoned, and not being removed.
    pub fn takes_replicas(&self, id: BrokerId) -> bool {
        self.broker(id).is_some_and(|it| it.is_active() && !it.is_cordoned()) && !Fleet::of(self).is_departing(id)
    }

    /// A topic by id.
    pub fn topic(&self, id: TopicId) -> Option<&Arc<Topic>> {
        self.topics.get(&id)
    }

    /// A topic's id by name.
    pub fn topic_id(&self, name: &str) -> Option<TopicId> {
        self.topic_ids.get(name).copied()
    }

    /// A topic by name.
    pub fn topic_by_name(&self, name: &str) -> Option<&Arc<Topic>> {
        self.topics.get(self.topic_ids.get(name)?)
    }

    /// A partition by topic id.
    pub fn partition(&self, id: TopicId, partition: PartitionIndex) -> Option<&Arc<PartitionRegistration>> {
        self.topics.get(&id)?.partition(partition)
    }

    /// A partition by topic name.
    pub fn partition_by_name(&self, topic: &str, partition: PartitionIndex) -> Option<&Arc<PartitionRegistration>> {
        self.topic_by_name(topic)?.partition(partition)
    }

    /// Every topic, ordered by name.
    pub fn topics(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.topic_ids.values().filter_map(|id| self.topics.get(id))
    }

    /// Every topic whose name is `from` or greater, ordered by name.
    pub fn topics_from<'a>(&'a self, from: &str) -> impl Iterator<Item = &'a Arc<Topic>> + use<'a> {
        self.topic_ids
            .range::<_, str>((std::ops::Bound::Included(from), std::ops::Bound::Unbounded))
            .filter_map(|(_, id)| self.topics.get(id))
    }

    /// How many topics there are.
    pub fn topic_count(&self) -> usize {
        self.topic_ids.len()
    }

    /// A value that changes when a topic is created or deleted, and with no other change.
    pub fn topics_fingerprint(&self) -> u128 {
        self.topics_fingerprint
    }

    /// A topic whose name metrics cannot tell from `name`: both are equal once every `.` is replaced by `_`.
    pub fn colliding_topic(&self, name: &str) -> Option<&Arc<str>> {
        if !topic::has_collision_chars(name) {
            return None;
        }
        self.colliding_names.get(topic::unify_collision_chars(name).as_str())?.first()
    }

    /// The configs set on a resource; `None` if there are none.
    pub fn configs(&self, resource: &ConfigResource) -> Option<&Arc<ResourceConfigs>> {
        self.configs.of(resource.resource_type)?.get(&*resource.name)
    }

    /// The configs set on a topic; `None` if there are none.
    pub fn topic_configs(&self, topic: &str) -> Option<&Arc<ResourceConfigs>> {
        self.configs.topics.get(topic)
    }

    /// Every resource of a type that has configs set.
    pub fn configured(
        &self,
        resource_type: crate::record::ConfigResourceType,
    ) -> impl Iterator<Item = (&Arc<str>, &Arc<ResourceConfigs>)> {
        self.configs.of(resource_type).into_iter().flat_map(|resources| resources.iter())
    }

    /// The ACLs. A caller that keeps a `Weak` of this `Arc` can detect a change by comparing addresses: a change then
    /// allocates anew, and the `Weak` keeps the old address from being reused.
    pub fn acls(&self) -> &Arc<Acls> {
        &self.acls
    }

    /// Users' credentials, delegation tokens and access keys.
    pub fn accounts(&self) -> &Accounts {
        &self.accounts
    }

    /// The quotas of users, client ids and addresses.
    pub fn client_quotas(&self) -> &ClientQuotas {
        &self.client_quotas
    }

    /// The first producer id that has not been handed out in a block.
    pub fn next_producer_id(&self) -> ProducerId {
        self.next_producer_id
    }
}
