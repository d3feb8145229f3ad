//! Control of openraft's ticks: they are on only while one could have an effect, because each wakes the thread twice.
//!
//! Owns the switch. openraft's ticks send the leader's heartbeats and detect a silent leader. An idle quorum would
//! spend most of its time on ticks that find nothing to do.
//!
//! ```text
//!   alone       no ticks: the node leads and is the only member, or it is not a member of any quorum yet
//!   leading     no ticks: a timer in this file triggers the heartbeats
//!   following   no ticks while the leader was heard within election_timeout_max; then ticks, until it is heard again
//!   seeking     ticks: no leader is known
//! ```
//!
//! A process has no ticks, and so does not stand for election, until it has asked its peers, and while they refuse it
//! because another process with its ids is alive.
//!
//! Invariant: ticks are on before the earliest time at which openraft would act on one. A follower stands for election
//! no earlier than `election_timeout_max` + `election_timeout_min` after it heard its leader. Ticks start after
//! `election_timeout_max`, which leaves `election_timeout_min` for the first one to arrive.

use std::sync::Arc;
use std::time::Instant;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;

use super::RaftNode;
use super::timing::{QuorumTiming, until};
use super::types::{RaftNodeId, StoredMembership};
use crate::peers::client::PeerIdentity;

/// Controls the ticks and heartbeats of a node that may have peers.
pub(crate) struct Ticks {
    pub(crate) identity: Arc<PeerIdentity>,
    pub(crate) timing: QuorumTiming,
}

/// Role of this node in the quorum, which determines the setting of the ticks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Role {
    Alone,
    Leading,
    Following,
    Seeking,
}

/// Whether the ticks are on. It holds until the role changes, or until `until`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Setting {
    ticks: bool,
    /// Time at which to decide again, if nothing changes before.
    until: Option<Instant>,
}

impl Setting {
    /// Switches the ticks off while this process may not stand for election. It may from `may_stand_from` on; `None`
    /// means that this time is not known yet.
    fn unless_held_back(self, now: Instant, may_stand_from: Option<Instant>) -> Self {
        match may_stand_from {
            Some(from) if from <= now => self,
            _ if self.ticks => Self { ticks: false, until: may_stand_from },
            _ => self,
        }
    }
}

impl Ticks {
    /// Controls ticks and heartbeats until openraft ends.
    pub(crate) async fn run(self, raft: &RaftNode) {
        let mut server = raft.server_metrics();
        let mut may_stand_from = self.identity.may_stand_from();
        let mut heartbeat_due = Instant::now();
        loop {
            let role = {
                let now = server.borrow_watched();
                role(now.state, now.current_leader, &now.membership_config)
            };
            let now = Instant::now();
            if role == Role::Leading && heartbeat_due <= now {
                heartbeat_due = now + self.timing.heartbeat_interval;
                if raft.trigger().heartbeat().await.is_err() {
                    return;
                }
            }
            let setting = setting(&self.timing, role, now, self.identity.leader_heard_at(), heartbeat_due);
            let setting = setting.unless_held_back(now, *may_stand_from.borrow_and_update());
            let switches = raft.runtime_config();
            switches.heartbeat(role != Role::Alone);
            switches.elect(role != Role::Alone);
            switches.tick(setting.ticks);
            tokio::select! {
                changed = server.changed() => if changed.is_err() {
                    return;
                },
                // This cannot fail: `self.identity` holds the sender.
                _ = may_stand_from.changed() => {}
                () = until(setting.until) => {}
            }
        }
    }
}

fn role(state: ServerState, leader: Option<RaftNodeId>, membership: &StoredMembership) -> Role {
    match (state, membership.membership().nodes().count()) {
        // A single member that does not lead still has to be elected: a leader that removed itself may have died before
        // it handed over.
        (_, 0) | (ServerState::Leader, 1) => Role::Alone,
        (ServerState::Leader, _) => Role::Leading,
        _ if leader.is_some() => Role::Following,
        _ => Role::Seeking,
    }
}

fn setting(
    timing: &QuorumTiming,
    role: Role,
    now: Instant,
    leader_heard: Option<Instant>,
    heartbeat_due: Instant,
) -> Setting {
    match role {
        Role::Alone => Setting { ticks: false, until: None },
        Role::Leading => Setting { ticks: false, until: Some(heartbeat_due) },
        Role::Seeking => Setting { ticks: true, until: None },
        Role::Following => match leader_heard.map(|heard| heard + timing.election_timeout_max) {
            Some(trusted_until) if trusted_until > now => Setting { ticks: false, until: Some(trusted_until) },
            _ => Setting { ticks: true, until: Some(now + timing.heartbeat_interval) },
        },
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    fn after(start: Instant, ms: u64) -> Instant {
        start + Duration::from_millis(ms)
    }

    #[test]
    fn a_follower_has_no_ticks_while_it_trusts_its_leader_and_looks_when_it_no_longer_does() {
        let (timing, start) = (QuorumTiming::default(), Instant::now());
        let trusted_until = start + timing.election_timeout_max;
        let at = |ms| setting(&timing, Role::Following, after(start, ms), Some(start), start);
        assert_eq!(at(0), Setting { ticks: false, until: Some(trusted_until) });
        assert_eq!(at(599), Setting { ticks: false, until: Some(trusted_until) });
        assert!(at(600).ticks && at(10_000).ticks);
    }

    #[test]
    fn who_may_not_stand_for_election_has_no_ticks_until_it_may() {
        let (timing, start) = (QuorumTiming::default(), Instant::now());
        let seeking = setting(&timing, Role::Seeking, start, None, start);
        let allowed = after(start, 100);
        assert_eq!(seeking.unless_held_back(start, None), Setting { ticks: false, until: None });
        assert_eq!(seeking.unless_held_back(start, Some(allowed)), Setting { ticks: false, until: Some(allowed) });
        assert_eq!(seeking.unless_held_back(allowed, Some(allowed)), seeking);
        let leading = setting(&timing, Role::Leading, start, None, start);
        assert_eq!(leading.unless_held_back(start, None), leading);
    }

    #[test]
    fn ticks_are_on_before_a_follower_could_stand_for_election() {
        let (timing, start) = (QuorumTiming::default(), Instant::now());
        let earliest = start + timing.election_timeout_max + timing.election_timeout_min;
        let trusting = setting(&timing, Role::Following, start, Some(start), start);
        let looks = trusting.until.unwrap();
        // The first tick comes within a quarter of a heartbeat interval after ticks are switched on.
        assert!(looks + timing.heartbeat_interval / 4 < earliest);
        assert!(setting(&timing, Role::Following, looks, Some(start), start).ticks);
    }

    #[test]
    fn a_follower_that_has_not_heard_its_leader_has_ticks_and_looks_once_a_heartbeat_whether_it_has() {
        let (timing, start) = (QuorumTiming::default(), Instant::now());
        let unheard = setting(&timing, Role::Following, start, None, start);
        assert_eq!(unheard, Setting { ticks: true, until: Some(start + timing.heartbeat_interval) });
    }

    #[test]
    fn a_leader_waits_for_its_next_heartbeat_and_whoever_seeks_one_has_ticks() {
        let (timing, start) = (QuorumTiming::default(), Instant::now());
        let of = |role| setting(&timing, role, start, Some(start), after(start, 285));
        assert_eq!(of(Role::Leading), Setting { ticks: false, until: Some(after(start, 285)) });
        assert_eq!(of(Role::Seeking), Setting { ticks: true, until: None });
        assert_eq!(of(Role::Alone), Setting { ticks: false, until: None });
    }
}
