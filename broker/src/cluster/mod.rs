//! This node as a member of its cluster.
//!
//! - `lifecycle`: its registration and heartbeats; `features`: the levels that it supports; `cordon`: its directories
//!   that take no new replicas.
//! - `publisher`, `reconfigure`, `departures`: its reactions to changes of the metadata.
//! - `administration`: the parts that administration APIs use; `client_address`: the address that a client is told;
//!   `survey`: figures that need a disk or other brokers.

pub mod administration;
pub(crate) mod client_address;
mod cordon;
pub(crate) mod departures;
pub mod features;
pub(crate) mod lifecycle;
pub(crate) mod publisher;
pub(crate) mod reconfigure;
pub(crate) mod survey;
