//! The owner of a delivery, for as long as its account exists.
//!
//! The ACLs of a deleted user stay, and so does a name in `super.users`. They are harmless only because the user cannot
//! log in, and a delivery never logs in. A new password changes nothing here, so that a rotation stops no delivery.

use std::net::SocketAddr;
use std::sync::Arc;
use std::{fmt, io};

use weir_broker::cluster::administration::Administration;
use weir_broker::peers::{other_metadata_than, usable_until};
use weir_broker::security::Operation;
use weir_client::host::{Caller, Resource};
use weir_client::{Address, ClientConfig, ClientError, Dialler, Dialling};
use weir_protocol::sasl::ScramMechanism;

use crate::server::host::visitor::Visitor;

const DELETED: &str = "the owner of the delivery was deleted";

/// Whether `user` has a password or an access key.
pub(super) fn has_account(node: &Administration, user: &str) -> bool {
    let image = node.image();
    ScramMechanism::ALL.into_iter().any(|mechanism| image.accounts().credential(user, mechanism).is_some())
        || node.security.logins.listeners.values().any(|listener| listener.plain_users.contains_key(user))
        || image.accounts().access_keys().any(|key| *key.user == *user)
}

/// Acts for an owner that had an account.
pub(super) struct Delegate {
    pub(super) visitor: Visitor,
    pub(super) node: Arc<Administration>,
}

impl Caller for Delegate {
    fn name(&self) -> &str {
        self.visitor.name()
    }

    fn address(&self) -> SocketAddr {
        self.visitor.address()
    }

    fn is_logged_in(&self) -> bool {
        has_account(&self.node, self.name())
    }

    fn may(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.is_logged_in() && self.visitor.may(operation, resource)
    }

    fn authorise(&self, operation: Operation, resource: Resource<'_>) -> bool {
        self.is_logged_in() && self.visitor.authorise(operation, resource)
    }

    fn note_change(&self, detail: &str) {
        self.visitor.note_change(detail);
    }

    fn client(&self) -> ClientConfig {
        let (config, node, user) = (self.visitor.client(), self.node.clone(), self.name().to_owned());
        let dialler = config.dialler.map(|inner| Arc::new(UntilDeleted { inner, node, user }) as _);
        ClientConfig { dialler, ..config }
    }
}

/// Opens sockets that fail when their user is deleted.
struct UntilDeleted {
    inner: Arc<dyn Dialler>,
    node: Arc<Administration>,
    user: String,
}

impl Dialler for UntilDeleted {
    fn dial<'a>(&'a self, address: &'a Address) -> Dialling<'a> {
        Box::pin(async move {
            if !has_account(&self.node, &self.user) {
                return Err(ClientError::Connect {
                    address: address.clone(),
                    source: Arc::new(io::Error::other(DELETED)),
                });
            }
            let deleted = Box::pin(until_deleted(self.node.clone(), self.user.clone()));
            Ok(usable_until(self.inner.dial(address).await?, deleted, DELETED))
        })
    }
}

impl fmt::Debug for UntilDeleted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.inner.fmt(f)
    }
}

async fn until_deleted(node: Arc<Administration>, user: String) {
    let mut image = node.image();
    while has_account(&node, &user) {
        other_metadata_than(&node.controller, &image).await;
        image = node.image();
    }
}
