//! Reads certificates and private keys in PEM (RFC 7468), as people's files and settings hold them.
//!
//! Accepts what Apache Kafka's `DefaultSslEngineFactory` allows beyond the standard: a block on a single line, blanks
//! in place of line ends, text between the blocks. A block is found by its BEGIN and END marks, so neither line ends
//! nor anything that an editor puts before the first block matter. `rustls` reads the base64. No error repeats a byte
//! of the text, which may be the key.

use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

const BEGIN: &str = "-----BEGIN ";
const END: &str = "-----END ";
const DASHES: &str = "-----";

/// Longest name of a block. The longest known one is `ENCRYPTED PRIVATE KEY`.
const MAX_LABEL_BYTES: usize = 40;

/// The shortest run of base64 that counts as a key or certificate. No word in another setting is that long.
const MIN_KEY_LETTERS: usize = 160;

/// Why PEM cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PemError {
    /// A block begins and does not end.
    #[error(
        "a -----BEGIN line has no -----END line after it: the text is truncated, or some of its lines were taken for something else"
    )]
    Unfinished,
    /// The text between the lines is not base64.
    #[error("the text between a -----BEGIN and its -----END line is not base64")]
    Damaged,
    /// There is no private key.
    #[error(
        "it holds no PRIVATE KEY, RSA PRIVATE KEY or EC PRIVATE KEY block in PEM form; save PEM as UTF-8, not UTF-16"
    )]
    NoKey,
    /// The private key has a password, in a form that Kafka does not read either.
    #[error(
        "the private key is encrypted in OpenSSL's traditional form, which is not supported: write it as PKCS#8 with \
         `openssl pkcs8 -topk8 -v2 aes256 -in OLD -out NEW`"
    )]
    EncryptedKey,
}

/// Whether the value of a setting holds a private key or a certificate.
pub fn is_key_material(value: &str) -> bool {
    let is_base64 = |letter: char| letter.is_ascii_alphanumeric() || matches!(letter, '+' | '/' | '=');
    value.contains(BEGIN.trim_end()) || value.split(|letter| !is_base64(letter)).any(|run| run.len() >= MIN_KEY_LETTERS)
}

/// Every certificate of `text`, in order.
pub fn certificates(text: &[u8]) -> Result<Vec<CertificateDer<'static>>, PemError> {
    each_certificate(text).into_iter().collect()
}

/// The certificates of `text`, with an error in place of each that cannot be read.
pub(crate) fn each_certificate(text: &[u8]) -> Vec<Result<CertificateDer<'static>, PemError>> {
    contents(&decoded(text), "CERTIFICATE").map(|content| content.map(CertificateDer::from)).collect()
}

/// Every certificate revocation list of `text`, in DER.
pub(crate) fn revocation_lists(text: &[u8]) -> Result<Vec<Vec<u8>>, PemError> {
    contents(&decoded(text), "X509 CRL").collect()
}

/// The first private key of `text` in DER, if that is encrypted PKCS#8.
pub(crate) fn encrypted_private_key(text: &[u8]) -> Result<Option<Vec<u8>>, PemError> {
    let is_key = |block: &Result<Block, _>| block.as_ref().map_or(true, |block| block.label.ends_with("PRIVATE KEY"));
    let first = blocks(&decoded(text)).find(is_key).transpose()?;
    first.filter(|block| block.label == "ENCRYPTED PRIVATE KEY").map(|block| block.content()).transpose()
}

/// The first private key of `text` without a password, in PKCS#8, SEC1 or PKCS#1 form.
pub fn private_key(text: &[u8]) -> Result<PrivateKeyDer<'static>, PemError> {
    for block in blocks(&decoded(text)) {
        let block = block?;
        match block.label.as_str() {
            // RFC 1421 marks an encrypted key in a header of the block.
            label if label.ends_with("PRIVATE KEY") && block.body.contains("ENCRYPTED") => {
                return Err(PemError::EncryptedKey);
            }
            "PRIVATE KEY" | "RSA PRIVATE KEY" | "EC PRIVATE KEY" => {
                return PrivateKeyDer::from_pem_slice(block.canonical(&block.label).as_bytes())
                    .map_err(|_| PemError::Damaged);
            }
            _ => {}
        }
    }
    Err(PemError::NoKey)
}

struct Block {
    label: String,
    /// Base64, with white space anywhere.
    body: String,
}

impl Block {
    /// The block in the form of RFC 7468, under this label.
    fn canonical(&self, label: &str) -> String {
        let base64: String = self.body.split_whitespace().collect();
        format!("{BEGIN}{label}{DASHES}\n{base64}\n{END}{label}{DASHES}\n")
    }

    /// The bytes that the base64 stands for. rustls decodes only blocks with labels that it knows.
    fn content(&self) -> Result<Vec<u8>, PemError> {
        let decoded = CertificateDer::from_pem_slice(self.canonical("CERTIFICATE").as_bytes());
        decoded.map(|bytes| bytes.to_vec()).map_err(|_| PemError::Damaged)
    }
}

/// The content of each block with this label, and an error for each truncated block.
fn contents(text: &str, label: &str) -> impl Iterator<Item = Result<Vec<u8>, PemError>> {
    let wanted = blocks(text).filter(move |block| block.as_ref().map_or(true, |block| block.label == label));
    wanted.map(|block| block?.content())
}

/// The blocks of `text`. A truncated block does not affect the next one.
fn blocks(text: &str) -> impl Iterator<Item = Result<Block, PemError>> {
    text.split(BEGIN).skip(1).map(|begun| {
        let (label, rest) = begun.split_once(DASHES).ok_or(PemError::Unfinished)?;
        let (body, _) = rest.split_once(END).ok_or(PemError::Unfinished)?;
        if label.len() > MAX_LABEL_BYTES {
            return Err(PemError::Unfinished);
        }
        let label = label.split_whitespace().collect::<Vec<_>>().join(" ");
        Ok(Block { label, body: body.to_owned() })
    })
}

/// Decodes `text` lossily, because only its ASCII blocks count. Backslashes and the escapes `\n` and `\r` become white
/// space: settings and environment variables of containers hold them in place of line ends.
fn decoded(text: &[u8]) -> String {
    let text = String::from_utf8_lossy(text).into_owned();
    if text.contains('\\') { text.replace("\\n", "\n").replace("\\r", "\r").replace('\\', " ") } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::x509::Revocations;
    use crate::{Store, TrustStore};

    fn pair() -> (String, String) {
        let pair = rcgen::generate_simple_self_signed(vec!["localhost".to_owned()]).unwrap();
        (pair.cert.pem(), pair.signing_key.serialize_pem())
    }

    #[test]
    fn line_ends_do_not_matter() {
        let (chain, key) = pair();
        let (certificate, private) = (certificates(chain.as_bytes()).unwrap(), private_key(key.as_bytes()).unwrap());
        for line_end in ["\r\n", "\r", " ", " \n", "\\n", " \\\n", "\n\n"] {
            let again = |text: &str| text.replace('\n', line_end);
            assert_eq!(certificates(again(&chain).as_bytes()).unwrap(), certificate, "{line_end:?}");
            assert_eq!(private_key(again(&key).as_bytes()).unwrap(), private, "{line_end:?}");
        }
    }

    #[test]
    fn what_editors_and_tools_put_around_a_block_does_not_matter() {
        let (chain, key) = pair();
        let around = format!("\u{feff}{chain}Bag Attributes\n    friendlyName: größe\n{key}\n{chain}");
        assert_eq!(certificates(around.as_bytes()).unwrap().len(), 2);
        private_key(around.as_bytes()).unwrap();
        let wide: Vec<u8> = "\u{feff}".encode_utf16().chain(key.encode_utf16()).flat_map(u16::to_le_bytes).collect();
        assert_eq!(private_key(&wide).unwrap_err(), PemError::NoKey);
    }

    #[test]
    fn a_certificate_that_does_not_read_leaves_the_others_of_a_trust_store() {
        let (chain, _) = pair();
        let strange = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
        let counts = |text: String| {
            let store = TrustStore::new(&Store::new("test", text), Revocations::default()).ok()?;
            Some((store.certificates().len(), store.unusable()))
        };
        assert_eq!(counts(format!("{strange}{chain}{strange}")), Some((1, 2)));
        let cut = chain.split("-----END").next().unwrap();
        assert_eq!(counts(format!("{cut}{chain}")), Some((1, 1)));
        assert_eq!((counts(strange.to_owned()), counts(String::new())), (None, None));
    }

    #[test]
    fn what_is_wrong_with_a_key_is_said() {
        let (chain, key) = pair();
        let error = |text: &str| private_key(text.as_bytes()).unwrap_err();
        assert_eq!(error(&chain), PemError::NoKey);
        assert_eq!(error(&key[..key.len() - 30]), PemError::Unfinished);
        assert_eq!(error(&key.replacen("KEY-----", "KEY", 1)), PemError::Unfinished);
        assert_eq!(error(&key.replacen("KEY-----\n", "KEY-----\n?", 1)), PemError::Damaged);
        let headed = key.replacen("KEY-----\n", "KEY-----\nProc-Type: 4,ENCRYPTED\n", 1);
        assert_eq!(error(&headed), PemError::EncryptedKey);
    }
}
