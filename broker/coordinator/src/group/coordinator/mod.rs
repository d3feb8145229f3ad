//! The group coordinator's side towards clients: from wire requests to operations on the group's shard, and back. It
//! decides nothing about groups.
//!
//! OffsetFetch, the heartbeats of groups with epochs, and every operation that emits records are answered once everything that
//! their shard had appended is replicated. Heartbeat, ListGroups and descriptions answer with the current state and wait for nothing. JoinGroup
//! and SyncGroup are answered when the group has their answer.

mod admin;
mod committed;
mod consumer;
mod count;
mod identity;
mod membership;
mod offset_fetch;
mod offsets;
mod report;
mod share;
mod share_state;
mod streams;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;

pub use consumer::{heartbeat_error, undescribed_consumer_group};
pub use offset_fetch::LAST_PARTITION_ERROR_VERSION;
pub use offsets::refused_commit;
pub use share_state::GroupProgress;

use super::cluster_view::{ClusterView, NoCluster};
use super::config::GroupConfig;
use super::shard::{Effects, GroupCoordinatorShard, GroupError, JoinContext};
use crate::clock::{Clock, Now};
use crate::{CoordinatorLog, CoordinatorRuntime, Reply};

/// The largest group id that fits into a record; Kafka's own limit for every string.
const MAX_GROUP_ID_BYTES: usize = i16::MAX as usize;

/// The parts of a request that the coordinator needs in addition to its body.
#[derive(Clone, Copy, Debug)]
pub struct RequestContext<'a> {
    /// The header's client id; empty if it had none.
    pub client_id: &'a str,
    /// The client's address as Kafka prints it: `/127.0.0.1`.
    pub client_host: &'a str,
    /// The request's version, which the answer must match.
    pub api_version: i16,
}

impl<'a> RequestContext<'a> {
    fn joining(&self, random: Uuid) -> JoinContext<'a> {
        let Self { client_id, client_host, api_version } = *self;
        JoinContext { client_id, client_host, api_version, random }
    }
}

/// Coordinates the groups of every `__consumer_offsets` partition that this broker leads.
pub struct GroupCoordinator {
    config: Arc<GroupConfig>,
    runtime: Arc<CoordinatorRuntime<GroupCoordinatorShard>>,
    /// Returns the random part of new members' ids.
    random: Box<dyn Fn() -> Uuid + Send + Sync>,
}

impl GroupCoordinator {
    /// [`GroupCoordinator::in_cluster`] for a cluster without topics.
    pub fn new(config: GroupConfig, log: Arc<dyn CoordinatorLog>, clock: impl Clock) -> Self {
        Self::in_cluster(config, Arc::new(NoCluster), log, clock)
    }

    /// A coordinator without groups; its runtime loads them.
    pub fn in_cluster(
        config: GroupConfig,
        cluster: Arc<dyn ClusterView>,
        log: Arc<dyn CoordinatorLog>,
        clock: impl Clock,
    ) -> Self {
        let config = Arc::new(config);
        let new_shard = {
            let config = Arc::clone(&config);
            move || GroupCoordinatorShard::in_cluster(Arc::clone(&config), Arc::clone(&cluster))
        };
        let replication_timeout = Duration::from_millis(config.offset_commit_timeout_ms);
        let runtime = CoordinatorRuntime::new(new_shard, log, clock, replication_timeout);
        GroupCoordinator { config, runtime: Arc::new(runtime), random: Box::new(Uuid::new_v4) }
    }

    /// Takes the random part of new members' ids from `random`, so that a simulation can repeat them.
    pub fn with_random(self, random: impl Fn() -> Uuid + Send + Sync + 'static) -> Self {
        GroupCoordinator { random: Box::new(random), ..self }
    }

    /// The runtime of the groups' shards.
    pub fn runtime(&self) -> &Arc<CoordinatorRuntime<GroupCoordinatorShard>> {
        &self.runtime
    }

    /// Runs an operation on a group's shard. The reply comes once all that it has seen is replicated.
    fn change<T: Send + 'static>(
        &self,
        group_id: &str,
        operation: impl FnOnce(&mut GroupCoordinatorShard, Now, &mut Effects) -> Result<T, GroupError>,
    ) -> Reply<Result<T, GroupError>> {
        match self.home_of(group_id).and_then(|home| self.runtime.run(home, operation)) {
            Ok(completed) => self.runtime.release(completed.barrier, completed.value, |_, code| Err(code.into())),
            Err(code) => Reply::Ready(Err(code.into())),
        }
    }

    /// Reads a group's shard as it is now.
    fn inspect<T>(
        &self,
        group_id: &str,
        read: impl FnOnce(&GroupCoordinatorShard) -> Result<T, GroupError>,
    ) -> Result<T, GroupError> {
        self.runtime.read(self.home_of(group_id)?, read)?
    }

    fn home_of(&self, group_id: &str) -> Result<PartitionIndex, ErrorCode> {
        if is_group_id(group_id) { Ok(self.runtime.partition_of(group_id)) } else { Err(ErrorCode::InvalidGroupId) }
    }
}

impl fmt::Debug for GroupCoordinator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GroupCoordinator").field("runtime", &self.runtime).finish_non_exhaustive()
    }
}

/// Whether a group with members may have this id. Offsets may also be kept under the empty id.
fn is_group_id(group_id: &str) -> bool {
    !group_id.is_empty() && group_id.len() <= MAX_GROUP_ID_BYTES
}
