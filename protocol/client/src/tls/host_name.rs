//! Checks that a certificate is for the host that was dialled.
//!
//! The JDK looks at a certificate's common name if it has no alternative names, so such certificates are still made for Kafka. RFC 9525
//! forbids that, and rustls never does it: the operator must issue the certificate again, and the error has to say so.

use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, ServerName};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, Error, OtherError};
use std::sync::Arc;

use super::relaxed::Relaxed;
use crate::tls::x509::Certificate;

/// The certificate names the host in its common name only.
#[derive(Debug, thiserror::Error)]
#[error(
    "the certificate names the host {0} in its common name (CN) alone, which is not accepted any more: issue it again \
     with the host as a subject alternative name (subjectAltName)"
)]
struct OnlyInCommonName(String);

/// Checks that `host` is among the certificate's alternative names.
pub(super) fn verify(der: &CertificateDer<'_>, host: &ServerName<'_>) -> Result<(), Error> {
    let certificate = Certificate::parse(der).map_err(|_| CertificateError::BadEncoding)?;
    let verdict = if certificate.is_version_1 {
        Err(CertificateError::NotValidForNameContext { expected: host.to_owned(), presented: Vec::new() }.into())
    } else {
        verify_server_name(&ParsedCertificate::try_from(&Relaxed::own(der).der())?, host)
    };
    match verdict {
        Err(Error::InvalidCertificate(CertificateError::NotValidForNameContext { presented, .. }))
            if presented.is_empty() && certificate.has_common_name(&host.to_str()) =>
        {
            Err(Error::Other(OtherError(Arc::new(OnlyInCommonName(host.to_str().into_owned())))))
        }
        verdict => verdict,
    }
}
