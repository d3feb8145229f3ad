//! The reasons why a listener's TLS settings cannot be used.

use weir_protocol::client;

use crate::config::ConfigError;
use crate::net::TlsConfigError;

/// The TLS settings of a listener cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener}: {fault}")]
pub struct TlsSettingsError {
    pub(super) listener: String,
    pub(super) fault: Fault,
}

/// The reason, which is the same for all listeners that share a file.
#[derive(Debug, thiserror::Error)]
pub(super) enum Fault {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Store(#[from] client::TlsConfigError),
    #[error(transparent)]
    Listener(#[from] TlsConfigError),
    #[error(
        "this node's certificate has no subject, so ACLs cannot tell it from others without one; issue it with a CN"
    )]
    NoSubject,
    #[error("TLS needs ssl.keystore.location, or ssl.keystore.key and ssl.keystore.certificate.chain")]
    NoKeyStore,
    #[error("dialling other nodes needs ssl.truststore.location or ssl.truststore.certificates, to know them by")]
    NoTrustStore,
    #[error("the new certificate {0} is expired or not valid yet")]
    NotValid(String),
    #[error("cannot start the thread that watches its files: {0}")]
    Thread(std::io::Error),
}
