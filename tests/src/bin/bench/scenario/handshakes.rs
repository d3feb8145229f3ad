//! Mutual TLS 1.3 handshakes for each second of the broker's CPU. Each connection is also accepted, asks for the API
//! versions and is closed, and that counts too.

use std::fs;
use std::io;
use std::thread;
use std::time::{Duration, Instant};

use rcgen::{PKCS_ECDSA_P256_SHA256, PKCS_RSA_SHA256, SignatureAlgorithm};
use rustls::version::TLS13;
use weir_tests::authority::Authority;
use weir_tests::tls_client::TlsClient;

use super::Bench;
use crate::report::{Measured, Sheet};
use crate::subject::Subject;

/// Clients that connect at the same time, as after a restart.
const CLIENTS: usize = 8;
/// Connections of each client in one measurement: enough for many ticks of CPU time, and far fewer than there are ports.
const CONNECTIONS: u32 = 500;
/// Time after which a measurement on a slow machine ends with fewer connections.
const MAX_DURATION: Duration = Duration::from_secs(10);

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    for ([cpu_key, rate_key], algorithm, resumes) in [
        (["handshakes.p256.cpu", "handshakes.p256.rate"], &PKCS_ECDSA_P256_SHA256, false),
        (["handshakes.rsa.cpu", "handshakes.rsa.rate"], &PKCS_RSA_SHA256, false),
        (["handshakes.resumed.cpu", "handshakes.resumed.rate"], &PKCS_ECDSA_P256_SHA256, true),
    ] {
        let (mut subject, port, clients) = start(bench, measured, algorithm, resumes)?;
        for _ in 0..bench.options.repeat() {
            let before = subject.cpu_seconds()?;
            let connections = thread::scope(|scope| {
                let spawn = |client| scope.spawn(move || connect_often(client, port, resumes));
                let threads: Vec<_> = clients.iter().map(spawn).collect();
                threads
                    .into_iter()
                    .map(|thread| thread.join().expect("a client does not panic"))
                    .sum::<io::Result<u32>>()
            })?;
            let seconds_each = (subject.cpu_seconds()? - before) / f64::from(connections);
            sheet.add(cpu_key, measured, seconds_each * 1e6);
            sheet.add(rate_key, measured, 1.0 / seconds_each);
        }
        subject.discard()?;
    }
    Ok(())
}

/// Connects again and again, and returns how often.
fn connect_often(client: &TlsClient, port: u16, resumes: bool) -> io::Result<u32> {
    let (started, mut connections) = (Instant::now(), 0);
    while connections < CONNECTIONS && started.elapsed() < MAX_DURATION {
        if client.connect(port)?.is_resumed() != resumes {
            return Err(io::Error::other("a handshake was not of the kind that is measured"));
        }
        connections += 1;
    }
    Ok(connections)
}

/// Starts a broker that requires certificates. Also returns its TLS port, and clients that have connected once.
fn start(
    bench: &Bench<'_>,
    measured: Measured,
    algorithm: &'static SignatureAlgorithm,
    resumes: bool,
) -> io::Result<(Subject, u16, Vec<TlsClient>)> {
    let authority = Authority::with_keys("bench", algorithm).map_err(io::Error::other)?;
    let issue = |name| authority.issue(name).map(|issued| issued.pem).map_err(io::Error::other);
    let (key_store, trust_store) = (bench.work_dir.join("keystore.pem"), bench.work_dir.join("truststore.pem"));
    fs::write(&key_store, issue("broker")?)?;
    fs::write(&trust_store, authority.pem())?;
    let settings = [
        format!("ssl.keystore.location={}", key_store.display()),
        format!("ssl.truststore.location={}", trust_store.display()),
        "ssl.client.auth=required".to_owned(),
    ];
    let (subject, port, _) = Subject::start_with_tls(measured, bench.work_dir, &settings)?;
    let own = issue("client")?;
    let client = |_| {
        let client = TlsClient::new(&authority.pem(), Some(&own), &TLS13)?;
        let client = if resumes { client } else { client.without_resumption() };
        client.connect(port).map(|_| client)
    };
    Ok((subject, port, (0..CLIENTS).map(client).collect::<io::Result<_>>()?))
}
