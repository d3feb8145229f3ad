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
//! | `validation` | the check of records against the registry, for the broker |
//! | `decoding` | records with a schema as JSON, for the broker's search |
//! | `delivery_schemas` | the schemas of records, for deliveries |
//! | `rest` | records over HTTP |
//! | `catalog` | Iceberg's REST catalog, for reading |
//! | `console` | the pages for people |
//! | `services` | puts them together |

mod catalog;
mod console;
mod decoding;
mod delivery_schemas;
mod pool;
mod registry;
mod rest;
mod services;
pub mod threads;
mod validation;
mod web;

use weir_client::host;

pub use services::Services;
