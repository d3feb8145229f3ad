//! A world for queues: real share partitions over the real stored state of a group coordinator's shard.
//!
//! One seed decides everything. Members crash, stall and acknowledge late. The leadership moves, and the former leader goes
//! on for a time. Messages are lost, late and repeated. The coordinator's appends are cut short, and its successor loads a
//! compacted log that lacks what was not replicated. The dead-letter topic fails. Redrives overlap, and
//! retention deletes what is finished. [`rules`] has what must hold.
//!
//! The partition's log is the same at every leader: the other worlds prove replication.

mod leader;
mod log;
mod member;
mod network;
mod redrive;
pub(crate) mod rules;
mod store;
mod world;

pub(crate) use world::{Outcome, run, trace};
