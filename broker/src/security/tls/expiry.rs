//! The certificate of each store that expires first, and when the log warns of it. Time is an argument.

use rustls::pki_types::CertificateDer;
use weir_client::x509::Certificate;
use weir_client::{Identity, TrustStore};

const DAY_SECONDS: i64 = 24 * 3600;
/// The earliest warning before a certificate expires.
const MAX_NOTICE_SECONDS: i64 = 30 * DAY_SECONDS;

/// The validity of a certificate, in seconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Expiry {
    pub(super) subject: String,
    not_before: i64,
    pub(super) not_after: i64,
}

/// The certificates of a listener that expire first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Expiries {
    /// The node's own certificate.
    pub(super) own: Option<Expiry>,
    /// The first to expire among that certificate and its issuers.
    chain: Option<Expiry>,
    /// The first to expire in the trust store.
    trusted: Option<Expiry>,
}

impl Expiry {
    fn of(der: &CertificateDer<'_>) -> Option<Self> {
        let certificate = Certificate::parse(der).ok()?;
        let Certificate { not_before, not_after, .. } = certificate;
        Some(Self { subject: certificate.subject_name().ok()?, not_before, not_after })
    }

    pub(super) fn is_valid_at(&self, now_seconds: i64) -> bool {
        (self.not_before..=self.not_after).contains(&now_seconds)
    }

    /// The warning, if one is due: in the last 30 days, or in the last quarter of a shorter life. Tools renew
    /// certificates after two thirds of it.
    pub(super) fn warning(&self, now_seconds: i64) -> Option<String> {
        let notice_seconds = MAX_NOTICE_SECONDS.min((self.not_after - self.not_before) / 4);
        let subject = &self.subject;
        match self.not_after - now_seconds {
            ..0 => Some(format!("the certificate {subject} has expired")),
            left if left > notice_seconds => None,
            left if left < 2 * DAY_SECONDS => Some(format!("the certificate {subject} expires in {} h", left / 3600)),
            left => Some(format!("the certificate {subject} expires in {} days", left / DAY_SECONDS)),
        }
    }
}

impl Expiries {
    pub(super) fn of(identity: Option<&Identity>, trust_store: Option<&TrustStore>, now_seconds: i64) -> Self {
        let chain = identity.map_or(&[][..], Identity::chain);
        let trusted = trust_store.map_or(&[][..], TrustStore::certificates).iter().filter_map(Expiry::of);
        Self {
            own: chain.first().and_then(Expiry::of),
            chain: chain.iter().filter_map(Expiry::of).min_by_key(|expiry| expiry.not_after),
            // Bundles keep authorities that expired long ago. They count only if no other is left.
            trusted: trusted.min_by_key(|expiry| (expiry.not_after < now_seconds, expiry.not_after)),
        }
    }

    /// Each expiry with the name of its store.
    pub(super) fn by_store(&self) -> impl Iterator<Item = (&'static str, &Expiry)> {
        [("keystore", &self.chain), ("truststore", &self.trusted)]
            .into_iter()
            .filter_map(|(store, expiry)| Some((store, expiry.as_ref()?)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_warning_begins_thirty_days_or_a_quarter_of_the_life_before_the_end() {
        let warning = |life_days: i64, left_hours: i64| {
            let expiry = Expiry { subject: "CN=a".to_owned(), not_before: 0, not_after: life_days * DAY_SECONDS };
            expiry.warning(expiry.not_after - left_hours * 3600)
        };
        assert_eq!(warning(365, 30 * 24 + 1), None);
        assert_eq!(warning(365, 30 * 24).unwrap(), "the certificate CN=a expires in 30 days");
        assert_eq!(warning(1, 7), None);
        assert_eq!(warning(1, 6).unwrap(), "the certificate CN=a expires in 6 h");
        assert_eq!(warning(1, -1).unwrap(), "the certificate CN=a has expired");
    }
}
