//! Cluster metadata: records, image and decisions. The crate `weir-quorum` makes them durable.
//!
//! # Invariants
//!
//! - A provisioner removes only a retired broker. No broker with a replica is retired, and no retired broker gets a
//!   replica.
//! - A broker in service is restarted for a newer program or settings only while all others serve and every replica is
//!   in sync.
//! - A feature level is finalized only if every registered broker and every voter supports it. Until then, nothing is
//!   written that the previous release cannot read.

pub mod autoscale;
pub mod balance;
pub mod balancer;
pub mod decide;
pub mod hand_over;
pub mod image;
pub mod liveness;
pub mod moves;
pub mod quota;
pub mod record;
pub mod retention;
pub mod zones;
