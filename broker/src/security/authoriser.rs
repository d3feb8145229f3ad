//! The decision whether a client may do what it asks for: Kafka's `Authorizer`.

use std::fmt;
use std::net::IpAddr;
use std::sync::Arc;

use weir_controller::image::Acls;

use super::decisions::Decisions;
use super::{Operation, Principal, Resource};

/// The client that asks for an operation.
#[derive(Clone, Copy, Debug)]
pub struct Asker<'a> {
    pub principal: &'a Principal,
    /// The address that its connection comes from.
    pub(crate) host: IpAddr,
    /// Earlier decisions for the same connection, if new ones are worth keeping.
    pub(crate) decisions: Option<&'a Decisions>,
}

/// Decides which operations clients may perform. Called on network threads for every request, so it must not block.
pub trait Authoriser: fmt::Debug + Send + Sync {
    /// Whether `asker` may perform `operation` on `resource`. `acls` is `None` while the node has not read the metadata.
    fn allows(&self, acls: Option<&Arc<Acls>>, asker: Asker<'_>, operation: Operation, resource: Resource<'_>) -> bool;

    /// Whether the user of this name may do everything, whatever the ACLs say.
    fn has_super_user(&self, _name: &str) -> bool {
        false
    }
}
