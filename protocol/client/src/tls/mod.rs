//! TLS for connections to brokers, and the parts that a broker's listeners share with it: the own certificate, the
//! trust store, and the `ssl.*` keys that name them.

mod error;
mod host_name;
mod identity;
pub(crate) mod key_store;
mod offer;
mod path;
pub mod pem;
mod relaxed;
pub mod signatures;
mod ssl_keys;
mod trust_store;
pub mod x509;

use rustls::client::Resumption;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{DigitallySignedStruct, SignatureScheme};
use std::sync::{Arc, PoisonError, RwLock};

use crate::tls::key_store::Store;
use crate::tls::x509::Revocations;

pub use error::TlsConfigError;
pub use identity::Identity;
pub use offer::Offer;
pub use ssl_keys::{EmbeddedKeys, SslKeys};
pub use trust_store::TrustStore;

/// How connections are encrypted. Cheap to clone; all clones follow [`TlsConfig::replace`].
#[derive(Clone, Debug)]
pub struct TlsConfig {
    current: Arc<RwLock<Arc<rustls::ClientConfig>>>,
}

impl From<rustls::ClientConfig> for TlsConfig {
    fn from(config: rustls::ClientConfig) -> Self {
        Self { current: Arc::new(RwLock::new(Arc::new(config))) }
    }
}

/// Which brokers are trusted.
#[derive(Debug)]
pub struct Trust {
    /// The authorities that must have signed a broker's certificate.
    pub store: Arc<TrustStore>,
    /// Whether the certificate must also be for the host that is dialled.
    pub checks_host_name: bool,
}

impl TlsConfig {
    /// Trusts brokers whose certificate one of these CAs (PEM) has signed for the host name that is dialled.
    pub fn with_ca_pem(ca: &[u8]) -> Result<Self, TlsConfigError> {
        let store = TrustStore::new(&Store::new("the CA file", ca), Revocations::default())?;
        Self::new(Trust { store: store.into(), checks_host_name: true }, None, &Offer::default())
    }

    /// Trusts brokers by `trust`, and shows `identity` to those that ask for a certificate.
    pub fn new(trust: Trust, identity: Option<&Identity>, offer: &Offer) -> Result<Self, TlsConfigError> {
        Self::verifying(Verifier(Some(trust)), identity, offer)
    }

    /// Encrypts, but trusts any certificate: an attacker in between can read and change everything. For tests and first
    /// steps.
    pub fn insecure() -> Result<Self, TlsConfigError> {
        Self::verifying(Verifier(None), None, &Offer::default())
    }

    /// Uses the certificates of `other` for every later connection.
    pub fn replace(&self, other: &Self) {
        let new = other.current();
        *self.current.write().unwrap_or_else(PoisonError::into_inner) = new;
    }

    /// The settings of rustls, as they are now.
    pub fn current(&self) -> Arc<rustls::ClientConfig> {
        self.current.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn verifying(verifier: Verifier, identity: Option<&Identity>, offer: &Offer) -> Result<Self, TlsConfigError> {
        let builder = offer.builder(rustls::ClientConfig::builder_with_provider)?;
        // `dangerous` allows another verifier than rustls' own.
        let builder = builder.dangerous().with_custom_certificate_verifier(Arc::new(verifier));
        let mut config = match identity {
            Some(identity) => builder.with_client_cert_resolver(identity.resolver()),
            None => builder.with_no_client_auth(),
        };
        // A resumed session would not notice that the broker's certificate has expired, and connections last long.
        config.resumption = Resumption::disabled();
        Ok(config.into())
    }
}

/// Checks that a broker's certificate is trusted, and that the broker holds its key. `None` trusts any certificate.
#[derive(Debug)]
struct Verifier(Option<Trust>);

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        _: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        if let Some(Trust { store, checks_host_name }) = &self.0 {
            store.verify_broker(end_entity, intermediates, now)?;
            if *checks_host_name {
                host_name::verify(end_entity, server_name)?;
            }
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        signatures::verify_tls12(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        signatures::verify_tls13(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        signatures::schemes()
    }
}
