//! The uniform assignor for members that all subscribe to the same topics.
//!
//! The members' shares differ by one at most. The larger shares go to members that have that many already, so the fewest
//! possible partitions move. A member gives up what it got last. Racks decide only between equals.

use std::collections::BTreeMap;

use super::{GroupSpec, Owners, Rack};

/// A partition: the place of its topic, and its index.
type Place = (usize, usize);

pub(super) fn assign(spec: &GroupSpec<'_>) -> Owners {
    let mut owners = spec.previous_owners();
    let mut held: Vec<Vec<Place>> = vec![Vec::new(); spec.members.len()];
    for place @ (topic, index) in places(spec) {
        owners[topic][index].into_iter().for_each(|owner| held[owner].push(place));
    }
    for (member, held) in held.iter_mut().enumerate() {
        held.sort_by_cached_key(|(topic, index)| spec.dispensability(member, *topic, *index));
    }
    let mut room = shares(spec, &held);
    for (member, held) in held.iter().enumerate() {
        held.iter().skip(room[member]).for_each(|(topic, index)| owners[*topic][*index] = None);
        room[member] = room[member].saturating_sub(held.len());
    }

    let free: Vec<Place> = places(spec).filter(|(topic, index)| owners[*topic][*index].is_none()).collect();
    let mut near = by_rack(spec, &free);
    for (member, room) in room.iter_mut().enumerate() {
        if let Some(near) = spec.members[member].rack.and_then(|rack| near.get_mut(&rack)) {
            fill(member, room, near, &mut owners);
        }
    }
    let mut free = free.into_iter();
    for (member, room) in room.iter_mut().enumerate() {
        fill(member, room, &mut free, &mut owners);
    }
    owners
}

fn places(spec: &GroupSpec<'_>) -> impl Iterator<Item = Place> {
    spec.topics.iter().enumerate().flat_map(|(topic, it)| (0..it.racks.len()).map(move |index| (topic, index)))
}

/// The number of partitions that each member is to have.
fn shares(spec: &GroupSpec<'_>, held: &[Vec<Place>]) -> Vec<usize> {
    let partitions = places(spec).count();
    let (least, extra) = (partitions / held.len(), partitions % held.len());
    let mut shares = vec![least; held.len()];
    let has_more = |member: &usize| held[*member].len() > least;
    let mut with_more: Vec<usize> = (0..held.len()).filter(has_more).collect();
    with_more.sort_by_cached_key(|&member| {
        let (topic, index) = held[member][least];
        spec.dispensability(member, topic, index)
    });
    // As in Kafka, the last members get the larger shares that are left.
    let others = (0..held.len()).rev().filter(|member| !has_more(member));
    with_more.into_iter().chain(others).take(extra).for_each(|member| shares[member] += 1);
    shares
}

/// The free partitions with a replica in each rack. Those that few racks can read come first.
fn by_rack(spec: &GroupSpec<'_>, free: &[Place]) -> BTreeMap<Rack, std::vec::IntoIter<Place>> {
    let racks_of = |(topic, index): &Place| &spec.topics[*topic].racks[*index];
    let mut near: BTreeMap<Rack, Vec<Place>> = BTreeMap::new();
    for place in free {
        racks_of(place).iter().for_each(|rack| near.entry(*rack).or_default().push(*place));
    }
    near.values_mut().for_each(|places| places.sort_by_key(|place| racks_of(place).len()));
    near.into_iter().map(|(rack, places)| (rack, places.into_iter())).collect()
}

/// Gives the member partitions that are still free, as long as it has room.
fn fill(member: usize, room: &mut usize, candidates: &mut impl Iterator<Item = Place>, owners: &mut Owners) {
    while *room > 0
        && let Some((topic, index)) = candidates.next()
    {
        if owners[topic][index].is_none() {
            owners[topic][index] = Some(member);
            *room -= 1;
        }
    }
}
