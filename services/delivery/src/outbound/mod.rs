//! Requests to an address that a user has named. Link-local addresses are refused, no redirection is followed, and each
//! answer is bounded in time and size. No error shows a secret, or more of a URL than its origin.
//!
//! | file | owns |
//! |---|---|
//! | `login` | tokens, passwords and API keys |
//! | `aws` | SigV4, and the endpoints for which the node's own credentials sign |

mod aws;
mod login;

use std::time::Duration;

use tokio::time::timeout;
use weir_client::TlsConfig;
use weir_client::http::{self, HttpClient, HttpError, Limits, Request, Response, Url};

use crate::halt::Halt;
use crate::job::Node;
pub use aws::aws_host;
pub(crate) use aws::{aws_catalog, aws_region};
pub(crate) use login::Login;

const MAX_CONNECT_TIME: Duration = Duration::from_secs(10);
/// Longest wait of a command for DNS. A name that has no address yet is accepted.
const MAX_LOOKUP_TIME: Duration = Duration::from_secs(2);
/// The pool grows only to the number of calls at once.
const MAX_IDLE_CONNECTIONS: usize = 1000;

/// The client of one delivery.
pub(crate) struct Outbound {
    http: HttpClient,
    login: Login,
    max_answer_bytes: usize,
}

impl Outbound {
    /// A client that trusts the CAs of `ca_pem`, or else those of the system.
    pub(crate) fn new(node: &Node, ca_pem: Option<&str>, login: Login, limits: Limits) -> Result<Self, Halt> {
        let http = client(node, ca_pem, limits)?.keeping_idle(MAX_IDLE_CONNECTIONS);
        Ok(Self { http, login, max_answer_bytes: limits.max_body_bytes })
    }

    /// Sends `request` with the login, and returns an answer of any status. The request is repeated if its connection ends
    /// without an answer.
    pub(crate) async fn send(&self, request: Request) -> Result<Response, Unanswered> {
        self.send_bounded(request, self.max_answer_bytes).await
    }

    /// Like [`Self::send`], with a lower limit on the body of the answer.
    pub(crate) async fn send_bounded(&self, mut request: Request, max_bytes: usize) -> Result<Response, Unanswered> {
        self.login.apply(&mut request).await.map_err(|halt| Unanswered { halt, exceeds_limit: false })?;
        let answer = self.http.send_bounded(&request, max_bytes.min(self.max_answer_bytes)).await;
        answer.map_err(|error| Unanswered::new(&request.url, &error))
    }
}

/// A request without an answer. The server may have acted on it.
pub(crate) struct Unanswered {
    pub(crate) halt: Halt,
    /// Whether the answer was late or too long, so that a smaller request may succeed.
    pub(crate) exceeds_limit: bool,
}

impl Unanswered {
    fn new(url: &Url, error: &HttpError) -> Self {
        let (fault, next) = match error {
            HttpError::LinkLocal => {
                ("is rejected", "name another address, or set delivery.allow.link.local on the nodes")
            }
            HttpError::Connect(_) => {
                ("cannot be reached", "start it, or correct the address with `weir delivery alter`")
            }
            HttpError::Tls(_) => ("fails in the TLS handshake", "check its certificate; a private CA needs --ca-file"),
            HttpError::Late(_) | HttpError::Stalled => ("is slow", "see its log and its load"),
            HttpError::Protocol(_) | HttpError::Redirection(_) | HttpError::BrokenOff | HttpError::TooLong(_) => {
                ("gives no usable answer", "see its log, and check the address")
            }
        };
        let halt = Halt::wait(format!("{} {fault} ({error})", origin(url)), next);
        Self { halt, exceeds_limit: matches!(error, HttpError::Late(_) | HttpError::TooLong(_)) }
    }
}

impl From<Unanswered> for Halt {
    fn from(unanswered: Unanswered) -> Self {
        unanswered.halt
    }
}

/// The bare client, for a caller that signs and streams its requests itself.
pub(crate) fn client(node: &Node, ca_pem: Option<&str>, limits: Limits) -> Result<HttpClient, Halt> {
    Ok(HttpClient::new(trust(ca_pem)?, node.proxies()?, limits)
        .refusing_link_local(!node.host.settings().allows_link_local)
        .connecting_within(MAX_CONNECT_TIME.min(limits.timeout / 2)))
}

/// Refuses at `create` or `alter` an address that every request would refuse. It opens no connection.
pub(crate) async fn judge(node: &Node, url: &Url) -> Result<(), String> {
    if node.host.settings().allows_link_local {
        return Ok(());
    }
    let mut is_refused = http::names_link_local(url);
    if let (false, Some(name)) = (is_refused, url.domain()) {
        let answer = timeout(MAX_LOOKUP_TIME, http::resolve_unless_link_local(name)).await;
        is_refused = matches!(answer, Ok(Err(HttpError::LinkLocal)));
    }
    if is_refused { Err(Unanswered::new(url, &HttpError::LinkLocal).halt.to_string()) } else { Ok(()) }
}

/// Parses a URL of `http` or `https`.
pub(crate) fn url(text: &str) -> Result<Url, Halt> {
    http::http_url(text).ok_or_else(|| Halt::stop("the address is no valid URL", "check its host and its port"))
}

/// Scheme, host and port: the part of a URL that may be shown.
pub(crate) fn origin(url: &Url) -> String {
    url.origin().ascii_serialization()
}

fn trust(ca_pem: Option<&str>) -> Result<Option<TlsConfig>, Halt> {
    let Some(pem) = ca_pem else {
        // A system without authorities can still call `http`. A handshake then fails, with a hint at --ca-file.
        let pem = http::system_authorities().and_then(|file| std::fs::read(file).ok());
        return Ok(pem.and_then(|pem| TlsConfig::with_ca_pem(&pem).ok()));
    };
    let tls = TlsConfig::with_ca_pem(pem.as_bytes());
    tls.map(Some).map_err(|error| Halt::stop(error, "give --ca-file the CA's certificate in PEM"))
}
