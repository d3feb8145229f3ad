//! The commands that records pass: `weir produce`, `weir consume` and `weir bench`.
//!
//! A release build optimises this crate, and neither of the others in `cli`. An `async fn` is compiled in the crate that calls
//! it, so each entry point boxes its future.

#![expect(missing_docs, reason = "`weir_commands` needs fields and functions whose names and types say all")]

pub mod bench;
pub mod consume;
pub mod produce;

use futures_util::future::LocalBoxFuture;
use weir_common::{admin, connection, error, input, output, process, registry, terminal};

/// A command that has been started.
pub type Running<'a> = LocalBoxFuture<'a, Result<(), error::CommandError>>;
