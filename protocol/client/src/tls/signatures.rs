//! Verifies the signature by which a peer proves that it holds its certificate's key, and the issuer's signature on a
//! certificate of version 1 or on a revocation list.
//!
//! rustls refuses certificates of version 1. The JDK accepts them, and `openssl x509 -req` makes them before OpenSSL
//! 3.2, so the usual guides to Kafka have put them into many key stores.

use std::sync::LazyLock;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{self, WebPkiSupportedAlgorithms, aws_lc_rs};
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, TrustAnchor};
use rustls::{CertificateError, DigitallySignedStruct, Error, SignatureScheme};

use super::relaxed::Relaxed;
use crate::tls::x509::der::{Reader, SEQUENCE};
use crate::tls::x509::{Certificate, SignedList};

pub(super) static ALGORITHMS: LazyLock<WebPkiSupportedAlgorithms> =
    LazyLock::new(|| aws_lc_rs::default_provider().signature_verification_algorithms);

/// The schemes that a peer may sign with.
pub fn schemes() -> Vec<SignatureScheme> {
    ALGORITHMS.supported_schemes()
}

/// Verifies the peer's signature in a handshake of TLS 1.2.
pub fn verify_tls12(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let Some(old) = version_1(certificate) else {
        return crypto::verify_tls12_signature(message, &Relaxed::own(certificate).der(), signed, &ALGORITHMS);
    };
    let of_scheme = ALGORITHMS.mapping.iter().filter(|(scheme, _)| *scheme == signed.scheme);
    let algorithms = of_scheme.flat_map(|(_, algorithms)| algorithms.iter().copied());
    if is_signed(algorithms, old.public_key.content, message, signed.signature()) {
        Ok(HandshakeSignatureValid::assertion())
    } else {
        Err(CertificateError::BadSignature.into())
    }
}

/// Verifies the peer's signature in a handshake of TLS 1.3.
pub fn verify_tls13(
    message: &[u8],
    certificate: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    match version_1(certificate) {
        Some(old) => {
            crypto::verify_tls13_signature_with_raw_key(message, &old.public_key.encoded.into(), signed, &ALGORITHMS)
        }
        None => crypto::verify_tls13_signature(message, &Relaxed::own(certificate).der(), signed, &ALGORITHMS),
    }
}

/// Whether `issuer` has signed `certificate`.
pub(super) fn is_issued_by(certificate: &Certificate<'_>, issuer: &TrustAnchor<'_>) -> bool {
    let named = ALGORITHMS.all.iter().copied().filter(|it| *it.signature_alg_id() == *certificate.signature_algorithm);
    *issuer.subject == *certificate.issuer
        && is_signed(named, &issuer.subject_public_key_info, certificate.signed, certificate.signature)
}

/// Whether the key of `issuer` has signed `list`.
pub(super) fn is_list_of(list: &SignedList, issuer: &Certificate<'_>) -> bool {
    let named = ALGORITHMS.all.iter().copied().filter(|it| *it.signature_alg_id() == *list.signature_algorithm);
    is_signed(named, issuer.public_key.content, &list.signed, &list.signature)
}

fn version_1<'a>(certificate: &'a CertificateDer<'_>) -> Option<Certificate<'a>> {
    Certificate::parse(certificate).ok().filter(|certificate| certificate.is_version_1)
}

/// Whether one of the algorithms verifies the signature. `public_key` is the content of a `SubjectPublicKeyInfo`.
fn is_signed(
    mut algorithms: impl Iterator<Item = &'static dyn SignatureVerificationAlgorithm>,
    public_key: &[u8],
    message: &[u8],
    signature: &[u8],
) -> bool {
    let mut public_key = Reader::new(public_key);
    let (Ok(kind), Ok(key)) = (public_key.element(SEQUENCE), public_key.bits()) else { return false };
    algorithms
        .any(|it| *it.public_key_alg_id() == *kind.content && it.verify_signature(key, message, signature).is_ok())
}
