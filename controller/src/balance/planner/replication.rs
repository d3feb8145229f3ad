//! Plans another replication factor for a topic.
//!
//! Replicas are added or dropped, never both, and the others keep their order. Zones decide first, then an even share of
//! the topic, then the brokers' whole load. A partition that shrinks keeps its leader, and only replicas that are in sync.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use weir_protocol::ids::{BrokerId, TopicPartition};

use super::{ClusterLoad, Goals, Plan, Planner, Reason, replica_load};

/// The state of a partition that has a leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leadership {
    /// The leader.
    pub leader: BrokerId,
    /// The replicas that are in sync, including the leader.
    pub isr: Vec<BrokerId>,
}

/// The reason for which a partition cannot get the replication factor now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// A move to another number of replicas is under way.
    Moving,
    /// It has no leader.
    Offline,
    /// Only so many replicas are in sync. A move that keeps any other would not end.
    FewInSync(usize),
    /// Only so many brokers have a replica or take one.
    FewBrokers(usize),
    /// Enough brokers take replicas, but too few have the disk space.
    NoRoom,
}

/// Makes a plan that gives every partition of `topic` `factor` replicas, or names the first partition that prevents it.
pub fn plan_replication(
    load: &ClusterLoad,
    topic: &str,
    factor: usize,
    leadership: &dyn Fn(&TopicPartition) -> Option<Leadership>,
) -> Result<Plan, (TopicPartition, Obstacle)> {
    let goals = Goals::default();
    let mut resizer = Resizer { planner: Planner::new(load, &goals), factor, shares: BTreeMap::new() };
    let before = resizer.planner.summary();
    let mut waiting = Vec::new();
    for (index, it) in load.partitions.iter().enumerate().filter(|(_, it)| *it.partition.topic == *topic) {
        it.replicas.iter().for_each(|id| resizer.share_mut(*id).replicas += 1);
        if it.replicas.len() == factor {
            continue;
        }
        if it.is_moving {
            return Err((it.partition.clone(), Obstacle::Moving));
        }
        let led = leadership(&it.partition).ok_or_else(|| (it.partition.clone(), Obstacle::Offline))?;
        let fixed = if it.replicas.len() < factor { it.replicas.clone() } else { vec![led.leader] };
        fixed.iter().for_each(|id| resizer.share_mut(*id).fixed += 1);
        waiting.push((index, led, fixed));
    }
    // The largest partitions are the hardest to place.
    waiting.sort_by_key(|(index, ..)| Reverse(load.partitions[*index].size_bytes));
    for (index, led, fixed) in waiting {
        fixed.iter().for_each(|id| resizer.share_mut(*id).fixed -= 1);
        let it = &load.partitions[index];
        let to = if it.replicas.len() < factor { resizer.grow(index) } else { resizer.shrink(index, &led) };
        let to = to.map_err(|obstacle| (it.partition.clone(), obstacle))?;
        resizer.planner.make(index, to, Reason::Resized { factor });
    }
    Ok(Plan { before, after: resizer.planner.summary(), steps: resizer.planner.steps, ..Plan::default() })
}

struct Resizer<'a> {
    planner: Planner<'a>,
    factor: usize,
    shares: BTreeMap<BrokerId, Share>,
}

/// A broker's part of the topic.
#[derive(Clone, Copy, Default)]
struct Share {
    replicas: usize,
    /// Partitions yet to be planned in which the broker's part cannot change. Of two brokers with equal shares, the
    /// one with fewer chances left is chosen.
    fixed: usize,
}

impl Resizer<'_> {
    fn grow(&mut self, index: usize) -> Result<Vec<BrokerId>, Obstacle> {
        let partition = self.planner.partition(index);
        let mut replicas = partition.replicas.clone();
        let others: Vec<_> = self.planner.totals.brokers().filter(|id| !replicas.contains(id)).collect();
        if replicas.len() + others.len() < self.factor {
            return Err(Obstacle::FewBrokers(replicas.len() + others.len()));
        }
        while replicas.len() < self.factor {
            let rank = |id: BrokerId| {
                let share = self.share(id);
                (self.planner.crowding(&[&replicas[..], &[id]].concat()), share.replicas, Reverse(share.fixed))
            };
            let can_take = |id: &BrokerId| !replicas.contains(id) && self.planner.has_room(*id, partition);
            let added = (others.iter().copied().filter(can_take))
                .min_by(|a, b| rank(*a).cmp(&rank(*b)).then(self.cost(index, *a).total_cmp(&self.cost(index, *b))))
                .ok_or(Obstacle::NoRoom)?;
            self.share_mut(added).replicas += 1;
            replicas.push(added);
        }
        Ok(replicas)
    }

    fn shrink(&mut self, index: usize, led: &Leadership) -> Result<Vec<BrokerId>, Obstacle> {
        let mut replicas = self.planner.partition(index).replicas.clone();
        let in_sync = replicas.iter().filter(|id| led.isr.contains(id)).count();
        if in_sync < self.factor {
            return Err(Obstacle::FewInSync(in_sync));
        }
        while replicas.len() > self.factor {
            let rank = |id: BrokerId| {
                let rest: Vec<_> = replicas.iter().copied().filter(|other| *other != id).collect();
                let safety = (led.isr.contains(&id), self.planner.crowding(&rest));
                let is_preferred = replicas.first() == Some(&id);
                let share = self.share(id);
                (safety, self.planner.totals.takes(id), is_preferred, Reverse((share.replicas, share.fixed)))
            };
            let dropped = (replicas.iter().copied().filter(|id| *id != led.leader))
                .min_by(|a, b| rank(*a).cmp(&rank(*b)).then(self.cost(index, *b).total_cmp(&self.cost(index, *a))));
            let Some(dropped) = dropped else { break };
            self.share_mut(dropped).replicas -= 1;
            replicas.retain(|id| *id != dropped);
        }
        Ok(replicas)
    }

    /// Strain that one more replica of the partition adds to a broker.
    fn cost(&self, index: usize, broker: BrokerId) -> f64 {
        self.planner.cost(index, broker, &replica_load(self.planner.partition(index), false))
    }

    fn share(&self, broker: BrokerId) -> Share {
        self.shares.get(&broker).copied().unwrap_or_default()
    }

    fn share_mut(&mut self, broker: BrokerId) -> &mut Share {
        self.shares.entry(broker).or_default()
    }
}
