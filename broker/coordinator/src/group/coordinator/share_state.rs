//! The state of share partitions, for their leaders and for reports.

use std::time::Instant;

use weir_protocol::error_code::ErrorCode;

use super::GroupCoordinator;
use crate::Reply;
use crate::group::ids::GroupId;
use crate::group::record::TopicIdPartition;
use crate::share::{Progress, State, StateRequest};

/// The progress of a group in each of its partitions, in order.
pub type GroupProgress = Vec<(TopicIdPartition, Progress)>;

impl GroupCoordinator {
    /// Handles the request of a partition's leader. The reply comes once all that it has seen is replicated.
    pub fn share_state(
        &self,
        group_id: &str,
        partition: TopicIdPartition,
        request: &StateRequest,
    ) -> Reply<Result<State, ErrorCode>> {
        let home = self.runtime.partition_of(group_id);
        match self.runtime.run(home, |shard, _, effects| shard.share_state(group_id, partition, request, effects)) {
            Ok(completed) => self.runtime.release(completed.barrier, completed.value, |_, code| Err(code)),
            Err(code) => Reply::Ready(Err(code)),
        }
    }

    /// The progress of a share group; empty if there is no such group.
    pub fn share_progress(&self, group_id: &str) -> Result<GroupProgress, ErrorCode> {
        let home = self.runtime.partition_of(group_id);
        self.runtime.read(home, |shard| shard.durable().share_states().progress(group_id).collect())
    }

    /// The progress of every share group that this broker coordinates. Leaves out shards that are busy until `deadline`.
    pub fn all_share_progress(&self, deadline: Instant) -> Vec<(GroupId, GroupProgress)> {
        let of_shard = |home| {
            self.runtime.read_until(home, deadline, |shard| {
                let states = shard.durable().share_states();
                states.groups().map(|group| (group.clone(), states.progress(group).collect())).collect::<Vec<_>>()
            })
        };
        self.runtime.partitions().filter_map(of_shard).flatten().collect()
    }
}
