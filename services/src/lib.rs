//! The services that a node offers over HTTP. Each is a Kafka client of its own node, and none imports the broker.
//!
//! A room imports only rooms above it in this table.
//!
//! | room | owns |
//! |---|---|
//! | `threads` | the threads of services, whose panics do not end the process |
//! | `web` | connections, logins, the rules for browsers, requests and answers |
//! | `pool` | the Kafka clients that act for users |
//! | `registry` | the schema registry |
//! | `local_registry` | its REST API for a client in this process |
//! | `validation` | the check of records against the registry, for the broker |
//! | `decoding` | records with a schema as JSON, for the broker's search |
//! | `delivery_schemas` | the schemas of records, for deliveries |
//! | `rest` | records over HTTP |
//! | `catalog` | Iceberg's REST catalog, for reading |
//! | `console` | the trait that the crate `weir-console` implements |
//! | `services` | puts them together |
//!
//! # Invariants
//!
//! - A panic on a thread of the services, or in the validator, fails one request. Any other panic ends the process
//!   (`threads`).
//! - The size and depth of a schema or a payload are bounded before a library sees it, because no process survives a
//!   stack overflow.
//! - Only replay of `_schemas` changes the registry. A change is appended only if the log still ends where its decision
//!   saw it end.
//! - The registry writes only to a `_schemas` that it has created, or that an operator has handed over.
//! - A lock that is acquired over HTTP belongs to no session, so any node accepts its receipt (`rest/queue`).
//! - Only the console reads a cookie.

mod catalog;
mod console;
mod decoding;
mod delivery_schemas;
mod local_registry;
pub mod pool;
pub mod registry;
pub mod rest;
mod services;
pub mod threads;
mod validation;
pub mod web;

use weir_client::host;

pub use console::{Console, NewConsole};
pub use local_registry::LocalRegistry;
pub use services::Services;
