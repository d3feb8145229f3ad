//! The broker's key store is replaced several times while TLS connections write and read.

use std::time::{Duration, Instant};
use std::{fs, io, thread};

use rustls::version::TLS13;
use weir_tests::authority::Authority;
use weir_tests::tls_client::TlsClient;
use weir_tests::tls_traffic::TlsTraffic;

use super::Bench;
use crate::report::{Measured, Sheet};
use crate::subject::Subject;

const TOPIC: &str = "certificate";
const CONNECTIONS: usize = 8;
/// Time between two new connections that look at the certificate.
const POLL: Duration = Duration::from_millis(10);
/// Time after which a change counts as never noticed.
const PATIENCE: Duration = Duration::from_secs(30);

pub(super) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let authority = Authority::new("bench").map_err(io::Error::other)?;
    let (key_store, next) = (bench.work_dir.join("keystore.pem"), bench.work_dir.join("keystore.next"));
    let renew = || {
        let issued = authority.issue("broker").map_err(io::Error::other)?;
        fs::write(&next, &issued.pem)?;
        fs::rename(&next, &key_store).map(|()| issued.der)
    };
    renew()?;
    let settings = [format!("ssl.keystore.location={}", key_store.display())];
    let (subject, port, _) = Subject::start_with_tls(measured, bench.work_dir, &settings)?;
    subject.create_topic(TOPIC, 1, &[])?;
    let client = TlsClient::new(&authority.pem(), None, &TLS13)?;
    let traffic = TlsTraffic::begin(&client, port, TOPIC, CONNECTIONS)?;
    let mut longest = Duration::ZERO;
    // Each change but the first comes just after the broker has looked at the file, which is the worst moment.
    for _ in 0..=bench.options.repeat() {
        let (renewed, changed) = (renew()?, Instant::now());
        while client.connect(port)?.certificate() != Some(&renewed) {
            if changed.elapsed() > PATIENCE {
                return Err(io::Error::other("new connections still get the old certificate"));
            }
            thread::sleep(POLL);
        }
        longest = longest.max(changed.elapsed());
    }
    sheet.add("certificate.seconds", measured, longest.as_secs_f64());
    sheet.add("certificate.dropped", measured, traffic.end().len() as f64);
    subject.discard()
}
