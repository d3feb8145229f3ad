//! A user for whom a service acts, and the user's rights.

use std::net::SocketAddr;

use weir_protocol::acl::Operation;

use crate::ClientConfig;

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
