//! Current addresses of the members of the quorum.
//!
//! openraft creates its client for a member when it begins to replicate to it, and keeps that client. The member may
//! come back at another address, or get its first one (a broker that becomes a controller), so the client looks up the
//! address here before each call. Normally the membership decides. There is one exception: after a whole quorum was
//! stopped and given other addresses, the membership cannot be changed before there is a leader. A voter that has just
//! answered at its configured address is then called there, until the membership has a new address for it.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use openraft::async_runtime::watch::WatchReceiver;
use openraft::metrics::RaftServerMetrics;
use openraft::type_config::alias::WatchReceiverOf;
use parking_lot::Mutex;
use weir_protocol::ids::BrokerId;

use super::transport::PeerAddress;
use crate::raft::RaftNode;
use crate::raft::types::{ControllerEndpoint, ControllerNode, RaftNodeId, RaftTypes, StoredMembership};

/// Lifetime of the address at which a voter answered. A node that has lost its leader asks all voters about once a
/// second, a starting node more often.
const ANSWER_COUNTS_FOR: Duration = Duration::from_secs(10);

/// Addresses from the membership, and from voters that answered elsewhere.
#[derive(Default)]
pub(crate) struct Addresses {
    /// The membership. Set once openraft runs, because openraft needs its network before.
    server: OnceLock<WatchReceiverOf<RaftTypes, RaftServerMetrics<RaftTypes>>>,
    moved: Mutex<Moved>,
}

impl Addresses {
    /// Takes addresses from the membership of `raft` from now on.
    pub(crate) fn follow(&self, raft: &RaftNode) {
        // Called once, by the start.
        let _ = self.server.set(raft.server_metrics());
    }

    /// Current address of `member`. `known` has the endpoints from the time when its client was created; they are used
    /// while the membership does not list the member.
    pub(crate) fn of(&self, member: RaftNodeId, known: &ControllerNode) -> PeerAddress {
        let membership = self.server.get().map(|server| Arc::clone(&server.borrow_watched().membership_config));
        let address = membership.and_then(|membership| self.in_membership(member, &membership));
        address.unwrap_or_else(|| self.address(member, &known.endpoints))
    }

    /// Like [`Addresses::of`], with the caller's `membership`; `None` if it does not list `member`.
    pub(crate) fn in_membership(&self, member: RaftNodeId, membership: &StoredMembership) -> Option<PeerAddress> {
        membership.membership().get_node(&member).map(|node| self.address(member, &node.endpoints))
    }

    fn address(&self, member: RaftNodeId, listed: &[ControllerEndpoint]) -> PeerAddress {
        PeerAddress { id: Some(member), endpoints: self.moved.lock().of(Instant::now(), member, listed).to_vec() }
    }

    /// Notes that a configured voter answered at its configured address.
    pub(crate) fn on_answer(&self, voter: RaftNodeId, at: &[ControllerEndpoint]) {
        let Some(server) = self.server.get() else { return };
        let membership = Arc::clone(&server.borrow_watched().membership_config);
        if let Some(node) = membership.membership().get_node(&voter) {
            self.moved.lock().on_answer(Instant::now(), voter, &node.endpoints, at);
        }
    }
}

/// Voters that answer at another address than that in the membership. At most one entry for each configured voter.
#[derive(Debug, Default)]
struct Moved(BTreeMap<BrokerId, MovedVoter>);

#[derive(Debug)]
struct MovedVoter {
    id: RaftNodeId,
    answered: Instant,
    /// Endpoints in the membership when the voter answered.
    listed: Vec<ControllerEndpoint>,
    at: Vec<ControllerEndpoint>,
}

impl Moved {
    fn on_answer(&mut self, now: Instant, id: RaftNodeId, listed: &[ControllerEndpoint], at: &[ControllerEndpoint]) {
        if listed == at {
            self.0.remove(&id.node_id);
        } else {
            let moved = MovedVoter { id, answered: now, listed: listed.to_vec(), at: at.to_vec() };
            self.0.insert(id.node_id, moved);
        }
    }

    fn of<'a>(&'a self, now: Instant, id: RaftNodeId, listed: &'a [ControllerEndpoint]) -> &'a [ControllerEndpoint] {
        let counts = |moved: &&MovedVoter| {
            let is_fresh = now.saturating_duration_since(moved.answered) < ANSWER_COUNTS_FOR;
            moved.id == id && moved.listed == listed && is_fresh
        };
        self.0.get(&id.node_id).filter(counts).map_or(listed, |moved| &moved.at)
    }
}

impl std::fmt::Debug for Addresses {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Addresses").field(&self.moved).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(directory: u128) -> RaftNodeId {
        RaftNodeId::from((1, directory))
    }

    fn at(port: u16) -> Vec<ControllerEndpoint> {
        vec![ControllerEndpoint { listener: "C".into(), host: "host".into(), port }]
    }

    #[test]
    fn a_voter_that_answers_elsewhere_is_called_there_until_the_membership_tells_a_new_address() {
        let (mut moved, now) = (Moved::default(), Instant::now());
        assert_eq!(moved.of(now, id(7), &at(1)), at(1));
        moved.on_answer(now, id(7), &at(1), &at(2));
        assert_eq!(moved.of(now, id(7), &at(1)), at(2));
        assert_eq!(moved.of(now, id(7), &at(3)), at(3));
        assert_eq!(moved.of(now + ANSWER_COUNTS_FOR, id(7), &at(1)), at(1));
        moved.on_answer(now, id(7), &at(1), &at(1));
        assert_eq!(moved.of(now, id(7), &at(1)), at(1));
    }

    #[test]
    fn another_directory_of_the_same_node_is_another_voter() {
        let (mut moved, now) = (Moved::default(), Instant::now());
        moved.on_answer(now, id(7), &at(1), &at(2));
        assert_eq!(moved.of(now, id(8), &at(1)), at(1));
    }
}
