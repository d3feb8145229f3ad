//! Everything that a listener's TLS settings are made from: the values of its keys, and the state of its files. Equal
//! sources give equal settings, so a node loads them again only if the source has changed.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use weir_protocol::client::x509::Certificate;
use weir_protocol::client::{self, SslKeys, StoreFault, TlsConfig, TrustStore};

use super::error::Fault;
use super::expiry::Expiries;
use crate::config::ConfigError;
use crate::config::effective::Layers;
use crate::net::{ClientAuth, PrincipalRules, TlsServerConfig, TlsSettings};

const CLIENT_AUTH: &str = "ssl.client.auth";
const RULES: &str = "ssl.principal.mapping.rules";

/// The values of a listener's keys, and the state of its files. It holds passwords, so it has no `Debug`.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Source {
    /// Whether clients log in with SASL, which then names their principals.
    has_login: bool,
    keys: SslKeys,
    client_auth: ClientAuth,
    rules: Option<String>,
    /// Whether an authoriser gives rights to principals.
    has_acls: bool,
    /// `None` for a file that cannot be looked at.
    files: Vec<Option<Stamp>>,
}

/// Changes when a file is written, is replaced, or a link on its path leads elsewhere, as in a volume of Kubernetes.
#[derive(Clone, PartialEq, Eq)]
struct Stamp {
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

impl Source {
    /// The present source of `listener`. Keys with the listener's prefix win over those without (KIP-103).
    pub(super) fn of(layers: Layers<'_>, listener: &str, has_login: bool) -> Self {
        let value = |key| layers.text_for_listener(listener, key);
        let keys = SslKeys::new(value);
        // As in Kafka, the plain key is for SSL listeners alone (KIP-684).
        let client_auth =
            if has_login { layers.text_with_prefix_of(listener, CLIENT_AUTH) } else { value(CLIENT_AUTH) };
        let client_auth = match client_auth.as_deref() {
            Some("required") => ClientAuth::Required,
            Some("requested") => ClientAuth::Requested,
            _ => ClientAuth::None,
        };
        let files = keys.files().map(Stamp::of).collect();
        let has_acls = !layers.settings.text("authorizer.class.name").is_empty();
        Self { has_login, keys, client_auth, rules: value(RULES).filter(|_| !has_login), has_acls, files }
    }

    /// The source of the same listener, as it is now.
    pub(super) fn renewed(&self, layers: Layers<'_>, listener: &str) -> Self {
        Self::of(layers, listener, self.has_login)
    }

    /// Whether the files are still as they were when this source was taken.
    pub(super) fn has_same_files(&self) -> bool {
        self.keys.files().map(Stamp::of).eq(self.files.iter().cloned())
    }

    /// Loads the settings for accepting connections.
    pub(super) fn accepting(&self, now_seconds: i64) -> Result<(TlsServerConfig, Expiries), Fault> {
        let identity = self.keys.identity()?.ok_or(Fault::NoKeyStore)?;
        let asks_clients = self.client_auth != ClientAuth::None;
        let trust_store = match self.trust_store() {
            // Only the name of a trust store that is not used must be right.
            Err(client::TlsConfigError::Store { fault, .. })
                if !asks_clients && !matches!(fault, StoreFault::Io(_)) =>
            {
                None
            }
            other => other?.filter(|_| asks_clients),
        };
        let expiries = Expiries::of(Some(&identity), trust_store.as_ref(), now_seconds);
        let settings = TlsSettings {
            identity,
            trust_store: trust_store.map(Arc::new),
            client_auth: self.client_auth,
            rules: if asks_clients { self.rules()? } else { PrincipalRules::default() },
            offer: self.keys.offer()?,
        };
        Ok((TlsServerConfig::new(settings)?, expiries))
    }

    /// Loads the settings for dialling a listener of this name on another node. As in Kafka, they are the listener's
    /// own: its trust store says which nodes are trusted, and its key store holds this node's certificate.
    pub(super) fn dialling(&self, now_seconds: i64) -> Result<(TlsConfig, Expiries), Fault> {
        let identity = self.keys.identity()?;
        let trust_store = self.trust_store()?.ok_or(Fault::NoTrustStore)?;
        if self.keys.has_unknown_host_check() {
            tracing::warn!(
                "ssl.endpoint.identification.algorithm is unknown, so host names are checked as for https; set it to \
                 https, or to nothing for no check"
            );
        }
        let expiries = Expiries::of(identity.as_ref(), Some(&trust_store), now_seconds);
        Ok((self.keys.dialling(trust_store, identity.as_ref())?, expiries))
    }

    /// The name that a listener with these settings gives this node; `None` if it asks for no certificate.
    pub(super) fn own_name(&self) -> Result<Option<String>, Fault> {
        let identity = self.keys.identity()?.filter(|_| self.client_auth != ClientAuth::None);
        let name = identity.and_then(|it| Certificate::parse(it.chain().first()?).ok()?.subject_name().ok());
        match name {
            None => Ok(None),
            Some(name) if name.is_empty() => Err(Fault::NoSubject),
            Some(name) => Ok(Some(self.rules()?.apply(&name).unwrap_or(name))),
        }
    }

    fn trust_store(&self) -> Result<Option<TrustStore>, client::TlsConfigError> {
        let store = self.keys.trust_store()?;
        if let Some(unusable @ 1..) = store.as_ref().map(TrustStore::unusable) {
            tracing::warn!(unusable, "certificates of the trust store cannot be read and are passed over");
        }
        Ok(store)
    }

    fn rules(&self) -> Result<PrincipalRules, ConfigError> {
        let Some(text) = &self.rules else { return Ok(PrincipalRules::default()) };
        text.parse::<PrincipalRules>().or_else(|invalid| {
            let error = ConfigError { key: RULES.to_owned(), value: text.clone(), reason: invalid.to_string() };
            if self.has_acls {
                return Err(error);
            }
            // The first release started with any rules, and no right depends on a principal's name.
            tracing::warn!(%error, "the rules are ignored: principals have the whole names of their certificates");
            Ok(PrincipalRules::default())
        })
    }
}
