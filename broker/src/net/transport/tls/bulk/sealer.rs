//! Encrypts records where they lie, with one key.

use rustls::crypto::cipher::{Iv, Nonce, make_tls13_aad};
use rustls::{ConnectionTrafficSecrets, ContentType, Error};
use weir_client::AesLibrary;

use super::{HEADER_BYTES, TAG_BYTES, parts, record_bytes};

/// The key for sending.
pub(super) struct Sealer {
    key: Key,
    iv: Iv,
    /// The sequence number of the next record.
    records: u64,
}

enum Key {
    AwsLc(aws_lc_rs::aead::LessSafeKey),
    Ring(Box<ring::aead::LessSafeKey>),
}

impl Sealer {
    pub(super) fn new(library: AesLibrary, (records, secrets): (u64, ConnectionTrafficSecrets)) -> Result<Self, Error> {
        use ConnectionTrafficSecrets::{Aes128Gcm, Aes256Gcm, Chacha20Poly1305};
        let key = match (&secrets, library) {
            (Aes128Gcm { key, .. }, AesLibrary::Ring) => Key::of_ring(&ring::aead::AES_128_GCM, key.as_ref()),
            (Aes256Gcm { key, .. }, AesLibrary::Ring) => Key::of_ring(&ring::aead::AES_256_GCM, key.as_ref()),
            (Aes128Gcm { key, .. }, _) => Key::of_aws_lc(&aws_lc_rs::aead::AES_128_GCM, key.as_ref()),
            (Aes256Gcm { key, .. }, _) => Key::of_aws_lc(&aws_lc_rs::aead::AES_256_GCM, key.as_ref()),
            (Chacha20Poly1305 { key, .. }, _) => Key::of_aws_lc(&aws_lc_rs::aead::CHACHA20_POLY1305, key.as_ref()),
            _ => None,
        };
        Ok(Self { key: key.ok_or(Error::EncryptError)?, iv: parts(secrets)?.1, records })
    }

    /// The number of records that the key has encrypted.
    pub(super) fn records(&self) -> u64 {
        self.records
    }

    /// Writes one record to the front of `target`. Returns its length.
    pub(super) fn seal(&mut self, kind: ContentType, content: &[u8], target: &mut [u8]) -> Result<usize, Error> {
        let record = target.get_mut(..record_bytes(content.len())).ok_or(Error::EncryptError)?;
        record[HEADER_BYTES..][..content.len()].copy_from_slice(content);
        self.seal_in_place(kind, record).map(|()| record.len())
    }

    /// Completes a record of which only the content is in its place.
    pub(super) fn seal_in_place(&mut self, kind: ContentType, record: &mut [u8]) -> Result<(), Error> {
        let (header, body) = record.split_first_chunk_mut::<HEADER_BYTES>().ok_or(Error::EncryptError)?;
        *header = make_tls13_aad(body.len());
        let (text, tag) = body.split_last_chunk_mut::<TAG_BYTES>().ok_or(Error::EncryptError)?;
        *text.last_mut().ok_or(Error::EncryptError)? = kind.into();
        let nonce = Nonce::new(&self.iv, self.records).0;
        self.records += 1;
        *tag = self.key.encrypt(nonce, *header, text).ok_or(Error::EncryptError)?;
        Ok(())
    }
}

impl Key {
    fn of_aws_lc(algorithm: &'static aws_lc_rs::aead::Algorithm, key: &[u8]) -> Option<Self> {
        use aws_lc_rs::aead::{LessSafeKey, UnboundKey};
        Some(Self::AwsLc(LessSafeKey::new(UnboundKey::new(algorithm, key).ok()?)))
    }

    fn of_ring(algorithm: &'static ring::aead::Algorithm, key: &[u8]) -> Option<Self> {
        use ring::aead::{LessSafeKey, UnboundKey};
        Some(Self::Ring(Box::new(LessSafeKey::new(UnboundKey::new(algorithm, key).ok()?))))
    }

    /// Returns the tag.
    fn encrypt(&self, nonce: [u8; 12], header: [u8; HEADER_BYTES], text: &mut [u8]) -> Option<[u8; TAG_BYTES]> {
        match self {
            Self::AwsLc(key) => {
                use aws_lc_rs::aead::{Aad, Nonce};
                let tag = key.seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), Aad::from(header), text);
                tag.ok()?.as_ref().try_into().ok()
            }
            Self::Ring(key) => {
                use ring::aead::{Aad, Nonce};
                let tag = key.seal_in_place_separate_tag(Nonce::assume_unique_for_key(nonce), Aad::from(header), text);
                tag.ok()?.as_ref().try_into().ok()
            }
        }
    }
}
