//! The calls on Linux. Those on the path of a record are inlined.

mod confinement;
mod files;
mod port_holder;
mod process;
mod sockets;

pub use confinement::*;
pub use files::*;
pub use port_holder::port_holder;
pub use process::*;
pub use sockets::*;
