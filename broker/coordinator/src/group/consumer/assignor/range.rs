//! The range assignor: each topic is cut into consecutive ranges, one for each of its subscribers.
//!
//! Static members come first, by instance id, so that a restart with new member ids moves nothing. The order leaves no tie
//! for a rack to break.

use super::{GroupSpec, Owners};

pub(super) fn assign(spec: &GroupSpec<'_>) -> Owners {
    let mut order: Vec<usize> = (0..spec.members.len()).collect();
    order.sort_by_key(|member| {
        let instance_id = spec.members[*member].instance_id;
        (instance_id.is_none(), instance_id)
    });
    let ranges = |(partitions, subscribers): (usize, Vec<usize>)| {
        let count = subscribers.len();
        let length = move |rank: usize| partitions / count + usize::from(rank < partitions % count);
        let ranges = subscribers.into_iter().enumerate();
        ranges.flat_map(|(rank, member)| std::iter::repeat_n(Some(member), length(rank))).collect()
    };
    spec.topics.iter().map(|topic| topic.racks.len()).zip(spec.subscribers(order)).map(ranges).collect()
}
