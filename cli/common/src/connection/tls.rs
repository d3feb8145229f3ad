//! The TLS settings that the options of a connection name: single files, or the `ssl.*` keys of a Kafka client's file.

use std::path::Path;

use weir_client::x509::Revocations;
use weir_client::{Identity, Offer, SslKeys, Store, TlsConfig, TlsConfigError, Trust, TrustStore};

use super::java_options::system_property;
use super::{Connection, Properties, read};
use crate::error::{CommandError, Failure};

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
            return of_properties(&Properties::read(path)?).map(Some);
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

/// The settings in a Kafka client's properties. Without a trust store, that of `KAFKA_OPTS` or else the system's
/// authorities are trusted, as a Java client trusts those of its JDK.
pub(super) fn of_properties(properties: &Properties) -> Result<TlsConfig, CommandError> {
    Ok(keys_in(properties).client_config()?)
}

pub(super) fn keys_in(properties: &Properties) -> SslKeys {
    let has_store = properties.value("ssl.truststore.location").is_some();
    SslKeys::new(|key| match key {
        "ssl.truststore.location" if !has_store => system_property("javax.net.ssl.trustStore"),
        "ssl.truststore.password" if !has_store => system_property("javax.net.ssl.trustStorePassword"),
        _ => properties.exact(key).map(str::to_owned),
    })
}

/// The store that an option names. It may be a pipe.
fn open(option: &str, path: &Path) -> Result<Store, CommandError> {
    Ok(Store::new(format!("{option} {}", path.display()), read(path)?))
}
