//! This node as a member of its cluster.
//!
//! - `lifecycle`: its registration and heartbeats; `features`: the levels that it supports; `cordon`: its directories
//!   that take no new replicas.
//! - `publisher`, `reconfigure`, `departures`: its reactions to changes of the metadata.
//! - `administration`: the parts that administration APIs use; `client_address`: the address that a client is told;
//!   `survey`: figures that need a disk or other brokers.
//! - `share_progress`: how far share groups have come; `retention_holds`: the records that retention keeps for them.
//! - `balancer`: on the active controller, the loop that moves replicas without a command.
//! - `published_ports`: in a container, the limit that added processes without published ports put on the cluster's size.
//! - `deletion_hold`: the time after a recovery in which nothing is deleted.
//! - `stored_secrets`: the key that encrypts the passwords of deliveries and links.
//! - `uncreated_topics`: internal topics that the controller has rejected.
//!
//! # A change of the metadata
//!
//! 1. A handler, such as `node/api/topics/create_topics.rs`, makes a `ControllerRequest`. `peers/controller_client.rs`
//!    submits it to the active controller, on this node or another, and retries while there is none.
//! 2. The active controller decides all waiting requests one after the other, and makes one Raft proposal of their
//!    records.
//! 3. Once a majority has fsynced the entry, each node applies it to its image and calls its publishers. The broker's
//!    own, `publisher.rs`, updates the table of partitions, then passes roles to `replication/control.rs` and files to
//!    `replication/files.rs`.
//! 4. The client gets its answer once the broker that it asked has applied the change too, or 2 s later.

pub mod administration;
pub mod balancer;
pub mod client_address;
mod cordon;
pub mod deletion_hold;
pub mod departures;
pub mod features;
pub mod growth;
pub mod lifecycle;
pub mod published_ports;
pub mod publisher;
pub mod reconfigure;
pub mod retention_holds;
pub(crate) mod share_progress;
pub mod stored_secrets;
pub mod survey;
pub mod uncreated_topics;
