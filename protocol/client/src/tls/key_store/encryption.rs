//! Decryption by password: PBES2 (RFC 8018), which JDK 17 and OpenSSL 3 write, and the older schemes of PKCS #12 with
//! Triple DES and RC2 (RFC 7292, appendix C), which JDK 8 and OpenSSL 1 write.

use std::num::NonZeroU32;

use aws_lc_rs::cipher::{self, DecryptionContext, PaddedBlockDecryptingKey, UnboundCipherKey};
use aws_lc_rs::iv::FixedLength;
use aws_lc_rs::{digest, hmac, pbkdf2};
use cbc::cipher::block_padding::Pkcs7;
use cbc::cipher::{BlockCipherDecrypt, BlockModeDecrypt, InnerIvInit, KeyInit};

use super::{StoreFault, jks};
use crate::tls::x509::Malformed;
use crate::tls::x509::der::{INTEGER, Reader, SEQUENCE};

const PBES2: &str = "1.2.840.113549.1.5.13";
const PBKDF2: &str = "1.2.840.113549.1.5.12";

/// The most rounds of a key derivation, as in the JDK.
const MAX_ITERATIONS: u32 = 5_000_000;

/// The purposes of derived bytes (RFC 7292, B.3).
const FOR_KEY: u8 = 1;
const FOR_IV: u8 = 2;
const FOR_MAC: u8 = 3;

/// A block cipher, always in CBC mode.
#[derive(Clone, Copy)]
enum Cipher {
    Aes(&'static cipher::Algorithm),
    TripleDes,
    Rc2,
}

/// Decrypts an `EncryptedPrivateKeyInfo`; `None` if the password is wrong.
pub(super) fn decrypt_key(encrypted: &[u8], password: &str) -> Result<Option<Vec<u8>>, StoreFault> {
    let mut info = Reader::new(encrypted).nested(SEQUENCE)?;
    let algorithm = info.nested(SEQUENCE)?;
    decrypt(algorithm, &info.octets()?, password)
}

/// Decrypts an ASN.1 sequence by the content of an `AlgorithmIdentifier`; `None` if the password is wrong.
pub(super) fn decrypt(mut algorithm: Reader<'_>, data: &[u8], password: &str) -> Result<Option<Vec<u8>>, StoreFault> {
    let scheme = algorithm.identifier()?;
    let (cipher, key_bytes) = match &*scheme {
        jks::KEY_PROTECTOR => return Ok(jks::unprotect(data, password)?),
        PBES2 => return decrypt_pbes2(algorithm.nested(SEQUENCE)?, data, password),
        "1.2.840.113549.1.12.1.3" => (Cipher::TripleDes, 24),
        "1.2.840.113549.1.12.1.4" => (Cipher::TripleDes, 16),
        "1.2.840.113549.1.12.1.5" => (Cipher::Rc2, 16),
        "1.2.840.113549.1.12.1.6" => (Cipher::Rc2, 5),
        _ => return Err(unsupported(&scheme)),
    };
    let mut parameters = algorithm.nested(SEQUENCE)?;
    let (salt, iterations) = (parameters.octets()?, iterations(&mut parameters)?);
    Ok(pkcs12_forms(password).find_map(|password| {
        let derive = |purpose, length| {
            derive(&digest::SHA1_FOR_LEGACY_USE_ONLY, purpose, (&password, &salt), iterations, length)
        };
        cipher.decrypt(&derive(FOR_KEY, key_bytes), &derive(FOR_IV, 8), data)
    }))
}

/// Whether `mac`, the content of a store's `MacData`, is that of `data` under this password.
pub(super) fn has_mac(mut mac: Reader<'_>, data: &[u8], password: &str) -> Result<bool, StoreFault> {
    let mut digest_info = mac.nested(SEQUENCE)?;
    let algorithm = match &*digest_info.nested(SEQUENCE)?.identifier()? {
        "1.3.14.3.2.26" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        "2.16.840.1.101.3.4.2.1" => hmac::HMAC_SHA256,
        "2.16.840.1.101.3.4.2.2" => hmac::HMAC_SHA384,
        "2.16.840.1.101.3.4.2.3" => hmac::HMAC_SHA512,
        "2.16.840.1.101.3.4.2.4" => hmac::HMAC_SHA224,
        other => return Err(unsupported(other)),
    };
    let (expected, salt) = (digest_info.octets()?, mac.octets()?);
    let iterations = if mac.is_empty() { NonZeroU32::MIN } else { iterations(&mut mac)? };
    let hash = algorithm.digest_algorithm();
    Ok(pkcs12_forms(password).any(|password| {
        let key = derive(hash, FOR_MAC, (&password, &salt), iterations, hash.output_len());
        hmac::verify(&hmac::Key::new(algorithm, &key), data, &expected).is_ok()
    }))
}

/// A password in UTF-16, big-endian.
pub(super) fn utf16(password: &str) -> Vec<u8> {
    password.encode_utf16().flat_map(u16::to_be_bytes).collect()
}

fn decrypt_pbes2(mut parameters: Reader<'_>, data: &[u8], password: &str) -> Result<Option<Vec<u8>>, StoreFault> {
    let (mut derivation, mut encryption) = (parameters.nested(SEQUENCE)?, parameters.nested(SEQUENCE)?);
    let function = derivation.identifier()?;
    if function != PBKDF2 {
        return Err(unsupported(&function));
    }
    let mut derivation = derivation.nested(SEQUENCE)?;
    let (salt, iterations) = (derivation.octets()?, iterations(&mut derivation)?);
    let _key_length = derivation.optional(INTEGER)?;
    let hash = derivation.optional(SEQUENCE)?.map(|hash| Reader::new(hash.content).identifier()).transpose()?;
    let hash = match hash.as_deref() {
        None | Some("1.2.840.113549.2.7") => pbkdf2::PBKDF2_HMAC_SHA1,
        Some("1.2.840.113549.2.9") => pbkdf2::PBKDF2_HMAC_SHA256,
        Some("1.2.840.113549.2.10") => pbkdf2::PBKDF2_HMAC_SHA384,
        Some("1.2.840.113549.2.11") => pbkdf2::PBKDF2_HMAC_SHA512,
        Some(other) => return Err(unsupported(other)),
    };
    let (cipher, key_bytes) = match &*encryption.identifier()? {
        "2.16.840.1.101.3.4.1.2" => (Cipher::Aes(&cipher::AES_128), 16),
        "2.16.840.1.101.3.4.1.22" => (Cipher::Aes(&cipher::AES_192), 24),
        "2.16.840.1.101.3.4.1.42" => (Cipher::Aes(&cipher::AES_256), 32),
        "1.2.840.113549.3.7" => (Cipher::TripleDes, 24),
        other => return Err(unsupported(other)),
    };
    let mut key = vec![0; key_bytes];
    pbkdf2::derive(hash, iterations, &salt, password.as_bytes(), &mut key);
    Ok(cipher.decrypt(&key, &encryption.octets()?, data))
}

impl Cipher {
    /// The plaintext, if it is one ASN.1 sequence. The padding alone would let one wrong password in 256 pass.
    fn decrypt(self, key: &[u8], iv: &[u8], data: &[u8]) -> Option<Vec<u8>> {
        let mut data = data.to_vec();
        let length = match self {
            Self::Aes(algorithm) => {
                let key = PaddedBlockDecryptingKey::cbc_pkcs7(UnboundCipherKey::new(algorithm, key).ok()?).ok()?;
                key.decrypt(&mut data, DecryptionContext::Iv128(FixedLength::try_from(iv).ok()?)).ok()?.len()
            }
            Self::TripleDes if key.len() == 16 => decrypt_cbc(des::TdesEde2::new_from_slice(key).ok()?, iv, &mut data)?,
            Self::TripleDes => decrypt_cbc(des::TdesEde3::new_from_slice(key).ok()?, iv, &mut data)?,
            Self::Rc2 => decrypt_cbc(rc2::Rc2::new_from_slice(key).ok()?, iv, &mut data)?,
        };
        data.truncate(length);
        let is_sequence = Reader::new(&data).element(SEQUENCE).is_ok_and(|whole| whole.encoded.len() == length);
        is_sequence.then_some(data)
    }
}

/// Decrypts in place, and returns the length without the padding.
fn decrypt_cbc<C: BlockCipherDecrypt>(cipher: C, iv: &[u8], data: &mut [u8]) -> Option<usize> {
    Some(cbc::Decryptor::inner_iv_slice_init(cipher, iv).ok()?.decrypt_padded::<Pkcs7>(data).ok()?.len())
}

/// The bytes that PKCS #12 derives keys from: UTF-16 with a terminator. Some tools take no bytes at all for an empty
/// password.
fn pkcs12_forms(password: &str) -> impl Iterator<Item = Vec<u8>> {
    std::iter::once([utf16(password), vec![0, 0]].concat()).chain(password.is_empty().then(Vec::new))
}

/// The key derivation of PKCS #12 (RFC 7292, B.2).
fn derive(
    hash: &'static digest::Algorithm,
    purpose: u8,
    (password, salt): (&[u8], &[u8]),
    iterations: NonZeroU32,
    length: usize,
) -> Vec<u8> {
    let block_bytes = hash.block_len();
    let whole_blocks = |bytes: &[u8]| -> Vec<u8> {
        bytes.iter().copied().cycle().take(bytes.len().next_multiple_of(block_bytes)).collect()
    };
    let mut input = [vec![purpose; block_bytes], whole_blocks(salt), whole_blocks(password)].concat();
    let mut derived = Vec::new();
    while derived.len() < length {
        let first = digest::digest(hash, &input);
        let round = (1..iterations.get()).fold(first, |last, _| digest::digest(hash, last.as_ref()));
        let round = round.as_ref();
        derived.extend_from_slice(round);
        // Each block of salt and password grows by the repeated digest plus one, as a big-endian number.
        for block in input.chunks_mut(block_bytes).skip(1) {
            let mut carry = 1_u8;
            for (index, byte) in block.iter_mut().enumerate().rev() {
                [carry, *byte] =
                    (u16::from(*byte) + u16::from(round[index % round.len()]) + u16::from(carry)).to_be_bytes();
            }
        }
    }
    derived.truncate(length);
    derived
}

fn iterations(parameters: &mut Reader<'_>) -> Result<NonZeroU32, StoreFault> {
    match parameters.number()? {
        count if count > MAX_ITERATIONS => {
            Err(StoreFault::Unsupported(format!("more than {MAX_ITERATIONS} iterations")))
        }
        count => Ok(NonZeroU32::new(count).ok_or(Malformed)?),
    }
}

fn unsupported(identifier: &str) -> StoreFault {
    /// The most characters of an identifier that an error shows.
    const MAX_SHOWN: usize = 64;
    StoreFault::Unsupported(format!("the algorithm {identifier:.MAX_SHOWN$}"))
}
