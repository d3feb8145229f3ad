//! The reasons why a request has no answer, in words that hold no URL.

use std::error::Error;
use std::io;
use std::time::Duration;

/// The reason why a request has no answer.
#[derive(Debug, thiserror::Error)]
pub enum HttpError {
    /// No connection was made.
    #[error("{0}")]
    Connect(io::Error),
    /// The address is refused, and was not dialled.
    #[error("the address is link-local, or that of a cloud's metadata service")]
    LinkLocal,
    /// The TLS handshake failed.
    #[error("{0}")]
    Tls(String),
    /// The server closed the connection, or does not speak HTTP.
    #[error("{0}")]
    Protocol(String),
    /// A redirection is not followed.
    #[error("{0}")]
    Redirection(&'static str),
    /// The connection ended within the body.
    #[error("the answer is incomplete")]
    BrokenOff,
    /// The body of a streamed answer has stopped, or arrives too slowly.
    #[error("the answer stalls")]
    Stalled,
    /// The body exceeds its limit.
    #[error("the answer is longer than {0} bytes")]
    TooLong(usize),
    /// The time limit has passed.
    #[error("no answer within {0:?}")]
    Late(Duration),
}

impl HttpError {
    /// Adds the route that was taken to the error of a connection.
    pub(super) fn on_route(self, route: &str) -> Self {
        match self {
            Self::Connect(error) => Self::Connect(io::Error::new(error.kind(), format!("{error} ({route})"))),
            Self::Tls(cause) => Self::Tls(format!("{cause} ({route})")),
            Self::Protocol(cause) => Self::Protocol(format!("{cause} ({route})")),
            other => other,
        }
    }
}

impl From<reqwest::Error> for HttpError {
    fn from(error: reqwest::Error) -> Self {
        let error = error.without_url();
        let outermost: &(dyn Error + 'static) = &error;
        let causes = || std::iter::successors(Some(outermost), |error| cause(*error));
        let text = causes().last().unwrap_or(outermost).to_string();
        if causes().any(|cause| matches!(cause.downcast_ref::<Self>(), Some(Self::LinkLocal))) {
            return Self::LinkLocal;
        }
        if !error.is_connect() {
            return Self::Protocol(text);
        }
        if causes().any(|cause| cause.is::<rustls::Error>()) {
            return Self::Tls(text);
        }
        let kind = causes().filter_map(|cause| cause.downcast_ref::<io::Error>()).last().map(io::Error::kind);
        Self::Connect(io::Error::new(kind.unwrap_or(io::ErrorKind::Other), text))
    }
}

/// The source of `error`. That of an `io::Error` would skip the error that it wraps.
fn cause<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    match error.downcast_ref::<io::Error>() {
        Some(error) => Some(error.get_ref()?),
        None => error.source(),
    }
}
