//! Timing of a quorum with peers.
//!
//! Owns the durations; `timers` switches heartbeats and elections on.
//! A follower stands for election once its lease (`election_timeout_max`) and
//! a random time between the two timeouts have passed without a heartbeat. So a dead active controller is replaced
//! within twice `election_timeout_max`, two calls and two fsyncs.

use std::time::{Duration, Instant};

/// Durations of a quorum with peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct QuorumTiming {
    /// Interval between the active controller's heartbeats to every member.
    pub heartbeat_interval: Duration,
    /// Shortest random time that a follower waits after its lease before it stands for election.
    pub election_timeout_min: Duration,
    /// Longest such random time. Also the length of the lease, during which a follower trusts the last heartbeat.
    pub election_timeout_max: Duration,
    /// Time that the voter with the lowest id waits for the others once a majority is ready to form a cluster.
    pub formation_grace: Duration,
    /// Time that a start goes on after a refusal (another cluster, another live process of this id) before it fails:
    /// just after a restart, a peer may refuse because of an outdated state.
    pub refusal_patience: Duration,
    /// Time without an active controller after which a node asks whether it is still a member.
    pub no_leader_timeout: Duration,
    /// Silence after which a member without a vote is removed. It joins again when it comes back.
    pub learner_patience: Duration,
}

impl Default for QuorumTiming {
    /// Metadata writes resume within 1.2 s after the active controller falls silent; the voters notice its death
    /// sooner. Three heartbeats may be late. A lost host need not be noticed faster, and an idle cluster pays for every
    /// heartbeat.
    fn default() -> Self {
        Self {
            heartbeat_interval: Duration::from_millis(285),
            election_timeout_min: Duration::from_millis(300),
            election_timeout_max: Duration::from_millis(600),
            formation_grace: Duration::from_secs(2),
            refusal_patience: Duration::from_secs(3),
            no_leader_timeout: Duration::from_secs(10),
            // The time after which Kafka drops an observer.
            learner_patience: Duration::from_secs(300),
        }
    }
}

impl QuorumTiming {
    /// Time without a majority's acknowledgement after which an active controller no longer claims to be one.
    pub(crate) fn quorum_loss(&self) -> Duration {
        self.election_timeout_max * 4
    }
}

/// Sleeps until `due`; forever if there is no such time.
pub(crate) async fn until(due: Option<Instant>) {
    match due {
        Some(due) => tokio::time::sleep_until(due.into()).await,
        None => std::future::pending().await,
    }
}
