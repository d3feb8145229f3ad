//! The number of groups, for the limit of serverless mode.

use std::time::Instant;

use super::GroupCoordinator;

impl GroupCoordinator {
    /// Number of groups that this broker coordinates. Leaves out shards that are busy until `deadline`.
    pub fn count(&self, deadline: Instant) -> usize {
        let of_shard = |partition| self.runtime.read_until(partition, deadline, |shard| shard.group_count());
        self.runtime.partitions().filter_map(of_shard).sum()
    }

    /// Whether this broker would coordinate a group with this id, and has none.
    pub fn would_be_new(&self, group_id: &str) -> bool {
        self.runtime.read(self.runtime.partition_of(group_id), |shard| shard.has_group(group_id)) == Ok(false)
    }
}
