//! Java's key store format, JKS. Numbers are big-endian; passwords are hashed as UTF-16.
//!
//! ```text
//! store        | 0xfeedfeed | version: 4 | entries: 4 | entry ... | SHA-1 of password, a fixed text and all before |
//! key entry    | 1: 4 | alias: text | time: 8 | protected key: blob | certificates: 4 | certificate ... |
//! trust entry  | 2: 4 | alias: text | time: 8 | certificate |
//! certificate  | type: text (only in version 2) | DER: blob |
//! text         | length: 2 | bytes |          blob | length: 4 | bytes |
//! ```

use aws_lc_rs::constant_time::verify_slices_are_equal;
use aws_lc_rs::digest::{Context, Digest, SHA1_FOR_LEGACY_USE_ONLY, SHA1_OUTPUT_LEN};
use rustls::pki_types::CertificateDer;

use super::encryption::utf16;
use super::{Entries, KeyEntry, StoredKey};
use crate::tls::x509::Malformed;

/// The identifier of the algorithm of [`unprotect`].
pub(super) const KEY_PROTECTOR: &str = "1.3.6.1.4.1.42.2.17.1.1";

/// The fixed text in the digest of a store.
const DIGEST_TEXT: &[u8] = b"Mighty Aphrodite";
const KEY_ENTRY: u32 = 1;
const TRUST_ENTRY: u32 = 2;

/// The entries; `None` if the password is wrong. Without a password the digest is not checked, as in the JDK.
pub(super) fn read(store: &[u8], password: Option<&str>) -> Result<Option<Entries>, Malformed> {
    let mut input = Input(store);
    let (_magic, version @ (1 | 2)) = (input.number()?, input.number()?) else { return Err(Malformed) };
    let mut entries = Entries::default();
    for _ in 0..input.number()? {
        let (kind, _alias, _time) = (input.number()?, input.text()?, input.take(8)?);
        match kind {
            KEY_ENTRY => {
                let key = StoredKey::Encrypted(input.blob()?.to_vec());
                let chain = (0..input.number()?).map(|_| input.certificate(version)).collect::<Result<Vec<_>, _>>()?;
                entries.keys.extend((!chain.is_empty()).then_some(KeyEntry { key, chain }));
            }
            TRUST_ENTRY => entries.trusted.push(input.certificate(version)?),
            _ => return Err(Malformed),
        }
    }
    let covered = &store[..store.len() - input.0.len()];
    let digest = input.take(SHA1_OUTPUT_LEN)?;
    let is_right = |password| verify_slices_are_equal(sha1(&[&utf16(password), DIGEST_TEXT, covered]).as_ref(), digest);
    Ok(password.is_none_or(|password| is_right(password).is_ok()).then_some(entries))
}

/// Decrypts a private key; `None` if the password is wrong.
///
/// ```text
/// | salt: 20 | key XOR a chain of digests that starts at the salt | SHA-1 of password and key |
/// ```
pub(super) fn unprotect(protected: &[u8], password: &str) -> Result<Option<Vec<u8>>, Malformed> {
    let (salt, rest) = protected.split_first_chunk::<SHA1_OUTPUT_LEN>().ok_or(Malformed)?;
    let (encrypted, check) = rest.split_last_chunk::<SHA1_OUTPUT_LEN>().ok_or(Malformed)?;
    let password = utf16(password);
    let (mut key, mut mask) = (Vec::with_capacity(encrypted.len()), sha1(&[&password, salt]));
    for block in encrypted.chunks(SHA1_OUTPUT_LEN) {
        key.extend(block.iter().zip(mask.as_ref()).map(|(byte, mask)| byte ^ mask));
        mask = sha1(&[&password, mask.as_ref()]);
    }
    Ok(verify_slices_are_equal(sha1(&[&password, &key]).as_ref(), check).is_ok().then_some(key))
}

fn sha1(parts: &[&[u8]]) -> Digest {
    let mut context = Context::new(&SHA1_FOR_LEGACY_USE_ONLY);
    parts.iter().for_each(|part| context.update(part));
    context.finish()
}

/// The bytes that are not read yet.
struct Input<'a>(&'a [u8]);

impl<'a> Input<'a> {
    fn take(&mut self, length: usize) -> Result<&'a [u8], Malformed> {
        self.0.split_off(..length).ok_or(Malformed)
    }

    fn number(&mut self) -> Result<u32, Malformed> {
        self.take(4)?.try_into().map(u32::from_be_bytes).map_err(|_| Malformed)
    }

    fn text(&mut self) -> Result<&'a [u8], Malformed> {
        let length = self.take(2)?.try_into().map(u16::from_be_bytes).map_err(|_| Malformed)?;
        self.take(length.into())
    }

    fn blob(&mut self) -> Result<&'a [u8], Malformed> {
        let length = self.number()?;
        self.take(length as usize)
    }

    fn certificate(&mut self, version: u32) -> Result<CertificateDer<'static>, Malformed> {
        if version == 2 {
            self.text()?;
        }
        Ok(self.blob()?.to_vec().into())
    }
}
