//! The web listener, with its TLS and its logins.

use std::io;
use std::net::{IpAddr, SocketAddr, TcpListener};
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

use super::Caller;
use crate::http::Url;
use crate::http::header::{HOST, HeaderMap};

/// `web.listener`, bound and not served yet.
pub struct WebListener {
    /// Its socket.
    pub socket: TcpListener,
    /// Its security.
    pub entrance: Arc<dyn Entrance>,
    /// Whether connections begin with a TLS handshake.
    pub uses_tls: bool,
    /// Whether every client must show a password, a token or a certificate.
    pub needs_login: bool,
    /// The schemes of `Authorization` that it takes.
    pub schemes: Vec<&'static str>,
    /// The names of the node; `*` stands for any.
    pub host_names: Vec<String>,
    /// `web.public.url`.
    pub public_url: Option<Url>,
    /// `web.cors.allowed.origins`, as browsers send them.
    pub allowed_origins: Vec<String>,
    /// `web.max.connections`.
    pub max_connections: usize,
    /// `web.memory.bytes`.
    pub memory_bytes: usize,
}

/// The security of the web listener.
pub trait Entrance: Send + Sync + 'static {
    /// Makes the TLS handshake, if the listener has TLS.
    fn secure(&self, stream: TcpStream) -> BoxFuture<'_, io::Result<Secured>>;

    /// Checks a client's `Authorization` header. A refusal is recorded and delayed like one of SASL.
    fn log_in<'a>(
        &'a self,
        peer: &'a Peer,
        authorization: Option<&'a [u8]>,
        client_id: &'static str,
    ) -> BoxFuture<'a, Option<Arc<dyn Caller>>>;
}

/// A connection that is ready for HTTP.
pub struct Secured {
    /// Its bytes, in the clear.
    pub stream: Box<dyn Stream>,
    /// The user that the client's certificate names.
    pub certificate_name: Option<String>,
}

/// A socket, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// The other end of a connection.
#[derive(Clone, Debug)]
pub struct Peer {
    /// Its address.
    pub address: SocketAddr,
    /// The address that it has reached.
    pub local_address: SocketAddr,
    /// The user that its certificate names.
    pub certificate_name: Option<String>,
}

/// The host that a request is for, unless it is an address, `localhost` or one of `own_names`, where `*` stands for any. A site
/// can point its own name at a node (DNS rebinding), and its pages are then of the same origin.
pub fn foreign_host<'a>(headers: &'a HeaderMap, own_names: &[String]) -> Option<&'a str> {
    // Every browser sends the header.
    let name = without_port(headers.get(HOST)?.to_str().unwrap_or_default());
    let is_named = |own: &str| own == "*" || own.eq_ignore_ascii_case(name);
    let is_own = is_named("localhost") || name.parse::<IpAddr>().is_ok() || own_names.iter().any(|own| is_named(own));
    (!is_own).then_some(name)
}

fn without_port(host: &str) -> &str {
    match host.strip_prefix('[') {
        Some(address) => address.split_once(']').map_or(host, |(address, _)| address),
        None => host.split_once(':').map_or(host, |(name, _)| name).trim_end_matches('.'),
    }
}
