//! Work that starts and ends with the leadership of a partition, such as a coordinator's shard.
//!
//! Replication calls every worker for every partition, and a worker ignores those that are not its business. The calls
//! come from two threads, so an announcement may overtake [`LeaderWork::on_log_open`]: a worker compares leader epochs.

use std::sync::Arc;

use weir_coordinator::DeletedTopic;
use weir_protocol::ids::LeaderEpoch;

use super::Partition;

/// A worker that follows this broker's leaderships.
pub trait LeaderWork: Send + Sync + 'static {
    /// This broker leads the partition from `leader_epoch` on. Its log may not be open yet. Must not block.
    fn on_elected(&self, partition: &Partition, leader_epoch: LeaderEpoch);

    /// The attempt to open the partition's log has ended; this follows each election. The partition may have another
    /// leader by now. May block.
    fn on_log_open(&self, partition: &Partition);

    /// This broker does not lead the partition from `leader_epoch` on, or its replica is removed. Must not block.
    fn on_resigned(&self, partition: &Partition, leader_epoch: LeaderEpoch);

    /// Leaders may have been cut off from the cluster, or be back in it. Must not block.
    fn on_presence_changed(&self) {}

    /// These topics were deleted, whichever brokers had their replicas. May block.
    fn on_topics_deleted(&self, _topics: &[DeletedTopic]) {}
}

/// All workers of a broker.
pub struct LeaderWorkers(pub Vec<Arc<dyn LeaderWork>>);

impl LeaderWorkers {
    /// Calls each worker in turn.
    pub(crate) fn tell(&self, call: impl Fn(&dyn LeaderWork)) {
        self.0.iter().for_each(|worker| call(&**worker));
    }
}
