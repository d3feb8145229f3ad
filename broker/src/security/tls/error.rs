//! The reasons why a listener's TLS settings cannot be used.

use weir_config::ConfigError;
use weir_config::providers::LookupError;

use crate::net::TlsConfigError;
use crate::process::StartError;

/// The TLS settings of a listener cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("listener {listener}: {fault}")]
pub struct TlsSettingsError {
    pub(super) listener: String,
    pub(super) fault: Fault,
}

impl From<TlsSettingsError> for StartError {
    fn from(error: TlsSettingsError) -> Self {
        Self::Part(Box::new(error))
    }
}

/// The reason, which is the same for all listeners that share a file.
#[derive(Debug, thiserror::Error)]
pub(super) enum Fault {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error(transparent)]
    Store(#[from] weir_client::TlsConfigError),
    #[error(transparent)]
    Listener(#[from] TlsConfigError),
    #[error(
        "this node's certificate has no subject, so ACLs cannot tell it from others without one; issue it with a CN"
    )]
    NoSubject,
    #[error("TLS needs ssl.keystore.location, or ssl.keystore.key and ssl.keystore.certificate.chain")]
    NoKeyStore,
    #[error("connecting to other nodes needs ssl.truststore.location or ssl.truststore.certificates, to verify them")]
    NoTrustStore,
    #[error("the new certificate {0} is expired or not valid yet")]
    NotValid(String),
    #[error("{0} {1}")]
    Lookup(&'static str, LookupError),
    /// Nodes with these settings would refuse each other.
    #[error("{0}")]
    Refused(String),
    /// Another node does not fit these settings.
    #[error(
        "{0}; to change the CA, first add the new one to the trust store of every node, then replace every key store, \
         then remove the old one"
    )]
    Objection(String),
    #[error("cannot start the thread that watches its files: {0}")]
    Thread(std::io::Error),
}

impl Fault {
    /// A copy, if the settings can be loaded and are refused only for the sake of the nodes.
    pub(super) fn of_nodes(&self) -> Option<Self> {
        match self {
            Self::Refused(reason) => Some(Self::Refused(reason.clone())),
            Self::Objection(reason) => Some(Self::Objection(reason.clone())),
            _ => None,
        }
    }
}
