//! TLS settings of a listener: its certificate, the clients that must show one (`ssl.client.auth`), and their names.
//!
//! TLS 1.2 and 1.3 by rustls on aws-lc-rs. Never opens a socket or a file. The settings can be replaced while
//! connections run. Each version of them encrypts session tickets with a key of its own, so a session resumes only
//! under the trust store and revocation lists that admitted it.

use std::fmt::Debug;
use std::io;
use std::sync::Arc;

use arc_swap::{ArcSwap, ArcSwapOption};
use rustls::crypto::aws_lc_rs::Ticketer;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{CertificateError, HandshakeKind, ServerConfig};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use weir_client::x509::{Certificate, Revocations};
use weir_client::{Identity, Offer, Store, TrustStore};

use super::admitted::Admitted;
use super::client_certificates::TrustedClients;
use super::transport::HandshakeError;

/// A node that offers this protocol (ALPN) is shown the certificate that the listener waits to take, if there is one. So
/// nodes that all got files of a new authority learn that none of them is alone with those.
pub(crate) const NEXT_CERTIFICATE_PROTOCOL: &[u8] = b"weir-next-certificate/1";

/// `ssl.client.auth`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ClientAuth {
    /// Clients are not asked for a certificate.
    #[default]
    None,
    /// Clients are asked; those without one are served as anonymous.
    Requested,
    /// Clients without a certificate of a trusted authority are refused.
    Required,
}

/// The reason why the settings are not usable.
#[derive(Debug, thiserror::Error)]
pub enum TlsConfigError {
    /// A store, or the choice of protocols and suites, is not usable.
    #[error(transparent)]
    Unusable(#[from] weir_client::TlsConfigError),
    /// Client certificates are required or requested, but no authority is given.
    #[error(
        "ssl.client.auth requests client certificates, but no CA is trusted; set ssl.truststore.location or \
         ssl.truststore.certificates"
    )]
    NoAuthority,
    /// The system gave no random bytes.
    #[error("cannot make a key for session tickets: {0}")]
    Tickets(rustls::Error),
}

/// Maps the distinguished name in a client's certificate to the name of its principal.
pub trait NameMapping: Debug + Send + Sync {
    /// The principal's name; `None` fails the handshake.
    fn map(&self, distinguished_name: &str) -> Option<String>;
}

/// The TLS settings of a listener.
#[derive(Debug, Clone)]
pub struct TlsSettings {
    /// The listener's certificate chain and key.
    pub identity: Identity,
    /// The authorities that sign clients.
    pub trust_store: Option<Arc<TrustStore>>,
    /// The clients that must show a certificate.
    pub client_auth: ClientAuth,
    /// Without rules, a principal has the whole name in its certificate.
    pub rules: Option<Arc<dyn NameMapping>>,
    /// Versions and cipher suites.
    pub offer: Offer,
}

/// The TLS settings of a listener, which can be replaced while it runs: new handshakes use the new ones.
#[derive(Debug)]
pub struct TlsServerConfig {
    current: ArcSwap<Handshakes>,
    /// Wakes the connections that have a certificate to verify again.
    pub(super) replaced: watch::Sender<()>,
}

/// One version of the settings.
#[derive(Debug)]
pub(super) struct Handshakes {
    pub(super) config: Arc<ServerConfig>,
    pub(super) trust_store: Option<Arc<TrustStore>>,
    rules: Option<Arc<dyn NameMapping>>,
    next: Arc<ArcSwapOption<SingleCertAndKey>>,
}

/// Chooses between the certificate in use and the next one.
#[derive(Debug)]
struct OwnCertificates {
    in_use: Arc<SingleCertAndKey>,
    next: Arc<ArcSwapOption<SingleCertAndKey>>,
}

impl ResolvesServerCert for OwnCertificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let asks_for_next = hello.alpn().is_some_and(|mut offered| offered.any(|it| it == NEXT_CERTIFICATE_PROTOCOL));
        let next = asks_for_next.then(|| self.next.load_full()).flatten();
        next.as_ref().unwrap_or(&self.in_use).resolve(hello)
    }
}

impl TlsServerConfig {
    /// Validates the settings.
    pub fn new(settings: TlsSettings) -> Result<TlsServerConfig, TlsConfigError> {
        let TlsSettings { identity, trust_store, client_auth, rules, offer } = settings;
        let builder = offer.builder(ServerConfig::builder_with_provider)?;
        let builder = match client_auth {
            ClientAuth::None => builder.with_no_client_auth(),
            ClientAuth::Requested | ClientAuth::Required => {
                let store = trust_store.clone().ok_or(TlsConfigError::NoAuthority)?;
                let is_required = client_auth == ClientAuth::Required;
                builder.with_client_cert_verifier(Arc::new(TrustedClients { store, is_required }))
            }
        };
        let next = Arc::new(ArcSwapOption::empty());
        let own = OwnCertificates { in_use: identity.resolver(), next: Arc::clone(&next) };
        let mut config = builder.with_cert_resolver(Arc::new(own));
        // Clients keep their own sessions, so any number of them can resume at no cost in memory.
        config.ticketer = Ticketer::new().map_err(TlsConfigError::Tickets)?;
        // A resumed session gets a new ticket, so one is enough, and each costs a part of the handshake's time.
        config.send_tls13_tickets = 1;
        let handshakes = Handshakes { config: Arc::new(config), trust_store, rules, next };
        Ok(TlsServerConfig { current: ArcSwap::from_pointee(handshakes), replaced: watch::Sender::default() })
    }

    /// Creates the settings from PEM texts, with every protocol and suite.
    pub fn from_pem(
        chain: &[u8],
        key: &[u8],
        authorities: Option<&[u8]>,
        client_auth: ClientAuth,
    ) -> Result<TlsServerConfig, TlsConfigError> {
        let identity = Identity::new(&Store::new("the chain", chain), &Store::new("the key", key), None)?;
        let trusting = |pem| TrustStore::new(&Store::new("the authorities", pem), Revocations::default()).map(Arc::new);
        let trust_store = authorities.map(trusting).transpose()?;
        Self::new(TlsSettings { identity, trust_store, client_auth, rules: None, offer: Offer::default() })
    }

    /// Uses the settings of `other` for all later handshakes, and ends the connections of clients that they reject.
    pub fn replace(&self, other: &TlsServerConfig) {
        self.current.store(other.current.load_full());
        self.replaced.send_replace(());
    }

    /// Shows `next` to those that ask by [`NEXT_CERTIFICATE_PROTOCOL`], until the settings are replaced.
    pub(crate) fn announce(&self, next: Option<Identity>) {
        self.current().next.store(next.map(|identity| identity.resolver()));
    }

    /// The present trust store, with its revocation lists.
    pub(crate) fn trust_store(&self) -> Option<Arc<TrustStore>> {
        self.current.load().trust_store.clone()
    }

    /// The present settings, in the form that rustls takes.
    pub(crate) fn rustls(&self) -> Arc<ServerConfig> {
        Arc::clone(&self.current().config)
    }

    /// Makes the handshake of a connection that no network thread serves. Returns the certificate of its client too.
    pub(crate) async fn accept(
        self: &Arc<Self>,
        stream: TcpStream,
    ) -> io::Result<(TlsStream<TcpStream>, Option<Admitted>)> {
        let handshakes = self.current();
        let stream = TlsAcceptor::from(Arc::clone(&handshakes.config)).accept(stream).await?;
        let session = stream.get_ref().1;
        let is_resumed = session.handshake_kind() == Some(HandshakeKind::Resumed);
        let chain = session.peer_certificates().unwrap_or_default();
        let name = handshakes.client_name(chain, is_resumed).map_err(io::Error::other)?;
        let admitted = name.map(|name| Admitted::new(name, chain.to_vec(), &handshakes, self));
        Ok((stream, admitted))
    }

    pub(super) fn current(&self) -> Arc<Handshakes> {
        self.current.load_full()
    }
}

impl From<ServerConfig> for TlsServerConfig {
    fn from(config: ServerConfig) -> Self {
        let (rules, next) = Default::default();
        let handshakes = Handshakes { config: Arc::new(config), trust_store: None, rules, next };
        TlsServerConfig { current: ArcSwap::from_pointee(handshakes), replaced: watch::Sender::default() }
    }
}

impl Handshakes {
    /// The mapped name of a client whose handshake is complete; `None` if it has sent no certificate.
    pub(super) fn client_name(
        &self,
        chain: &[CertificateDer<'_>],
        is_resumed: bool,
    ) -> Result<Option<String>, HandshakeError> {
        let Some((own, issuers)) = chain.split_first() else { return Ok(None) };
        // rustls verifies nothing when a session resumes. Only the time has changed since its first handshake.
        if is_resumed && let Some(trust_store) = &self.trust_store {
            let now = UnixTime::now();
            let is_valid = |der| Certificate::parse(der).is_ok_and(|it| it.is_valid_at(now.as_secs().cast_signed()));
            if !chain.iter().all(|der| is_valid(der)) {
                trust_store.verify_client(own, issuers, now).map_err(HandshakeError::Tls)?;
            }
        }
        let name = Certificate::parse(own).and_then(|certificate| certificate.subject_name());
        let name = name.map_err(|_| HandshakeError::Tls(CertificateError::BadEncoding.into()))?;
        let Some(rules) = &self.rules else { return Ok(Some(name)) };
        rules.map(&name).map(Some).ok_or(HandshakeError::NoRule(name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listener_that_asks_for_certificates_needs_an_authority() {
        let pair = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
        let (chain, key) = (pair.cert.pem(), pair.signing_key.serialize_pem());
        let config = |authorities, auth| TlsServerConfig::from_pem(chain.as_bytes(), key.as_bytes(), authorities, auth);
        config(None, ClientAuth::None).unwrap();
        config(Some(chain.as_bytes()), ClientAuth::Required).unwrap();
        assert!(matches!(config(None, ClientAuth::Requested), Err(TlsConfigError::NoAuthority)));
    }
}
