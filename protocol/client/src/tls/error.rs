//! The reasons why TLS settings cannot be used. None shows a password or a key.

use crate::tls::key_store::StoreFault;

/// Why a TLS configuration is refused.
#[derive(Debug, thiserror::Error)]
pub enum TlsConfigError {
    /// A store cannot be used.
    #[error("cannot read {store}: {fault}")]
    Store {
        /// The setting or option that names it, with the file.
        store: String,
        /// The reason.
        fault: StoreFault,
    },
    /// A setting has a value that cannot be used.
    #[error("{key} {reason}")]
    Setting {
        /// The setting.
        key: &'static str,
        /// The rest of the sentence. It never repeats the value, which may be a misplaced secret.
        reason: &'static str,
    },
    /// A revocation list names an issuer in the trust store, and has no valid signature of it.
    #[error(
        "ssl.crl.location: the list of {0} is not signed by the certificate of that name in the trust store; it is \
         damaged, of another key, or signed with SHA-1 or MD5: get it again from its CA"
    )]
    ListSignature(String),
    /// None of the requested cipher suites is implemented and safe.
    #[error("ssl.cipher.suites: {0} is not offered; there are {1}")]
    UnknownCipherSuite(String, String),
    /// No suite is left for the requested protocols.
    #[error("ssl.cipher.suites and ssl.enabled.protocols leave nothing to speak: {0}")]
    NothingToSpeak(rustls::Error),
}
