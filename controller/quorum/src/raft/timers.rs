//! Switches openraft's timers for heartbeats and elections.
//!
//! A node that is alone needs neither, and so never wakes up. A process does not stand for election until it has asked its
//! peers, nor while they refuse it because another process with its ids is alive.

use std::time::Instant;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;

use super::RaftNode;
use super::timing::until;
use super::types::StoredMembership;
use crate::peers::client::PeerIdentity;

/// Keeps the timers right until openraft ends.
pub(super) async fn run(raft: &RaftNode, identity: &PeerIdentity) {
    let mut server = raft.server_metrics();
    let mut may_stand_from = identity.may_stand_from();
    loop {
        let is_alone = {
            let now = server.borrow_watched();
            is_alone(now.state, &now.membership_config)
        };
        let from = *may_stand_from.borrow_and_update();
        let later = from.filter(|from| *from > Instant::now());
        let switches = raft.runtime_config();
        switches.heartbeat(!is_alone);
        switches.elect(!is_alone && from.is_some() && later.is_none());
        tokio::select! {
            changed = server.changed() => if changed.is_err() {
                return;
            },
            // This cannot fail: `identity` holds the sender.
            _ = may_stand_from.changed() => {}
            () = until(later) => {}
        }
    }
}

/// A single member that does not lead still has to be elected: a leader that removed itself may have died before it handed
/// over.
fn is_alone(state: ServerState, membership: &StoredMembership) -> bool {
    matches!((state, membership.membership().nodes().count()), (_, 0) | (ServerState::Leader, 1))
}
