//! Summaries of groups and their rebalances, for the console.

use std::time::Instant;

use weir_protocol::error_code::ErrorCode;

use super::GroupCoordinator;
use crate::group::shard::{GroupHistory, GroupSummary};

impl GroupCoordinator {
    /// The groups that this broker coordinates, or only the named one; and whether a shard is left out that is loading,
    /// or busy until `deadline`.
    pub fn summaries(&self, only: Option<&str>, deadline: Instant) -> (Vec<GroupSummary>, bool) {
        let home = only.map(|group_id| self.runtime.partition_of(group_id));
        let (mut summaries, mut is_partial) = (Vec::new(), false);
        for partition in self.runtime.partitions().filter(|partition| home.is_none_or(|home| home == *partition)) {
            let read = self.runtime.try_read_until(partition, deadline, |shard| match only {
                Some(group_id) => summaries.extend(shard.summary(group_id)),
                None => summaries.extend(shard.durable().groups().filter_map(|(id, _)| shard.summary(id))),
            });
            is_partial |= read.is_err_and(|code| code != ErrorCode::NotCoordinator);
        }
        (summaries, is_partial)
    }

    /// The recent past of a group.
    pub fn history(&self, group_id: &str) -> Result<GroupHistory, ErrorCode> {
        let home = self.runtime.partition_of(group_id);
        self.runtime.read(home, |shard| shard.history(group_id))?.ok_or(ErrorCode::GroupIdNotFound)
    }
}
