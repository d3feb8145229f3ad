//! Calls between the members of the quorum. The owner of the sockets carries their bytes.
//!
//! | file | owns |
//! |---|---|
//! | `transport` | the interface to the sockets |
//! | `rpc` | the calls, and their bytes |
//! | `client`, `service` | outgoing calls; incoming calls |
//! | `addresses`, `incarnations` | the current address of each member; its one live process |

pub(super) mod addresses;
pub(super) mod client;
mod incarnations;
pub(super) mod rpc;
pub(super) mod service;
pub(super) mod transport;
