//! Log directories whose disks are full or nearly so, as the brokers report them with each heartbeat.
//!
//! Soft state of the active controller. It has no counterpart in Kafka. Elections choose a replica with room before one
//! without (`election`), so that a partition stays writable while one of its in-sync replicas is. This changes only the
//! order among replicas that may be elected anyway: no committed record depends on it.
//!
//! A new active controller has heard no broker yet. It moves no leadership from a full disk to a broker that it has not
//! heard: where all disks are full, each leadership would move for nothing.

use std::collections::BTreeMap;

use uuid::Uuid;
use weir_protocol::ids::BrokerId;

use super::BrokerHeartbeatRequest;
use crate::image::PartitionRegistration;

/// The full log directories of each broker that was heard.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FullLogDirs(BTreeMap<BrokerId, Vec<Uuid>>);

impl FullLogDirs {
    /// Takes over what a broker reports.
    pub fn note(&mut self, heartbeat: &BrokerHeartbeatRequest) {
        self.0.insert(heartbeat.broker, heartbeat.full_log_dirs.clone());
    }

    /// Whether the replica would soon refuse records of clients if it led; `None` if its broker was not heard.
    pub(super) fn is_full(&self, partition: &PartitionRegistration, replica: BrokerId) -> Option<bool> {
        let full = self.0.get(&replica)?;
        Some(partition.directory_of(replica).is_some_and(|directory| full.contains(&directory)))
    }
}
