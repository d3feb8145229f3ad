//! A user of a service. It has a session like a Kafka connection, so the same code authorises and audits it.

use std::net::SocketAddr;
use std::sync::Arc;

use parking_lot::Mutex;
use weir_broker::cluster::administration::Administration;
use weir_broker::net::{ConnectionContext, User};
use weir_broker::security::access::Access;
use weir_broker::security::sasl::{Identity, StoredLogin};
use weir_broker::security::{Operation, Resource, Session};
use weir_client::ClientConfig;
use weir_client::host::{self, Caller, Peer};
use weir_config::web::LISTENER;
use weir_controller::image::MetadataImage;
use weir_protocol::clock::now_ms;
use weir_protocol::sasl::{ScramCredential, ScramMechanism};

use super::ServiceHost;

/// The condition under which a login holds.
pub(super) enum Validity {
    /// For as long as its connection.
    Lasting,
    /// Until its token expires, in milliseconds since 1970.
    Until(i64),
    /// While the user has these stored credentials.
    With([Option<Arc<ScramCredential>>; ScramMechanism::ALL.len()]),
    /// While its access key exists.
    WithKey(StoredLogin),
    /// While its session in the console holds.
    While(Box<dyn Fn() -> bool + Send + Sync>),
}

impl Validity {
    /// That of a login which was checked against `image`.
    pub(super) fn of(identity: &Identity, image: &MetadataImage) -> Self {
        if let Some(key @ StoredLogin::AccessKey(_)) = &identity.stored {
            return Self::WithKey(key.clone());
        }
        let stored = |mechanism| image.accounts().credential(&identity.user, mechanism).cloned();
        identity.expires_ms.map_or_else(|| Self::With(ScramMechanism::ALL.map(stored)), Self::Until)
    }

    pub(super) fn holds(&self, node: &Administration, user: &str) -> bool {
        match self {
            Self::Lasting => true,
            Self::While(holds) => holds(),
            Self::Until(end_ms) => now_ms() < *end_ms,
            Self::WithKey(key) => !key.is_revoked(&node.image(), user),
            Self::With(credentials) => {
                let image = node.image();
                let stored = ScramMechanism::ALL.map(|mechanism| image.accounts().credential(user, mechanism));
                stored == credentials.each_ref().map(Option::as_ref)
            }
        }
    }
}

/// One login on one connection.
pub(super) struct Visitor {
    host: Arc<ServiceHost>,
    user: User,
    /// The audit log's name for the way by which the user has come.
    via: &'static str,
    client_id: &'static str,
    validity: Validity,
    connection: Mutex<(ConnectionContext, Session)>,
}

impl Visitor {
    /// A client of the web listener.
    pub(super) fn new(
        host: Arc<ServiceHost>,
        peer: &Peer,
        name: &str,
        client_id: &'static str,
        validity: Validity,
    ) -> Self {
        let user = User { name: name.to_owned(), address: peer.address };
        Self::on(host, context_of(peer), user, "HTTP", client_id, validity)
    }

    /// A user that has come by any listener.
    pub(super) fn on(
        host: Arc<ServiceHost>,
        context: ConnectionContext,
        user: User,
        via: &'static str,
        client_id: &'static str,
        validity: Validity,
    ) -> Self {
        let session = Session::of(&context);
        session.act_for(&user);
        Self { host, user, via, client_id, validity, connection: Mutex::new((context, session)) }
    }

    fn with_access<T>(&self, ask: impl FnOnce(Access<'_>) -> T) -> T {
        let (context, session) = &*self.connection.lock();
        ask(Access::of_session(
            &self.host.node.security,
            context,
            session,
            &format_args!("{}", self.via),
            Some(self.client_id),
        ))
    }
}

impl Caller for Visitor {
    fn name(&self) -> &str {
        &self.user.name
    }

    fn address(&self) -> SocketAddr {
        self.user.address
    }

    fn is_logged_in(&self) -> bool {
        self.validity.holds(&self.host.node, &self.user.name)
    }

    fn may(&self, operation: Operation, resource: host::Resource<'_>) -> bool {
        self.with_access(|access| access.allows(|| Some(self.host.node.image()), operation, of_broker(resource)))
    }

    fn authorise(&self, operation: Operation, resource: host::Resource<'_>) -> bool {
        self.with_access(|access| access.authorise(|| Some(self.host.node.image()), operation, of_broker(resource)))
            .is_ok()
    }

    fn note_change(&self, detail: &str) {
        self.with_access(|access| access.note_change(|| detail.to_owned()));
    }

    fn client(&self) -> ClientConfig {
        self.host.clients.for_user(self.user.clone(), self.client_id.to_owned())
    }
}

pub(super) fn context_of(peer: &Peer) -> ConnectionContext {
    ConnectionContext::outside_network(LISTENER.name(), peer.local_address, peer.address)
}

fn of_broker(resource: host::Resource<'_>) -> Resource<'_> {
    match resource {
        host::Resource::Topic(name) => Resource::Topic(name),
        host::Resource::Group(id) => Resource::Group(id),
        host::Resource::TransactionalId(id) => Resource::TransactionalId(id),
        host::Resource::Cluster => Resource::Cluster,
    }
}
