//! The TLS versions and cipher suites that one side offers: `ssl.enabled.protocols` and `ssl.cipher.suites`.

use std::sync::Arc;

use rustls::crypto::CryptoProvider;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::version::{TLS12, TLS13};
use rustls::{ConfigBuilder, ConfigSide, SupportedCipherSuite, SupportedProtocolVersion, WantsVerifier, WantsVersions};

use super::TlsConfigError;

/// Versions and cipher suites. The default is TLS 1.2 and 1.3 with every safe suite.
#[derive(Clone, Debug)]
pub struct Offer {
    provider: Arc<CryptoProvider>,
    versions: Vec<&'static SupportedProtocolVersion>,
    passed_over: Vec<String>,
}

impl Default for Offer {
    fn default() -> Self {
        Self { provider: Arc::new(default_provider()), versions: vec![&TLS13, &TLS12], passed_over: Vec::new() }
    }
}

impl Offer {
    /// Offers these protocols and suites, by their standard names; an empty list means all. Versions before 1.2 are
    /// passed over, as the JDK has disabled them. So are suites that are not implemented, if another one is left.
    pub fn new(protocols: &[&str], cipher_suites: &[&str]) -> Result<Self, TlsConfigError> {
        let known = [("TLSv1.3", &TLS13), ("TLSv1.2", &TLS12)].into_iter();
        let asked = known.filter(|(name, _)| protocols.is_empty() || protocols.contains(name));
        let versions: Vec<_> = asked.map(|(_, version)| version).collect();
        if versions.is_empty() {
            let reason = "must name TLSv1.2 or TLSv1.3; older versions are not supported";
            return Err(TlsConfigError::Setting { key: "ssl.enabled.protocols", reason });
        }
        let mut provider = default_provider();
        let offered: Vec<String> = provider.cipher_suites.iter().map(standard_name).collect();
        let passed_over = cipher_suites.iter().map(|asked| (*asked).to_owned()).filter(|it| !offered.contains(it));
        let passed_over: Vec<_> = passed_over.collect();
        if !cipher_suites.is_empty() {
            provider.cipher_suites.retain(|suite| cipher_suites.contains(&&*standard_name(suite)));
        }
        if provider.cipher_suites.is_empty() {
            return Err(TlsConfigError::UnknownCipherSuite(passed_over.join(", "), offered.join(", ")));
        }
        Ok(Self { provider: Arc::new(provider), versions, passed_over })
    }

    /// The suites that were asked for and are not offered.
    pub fn passed_over(&self) -> &[String] {
        &self.passed_over
    }

    /// Begins a configuration of rustls. `start` is `builder_with_provider` of a client's or a server's configuration.
    pub fn builder<Side: ConfigSide>(
        &self,
        start: fn(Arc<CryptoProvider>) -> ConfigBuilder<Side, WantsVersions>,
    ) -> Result<ConfigBuilder<Side, WantsVerifier>, TlsConfigError> {
        start(Arc::clone(&self.provider)).with_protocol_versions(&self.versions).map_err(TlsConfigError::NothingToSpeak)
    }
}

/// rustls marks the suites of TLS 1.3 in their names; the standard does not.
fn standard_name(suite: &SupportedCipherSuite) -> String {
    suite.suite().as_str().map(|name| name.replacen("TLS13_", "TLS_", 1)).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_suite_that_is_not_implemented_is_passed_over_if_another_is_left() {
        let offer = Offer::new(&[], &["TLS_DHE_RSA_WITH_AES_256_GCM_SHA384", "TLS_AES_256_GCM_SHA384"]).unwrap();
        assert_eq!(Vec::from_iter(offer.provider.cipher_suites.iter().map(standard_name)), ["TLS_AES_256_GCM_SHA384"]);
        assert_eq!(offer.passed_over(), ["TLS_DHE_RSA_WITH_AES_256_GCM_SHA384"]);
    }

    #[test]
    fn only_the_protocols_and_suites_asked_for_are_offered() {
        assert_eq!(Offer::new(&[], &["TLS_AES_256_GCM_SHA384"]).unwrap().provider.cipher_suites.len(), 1);
        assert_eq!(Offer::new(&["TLSv1.2", "TLSv1.1", "TLSv1"], &[]).unwrap().versions, [&TLS12]);
        let error = |protocols, suites| Offer::new(protocols, suites).unwrap_err().to_string();
        assert!(error(&["TLSv1.1"], &[]).contains("must name TLSv1.2 or TLSv1.3"));
        let unknown = error(&[], &["TLS_RSA_WITH_NULL_MD5"]);
        assert!(
            unknown.contains("TLS_RSA_WITH_NULL_MD5 is not offered; there are TLS_AES_256_GCM_SHA384"),
            "{unknown}"
        );
        let nothing = Offer::new(&["TLSv1.2"], &["TLS_AES_256_GCM_SHA384"]).unwrap();
        let nothing = nothing.builder(rustls::ServerConfig::builder_with_provider).unwrap_err();
        assert!(matches!(nothing, TlsConfigError::NothingToSpeak(_)), "{nothing}");
    }
}
