//! The client of any schema registry with Confluent's REST API, and the ways in which users name a schema.
//!
//! | file | owns |
//! |---|---|
//! | `transport` | one request: login, further URLs, retries |
//! | `error` | the reasons why a request failed, and their hints |
//! | `routes` | the requests that several commands make |
//! | `stored` | schemas as a registry sends them |
//! | `catalog` | a set of versions, and the order of their references |
//! | `choice`, `schema_file` | a schema on the command line, and in a file |
//! | `proto_tree` | `.proto` files with their imports |
//! | `topic` | the context and the subjects that a topic's settings name |
//!
//! A thread that parses or uses a schema needs the stack of [`crate::process::schema_thread`].

mod catalog;
mod choice;
mod error;
mod proto_tree;
mod routes;
mod schema_file;
mod stored;
mod topic;
mod transport;
pub mod warnings;

pub use catalog::Catalog;
pub use choice::{SchemaChoice, Version};
pub use error::{RegistryError, code, found};
pub use proto_tree::ProtoTree;
pub use routes::{LEVELS, Setting, subject_candidates};
pub use schema_file::{FileOptions, format_of, read_text};
pub use stored::{Definition, Place, Reference, Stored, context_of};
pub use topic::TopicSettings;
pub use transport::{Registry, Route};
