//! Plans moves that free disk space on some brokers. No partition is crowded more in a zone.

use std::collections::BTreeMap;

use weir_protocol::ids::{BrokerId, TopicPartition};

use super::{ClusterLoad, Goals, MAX_STEPS, Plan, Planner, Reason, replaced};

/// Makes a plan that takes at least the given bytes off each broker, as far as others have room. Only replicas that are
/// on the disk in question help.
pub fn plan_relief(
    load: &ClusterLoad,
    surplus_bytes: &BTreeMap<BrokerId, u64>,
    is_on_disk: &dyn Fn(BrokerId, &TopicPartition) -> bool,
) -> Plan {
    let goals = Goals::default();
    let mut planner = Planner::new(load, &goals);
    let before = planner.summary();
    for (broker, bytes) in surplus_bytes {
        planner.relieve(*broker, *bytes, &|partition| is_on_disk(*broker, partition));
    }
    Plan { before, after: planner.summary(), steps: planner.steps, ..Plan::default() }
}

impl Planner<'_> {
    /// Takes the smallest replica that covers the surplus, or else the largest, until no surplus is left.
    fn relieve(&mut self, broker: BrokerId, mut surplus_bytes: u64, is_on_disk: &dyn Fn(&TopicPartition) -> bool) {
        let partitions = self.load.partitions.iter().enumerate();
        let movable = partitions.filter(|(_, it)| !it.is_moving && it.size_bytes > 0 && is_on_disk(&it.partition));
        let mut sizes: Vec<_> = movable.map(|(index, it)| (it.size_bytes, index)).collect();
        sizes.sort_unstable();
        while surplus_bytes > 0 && !sizes.is_empty() && self.steps.len() < MAX_STEPS {
            let place = sizes.partition_point(|(size_bytes, _)| *size_bytes < surplus_bytes);
            let (size_bytes, index) = sizes.remove(place.min(sizes.len() - 1));
            if let Some((successor, to)) = self.roomiest(index, broker) {
                self.make(index, to, Reason::Filling { broker, successor });
                surplus_bytes = surplus_bytes.saturating_sub(size_bytes);
            }
        }
    }

    /// The broker with most room that can take the replica of `broker`, and the replicas afterwards.
    fn roomiest(&self, index: usize, broker: BrokerId) -> Option<(BrokerId, Vec<BrokerId>)> {
        let replicas = &self.replicas[index];
        let place = replicas.iter().position(|id| *id == broker)?;
        let takers = self.totals.brokers().filter(|id| !replicas.contains(id));
        takers
            .filter(|id| self.has_room(*id, self.partition(index)))
            .map(|id| (id, replaced(replicas, place, id)))
            .filter(|(_, to)| self.crowding(to) <= self.crowding(replicas))
            .max_by_key(|(id, _)| self.room.get(id))
    }
}
