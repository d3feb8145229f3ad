//! The server: listeners, one file per API, partitions, replication, metrics.
//!
//! A room imports only rooms before it in this list: `net`, `config`, `process`, `security`, `metering`, `partition`,
//! `peers`, `coordinators`, `replication`, `cluster`, `durability`, `relay`, `queues`, `validation`, `console`,
//! `deliveries`, `link`, `broker`, `api`, `observe`, `serverless`, `server`.

pub mod api;
pub mod broker;
pub mod cluster;
pub mod config;
mod console;
mod coordinators;
mod deliveries;
pub mod durability;
mod link;
mod metering;
pub mod net;
pub mod observe;
pub mod partition;
pub mod peers;
pub mod process;
mod queues;
pub mod relay;
mod replication;
pub mod security;
pub mod server;
pub mod serverless;
mod validation;
