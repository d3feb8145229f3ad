//! Code shared by the commands of `weir`: connections, errors, input and output.
//!
//! Each folder imports only from the folders below it:
//!
//! | folder | holds |
//! |---|---|
//! | `admin` | what several commands ask of a cluster or do to it |
//! | `registry` | the client of a schema registry |
//! | `connection` | which cluster a command talks to, and how |
//! | `process` | the async runtime, signals and children |
//! | `input` | what users write: shared options and prompts |
//! | `output` | what users see: tables and JSON |
//! | `error` | why a command failed, and what to do next |
//! | `terminal` | colours, progress bars and hidden secrets |
//!
//! `connection/registry.rs` alone decides which credentials a registry gets.

#![expect(missing_docs, reason = "`weir_commands` needs fields and functions whose names and types say all")]

pub mod admin;
pub mod connection;
pub mod error;
pub mod input;
pub mod output;
pub mod process;
pub mod registry;
pub mod terminal;
