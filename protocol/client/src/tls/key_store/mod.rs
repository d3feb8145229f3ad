//! Key stores, trust stores and revocation lists, in the formats that Kafka's users have: PEM, JKS and PKCS #12.
//!
//! The first bytes tell the format, so a store loads under any `ssl.*.type`. Nothing here writes a store.
//!
//! | file | owns |
//! |---|---|
//! | `jks` | Java's own format, and its protection of keys |
//! | `pkcs12` | RFC 7292 |
//! | `encryption` | the ciphers and key derivations of PKCS #12 and of encrypted PKCS #8 |

mod encryption;
mod fault;
mod jks;
mod pkcs12;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;
use std::sync::Arc;

use rustls::crypto::aws_lc_rs::sign::any_supported_type;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer};
use rustls::sign::SigningKey;

use crate::TlsConfigError;
use crate::tls::pem::{self, PemError};
use crate::tls::x509::Revocations;
use crate::tls::x509::der::SEQUENCE;

pub use fault::StoreFault;

/// The largest file that is read, in bytes. Only revocation lists come near it.
const MAX_FILE_BYTES: u64 = 16 << 20;
/// The largest JKS or PKCS #12 store, in bytes. The JDK's own trust store has a fifth of it.
const MAX_BINARY_STORE_BYTES: usize = 1 << 20;
/// The most keys of a store that are tried. Each may cost a key derivation.
const MAX_KEYS: usize = 16;

const KEY_STORE_PASSWORD: &str = "ssl.keystore.password";
const TRUST_STORE_PASSWORD: &str = "ssl.truststore.password";

/// The content of a store, not yet opened.
#[derive(Clone)]
pub struct Store {
    /// The setting or option that it comes from, for errors.
    name: String,
    bytes: Vec<u8>,
    password: Option<String>,
}

impl std::fmt::Debug for Store {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("Store").field(&self.name).finish()
    }
}

/// The entries of a JKS or PKCS #12 store.
#[derive(Default)]
struct Entries {
    keys: Vec<KeyEntry>,
    trusted: Vec<CertificateDer<'static>>,
}

struct KeyEntry {
    key: StoredKey,
    /// The key's own certificate, then its issuers; never empty.
    chain: Vec<CertificateDer<'static>>,
}

enum StoredKey {
    /// `PrivateKeyInfo`.
    Plain(Vec<u8>),
    /// `EncryptedPrivateKeyInfo`.
    Encrypted(Vec<u8>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Format {
    Jks,
    Jceks,
    Pkcs12,
    /// A single certificate or revocation list.
    Der,
    /// PEM, or no store at all.
    Text,
}

impl Store {
    /// A store with this content. Errors call it `name`.
    pub fn new(name: impl Into<String>, bytes: impl Into<Vec<u8>>) -> Self {
        Self { name: name.into(), bytes: bytes.into(), password: None }
    }

    /// Reads the file that the setting `key` names. The path may come from a client, so only regular files of limited
    /// size are read.
    pub fn read(key: &str, path: &Path) -> Result<Self, TlsConfigError> {
        let name = format!("{key}={}", path.display());
        match read_file(path) {
            Ok(bytes) => Ok(Self::new(name, bytes)),
            Err(error) => Err(TlsConfigError::Store { store: name, fault: error.into() }),
        }
    }

    /// The same store with its password. PEM has none, and ignores it.
    pub fn with_password(self, password: Option<String>) -> Self {
        Self { password, ..self }
    }

    /// The certificate chain of each private key, or all certificates of PEM as one chain. No chain is empty.
    pub(crate) fn chains(&self) -> Result<Vec<Vec<CertificateDer<'static>>>, StoreFault> {
        let chain = match self.format() {
            Format::Text => pem::certificates(&self.bytes)?,
            Format::Der => vec![self.bytes.clone().into()],
            _ => return Ok(self.keys()?.map(|entry| entry.chain).collect()),
        };
        if chain.is_empty() { Err(StoreFault::NoCertificate) } else { Ok(vec![chain]) }
    }

    /// The first private key that can sign a handshake. If none can, the fault is that of the first.
    pub(crate) fn signing_key(&self, key_password: Option<&str>) -> Result<Arc<dyn SigningKey>, StoreFault> {
        let signing = |key: PrivateKeyDer<'_>| any_supported_type(&key).map_err(|_| StoreFault::UnusableKey);
        let stored = match self.format() {
            Format::Text | Format::Der => match pem::encrypted_private_key(&self.bytes)? {
                Some(encrypted) => vec![StoredKey::Encrypted(encrypted)],
                None => return signing(pem::private_key(&self.bytes)?),
            },
            _ => self.keys()?.map(|entry| entry.key).collect(),
        };
        let mut keys = stored.into_iter().map(|key| signing(self.open(key, key_password)?));
        keys.next().ok_or(StoreFault::NoKey)?.or_else(|fault| keys.find_map(Result::ok).ok_or(fault))
    }

    /// An encrypted key has `key_password`, or else the store's password.
    fn open(&self, key: StoredKey, key_password: Option<&str>) -> Result<PrivateKeyDer<'static>, StoreFault> {
        let encrypted = match key {
            StoredKey::Plain(key) => return Ok(PrivatePkcs8KeyDer::from(key).into()),
            StoredKey::Encrypted(encrypted) => encrypted,
        };
        for password in [key_password, self.password.as_deref(), Some("")].into_iter().flatten() {
            if let Some(key) = encryption::decrypt_key(&encrypted, password)? {
                return Ok(PrivatePkcs8KeyDer::from(key).into());
            }
        }
        Err(match key_password.or(self.password.as_deref()) {
            Some(_) => StoreFault::WrongKeyPassword,
            None => StoreFault::NoPassword("ssl.key.password"),
        })
    }

    /// The certificates of a trust store, with an error in place of each that cannot be read. As in the JDK, the own
    /// certificate of a private key is trusted too, and its issuers are not.
    pub(crate) fn trusted(&self) -> Result<Vec<Result<CertificateDer<'static>, PemError>>, StoreFault> {
        match self.format() {
            Format::Text => Ok(pem::each_certificate(&self.bytes)),
            Format::Der => Ok(vec![Ok(self.bytes.clone().into())]),
            _ => {
                let Entries { keys, trusted } = self.entries(TRUST_STORE_PASSWORD)?;
                let own = keys.into_iter().filter_map(|entry| entry.chain.into_iter().next());
                Ok(trusted.into_iter().chain(own).map(Ok).collect())
            }
        }
    }

    /// The certificates that the revocation lists in this file name. A file without a list is an error, so that a
    /// truncated file lets no revoked certificate in.
    pub fn revocations(&self) -> Result<Revocations, TlsConfigError> {
        let read = || {
            let lists = match self.format() {
                Format::Der => vec![self.bytes.clone()],
                _ => pem::revocation_lists(&self.bytes)?,
            };
            let mut revocations = Revocations::default();
            lists.iter().try_for_each(|list| revocations.add(list))?;
            if lists.is_empty() { Err(StoreFault::NoRevocationList) } else { Ok(revocations) }
        };
        read().map_err(|fault| self.error(fault))
    }

    pub(crate) fn error(&self, fault: StoreFault) -> TlsConfigError {
        TlsConfigError::Store { store: self.name.clone(), fault }
    }

    /// The first keys of a binary store; at least one.
    fn keys(&self) -> Result<impl Iterator<Item = KeyEntry>, StoreFault> {
        let keys = self.entries(KEY_STORE_PASSWORD)?.keys;
        if keys.is_empty() { Err(StoreFault::NoKey) } else { Ok(keys.into_iter().take(MAX_KEYS)) }
    }

    /// Opens a binary store. `password_key` is the setting that holds its password.
    fn entries(&self, password_key: &'static str) -> Result<Entries, StoreFault> {
        if self.bytes.len() > MAX_BINARY_STORE_BYTES {
            return Err(too_large(MAX_BINARY_STORE_BYTES as u64).into());
        }
        let password = self.password.as_deref();
        let entries = match self.format() {
            Format::Jks => jks::read(&self.bytes, password)?,
            Format::Jceks => return Err(StoreFault::Unsupported("the format JCEKS".to_owned())),
            _ => pkcs12::read(&self.bytes, password)?,
        };
        entries.ok_or(match password {
            Some(_) => StoreFault::WrongPassword(password_key),
            None => StoreFault::NoPassword(password_key),
        })
    }

    fn format(&self) -> Format {
        match &self.bytes[..] {
            [0xfe, 0xed, 0xfe, 0xed, ..] => Format::Jks,
            [0xce, 0xce, 0xce, 0xce, ..] => Format::Jceks,
            [SEQUENCE, length @ 0x80..=0xff, rest @ ..] => match rest.get(usize::from(length & 0x7f)..) {
                // A PKCS #12 store starts with its version, which is 3.
                Some([0x02, 0x01, 0x03, ..]) => Format::Pkcs12,
                Some([SEQUENCE, ..]) => Format::Der,
                _ => Format::Text,
            },
            [SEQUENCE, _, 0x02, 0x01, 0x03, ..] => Format::Pkcs12,
            _ => Format::Text,
        }
    }
}

fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    // Opening a pipe would wait for a writer.
    if !std::fs::metadata(path)?.is_file() {
        return Err(io::Error::new(io::ErrorKind::InvalidInput, "it is not a regular file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_FILE_BYTES { Err(too_large(MAX_FILE_BYTES)) } else { Ok(bytes) }
}

fn too_large(limit_bytes: u64) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, format!("it is larger than {limit_bytes} bytes"))
}
