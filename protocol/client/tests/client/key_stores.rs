//! Stores and certificates as keytool and OpenSSL write them (`key_stores/make`), whole and damaged.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use rustls::pki_types::{CertificateDer, UnixTime};
use weir_client::x509::{Certificate, Revocations};
use weir_client::{Identity, SslKeys, Store, TrustStore, pem};

const DIRECTORY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/client/key_stores");
const STORE_PASSWORD: &str = "keystore.password=store-secret";
const KEY_PASSWORD: &str = "key.password=key-secret";

fn bytes(name: &str) -> Vec<u8> {
    std::fs::read(format!("{DIRECTORY}/{name}")).unwrap()
}

fn certificate(name: &str) -> CertificateDer<'static> {
    pem::certificates(&bytes(name)).unwrap().remove(0)
}

/// The keys of these lines, which lack `ssl.` and the directory.
fn keys(lines: &[&str]) -> SslKeys {
    let values: BTreeMap<_, _> = lines.iter().filter_map(|line| line.split_once('=')).collect();
    SslKeys::new(|key| {
        let value = values.get(key.strip_prefix("ssl.")?)?;
        Some(if key.ends_with(".location") { format!("{DIRECTORY}/{value}") } else { (*value).to_owned() })
    })
}

fn identity(name: &str, lines: &[&str]) -> Result<Identity, String> {
    let location = format!("keystore.location={name}");
    keys(&[&[&*location], lines].concat()).identity().map(Option::unwrap).map_err(|error| error.to_string())
}

fn trust_store(name: &str, lines: &[&str]) -> Result<TrustStore, String> {
    let location = format!("truststore.location={name}");
    keys(&[&[&*location], lines].concat()).trust_store().map(Option::unwrap).map_err(|error| error.to_string())
}

#[test]
fn a_key_store_of_each_tool_gives_the_key_and_its_chain_whatever_type_is_set() {
    let stores: [(&str, &[&str]); 10] = [
        ("jdk8.jks", &[STORE_PASSWORD, KEY_PASSWORD]),
        ("jdk17.jks", &[STORE_PASSWORD, KEY_PASSWORD, "keystore.type=PKCS12"]),
        ("jdk17.jks", &[KEY_PASSWORD]),
        ("jdk8.p12", &[STORE_PASSWORD, "keystore.type=pkcs12"]),
        // keytool ignores a key password for PKCS12, but the settings may still name it.
        ("jdk17.p12", &[STORE_PASSWORD, KEY_PASSWORD, "keystore.type=JKS"]),
        ("openssl-1.p12", &[STORE_PASSWORD]),
        ("openssl-3.p12", &[STORE_PASSWORD]),
        ("openssl-umlauts.p12", &["keystore.password=größe"]),
        ("openssl-empty-password.p12", &[]),
        ("openssl-plain.p12", &[]),
    ];
    for (name, lines) in stores {
        assert_eq!(
            identity(name, lines).unwrap().chain(),
            [certificate("broker.pem"), certificate("ca.pem")],
            "{name}"
        );
    }
    for name in ["jdk8-rsa.jks", "jdk17-ec.p12"] {
        let identity = identity(name, &[STORE_PASSWORD]).unwrap();
        assert_eq!(Certificate::parse(&identity.chain()[0]).unwrap().subject_name().unwrap(), "CN=generated");
    }
}

#[test]
fn keys_that_cannot_sign_a_handshake_are_passed_over() {
    let identity = identity("jdk17-three-keys.p12", &[STORE_PASSWORD]).unwrap();
    assert_eq!(identity.chain(), [certificate("broker.pem"), certificate("ca.pem")]);
}

#[test]
fn a_key_and_its_chain_may_have_a_file_each() {
    let load = |lines: &[&str]| keys(lines).identity().map(Option::unwrap).map_err(|error| error.to_string());
    for chain in ["certificate.location=broker.pem", "keystore.location=broker.pem"] {
        assert_eq!(load(&["key.location=key.pem", chain]).unwrap().chain(), [certificate("broker.pem")]);
    }
    let misplaced = load(&[&format!("keystore.key={DIRECTORY}/key.pem"), "certificate.location=broker.pem"]);
    assert!(misplaced.unwrap_err().contains("that belongs in ssl.key.location"));
}

#[test]
fn an_encrypted_key_in_pem_opens_with_its_password_alone() {
    let chain = Store::new("chain", bytes("broker.pem"));
    let open =
        |name, password| Identity::new(&chain, &Store::new(name, bytes(name)), password).map_err(|e| e.to_string());
    for name in ["key-aes.pem", "key-des3.pem", "key-pkcs12.pem"] {
        open(name, Some("key-secret")).unwrap();
        assert!(open(name, Some("other")).unwrap_err().contains("has another password; set ssl.key.password"));
        assert!(open(name, None).unwrap_err().contains("protected by a password; set ssl.key.password"));
    }
    assert!(open("key-scrypt.pem", Some("key-secret")).unwrap_err().contains("openssl pkcs8 -topk8"));
    assert!(open("version-1.pem", None).unwrap_err().contains("does not belong to the first certificate"));
}

#[test]
fn a_trust_store_of_each_tool_gives_its_certificates() {
    let password = "truststore.password=store-secret";
    for name in
        ["jdk8-trust.jks", "jdk8-trust.p12", "jdk17-trust.jks", "jdk17-trust.p12", "openssl-trust.p12", "ca.pem"]
    {
        assert_eq!(trust_store(name, &[password]).unwrap().certificates(), [certificate("ca.pem")], "{name}");
    }
    assert_eq!(trust_store("jdk8-trust.jks", &[]).unwrap().certificates(), [certificate("ca.pem")]);
    // As in the JDK, a key's issuers are not trusted.
    for name in ["jdk17.jks", "jdk17.p12"] {
        assert_eq!(trust_store(name, &[password]).unwrap().certificates(), [certificate("broker.pem")], "{name}");
    }
}

#[test]
fn an_error_names_the_file_the_cause_and_the_remedy_but_no_password() {
    let wrong = "keystore.password=wrong-secret";
    let cases: [(&str, &[&str], &str); 9] = [
        ("jdk8.jks", &[wrong], "ssl.keystore.password is not its password"),
        ("openssl-3.p12", &[wrong], "ssl.keystore.password is not its password"),
        ("openssl-3.p12", &[], "protected by a password; set ssl.keystore.password"),
        ("jdk8.jks", &[STORE_PASSWORD], "has another password; set ssl.key.password"),
        ("jdk8-trust.jks", &[STORE_PASSWORD], "is it a trust store?"),
        ("jdk8-dsa.jks", &[STORE_PASSWORD], "keytool -genkeypair -keyalg RSA"),
        ("jdk17-trust.jceks", &[STORE_PASSWORD], "JCEKS, which is not supported; write a store again with `keytool"),
        ("absent.jks", &[], "No such file"),
        (".", &[], "not a regular file"),
    ];
    for (name, lines, words) in cases {
        let error = identity(name, lines).unwrap_err();
        assert!(error.contains(&format!("ssl.keystore.location={DIRECTORY}/{name}: ")), "{error}");
        assert!(error.contains(words) && !error.contains("-secret"), "{error}");
    }
    assert!(identity("version-1.pem", &["keystore.type=PKCS11"]).unwrap_err().contains("must be JKS, PKCS12 or PEM"));
    assert!(trust_store("jdk17-trust.p12", &[]).unwrap_err().contains("set ssl.truststore.password"));
    assert!(trust_store("ca.pem", &["crl.location=ca.pem"]).unwrap_err().contains("holds no revocation list"));
    Store::new("a certificate", &*certificate("ca.pem")).revocations().unwrap_err();
}

#[test]
fn a_certificate_of_version_1_needs_a_trusted_signature_its_time_and_no_revocation() {
    let old = certificate("version-1.pem");
    let Certificate { not_before, not_after, .. } = Certificate::parse(&old).unwrap();
    assert_eq!(not_after - not_before, 36_500 * 24 * 3600);
    let verify = |store: &TrustStore, certificate: &CertificateDer<'_>, seconds: i64| {
        let now = UnixTime::since_unix_epoch(Duration::from_secs(seconds.unsigned_abs()));
        format!("{:?}", store.verify_client(certificate, &[], now))
    };
    let store = trust_store("ca.pem", &[]).unwrap();
    assert_eq!(verify(&store, &old, not_before), "Ok(())");
    assert!(verify(&store, &old, not_before - 1).contains("NotValidYet"));
    assert!(verify(&store, &old, not_after + 1).contains("Expired"));
    let mut renamed = old.to_vec();
    let name = renamed.windows(9).position(|window| window == b"localhost").unwrap();
    renamed[name] = b'v';
    assert!(verify(&store, &renamed.into(), not_before).contains("UnknownIssuer"));
    assert!(verify(&trust_store("broker.pem", &[]).unwrap(), &old, not_before).contains("UnknownIssuer"));
    for list in ["crl.location=revoked.pem", "crl.location=revoked.der"] {
        let store = trust_store("ca.pem", &[list]).unwrap();
        assert!(verify(&store, &old, not_before).contains("Revoked"));
        assert_eq!(verify(&store, &certificate("broker.pem"), not_before), "Ok(())");
    }
}

/// `names.txt` has names in DER, and what `X500Principal.getName()` of JDK 25 returns for each. The one that is
/// not UTF-8 stands in hexadecimal instead: Java gives all such names one text.
#[test]
fn a_name_is_printed_as_java_prints_it() {
    let sequence = |content: &[u8]| [&[0x30, 0x81, u8::try_from(content.len()).unwrap()], content].concat();
    let validity = sequence(&b"\x17\x0d700101000000Z".repeat(2));
    for line in include_str!("names.txt").lines() {
        let (hex, expected) = line.split_once(':').unwrap();
        let name: Vec<u8> =
            (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect();
        let signed = sequence(&[b"\x02\x01\x01\x30\0\x30\0", &validity[..], &name, b"\x30\0"].concat());
        let der = sequence(&[&signed[..], b"\x30\0\x03\x01\0"].concat());
        let certificate = Certificate::parse(&der).unwrap();
        assert_eq!(
            (certificate.subject_name().unwrap(), certificate.not_before),
            (expected[1..expected.len() - 1].to_owned(), 0)
        );
    }
}

/// Everything that reads a store. Returns the chain, if the store gives an identity.
fn read(bytes: &[u8], password: Option<&str>) -> Option<Vec<CertificateDer<'static>>> {
    let store = Store::new("damaged", bytes).with_password(password.map(str::to_owned));
    let _ = (store.revocations(), TrustStore::new(&store, Revocations::default()));
    let _ = Certificate::parse(bytes).map(|certificate| certificate.subject_name());
    Identity::new(&store, &store, Some("key-secret")).ok().map(|identity| identity.chain().to_vec())
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, rng_seed: RngSeed::Fixed(7292), ..ProptestConfig::default() })]

    /// Without a password no digest stops the reading, so the damage reaches every part of the parsers.
    #[test]
    fn no_damage_makes_a_reader_panic(damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4)) {
        let certificate = certificate("broker.pem").to_vec();
        for mut store in [bytes("jdk8.jks"), bytes("openssl-plain.p12"), bytes("revoked.der"), certificate] {
            for (at, byte) in &damage {
                *at.get_mut(&mut store) = *byte;
            }
            read(&store, None);
            read(&store[..damage[0].0.index(store.len())], None);
        }
    }

    #[test]
    fn damage_never_changes_what_a_store_with_a_password_gives(at: prop::sample::Index, flipped in 0..8) {
        for name in ["jdk17.jks", "openssl-3.p12"] {
            let mut store = bytes(name);
            *at.get_mut(&mut store) ^= 1_u8 << flipped;
            if let Some(chain) = read(&store, Some("store-secret")) {
                prop_assert_eq!(chain, [certificate("broker.pem"), certificate("ca.pem")]);
            }
        }
    }
}
