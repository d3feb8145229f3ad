//! Certificates as webpki is shown them: without two flags that RFC 5280 allows and webpki does not.
//!
//! | cleared flag | why that grants nothing |
//! |---|---|
//! | `cA` of the peer's own certificate, which `openssl req -x509` sets by default | the last certificate of a path issues none |
//! | `critical` of the extensions about policies | no policy is required; `policyConstraints`, which could require one, stays critical |
//!
//! The issuer has signed the certificate with its flags, so [`OverOriginals`] verifies each signature over those bytes.
//! Every other rule of a path is webpki's.

use std::borrow::Cow;
use std::ops::Range;

use rustls::pki_types::{AlgorithmIdentifier, CertificateDer, InvalidSignature, SignatureVerificationAlgorithm};

use crate::tls::x509::Certificate;

/// `certificatePolicies`, `policyMappings` and `inhibitAnyPolicy`.
const POLICY_EXTENSIONS: [&str; 3] = ["2.5.29.32", "2.5.29.33", "2.5.29.54"];

/// A certificate whose flags are cleared in place, so that no length changes.
#[derive(Debug)]
pub(super) struct Relaxed<'a> {
    original: &'a [u8],
    shown: Cow<'a, [u8]>,
    /// The bytes that the issuer has signed.
    signed: Range<usize>,
}

impl<'a> Relaxed<'a> {
    /// The peer's own certificate.
    pub(super) fn own(der: &'a [u8]) -> Self {
        Self::new(der, true)
    }

    /// An issuer that the peer has sent.
    pub(super) fn issuer(der: &'a [u8]) -> Self {
        Self::new(der, false)
    }

    pub(super) fn der(&self) -> CertificateDer<'_> {
        CertificateDer::from(&*self.shown)
    }

    /// A certificate that cannot be read stays as it is, for webpki to refuse.
    fn new(der: &'a [u8], is_own: bool) -> Self {
        let mut relaxed = Self { original: der, shown: Cow::Borrowed(der), signed: 0..0 };
        let Ok(certificate) = Certificate::parse(der) else { return relaxed };
        let range = |part: &[u8]| {
            let start = part.as_ptr().addr() - der.as_ptr().addr();
            start..start + part.len()
        };
        relaxed.signed = range(certificate.signed);
        let extensions = certificate.extensions().unwrap_or_default();
        let policies = extensions.iter().filter(|it| POLICY_EXTENSIONS.contains(&&*it.identifier));
        let authority = certificate.authority_flag().ok().flatten().filter(|_| is_own);
        for flag in policies.filter_map(|it| it.critical_flag).chain(authority) {
            relaxed.shown.to_mut()[range(flag)].fill(0);
        }
        relaxed
    }
}

/// An algorithm that verifies the signature of a relaxed certificate over the certificate as it was issued.
#[derive(Debug)]
pub(super) struct OverOriginals<'a> {
    algorithm: &'static dyn SignatureVerificationAlgorithm,
    chain: &'a [Relaxed<'a>],
}

impl<'a> OverOriginals<'a> {
    pub(super) fn new(algorithm: &'static dyn SignatureVerificationAlgorithm, chain: &'a [Relaxed<'a>]) -> Self {
        Self { algorithm, chain }
    }
}

impl SignatureVerificationAlgorithm for OverOriginals<'_> {
    fn verify_signature(&self, public_key: &[u8], message: &[u8], signature: &[u8]) -> Result<(), InvalidSignature> {
        let relaxed = self.chain.iter().find(|it| it.shown[it.signed.clone()] == *message);
        let message = relaxed.map_or(message, |it| &it.original[it.signed.clone()]);
        self.algorithm.verify_signature(public_key, message, signature)
    }

    fn public_key_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.public_key_alg_id()
    }

    fn signature_alg_id(&self) -> AlgorithmIdentifier {
        self.algorithm.signature_alg_id()
    }
}
