//! The certificates of a trust store that may vouch for others, and the paths that lead to them.

use rcgen::{
    BasicConstraints, CertificateParams, CertificateRevocationListParams, CertifiedIssuer, CustomExtension,
    DistinguishedName, DnType, ExtendedKeyUsagePurpose, GeneralSubtree, IsCa, KeyIdMethod, KeyPair, KeyUsagePurpose,
    NameConstraints, RevokedCertParams, date_time_ymd,
};
use rustls::pki_types::UnixTime;
use weir_client::x509::Revocations;
use weir_client::{Store, TrustStore};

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

type Change = fn(&mut CertificateParams);

const UNCHANGED: Change = |_| {};

/// The verdict on a client below an issuer below the trusted root. `forge` changes the client's bytes.
fn verdict_on(of_issuer: Change, of_client: Change, forge: fn(&mut [u8])) -> Result<(), String> {
    let root = self_signed(params(1, AUTHORITY));
    let (mut issuer, mut client) = (params(2, AUTHORITY), params(3, IsCa::NoCa));
    of_issuer(&mut issuer);
    of_client(&mut client);
    let issuer = issued(issuer, &root);
    let mut client = issued(client, &issuer).der().to_vec();
    forge(&mut client);
    let store = TrustStore::new(&Store::new("the store", root.pem()), Revocations::default()).unwrap();
    store.verify_client(&client.into(), &[issuer.der().clone()], UnixTime::now()).map_err(|error| error.to_string())
}

/// Adds the critical extension 2.5.29.`number`.
fn add_critical(params: &mut CertificateParams, number: u64, content: &[u8]) {
    let mut extension = CustomExtension::from_oid_content(&[2, 5, 29, number], content.to_vec());
    extension.set_criticality(true);
    params.custom_extensions.push(extension);
}

const AS_AUTHORITY: Change = |params| params.is_ca = AUTHORITY;
const WITH_POLICIES: Change = |params| add_critical(params, 32, b"\x30\x08\x30\x06\x06\x04\x55\x1d\x20\x00");

#[test]
fn certificates_outside_the_profile_of_the_web_are_accepted_as_they_were_signed() {
    let kinds: [(Change, Change); 4] = [
        (UNCHANGED, AS_AUTHORITY),
        (WITH_POLICIES, WITH_POLICIES),
        (|issuer| add_critical(issuer, 54, b"\x02\x01\x02"), UNCHANGED),
        (UNCHANGED, |client| client.extended_key_usages = vec![ExtendedKeyUsagePurpose::Any]),
    ];
    for (of_issuer, of_client) in kinds {
        assert_eq!(verdict_on(of_issuer, of_client, |_| {}), Ok(()));
        let rename = |der: &mut [u8]| der[der.windows(9).position(|it| it == b"localhost").unwrap()] = b'v';
        assert!(verdict_on(of_issuer, of_client, rename).unwrap_err().contains("BadSignature"));
    }
}

#[test]
fn a_certificate_that_stays_refused_is_told_why_and_what_to_do() {
    let with_directory_names: Change = |issuer| {
        let mut name = DistinguishedName::new();
        name.push(DnType::OrganizationName, "Example");
        let permitted_subtrees = vec![GeneralSubtree::DirectoryName(name)];
        issuer.name_constraints = Some(NameConstraints { permitted_subtrees, excluded_subtrees: Vec::new() });
    };
    let for_servers: Change = |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let kinds: [(Change, Change, &str); 8] = [
        (UNCHANGED, |client| client.key_usages = vec![KeyUsagePurpose::KeyEncipherment], "with digitalSignature"),
        (|issuer| issuer.key_usages = vec![KeyUsagePurpose::DigitalSignature], UNCHANGED, "keyCertSign"),
        (|issuer| issuer.is_ca = IsCa::ExplicitNoCa, AS_AUTHORITY, "needs CA:TRUE"),
        (UNCHANGED, for_servers, "again with clientAuth"),
        (for_servers, UNCHANGED, "again with clientAuth"),
        (with_directory_names, AS_AUTHORITY, "constrain directory names"),
        (|issuer| add_critical(issuer, 36, b"\x30\x03\x80\x01\x00"), WITH_POLICIES, "the extension not critical"),
        (UNCHANGED, |client| add_critical(client, 99, b"\x05\x00"), "the extension not critical"),
    ];
    for (of_issuer, of_client, words) in kinds {
        let error = verdict_on(of_issuer, of_client, |_| {}).unwrap_err();
        assert!(error.contains(words), "{words} is not in: {error}");
    }
}
