//! 1,000 logins/s with SCRAM-SHA-512, each on a new connection: their CPU time, and the latency of records beside them.
//!
//! Clients and broker share the machine. The same logins at a second broker show how much of the delay comes from that.

use std::io;
use std::thread;
use std::time::{Duration, Instant};

use weir_client::{Address, ClientConfig, Connection, Login};
use weir_protocol::sasl::{ScramMechanism, Secret};
use weir_tests::ports;

use crate::load::{self, PARTITIONS, Work};
use crate::pace::Pace;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

/// A little more than the rate of the records. At the same rate, either every record of a run would meet a login or none.
const PER_SECOND: u64 = 1010;
const TOPIC: &str = "beside-logins";

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let ((mut subject, port), (other, other_port)) = (start(bench)?, start(bench)?);
    subject.create_topic(TOPIC, PARTITIONS, &[])?;
    let seconds = bench.options.seconds();
    let work =
        Work::Paced { topic: TOPIC.into(), partitions: PARTITIONS, records_per_second: 1000, seconds, consumed: false };
    let records = subject.load(work);
    let p99 = || load::run(&records)?.acknowledgement.map(|it| it.p99).ok_or_else(|| io::Error::other("no latencies"));
    let p99_beside = |port| {
        let (beside, logins) = thread::scope(|scope| {
            let logins = scope.spawn(|| log_in_for(port, seconds + 1));
            (p99(), logins.join())
        });
        logins.map_err(|_| io::Error::other("the logins panicked"))??;
        beside
    };
    for _ in 0..bench.options.repeat() {
        let before = subject.cpu_seconds()?;
        let logins = log_in_for(port, seconds)?;
        sheet.add("logins.cpu", measured, (subject.cpu_seconds()? - before) * 1e3 / logins as f64);
        sheet.add("logins.none.p99", measured, p99()?);
        sheet.add("logins.beside.p99", measured, p99_beside(port)?);
        sheet.add("logins.elsewhere.p99", measured, p99_beside(other_port)?);
    }
    other.discard()?;
    subject.discard()
}

/// Returns a broker, and the port of its listener with SASL.
fn start(bench: &Bench<'_>) -> io::Result<(Subject, u16)> {
    let [port] = ports::free_ports()?;
    let subject = Subject::start_with_listener(
        bench.work_dir,
        &format!("SASL_PLAINTEXT://127.0.0.1:{port}"),
        &["sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.scram.first.credentials=SCRAM-SHA-512=[name=a,password=p]"],
    )?;
    Ok((subject, port))
}

/// Returns the number of logins.
fn log_in_for(port: u16, seconds: u64) -> io::Result<u64> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let login = Some(Login::scram(ScramMechanism::Sha512, "a", Secret::new("p")));
    let config = ClientConfig { login, ..ClientConfig::new(Vec::new()) };
    let (mut pace, end, mut logins) = (Pace::new(PER_SECOND), Instant::now() + Duration::from_secs(seconds), 0);
    while Instant::now() < end {
        pace.wait();
        runtime
            .block_on(Connection::connect_with(Address::new("127.0.0.1", port), &config))
            .map_err(io::Error::other)?;
        logins += 1;
    }
    Ok(logins)
}
