//! The TLS settings that the options of a connection name: single files, or the `ssl.*` keys of a Kafka client's file.

use std::path::Path;

use weir_broker::config::properties;
use weir_protocol::client::x509::Revocations;
use weir_protocol::client::{Identity, Offer, SslKeys, Store, TlsConfig, TlsConfigError, Trust, TrustStore};

use super::{Connection, read};
use crate::command_error::{CommandError, Failure};

impl Failure for TlsConfigError {
    fn hint(&self) -> Option<String> {
        let is_of_option = matches!(self, Self::Store { store, .. } if store.starts_with("--"));
        is_of_option
            .then(|| "stores and keys with passwords are named by ssl.* keys in a file: --tls-config FILE".to_owned())
    }
}

impl Connection {
    /// `None` for plaintext.
    pub(super) fn tls(&self) -> Result<Option<TlsConfig>, CommandError> {
        if self.tls_insecure {
            return Ok(Some(TlsConfig::insecure()?));
        }
        if let Some(path) = &self.tls_config {
            return of_client_file(path).map(Some);
        }
        let Some(ca) = &self.tls_ca else { return Ok(None) };
        let store = TrustStore::new(&open("--tls-ca", ca)?, Revocations::default())?;
        let identity = match (&self.tls_cert, &self.tls_key) {
            (Some(chain), Some(key)) => {
                Some(Identity::new(&open("--tls-cert", chain)?, &open("--tls-key", key)?, None)?)
            }
            _ => None,
        };
        let trust = Trust { store: store.into(), checks_host_name: true };
        Ok(Some(TlsConfig::new(trust, identity.as_ref(), &Offer::default())?))
    }
}

/// The settings in a Kafka client's properties. Without a trust store the system's authorities are trusted, as a Java
/// client trusts those of its JDK.
fn of_client_file(path: &Path) -> Result<TlsConfig, CommandError> {
    let wrong = |reason: &dyn std::fmt::Display| CommandError::Usage(format!("{}: {reason}", path.display()));
    let settings = properties::parse(&read(path)?).map_err(|error| wrong(&error))?;
    let keys = SslKeys::new(|key| {
        let setting = settings.iter().rfind(|setting| setting.key == key)?;
        Some(setting.value.clone().unwrap_or_default())
    });
    let trust_store = match keys.trust_store()? {
        Some(named) => named,
        None => {
            let system = SslKeys::SYSTEM_AUTHORITIES.iter().map(Path::new).find(|path| path.is_file());
            let missing = "ssl.truststore.location is missing, and this system has no authorities of its own";
            keys.trusting(&open("the system's authorities", system.ok_or_else(|| wrong(&missing))?)?)?
        }
    };
    Ok(keys.dialling(trust_store, keys.identity()?.as_ref())?)
}

/// The store that an option names. It may be a pipe.
fn open(option: &str, path: &Path) -> Result<Store, CommandError> {
    Ok(Store::new(format!("{option} {}", path.display()), read(path)?))
}
