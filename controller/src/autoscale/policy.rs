//! The settings by which a cluster scales. The shell reads them from the keys `serverless.*`.

use std::sync::Arc;

use weir_protocol::ids::BrokerId;

use super::Schedule;

/// The operator's settings, and what the provisioner can do.
#[derive(Clone, Debug, PartialEq)]
pub struct Policy {
    /// The fewest brokers.
    pub floor: usize,
    /// The most brokers. It wins over the floor and the schedule.
    pub ceiling: usize,
    /// Higher floors for times of the week.
    pub schedule: Schedule,
    /// The capacity of one broker.
    pub capacity: Capacity,
    /// Share of the capacity that is kept free, from 0 to below 1.
    pub headroom: f64,
    /// Time for which the load must have fitted on fewer brokers before one is removed.
    pub scale_in_after_ms: i64,
    /// The same time for a cluster without traffic, as long as its traffic does not keep coming back.
    pub sleep_after_ms: i64,
    /// Time after which a broker that is not in service no longer counts.
    pub lost_after_ms: i64,
    /// The lowest id of an added broker.
    pub first_id: BrokerId,
    /// Nodes of the operator that are expected to register as brokers.
    pub nodes: Vec<BrokerId>,
    /// Zones for added brokers; empty for those of the other brokers.
    pub zones: Vec<Arc<str>>,
    /// Bytes a second that producers may write to a partition.
    pub partition_in_bytes_per_s: u64,
    /// Bytes a second that consumers may read from a partition.
    pub partition_out_bytes_per_s: u64,
    /// The partitions of the cluster at which no topic grows any more.
    pub max_partitions: usize,
    /// Whether each added broker brings a disk of its own.
    pub adds_disks: bool,
    /// Whether the instances are a stack, as the pods of a StatefulSet are: a start brings all lower ids with it, and only
    /// the highest can be removed.
    pub is_stacked: bool,
}

/// The load that one broker can carry. No figure is zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capacity {
    /// Bytes a second written to its replicas.
    pub written_bytes_per_s: u64,
    /// Bytes a second sent to consumers.
    pub consumed_bytes_per_s: u64,
    /// Requests a second.
    pub requests_per_s: u64,
    /// Processor time, in percent of one core.
    pub cpu_percent: u64,
    /// Replicas.
    pub replicas: u64,
}

impl Policy {
    /// The number of brokers that carry a load with the headroom. The load is given in fully used brokers.
    pub(super) fn brokers_for(&self, load: f64) -> usize {
        (load / self.usable()).ceil() as usize
    }

    /// Share of a broker's capacity that may be used.
    pub(super) fn usable(&self) -> f64 {
        1.0 - self.headroom
    }
}
