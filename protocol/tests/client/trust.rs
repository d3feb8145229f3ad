//! The certificates of a trust store that may vouch for others.

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, DnType, IsCa, KeyIdMethod,
    KeyPair, KeyUsagePurpose, RevokedCertParams, date_time_ymd,
};
use rustls::pki_types::UnixTime;
use weir_protocol::client::x509::Revocations;
use weir_protocol::client::{Store, TrustStore};

type Holder = CertifiedIssuer<'static, KeyPair>;

const AUTHORITY: IsCa = IsCa::Ca(BasicConstraints::Unconstrained);

/// Parameters whose serial number is also the name.
fn params(number: u64, is_ca: IsCa) -> CertificateParams {
    let mut params = CertificateParams::new(vec!["localhost".to_owned()]).unwrap();
    params.distinguished_name.push(DnType::CommonName, number.to_string());
    (params.serial_number, params.is_ca) = (Some(number.into()), is_ca);
    params
}

fn self_signed(params: CertificateParams) -> Holder {
    CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap()
}

fn issued(params: CertificateParams, issuer: &Holder) -> Holder {
    CertifiedIssuer::signed_by(params, KeyPair::generate().unwrap(), issuer).unwrap()
}

fn revocation_list(issuer: &Holder, number: u64) -> Vec<u8> {
    let (this_update, next_update) = (date_time_ymd(2020, 1, 1), date_time_ymd(2020, 2, 1));
    let entry = RevokedCertParams {
        serial_number: number.into(),
        revocation_time: this_update,
        reason_code: None,
        invalidity_date: None,
    };
    let list = CertificateRevocationListParams {
        this_update,
        next_update,
        crl_number: 1.into(),
        issuing_distribution_point: None,
        revoked_certs: vec![entry],
        key_identifier_method: KeyIdMethod::Sha256,
    };
    list.signed_by(issuer).unwrap().der().to_vec()
}

fn is_trusted(client: &Holder, trusted: &[&Holder], revocations: Revocations) -> bool {
    let pem: String = trusted.iter().map(|holder| holder.pem()).collect();
    let store = TrustStore::new(&Store::new("the store", pem), revocations).unwrap();
    store.verify_client(client.der(), &[], UnixTime::now()).is_ok()
}

#[test]
fn a_trusted_certificate_that_is_no_authority_vouches_for_itself_alone() {
    let mut without_usage = params(1, AUTHORITY);
    without_usage.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    let kinds = [params(1, AUTHORITY), params(1, IsCa::NoCa), params(1, IsCa::ExplicitNoCa), without_usage];
    let vouches = kinds.map(|params| {
        let pinned = self_signed(params);
        assert!(is_trusted(&pinned, &[&pinned], Revocations::default()));
        is_trusted(&issued(self::params(2, IsCa::NoCa), &pinned), &[&pinned], Revocations::default())
    });
    assert_eq!(vouches, [true, false, false, false]);
}

#[test]
fn a_revoked_authority_takes_those_below_it_out_of_the_store_whichever_list_of_a_file_names_it() {
    let root = self_signed(params(1, AUTHORITY));
    let policy = issued(params(2, AUTHORITY), &root);
    let issuing = issued(params(3, AUTHORITY), &policy);
    let client = issued(params(4, IsCa::NoCa), &issuing);
    let is_trusted_without = |numbers: &[u64]| {
        let lists: Vec<u8> = numbers.iter().flat_map(|number| revocation_list(&root, *number)).collect();
        is_trusted(&client, &[&issuing, &policy, &root], Store::new("the lists", lists).revocations().unwrap())
    };
    assert!(is_trusted_without(&[9]) && !is_trusted_without(&[9, 2]));
}

#[test]
fn a_list_needs_the_signature_of_a_certificate_of_its_issuers_name_if_the_store_has_one() {
    let [root, namesake, other] = [1, 1, 2].map(|number| self_signed(params(number, AUTHORITY)));
    let loads = |trusted: String| {
        let revocations = Store::new("the list", revocation_list(&root, 9)).revocations().unwrap();
        TrustStore::new(&Store::new("the store", trusted), revocations).map(drop).map_err(|error| error.to_string())
    };
    assert!(loads(namesake.pem()).unwrap_err().contains("the list of CN=1 is not signed"));
    assert_eq!([loads(namesake.pem() + &root.pem()), loads(other.pem())], [Ok(()), Ok(())]);
}
