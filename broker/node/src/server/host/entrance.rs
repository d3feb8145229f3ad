//! Admits the clients of the web listener as one Kafka listener admits its own. So both give the same principals.

use std::io;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until};
use weir_broker::net::{TlsServerConfig, web_tls};
use weir_broker::security::Principal;
use weir_broker::security::gate::note_login;
use weir_broker::security::sasl::{Attempt, ListenerLogins, Refusal, Scheme};
use weir_client::host::{Caller, Entrance, Peer, Secured};
use weir_controller::image::MetadataImage;
use weir_protocol::clock::now_ms;

use super::ServiceHost;
use super::visitor::{Validity, Visitor, context_of};

pub(super) struct WebEntrance {
    pub(super) host: Arc<ServiceHost>,
    /// The name of the Kafka listener.
    pub(super) listener: String,
    pub(super) tls: Option<Arc<TlsServerConfig>>,
}

impl WebEntrance {
    /// `None` if the listener has no SASL.
    pub(super) fn logins(&self) -> Option<&ListenerLogins> {
        self.host.node.security.logins.listeners.get(&self.listener)
    }

    /// Likewise.
    pub(super) fn attempt<'a>(&'a self, peer: &Peer, image: &'a MetadataImage) -> Option<Attempt<'a>> {
        Some(Attempt {
            logins: &self.host.node.security.logins,
            listener: self.logins()?,
            listener_name: &self.listener,
            local_address: peer.local_address.ip(),
            image: Some(image),
            now_ms: now_ms(),
        })
    }

    /// Records a login. The delay of a refusal counts from `began`, so that the time of the check does not show in it.
    pub(super) async fn conclude(&self, peer: &Peer, via: &str, began: Instant, user: Result<&str, &Refusal>) {
        let security = &self.host.node.security;
        match user {
            Ok(user) => note_login(security, &context_of(peer), via, Ok(&Principal::user(user))),
            Err(refusal) => {
                note_login(security, &context_of(peer), via, Err(refusal));
                sleep_until(began + security.logins.failure_delay).await;
            }
        }
    }

    async fn visitor(&self, peer: &Peer, authorization: Option<&[u8]>, client_id: &'static str) -> Option<Visitor> {
        let (image, began) = (self.host.node.image(), Instant::now());
        let visitor = |name: &str, validity| Visitor::new(self.host.clone(), peer, name, client_id, validity);
        let Some(attempt) = self.attempt(peer, &image) else {
            let named = peer.certificate_name.as_deref();
            if let Some(name) = named {
                self.conclude(peer, "TLS", began, Ok(name)).await;
            }
            return Some(visitor(named.unwrap_or(Principal::ANONYMOUS.name()), Validity::Lasting));
        };
        // Many clients send their credentials only when asked, so a request without any is no failed login.
        let (via, checked) = match Scheme::of(authorization?, attempt.listener) {
            Some((scheme, credentials)) => (scheme.name(), scheme.check(&attempt, credentials).await),
            None => ("HTTP", Err(Refusal::new("no mechanism of the listener fits the scheme of the header"))),
        };
        self.conclude(peer, via, began, checked.as_ref().map(|identity| &*identity.user)).await;
        checked.ok().map(|identity| visitor(&identity.user, Validity::of(&identity, &image)))
    }
}

impl Entrance for WebEntrance {
    fn secure(&self, stream: TcpStream) -> BoxFuture<'_, io::Result<Secured>> {
        match &self.tls {
            Some(tls) => web_tls::accept(tls, stream),
            None => Box::pin(async move { Ok(Secured { stream: Box::new(stream), certificate_name: None }) }),
        }
    }

    fn log_in<'a>(
        &'a self,
        peer: &'a Peer,
        authorization: Option<&'a [u8]>,
        client_id: &'static str,
    ) -> BoxFuture<'a, Option<Arc<dyn Caller>>> {
        Box::pin(async move { Some(Arc::new(self.visitor(peer, authorization, client_id).await?) as _) })
    }
}
