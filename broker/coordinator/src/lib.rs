//! Coordinators: replicated state machines whose records are kept in an internal topic (Kafka's `CoordinatorRuntime`).
//!
//! Each partition of the topic is the log of one shard, and its leader runs the shard. The hash of a key, such as a
//! group's id, gives the partition that the key belongs to (`partitioner`).
//!
//! ```text
//!  request ─► operation on the shard ─► records ─► append to the log ─► replay into the shard
//!                                └───► answers ─► held until the records are replicated ─► client
//! ```
//!
//! - `shard`: the traits of a pure core, its records and its answers, and the effects that its operations return;
//!   `transactional`: writes for a producer's transaction.
//! - `runtime`: the shell around the shards of one topic. It loads, appends, replays, answers, runs timers and unloads.
//! - `log`: the partitions as the runtime needs them. The broker implements it; this crate has no socket and no file.
//! - `internal_topic`: the definition of every internal topic.
//! - `group`, `transaction`: the coordinators.
//! - `share`: the core of a share partition, which its leader runs and `group` stores.
//!
//! Invariants:
//! - Only replay changes a shard's durable state, and only with records that are in the log.
//! - Whatever the log refuses is taken back for the requests concerned; the other requests of the shard go on.
//! - An answer leaves once everything that its shard had appended is replicated, or as a refusal.
//! - Every parked request is answered, at the latest when its shard is unloaded.
//! - A shard acts in one leader epoch. The end of that leadership ends the shard.
//! - A load survives every record that it finds.
//!
//! A new coordinator needs a definition of its topic in `internal_topic`, a [`CoordinatorShard`], and a place in
//! the broker's `server::coordinators`. The rest of the broker asks its registry and names no internal topic.

pub mod clock;
pub mod group;
mod internal_topic;
mod log;
mod partitioner;
mod reply;
mod runtime;
mod shard;
pub mod share;
#[cfg(test)]
pub(crate) mod tests;
pub mod transaction;
mod transactional;

pub use internal_topic::{
    CONSUMER_OFFSETS, INTERNAL_TOPICS, InternalTopic, TRANSACTION_STATE, internal_topic, is_internal,
};
pub use log::{CoordinatorLog, ReplicatedCallback};
pub use reply::{Awaited, Pending, Reply};
pub use runtime::{CoordinatorRuntime, LoadError, LoadSummary};
pub use shard::{CoordinatorShard, DeletedTopic, Effects, LogRecord, ParkedAnswer, Ticket};
pub use transactional::{Marker, Producer};
