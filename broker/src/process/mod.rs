//! The process that a node runs in: its threads, its log, its standing troubles, and what ends a start early.

#[cfg(test)]
pub(crate) mod kernel_thread;
pub(crate) mod lazy_thread;
pub mod logging;
pub(crate) mod runtime_thread;
mod start_error;
mod start_interrupt;
pub mod troubles;

pub use start_error::StartError;
pub use start_interrupt::StartInterrupt;
