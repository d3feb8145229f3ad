//! The one HTTP client, for every service that a node asks, such as the provider of tokens' keys and the bucket.
//!
//! Each service has a client with its own trust and its own pool of connections, built at its first request. Every
//! request must be safe to repeat: it is sent again if its connection ends without an answer, as a pooled one may. No
//! error holds a header, a body, a password, or the path or query of a URL.
//!
//! | file | owns |
//! |---|---|
//! | `proxies` | the choice between a proxy and a direct connection |
//! | `link_local` | the addresses that a node does not call for a user |
//! | `transfer` | requests and answers of many megabytes, which are streamed |
//! | `error` | the reasons why a request has no answer |

mod error;
mod link_local;
mod proxies;
mod transfer;

use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use std::{fmt, io};

use bytes::{Bytes, BytesMut};
use reqwest::header::{ACCEPT, AUTHORIZATION, CONTENT_LENGTH, HeaderMap, HeaderValue, LOCATION, TRANSFER_ENCODING};
use reqwest::{Client, Proxy, redirect};
use rustls::{ClientConfig, RootCertStore};
use tokio::time::timeout;

use crate::{SslKeys, TlsConfig};
pub use error::HttpError;
use link_local::JudgingResolver;
pub use link_local::{names_link_local, resolve_unless_link_local};
use proxies::Route;
pub use proxies::{Proxies, ProxySettings, proxy_url};
pub use reqwest::{Method, StatusCode, Url, header};
pub use transfer::Incoming;

/// Some firewalls refuse a request without one.
const USER_AGENT: &str = concat!("weir/", env!("CARGO_PKG_VERSION"));
/// The most redirections of one request, as in the JDK.
const MAX_REDIRECTIONS: usize = 20;
/// The most connections that are kept for later requests to one host, unless the service asks for more.
const MAX_IDLE_CONNECTIONS: usize = 2;
/// Time after which such a connection is not used again. Servers and firewalls forget idle ones.
const IDLE_TIMEOUT: Duration = Duration::from_secs(20);

const UNUSABLE_PROXY: &str = "HTTPS_PROXY names no usable proxy: write http://host:port, or list the host in NO_PROXY";

/// The bounds of a request.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// For the body of the answer.
    pub max_body_bytes: usize,
    /// For the whole request, with its redirections and the body of its answer.
    pub timeout: Duration,
}

/// A request for JSON. Its `Debug` shows only the method, because the rest may hold a token.
pub struct Request {
    /// The method.
    pub method: Method,
    /// A URL of `http` or `https`.
    pub url: Url,
    /// Headers beside `User-Agent`, and beside an `Accept` for JSON unless they have their own.
    pub headers: HeaderMap,
    /// The body, if the method has one.
    pub body: Option<Bytes>,
}

impl fmt::Debug for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request").field("method", &self.method).finish_non_exhaustive()
    }
}

/// An answer, of any status.
pub struct Response {
    /// The status.
    pub status: StatusCode,
    /// The whole body.
    pub body: Bytes,
    /// The headers.
    pub headers: HeaderMap,
}

impl fmt::Debug for Response {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Response").field("status", &self.status).finish_non_exhaustive()
    }
}

/// A kind of request, as the choice of a route sees it.
trait Exchange: Sync {
    type Answer: Send;

    fn url(&self) -> &Url;

    fn has_credentials(&self) -> bool;

    /// Sends the request with `client`.
    fn over(&self, client: &Client, limits: Limits) -> impl Future<Output = Result<Self::Answer, HttpError>> + Send;
}

impl Exchange for Request {
    type Answer = Response;

    fn url(&self) -> &Url {
        &self.url
    }

    fn has_credentials(&self) -> bool {
        self.headers.contains_key(AUTHORIZATION)
    }

    async fn over(&self, client: &Client, limits: Limits) -> Result<Response, HttpError> {
        let mut repeats = 0..MAX_IDLE_CONNECTIONS;
        let response = loop {
            let mut sent = client.request(self.method.clone(), self.url.clone()).headers(self.headers.clone());
            if let Some(body) = &self.body {
                sent = sent.body(body.clone());
            }
            if !self.headers.contains_key(ACCEPT) {
                sent = sent.header(ACCEPT, "application/json");
            }
            match sent.send().await {
                Ok(response) => break response,
                // The server may have closed a pooled connection while the request was on its way.
                Err(error) if error.is_request() && !error.is_connect() && repeats.next().is_some() => {}
                Err(error) => return Err(error.into()),
            }
        };
        read(response, limits.max_body_bytes).await
    }
}

/// The client of one service.
#[derive(Debug)]
pub struct HttpClient {
    limits: Limits,
    max_idle_connections: usize,
    refuses_link_local: bool,
    connect_timeout: Option<Duration>,
    /// Takes the place of the host of every URL.
    socket: Option<PathBuf>,
    /// Without it, no server is trusted.
    tls: Option<TlsConfig>,
    proxies: Proxies,
    direct: OnceLock<Client>,
    proxied: OnceLock<Client>,
}

impl HttpClient {
    /// A client for the hosts that URLs name.
    pub fn new(tls: Option<TlsConfig>, proxies: Proxies, limits: Limits) -> Self {
        let (direct, proxied) = Default::default();
        let max_idle_connections = MAX_IDLE_CONNECTIONS;
        Self {
            limits,
            max_idle_connections,
            refuses_link_local: false,
            connect_timeout: None,
            socket: None,
            tls,
            proxies,
            direct,
            proxied,
        }
    }

    /// Keeps up to this many connections to a host, for a service that gets many requests at once.
    pub fn keeping_idle(self, max_idle_connections: usize) -> Self {
        Self { max_idle_connections, ..self }
    }

    /// Sets whether link-local addresses and metadata services are refused, for a service whose URL a user names.
    pub fn refusing_link_local(self, refuses_link_local: bool) -> Self {
        Self { refuses_link_local, ..self }
    }

    /// Bounds the time to connect, so that a host that drops packets is not taken for a slow one.
    pub fn connecting_within(self, timeout: Duration) -> Self {
        Self { connect_timeout: Some(timeout), ..self }
    }

    /// A client for the server on a Unix socket.
    pub fn on_socket(path: PathBuf, limits: Limits) -> Self {
        Self { socket: Some(path), ..Self::new(None, Proxies::default(), limits) }
    }

    /// Whether the server is on a Unix socket.
    pub fn is_on_socket(&self) -> bool {
        self.socket.is_some()
    }

    /// Sends `request`. A redirection is an answer like any other, so headers and body reach no other server.
    pub async fn send(&self, request: &Request) -> Result<Response, HttpError> {
        self.send_bounded(request, self.limits.max_body_bytes).await
    }

    /// Like [`Self::send`], with another limit on the body of the answer.
    pub async fn send_bounded(&self, request: &Request, max_body_bytes: usize) -> Result<Response, HttpError> {
        self.in_time(self.by_its_route(request, Limits { max_body_bytes, ..self.limits })).await
    }

    /// Fetches `url` without credentials, and follows redirections. It never goes from `https` to `http`.
    pub async fn get(&self, url: &Url) -> Result<Response, HttpError> {
        let mut request = Request { method: Method::GET, url: url.clone(), headers: HeaderMap::new(), body: None };
        self.in_time(async {
            for _ in 0..=MAX_REDIRECTIONS {
                request.url = without_credentials(request.url.clone());
                let response = self.by_its_route(&request, self.limits).await?;
                match response.headers.get(LOCATION).filter(|_| response.status.is_redirection()) {
                    Some(location) => request.url = redirected(&request.url, location)?,
                    None => return Ok(response),
                }
            }
            Err(HttpError::Redirection("the redirections do not end"))
        })
        .await
    }

    async fn in_time(&self, answer: impl Future<Output = Result<Response, HttpError>>) -> Result<Response, HttpError> {
        timeout(self.limits.timeout, answer).await.unwrap_or(Err(HttpError::Late(self.limits.timeout)))
    }

    async fn by_its_route<E: Exchange>(&self, request: &E, limits: Limits) -> Result<E::Answer, HttpError> {
        if self.refuses_link_local && names_link_local(request.url()) {
            return Err(HttpError::LinkLocal);
        }
        let (uses_proxy, route) = match self.proxies.route(request.url()) {
            Route::Direct => return request.over(self.client(false)?, limits).await,
            Route::DirectOrProxy => return self.directly_if_possible(request, limits).await,
            Route::Unusable => return Err(HttpError::Connect(io::Error::other(UNUSABLE_PROXY))),
            Route::Exempt => (false, "without the proxy"),
            Route::Proxy => (true, "through the proxy"),
            Route::ProxyOfVariable => (true, "through HTTPS_PROXY; NO_PROXY names hosts that need no proxy"),
        };
        request.over(self.client(uses_proxy)?, limits).await.map_err(|error| error.on_route(route))
    }

    /// Remembers no route: a proxy's own page, as for an unknown host, cannot be told from the server's answer.
    async fn directly_if_possible<E: Exchange>(&self, request: &E, limits: Limits) -> Result<E::Answer, HttpError> {
        match request.over(self.client(false)?, limits).await {
            Err(error @ HttpError::Connect(_)) if request.has_credentials() => {
                Err(error.on_route("without HTTP_PROXY, which gets no token"))
            }
            Err(error @ HttpError::Connect(_)) => request.over(self.client(true)?, limits).await.or(Err(error)),
            outcome => outcome,
        }
    }

    fn client(&self, uses_proxy: bool) -> Result<&Client, HttpError> {
        let built = if uses_proxy { &self.proxied } else { &self.direct };
        if let Some(client) = built.get() {
            return Ok(client);
        }
        let tls = self.tls.as_ref().map_or_else(trusting_no_server, |tls| Ok(ClientConfig::clone(&tls.current())))?;
        let mut builder = Client::builder()
            .tls_backend_preconfigured(tls)
            .user_agent(USER_AGENT)
            .redirect(redirect::Policy::none())
            .pool_max_idle_per_host(self.max_idle_connections)
            .pool_idle_timeout(IDLE_TIMEOUT)
            .no_proxy();
        if let Some(timeout) = self.connect_timeout {
            builder = builder.connect_timeout(timeout);
        } else if uses_proxy || self.proxies.of_scheme("http").is_some() {
            // The rest of the time is for the other route, or for an error that names the proxy.
            builder = builder.connect_timeout(self.limits.timeout / 2);
        }
        if uses_proxy {
            let proxies = self.proxies.clone();
            builder = builder.proxy(Proxy::custom(move |url| proxies.of_scheme(url.scheme()).cloned()));
        } else if self.refuses_link_local {
            builder = builder.dns_resolver(JudgingResolver);
        }
        if let Some(socket) = &self.socket {
            builder = builder.unix_socket(socket.clone());
        }
        let client = builder.build()?;
        Ok(built.get_or_init(|| client))
    }
}

async fn read(mut response: reqwest::Response, max_bytes: usize) -> Result<Response, HttpError> {
    let mut body = BytesMut::new();
    let has_length = [CONTENT_LENGTH, TRANSFER_ENCODING].iter().any(|name| response.headers().contains_key(name));
    loop {
        let chunk = match response.chunk().await {
            Ok(Some(chunk)) => chunk,
            Ok(None) => break,
            // Such a body ends with its connection, which many servers close without the alert that ends TLS.
            Err(_) if !has_length && is_whole(&body) => break,
            Err(_) => return Err(HttpError::BrokenOff),
        };
        if body.len() + chunk.len() > max_bytes {
            return Err(HttpError::TooLong(max_bytes));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(Response { status: response.status(), body: body.freeze(), headers: std::mem::take(response.headers_mut()) })
}

/// Whether `body` is empty, so that the status says all, or a complete JSON document.
fn is_whole(body: &[u8]) -> bool {
    body.is_empty() || serde_json::from_slice::<serde::de::IgnoredAny>(body).is_ok()
}

/// The URL to which an answer for `url` sends the client.
fn redirected(url: &Url, location: &HeaderValue) -> Result<Url, HttpError> {
    let next = url.join(&String::from_utf8_lossy(location.as_bytes()));
    let next = next.map_err(|_| HttpError::Redirection("a redirection names no valid URL"))?;
    match (url.scheme(), next.scheme()) {
        (_, "https") | ("http", "http") => Ok(next),
        (_, "http") => Err(HttpError::Redirection("a redirection from https to http is not followed")),
        _ => Err(HttpError::Redirection("a redirection to another protocol than HTTP is not followed")),
    }
}

/// `url` without user and password. The JDK does not send them either.
fn without_credentials(mut url: Url) -> Url {
    // They fail only for a URL that can have neither.
    let _ = (url.set_password(None), url.set_username(""));
    url
}

/// `text`, if it is a URL of `http` or `https`.
pub fn http_url(text: &str) -> Option<Url> {
    Url::parse(text).ok().filter(|url| matches!(url.scheme(), "http" | "https"))
}

fn trusting_no_server() -> Result<ClientConfig, HttpError> {
    let builder = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let builder = builder.with_safe_default_protocol_versions().map_err(|error| HttpError::Tls(error.to_string()))?;
    Ok(builder.with_root_certificates(RootCertStore::empty()).with_no_client_auth())
}

/// The file with the authorities that this system trusts, if it has one.
pub fn system_authorities() -> Option<String> {
    authorities(std::env::var("SSL_CERT_FILE").ok())
}

/// An empty `variable` counts as unset: Compose and Helm pass one on for a value that nobody gave.
fn authorities(variable: Option<String>) -> Option<String> {
    let found = || SslKeys::SYSTEM_AUTHORITIES.into_iter().find(|path| Path::new(path).exists()).map(str::to_owned);
    variable.filter(|file| !file.is_empty()).or_else(found)
}

#[cfg(test)]
mod tests;
