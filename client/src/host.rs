//! The traits by which services reach the node that they run in. The broker implements them, so that neither imports
//! the other.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use weir_protocol::acl::Operation;
use weir_protocol::ids::BrokerId;
use weir_protocol::troubles::Trouble;

use crate::ClientConfig;
use crate::address::Address;
use crate::http::Url;

/// The topic of the schema registry.
pub const SCHEMAS_TOPIC: &str = "_schemas";
/// The topic key by which the registry marks a [`SCHEMAS_TOPIC`] that it has created. The value is a version.
pub const REGISTRY_FORMAT_KEY: &str = "schema.registry.format";
/// The `client.id` of the registry and of records over HTTP, for quotas and the audit log.
pub const HTTP_CLIENT_ID: &str = "weir-http";
/// The `client.id` of the console.
pub const CONSOLE_CLIENT_ID: &str = "weir-console";

/// A running node.
pub trait Host: Send + Sync + 'static {
    /// The id of its cluster.
    fn cluster_id(&self) -> Arc<str>;

    /// The settings of a client that is the node itself. Other brokers give it the rights of the node's principal.
    fn own_client(&self) -> ClientConfig;

    /// The address of a broker for applications: that of the listener whose security the web listener has. The clients of
    /// services are told the address for other brokers. `None` if it has no such listener, or tells each client another address.
    fn client_address(&self, broker: BrokerId) -> Option<Address>;

    /// The settings of the schema registry, which an operator may change at any time.
    fn registry_settings(&self) -> RegistrySettings;

    /// Shows a lasting problem in the log and in `weir health`. `None` ends the one with this key.
    fn report(&self, key: &'static str, trouble: Option<Trouble>);
}

/// The `schema.registry.*` keys.
#[derive(Clone, Copy, Debug)]
pub struct RegistrySettings {
    /// Whether the registry writes to a `_schemas` that it has not created.
    pub adopts_topic: bool,
    /// The most memory for stored schemas.
    pub max_bytes: usize,
}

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

/// The `console.*` keys, and the node's part in signing in.
pub struct ConsoleSetup {
    /// The address of the overview.
    pub url: String,
    /// `console.mode`.
    pub mode: ConsoleMode,
    /// Whether users have passwords.
    pub takes_passwords: bool,
    /// The authorization endpoint of the OAuth provider, with `client_id` and `scope`.
    pub provider: Option<Url>,
    /// The sessions.
    pub sessions: Arc<dyn Sessions>,
}

/// The values of `console.mode`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsoleMode {
    /// Users do all that their rights allow.
    ReadWrite,
    /// Users change nothing.
    ReadOnly,
    /// The operator has switched it off.
    Off,
    /// The key is not set, and other machines reach the listener without a login. The console is off.
    Withheld,
}

/// The sessions of the console. Each lives in a cookie that every node accepts.
pub trait Sessions: Send + Sync + 'static {
    /// Checks `proof`, and returns the value of the cookie. A refusal is recorded and delayed like one of SASL.
    fn begin<'a>(&'a self, peer: &'a Peer, proof: Proof<'a>) -> BoxFuture<'a, Result<String, SignInError>>;

    /// The session in `cookie`, unless it has ended. If the user `is_active`, its time of idleness begins anew.
    fn resume(&self, peer: &Peer, cookie: &str, is_active: bool) -> Option<Resumed>;

    /// Tells the audit log of something that `caller` has done or read.
    fn note(&self, caller: &dyn Caller, detail: &str);
}

/// A user's means to sign in.
pub enum Proof<'a> {
    /// The fields of the form.
    Password {
        /// The user's name.
        user: &'a str,
        /// Its password of SCRAM or PLAIN.
        password: &'a str,
    },
    /// The outcome of OAuth's code flow.
    Code {
        /// The provider's authorization code.
        code: &'a str,
        /// The secret of PKCE (RFC 7636).
        verifier: &'a str,
        /// The address to which the provider has sent the browser.
        redirect_uri: &'a str,
    },
    /// The ticket in a link from `weir console`.
    Ticket(&'a str),
}

/// The reason why no session has begun, in sentences for the user.
#[derive(Debug)]
pub enum SignInError {
    /// The proof does not hold.
    Refused(String),
    /// The provider or another node has not answered.
    Unavailable(String),
}

/// A session that holds.
pub struct Resumed {
    /// Its user, who stays logged in until the session ends.
    pub caller: Arc<dyn Caller>,
    /// The next value of the cookie, if the session was prolonged.
    pub renewed: Option<String>,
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

/// The subject of an ACL.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Resource<'a> {
    /// A topic, which need not exist.
    Topic(&'a str),
    /// A group.
    Group(&'a str),
    /// A transactional id.
    TransactionalId(&'a str),
    /// The cluster.
    Cluster,
}

/// A client that has logged in, or the anonymous one of a listener without logins.
pub trait Caller: Send + Sync + 'static {
    /// The name of its principal, without `User:`.
    fn name(&self) -> &str;

    /// Its address. ACLs may depend on the host.
    fn address(&self) -> SocketAddr;

    /// Whether its login still holds. A token expires, and a password may be changed.
    fn is_logged_in(&self) -> bool;

    /// Whether the ACLs allow it this. Records nothing, so it suits the filter of a list.
    fn may(&self, operation: Operation, resource: Resource<'_>) -> bool;

    /// Like [`Self::may`], and tells the audit log.
    fn authorise(&self, operation: Operation, resource: Resource<'_>) -> bool;

    /// Tells the audit log of a change that it has made.
    fn note_change(&self, detail: &str);

    /// The settings of a Kafka client that acts for it, under its ACLs and quotas.
    fn client(&self) -> ClientConfig;
}
