//! The uniform assignor for members with different subscriptions.
//!
//! Members keep what they may. Each free partition goes to the subscriber with the fewest. Then partitions move from the
//! subscriber with the most to the one with the fewest, topic by topic, while those differ by two or more. Topics with many
//! partitions for each subscriber come first: they leave the least choice.
//!
//! Racks have no say in that: another of two equal takers leads to other moves later, and to another balance. They only
//! exchange partitions of one topic afterwards.

use std::collections::{BTreeMap, BTreeSet};

use weir_protocol::ordered::Ordered;

use super::{GroupSpec, Owners, shares};

/// Most rounds over all topics, as in Kafka. Long chains of subscriptions may stay uneven until the next assignment.
const MAX_ROUNDS: usize = 16;

/// Members by the number of their partitions over all topics.
type ByLoad = BTreeSet<(usize, usize)>;

struct Balance<'a> {
    spec: &'a GroupSpec<'a>,
    owners: Owners,
    /// Number of partitions of each member.
    loads: Vec<usize>,
}

pub(super) fn assign(spec: &GroupSpec<'_>) -> Owners {
    let (owners, mut loads) = (spec.previous_owners(), vec![0; spec.members.len()]);
    owners.iter().flatten().flatten().for_each(|owner| loads[*owner] += 1);
    let subscribers = spec.subscribers(0..spec.members.len());
    let mut order: Vec<usize> = (0..spec.topics.len()).filter(|topic| !subscribers[*topic].is_empty()).collect();
    order.sort_by(|&one, &other| {
        let crossed = |topic: usize, by: usize| owners[topic].len() * subscribers[by].len();
        crossed(other, one).cmp(&crossed(one, other)).then(subscribers[one].len().cmp(&subscribers[other].len()))
    });

    let mut balance = Balance { spec, owners, loads };
    order.iter().for_each(|topic| balance.give_free(*topic, &subscribers[*topic]));
    for _ in 0..MAX_ROUNDS {
        let moved: usize = order.iter().map(|topic| balance.even_out(*topic, &subscribers[*topic])).sum();
        if moved == 0 {
            break;
        }
    }
    by_racks(spec, balance.owners, &subscribers)
}

/// Gives each member as many partitions of each topic as it has in `balanced`, and near ones where it has a choice.
fn by_racks(spec: &GroupSpec<'_>, mut balanced: Owners, subscribers: &[Vec<usize>]) -> Owners {
    let mut owners = spec.previous_owners();
    for (topic, balanced) in balanced.iter_mut().enumerate() {
        let has_racks = spec.topics[topic].racks.iter().any(|racks| !racks.is_empty())
            && subscribers[topic].iter().any(|member| spec.members[*member].rack.is_some());
        if !has_racks {
            owners[topic] = std::mem::take(balanced);
            continue;
        }
        let places: Vec<_> = spec.places(topic).collect();
        let mut shares = shares::previous(spec, &places, &owners);
        balanced.iter().flatten().for_each(|owner| shares.entry(*owner).or_default().size += 1);
        shares::fill_all(spec, &places, &shares, &mut owners);
    }
    owners
}

impl Balance<'_> {
    fn by_load(&self, members: impl IntoIterator<Item = usize>) -> ByLoad {
        members.into_iter().map(|member| (self.loads[member], member)).into_set()
    }

    fn give_free(&mut self, topic: usize, subscribers: &[usize]) {
        let mut takers = self.by_load(subscribers.iter().copied());
        for index in 0..self.owners[topic].len() {
            if self.owners[topic][index].is_none() {
                self.give(topic, index, &mut takers);
            }
        }
    }

    /// Returns the number of partitions that have moved.
    fn even_out(&mut self, topic: usize, subscribers: &[usize]) -> usize {
        let mut held: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for (index, owner) in self.owners[topic].iter().enumerate() {
            owner.iter().for_each(|owner| held.entry(*owner).or_default().push(index));
        }
        // A member gives up its last partitions first.
        held.iter_mut()
            .for_each(|(member, held)| held.sort_by_key(|index| self.spec.dispensability(*member, topic, *index)));
        let mut givers = self.by_load(held.keys().copied());
        let mut takers = self.by_load(subscribers.iter().copied());
        let mut moved = 0;
        while let Some((load, giver)) = givers.pop_last()
            && takers.first().is_some_and(|(least, _)| least + 1 < load)
        {
            let Some(index) = held.get_mut(&giver).and_then(Vec::pop) else { continue };
            self.give(topic, index, &mut takers);
            self.loads[giver] = load - 1;
            takers.remove(&(load, giver));
            takers.insert((load - 1, giver));
            givers.insert((load - 1, giver));
            moved += 1;
        }
        moved
    }

    /// Gives a partition to a member with the fewest.
    fn give(&mut self, topic: usize, index: usize, takers: &mut ByLoad) {
        let Some((least, taker)) = takers.pop_first() else { return };
        takers.insert((least + 1, taker));
        self.loads[taker] = least + 1;
        self.owners[topic][index] = Some(taker);
    }
}
