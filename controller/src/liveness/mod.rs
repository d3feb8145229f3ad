//! Tracks which brokers are alive: sessions, deadlines, and the difference between dead and silent brokers.
//!
//! Owns [`Liveness`], a pure core: time is an argument, and the caller makes the dials it asks for and reports their
//! outcomes. It never fences a broker itself; it names the brokers to fence, with a reason. Kafka's counterpart is
//! `BrokerHeartbeatManager`. The rules, some of which go further than Kafka's:
//!
//! - A broker not heard from for the session timeout is silent, and is fenced at its deadline.
//! - A broker is dead, and fenced at once, when the connection for its heartbeats has closed *and* two dials to its
//!   listener within [`DEATH_WINDOW`] were refused. A dial that times out, or finds no route or no free file handle,
//!   never counts: it says something about the network or this node, not about the broker.
//! - A new active controller gives every unfenced broker a full session, and at once dials each that is not connected
//!   to it: the former controller may have known of deaths that it could no longer record. The broker of the former
//!   controller runs in the same process, so its session counts from when that controller was last heard from.
//! - A controller that was itself paused for half a session gives every broker a full session before it fences any.
//!   Clocks of two machines are never compared.
//! - A controller that has lost its majority cannot fence brokers. Until it has one again it dials none, and no
//!   broker's silence counts.
//!
//! # Failover
//!
//! 1. `quorum/active/broker_watch.rs` wakes the active controller's loop at the earliest deadline of a broker, or when
//!    dials have proved that a broker is dead (`probe.rs`).
//! 2. `quorum/active/fencing.rs` first has the heartbeats decided that wait in the queue. It then fences all brokers
//!    that are still due, in one change.
//! 3. `decide/fence_broker.rs` removes each from leaderships and ISRs, and `decide/election.rs` elects other leaders. A
//!    change of more partitions than one Raft entry holds is made in parts; if it is interrupted,
//!    `quorum/active/leaderless.rs` finds the partitions that were left without a leader.
//! 4. Each node applies the records, and the new leaders take their roles.
//! 5. If the broker still runs, its next answered heartbeat puts it back into service. `quorum/active/rebalance.rs`
//!    later returns leaderships to preferred replicas, some at a time.
//!
//! A broker whose logs may lack records leaves the ISR and the eligible leaders when it registers, even if it is the
//! last one there (`decide/register_broker.rs`). Its logs may lack records after a power cut, after a directory failed,
//! if a partition's folder is gone, and if a directory is an old copy.

mod probe;
mod sessions;

pub use probe::{DEATH_WINDOW, DialOutcome, Probe};
pub use sessions::{Actions, Dial, Fencing, FencingReason, Liveness};
