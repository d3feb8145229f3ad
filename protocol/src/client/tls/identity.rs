//! The certificate chain that one side of a handshake shows, and the key that it signs with.

use std::sync::Arc;

use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::CertificateDer;
use rustls::sign::{CertifiedKey, SingleCertAndKey};

use super::super::key_store::{Store, StoreFault};
use super::super::x509::Certificate;
use super::TlsConfigError;

/// A certificate chain and its private key. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Identity(Arc<CertifiedKey>);

impl Identity {
    /// Takes the chain from one store and the key from another, or from the same.
    pub fn new(chain: &Store, key: &Store, key_password: Option<&str>) -> Result<Self, TlsConfigError> {
        let private = key.private_key(key_password).map_err(|fault| key.error(fault))?;
        let signing = any_supported_type(&private).map_err(|_| key.error(StoreFault::UnusableKey))?;
        let certificates = chain.chain().map_err(|fault| chain.error(fault))?;
        // rustls would compare the keys too, but it refuses certificates of version 1.
        let own = Certificate::parse(&certificates[0]).map_err(|malformed| chain.error(malformed.into()))?;
        if signing.public_key().is_some_and(|public| *public != *own.public_key.encoded) {
            return Err(key.error(StoreFault::KeyMismatch));
        }
        Ok(Self(Arc::new(CertifiedKey::new(certificates, signing))))
    }

    /// The own certificate, then its issuers.
    pub fn chain(&self) -> &[CertificateDer<'static>] {
        &self.0.cert
    }

    /// The identity in the form that rustls takes, for either side.
    pub fn resolver(&self) -> Arc<SingleCertAndKey> {
        Arc::new(Arc::clone(&self.0).into())
    }
}
