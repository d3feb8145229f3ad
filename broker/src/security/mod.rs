//! Which client is who, and may do what: logins, principals, the authoriser, and the audit log.
//!
//! Reads no setting and knows no connection: `security_settings` builds these parts, and `gate` leads a connection
//! through its login. Asks nothing by itself: the handler of each API asks (`Call::authorise`), where Kafka does, and
//! answers a refusal.

pub(crate) mod access;
mod acl_authoriser;
pub(crate) mod audit;
mod authoriser;
mod decisions;
mod delegation;
pub(crate) mod gate;
mod principal;
mod resource;
pub(crate) mod sasl;
pub(crate) mod sealed_settings;
mod sealing;
mod session;
pub(crate) mod settings;
pub mod tls;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

pub(crate) use acl_authoriser::AclAuthoriser;
pub(crate) use authoriser::{Asker, Authoriser};
pub(crate) use delegation::DelegationTokens;
pub(crate) use principal::Principal;
pub(crate) use resource::Resource;
pub(crate) use sealing::SealingKey;
pub(crate) use session::{Expiry, Progress, Session, WithSession};
pub(crate) use weir_protocol::acl::{Operation, ResourceType};

/// The security of one node.
#[derive(Debug)]
pub(crate) struct Security {
    /// Decides what clients may do; without one, everything is allowed.
    pub(crate) authoriser: Option<Arc<dyn Authoriser>>,
    pub(crate) logins: sasl::Logins,
    pub(crate) audit: audit::Audit,
    pub(crate) counters: Counters,
}

/// Events since the start.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) logins: AtomicU64,
    pub(crate) failed_logins: AtomicU64,
    pub(crate) denials: AtomicU64,
}
