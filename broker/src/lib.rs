//! The path of a record: listeners, the APIs of clients and brokers, partitions, replication.
//!
//! A room imports only rooms before it in this list: `net`, `process`, `security`, `metering`, `partition`, `peers`,
//! `coordinators`, `replication`, `cluster`, `durability`, `relay`, `queues`, `validation`, `console`, `deliveries`,
//! `broker`, `api`.
//!
//! The crate `weir_node` assembles these parts, and is not optimised in a release build. A generic function or an `async fn`
//! is compiled in the crate that calls it. So if records pass a function that `weir_node` calls, that function has no type
//! parameter, and boxes its future.

#![expect(missing_docs, reason = "`weir_node` needs fields and constructors whose names and types say all")]

pub mod api;
pub mod broker;
pub mod cluster;
pub mod console;
pub mod coordinators;
pub mod deliveries;
pub mod durability;
pub mod metering;
pub mod net;
pub mod partition;
pub mod peers;
pub mod process;
pub mod queues;
pub mod relay;
pub mod replication;
pub mod security;
pub mod undo;
pub mod validation;
