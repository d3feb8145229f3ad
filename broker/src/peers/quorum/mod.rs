//! The metadata quorum over the network: connects this node's controller with the others.
//!
//! | file | owns |
//! |---|---|
//! | `links` | connections to other controllers' listeners: one for each endpoint and kind of traffic |
//! | `link` | one of these connections: dialled on demand, and after a pause if that failed |
//! | `transport` | calls between members of the quorum, over links |
//! | `listener` | the answers on controller listeners |
//! | `session_calls` | calls to members without a controller listener, which fetch them |
//! | `session` | the other end: a member that fetches calls and answers them |
//! | `dialer` | dials to brokers, by which the active controller finds out which of them are alive |
//!
//! Nothing here decides: `weir_quorum` defines and handles the calls. Nothing here runs on the threads that
//! serve data: links run on the controller's runtime, and controller listeners have a network thread of their own.

mod dialer;
mod link;
mod links;
mod listener;
mod session;
mod session_calls;
mod transport;

pub use dialer::liveness_config;
pub(crate) use links::Lane;
pub use links::PeerLinks;
pub(crate) use listener::ControllerListener;
pub use session::Sessions;
pub use session_calls::SessionCalls;
pub use transport::TcpPeerTransport;
