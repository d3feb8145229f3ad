//! The keys and the cipher of encryption at rest. `docs/reference/stored-formats.md` names the primitives.
//!
//! ```text
//! master key --wraps--> ring key of a directory --with the salt in a file's name--> key of that file
//! ```
//!
//! | file | owns |
//! |---|---|
//! | `master_keys` | the operator's keys, and the form of a wrapped ring key |
//! | `keyring` | the ring key, new salts, and the key that belongs to a salt |
//! | `salt` | the salt as a part of a file's name |
//! | `file_cipher` | AES-256-CTR at any position of a file |
//!
//! Touches no file. Invariant: no key and position ever cover two contents. The callers keep it with one rule: a
//! process writes only to files for which it has drawn the salt, and never to a position that it has tried before. So a
//! restart, a truncation and an undone write begin a new segment, and compaction, a repair and a move draw a new salt.

mod file_cipher;
mod keyring;
#[cfg(test)]
pub(crate) mod ledger;
mod master_keys;
mod salt;

use aws_lc_rs::hkdf;

pub(crate) use file_cipher::FileCipher;
pub use keyring::{Keyring, UnknownKey};
pub use master_keys::{KeyError, MasterKeys};
pub use salt::Salt;

/// Size of every key.
pub const KEY_BYTES: usize = 32;

/// The key for one `purpose` that follows from `secret` and `salt` (HKDF-SHA-256, RFC 5869).
fn derive(secret: &[u8; KEY_BYTES], salt: &[u8], purpose: &str) -> [u8; KEY_BYTES] {
    let mut key = [0; KEY_BYTES];
    let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(secret);
    let info = [purpose.as_bytes()];
    let filled = extracted.expand(&info, hkdf::HKDF_SHA256).and_then(|output| output.fill(&mut key));
    filled.expect("one block of output is within the bounds of HKDF");
    key
}

/// Bytes as lower-case hexadecimal digits.
pub(crate) fn to_hex(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]).map(|digit| char::from(DIGITS[usize::from(digit)])).collect()
}

/// Reads what [`to_hex`] has written, and nothing else.
pub(crate) fn from_hex(text: &str) -> Option<Vec<u8>> {
    let digit = |letter: u8| match letter {
        b'0'..=b'9' => Some(letter - b'0'),
        b'a'..=b'f' => Some(letter - b'a' + 10),
        _ => None,
    };
    let (pairs, []) = text.as_bytes().as_chunks::<2>() else { return None };
    pairs.iter().map(|[high, low]| Some(digit(*high)? << 4 | digit(*low)?)).collect()
}
