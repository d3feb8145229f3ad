//! The keys of encrypted objects. A key covers one put of one object, and a nonce one block of it.

use std::fmt;
use std::num::NonZeroU64;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use aws_lc_rs::{hkdf, hmac};
use bytes::Buf;

use super::TAG_BYTES;
use super::header::Sealing;

/// The name of a ring key. It follows from the key and tells nothing about it.
pub(crate) type KeyId = NonZeroU64;

/// The key from which the keys of objects are derived. `Debug` shows only its id.
#[derive(Clone)]
pub(crate) struct RingKey {
    id: KeyId,
    secret: [u8; 32],
}

impl fmt::Debug for RingKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("RingKey").field("id", &self.id).finish_non_exhaustive()
    }
}

impl RingKey {
    pub(crate) fn new(secret: [u8; 32]) -> Self {
        let fingerprint = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &secret), b"weir ring key id");
        Self { id: KeyId::new(fingerprint.as_ref().get_u64()).unwrap_or(KeyId::MIN), secret }
    }

    pub(crate) fn generate() -> Self {
        Self::new(random())
    }

    pub(crate) fn id(&self) -> KeyId {
        self.id
    }

    pub(crate) fn secret(&self) -> &[u8; 32] {
        &self.secret
    }

    /// The choice of a key that nothing has used yet.
    pub(super) fn fresh_sealing(&self) -> Sealing {
        Sealing { key_id: self.id, salt: random() }
    }

    pub(super) fn object_key(&self, name: &str, salt: &[u8; 16]) -> ObjectKey {
        let info = [b"weir object ", name.as_bytes()];
        let extracted = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(&self.secret);
        let expanded = extracted.expand(&info, &AES_256_GCM).expect("32 bytes are within HKDF's limit");
        ObjectKey(LessSafeKey::new(UnboundKey::from(expanded)))
    }
}

pub(super) struct ObjectKey(LessSafeKey);

impl ObjectKey {
    /// Encrypts the content of block `number`, and returns its tag.
    pub(super) fn seal(&self, number: u64, header: &[u8], content: &mut [u8]) -> [u8; TAG_BYTES] {
        let tag = self.0.seal_in_place_separate_tag(nonce(number), Aad::from(header), content);
        tag.expect("a block is within GCM's limit").as_ref().try_into().expect("GCM's tag has 16 bytes")
    }

    /// Decrypts the content of block `number`, and returns whether it is authentic.
    pub(super) fn open(&self, number: u64, header: &[u8], content: &mut [u8], tag: &[u8]) -> bool {
        self.0.open_in_place_separate_tag(nonce(number), Aad::from(header), tag, content).is_ok()
    }
}

fn nonce(number: u64) -> Nonce {
    let mut nonce = [0; 12];
    nonce[4..].copy_from_slice(&number.to_be_bytes());
    Nonce::assume_unique_for_key(nonce)
}

fn random<const N: usize>() -> [u8; N] {
    let mut bytes = [0; N];
    aws_lc_rs::rand::fill(&mut bytes).expect("the system gives random bytes");
    bytes
}
