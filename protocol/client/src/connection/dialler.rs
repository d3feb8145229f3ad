//! Another way to a broker than TCP and a login, for a client that runs inside a node.

use std::fmt;
use std::pin::Pin;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::Instant;

use crate::{Address, ClientError};

/// The half of a socket that answers come from.
pub type Reader = Box<dyn AsyncRead + Send + Unpin>;
/// The half of a socket that takes requests.
pub type Writer = Box<dyn AsyncWrite + Send + Unpin>;
/// A dial that has not ended.
pub type Dialling<'a> = Pin<Box<dyn Future<Output = Result<Socket, ClientError>> + Send + 'a>>;

/// Opens the sockets of a client: see [`ClientConfig::dialler`](crate::ClientConfig::dialler).
pub trait Dialler: fmt::Debug + Send + Sync {
    /// Opens a socket to the broker at `address`.
    fn dial<'a>(&'a self, address: &'a Address) -> Dialling<'a>;
}

/// A socket to a broker that knows who the client is, and waits for its next request.
pub struct Socket {
    /// The half that answers come from.
    pub reader: Reader,
    /// The half that takes requests.
    pub writer: Writer,
    /// The time from which it must take no new request, if its session is limited.
    pub usable_until: Option<Instant>,
}

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Socket").field("usable_until", &self.usable_until).finish_non_exhaustive()
    }
}
