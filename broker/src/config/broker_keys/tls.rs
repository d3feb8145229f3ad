//! TLS, for every listener or for one (KIP-103): `ssl.*`.

use super::super::definition::Definition;
use super::super::definition::Kind::{Boolean, Class, List, ListOf, OneOf, Password, String};
use super::super::definition::Update::{PerBroker, ReadOnly};
use super::row::key;
use super::why::JVM;

#[rustfmt::skip]
pub(super) static KEYS: &[Definition] = &[
    key("ssl.allow.dn.changes", Boolean, Some("false"), ReadOnly,
        "Whether a new certificate can have another distinguished name.").without_effect("a new certificate can have any names"),
    key("ssl.allow.san.changes", Boolean, Some("false"), ReadOnly,
        "Whether a new certificate can have other alternative names.").without_effect("a new certificate can have any names"),
    key("ssl.cipher.suites", List, Some(""), PerBroker,
        "Cipher suites, by their standard names; empty means all safe ones."),
    key("ssl.client.auth", OneOf(&["required", "requested", "none"]), Some("none"), PerBroker,
        "Whether clients must show a certificate (required), can show one (requested), or are not asked (none)."),
    key("ssl.crl.location", String, None, PerBroker,
        "File with certificate revocation lists, PEM or DER; clients and nodes whose certificates they name are refused."),
    key("ssl.enabled.protocols", ListOf(&["TLSv1", "TLSv1.1", "TLSv1.2", "TLSv1.3"]), Some("TLSv1.2,TLSv1.3"), PerBroker,
        "TLS versions that are spoken; those before TLSv1.2 are passed over."),
    key("ssl.endpoint.identification.algorithm", String, Some("https"), PerBroker,
        "Check of other nodes' certificates against their host names: https, or empty for none."),
    key("ssl.engine.factory.class", Class, None, PerBroker,
        "Class that creates TLS engines.").without_effect(JVM),
    key("ssl.key.password", Password, None, PerBroker,
        "Password of an encrypted private key, if it is not that of the key store."),
    key("ssl.keymanager.algorithm", String, Some("SunX509"), PerBroker,
        "Algorithm of the JVM's key manager.").without_effect(JVM),
    key("ssl.keystore.certificate.chain", Password, None, PerBroker,
        "Certificate chain in PEM, as the value itself."),
    key("ssl.keystore.key", Password, None, PerBroker,
        "Private key in PEM, as the value itself."),
    key("ssl.keystore.location", String, None, PerBroker,
        "File with the private key and the certificate chain: JKS, PKCS12 or PEM."),
    key("ssl.keystore.password", Password, None, PerBroker,
        "Password of the key store."),
    key("ssl.keystore.type", String, Some("JKS"), PerBroker,
        "Type of the key store: JKS, PKCS12 or PEM. Each of them loads all three."),
    key("ssl.principal.mapping.rules", String, Some("DEFAULT"), ReadOnly,
        "Rules that map the name in a client's certificate to a principal."),
    key("ssl.protocol", String, Some("TLSv1.3"), PerBroker,
        "Preferred TLS version.").without_effect("ssl.enabled.protocols sets the versions"),
    key("ssl.provider", String, None, PerBroker,
        "TLS provider of the JVM.").without_effect(JVM),
    key("ssl.secure.random.implementation", String, None, PerBroker,
        "Random number generator of the JVM.").without_effect(JVM),
    key("ssl.trustmanager.algorithm", String, Some("PKIX"), PerBroker,
        "Algorithm of the JVM's trust manager.").without_effect(JVM),
    key("ssl.truststore.certificates", Password, None, PerBroker,
        "Certificates that are trusted, in PEM, as the value itself."),
    key("ssl.truststore.location", String, None, PerBroker,
        "File with the certificates that are trusted: JKS, PKCS12 or PEM."),
    key("ssl.truststore.password", Password, None, PerBroker,
        "Password of the trust store."),
    key("ssl.truststore.type", String, Some("JKS"), PerBroker,
        "Type of the trust store: JKS, PKCS12 or PEM. Each of them loads all three."),
];
