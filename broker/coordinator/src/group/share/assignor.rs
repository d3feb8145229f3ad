//! The assignor of share groups (Kafka's `SimpleAssignor`): balanced and sticky.
//!
//! Topics with the same subscribers form a pool. In a pool of `m` members and `p` partitions, each partition has `⌈m / p⌉`
//! seats, and the members' numbers of seats differ by one at most. So each partition has a member, and each member a
//! partition. A member keeps the seats that it had, as far as these numbers allow.

use std::collections::{BTreeMap, VecDeque};

use uuid::Uuid;
use weir_protocol::ordered::Ordered;

use crate::group::record::{Partitions, TopicIdPartition};

/// Kafka's name of the assignor.
pub(crate) const NAME: &str = "simple";

/// A subscribed topic that exists.
#[derive(Debug)]
pub(crate) struct SharedTopic {
    pub(crate) id: Uuid,
    pub(crate) partitions: i32,
    /// The places of its subscribers among the members, ascending.
    pub(crate) subscribers: Vec<usize>,
}

/// The target of each member, from its `previous` one.
pub(crate) fn assign(topics: &[SharedTopic], previous: &[Option<&Partitions>]) -> Vec<Partitions> {
    let mut pools: BTreeMap<&[usize], Partitions> = BTreeMap::new();
    for topic in topics.iter().filter(|topic| topic.partitions > 0 && !topic.subscribers.is_empty()) {
        let partitions = (0..topic.partitions).map(|index| TopicIdPartition { topic: topic.id, index });
        pools.entry(&topic.subscribers).or_default().extend(partitions);
    }
    let mut targets = vec![Partitions::new(); previous.len()];
    for (members, partitions) in pools {
        let previous: Vec<_> = members.iter().map(|member| previous[*member]).collect();
        for (member, seats) in members.iter().zip(assign_pool(&partitions, &previous)) {
            targets[*member].extend(seats);
        }
    }
    targets
}

fn assign_pool(partitions: &Partitions, previous: &[Option<&Partitions>]) -> Vec<Partitions> {
    let seats = previous.len().div_ceil(partitions.len());
    let all_seats = seats * partitions.len();
    let (least, mut extras) = (all_seats / previous.len(), all_seats % previous.len());
    let mut taken: BTreeMap<TopicIdPartition, usize> = partitions.iter().map(|partition| (*partition, 0)).into_map();
    let mut targets = vec![Partitions::new(); previous.len()];

    // No member keeps an extra seat before all have kept their plain ones.
    for size in [least, least + 1] {
        for (target, previous) in targets.iter_mut().zip(previous) {
            for partition in previous.iter().copied().flatten() {
                if target.len() == size || target.len() == least && extras == 0 {
                    break;
                }
                let Some(taken) = taken.get_mut(partition).filter(|taken| **taken < seats) else { continue };
                if target.insert(*partition) {
                    *taken += 1;
                    extras -= usize::from(target.len() > least);
                }
            }
        }
    }

    // The first seats of all partitions come before the second ones, and topics take turns.
    let free = taken.into_iter().flat_map(|(partition, taken)| (taken..seats).map(move |seat| (seat, partition)));
    let mut free: Vec<_> = free.collect();
    free.sort_unstable_by_key(|(seat, partition)| (*seat, partition.index, partition.topic));
    let mut free = free.into_iter().map(|(_, partition)| partition);
    for target in &mut targets {
        target.extend(free.by_ref().take(least.saturating_sub(target.len())));
    }
    let mut open: VecDeque<&mut Partitions> = targets.iter_mut().filter(|target| target.len() == least).collect();
    for partition in free {
        // A seat stays empty if all members with room have that partition already.
        let place = open.iter().position(|target| !target.contains(&partition));
        if let Some(target) = place.and_then(|place| open.remove(place)) {
            target.insert(partition);
        }
    }
    targets
}
