//! Fills the members' shares with partitions, once it is settled how many each gets.
//!
//! Racks count here alone, so they change no balance. A member keeps as many of its partitions as its share allows, so they
//! move nothing either.

use std::collections::BTreeMap;

use weir_protocol::ordered::Ordered;

use super::{GroupSpec, Owners, Rack};

/// A partition: the place of its topic, and its index.
pub(super) type Place = (usize, usize);

/// A member's part of some partitions.
#[derive(Default)]
pub(super) struct Share {
    /// The number of partitions that the member is to have.
    pub(super) size: usize,
    /// The partitions of the member's previous target. It gives up the last one first.
    pub(super) held: Vec<Place>,
}

/// Shares, by the places of their members.
pub(super) type Shares = BTreeMap<usize, Share>;

/// The shares of the previous `owners` of these partitions, without sizes.
pub(super) fn previous(spec: &GroupSpec<'_>, places: &[Place], owners: &Owners) -> Shares {
    let mut shares = Shares::new();
    for &place @ (topic, index) in places {
        owners[topic][index].into_iter().for_each(|owner| shares.entry(owner).or_default().held.push(place));
    }
    for (member, share) in &mut shares {
        share.held.sort_by_cached_key(|(topic, index)| spec.dispensability(*member, *topic, *index));
    }
    shares
}

/// Replaces the previous `owners` of these partitions, so that each share has its size.
pub(super) fn fill_all(spec: &GroupSpec<'_>, places: &[Place], shares: &Shares, owners: &mut Owners) {
    let mut rooms = Vec::with_capacity(shares.len());
    for (member, Share { size, held }) in shares {
        held.iter().skip(*size).for_each(|(topic, index)| owners[*topic][*index] = None);
        rooms.push((*member, size.saturating_sub(held.len())));
    }
    let free: Vec<Place> = places.iter().copied().filter(|(topic, index)| owners[*topic][*index].is_none()).collect();
    let mut near = by_rack(spec, &free);
    for (member, room) in &mut rooms {
        if let Some(near) = spec.members[*member].rack.and_then(|rack| near.get_mut(&rack)) {
            fill(*member, room, near, owners);
        }
    }
    let mut free = free.into_iter();
    for (member, room) in &mut rooms {
        fill(*member, room, &mut free, owners);
    }
}

/// The free partitions with a replica in each rack. Those that few racks can read come first.
fn by_rack(spec: &GroupSpec<'_>, free: &[Place]) -> BTreeMap<Rack, std::vec::IntoIter<Place>> {
    let racks_of = |(topic, index): &Place| &spec.topics[*topic].racks[*index];
    let mut near: BTreeMap<Rack, Vec<Place>> = BTreeMap::new();
    for place in free {
        racks_of(place).iter().for_each(|rack| near.entry(*rack).or_default().push(*place));
    }
    near.values_mut().for_each(|places| places.sort_by_key(|place| racks_of(place).len()));
    near.into_iter().map(|(rack, places)| (rack, places.into_iter())).into_map()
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
