//! A certificate authority that issues and revokes certificates of any kind, in memory.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DistinguishedName, DnType,
    Error, IsCa, KeyIdMethod, KeyPair, RevokedCertParams, SerialNumber, SignatureAlgorithm, date_time_ymd,
};
use rustls::pki_types::CertificateDer;

/// A root, or an authority below one.
#[derive(Debug)]
pub struct Authority {
    issuer: CertifiedIssuer<'static, KeyPair>,
    algorithm: &'static SignatureAlgorithm,
    serial_number: SerialNumber,
    /// The certificates that a holder sends with its own, in PEM: none for a root.
    chain: String,
}

/// A certificate for 127.0.0.1, with its key.
#[derive(Debug, Clone)]
pub struct Issued {
    /// The key, the certificate and its issuers, as a key store in PEM.
    pub pem: String,
    /// The certificate.
    pub der: CertificateDer<'static>,
    /// The number by which a revocation list names it.
    pub serial_number: SerialNumber,
}

impl Authority {
    /// A root whose own key and whose certificates' keys are P-256.
    pub fn new(name: &str) -> Result<Self, Error> {
        Self::with_keys(name, &rcgen::PKCS_ECDSA_P256_SHA256)
    }

    /// A root whose own key and whose certificates' keys are of this kind. RSA keys have 2,048 bits.
    pub fn with_keys(name: &str, algorithm: &'static SignatureAlgorithm) -> Result<Self, Error> {
        let (params, serial_number) = params(name, IsCa::Ca(BasicConstraints::Unconstrained))?;
        let issuer = CertifiedIssuer::self_signed(params, KeyPair::generate_for(algorithm)?)?;
        Ok(Self { issuer, algorithm, serial_number, chain: String::new() })
    }

    /// An authority that this one has signed.
    pub fn below(&self, name: &str) -> Result<Self, Error> {
        let (params, serial_number) = params(name, IsCa::Ca(BasicConstraints::Unconstrained))?;
        let issuer = CertifiedIssuer::signed_by(params, KeyPair::generate_for(self.algorithm)?, &self.issuer)?;
        Ok(Self { chain: issuer.pem() + &self.chain, issuer, algorithm: self.algorithm, serial_number })
    }

    /// The authority's certificate in PEM.
    pub fn pem(&self) -> String {
        self.issuer.pem()
    }

    /// The number by which a revocation list names the authority itself.
    pub fn serial_number(&self) -> &SerialNumber {
        &self.serial_number
    }

    /// A certificate with the common name `name` that is valid for a year.
    pub fn issue(&self, name: &str) -> Result<Issued, Error> {
        self.issue_until(name, SystemTime::now() + Duration::from_secs(365 * 24 * 3600))
    }

    /// A certificate with the common name `name` that is valid from long ago until `end`.
    pub fn issue_until(&self, name: &str, end: SystemTime) -> Result<Issued, Error> {
        let end = date_time_ymd(1970, 1, 1) + end.duration_since(UNIX_EPOCH).map_err(|_| Error::Time)?;
        self.issue_with(name, |params| params.not_after = end)
    }

    /// A certificate with the common name `name`, and with the changes that `change` makes.
    pub fn issue_with(&self, name: &str, change: impl FnOnce(&mut CertificateParams)) -> Result<Issued, Error> {
        let (mut params, serial_number) = params(name, IsCa::NoCa)?;
        change(&mut params);
        let key = KeyPair::generate_for(self.algorithm)?;
        let certificate = params.signed_by(&key, &self.issuer)?;
        let pem = key.serialize_pem() + &certificate.pem() + &self.chain;
        Ok(Issued { pem, der: certificate.der().clone(), serial_number })
    }

    /// A revocation list in PEM. It is long overdue.
    pub fn revoke(&self, serial_numbers: &[&SerialNumber]) -> Result<String, Error> {
        let (this_update, next_update) = (date_time_ymd(2020, 1, 1), date_time_ymd(2020, 2, 1));
        let entry = |serial_number: &&SerialNumber| RevokedCertParams {
            serial_number: (*serial_number).clone(),
            revocation_time: this_update,
            reason_code: Some(rcgen::RevocationReason::KeyCompromise),
            invalidity_date: None,
        };
        let list = CertificateRevocationListParams {
            this_update,
            next_update,
            crl_number: 1.into(),
            issuing_distribution_point: None,
            revoked_certs: serial_numbers.iter().map(entry).collect(),
            key_identifier_method: KeyIdMethod::Sha256,
        };
        list.signed_by(&self.issuer)?.pem()
    }
}

fn params(name: &str, is_ca: IsCa) -> Result<(CertificateParams, SerialNumber), Error> {
    let mut params = CertificateParams::new(vec!["127.0.0.1".to_owned()])?;
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = is_ca;
    let serial_number = SerialNumber::from(rand::random::<u64>());
    params.serial_number = Some(serial_number.clone());
    Ok((params, serial_number))
}
