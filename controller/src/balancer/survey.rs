//! The cluster as the planner sees it: the room on each broker's disks, the throttle, and the partitions that must stay.

use std::collections::BTreeMap;

use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::ordered::Ordered;

use super::Policy;
use super::averages::Averages;
use super::watch::Watch;
use crate::autoscale::{DiskLoad, Reports};
use crate::balance::{BrokerCapacity, ClusterLoad, PartitionLoad};
use crate::image::{ConfigResource, MetadataImage, PartitionSet};
use crate::moves::RATE_CONFIGS;

/// Distance from the limit, in percent of a disk, down to which a broker sheds and up to which it takes replicas. So a
/// replica that was shed does not return.
const DISK_MARGIN_PERCENT: u64 = 10;

/// The inputs of one round.
#[derive(Clone, Copy)]
pub(super) struct Survey<'a> {
    pub(super) policy: &'a Policy,
    pub(super) image: &'a MetadataImage,
    pub(super) reports: &'a Reports,
    pub(super) averages: &'a Averages,
    pub(super) watch: &'a Watch,
}

impl<'a> Survey<'a> {
    fn disks(&self, broker: BrokerId) -> impl Iterator<Item = &'a DiskLoad> + use<'a> {
        self.reports.get(&broker).into_iter().flat_map(|load| &load.disks)
    }

    /// A broker's fullest disk, if that is above the limit.
    pub(super) fn filling_disk(&self, broker: BrokerId) -> Option<&'a DiskLoad> {
        self.disks(broker).max_by_key(|disk| disk.percent()).filter(|it| it.percent() > self.policy.max_disk_percent)
    }

    /// Whether a broker's replica is on that disk.
    pub(super) fn is_on_filling_disk(&self, broker: BrokerId, name: &TopicPartition) -> bool {
        let directory =
            self.image.partition_by_name(&name.topic, name.partition).and_then(|it| it.directory_of(broker));
        let disk = self.filling_disk(broker).zip(directory);
        disk.is_some_and(|(disk, directory)| self.disks(broker).count() == 1 || disk.directories.contains(&directory))
    }

    /// Whether a replica is leaving that disk, or has left too recently for the broker's report.
    pub(super) fn is_shedding(&self, broker: BrokerId, load: &PartitionLoad) -> bool {
        if load.removing.contains(&broker) {
            return self.is_on_filling_disk(broker, &load.partition);
        }
        !load.replicas.contains(&broker) && self.watch.leaving.contains_key(&(broker, load.partition.clone()))
    }

    pub(super) fn takes_replicas(&self, broker: BrokerId) -> bool {
        self.image.takes_replicas(broker)
            && self.filling_disk(broker).is_none()
            && !self.watch.emptied.contains(&broker)
    }

    /// The use of a disk up to which levelling and shedding fill it.
    pub(super) fn target_percent(&self) -> u64 {
        self.policy.max_disk_percent.saturating_sub(DISK_MARGIN_PERCENT)
    }

    /// The bytes that each broker should shed from its filling disk.
    pub(super) fn surplus_bytes(&self) -> BTreeMap<BrokerId, u64> {
        let surplus = |disk: &DiskLoad| disk.used_bytes.saturating_sub(disk.bytes_at(self.target_percent()));
        self.reports.keys().filter_map(|id| Some((*id, surplus(self.filling_disk(*id)?)))).into_map()
    }

    /// The bytes a second that a broker sends for moves.
    pub(super) fn send_limit(&self, broker: BrokerId) -> u64 {
        self.limit(broker, RATE_CONFIGS[0])
    }

    /// The bytes a second that a broker fetches for moves.
    pub(super) fn fetch_limit(&self, broker: BrokerId) -> u64 {
        self.limit(broker, RATE_CONFIGS[1])
    }

    fn limit(&self, broker: BrokerId, key: &str) -> u64 {
        let resources = [ConfigResource::broker(broker), ConfigResource::default_broker()];
        let set = resources.iter().find_map(|resource| self.image.configs(resource)?.get(key)?.parse().ok());
        set.unwrap_or(self.policy.move_bytes_per_s)
    }

    pub(super) fn write_bytes_per_s(&self, name: &TopicPartition) -> u64 {
        let topic = self.image.topic_id(&name.topic);
        topic.map_or(0, |topic| self.averages.of((topic, name.partition)).write_bytes_per_s)
    }

    /// Whether the leader's throttle lets no copy of a partition catch up.
    pub(super) fn is_too_busy(&self, leader: BrokerId, write_bytes_per_s: u64) -> bool {
        write_bytes_per_s > 0 && write_bytes_per_s >= self.send_limit(leader)
    }

    /// The planner's input, in which disks may be filled up to `disk_percent`.
    pub(super) fn load(&self, pins: &PartitionSet, disk_percent: u64) -> ClusterLoad {
        let mut load = ClusterLoad::default();
        for broker in self.image.brokers() {
            // A new replica may be placed on any of the disks.
            let free_bytes =
                self.disks(broker.id).map(|it| it.bytes_at(disk_percent).saturating_sub(it.used_bytes)).min();
            let takes_replicas = self.takes_replicas(broker.id);
            load.brokers.insert(broker.id, BrokerCapacity { rack: broker.rack.clone(), takes_replicas, free_bytes });
        }
        for topic in self.image.topics() {
            for (index, partition) in topic.partitions() {
                let average = self.averages.of((topic.id, index));
                for id in partition.adding_replicas() {
                    if let Some(free_bytes) = load.brokers.get_mut(id).and_then(|it| it.free_bytes.as_mut()) {
                        *free_bytes = free_bytes.saturating_sub(average.size_bytes);
                    }
                }
                // The planner counts a partition that is moving, and leaves it where it is.
                let stays = partition.is_reassigning()
                    || pins.contains(&(topic.id, index))
                    || !self.image.is_active(partition.leader)
                    || self.is_too_busy(partition.leader, average.write_bytes_per_s);
                let name = TopicPartition::new(topic.name.clone(), index);
                load.partitions.push(PartitionLoad {
                    size_bytes: average.size_bytes,
                    write_bytes_per_s: average.write_bytes_per_s,
                    read_bytes_per_s: average.read_bytes_per_s,
                    ..PartitionLoad::new(name, &partition.replicas, stays.then(|| partition.removing_replicas()))
                });
            }
        }
        load
    }
}
