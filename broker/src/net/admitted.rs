//! The certificate of a connected client, and the wait until its listener would reject it.
//!
//! The chain is verified again when the trust store or a revocation list is replaced, and when one of its certificates expires.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::{CertificateDer, UnixTime};
use tokio::time::timeout;
use weir_client::TrustStore;
use weir_client::x509::Certificate;

use super::tls_config::{Handshakes, TlsServerConfig};

/// The longest wait between two looks at the system's clock, which may be set meanwhile.
const MAX_WAIT_SECONDS: u64 = 3600;

/// A client's certificate that a handshake has accepted.
pub(crate) struct Admitted {
    /// The name of its principal.
    pub(crate) name: String,
    chain: Vec<CertificateDer<'static>>,
    verified_by: Option<Arc<TrustStore>>,
    listener: Arc<TlsServerConfig>,
}

impl Admitted {
    pub(super) fn new(
        name: String,
        chain: Vec<CertificateDer<'static>>,
        handshakes: &Handshakes,
        listener: &Arc<TlsServerConfig>,
    ) -> Self {
        Self { name, chain, verified_by: handshakes.trust_store.clone(), listener: listener.clone() }
    }

    /// Resolves once the certificate is revoked, has expired, or has lost its authority.
    pub(crate) async fn revocation(mut self, peer: SocketAddr) {
        let mut replaced = self.listener.replaced.subscribe();
        let mut expiry = self.next_expiry(UnixTime::now());
        loop {
            let (store, now) = (self.listener.trust_store(), UnixTime::now());
            if expiry <= now.as_secs() || store.as_ref().map(Arc::as_ptr) != self.verified_by.as_ref().map(Arc::as_ptr)
            {
                if let Some((store, (own, issuers))) = store.as_ref().zip(self.chain.split_first())
                    && let Err(error) = store.verify_client(own, issuers, now)
                {
                    return tracing::info!(%peer, user = self.name, %error, "closed: its certificate is not valid any more");
                }
                self.verified_by = store;
                expiry = self.next_expiry(now);
            }
            let wait = Duration::from_secs((expiry - now.as_secs()).min(MAX_WAIT_SECONDS));
            // The loop checks again after a replacement and after a timeout.
            let _ = timeout(wait, replaced.changed()).await;
        }
    }

    /// The first second after `now` at which a certificate of the chain has expired.
    fn next_expiry(&self, now: UnixTime) -> u64 {
        let certificates = self.chain.iter().filter_map(|der| Certificate::parse(der).ok());
        let expiries = certificates.map(|it| it.not_after.max(0).unsigned_abs() + 1);
        expiries.filter(|expiry| *expiry > now.as_secs()).min().unwrap_or(u64::MAX)
    }
}
