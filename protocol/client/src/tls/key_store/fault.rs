//! The reasons why a store cannot be used. None repeats a password or a byte of the store.

use std::io;

use crate::tls::pem::PemError;
use crate::tls::x509::Malformed;

/// The reason why a key store, a trust store or a revocation list cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum StoreFault {
    /// The file cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The text is not valid PEM.
    #[error(transparent)]
    Pem(#[from] PemError),
    /// The bytes are not the format that they begin as.
    #[error("{0}; copy it again, as a binary file")]
    Malformed(#[from] Malformed),
    /// The store needs a password, and none is set in this key.
    #[error("it is protected by a password; set {0}")]
    NoPassword(&'static str),
    /// The password in this key does not open the store.
    #[error("{0} is not its password, or the file is damaged")]
    WrongPassword(&'static str),
    /// No password decrypts the private key.
    #[error("its private key has another password; set ssl.key.password to that")]
    WrongKeyPassword,
    /// The store is protected in a way that is not implemented.
    #[error(
        "it uses {0}, which is not supported; write a store again with `keytool -importkeystore -srckeystore OLD \
         -destkeystore NEW -deststoretype PKCS12`, and a key with `openssl pkcs8 -topk8 -v2 aes256 -in OLD -out NEW`"
    )]
    Unsupported(String),
    /// There is no private key with a certificate.
    #[error("it holds no private key with a certificate; is it a trust store?")]
    NoKey,
    /// There is no certificate.
    #[error("it holds no certificate in PEM, JKS or PKCS12 form; save PEM as UTF-8, not UTF-16")]
    NoCertificate,
    /// There is no revocation list.
    #[error("it holds no revocation list in PEM or DER form; `openssl ca -gencrl` writes one, an empty one too")]
    NoRevocationList,
    /// The key is of a kind that cannot sign a handshake.
    #[error(
        "its private key is damaged, or none of RSA with 2048 to 8192 bits, ECDSA on P-256, P-384 or P-521, and \
         Ed25519; make a new one, for example with `keytool -genkeypair -keyalg RSA`"
    )]
    UnusableKey,
    /// The key does not belong to the certificate.
    #[error("its private key does not belong to the first certificate of the chain, which must be the key's own")]
    KeyMismatch,
}
