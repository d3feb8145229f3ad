//! A million records wait for their time in one partition (`share.not.before.header`): their memory, and the delay of
//! the records behind them. A second broker has the same settings and the same load, but no records that wait.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use rand::RngExt;
use tokio::runtime::Runtime;
use weir_client::{NewRecord, Producer, ProducerConfig};

use super::{BATCH_BYTES, configure, first_record};
use crate::load::{self, VALUE_BYTES, Work, queue};
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

/// The name of the topic and of the group.
const QUEUE: &str = "jobs";
const HEADER: &str = "not-before";
/// Each record waits for a random time of this range: from an hour to a day.
const DELAYS_MS: Range<u128> = 3_600_000..86_400_000;
/// Records that are handed to the producer at once.
const RECORDS_PER_SEND: usize = 10_000;
const RECORDS_PER_SECOND: u64 = 1000;

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let (mut without, mut with) = (start(measured, bench.work_dir)?, start(measured, bench.work_dir)?);
    Runtime::new()?.block_on(async {
        write(&with.bootstrap(), bench.options.waiting_records()).await?;
        let (worker, waited) = first_record(&with.bootstrap(), QUEUE).await?;
        sheet.add("waiting.passed", measured, waited.as_secs_f64());
        worker.close().await;
        io::Result::Ok(())
    })?;
    let seconds = bench.options.seconds();
    let paced = Work::PacedQueue { topic: QUEUE.to_owned(), records_per_second: RECORDS_PER_SECOND, seconds };
    let mut run = |subject: &mut Subject, p50, p99| {
        if let Some(delay) = load::run(&subject.load(paced.clone()))?.end_to_end {
            sheet.add(p50, measured, delay.p50);
            sheet.add(p99, measured, delay.p99);
        }
        subject.resident_bytes()
    };
    let mut most_bytes = 0.0_f64;
    for _ in 0..bench.options.repeat() {
        let bytes_without = run(&mut without, "waiting.none.p50", "waiting.none.p99")?;
        let bytes_with = run(&mut with, "waiting.beside.p50", "waiting.beside.p99")?;
        most_bytes = most_bytes.max(bytes_with - bytes_without);
    }
    sheet.add("waiting.memory", measured, most_bytes / 1e6);
    without.discard()?;
    with.discard()
}

/// Starts a broker with an empty queue.
fn start(measured: Measured, work_dir: &Path) -> io::Result<Subject> {
    let subject = Subject::start(measured, work_dir, &[])?;
    configure(&subject.bootstrap(), &[QUEUE.to_owned()], &[("share.not.before.header", HEADER)])?;
    subject.create_topic(QUEUE, 1, &[])?;
    Ok(subject)
}

/// Writes `waiting` records that wait, and then one that does not.
async fn write(bootstrap: &str, waiting: usize) -> io::Result<()> {
    let config = ProducerConfig { batch_bytes: BATCH_BYTES as usize, ..ProducerConfig::default() };
    let mut producer = Producer::new(queue::connect(bootstrap).await?, config);
    let due = NewRecord { value: Some(vec![0; VALUE_BYTES].into()), ..NewRecord::default() };
    let now_ms = SystemTime::now().duration_since(UNIX_EPOCH).map_err(io::Error::other)?.as_millis();
    let delayed = |_| {
        let time = (now_ms + rand::rng().random_range(DELAYS_MS)).to_string();
        let header = (Bytes::from_static(HEADER.as_bytes()), Some(time.into()));
        NewRecord { headers: vec![header], ..due.clone() }
    };
    for first in (0..waiting).step_by(RECORDS_PER_SEND) {
        let records: Vec<_> = (first..waiting.min(first + RECORDS_PER_SEND)).map(delayed).collect();
        queue::send(&mut producer, QUEUE, &records).await?;
    }
    queue::send(&mut producer, QUEUE, &[due]).await
}
