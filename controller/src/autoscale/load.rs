//! The load that a broker reports with its heartbeats. Soft state: it is never stored.

use serde::{Deserialize, Serialize};
use uuid::Uuid;
use weir_protocol::ids::TopicPartition;

use crate::quota::Claims;

/// A broker's load, on average since its last report.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BrokerLoad {
    /// Bytes a second that producers write to its leaders, counted once for each replica of their partition. Copies
    /// for moves do not count: they would make a cluster that grows look busier.
    pub written_bytes_per_s: u64,
    /// Bytes a second that it sends to consumers.
    pub consumed_bytes_per_s: u64,
    /// Requests a second.
    pub requests_per_s: u64,
    /// Open connections.
    pub connections: u64,
    /// Processor time, in percent of one core.
    pub cpu_percent: u64,
    /// Bytes of all its logs.
    pub stored_bytes: u64,
    /// Those of them that are in the bucket too, and leave the disks when these fill.
    pub uploaded_bytes: u64,
    /// The most by which the replicas of the partitions that it leads grow within [`FORECAST_MS`](super::FORECAST_MS),
    /// at their present rates and with their retention. `None` if that is unknown.
    pub growth_bytes: Option<u64>,
    /// Bytes that can still be written to its disks, if they tell.
    pub free_bytes: Option<u64>,
    /// Time until its fullest disk refuses clients, if that is foreseen: 0 if it does already.
    pub full_in_s: Option<u64>,
    /// Folders with records on its disks that the metadata do not know. They may be the only copy.
    pub stray_logs: u64,
    /// Whether it has yet to count them.
    pub is_counting_strays: bool,
    /// Partitions that it leads with a follower out of sync. Replicas that a move adds do not count.
    pub lagging_partitions: u64,
    /// The most replicas that a new topic has lately asked it for in vain; 0 if none has.
    pub wanted_replicas: usize,
    /// The partitions that it leads: the busiest and the largest, if they are many.
    pub partitions: Vec<PartitionTraffic>,
    /// Its use of the cluster's limits.
    pub claims: Claims,
    /// The version of its program.
    pub release: String,
    /// Its disks, for the balancer.
    pub disks: Vec<DiskLoad>,
}

/// The space on one disk that logs use or could use.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DiskLoad {
    /// The log directories on it.
    pub directories: Vec<Uuid>,
    /// Bytes of logs, without those that are in the bucket too.
    pub used_bytes: u64,
    /// Free space and bytes that are in the bucket too; 0 while the disk refuses clients.
    pub free_bytes: u64,
}

impl DiskLoad {
    /// The share of the space that is used, rounded up.
    pub fn percent(&self) -> u64 {
        let total = self.used_bytes.saturating_add(self.free_bytes).max(1);
        100 - (100.0 * self.free_bytes as f64 / total as f64) as u64
    }

    /// The bytes that are a share of the space.
    pub fn bytes_at(&self, percent: u64) -> u64 {
        (self.used_bytes.saturating_add(self.free_bytes) / 100).saturating_mul(percent)
    }
}

/// The load of one partition at its leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartitionTraffic {
    /// The partition.
    pub partition: TopicPartition,
    /// Bytes a second from producers.
    pub in_bytes_per_s: u64,
    /// Bytes a second to consumers.
    pub out_bytes_per_s: u64,
    /// Bytes that a move copies: those of its log that are not in the bucket.
    pub size_bytes: u64,
    /// Whether its limit makes producers or consumers wait. The rates may be 0 meanwhile.
    #[serde(default)]
    pub is_throttled: bool,
}
