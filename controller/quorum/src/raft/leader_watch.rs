//! Early detection of the active controller's death: the voters that follow it notice it long before an election
//! timeout has passed.
//!
//! Owns the rule, which is the one for dead brokers: a connection to the leader's controller listener broke *and* two
//! dials to it within [`DEATH_WINDOW`](weir_controller::liveness::DEATH_WINDOW) were refused. A voter that has seen this stands
//! for election at once, without waiting for the end of the dead leader's lease, as if the leader had handed its
//! leadership over. The voters take turns, so that they do not split the vote. Raft's safety never depends on this
//! rule: a wrong conclusion costs a change of leader. A leader that is frozen or cannot be reached is left to the
//! election timeout.

use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use weir_controller::liveness::{DialOutcome, Probe};

use super::RaftNode;
use super::types::{RaftNodeId, StoredMembership, Vote};
use crate::peers::addresses::Addresses;
use crate::peers::client::PeerIdentity;
use crate::peers::transport::{PeerAddress, PeerTransport};

/// Time limit of a dial. A dial without an answer says nothing about the leader.
const DIAL_TIMEOUT: Duration = Duration::from_millis(500);

/// Time that each voter has to be elected before the next one stands for election.
const TIME_PER_CANDIDATE: Duration = Duration::from_millis(100);

/// Pause before the connection is checked again, after a dial that was not refused or while this process may not stand
/// for election.
const RECHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Pause between an attempt to be elected and the next check of the same leader.
const NEXT_ATTEMPT: Duration = Duration::from_secs(1);

/// Watches the leader that this node follows.
pub(crate) struct LeaderWatch {
    pub(crate) raft: RaftNode,
    pub(crate) identity: Arc<PeerIdentity>,
    pub(crate) transport: Arc<dyn PeerTransport>,
    pub(crate) addresses: Arc<Addresses>,
}

/// The leader that this node follows.
struct Followed {
    leader: RaftNodeId,
    address: PeerAddress,
    vote: Vote,
    /// Number of voters that stand for election before this node.
    voters_before: u32,
}

impl LeaderWatch {
    /// Watches until openraft ends.
    pub(crate) async fn run(self) {
        let mut server = self.raft.server_metrics();
        loop {
            let followed = {
                let now = server.borrow_watched();
                now.current_leader.and_then(|leader| self.followed(leader, now.vote, &now.membership_config))
            };
            let changed = tokio::select! {
                changed = server.changed() => changed,
                () = self.take_over_when_dead(followed) => server.changed().await,
            };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Describes the leader, if it is another member and this node is a voter, which may take over from it.
    fn followed(&self, leader: RaftNodeId, vote: Vote, membership: &StoredMembership) -> Option<Followed> {
        let voters_before = voters_before(leader, self.identity.id, membership.membership().voter_ids())?;
        let address = self.addresses.in_membership(leader, membership)?;
        Some(Followed { leader, address, vote, voters_before })
    }

    /// Stands for election whenever `followed` is found dead. Never returns: the caller drops the future when
    /// openraft's state changes.
    async fn take_over_when_dead(&self, followed: Option<Followed>) {
        let Some(Followed { leader, address, vote, voters_before }) = followed else {
            return std::future::pending().await;
        };
        loop {
            self.until_dead(&address).await;
            tokio::time::sleep(TIME_PER_CANDIDATE * voters_before).await;
            if !self.identity.may_stand() {
                tokio::time::sleep(RECHECK_INTERVAL).await;
                continue;
            }
            tracing::warn!(%leader, "the active controller is dead: its connection closed and its listener refuses connections");
            // openraft refuses this if another node already leads or stands for election. If it fails, the next attempt
            // finds out why.
            let taken =
                self.raft.handle_transfer_leader(TransferLeaderRequest::new(vote, self.identity.id, None)).await;
            if let Err(fatal) = taken {
                tracing::debug!(%fatal, "the quorum ends");
            }
            tokio::time::sleep(NEXT_ATTEMPT).await;
        }
    }

    async fn until_dead(&self, leader: &PeerAddress) {
        loop {
            self.transport.until_broken(leader.clone()).await;
            let mut probe = Probe::begin(Instant::now());
            for number in 0.. {
                if let Some(due) = probe.deadline(Instant::now()) {
                    tokio::time::sleep_until(due.into()).await;
                }
                probe.take_due(Instant::now(), number);
                let dialled = tokio::time::timeout(DIAL_TIMEOUT, self.transport.dial(leader.clone())).await;
                let outcome = dialled.unwrap_or_else(|_| DialOutcome::Unknown("no answer in time".into()));
                tracing::debug!(%leader, ?outcome, "probed the active controller, whose connection closed");
                probe.on_dialled(Instant::now(), number, &outcome);
                if probe == Probe::Dead {
                    return;
                }
                if outcome != DialOutcome::Refused {
                    break;
                }
            }
            // A process listens there, or the dial proved nothing.
            tokio::time::sleep(RECHECK_INTERVAL).await;
        }
    }
}

/// Number of `voters` that stand for election before `own` once `dead` is dead: those between the two, in a ring
/// ordered by id. `None` if `own` is no voter, or is `dead` itself.
fn voters_before(dead: RaftNodeId, own: RaftNodeId, voters: impl Iterator<Item = RaftNodeId>) -> Option<u32> {
    let mut voters = voters.filter(|voter| *voter != dead).collect::<Vec<_>>();
    voters.sort_unstable();
    let first = voters.partition_point(|voter| *voter < dead);
    let place = voters.iter().position(|voter| *voter == own)?;
    u32::try_from((place + voters.len() - first) % voters.len()).ok()
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;
    use weir_protocol::ids::BrokerId;

    use super::*;

    fn id(node: i32) -> RaftNodeId {
        RaftNodeId { node_id: BrokerId(node), directory_id: Uuid::from_u128(u128::from(node.unsigned_abs())) }
    }

    #[test]
    fn the_voters_take_turns_beginning_behind_the_dead_one() {
        let turns =
            |dead: i32| (1..=4).map(|own| voters_before(id(dead), id(own), (1..=3).map(id))).collect::<Vec<_>>();
        assert_eq!(turns(1), [None, Some(0), Some(1), None]);
        assert_eq!(turns(2), [Some(1), None, Some(0), None]);
        assert_eq!(turns(3), [Some(0), Some(1), None, None]);
    }

    #[test]
    fn a_leader_that_votes_no_longer_is_outlived_as_well() {
        assert_eq!(voters_before(id(9), id(1), (1..=3).map(id)), Some(0));
        assert_eq!(voters_before(id(9), id(3), (1..=3).map(id)), Some(2));
        assert_eq!(voters_before(id(1), id(1), std::iter::once(id(1))), None);
    }
}
