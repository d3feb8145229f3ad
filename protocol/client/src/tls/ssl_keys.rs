//! Loads what Kafka's `ssl.*` keys name, as its `DefaultSslEngineFactory` does. Listeners, the connections between
//! nodes and the command line all load their TLS settings here.
//!
//! It accepts more than Kafka: a type that differs from the store's content, a password beside PEM, and a key and a
//! chain from different places.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use serde::{Deserialize, Serialize};
use weir_protocol::ordered::Ordered;

use super::{Identity, Offer, TlsConfig, TlsConfigError, TrustStore};
use crate::tls::key_store::Store;
use crate::tls::pem;

/// The values of the `ssl.*` keys. It holds passwords, so it has no `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub struct SslKeys {
    /// In the order of [`KEYS`].
    values: [Option<String>; KEYS.len()],
    /// If set, no file is read: see [`EmbeddedKeys`].
    files: Option<BTreeMap<String, String>>,
}

/// The values of the `ssl.*` keys with the content of their files, for use on another machine.
#[derive(Clone, Serialize, Deserialize)]
pub struct EmbeddedKeys {
    values: BTreeMap<String, String>,
    /// In base64, by the key that names the file.
    files: BTreeMap<String, String>,
}

const KEY_STORE: &str = "ssl.keystore.location";
const TRUST_STORE: &str = "ssl.truststore.location";
/// These three are not keys of Kafka; librdkafka has keys of these names.
const KEY_FILE: &str = "ssl.key.location";
const CHAIN_FILE: &str = "ssl.certificate.location";
const REVOCATION_LISTS: &str = "ssl.crl.location";
const HOST_CHECK: &str = "ssl.endpoint.identification.algorithm";

const FILES: [&str; 5] = [KEY_STORE, KEY_FILE, CHAIN_FILE, TRUST_STORE, REVOCATION_LISTS];

const KEYS: [&str; 16] = [
    KEY_STORE,
    KEY_FILE,
    CHAIN_FILE,
    "ssl.keystore.type",
    "ssl.keystore.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.key.password",
    TRUST_STORE,
    "ssl.truststore.type",
    "ssl.truststore.password",
    "ssl.truststore.certificates",
    REVOCATION_LISTS,
    HOST_CHECK,
    "ssl.enabled.protocols",
    "ssl.cipher.suites",
];

impl SslKeys {
    /// The files in which systems keep the authorities that they trust.
    pub const SYSTEM_AUTHORITIES: [&str; 3] =
        ["/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/cert.pem"];

    /// Takes the value of each key from `value`.
    pub fn new(value: impl FnMut(&'static str) -> Option<String>) -> Self {
        Self { values: KEYS.map(value), files: None }
    }

    /// The files that the keys name.
    pub fn files(&self) -> impl Iterator<Item = &Path> {
        FILES.into_iter().filter_map(|key| self.value(key)).map(Path::new)
    }

    /// The same keys, with the content that `read` gives for each file.
    pub fn embedded<E>(&self, read: impl Fn(&Path) -> Result<Vec<u8>, E>) -> Result<EmbeddedKeys, E> {
        let values = KEYS.into_iter().filter_map(|key| Some((key.to_owned(), self.set(key)?.to_owned())));
        let files = FILES.into_iter().filter_map(|key| Some((key, Path::new(self.value(key)?))));
        let files = files.map(|(key, path)| Ok((key.to_owned(), BASE64_STANDARD.encode(read(path)?))));
        Ok(EmbeddedKeys { values: values.into_map(), files: files.collect::<Result<_, _>>()? })
    }

    /// The settings of a client. Without a trust store it trusts the system's authorities, as a Java client trusts those of
    /// its JDK.
    pub fn client_config(&self) -> Result<TlsConfig, TlsConfigError> {
        let trust_store = match self.trust_store()? {
            Some(named) => named,
            None => {
                let system = Self::SYSTEM_AUTHORITIES.iter().map(Path::new).find(|path| path.is_file());
                let reason = "is missing, and this system has no CA certificates of its own";
                let system = system.ok_or(TlsConfigError::Setting { key: TRUST_STORE, reason })?;
                self.trusting(&Store::read("the system's authorities", system)?)?
            }
        };
        self.dialling(trust_store, self.identity()?.as_ref())
    }

    /// The own certificate and key, if the keys name them.
    pub fn identity(&self) -> Result<Option<Identity>, TlsConfigError> {
        const CHAIN: &str = "ssl.keystore.certificate.chain";
        const KEY: &str = "ssl.keystore.key";
        let file = self.file(KEY_STORE)?.map(|store| store.with_password(self.owned("ssl.keystore.password")));
        let (chain, key) = (self.part(CHAIN, CHAIN_FILE)?, self.part(KEY, KEY_FILE)?);
        let reason = "is missing: a certificate chain and a private key belong together; ssl.certificate.location and \
                      ssl.key.location name them as files";
        match (chain.as_ref().or(file.as_ref()), key.as_ref().or(file.as_ref())) {
            (Some(chain), Some(key)) => {
                self.check_type("ssl.keystore.type")?;
                Identity::new(chain, key, self.value("ssl.key.password")).map(Some)
            }
            (Some(_), None) => Err(TlsConfigError::Setting { key: KEY, reason }),
            (None, Some(_)) => Err(TlsConfigError::Setting { key: CHAIN, reason }),
            (None, None) => Ok(None),
        }
    }

    /// The trust store with the revocation lists, if the keys name one.
    pub fn trust_store(&self) -> Result<Option<TrustStore>, TlsConfigError> {
        let store = match self.inline("ssl.truststore.certificates") {
            Some(inline) => Some(inline),
            None => self.file(TRUST_STORE)?.map(|store| store.with_password(self.owned("ssl.truststore.password"))),
        };
        store.map(|store| self.check_type("ssl.truststore.type").and_then(|()| self.trusting(&store))).transpose()
    }

    /// Opens `store` as a trust store, with the revocation lists that the keys name.
    pub fn trusting(&self, store: &Store) -> Result<TrustStore, TlsConfigError> {
        let revocations = self.file(REVOCATION_LISTS)?.map(|lists| lists.revocations()).transpose()?;
        TrustStore::new(store, revocations.unwrap_or_default())
    }

    /// The versions and cipher suites.
    pub fn offer(&self) -> Result<Offer, TlsConfigError> {
        let list = |key| {
            let words = self.value(key).unwrap_or_default().split(',').map(str::trim);
            words.filter(|word| !word.is_empty()).collect::<Vec<_>>()
        };
        Offer::new(&list("ssl.enabled.protocols"), &list("ssl.cipher.suites"))
    }

    /// The settings for dialling brokers. Their certificates must name the host that is dialled, unless
    /// `ssl.endpoint.identification.algorithm` is set and empty.
    pub fn dialling(
        &self,
        trust_store: impl Into<Arc<TrustStore>>,
        identity: Option<&Identity>,
    ) -> Result<TlsConfig, TlsConfigError> {
        let trust = super::Trust { store: trust_store.into(), checks_host_name: self.checks_host_name() };
        TlsConfig::new(trust, identity, &self.offer()?)
    }

    /// Whether a broker's certificate must name the host that is dialled.
    pub fn checks_host_name(&self) -> bool {
        self.set(HOST_CHECK) != Some("")
    }

    /// Whether `ssl.endpoint.identification.algorithm` has a value that the JDK does not know. It counts as https.
    pub fn has_unknown_host_check(&self) -> bool {
        self.value(HOST_CHECK).is_some_and(|algorithm| !is_one_of(algorithm, &["https", "ldaps"]))
    }

    /// The value, even if it is empty.
    fn set(&self, key: &'static str) -> Option<&str> {
        KEYS.iter().zip(&self.values).find(|(known, _)| **known == key)?.1.as_deref().map(str::trim)
    }

    fn value(&self, key: &'static str) -> Option<&str> {
        self.set(key).filter(|value| !value.is_empty())
    }

    fn owned(&self, key: &'static str) -> Option<String> {
        self.value(key).map(str::to_owned)
    }

    fn inline(&self, key: &'static str) -> Option<Store> {
        self.value(key).map(|text| Store::new(key, text))
    }

    /// The chain or the key, as the value of `inline` or else in the file that `location` names.
    fn part(&self, inline: &'static str, location: &'static str) -> Result<Option<Store>, TlsConfigError> {
        match self.value(inline) {
            None => self.file(location),
            Some(text) if self.files.is_none() && !pem::is_key_material(text) && Path::new(text).is_file() => {
                let reason = "takes the PEM text itself, and was given the name of a file: that belongs in \
                              ssl.key.location or ssl.certificate.location";
                Err(TlsConfigError::Setting { key: inline, reason })
            }
            Some(_) => Ok(self.inline(inline)),
        }
    }

    fn file(&self, key: &'static str) -> Result<Option<Store>, TlsConfigError> {
        let Some(path) = self.value(key) else { return Ok(None) };
        if pem::is_key_material(path) {
            let reason = "names a file, and was given what should be in one: that belongs in ssl.keystore.key and \
                          ssl.keystore.certificate.chain, or in ssl.truststore.certificates";
            return Err(TlsConfigError::Setting { key, reason });
        }
        let Some(files) = &self.files else { return Store::read(key, Path::new(path)).map(Some) };
        let bytes = files.get(key).and_then(|text| BASE64_STANDARD.decode(text).ok());
        let bytes =
            bytes.ok_or(TlsConfigError::Setting { key, reason: "names a file whose content was not handed over" })?;
        Ok(Some(Store::new(format!("{key}={path}"), bytes)))
    }

    fn check_type(&self, key: &'static str) -> Result<(), TlsConfigError> {
        match self.value(key) {
            Some(other) if !is_one_of(other, &["JKS", "PKCS12", "PEM"]) => {
                let reason = "must be JKS, PKCS12 or PEM; `keytool -importkeystore -deststoretype PKCS12` converts a \
                              store of another type";
                Err(TlsConfigError::Setting { key, reason })
            }
            _ => Ok(()),
        }
    }
}

impl EmbeddedKeys {
    /// See [`SslKeys::client_config`].
    pub fn client_config(&self) -> Result<TlsConfig, TlsConfigError> {
        SslKeys { files: Some(self.files.clone()), ..SslKeys::new(|key| self.values.get(key).cloned()) }.client_config()
    }

    /// Whether they hold a private key or a password.
    pub fn has_secret(&self) -> bool {
        self.values.keys().any(|key| key.starts_with("ssl.key") || key.ends_with(".password"))
    }
}

fn is_one_of(word: &str, known: &[&str]) -> bool {
    known.iter().any(|known| known.eq_ignore_ascii_case(word))
}
