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

pub(crate) mod access;
mod acl_authoriser;
pub(crate) mod audit;
mod authoriser;
mod decisions;
mod delegation;
pub(crate) mod gate;
mod principal;
pub(crate) mod refusals;
mod reserved;
mod resource;
mod revocation;
pub(crate) mod sasl;
pub(crate) mod sealed_settings;
mod sealing;
mod session;
pub(crate) mod settings;
pub mod tls;

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use weir_protocol::own_topics::{DELIVERIES_TOPIC, USAGE_TOPIC};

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
    pub(crate) revocations: revocation::Revocations,
    pub(crate) audit: audit::Audit,
    pub(crate) refusals: refusals::RecentRefusals,
    pub(crate) counters: Counters,
}

impl Security {
    /// Whether this is the topic of the audit log, of usage or of deliveries.
    pub(crate) fn is_topic_of_brokers(&self, name: &str) -> bool {
        self.audit.topic() == Some(name) || matches!(name, USAGE_TOPIC | DELIVERIES_TOPIC)
    }
}

/// Events since the start.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    pub(crate) logins: AtomicU64,
    pub(crate) failed_logins: AtomicU64,
    pub(crate) denials: AtomicU64,
}
