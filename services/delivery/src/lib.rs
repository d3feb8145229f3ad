//! Deliveries: from a topic to a table, files, a topic, an endpoint or an index. They are Kafka clients of their node.
//!
//! A room imports only rooms above it in this table.
//!
//! | room | owns |
//! |---|---|
//! | `halt`, `position`, `memory` | the reasons to wait or to stop; a place in a partition; the node's budget |
//! | `filter` | Lambda's patterns |
//! | `settings` | the options of a delivery |
//! | `api` | commands and answers, for `weir delivery` and the console |
//! | `state` | the compacted topic that all nodes follow |
//! | `job` | one node's share of one delivery |
//! | `outbound`, `place` | the addresses that a delivery may call; the folders that it may write |
//! | `letters`, `source` | records that are set aside; committed records, filtered and with their schemas |
//! | `tables`, `files`, `topics`, `push` | the targets |
//! | `service` | takes commands, and runs this node's jobs |
//!
//! # Invariants
//!
//! - Only nodes write `__weir_deliveries` and join the groups of deliveries (the broker's `security/reserved.rs`). A
//!   definition names the user for whom it acts.
//! - A group only divides partitions. Exactly-once delivery depends on neither the group nor a clock. Positions are in
//!   the state, and only mirrored in the group, whose offsets expire and are deleted with their topic.
//! - A table's offsets change only with its snapshot, and a commit counts only if it begins where they end. After a
//!   failure nothing is deleted.
//! - Before an orphan is deleted, a commit raises a fence that keeps its slow writer from committing it
//!   (`tables/upkeep`).
//! - Files are staged, then committed in the state together with their positions, then published. Any node can repeat
//!   the last step.
//! - A transaction to a topic begins with an intent in the state, and commits a receipt. Any node can fence its producer,
//!   and then read the outcome.
//! - A position passes a record only when the record is delivered, filtered out, stored as a dead letter, or counted as
//!   lost to retention.
//! - A record has one dead letter. Once that is written, only one redrive delivers the record, unless the target has it
//!   (`job/redrive`).
//! - A bad record becomes a `Letter`, and leaves no value and no column. An unavailable service becomes a `Halt`.
//! - The node's credentials go to no endpoint that a user or a catalog names.
//!
//! The seeded model in `tests` checks those of tables and files. It runs the real commits and the real cleaning, with a
//! `Folder` in memory.

pub mod api;
mod files;
pub mod filter;
pub mod halt;
pub mod job;
mod letters;
mod memory;
mod outbound;
mod place;
pub mod position;
mod push;
pub mod service;
pub mod settings;
mod source;
mod state;
pub mod tables;
#[cfg(test)]
mod tests;
mod topics;

pub use outbound::aws_host;
#[cfg(not(test))]
use weir_bucket::Folder;

#[cfg(test)]
use self::tests::Folder;
