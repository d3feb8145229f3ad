//! Input of a plan: the brokers and the load of each partition.

use std::collections::BTreeMap;
use std::sync::Arc;

use weir_protocol::ids::{BrokerId, TopicPartition};

/// The parts of a cluster's state that balancing needs.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ClusterLoad {
    /// The brokers that are registered.
    pub brokers: BTreeMap<BrokerId, BrokerCapacity>,
    /// Every partition.
    pub partitions: Vec<PartitionLoad>,
    /// The part of the mean by which a broker's load may differ from it, unless that is a tenth.
    pub tolerance: Option<f64>,
}

/// Capacity of a broker for replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokerCapacity {
    /// Its zone.
    pub rack: Option<Arc<str>>,
    /// Whether it may get replicas: it is in service and not cordoned.
    pub takes_replicas: bool,
    /// Free space on its disks, in bytes, if known.
    pub free_bytes: Option<u64>,
}

/// Load of a partition on each broker that has a replica of it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionLoad {
    /// The partition.
    pub partition: TopicPartition,
    /// Its replicas, the preferred leader first. During a move these include the added replicas, not the removed ones.
    pub replicas: Vec<BrokerId>,
    /// The bytes of one replica.
    pub size_bytes: u64,
    /// The bytes that producers write to it in a second.
    pub write_bytes_per_s: u64,
    /// The bytes that its leader sends to consumers in a second, if they are known.
    pub read_bytes_per_s: u64,
    /// Whether a move is already under way. Such a partition counts as load, but the plan does not move it.
    pub is_moving: bool,
    /// The brokers that lose their replica when that move ends.
    pub removing: Vec<BrokerId>,
}

impl BrokerCapacity {
    /// The capacity of a broker with these log directories, given by their free space, if that is known. Directories
    /// that take no new replicas, because they failed or are cordoned, are left out.
    pub fn new(rack: Option<Arc<str>>, free_bytes: impl IntoIterator<Item = Option<u64>>) -> Self {
        let directories: Vec<_> = free_bytes.into_iter().collect();
        Self { rack, takes_replicas: !directories.is_empty(), free_bytes: directories.into_iter().sum() }
    }
}

impl PartitionLoad {
    /// A partition that carries nothing yet. A move under way will take the replicas `removing` away; without a move
    /// they are `None`.
    pub fn new(partition: TopicPartition, replicas: &[BrokerId], removing: Option<&[BrokerId]>) -> Self {
        let stays = |id: &BrokerId| !removing.is_some_and(|removing| removing.contains(id));
        Self {
            partition,
            replicas: replicas.iter().copied().filter(stays).collect(),
            size_bytes: 0,
            write_bytes_per_s: 0,
            read_bytes_per_s: 0,
            is_moving: removing.is_some(),
            removing: removing.unwrap_or_default().to_vec(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_broker_takes_replicas_while_a_directory_does_and_its_room_is_known_if_that_of_each_is() {
        let capacity = |free: &[Option<u64>]| {
            let broker = BrokerCapacity::new(None, free.iter().copied());
            (broker.takes_replicas, broker.free_bytes)
        };
        assert_eq!(capacity(&[Some(1), Some(2)]), (true, Some(3)));
        assert_eq!(capacity(&[Some(1), None]), (true, None));
        assert_eq!(capacity(&[]), (false, Some(0)));
    }

    #[test]
    fn a_partition_that_moves_has_the_replicas_that_it_will_have() {
        let ids = |ids: &[i32]| ids.iter().copied().map(BrokerId).collect::<Vec<_>>();
        let (replicas, removing) = (ids(&[1, 2, 3]), ids(&[2]));
        let load = |removing| PartitionLoad::new(TopicPartition::new("t", 0), &replicas, removing);
        let (moving, resting) = (load(Some(&removing)), load(None));
        assert_eq!((moving.replicas, moving.is_moving, moving.removing), (ids(&[1, 3]), true, removing));
        assert_eq!((resting.replicas, resting.is_moving, resting.removing), (ids(&[1, 2, 3]), false, ids(&[])));
    }
}
