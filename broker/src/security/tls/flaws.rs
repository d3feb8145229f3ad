//! The reasons for which nodes with the same settings would refuse each other. Kafka: `SslEngineValidator`.
//!
//! Each check stands alone. A check that the settings in use fail too is no reason against new ones: the cluster
//! does without it, or is broken already and must be mendable.

use std::sync::Arc;

use rustls::pki_types::{ServerName, UnixTime};
use rustls::{CertificateError, ClientConnection, Connection, Error, ServerConnection};
use weir_client::x509::Certificate;
use weir_client::{Identity, TrustStore};

use super::nodes::Nodes;
use super::source::Loaded;
use crate::security::Principal;

/// The most turns of both sides in a handshake.
const MAX_TURNS: usize = 4;

/// The settings of a listener that nodes dial, to be checked against themselves.
#[derive(Clone, Copy)]
pub(super) struct Trial<'a> {
    pub(super) listener: &'a str,
    pub(super) loaded: &'a Loaded,
    pub(super) nodes: &'a Nodes,
}

/// Returns the flaw, if it finds one.
type Check<'a> = fn(Trial<'a>) -> Option<String>;

impl<'a> Trial<'a> {
    /// The handshake fails whenever an earlier check does, and tells less.
    const OF_CERTIFICATES: [Check<'a>; 4] = [Self::as_server, Self::as_client, Self::host, Self::handshake];

    /// The first flaw of the certificates. The start of a node checks its rights itself.
    pub(super) fn flaw(self) -> Option<String> {
        Self::OF_CERTIFICATES.into_iter().find_map(|check| check(self))
    }

    /// The first flaw that the settings `in_use` do not have.
    pub(super) fn flaw_beyond(self, in_use: &'a Loaded) -> Option<String> {
        let mut checks = Self::OF_CERTIFICATES.into_iter().chain([Self::name as Check<'a>]);
        checks.find_map(|check| check(self).filter(|_| check(Self { loaded: in_use, ..self }).is_none()))
    }

    fn as_server(self) -> Option<String> {
        self.loaded.accepting.as_ref()?;
        let (identity, trust_store) = self.stores()?;
        let error = verify_as_server(identity, trust_store).err()?;
        Some(format!(
            "nodes that connect to this node would reject its certificate {}: {}",
            subject(identity),
            why(&error)
        ))
    }

    fn as_client(self) -> Option<String> {
        if !self.loaded.source.asks_clients() {
            return None;
        }
        let Some((identity, trust_store)) = self.stores() else {
            return Some("nodes require certificates from each other, and this node would have none".to_owned());
        };
        let (own, issuers) = identity.chain().split_first()?;
        let error = trust_store.verify_client(own, issuers, UnixTime::now()).err()?;
        Some(format!(
            "nodes that this node connects to would reject its certificate {}: {}",
            subject(identity),
            why(&error)
        ))
    }

    fn host(self) -> Option<String> {
        let identity = self.loaded.identity.as_ref().filter(|_| self.loaded.source.checks_host_name())?;
        let host = self.own_host()?;
        let error = identity.verify_host(&host).err()?;
        Some(format!(
            "nodes connect to this node as {}, and would reject {}: {}",
            host.to_str(),
            subject(identity),
            why(&error)
        ))
    }

    /// A whole handshake in memory, which also finds cipher suites that do not fit the key.
    fn handshake(self) -> Option<String> {
        let (server, client) = (self.loaded.accepting.as_ref()?.rustls(), self.loaded.dialling.as_ref()?.current());
        let error = shake_hands(client, self.own_host()?, server).err()?;
        Some(format!("nodes with these settings cannot connect to each other: {}", why(&error)))
    }

    fn name(self) -> Option<String> {
        let Loaded { source, identity, accepting, rules, .. } = self.loaded;
        if source.has_login() {
            return None;
        }
        // A node without this listener does not know whether the others ask for its certificate.
        let principal = match identity.as_ref().filter(|_| source.asks_clients() || accepting.is_none()).map(subject) {
            Some(subject) => match rules.apply(&subject) {
                Some(name) => Principal::user(&name),
                None => return Some(format!("no rule of ssl.principal.mapping.rules matches this node's {subject}")),
            },
            None => Principal::ANONYMOUS.clone(),
        };
        (!self.nodes.has_rights(self.listener, &principal)).then(|| {
            format!(
                "other nodes would know this node as {principal}, which lacks the rights of a node: keep the subject, \
                 or first add the new one to super.users on every node"
            )
        })
    }

    fn stores(self) -> Option<(&'a Identity, &'a TrustStore)> {
        self.loaded.identity.as_ref().zip(self.loaded.trust_store.as_deref())
    }

    fn own_host(self) -> Option<ServerName<'static>> {
        self.nodes.own_host(self.listener)?.try_into().ok()
    }
}

pub(super) fn verify_as_server(identity: &Identity, trust_store: &TrustStore) -> Result<(), Error> {
    let (own, issuers) = identity.chain().split_first().ok_or(Error::NoCertificatesPresented)?;
    trust_store.verify_broker(own, issuers, UnixTime::now())
}

/// The error in plain words, and without the present time: the log repeats a reason only if it changes.
pub(super) fn why(error: &Error) -> String {
    use CertificateError::{BadSignature, ExpiredContext, NotValidYetContext, Revoked, UnknownIssuer};
    match error {
        Error::InvalidCertificate(UnknownIssuer | BadSignature) => {
            "it does not lead to a CA in the trust store".to_owned()
        }
        Error::InvalidCertificate(Revoked) => "ssl.crl.location revokes it or its issuer".to_owned(),
        Error::InvalidCertificate(ExpiredContext { .. }) => "it or its issuer has expired".to_owned(),
        Error::InvalidCertificate(NotValidYetContext { .. }) => "it or its issuer is not valid yet".to_owned(),
        Error::InvalidCertificate(other) => other.to_string(),
        Error::Other(other) => other.to_string(),
        other => other.to_string(),
    }
}

fn subject(identity: &Identity) -> String {
    Certificate::parse(&identity.chain()[0]).and_then(|it| it.subject_name()).unwrap_or_default()
}

fn shake_hands(
    client: Arc<rustls::ClientConfig>,
    host: ServerName<'static>,
    server: Arc<rustls::ServerConfig>,
) -> Result<(), Error> {
    let mut client = Connection::from(ClientConnection::new(client, host)?);
    let mut server = Connection::from(ServerConnection::new(server)?);
    for _ in 0..MAX_TURNS {
        pass(&mut client, &mut server)?;
        pass(&mut server, &mut client)?;
    }
    if server.is_handshaking() { Err(Error::HandshakeNotComplete) } else { Ok(()) }
}

/// Gives `to` all that `from` has to send.
fn pass(from: &mut Connection, to: &mut Connection) -> Result<(), Error> {
    let mut bytes = Vec::new();
    while from.write_tls(&mut bytes).is_ok_and(|written| written > 0) {}
    let mut rest = &bytes[..];
    while !rest.is_empty() && to.read_tls(&mut rest).is_ok_and(|read| read > 0) {
        to.process_new_packets()?;
    }
    Ok(())
}
