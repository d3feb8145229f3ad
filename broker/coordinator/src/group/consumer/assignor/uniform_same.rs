//! The uniform assignor for members that all subscribe to the same topics.
//!
//! The members' shares differ by one at most. The larger shares go to members that have that many already, so the fewest
//! possible partitions move. A member gives up what it got last. Racks decide only between equals.

use super::shares::{self, Place};
use super::{GroupSpec, Owners};

pub(super) fn assign(spec: &GroupSpec<'_>) -> Owners {
    let mut owners = spec.previous_owners();
    let places: Vec<Place> = (0..spec.topics.len()).flat_map(|topic| spec.places(topic)).collect();
    let mut shares = shares::previous(spec, &places, &owners);
    let members = spec.members.len();
    let (least, extra) = (places.len() / members, places.len() % members);
    (0..members).for_each(|member| shares.entry(member).or_default().size = least);

    let (mut with_more, others): (Vec<usize>, Vec<usize>) =
        (0..members).partition(|member| shares[member].held.len() > least);
    with_more.sort_by_cached_key(|member| {
        let (topic, index) = shares[member].held[least];
        spec.dispensability(*member, topic, index)
    });
    // As in Kafka, the last members get the larger shares that are left.
    for member in with_more.into_iter().chain(others.into_iter().rev()).take(extra) {
        shares.entry(member).or_default().size += 1;
    }
    shares::fill_all(spec, &places, &shares, &mut owners);
    owners
}
