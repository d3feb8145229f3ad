//! Settings of the network, with Kafka's names and defaults.

use std::sync::Arc;
use std::time::Duration;

use weir_config::connection_limits::ConnectionLimits;

use super::tls_config::TlsServerConfig;

/// The transport security of a listener.
#[derive(Debug, Clone)]
pub enum ListenerSecurity {
    /// Plain TCP.
    Plaintext,
    /// TLS.
    Tls(Arc<TlsServerConfig>),
}

/// One entry of `listeners`.
#[derive(Debug, Clone)]
pub struct ListenerConfig {
    /// The listener's name, such as `PLAINTEXT`.
    pub name: Arc<str>,
    /// Host name or address to bind; empty binds every address.
    pub host: String,
    /// Port to bind; 0 takes a free one.
    pub port: u16,
    /// The transport security.
    pub security: ListenerSecurity,
    /// Whether its clients log in with SASL.
    pub uses_sasl: bool,
    /// Whether its connections are exempt from the node's `max.connections` and `max.connection.creation.rate`: true
    /// for the listener that brokers use among themselves, if clients have another.
    pub is_protected: bool,
}

/// The network's settings. `Default` is Kafka's defaults.
#[derive(Debug, Clone)]
pub struct NetworkConfig {
    /// Name of the network threads, followed by a number.
    pub thread_name: &'static str,
    /// `num.network.threads`.
    pub network_threads: usize,
    /// `max.connections` and related limits, as they are at the start.
    pub connection_limits: ConnectionLimits,
    /// `connections.max.idle.ms`, for a peer that sends no requests and for one that leaves an answer unread; `None`
    /// for no limit.
    pub connections_max_idle: Option<Duration>,
    /// `socket.listen.backlog.size`; less than 1024 is taken as 1024.
    pub socket_listen_backlog_size: i32,
    /// `socket.send.buffer.bytes`; `None` (-1) leaves the size to the kernel, which then tunes it.
    pub socket_send_buffer_bytes: Option<usize>,
    /// `socket.receive.buffer.bytes`; `None` (-1) leaves the size to the kernel, which then tunes it.
    pub socket_receive_buffer_bytes: Option<usize>,
    /// `socket.request.max.bytes`.
    pub socket_request_max_bytes: usize,
    /// `queued.max.request.bytes`: the most bytes that requests may hold in all, while they are received or wait.
    /// Kafka's default is no bound; ours is [`NetworkConfig::DEFAULT_QUEUED_MAX_REQUEST_BYTES`].
    pub queued_max_request_bytes: u64,
    /// Time that a request may wait for memory before its connection is closed.
    pub memory_stall_timeout: Duration,
    /// Timeout of a TLS handshake.
    pub tls_handshake_timeout: Duration,
    /// Time from the start of a connection until its SASL login must have succeeded.
    pub login_timeout: Duration,
    /// `sasl.server.max.receive.size`: the largest frame before that.
    pub login_max_bytes: usize,
    /// The most connections of one listener that have not logged in or, without SASL, not ended their TLS handshake.
    pub max_pending_logins: usize,
    /// Time for which such a handshake does not have to make room for a new connection.
    pub tls_handshake_grace: Duration,
}

impl NetworkConfig {
    /// Default of [`NetworkConfig::queued_max_request_bytes`].
    pub const DEFAULT_QUEUED_MAX_REQUEST_BYTES: u64 = 1 << 30;
}

impl Default for NetworkConfig {
    fn default() -> NetworkConfig {
        NetworkConfig {
            thread_name: "weir-net",
            network_threads: 3,
            connection_limits: ConnectionLimits::default(),
            connections_max_idle: Some(Duration::from_millis(600_000)),
            socket_listen_backlog_size: 50,
            socket_send_buffer_bytes: Some(102_400),
            socket_receive_buffer_bytes: Some(102_400),
            socket_request_max_bytes: 104_857_600,
            queued_max_request_bytes: NetworkConfig::DEFAULT_QUEUED_MAX_REQUEST_BYTES,
            memory_stall_timeout: Duration::from_secs(10),
            tls_handshake_timeout: Duration::from_secs(10),
            login_timeout: Duration::from_secs(30),
            login_max_bytes: 524_288,
            max_pending_logins: 10_000,
            tls_handshake_grace: Duration::from_secs(3),
        }
    }
}
