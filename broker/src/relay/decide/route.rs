//! The replica that stands in for a leader in a client's zone.

use weir_protocol::ids::BrokerId;

/// The in-sync follower that a client is given as the leader. `None` if the client gets the true leader: that is in its zone,
/// no follower there is in sync, or there is no leader. `is_near` tells whether a broker serves in the client's zone.
pub fn stand_in(leader: BrokerId, isr: &[BrokerId], is_near: impl Fn(BrokerId) -> bool) -> Option<BrokerId> {
    if leader == BrokerId::NONE || is_near(leader) {
        return None;
    }
    isr.iter().copied().filter(|broker| is_near(*broker)).min()
}
