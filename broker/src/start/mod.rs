//! Shared by everything that takes part in a node's start: the errors that end it, its interruption, the host's name, a
//! first look at the data directories, and what `kafka-storage format` has left in them.

pub(crate) mod data_dirs;
mod error;
mod formatted;
mod host_name;
mod interrupt;
pub(crate) mod without_zookeeper;

pub use error::StartError;
pub use formatted::{Formatted, FormattedError};
pub(crate) use host_name::host_name;
pub use interrupt::StartInterrupt;
