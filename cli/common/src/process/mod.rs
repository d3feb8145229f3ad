//! The process of a command: its async runtime, its signals and its children.

pub mod hangup;
pub mod interrupted;
pub mod keepers;
pub mod orphans;

use std::pin::Pin;
use std::thread::{self, JoinHandle};

use weir_client::one_thread_runtime;
use weir_schema::limits::STACK_BYTES;

use crate::error::CommandError;

/// Runs a command on this thread until it ends, or until a signal ends it.
pub fn run(command: impl Future<Output = Result<(), CommandError>>) -> Result<(), CommandError> {
    run_boxed(Box::pin(command))
}

/// Not generic, so that the runtime's code is compiled once for all commands.
fn run_boxed(command: Pin<Box<dyn Future<Output = Result<(), CommandError>> + '_>>) -> Result<(), CommandError> {
    interrupted::obey_signals();
    let runtime = one_thread_runtime().map_err(CommandError::Runtime)?;
    let outcome = runtime.block_on(command);
    // The lookup of a host's name may still block a thread.
    runtime.shutdown_background();
    outcome
}

/// Runs a command that handles schemas, on a [`schema_thread`].
pub fn run_with_schemas(
    command: impl AsyncFnOnce() -> Result<(), CommandError> + Send + 'static,
) -> Result<(), CommandError> {
    schema_thread(|| run(command()))?.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
}

/// Starts a thread whose stack is large enough for any schema and payload.
pub fn schema_thread<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<JoinHandle<T>, CommandError> {
    thread::Builder::new().stack_size(STACK_BYTES).spawn(work).map_err(CommandError::Runtime)
}
