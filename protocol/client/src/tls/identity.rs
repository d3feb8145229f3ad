//! The certificate chain that one side of a handshake shows, and the key that it signs with.

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, ServerName};
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use super::{TlsConfigError, host_name};
use crate::tls::key_store::{Store, StoreFault};
use crate::tls::x509::Certificate;

/// A certificate chain and its private key. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Identity(Arc<CertifiedKey>);

impl Identity {
    /// Takes the chain from one store and the key from another, or from the same.
    pub fn new(chain: &Store, key: &Store, key_password: Option<&str>) -> Result<Self, TlsConfigError> {
        let signing = key.signing_key(key_password).map_err(|fault| key.error(fault))?;
        for certificates in chain.chains().map_err(|fault| chain.error(fault))? {
            // rustls would compare the keys too, but it refuses certificates of version 1.
            let own = Certificate::parse(&certificates[0]).map_err(|malformed| chain.error(malformed.into()))?;
            if signing.public_key().is_none_or(|public| *public == *own.public_key.encoded) {
                return Ok(Self(Arc::new(CertifiedKey::new(certificates, signing))));
            }
        }
        Err(key.error(StoreFault::KeyMismatch))
    }

    /// The own certificate, then its issuers.
    pub fn chain(&self) -> &[CertificateDer<'static>] {
        &self.0.cert
    }

    /// Checks that a peer that dials `host` would take the certificate for that host's.
    pub fn verify_host(&self, host: &ServerName<'_>) -> Result<(), rustls::Error> {
        host_name::verify(&self.chain()[0], host)
    }

    /// The identity in the form that rustls takes, for either side.
    pub fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(&self.0).into())
    }
}
