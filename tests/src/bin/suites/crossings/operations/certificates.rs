//! New certificates in a node's key store, which it shows to the other nodes as a server and as a client.

use std::io;
use std::time::{Duration, SystemTime};

use rand::rngs::StdRng;
use rcgen::{CertificateParams, ExtendedKeyUsagePurpose};

use weir_tests::authority::{Authority, Issued};
use weir_tests::tls_client::TlsClient;
use weir_wait::{PATIENCE, try_until};

use super::{Effect, Outcome, linger, one_of};
use crate::crossings::site::{SUBJECT, Site, held};
use crate::crossings::stage::{Stage, require};

/// Installs a good certificate, which the node must take.
pub(super) fn renew(stage: &Stage, random: &mut StdRng) -> Outcome {
    let site = stage.any_site(random);
    let mut current = held(&site.certificate);
    *current = stage.authority.issue(SUBJECT)?;
    stage.journal.note(format!("node {} gets a new certificate", site.id));
    site.install(&current.pem)?;
    try_until(PATIENCE, || shows(stage, site, &current))?;
    Ok(Effect::Taken)
}

/// Installs a certificate that the nodes would refuse each other, and takes it back. The node must keep the old one
/// meanwhile, and say so.
pub(super) fn offer_bad_one(stage: &Stage, random: &mut StdRng) -> Outcome {
    let site = stage.any_site(random);
    let current = held(&site.certificate);
    let mut half = stage.authority.issue(SUBJECT)?.pem;
    half.truncate(half.len() / 2);
    let for_servers = |it: &mut CertificateParams| it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    let (kind, pem) = one_of(
        random,
        [
            ("of another authority", Authority::new("stranger")?.issue(SUBJECT)?.pem),
            ("for servers only", stage.authority.issue_with(SUBJECT, for_servers)?.pem),
            (
                "that has expired",
                stage.authority.issue_until(SUBJECT, SystemTime::now() - Duration::from_secs(3_600))?.pem,
            ),
            ("that is cut off", half),
        ],
    );
    // With this file the node could not start.
    let node = held(&site.node);
    let has_failed = |expected: bool| {
        let failed = node.metric("weir_tls_reload_failed")?;
        require((failed > 0.0) == expected, || format!("weir_tls_reload_failed is {failed}"))
    };
    stage.journal.note(format!("node {} gets a certificate {kind}", site.id));
    site.install(&pem)?;
    let refused = try_until(PATIENCE, || has_failed(true).and_then(|()| shows(stage, site, &current)));
    linger(random, 1_000);
    site.install(&current.pem)?;
    refused.map_err(|error| format!("node {} does not refuse a certificate {kind}: {error}", site.id))?;
    try_until(PATIENCE, || has_failed(false))?;
    Ok(Effect::Taken)
}

/// Checks that the node shows this certificate in a handshake.
fn shows(stage: &Stage, site: &Site, certificate: &Issued) -> io::Result<()> {
    let client = TlsClient::new(&stage.authority.pem(), Some(&certificate.pem), &rustls::version::TLS13)?;
    let connection = client.connect(site.tls_port)?;
    require(connection.certificate() == Some(&certificate.der), || {
        format!("node {} shows another certificate", site.id)
    })
}
