//! Queries and changes of a cluster that several commands share, over the Kafka protocol.

pub mod answers;
mod copies;
pub mod deliveries;
pub mod links;
pub mod lost;
pub mod moving;
pub mod queue_lookup;
pub mod queue_start;
pub mod redriving;
pub mod topic_lookup;
