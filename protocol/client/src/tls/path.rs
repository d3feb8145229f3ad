//! Has webpki find a path from a certificate to the trust store, and says in plain words why there is none.
//!
//! webpki follows the profile of the web, and Kafka's users have certificates of private authorities. The verdicts here
//! differ from webpki's own, and agree with the JDK's, in these points:
//!
//! | the certificate | verdict |
//! |---|---|
//! | has `CA:TRUE` itself, or critical extensions about policies | accepted ([`super::relaxed`]) |
//! | has the extended key usage `anyExtendedKeyUsage` | accepted |
//! | has key usages, and not `digitalSignature` (RFC 8446, 4.4.2.2) | refused |
//! | has an issuer with key usages, and not `keyCertSign` (RFC 5280, 6.1.4) | refused |

use std::sync::Arc;

use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm, TrustAnchor, UnixTime};
use rustls::{CertificateError, Error, OtherError};
use webpki::{EndEntityCert, ExtendedKeyUsageValidator, KeyPurposeId, KeyPurposeIdIter, KeyUsage, VerifiedPath};

use super::relaxed::{OverOriginals, Relaxed};
use super::signatures::ALGORITHMS;
use crate::tls::x509::Certificate;

/// `anyExtendedKeyUsage`, `serverAuth` and `clientAuth` (RFC 5280, 4.2.1.12).
const ANY_PURPOSE: KeyPurposeId<'_> = KeyPurposeId::new(&[0x55, 0x1d, 0x25, 0]);
const SERVER_AUTH: KeyPurposeId<'_> = KeyPurposeId::new(&[0x2b, 6, 1, 5, 5, 7, 3, 1]);
const CLIENT_AUTH: KeyPurposeId<'_> = KeyPurposeId::new(&[0x2b, 6, 1, 5, 5, 7, 3, 2]);

/// The side of a handshake that shows the certificate.
#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose {
    Server,
    Client,
}

/// The reasons for which rustls has no name, or none that tells an operator what to do.
#[derive(Debug, thiserror::Error)]
enum Refusal {
    #[error(
        "the certificate or one of its issuers has extended key usages, and {0} is not among them: issue that one \
         again with {0}, or put the certificate itself into the trust store"
    )]
    Purpose(&'static str),
    #[error("the certificate's key usages do not let its key sign a handshake: issue it again with digitalSignature")]
    KeyUsage,
    #[error(
        "an issuer of the certificate may not issue it: it needs CA:TRUE, keyCertSign if it has key usages, and a \
         path length that allows the authorities below it; get the certificate from another issuer"
    )]
    Issuer,
    #[error(
        "the certificate or one of its issuers is signed in a way that is not accepted, such as with SHA-1, MD5, \
         DSA, or PSS with a salt of another length than its hash: sign it again with SHA-256 (for PSS with \
         `-sigopt rsa_pss_saltlen:digest`), or put the certificate itself into the trust store"
    )]
    Algorithm,
    #[error(
        "the certificate is outside the name constraints of an issuer, or these constrain directory names or others \
         than hosts and addresses, which cannot be checked: get it from another issuer, or put the certificate \
         itself into the trust store"
    )]
    NameConstraints,
    #[error(
        "the certificate or one of its issuers has a critical extension that cannot be checked, such as \
         policyConstraints: issue that one again with the extension not critical"
    )]
    CriticalExtension,
    #[error("the certificate or one of its issuers breaks a rule of X.509 ({0}): issue that one again")]
    Other(webpki::Error),
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Self {
        Self::Other(OtherError(Arc::new(refusal)))
    }
}

/// Verifies that `own` leads to one of the `roots` through some of the `issuers`.
pub(super) fn verify(
    own: &CertificateDer<'_>,
    issuers: &[&CertificateDer<'_>],
    roots: &[TrustAnchor<'_>],
    purpose: Purpose,
    now: UnixTime,
) -> Result<(), Error> {
    let mut chain = vec![Relaxed::own(own)];
    chain.extend(issuers.iter().map(|issuer| Relaxed::issuer(issuer)));
    let issuers: Vec<_> = chain[1..].iter().map(Relaxed::der).collect();
    let algorithms: Vec<_> = ALGORITHMS.all.iter().map(|algorithm| OverOriginals::new(*algorithm, &chain)).collect();
    let algorithms: Vec<_> = algorithms.iter().map(|it| it as &dyn SignatureVerificationAlgorithm).collect();
    EndEntityCert::try_from(&chain[0].der())
        .and_then(|own| {
            own.verify_for_usage(&algorithms, roots, &issuers, now, purpose, None, Some(&check_issuers)).map(drop)
        })
        .map_err(|error| explain(error, purpose))?;
    let signs = Certificate::parse(own).and_then(|it| it.signs_handshakes());
    if signs == Ok(true) { Ok(()) } else { Err(Refusal::KeyUsage.into()) }
}

fn check_issuers(path: &VerifiedPath<'_>) -> Result<(), webpki::Error> {
    let may_issue = |der: CertificateDer<'_>| Certificate::parse(&der).and_then(|it| it.is_authority()) == Ok(true);
    let all_may = path.intermediate_certificates().all(|issuer| may_issue(issuer.der()));
    if all_may { Ok(()) } else { Err(webpki::Error::EndEntityUsedAsCa) }
}

impl ExtendedKeyUsageValidator for Purpose {
    fn validate(&self, purposes: KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        let (needed, required) = match self {
            Self::Server => (SERVER_AUTH, KeyUsage::server_auth()),
            Self::Client => (CLIENT_AUTH, KeyUsage::client_auth()),
        };
        let purposes = purposes.collect::<Result<Vec<_>, _>>()?;
        if purposes.is_empty() || purposes.iter().any(|it| *it == needed || *it == ANY_PURPOSE) {
            return Ok(());
        }
        let present = purposes.iter().map(KeyPurposeId::to_decoded_oid).collect();
        Err(webpki::Error::RequiredEkuNotFoundContext(webpki::RequiredEkuNotFoundContext { required, present }))
    }
}

fn explain(error: webpki::Error, purpose: Purpose) -> Error {
    use webpki::Error::*;
    match error {
        // The peer learns these from the alert.
        UnknownIssuer => CertificateError::UnknownIssuer.into(),
        InvalidSignatureForPublicKey => CertificateError::BadSignature.into(),
        CertExpired { time, not_after } => CertificateError::ExpiredContext { time, not_after }.into(),
        CertNotValidYet { time, not_before } => CertificateError::NotValidYetContext { time, not_before }.into(),
        RequiredEkuNotFoundContext(_) | EmptyEkuExtension => match purpose {
            Purpose::Server => Refusal::Purpose("serverAuth").into(),
            Purpose::Client => Refusal::Purpose("clientAuth").into(),
        },
        EndEntityUsedAsCa | PathLenConstraintViolated => Refusal::Issuer.into(),
        UnsupportedSignatureAlgorithmContext(_) | UnsupportedSignatureAlgorithmForPublicKeyContext(_) => {
            Refusal::Algorithm.into()
        }
        NameConstraintViolation => Refusal::NameConstraints.into(),
        UnsupportedCriticalExtension => Refusal::CriticalExtension.into(),
        other => Refusal::Other(other).into(),
    }
}
