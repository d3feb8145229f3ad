//! Everything that a listener's TLS settings are made from: the values of its keys, and the state of its files. Equal
//! sources give equal settings, so a node loads them again only if the source has changed.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use weir_client::x509::Certificate;
use weir_client::{Identity, SslKeys, StoreFault, TlsConfig, TrustStore};
use weir_config::broker_keys::broker_key;
use weir_config::effective::Layers;
use weir_config::providers::{self, LookupError};
use weir_config::{ConfigError, key};

use super::error::Fault;
use super::expiry::Expiries;
use super::principal_rules::PrincipalRules;
use crate::net::{ClientAuth, NameMapping, TlsServerConfig, TlsSettings};

const CLIENT_AUTH: &str = "ssl.client.auth";
const RULES: &str = "ssl.principal.mapping.rules";

/// The values of a listener's keys, and the state of its files. It holds passwords, so it has no `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct TlsInputs {
    /// Whether clients log in with SASL, which then names their principals.
    has_login: bool,
    keys: SslKeys,
    client_auth: ClientAuth,
    rules: Option<String>,
    /// Whether an authoriser gives rights to principals.
    has_acls: bool,
    parts: Vec<Part>,
    /// The first key whose config provider has no value.
    failed_lookup: Option<(&'static str, LookupError)>,
}

/// A store, or a part of one, that several listeners may share.
#[derive(Clone, PartialEq, Eq)]
pub(super) enum Part {
    /// A file, without a stamp if it cannot be looked at.
    File(PathBuf, Option<Stamp>),
    /// The value of a key, which may come from a config provider.
    Value(String),
}

/// The sides of a handshake that a node takes with a listener's settings.
#[derive(Clone, Copy, Default)]
pub(super) struct Uses {
    pub(super) accepts: bool,
    pub(super) dials: bool,
}

/// The settings that a source makes.
pub(super) struct Loaded {
    pub(super) source: TlsInputs,
    pub(super) identity: Option<Identity>,
    /// `None` if no certificate of a peer is checked.
    pub(super) trust_store: Option<Arc<TrustStore>>,
    pub(super) rules: PrincipalRules,
    pub(super) accepting: Option<Arc<TlsServerConfig>>,
    /// As in Kafka, a node dials a listener of this name on another node with the listener's own settings.
    pub(super) dialling: Option<TlsConfig>,
    pub(super) expiries: Expiries,
}

/// Changes when a file is written, is replaced, or a link on its path leads elsewhere, as in a volume of Kubernetes.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Stamp {
    device: u64,
    inode: u64,
    size_bytes: u64,
    /// Seconds and nanoseconds of the last change of the inode, which no tool can set back.
    changed: (i64, i64),
}

impl Stamp {
    fn of(path: &Path) -> Option<Self> {
        let file = fs::metadata(path).ok()?;
        Some(Self {
            device: file.dev(),
            inode: file.ino(),
            size_bytes: file.len(),
            changed: (file.ctime(), file.ctime_nsec()),
        })
    }
}

impl TlsInputs {
    /// The present source of `listener`. Keys with the listener's prefix win over those without (KIP-103).
    pub(super) fn of(layers: Layers<'_>, listener: &str, has_login: bool) -> Self {
        // A listener's own key store also wins over the two files that are named for all listeners.
        let has_key_store = layers.text_with_prefix_of(listener, "ssl.keystore.location").is_some();
        let value = |key: &'static str| match key {
            "ssl.key.location" | "ssl.certificate.location" if has_key_store => {
                layers.text_with_prefix_of(listener, key)
            }
            _ => layers.text_for_listener(listener, key),
        };
        let (mut parts, mut failed_lookup) = (Vec::new(), None);
        let keys = SslKeys::new(|key| {
            let text = value(key)?;
            if !broker_key(key).is_some_and(providers::is_followed) {
                return Some(text);
            }
            match layers.settings.providers().resolve(&text) {
                Ok(resolved) => {
                    parts.push(Part::Value(resolved.clone()));
                    Some(resolved)
                }
                Err(error) => {
                    failed_lookup.get_or_insert((key, error));
                    None
                }
            }
        });
        // As in Kafka, the plain key is for SSL listeners alone (KIP-684).
        let client_auth =
            if has_login { layers.text_with_prefix_of(listener, CLIENT_AUTH) } else { value(CLIENT_AUTH) };
        let client_auth = match client_auth.as_deref() {
            Some("required") => ClientAuth::Required,
            Some("requested") => ClientAuth::Requested,
            _ => ClientAuth::None,
        };
        parts.extend(keys.files().map(|path| Part::File(path.to_owned(), Stamp::of(path))));
        let has_acls = !layers.settings.text(key!("authorizer.class.name")).is_empty();
        Self {
            has_login,
            keys,
            client_auth,
            rules: value(RULES).filter(|_| !has_login),
            has_acls,
            parts,
            failed_lookup,
        }
    }

    pub(super) fn has_login(&self) -> bool {
        self.has_login
    }

    pub(super) fn asks_clients(&self) -> bool {
        self.client_auth != ClientAuth::None
    }

    pub(super) fn checks_host_name(&self) -> bool {
        self.keys.checks_host_name()
    }

    /// The parts that `earlier` does not have.
    pub(super) fn changes_since(&self, earlier: &Self) -> Vec<Part> {
        self.parts.iter().filter(|part| !earlier.parts.contains(part)).cloned().collect()
    }

    /// Reads the files.
    pub(super) fn load(&self, uses: Uses, now_seconds: i64) -> Result<Loaded, Fault> {
        let identity = self.identity()?;
        let own = uses.accepts.then(|| identity.clone().ok_or(Fault::NoKeyStore)).transpose()?;
        let trust_store = self.trust_store(uses.dials || self.asks_clients())?;
        let rules = match self.asks_clients().then(|| self.rules()) {
            Some(Err(error)) if uses.accepts => return Err(error.into()),
            rules => rules.and_then(Result::ok).unwrap_or_default(),
        };
        let offer = self.keys.offer()?;
        if !offer.passed_over().is_empty() {
            let suites = offer.passed_over().join(",");
            tracing::warn!(suites, "these of ssl.cipher.suites are not implemented, and are skipped");
        }
        let accepting = own.map(|identity| {
            let (trust_store, rules) = (trust_store.clone(), Some(Arc::new(rules.clone()) as Arc<dyn NameMapping>));
            TlsServerConfig::new(TlsSettings { identity, trust_store, client_auth: self.client_auth, rules, offer })
        });
        let accepting = accepting.transpose()?.map(Arc::new);
        let dialling = uses.dials.then(|| self.dialling(trust_store.clone(), identity.as_ref())).transpose()?;
        let expiries = Expiries::of(identity.as_ref(), trust_store.as_deref(), now_seconds);
        Ok(Loaded { source: self.clone(), identity, trust_store, rules, accepting, dialling, expiries })
    }

    /// The name that a listener with these settings gives this node; `None` if it asks for no certificate.
    pub(super) fn own_name(&self) -> Result<Option<String>, Fault> {
        let identity = self.identity()?.filter(|_| self.asks_clients());
        let name = identity.and_then(|it| Certificate::parse(it.chain().first()?).ok()?.subject_name().ok());
        match name {
            None => Ok(None),
            Some(name) if name.is_empty() => Err(Fault::NoSubject),
            Some(name) => Ok(Some(self.rules()?.apply(&name).unwrap_or(name))),
        }
    }

    fn dialling(&self, trust_store: Option<Arc<TrustStore>>, identity: Option<&Identity>) -> Result<TlsConfig, Fault> {
        if self.keys.has_unknown_host_check() {
            tracing::warn!(
                "ssl.endpoint.identification.algorithm is unknown, so host names are checked as for https; set it to \
                 https, or to nothing for no check"
            );
        }
        Ok(self.keys.dialling(trust_store.ok_or(Fault::NoTrustStore)?, identity)?)
    }

    fn identity(&self) -> Result<Option<Identity>, Fault> {
        match self.failed_lookup.clone() {
            Some((key, error)) => Err(Fault::Lookup(key, error)),
            None => Ok(self.keys.identity()?),
        }
    }

    fn trust_store(&self, is_used: bool) -> Result<Option<Arc<TrustStore>>, weir_client::TlsConfigError> {
        let store = match self.keys.trust_store() {
            // Only the name of a trust store that is not used must be right.
            Err(weir_client::TlsConfigError::Store { fault, .. })
                if !is_used && !matches!(fault, StoreFault::Io(_)) =>
            {
                None
            }
            other => other?,
        };
        if let Some(unusable @ 1..) = store.as_ref().map(TrustStore::unusable) {
            tracing::warn!(unusable, "certificates of the trust store cannot be read and are skipped");
        }
        Ok(store.filter(|_| is_used).map(Arc::new))
    }

    fn rules(&self) -> Result<PrincipalRules, ConfigError> {
        let Some(text) = &self.rules else { return Ok(PrincipalRules::default()) };
        text.parse::<PrincipalRules>().or_else(|invalid| {
            let error = ConfigError { key: RULES.to_owned(), value: text.clone(), reason: invalid.to_string() };
            if self.has_acls {
                return Err(error);
            }
            // No right depends on a principal's name, so such a file must still start its node after an upgrade.
            tracing::warn!(%error, "the rules are ignored: principals have the whole names of their certificates");
            Ok(PrincipalRules::default())
        })
    }
}
