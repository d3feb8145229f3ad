//! One file for each API, which decodes, acts and replies.
//!
//! [`Apis`] is the network's handler. Administration APIs need no broker (`Call<Administration>`), and are answered on
//! controller listeners too. A request's ordered stage runs in `Handler::dispatch`. A request that has to wait (a fetch
//! for records, a change for its commit) continues as a future, and the network keeps the answers in order.
//!
//! `table` has a row for each API. One without a row is not advertised, and a request for it closes the connection, as
//! in Kafka. A handler asks [`Call`] whether the client may do what it asks for, at the point where Kafka asks.
//!
//! | folder | APIs |
//! |---|---|
//! | `records` | Produce, Fetch, offsets of logs, deletion of records, searches |
//! | `topics` | Metadata; topics, partitions, reassignments, elections, log directories |
//! | `consumers` | consumer groups, streams groups, committed offsets |
//! | `producers` | producer ids, transactions |
//! | `queues` | share groups |
//! | `security` | logins, credentials, ACLs |
//! | `settings` | settings, quotas |
//! | `cluster` | versions, nodes, the quorum, features, scaling, usage, cost, clients |
//! | `copies` | the bucket, backups, links, deliveries |
//! | `relay` | the requests that a broker in a client's zone forwards to the leader |
//!
//! The files beside the folders serve all APIs.
//!
//! # Invariants
//!
//! - A handler compiles only in its own request's row of `table`. It authorises only the operations that the row lists,
//!   and a denial reveals neither topic nor group.
//! - Clients never write to an internal topic.

#[cfg(test)]
mod authorisation_tests;
mod call;
mod cluster;
mod connection_state;
mod consumers;
mod copies;
mod dispatch;
mod leaders;
mod limiting;
mod operations;
mod private_call;
mod producers;
mod queues;
mod records;
mod relay;
mod security;
mod settings;
mod table;
mod throttling;
mod topics;
mod wire;
mod zones;

pub use call::Call;
pub use connection_state::{ClientSoftware, ConnectionState};
pub use dispatch::Apis;
pub(crate) use dispatch::ControllerApis;
pub use table::ListenerKind;
