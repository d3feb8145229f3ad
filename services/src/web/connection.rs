//! One connection: its TLS handshake, and the way of each request to a service.

use std::convert::Infallible;
use std::io;
use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use hyper::StatusCode;
use hyper::body::Incoming;
use hyper::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderValue, WWW_AUTHENTICATE, X_CONTENT_TYPE_OPTIONS};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::io::{AsyncRead, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::time::timeout;

use super::body::{Body, Memory};
use super::guest::Guest;
use super::places::Place;
use super::request::Head;
use super::response::{Refusal, Response};
use super::watched::Watched;
use super::{browsers, cors};
use crate::host::{Entrance, Peer, Secured};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Time for the head of the next request. A load balancer must be the first to close an idle connection, and most wait 60 s.
const HEAD_TIMEOUT: Duration = Duration::from_secs(75);
/// Time for which a client may take nothing of an answer.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for which input is discarded after the last answer. A close with unread input would destroy that answer.
const LINGER: Duration = Duration::from_secs(2);
/// The largest head of a request, and the buffer of a connection in each direction.
pub(super) const MAX_BUFFER_BYTES: usize = 64 * 1024;
/// The first byte of a TLS client.
const TLS_HANDSHAKE: u8 = 0x16;
const NOT_TLS: &[u8] = b"HTTP/1.1 400 Bad Request\r\ncontent-type: application/json\r\nconnection: close\r\n\r\n\
                         {\"error_code\":400,\"message\":\"This port has TLS: use https://\"}";

/// The services behind the listener.
pub(crate) trait Routes: Send + Sync + 'static {
    /// Logs `guest` in, and answers its request. The future is dropped if the client goes away.
    fn answer(
        &self,
        guest: &Guest<'_>,
        head: Head,
        body: Body,
    ) -> impl Future<Output = Result<Response, Refusal>> + Send;

    /// The media type of a refusal of a request for `path`.
    fn refusal_type(&self, path: &str) -> &'static str;

    /// Whether pages of the allowed origins may send this request.
    fn is_for_other_origins(&self, head: &Head) -> bool;
}

/// The parts that all connections share.
pub(super) struct Site<R> {
    pub(super) routes: R,
    pub(super) entrance: Arc<dyn Entrance>,
    pub(super) uses_tls: bool,
    pub(super) schemes: Vec<&'static str>,
    /// `None` if every client logs in, and so any name will do.
    pub(super) host_names: Option<Vec<String>>,
    /// The origin of `web.public.url`.
    pub(super) public_origin: Option<String>,
    /// `web.cors.allowed.origins`.
    pub(super) allowed_origins: Vec<String>,
    pub(super) memory: Memory,
}

impl<R: Routes> Site<R> {
    /// Serves a connection until it ends, or until `stop` changes and its request is answered.
    pub(super) async fn serve(
        &self,
        stream: TcpStream,
        place: &Place,
        mut stop: watch::Receiver<()>,
    ) -> io::Result<()> {
        stream.set_nodelay(true)?;
        let (mut address, local_address) = (stream.peer_addr()?, stream.local_addr()?);
        // ACLs name an IPv4 host also where the listener is bound to [::].
        address.set_ip(address.ip().to_canonical());
        let Secured { stream, certificate_name } = timeout(HANDSHAKE_TIMEOUT, self.secure(stream)).await??;
        let peer = Peer { address, local_address, certificate_name };
        let connection =
            Connection { site: self, place, guest: Guest::new(peer, &*self.entrance, &self.schemes, place) };
        let mut stream = Watched::new(stream, place, WRITE_TIMEOUT);
        let served = {
            let service = service_fn(|request| connection.answer(request));
            let mut builder = http1::Builder::new();
            builder.timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT).max_buf_size(MAX_BUFFER_BYTES);
            let mut serving = pin!(builder.serve_connection(TokioIo::new(&mut stream), service));
            tokio::select! {
                served = &mut serving => served,
                _ = stop.changed() => {
                    serving.as_mut().graceful_shutdown();
                    serving.await
                }
            }
        };
        drop(stop);
        // An idle client must learn of the end before it sends another request.
        stream.shutdown().await?;
        linger(stream).await;
        served.map_err(io::Error::other)
    }

    async fn secure(&self, mut stream: TcpStream) -> io::Result<Secured> {
        let (mut first, peer) = ([0], stream.peer_addr()?);
        if self.uses_tls && (stream.peek(&mut first).await? == 0 || first != [TLS_HANDSHAKE]) {
            stream.write_all(NOT_TLS).await?;
            stream.shutdown().await?;
            linger(stream).await;
            return Err(io::Error::other("the client does not speak TLS"));
        }
        let secured = self.entrance.secure(stream).await;
        secured.inspect_err(|error| tracing::info!(listener = "web.listener", %peer, %error, "TLS handshake failed"))
    }
}

async fn linger(mut stream: impl AsyncRead + Unpin) {
    // The connection is closed next, however this ends.
    let _ = timeout(LINGER, tokio::io::copy(&mut stream, &mut tokio::io::sink())).await;
}

struct Connection<'a, R> {
    site: &'a Site<R>,
    place: &'a Place,
    guest: Guest<'a>,
}

impl<R: Routes> Connection<'_, R> {
    async fn answer(&self, request: hyper::Request<Incoming>) -> Result<Response, Infallible> {
        self.place.note_activity();
        let refusal_type = self.site.routes.refusal_type(request.uri().path());
        let (head, body) = request.into_parts();
        let head = Head(head);
        let origin = cors::allowed_origin(&head.0, &self.site.allowed_origins);
        let origin = origin.filter(|_| self.site.routes.is_for_other_origins(&head));
        let outcome =
            AssertUnwindSafe(self.pass_on(head, body, origin.is_some())).catch_unwind().await.unwrap_or_else(|_| {
                Err(Refusal::new(
                    StatusCode::INTERNAL_SERVER_ERROR,
                    "The service has failed: the node's log tells where",
                ))
            });
        let mut response = outcome.unwrap_or_else(|refusal| refusal.response(refusal_type));
        // A page has its own form to sign in, which the browser's dialog for a challenge would cover.
        let is_page = || response.headers().get(CONTENT_TYPE).is_some_and(|it| it.as_bytes().starts_with(b"text/html"));
        if response.status() == StatusCode::UNAUTHORIZED && !is_page() {
            let challenges =
                self.site.schemes.iter().flat_map(|it| HeaderValue::try_from(format!("{it} realm=\"weir\"")));
            response.headers_mut().extend(challenges.map(|challenge| (WWW_AUTHENTICATE, challenge)));
        }
        response.headers_mut().insert(X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        response.headers_mut().entry(CACHE_CONTROL).or_insert(HeaderValue::from_static("no-store"));
        if let Some(origin) = origin {
            cors::share(&mut response, origin);
        }
        Ok(response)
    }

    async fn pass_on(&self, head: Head, body: Incoming, has_allowed_origin: bool) -> Result<Response, Refusal> {
        if let Some(names) = &self.site.host_names {
            browsers::check_host(&head.0, names)?;
        }
        if !has_allowed_origin {
            browsers::check_origin(&head.0, self.site.public_origin.as_deref())?;
        } else if let Some(response) = cors::preflight(&head.0) {
            return Ok(response);
        }
        let body = Body::new(&head.0.headers, body, self.site.memory.clone())?;
        self.site.routes.answer(&self.guest, head, body).await
    }
}
