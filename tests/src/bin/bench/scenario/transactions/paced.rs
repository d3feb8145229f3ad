//! 1,000 transactions/s of version 2, each with one record in each of four partitions: CPU time and latencies.

use std::io;
use std::thread;
use std::time::{Duration, Instant};

use weir_protocol::error_code::ErrorCode;
use weir_tests::transactional::{Protocol, Transactional};

use crate::latencies::Latencies;
use crate::loops::{self, Loop};
use crate::pace::KAFKA_WARM_UP_SECONDS;
use crate::pace::Pace;
use crate::report::{Measured, Sheet};
use crate::scenario::Bench;
use crate::subject::Subject;

const TOPIC: &str = "transactions";
const PARTITIONS: [i32; 4] = [0, 1, 2, 3];
/// So many that none begins before its last markers are written: Apache Kafka would add 20 ms.
const PRODUCERS: u64 = 20;
const PER_SECOND: u64 = 1000;
const VALUE: [u8; 100] = [7; 100];

/// The duration of a whole transaction, and of its commit.
type Sample = (Duration, Duration);

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let mut subject = Subject::start(measured, bench.work_dir, &[])?;
    subject.create_topic(TOPIC, PARTITIONS.len() as u32, &[])?;
    let start = |number| {
        Transactional::start(
            &subject.bootstrap(),
            &format!("bench-{number}"),
            TOPIC,
            Protocol::TWO,
            Duration::from_secs(60),
        )
    };
    let mut producers = (0..PRODUCERS).map(start).collect::<io::Result<Vec<_>>>()?;
    run(&mut producers, if measured == Measured::ApacheKafka { KAFKA_WARM_UP_SECONDS } else { 1 })?;
    for _ in 0..bench.options.repeat() {
        let before = subject.cpu_seconds()?;
        let samples = run(&mut producers, bench.options.seconds())?;
        sheet.add("transactions.cpu", measured, (subject.cpu_seconds()? - before) * 1e6 / samples.len() as f64);
        let (mut whole, mut commit) = (Latencies::new()?, Latencies::new()?);
        for sample in samples {
            whole.record(sample.0);
            commit.record(sample.1);
        }
        sheet.add("transactions.commit.p50", measured, commit.percentiles().p50);
        sheet.add("transactions.commit.p99", measured, commit.percentiles().p99);
        sheet.add("transactions.whole.p50", measured, whole.percentiles().p50);
        sheet.add("transactions.whole.p99", measured, whole.percentiles().p99);
        let bare = Loop::Commit { per_second: PER_SECOND, seconds: bench.options.seconds() };
        if let Some(commit) = loops::run(bare, bench.work_dir)?.acknowledgement {
            sheet.add("transactions.commit.p50", Measured::Loop, commit.p50);
            sheet.add("transactions.commit.p99", Measured::Loop, commit.p99);
        }
    }
    subject.discard()
}

fn run(producers: &mut [Transactional], seconds: u64) -> io::Result<Vec<Sample>> {
    thread::scope(|scope| {
        let threads = producers.iter_mut().zip(0..).map(|(producer, number)| {
            scope.spawn(move || {
                thread::sleep(Duration::from_micros(number * 1_000_000 / PER_SECOND));
                transact(producer, seconds)
            })
        });
        let mut samples = Vec::new();
        for thread in threads.collect::<Vec<_>>() {
            samples.extend(thread.join().map_err(|_| io::Error::other("a producer panicked"))??);
        }
        Ok(samples)
    })
}

fn transact(producer: &mut Transactional, seconds: u64) -> io::Result<Vec<Sample>> {
    let (mut pace, mut samples) = (Pace::new(PER_SECOND / PRODUCERS), Vec::new());
    let end = Instant::now() + Duration::from_secs(seconds);
    while Instant::now() < end {
        pace.wait();
        let began = Instant::now();
        producer.write(&PARTITIONS, &VALUE)?;
        let written = Instant::now();
        match producer.end(true)? {
            ErrorCode::None => samples.push((began.elapsed(), written.elapsed())),
            code => return Err(io::Error::other(format!("EndTxn: {code:?}"))),
        }
    }
    Ok(samples)
}
