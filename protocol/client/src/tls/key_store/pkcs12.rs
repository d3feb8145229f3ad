//! PKCS #12 stores (RFC 7292), as keytool and OpenSSL write them.
//!
//! ```text
//! store    version 3, a sequence of parts, a MAC over that sequence (optional)
//! part     a sequence of bags, plain or encrypted with the store's password
//! bag      a private key (plain or encrypted) or a certificate, with attributes
//! ```
//!
//! A store lists its certificates loosely: an attribute ties a key to its own, and names tie that to its issuers.
//!
//! The reader is our own, because `p12-keystore` 0.4 lacks two-key Triple DES (`openssl-umlauts.p12` in the tests) and
//! RC2 with 128 bits, and takes one password for both the store and its keys, where Kafka has `ssl.key.password`.

use rustls::pki_types::CertificateDer;

use super::{Entries, KeyEntry, StoreFault, StoredKey, encryption};
use crate::tls::x509::der::{EXPLICIT_0, Reader, SEQUENCE, SET};
use crate::tls::x509::{Certificate, Malformed};

const PLAIN_PART: &str = "1.2.840.113549.1.7.1";
const ENCRYPTED_PART: &str = "1.2.840.113549.1.7.6";
const KEY_BAG: &str = "1.2.840.113549.1.12.10.1.1";
const ENCRYPTED_KEY_BAG: &str = "1.2.840.113549.1.12.10.1.2";
const CERTIFICATE_BAG: &str = "1.2.840.113549.1.12.10.1.3";
const X509_CERTIFICATE: &str = "1.2.840.113549.1.9.22.1";
const LOCAL_KEY_ID: &str = "1.2.840.113549.1.9.21";
/// The attribute by which the JDK marks a trusted certificate.
const TRUSTED_USAGE: &str = "2.16.840.1.113894.746875.1.1";

/// The most parts of a store. Each may cost a key derivation; tools write two.
const MAX_PARTS: usize = 16;
/// The most certificates of a key's chain, as the JDK limits it in a handshake.
const MAX_CHAIN_LENGTH: usize = 10;

#[derive(Default)]
struct Attributes {
    key_id: Option<Vec<u8>>,
    is_trusted: bool,
}

#[derive(Default)]
struct Bags {
    keys: Vec<(StoredKey, Attributes)>,
    certificates: Vec<(CertificateDer<'static>, Attributes)>,
}

/// The entries; `None` if the password is wrong or missing. Without a password the MAC is not checked, as in the JDK.
pub(super) fn read(store: &[u8], password: Option<&str>) -> Result<Option<Entries>, StoreFault> {
    let mut store = Reader::new(store).nested(SEQUENCE)?;
    store.number()?;
    let mut content = store.nested(SEQUENCE)?;
    if content.identifier()? != PLAIN_PART {
        return Err(StoreFault::Unsupported("a signature in place of a password".to_owned()));
    }
    let content = content.nested(EXPLICIT_0)?.octets()?;
    if let (Some(mac), Some(password)) = (store.optional(SEQUENCE)?, password)
        && !encryption::has_mac(Reader::new(mac.content), &content, password)?
    {
        return Ok(None);
    }
    let (mut parts, mut bags) = (Reader::new(&content).nested(SEQUENCE)?, Bags::default());
    for _ in 0..MAX_PARTS {
        if parts.is_empty() {
            break;
        }
        match open_part(parts.nested(SEQUENCE)?, password.unwrap_or_default())? {
            Some(part) => bags.add(&part)?,
            None => return Ok(None),
        }
    }
    if parts.is_empty() {
        Ok(Some(bags.into_entries()))
    } else {
        Err(StoreFault::Unsupported(format!("more than {MAX_PARTS} parts")))
    }
}

/// The encoded bags of a part; `None` if the password is wrong.
fn open_part(mut part: Reader<'_>, password: &str) -> Result<Option<Vec<u8>>, StoreFault> {
    let (kind, mut content) = (part.identifier()?, part.nested(EXPLICIT_0)?);
    match &*kind {
        PLAIN_PART => Ok(Some(content.octets()?.into_owned())),
        ENCRYPTED_PART => {
            let mut versioned = content.nested(SEQUENCE)?;
            versioned.number()?;
            let mut encrypted = versioned.nested(SEQUENCE)?;
            encrypted.identifier()?;
            let algorithm = encrypted.nested(SEQUENCE)?;
            encryption::decrypt(algorithm, &encrypted.any()?.octets()?, password)
        }
        _ => Err(StoreFault::Unsupported("a public key in place of a password".to_owned())),
    }
}

impl Bags {
    fn add(&mut self, part: &[u8]) -> Result<(), Malformed> {
        let mut bags = Reader::new(part).nested(SEQUENCE)?;
        while !bags.is_empty() {
            let mut bag = bags.nested(SEQUENCE)?;
            let (kind, value) = (bag.identifier()?, bag.nested(EXPLICIT_0)?.any()?);
            let attributes = attributes(Reader::new(bag.optional(SET)?.map_or(&[], |set| set.content)))?;
            match &*kind {
                KEY_BAG => self.keys.push((StoredKey::Plain(value.encoded.to_vec()), attributes)),
                ENCRYPTED_KEY_BAG => self.keys.push((StoredKey::Encrypted(value.encoded.to_vec()), attributes)),
                CERTIFICATE_BAG => {
                    let mut typed = Reader::new(value.content);
                    if typed.identifier()? == X509_CERTIFICATE {
                        let certificate = typed.nested(EXPLICIT_0)?.octets()?.into_owned();
                        self.certificates.push((certificate.into(), attributes));
                    }
                }
                // Secret keys and revocation lists are of no use to a handshake.
                _ => {}
            }
        }
        Ok(())
    }

    fn into_entries(self) -> Entries {
        let Self { keys, certificates } = self;
        // OpenSSL cannot mark certificates as trusted before version 3.2. A store without keys has no other purpose.
        let trusted = certificates.iter().filter(|(_, attributes)| attributes.is_trusted || keys.is_empty());
        let trusted = trusted.map(|(certificate, _)| certificate.clone()).collect();
        let parsed: Vec<_> = certificates.iter().map(|(certificate, _)| Certificate::parse(certificate).ok()).collect();
        let entry = |(key, attributes): (StoredKey, Attributes)| {
            let own = certificates.iter().position(|(_, other)| other.key_id == attributes.key_id)?;
            let chain = chain(own, &parsed).into_iter().map(|index| certificates[index].0.clone()).collect();
            Some(KeyEntry { key, chain })
        };
        Entries { keys: keys.into_iter().filter_map(entry).collect(), trusted }
    }
}

/// The indexes of a certificate and of its issuers.
fn chain(own: usize, certificates: &[Option<Certificate<'_>>]) -> Vec<usize> {
    let (mut chain, mut last) = (vec![own], own);
    while chain.len() < MAX_CHAIN_LENGTH
        && let Some(signed) = certificates[last].filter(|it| it.issuer != it.subject)
        && let Some(issuer) = certificates.iter().position(|it| it.is_some_and(|it| it.subject == signed.issuer))
        && !chain.contains(&issuer)
    {
        chain.push(issuer);
        last = issuer;
    }
    chain
}

fn attributes(mut set: Reader<'_>) -> Result<Attributes, Malformed> {
    let mut attributes = Attributes::default();
    while !set.is_empty() {
        let mut attribute = set.nested(SEQUENCE)?;
        match &*attribute.identifier()? {
            LOCAL_KEY_ID => attributes.key_id = Some(attribute.nested(SET)?.octets()?.into_owned()),
            TRUSTED_USAGE => attributes.is_trusted = true,
            _ => {}
        }
    }
    Ok(attributes)
}
