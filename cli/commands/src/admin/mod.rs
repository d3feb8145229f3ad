//! Queries and changes of a cluster that several commands share, over the Kafka protocol.

pub(crate) mod answers;
mod copies;
pub(crate) mod deliveries;
pub(crate) mod ends;
pub(crate) mod links;
pub(crate) mod lost;
pub(crate) mod moving;
pub(crate) mod queue_lookup;
pub(crate) mod queue_start;
pub(crate) mod redriving;
pub(crate) mod topic_lookup;
