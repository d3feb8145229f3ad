//! Encrypts the secrets that a node must be able to read again, with the key in `secrets.key.file`.
//!
//! ```text
//! | nonce: 12 bytes | AES-256-GCM of the secret | tag: 16 bytes |
//! ```
//!
//! Two names are authenticated with the secret, so it is of no use in another record: the id and the user of an access
//! key, or the broker and the key of a setting.

use std::fmt;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use base64::prelude::{BASE64_STANDARD, Engine};
use weir_protocol::sasl::{ScramMechanism, Secret, random_bytes};

/// The key that all nodes of a cluster share.
pub struct SealingKey {
    cipher: LessSafeKey,
    material: Secret,
}

impl fmt::Debug for SealingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SealingKey")
    }
}

impl SealingKey {
    /// The key in the content of a key file: 32 bytes in base64.
    pub(crate) fn from_file_content(content: &[u8]) -> Option<Self> {
        let content = content.strip_prefix("\u{feff}".as_bytes()).unwrap_or(content);
        let material = BASE64_STANDARD.decode(content.trim_ascii()).ok().filter(|bytes| bytes.len() == 32)?;
        let material = Secret::new(material);
        let cipher = UnboundKey::new(&AES_256_GCM, derive(&material, "sealing").expose()).ok()?;
        Some(Self { cipher: LessSafeKey::new(cipher), material })
    }

    /// A key for another `purpose`, the same on all nodes.
    pub(crate) fn derived(&self, purpose: &str) -> Secret {
        derive(&self.material, purpose)
    }

    /// Encrypts a secret that belongs to these two names.
    pub fn seal(&self, secret: &Secret, id: &str, user: &str) -> Option<Vec<u8>> {
        let (nonce, mut sealed) = (random_bytes::<NONCE_LEN>(), secret.expose().to_vec());
        self.cipher.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), label(id, user), &mut sealed).ok()?;
        Some([&nonce[..], &sealed].concat())
    }

    /// Decrypts it; `None` if another key has sealed it.
    pub(crate) fn open(&self, sealed: &[u8], id: &str, user: &str) -> Option<Secret> {
        let (nonce, rest) = sealed.split_first_chunk::<NONCE_LEN>()?;
        let mut rest = rest.to_vec();
        self.cipher
            .open_in_place(Nonce::assume_unique_for_key(*nonce), label(id, user), &mut rest)
            .ok()
            .map(Secret::new)
    }
}

fn derive(material: &Secret, purpose: &str) -> Secret {
    ScramMechanism::Sha256.sign(material, purpose.as_bytes())
}

fn label(id: &str, user: &str) -> Aad<String> {
    Aad::from(format!("{id}\0{user}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_opens_only_with_its_key_and_in_its_own_record() {
        let key =
            |byte| SealingKey::from_file_content(format!("{}\r\n", BASE64_STANDARD.encode([byte; 32])).as_bytes());
        let (key, other, secret) = (key(1).unwrap(), key(2).unwrap(), Secret::new("wJalrXUtnFEMI"));
        let sealed = key.seal(&secret, "ID", "alice").unwrap();
        assert!(!sealed.windows(4).any(|part| part == b"wJal"));
        assert_eq!(key.open(&sealed, "ID", "alice"), Some(secret));
        assert_eq!(key.open(&sealed, "ID", "admin"), None);
        assert_eq!(other.open(&sealed, "ID", "alice"), None);
        assert_eq!(key.open(&sealed[..5], "ID", "alice"), None);
        assert!(SealingKey::from_file_content(b"c2hvcnQ=").is_none());
    }
}
