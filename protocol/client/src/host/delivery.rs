//! The node as deliveries see it, and deliveries as the node sees them.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use weir_private::Refused;
use weir_private::links::Remark;
use weir_private::standby::DeliveryImport;
use weir_private::troubles::Trouble;
use weir_protocol::ids::{BrokerId, TopicId};
pub use weir_protocol::own_topics::{DELIVERIES_TOPIC, DELIVERY_GROUP_PREFIX};

use super::Caller;
use crate::ClientConfig;
use crate::http::Proxies;

/// The `client.id` under which a delivery acts for its owner, for quotas and the audit log.
pub const DELIVERY_CLIENT_ID: &str = "weir-delivery";
/// The `client.id` under which a broker reads records for a user's SQL query.
pub const SQL_CLIENT_ID: &str = "weir-sql";

/// Whether a cluster is the only one of its id that writes outside of its disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Identity {
    /// Its bucket says so, or it has none.
    Sole,
    /// The broker has not found the cluster's backups in the bucket yet.
    Unchecked,
    /// The same after a step back in time, or the bucket has the backups of another cluster with this id.
    Doubtful,
    /// It is a read-only restore of another cluster.
    ReadOnly,
}

/// The stage of a topic that a link has brought from another cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyStage {
    /// Only the link appends.
    Copying,
    /// Clients append, from these offsets on in its partitions.
    Promoted(Vec<i64>),
}

/// A running broker. Each error is one line for the user, with the remedy.
pub trait DeliveryHost: Send + Sync + 'static {
    /// `node.id`.
    fn node_id(&self) -> BrokerId;

    /// The id of its cluster.
    fn cluster_id(&self) -> Arc<str>;

    /// The settings, which are fixed while the node runs.
    fn settings(&self) -> &DeliverySettings;

    /// The proxies. They are read at their first use, so a wrong one stops no node that calls nothing.
    fn proxies(&self) -> Result<Proxies, String>;

    /// The number of times that the cluster was restored from a backup.
    fn restores(&self) -> u64;

    /// The outcome of this broker's last look at the bucket.
    fn identity(&self) -> Identity;

    /// The time at which a cluster without a bucket has last started from a copy of a disk. Nothing tells it whether the original
    /// still runs.
    fn copied_at_ms(&self) -> Option<i64>;

    /// Whether `weir topic restore` has made `topic` from `former`, so that both have the same records up to some offsets.
    fn is_restored_from(&self, topic: TopicId, former: TopicId) -> bool;

    /// The stage of a topic that a link copies or has copied.
    fn copy_stage(&self, topic: TopicId) -> Option<CopyStage>;

    /// The folder for tables and files without a bucket: an absolute path that may not exist yet. `None` in a cluster of
    /// several brokers, which share no disk.
    fn default_folder(&self) -> Option<PathBuf>;

    /// The settings of the only client that may write [`DELIVERIES_TOPIC`] and use the groups of deliveries. No broker
    /// applies an ACL, quota or limit to it.
    fn own_client(&self) -> ClientConfig;

    /// Whether [`DELIVERIES_TOPIC`] exists, as far as this node has heard.
    fn has_state_topic(&self) -> bool;

    /// Resolves once [`Self::has_state_topic`] holds. Only changes of the metadata wake it.
    fn until_state_topic(&self) -> BoxFuture<'_, ()>;

    /// Creates [`DELIVERIES_TOPIC`] unless it exists.
    fn create_state_topic(&self) -> BoxFuture<'_, Result<(), String>>;

    /// The form in which a definition stores `caller`.
    fn owner(&self, caller: &dyn Caller) -> Owner;

    /// The owner with its rights of each moment. While its account is deleted, it is not logged in and may do nothing, and
    /// the connections of its clients fail.
    fn act_for(&self, owner: &Owner) -> Arc<dyn Caller>;

    /// Encrypts `secret` into text. It opens only with the same `label`, which should name the delivery and the option.
    fn seal(&self, secret: &[u8], label: &str) -> Result<String, String>;

    /// Decrypts the text of [`Self::seal`].
    fn open(&self, sealed: &str, label: &str) -> Result<Vec<u8>, String>;

    /// Replaces all holds on this broker's logs. Every replica applies retention by itself, so each node names the holds of
    /// all deliveries.
    fn hold(&self, holds: Vec<Hold>);
}

/// The `delivery.*` keys.
#[derive(Clone, Default)]
pub struct DeliverySettings {
    /// `delivery.memory.bytes`.
    pub memory_bytes: usize,
    /// `delivery.allow.link.local`.
    pub allows_link_local: bool,
    /// `delivery.directories`: absolute paths.
    pub directories: Vec<PathBuf>,
}

/// The user with whose rights a delivery acts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owner {
    /// The name of its principal, without `User:`.
    pub name: String,
    /// The address from which it gave the command. ACLs may depend on the host.
    pub address: SocketAddr,
    /// Whether the cluster had a password or an access key of it. The end of a certificate or a token is not seen.
    pub has_account: bool,
}

/// The records that one delivery still needs. They outlive their retention by `delivery.retention.hold.ms` at most.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// The delivery's name.
    pub delivery: String,
    /// The name of its dead-letter topic, if the records are there. They are held whole if that has another id than `topic`.
    pub dead_letter_topic: Option<String>,
    /// The topic with the records.
    pub topic: TopicId,
    /// The first offset that is not delivered, by partition. A partition without an entry is held whole.
    pub offsets: BTreeMap<i32, i64>,
}

/// The names of the deliveries that are copies now, and remarks on what they lack and on the others.
pub type Imported = (Vec<String>, Vec<Remark>);

/// The deliveries of a node.
pub trait DeliveryService: Send + Sync + 'static {
    /// Answers a request of `PrivateApi::Deliveries`. The service checks the caller's rights and notes its changes. `None`
    /// closes the connection.
    fn answer(&self, caller: Arc<dyn Caller>, version: i16, body: Bytes) -> BoxFuture<'static, Option<Bytes>>;

    /// Stores the deliveries of a link's source as paused copies.
    fn import(&self, import: DeliveryImport) -> BoxFuture<'static, Result<Imported, Refused>>;

    /// This node's share of each delivery, for metrics. Waits for nothing.
    fn figures(&self) -> Vec<DeliveryFigures>;

    /// The lasting problems of this node's share, for `weir health`. Waits for nothing.
    fn troubles(&self) -> Vec<Trouble>;
}

/// One node's share of one delivery. Counters begin when the node starts, and sums over the nodes give the whole.
#[derive(Clone, Default)]
pub struct DeliveryFigures {
    /// The delivery's name.
    pub name: String,
    /// Its topic.
    pub topic: String,
    /// Its state on this node.
    pub state: DeliveryState,
    /// Offsets that are not delivered, in this node's partitions.
    pub lag: u64,
    /// Records that were delivered.
    pub records: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Records that became dead letters.
    pub letters: u64,
    /// Offsets that were deleted before they were delivered.
    pub gaps: u64,
    /// Attempts that have failed.
    pub errors: u64,
    /// The time at which a position last advanced, in milliseconds since 1970.
    pub last_commit_ms: Option<i64>,
}

/// The state of a delivery.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DeliveryState {
    /// It delivers records as they come.
    #[default]
    Running,
    /// It tries again, because a service is away or refuses.
    Waiting,
    /// A user has paused it.
    Paused,
    /// It goes on only after a user's command.
    Stopped,
}
