//! A cluster's own certificate authority, with keys of P-256.
//!
//! Every node's certificate has the same subject, so one entry of `super.users` names all nodes, later ones too. The
//! authority's name follows from its key, so the key alone suffices to sign for a later node.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose,
};

/// The principal of every node at the others.
pub(super) const NODE_PRINCIPAL: &str = "User:CN=weir-node";
const NODE_NAME: &str = "weir-node";

const DAY: Duration = Duration::from_secs(24 * 3600);
/// Days for which a certificate is valid.
const VALID_DAYS: u32 = 3650;

/// The key that signs the nodes' certificates.
pub(super) struct Authority {
    key: KeyPair,
}

impl Authority {
    pub(super) fn generate() -> Result<Self, rcgen::Error> {
        Ok(Self { key: KeyPair::generate()? })
    }

    pub(super) fn from_key_pem(pem: &str) -> Result<Self, rcgen::Error> {
        Ok(Self { key: KeyPair::from_pem(pem)? })
    }

    pub(super) fn key_pem(&self) -> String {
        self.key.serialize_pem()
    }

    /// A certificate of the authority itself, for trust stores.
    pub(super) fn certificate_pem(&self) -> Result<String, rcgen::Error> {
        Ok(self.params()?.self_signed(&self.key)?.pem())
    }

    /// A fresh key and its certificate for these hosts, in one PEM text. It serves for accepting and for dialling.
    pub(super) fn node_pem(&self, hosts: Vec<String>) -> Result<String, rcgen::Error> {
        let (key, mut params) = (KeyPair::generate()?, params(NODE_NAME, hosts)?);
        params.is_ca = IsCa::ExplicitNoCa;
        params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
        // Python's default TLS settings refuse a certificate without this extension.
        params.use_authority_key_identifier_extension = true;
        let certificate = params.signed_by(&key, &Issuer::new(self.params()?, &self.key))?;
        Ok(key.serialize_pem() + &certificate.pem())
    }

    fn params(&self) -> Result<CertificateParams, rcgen::Error> {
        let mark: String = self.key.public_key_raw().iter().rev().take(4).map(|byte| format!("{byte:02x}")).collect();
        let mut params = params(&format!("Weir cluster CA {mark}"), Vec::new())?;
        params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        Ok(params)
    }
}

/// A certificate that is valid since yesterday, because the clocks of hosts differ.
fn params(common_name: &str, hosts: Vec<String>) -> Result<CertificateParams, rcgen::Error> {
    let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    let now = rcgen::date_time_ymd(1970, 1, 1) + Duration::from_secs(since_1970.as_secs());
    let mut params = CertificateParams::new(hosts)?;
    (params.not_before, params.not_after) = (now - DAY, now + DAY * VALID_DAYS);
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, common_name);
    Ok(params)
}
