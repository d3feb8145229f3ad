//! Deliveries: from a topic to a table, files, an endpoint or an index. They are Kafka clients of their node.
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
//! | `tables`, `files`, `push` | the targets |
//! | `service` | takes commands, and runs this node's jobs |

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
