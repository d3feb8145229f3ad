//! A bound listener: its socket before and while connections are accepted, and the errors of binding it.

use std::io;
use std::net::{SocketAddr, TcpListener, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use socket2::{Domain, Protocol, Socket, TcpKeepalive, Type};
use weir_config::SecurityProtocol;

use super::config::{ListenerConfig, ListenerSecurity, NetworkConfig};
use super::metrics::ListenerMetrics;
use super::pending_login::PendingLogins;

/// The least backlog of connections that wait to be accepted. Beyond it the kernel drops attempts, which are repeated a
/// second later. Kafka's default of 50 is too small for the reconnects after a restart, and a longer queue costs
/// nothing.
const MIN_BACKLOG: i32 = 1024;

/// Idle time after which the kernel probes whether a peer is alive.
const KEEPALIVE_IDLE: Duration = Duration::from_secs(7200);

/// The reason why a listener cannot listen.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The port is in use.
    #[error("listener {listener} cannot listen on {address}: the port is in use{holder}")]
    InUse {
        /// The listener's name.
        listener: Arc<str>,
        /// The address to bind.
        address: SocketAddr,
        /// " by process 1234 (java)", or empty if the process is not known.
        holder: String,
    },
    /// The host name has no address.
    #[error("listener {listener} cannot listen on {host}:{port}: the host name has no address ({source})")]
    NoAddress {
        /// The listener's name.
        listener: Arc<str>,
        /// The configured host.
        host: String,
        /// The configured port.
        port: u16,
        /// The resolver's error.
        source: io::Error,
    },
    /// Any other error, such as no permission for a low port, or an address of another host.
    #[error("listener {listener} cannot listen on {address}: {source}")]
    Refused {
        /// The listener's name.
        listener: Arc<str>,
        /// The address to bind.
        address: SocketAddr,
        /// The kernel's error.
        source: io::Error,
    },
}

/// A bound listener. Connections wait in the backlog until acceptors start.
#[derive(Debug)]
pub(super) struct Listener {
    pub(super) name: Arc<str>,
    pub(super) local_address: SocketAddr,
    pub(super) security: ListenerSecurity,
    /// `None` without SASL.
    pub(super) pending_logins: Option<Arc<PendingLogins>>,
    /// `None` without TLS, and with SASL, where a handshake is part of the login.
    pub(super) pending_handshakes: Option<Arc<PendingLogins>>,
    pub(super) is_protected: bool,
    pub(super) socket: TcpListener,
    pub(super) metrics: Arc<ListenerMetrics>,
}

impl Listener {
    pub(super) fn bind(listener: ListenerConfig, config: &NetworkConfig) -> Result<Listener, BindError> {
        let ListenerConfig { name, host, port, security, uses_sasl, is_protected } = listener;
        let address = resolve(&host, port).map_err(|source| BindError::NoAddress {
            listener: Arc::clone(&name),
            host,
            port,
            source,
        })?;
        let socket = listen(address, config).map_err(|source| match source.kind() {
            io::ErrorKind::AddrInUse => BindError::InUse {
                listener: Arc::clone(&name),
                address,
                holder: weir_os::port_holder(address.port()).map_or(String::new(), |holder| format!(" by {holder}")),
            },
            _ => BindError::Refused { listener: Arc::clone(&name), address, source },
        })?;
        let local_address = socket.local_addr().unwrap_or(address);
        let metrics = Arc::new(ListenerMetrics::new(Arc::clone(&name)));
        let pending_logins = uses_sasl.then(|| PendingLogins::new(config));
        let has_tls_alone = matches!(security, ListenerSecurity::Tls(_)) && !uses_sasl;
        let pending_handshakes = has_tls_alone.then(|| PendingLogins::new(config));
        Ok(Listener {
            name,
            local_address,
            security,
            pending_logins,
            pending_handshakes,
            is_protected,
            socket,
            metrics,
        })
    }

    pub(super) fn security_protocol(&self) -> SecurityProtocol {
        match (&self.security, &self.pending_logins) {
            (ListenerSecurity::Plaintext, None) => SecurityProtocol::Plaintext,
            (ListenerSecurity::Tls(_), None) => SecurityProtocol::Ssl,
            (ListenerSecurity::Plaintext, Some(_)) => SecurityProtocol::SaslPlaintext,
            (ListenerSecurity::Tls(_), Some(_)) => SecurityProtocol::SaslSsl,
        }
    }
}

fn resolve(host: &str, port: u16) -> io::Result<SocketAddr> {
    if host.is_empty() {
        return Ok(wildcard(port));
    }
    let addresses: Vec<SocketAddr> = (host, port).to_socket_addrs()?.collect();
    // "localhost" often resolves to ::1 first, while clients configured with it also try 127.0.0.1: prefer the IPv4
    // address.
    let preferred = addresses.iter().find(|address| address.is_ipv4()).or(addresses.first());
    preferred.copied().ok_or_else(|| io::Error::new(io::ErrorKind::NotFound, "no address"))
}

/// The wildcard address for both families if the host has IPv6, as for a Kafka broker with an empty host name.
fn wildcard(port: u16) -> SocketAddr {
    match Socket::new(Domain::IPV6, Type::STREAM, None) {
        Ok(_) => SocketAddr::from(([0u16; 8], port)),
        Err(_) => SocketAddr::from(([0, 0, 0, 0], port)),
    }
}

/// Opens the listening socket. Every accepted connection inherits the options set here.
fn listen(address: SocketAddr, config: &NetworkConfig) -> io::Result<TcpListener> {
    weir_os::check_port(address)?;
    let socket = Socket::new(Domain::for_address(address), Type::STREAM, Some(Protocol::TCP))?;
    if address.is_ipv6() {
        socket.set_only_v6(!address.ip().is_unspecified())?;
    }
    socket.set_reuse_address(true)?;
    socket.set_tcp_nodelay(true)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE_IDLE))?;
    if let Some(bytes) = config.socket_send_buffer_bytes {
        socket.set_send_buffer_size(bytes)?;
    }
    if let Some(bytes) = config.socket_receive_buffer_bytes {
        socket.set_recv_buffer_size(bytes)?;
    }
    socket.set_nonblocking(true)?;
    socket.bind(&address.into())?;
    socket.listen(config.socket_listen_backlog_size.max(MIN_BACKLOG))?;
    Ok(socket.into())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn listener(host: &str, port: u16) -> Result<Listener, BindError> {
        let security = ListenerSecurity::Plaintext;
        let config = ListenerConfig {
            name: Arc::from("PLAINTEXT"),
            host: host.to_owned(),
            port,
            security,
            uses_sasl: false,
            is_protected: false,
        };
        Listener::bind(config, &NetworkConfig::default())
    }

    #[test]
    fn a_port_in_use_names_listener_address_and_holder() {
        let first = listener("127.0.0.1", 0).unwrap();
        let error = listener("127.0.0.1", first.local_address.port()).unwrap_err().to_string();
        let expected = format!(
            "listener PLAINTEXT cannot listen on {}: the port is in use by process {}",
            first.local_address,
            std::process::id()
        );
        assert!(error.starts_with(&expected), "{error}");
    }

    #[test]
    fn an_address_of_another_host_is_refused_in_words() {
        let error = listener("192.0.2.1", 0).unwrap_err().to_string();
        assert!(error.starts_with("listener PLAINTEXT cannot listen on 192.0.2.1:0: "), "{error}");
    }

    #[test]
    fn an_empty_host_takes_connections_on_every_address() {
        let listener = listener("", 0).unwrap();
        std::net::TcpStream::connect(("127.0.0.1", listener.local_address.port())).unwrap();
    }
}
