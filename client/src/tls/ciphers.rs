//! Chooses the library for AES-GCM in TLS 1.3, by the processor.
//!
//! AWS-LC uses the vector forms of the AES instructions only with AVX-512. On a processor that has them with AVX2 alone
//! (AMD's Zen 3, Intel's desktop processors since Alder Lake), ring is nearly twice as fast. Handshakes, key derivation
//! and all other ciphers are AWS-LC's everywhere.

use rustls::crypto::aws_lc_rs::{self, cipher_suite as of_aws_lc};
use rustls::crypto::ring::cipher_suite as of_ring;
use rustls::crypto::{CipherSuiteCommon, CryptoProvider};
use rustls::{SupportedCipherSuite, Tls13CipherSuite};

static WITH_RING: [Tls13CipherSuite; 2] = [
    with_cipher_of(of_aws_lc::TLS13_AES_256_GCM_SHA384, of_ring::TLS13_AES_256_GCM_SHA384),
    with_cipher_of(of_aws_lc::TLS13_AES_128_GCM_SHA256, of_ring::TLS13_AES_128_GCM_SHA256),
];

/// A library with AES-GCM. Both give the same bytes on any processor.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum AesLibrary {
    /// AWS-LC.
    AwsLc,
    /// ring.
    Ring,
}

impl AesLibrary {
    /// The faster one on this processor.
    pub fn fastest() -> Self {
        #[cfg(target_arch = "x86_64")]
        if is_x86_feature_detected!("vaes")
            && is_x86_feature_detected!("vpclmulqdq")
            && !is_x86_feature_detected!("avx512f")
        {
            return Self::Ring;
        }
        Self::AwsLc
    }

    /// The algorithms for rustls, in its own order of preference.
    pub(super) fn provider(self) -> CryptoProvider {
        let mut provider = aws_lc_rs::default_provider();
        for suite in provider.cipher_suites.iter_mut().filter(|_| self == Self::Ring) {
            if let Some(faster) = WITH_RING.iter().find(|it| it.common.suite == suite.suite()) {
                *suite = SupportedCipherSuite::Tls13(faster);
            }
        }
        provider
    }
}

/// Runs in the compiler, so that nothing else of `other` is linked.
const fn with_cipher_of(suite: SupportedCipherSuite, other: SupportedCipherSuite) -> Tls13CipherSuite {
    let (SupportedCipherSuite::Tls13(suite), SupportedCipherSuite::Tls13(other)) = (suite, other) else {
        panic!("a suite of TLS 1.2");
    };
    Tls13CipherSuite { common: CipherSuiteCommon { ..suite.common }, aead_alg: other.aead_alg, ..*suite }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_library_changes_two_ciphers_and_not_the_suites_that_are_offered() {
        let (plain, faster) = (AesLibrary::AwsLc.provider().cipher_suites, AesLibrary::Ring.provider().cipher_suites);
        assert_eq!(plain, faster);
        let is_of_ring = |suite: &Tls13CipherSuite| WITH_RING.iter().any(|it| std::ptr::eq(it, suite));
        let of_ring = |suites: &[SupportedCipherSuite]| {
            suites.iter().filter_map(SupportedCipherSuite::tls13).filter(|it| is_of_ring(it)).count()
        };
        assert_eq!((of_ring(&plain), of_ring(&faster)), (0, 2));
    }
}
