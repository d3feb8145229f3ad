//! An HTTP client for the few services that a node asks: the provider of tokens' keys, and provisioners.
//!
//! Each request has a connection of its own, which ends when its future is dropped. The caller sets the time limit. A
//! redirection is an answer like any other and is never followed. No error holds a header or a body.

use std::io;
use std::path::{Path, PathBuf};

use axum::body::{Body, to_bytes};
use bytes::Bytes;
use hyper::header::{HOST, HeaderValue};
use hyper::{Request, Response, Uri};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::UnixStream;
use weir_protocol::client::{Address, ClientError, SslKeys, TlsConfig, dial};

/// The place of an HTTP server.
#[derive(Debug)]
pub(crate) enum Peer {
    /// A Unix socket.
    Socket(PathBuf),
    /// The host and port of a URL; with TLS for `https`.
    Url(Uri, Option<TlsConfig>),
}

/// The reason why a request has no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HttpError {
    #[error("{0}")]
    Connect(io::Error),
    #[error("{0}")]
    Protocol(#[from] hyper::Error),
    #[error("the answer breaks off, or is longer than {0} bytes")]
    Body(usize),
}

impl Peer {
    /// Sends `request`, whose URI is a path, and reads an answer with a body of at most `max_bytes`.
    pub(crate) async fn send(&self, request: Request<Body>, max_bytes: usize) -> Result<Response<Bytes>, HttpError> {
        let (url, tls) = match self {
            Self::Url(url, tls) => (url, tls.as_ref()),
            Self::Socket(path) => {
                let socket = UnixStream::connect(path).await.map_err(HttpError::Connect)?;
                return exchange(socket, "localhost", request, max_bytes).await;
            }
        };
        let host = url.host().unwrap_or_default();
        let port = url.port_u16().unwrap_or(if tls.is_some() { 443 } else { 80 });
        let halves = dial(&Address::new(host.trim_matches(['[', ']']), port), tls).await;
        let (reader, writer) = halves.map_err(|error| match error {
            // The client's own texts speak of brokers.
            ClientError::Connect { source, .. } | ClientError::Tls { source, .. } => {
                HttpError::Connect(io::Error::new(source.kind(), source))
            }
            other => HttpError::Connect(io::Error::other(other)),
        })?;
        let host = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));
        exchange(tokio::io::join(reader, writer), &host, request, max_bytes).await
    }
}

async fn exchange(
    socket: impl AsyncRead + AsyncWrite + Unpin,
    host: &str,
    mut request: Request<Body>,
    max_bytes: usize,
) -> Result<Response<Bytes>, HttpError> {
    request.headers_mut().extend(HeaderValue::from_str(host).ok().map(|host| (HOST, host)));
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(socket)).await?;
    let mut answer = std::pin::pin!(async move {
        let (head, body) = sender.send_request(request).await?.into_parts();
        let body = to_bytes(Body::new(body), max_bytes).await.map_err(|_| HttpError::Body(max_bytes))?;
        Ok(Response::from_parts(head, body))
    });
    tokio::select! {
        answer = &mut answer => return answer,
        // The connection passes its errors on to the answer.
        _ = connection => {}
    }
    answer.await
}

/// The file with the authorities that this system trusts, if it has one.
pub(crate) fn system_authorities() -> Option<String> {
    let found = || SslKeys::SYSTEM_AUTHORITIES.into_iter().find(|path| Path::new(path).exists()).map(str::to_owned);
    std::env::var("SSL_CERT_FILE").ok().or_else(found)
}
