//! The security state of one connection: its principal, the progress of its login, and earlier decisions.
//!
//! ```text
//! AwaitsHandshake --SaslHandshake--> Exchanging --last SaslAuthenticate--> LoggedIn
//!                                        ^--------SaslHandshake (KIP-368)------'
//! ```
//!
//! A connection without SASL is `LoggedIn` from its start. The principal is set once, and a later login must repeat it.
//! A broker's connection may then act for a user, once and for good: from there on it has only that user's rights.

use std::cell::{Cell, OnceCell, RefCell};
use std::net::{IpAddr, SocketAddr};

use tokio::sync::Notify;
use tokio::time::Instant;
use weir_protocol::sasl::Mechanism;

use super::audit::Seen;
use super::decisions::Decisions;
use super::revocation::Basis;
use super::sasl::Exchange;
use super::{Asker, Principal};
use crate::net::{ConnectionContext, InProcessClient, User};

/// A handler's state of a connection, which includes the session.
pub(crate) trait WithSession: 'static {
    /// The state of a new connection.
    fn new(session: Session) -> Self;

    fn session(&self) -> &Session;
}

/// The state.
#[derive(Debug)]
pub struct Session {
    principal: OnceCell<Principal>,
    /// The principal and the address of the user for whom a service makes the requests.
    user: OnceCell<Box<(Principal, SocketAddr)>>,
    is_node: Cell<bool>,
    is_by_delegation_token: Cell<bool>,
    pub basis: RefCell<Basis>,
    /// Notified when a later login has replaced the basis.
    pub(super) renewed: Notify,
    /// Whether the client has sent Fetch or ShareFetch, whose answer may have records that were written after the request.
    pub(crate) has_fetched: Cell<bool>,
    pub(crate) progress: RefCell<Progress>,
    decisions: Decisions,
    /// The events that the audit log has of this connection.
    pub(crate) audited: Seen,
}

/// The progress of a login.
#[derive(Debug)]
pub(crate) enum Progress {
    /// The client has not chosen a mechanism.
    AwaitsHandshake {
        /// Number of its ApiVersions requests.
        api_versions: u8,
    },
    /// The client's next message belongs to this exchange.
    Exchanging {
        exchange: Box<Exchange>,
        /// Whether messages are bare frames (SaslHandshake version 0), rather than SaslAuthenticate requests.
        is_bare: bool,
        /// The time of the handshake.
        began: Instant,
    },
    /// A message is being checked, or the login has failed. No request is taken.
    Stopped,
    /// Requests are taken.
    LoggedIn(Option<Expiry>),
}

/// The end of a session that is limited.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Expiry {
    /// The time from which any request but SaslHandshake closes the connection.
    pub(crate) at: Instant,
    /// The time from which the client may log in again.
    pub(crate) renewable_from: Instant,
    /// The mechanism that it must use then.
    pub(crate) mechanism: Mechanism,
}

impl Session {
    /// The session of a new connection. Without SASL, its principal has the name in the client's certificate, if any.
    pub fn of(context: &ConnectionContext) -> Self {
        if context.security_protocol.uses_sasl() {
            return Self::new(OnceCell::new(), Progress::AwaitsHandshake { api_versions: 0 });
        }
        let certificate_name = context.certificate_name.as_deref();
        let principal = certificate_name.map_or_else(|| Principal::ANONYMOUS.clone(), Principal::user);
        let session = Self::new(principal.into(), Progress::LoggedIn(None));
        match context.in_process.as_deref() {
            Some(InProcessClient::Node) => session.act_as_node(),
            Some(InProcessClient::User(user)) => session.act_for(user),
            None => {}
        }
        session
    }

    fn new(principal: OnceCell<Principal>, progress: Progress) -> Self {
        let (decisions, audited) = Default::default();
        Self {
            principal,
            user: OnceCell::new(),
            is_node: Cell::new(false),
            is_by_delegation_token: Cell::new(false),
            basis: RefCell::default(),
            renewed: Notify::new(),
            has_fetched: Cell::new(false),
            progress: progress.into(),
            decisions,
            audited,
        }
    }

    /// The client's identity; anonymous before its login.
    pub fn principal(&self) -> &Principal {
        self.user.get().map(|user| &user.0).or(self.principal.get()).unwrap_or(Principal::ANONYMOUS)
    }

    /// The client, as the list of changes names it. A client chooses its own id, of any length.
    pub(crate) fn actor(&self, client_id: &str) -> weir_private::undo::Actor {
        const MAX_CLIENT_ID_CHARS: usize = 255;
        let client_id = client_id.chars().take(MAX_CLIENT_ID_CHARS).collect();
        weir_private::undo::Actor { user: self.principal().name().to_owned(), client_id }
    }

    /// The user that has logged in, also if the connection acts for another.
    pub fn login_name(&self) -> &str {
        self.principal.get().unwrap_or(Principal::ANONYMOUS).name()
    }

    /// The client's address: that of the user for whom a service acts, or else that of the connection.
    pub fn address(&self, context: &ConnectionContext) -> SocketAddr {
        self.user.get().map_or(context.peer_address, |user| user.1)
    }

    /// Whether the client is this node itself, inside its process, or the deliveries of another. No ACL, quota or limit
    /// applies to it, and the audit log leaves it out.
    pub(crate) fn is_node(&self) -> bool {
        self.is_node.get()
    }

    /// Makes all further requests those of a node.
    pub(crate) fn act_as_node(&self) {
        self.is_node.set(true);
    }

    /// Whether a service makes the requests for a user.
    pub fn acts_for_user(&self) -> bool {
        self.user.get().is_some()
    }

    /// Whether the peer is a node or one of its services, and not a user's own client.
    pub fn is_internal(&self) -> bool {
        self.acts_for_user() || self.is_node()
    }

    /// Makes all further requests those of `user`. Has no effect if the connection acts for a user already.
    pub fn act_for(&self, user: &User) {
        self.user.get_or_init(|| Box::new((Principal::user(&user.name), user.address)));
        self.decisions.clear();
        self.audited.clear();
    }

    /// Whether the first login is still to succeed.
    pub(crate) fn awaits_login(&self) -> bool {
        self.principal.get().is_none()
    }

    /// Whether the client has ever logged in with a delegation token on this connection.
    pub fn is_by_delegation_token(&self) -> bool {
        self.is_by_delegation_token.get()
    }

    /// The time at which the client must have logged in again, if its session is limited.
    pub fn expires_at(&self) -> Option<Instant> {
        if let Progress::LoggedIn(Some(expiry)) = &*self.progress.borrow() { Some(expiry.at) } else { None }
    }

    /// Completes a login. Returns false, and changes nothing, if an earlier one was of another principal.
    pub(crate) fn log_in(&self, principal: &Principal, is_by_delegation_token: bool, expiry: Option<Expiry>) -> bool {
        if self.principal.get_or_init(|| principal.clone()) != principal {
            return false;
        }
        self.is_by_delegation_token.set(self.is_by_delegation_token.get() || is_by_delegation_token);
        self.progress.replace(Progress::LoggedIn(expiry));
        true
    }

    /// The client, as the authoriser sees it.
    pub(crate) fn asker(&self, host: IpAddr) -> Asker<'_> {
        Asker { principal: self.principal(), host, decisions: (!self.awaits_login()).then_some(&self.decisions) }
    }
}
