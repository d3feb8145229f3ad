//! Seals the secrets of deliveries and links: `1:`, then the output of `SealingKey::seal` in base64.
//!
//! A single node without `secrets.key.file` makes a key for itself, in a file of that format. The key keeps secrets from
//! readers of the cluster's state and of backups, but not from a reader of the node's disk.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine};
use parking_lot::Mutex;
use weir_config::serverless;
use weir_protocol::sasl::{Secret, random_bytes};

use crate::cluster::administration::Administration;
use crate::security::SealingKey;

const VERSION: &str = "1:";
/// The file with the key that a single node makes for itself, in the directory of the metadata log.
const KEY_FILE: &str = "deliveries.key";

const NO_KEY: &str = "a password or key that the cluster stores needs the same secrets.key.file on every broker: \
                      `weir security init` or `openssl rand -base64 32` makes the file";

/// The cluster's key, and the node's own.
pub struct StoredSecrets {
    node: Arc<Administration>,
    /// Locked, so that two commands do not each make a key.
    own_file: Mutex<PathBuf>,
}

impl StoredSecrets {
    /// `home` is the directory of the metadata log, which stays when log directories are added or removed.
    pub fn new(node: Arc<Administration>, home: &Path) -> Self {
        Self { node, own_file: Mutex::new(home.join(KEY_FILE)) }
    }

    /// Whether the cluster has no other broker, and will start none.
    pub fn is_alone(&self) -> bool {
        self.node.image().broker_count() <= 1 && !self.node.settings.flag(serverless::ENABLE)
    }

    /// The secret opens only for the same `purpose` and `label`.
    pub fn seal(&self, secret: &[u8], purpose: &str, label: &str) -> Result<String, String> {
        let seal = |key: &SealingKey| key.seal(&Secret::new(secret), purpose, label);
        let sealed = match &self.node.security.logins.sealing_key {
            Some(key) => seal(key),
            None if self.is_alone() => seal(&self.own_key()?),
            None => return Err(NO_KEY.to_owned()),
        };
        Ok(format!("{VERSION}{}", BASE64_STANDARD.encode(sealed.ok_or("the secret is too long")?)))
    }

    /// Tries both keys, so that a single node can get `secrets.key.file` later.
    pub fn open(&self, text: &str, purpose: &str, label: &str) -> Result<Vec<u8>, String> {
        let sealed = text.strip_prefix(VERSION).and_then(|text| BASE64_STANDARD.decode(text).ok());
        let sealed = sealed.ok_or("a later release has encrypted a secret: upgrade this node")?;
        let open = |key: &SealingKey| key.open(&sealed, purpose, label);
        let secret = self.node.security.logins.sealing_key.as_ref().and_then(open);
        let secret = secret.or_else(|| open(&read(&self.own_file.lock()).ok()?));
        secret.map(|secret| secret.expose().to_vec()).ok_or_else(|| {
            format!(
                "node {} lacks the key that has encrypted a secret: name that key in secrets.key.file",
                self.node.id
            )
        })
    }

    fn own_key(&self) -> Result<SealingKey, String> {
        let path = self.own_file.lock();
        let key = match read(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => create(&path).and_then(|()| read(&path)),
            read => read,
        };
        key.map_err(|error| format!("{} cannot be used ({error}): fix it, or set secrets.key.file", path.display()))
    }
}

fn read(path: &Path) -> io::Result<SealingKey> {
    SealingKey::from_file_content(&fs::read(path)?).ok_or_else(|| io::Error::other("it holds no 32 bytes in base64"))
}

/// The file is whole and durable before a secret depends on it.
fn create(path: &Path) -> io::Result<()> {
    let unfinished = path.with_extension("key.tmp");
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&unfinished)?;
    writeln!(file, "{}", BASE64_STANDARD.encode(random_bytes::<32>()))?;
    file.sync_all()?;
    fs::rename(unfinished, path)?;
    tracing::info!(file = %path.display(), "made a key for the secrets of deliveries and links; no backup includes it");
    path.parent().map_or(Ok(()), |folder| File::open(folder)?.sync_all())
}
