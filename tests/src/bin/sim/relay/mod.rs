//! A world for the relay: its real cores and a real leader's state, for one partition on three brokers in three zones.
//!
//! The store is slow, silent or throttles, and loses or corrupts objects. Brokers restart before and after their uploads,
//! channels break, the leadership moves, and the topic's key is switched with requests in flight. These rules must hold:
//!
//! - A log has each producer's batches once and in order, and a follower's log is a prefix of its leader's.
//! - A batch on the route that Metadata names overtakes none at a stand-in, whatever their sequences.
//! - An acknowledged batch is at its offset in all three logs.
//! - No fault of the store costs a follower its place in the ISR.
//! - A broker's uploads are an interval apart, and end soon after the store has fallen silent.
//! - After the faults, every batch is acknowledged, every broker trusts the store again, and no object is left.
//!
//! Restarts and truncations take no time, and the ISR is always whole: the other worlds prove replication.

mod broker;
mod channel;
mod partition;
mod producer;
mod store;
mod world;

pub(crate) use world::run;

const TICK_MS: i64 = 10;
/// The default of `bucket.relay.interval.ms`.
const INTERVAL_MS: i64 = 250;
/// The default of `bucket.relay.timeout.ms`.
const TIMEOUT_MS: i64 = 700;

/// The error describes a broken rule.
type Checked = Result<(), &'static str>;

fn require(holds: bool, broken: &'static str) -> Checked {
    if holds { Ok(()) } else { Err(broken) }
}
