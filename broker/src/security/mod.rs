//! Authentication and authorisation: logins, principals, the authoriser, and the audit log.
//!
//! `settings` builds these parts from the configuration, and `gate` leads a connection through its login. Nothing here
//! checks a request by itself: the handler of each API asks (`Call::authorise`), where Kafka does, and answers a refusal.
//!
//! # From a connection to a decision
//!
//! 1. `net/pending_login.rs` bounds a new connection until its TLS handshake and its login have ended. `gate` takes its
//!    SASL requests, and passes nothing else but ApiVersions.
//! 2. `sasl` checks the messages against the credentials in the image. The principal goes into the connection's
//!    `Session`. `revocation.rs` ends the connection when that credential is deleted, is changed or expires.
//! 3. A handler calls `Call::authorise`. `acl_authoriser.rs` decides by the ACLs in the image, and the connection keeps
//!    the decision until they change. `access.rs` tells the audit log, and `refusals.rs` keeps the last denials.
//! 4. A change that is forwarded to the active controller is not authorised again: `peers/quorum/listener.rs` takes it
//!    only from a principal with ClusterAction.

pub mod access;
mod acl_authoriser;
pub mod audit;
mod authoriser;
mod decisions;
mod delegation;
pub mod gate;
mod principal;
pub(crate) mod refusals;
mod reserved;
mod resource;
mod revocation;
pub mod sasl;
pub mod sealed_settings;
mod sealing;
mod session;
pub mod settings;
pub mod tls;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use weir_protocol::own_topics::{DELIVERIES_TOPIC, USAGE_TOPIC};

pub(crate) use acl_authoriser::AclAuthoriser;
pub use authoriser::{Asker, Authoriser};
pub use delegation::DelegationTokens;
pub use principal::Principal;
pub use resource::Resource;
pub(crate) use sealing::SealingKey;
pub use session::Session;
pub(crate) use session::{Expiry, Progress, WithSession};
pub use weir_protocol::acl::{Operation, ResourceType};

/// The security of one node.
#[derive(Debug)]
pub struct Security {
    /// Decides what clients may do; without one, everything is allowed.
    pub authoriser: Option<Arc<dyn Authoriser>>,
    pub logins: sasl::Logins,
    pub revocations: revocation::Revocations,
    pub audit: audit::Audit,
    pub refusals: refusals::RecentRefusals,
    pub counters: Counters,
}

impl Security {
    /// Whether this is the topic of the audit log, of usage or of deliveries.
    pub(crate) fn is_topic_of_brokers(&self, name: &str) -> bool {
        self.audit.topic() == Some(name) || matches!(name, USAGE_TOPIC | DELIVERIES_TOPIC)
    }
}

/// Events since the start.
#[derive(Debug, Default)]
pub struct Counters {
    pub logins: AtomicU64,
    pub failed_logins: AtomicU64,
    pub denials: AtomicU64,
}
