//! The runtime on which synchronous code runs the client, or any other future.

use std::io;

use tokio::runtime::{Builder, Runtime};

/// A runtime with sockets and timers. It runs its tasks on the thread that calls `block_on`.
pub fn one_thread_runtime() -> io::Result<Runtime> {
    Builder::new_current_thread().enable_all().build()
}
