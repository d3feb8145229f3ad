//! Listeners, transports and pipelined connections: everything between a socket and a [`Handler`].
//!
//! Owns sockets, frames, buffers, the order of answers, and the bounds on all of them. Never looks inside a frame
//! beyond its length: it knows no Kafka API, and imports no other room. Requests reach the handler as [`Frame`]s, in the
//! order of their arrival and on the thread that their connection is pinned to. Each [`Response`] leaves in that order
//! too. Corresponds to Kafka's `SocketServer` and `RequestChannel`, without the channel.
//!
//! ```text
//!  acceptor (per listener) --> network thread (one of num.network.threads) --> connection (one task each)
//!                                                                               |  receive: transport, frame_reader
//!                                                                               |  dispatch: Handler
//!                                                                               |  order: answers
//!                                                                               |  send: outbox, transport
//! ```
//!
//! `in_process` has the connections of clients inside this process, which come to no listener.

mod acceptor;
mod address_rate;
mod admitted;
pub mod alarm;
mod answers;
mod backlog;
mod buffer_pool;
mod client_certificates;
mod cold_read;
mod config;
mod connection;
mod connection_quota;
mod connection_use;
mod context;
mod creation_rate;
mod frame;
mod frame_reader;
mod handler;
mod in_process;
mod listener;
mod memory_budget;
mod metrics;
mod network_thread;
mod open_sockets;
mod outbox;
mod pending_login;
mod placement;
mod response;
mod revocation;
mod scratch;
mod send_turn;
mod server;
mod thread_load;
mod threads;
mod tls_config;
mod transport;
pub mod web_tls;

pub use address_rate::AddressRate;
pub(crate) use cold_read::{read_elsewhere, read_slice};
pub use config::{ListenerConfig, ListenerSecurity, NetworkConfig};
pub use connection_quota::ConnectionQuota;
pub use context::{Connection, ConnectionContext, InProcessClient, User};
pub use frame::{Frame, FrameShared};
pub use handler::{Dispatch, Handler, Revocation, WaitingResponse};
pub(crate) use in_process::InProcessNetwork;
pub use listener::BindError;
pub use metrics::{ListenerMetrics, NetworkMetrics, NetworkThreadMetrics};
pub use response::{Chunk, FileSlice, Response};
pub use server::{BoundNetwork, Network, SHUTDOWN_BOUND};
pub use threads::SuperviseThreads;
pub(crate) use tls_config::NEXT_CERTIFICATE_PROTOCOL;
pub use tls_config::{ClientAuth, NameMapping, TlsConfigError, TlsServerConfig, TlsSettings};
