//! The settings with which a controller starts.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;
use weir_controller::decide::{ConfigCatalog, Defaults};
use weir_protocol::ids::BrokerId;
use weir_storage::encryption::Keyring;

use super::active::broker_watch::LivenessConfig;
use super::disk::identity::MemberRecord;
use super::peers::transport::PeerTransport;
use super::raft::timing::QuorumTiming;
use super::raft::types::ControllerEndpoint;
use super::start::formation::ConfiguredVoters;

/// Settings with which a controller starts.
pub struct ControllerConfig {
    /// `node.id`.
    pub node_id: BrokerId,
    /// `directory.id` of the log directory that holds the metadata log. It is part of this node's id in the quorum,
    /// unless `member_record` holds another one.
    pub directory_id: Uuid,
    /// Record of that log outside of its folder. Without it a lost folder cannot be told from a new one.
    pub member_record: Option<Arc<dyn MemberRecord>>,
    /// Path of that log directory (`metadata.log.dir`). The log is its folder `__cluster_metadata-0`.
    pub directory: PathBuf,
    /// The keys of that log directory, if it is encrypted.
    pub keyring: Option<Arc<Keyring>>,
    /// Cluster id in `meta.properties`, or else `cluster.id`. A cluster that this node forms gets it.
    pub cluster_id: Option<Arc<str>>,
    /// Addresses of this node's controller listeners, as other nodes reach them; empty if it has none.
    pub endpoints: Vec<ControllerEndpoint>,
    /// Settings for a quorum with other members; `None` for a quorum of one.
    pub peers: Option<PeerConfig>,
    /// Checks configs, and has their types and defaults.
    pub catalog: Arc<dyn ConfigCatalog>,
    /// This node's configured values for settings that a request leaves open.
    pub defaults: Defaults,
}

/// Settings for a quorum that a node forms with others, or joins.
#[derive(Clone)]
pub struct PeerConfig {
    /// Carries calls to the other members.
    pub transport: Arc<dyn PeerTransport>,
    /// Voters that the configuration names, including this node if it is one.
    pub voters: ConfiguredVoters,
    /// Whether this node may vote: it is a controller, and not only a broker.
    pub may_vote: bool,
    /// Whether this node, while it leads, also gives a vote to joining controllers that its configuration does not name
    /// as voters.
    pub auto_join: bool,
    /// Heartbeat interval and timeouts of the quorum.
    pub timing: QuorumTiming,
    /// Settings by which this node finds out which brokers are alive while it is the active controller; `None` if it
    /// may not vote.
    pub liveness: Option<LivenessConfig>,
    /// Interval at which the active controller returns leaderships to their preferred replicas; `None` if it does not.
    pub leader_rebalance_interval: Option<Duration>,
}
