//! One file for each API, which decodes, acts and replies.
//!
//! These are the APIs of clients and brokers; the administrative ones are in the crate `weir_node`. `dispatch` has the
//! handlers of the [`networks`]. APIs that need no broker (`Call<Administration>`) are answered on controller listeners too.
//! A request's ordered stage runs in `Handler::dispatch`. A request that has to wait (a fetch
//! for records, a change for its commit) continues as a future, and the network keeps the answers in order.
//!
//! `table` has a row for each API. One without a row is not advertised, and a request for it closes the connection, as
//! in Kafka. A handler asks `Call` whether the client may do what it asks for, at the point where Kafka asks.
//!
//! | folder | APIs |
//! |---|---|
//! | `records` | Produce, Fetch, offsets of logs, deletion of records, searches |
//! | `topics` | Metadata, DescribeTopicPartitions |
//! | `consumers` | consumer groups, streams groups, committed offsets |
//! | `producers` | producer ids, transactions |
//! | `queues` | share groups |
//! | `security` | logins |
//! | `cluster` | versions, clients' metrics |
//! | `relay` | the requests that a broker in a client's zone forwards to the leader |
//!
//! The files beside the folders serve all APIs.
//!
//! # Invariants
//!
//! - A handler compiles only in its own request's row of `table`. It authorises only the operations that the row lists,
//!   and a denial reveals neither topic nor group.
//! - Clients never write to an internal topic.

pub mod call;
pub mod cluster;
mod connection_state;
mod consumers;
mod dispatch;
mod leaders;
mod limiting;
pub mod networks;
pub mod operations;
pub mod private_call;
mod producers;
mod queues;
mod records;
mod relay;
mod security;
pub mod table;
mod throttling;
mod topics;
pub mod wire;
pub mod zones;
