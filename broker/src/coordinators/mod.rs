//! Joins the coordinators of `weir_coordinator` to this broker's partitions.
//!
//! - `partition_log`: the partitions of an internal topic as a coordinator's log.
//! - `registry`: the running coordinators by topic. They load and unload their shards as leaderships come and go.
//! - `start`: makes the coordinators from the settings.
//! - `transactions`: the parts of transactions that need partitions or other brokers; `producer_ids`: blocks of ids.

mod partition_log;
mod producer_ids;
mod registry;
mod start;
pub mod transactions;

pub(crate) use partition_log::PartitionLog;
pub use producer_ids::ProducerIds;
pub(crate) use registry::{Coordinator, Coordinators};
pub use start::{Started, start};
