//! Ties the session of a link to the client certificate with which `weir console` connected.
//!
//! The session ends when a certificate of that chain is revoked or expires, or when its authority leaves the trust store.

use base64::prelude::{BASE64_URL_SAFE_NO_PAD as BASE64, Engine};
use rustls::pki_types::{CertificateDer, UnixTime};
use weir_client::x509::Certificate;
use weir_private::Refused;
use weir_private::sign_in::{ClientCertificate, Grant};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::sasl::ScramMechanism;

use crate::net::ConnectionContext;
use crate::security::tls::Certificates;

/// The most JSON that a chain adds to a cookie. Browsers keep 4,096 bytes of base64.
const MAX_CHAIN_BYTES: usize = 2048;

/// Adds the certificate of `connection` to a grant. It is verified again, because a request in flight outlives a revocation.
pub fn bind(grant: Grant, certificates: &Certificates, connection: &ConnectionContext) -> Result<Grant, Refused> {
    let Some((own, issuers)) = connection.peer_certificates.split_first() else { return Ok(grant) };
    let refused = |message: &str| Refused::new(ErrorCode::SaslAuthenticationFailed, message);
    let now = UnixTime::now();
    let status = certificates.status();
    let store = status.trust_stores.get(&*connection.listener).filter(|it| it.verify_client(own, issuers, now).is_ok());
    let store = store
        .ok_or_else(|| refused("The certificate of this connection is no longer trusted: connect with another."))?;

    let chain = Vec::from_iter(connection.peer_certificates.iter().filter_map(|der| Certificate::parse(der).ok()));
    let serial_numbers =
        Vec::from_iter(chain.iter().filter_map(|it| Some((it.issuer_name().ok()?, it.serial_number.to_vec()))));
    let is_anchor = |trusted: &&CertificateDer<'_>| {
        let subject = Certificate::parse(trusted).and_then(|it| it.subject_name());
        trusted.as_ref() == own.as_ref()
            || subject.is_ok_and(|name| serial_numbers.iter().any(|(issuer, _)| *issuer == name))
    };
    let anchors = store.certificates().iter().filter(is_anchor).map(fingerprint).collect();
    let certificate = ClientCertificate { listener: connection.listener.to_string(), serial_numbers, anchors };
    if !serde_json::to_vec(&certificate).is_ok_and(|json| json.len() <= MAX_CHAIN_BYTES) {
        return Err(refused("The certificate chain is too long for a cookie: send only the issuers that it needs."));
    }
    // The verification has not relied on the time of a certificate that has expired already.
    let ends = chain.iter().map(|it| it.not_after).filter(|end| *end >= now.as_secs().cast_signed());
    let expires_ms = ends.map(|end| end * 1000).chain(grant.expires_ms).min();
    Ok(Grant { expires_ms, certificate: Some(certificate), ..grant })
}

/// Whether this node's listener of the same name still trusts the certificate.
pub fn is_trusted(certificates: &Certificates, certificate: &ClientCertificate) -> bool {
    certificates.status().trust_stores.get(&certificate.listener).is_some_and(|store| {
        let is_in_store = |anchor: &String| store.certificates().iter().any(|it| fingerprint(it) == *anchor);
        let is_revoked = certificate.serial_numbers.iter().any(|(issuer, number)| store.is_revoked(issuer, number));
        !is_revoked && certificate.anchors.iter().all(is_in_store)
    })
}

fn fingerprint(certificate: &CertificateDer<'_>) -> String {
    BASE64.encode(ScramMechanism::Sha256.hash(certificate).expose())
}
