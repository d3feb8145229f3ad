//! The load grows eightfold in one step, on one broker that keeps 1 GB, or 1 or 10 GB in a bucket: how soon new brokers
//! serve their share, how much they copy, and what the producer notices.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{fs, io, thread};

use rdkafka::client::ClientContext;
use rdkafka::error::KafkaError;
use rdkafka::producer::{BaseRecord, DeliveryResult, Producer, ProducerContext, ThreadedProducer};
use weir_tests::scaling::{Scaling, has_settled};
use weir_tests::wire::{NewTopic, Wire};

use super::{Bench, PATIENCE, Serverless};
use crate::latencies::Latencies;
use crate::load::{self, Load, VALUE_BYTES, Work};
use crate::report::{Measured, Sheet};

const TOPIC: &str = "stepped";
const PARTITIONS: u32 = 24;
/// Records a second before the step, and the factor of the step.
const RATE: u64 = 500;
const FACTOR: u64 = 8;
/// A broker's capacity: one carries the load before the step, and eight the load after it.
const CAPACITY_BYTES_PER_S: u64 = 680_000;
/// Seconds before the step, of which the first does not count, and seconds after it.
const BEFORE_S: u64 = 6;
const AFTER_S: u64 = 25;
/// Seconds over which each p99 after the step is taken.
const WINDOW_S: u64 = 5;

/// The latencies of acknowledgements, with the second in which each record was due.
struct Acknowledged {
    start: Instant,
    latencies: Mutex<Vec<(u64, Duration)>>,
    refused: AtomicU64,
}

impl ClientContext for Acknowledged {
    fn error(&self, _error: KafkaError, _reason: &str) {}
}

impl ProducerContext for Acknowledged {
    type DeliveryOpaque = Box<Duration>;

    fn delivery(&self, result: &DeliveryResult<'_>, due: Box<Duration>) {
        self.refused.fetch_add(result.is_err().into(), Ordering::Relaxed);
        let latency = self.start.elapsed().saturating_sub(*due);
        self.latencies.lock().unwrap_or_else(PoisonError::into_inner).push((due.as_secs(), latency));
    }
}

/// The figures of one step.
struct Outcome {
    shared_s: f64,
    /// The bytes on the new brokers by then, in seconds of their share of the load. Some of them were not copied.
    copied_s: f64,
    refused: u64,
    /// In the first seconds after the step, before it, and at the end.
    p99s: [f64; 3],
}

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let outcome = step(bench, bench.options.throughput_bytes(), &[])?;
    sheet.add("step.shared", measured, outcome.shared_s);
    sheet.add("step.refused", measured, outcome.refused as f64);
    for (key, p99) in ["step.p99.during", "step.p99.before", "step.p99.after"].into_iter().zip(outcome.p99s) {
        sheet.add(key, measured, p99);
    }
    Ok(())
}

pub(in crate::scenario) fn measure_tiered(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let tiered = |factor: u64| {
        let bucket = tempfile::Builder::new().prefix("bucket-").tempdir_in(bench.work_dir)?;
        step(bench, factor * bench.options.throughput_bytes(), &[&format!("bucket.url={}", bucket.path().display())])
    };
    let (small, large) = (tiered(1)?, tiered(10)?);
    sheet.add("step.tiered.shared", measured, small.shared_s);
    sheet.add("step.tiered.shared.large", measured, large.shared_s);
    sheet.add("step.tiered.copied", measured, small.copied_s.max(large.copied_s));
    sheet.add("step.tiered.refused", measured, (small.refused + large.refused) as f64);
    Ok(())
}

fn step(bench: &Bench<'_>, bytes: u64, settings: &[&str]) -> io::Result<Outcome> {
    let common = ["serverless.brokers.max=1", "serverless.limit.cluster.bytes.in=-1"];
    let mut cluster = Serverless::start(bench, &[&common, settings].concat())?;
    let bootstrap = cluster.weir.bootstrap();
    Wire::connect(&bootstrap)?.create_topics(&[NewTopic {
        name: TOPIC.to_owned(),
        partitions: PARTITIONS,
        configs: &[],
    }])?;
    let work = Work::Produce { topic: TOPIC.to_owned(), partitions: PARTITIONS, batch_bytes: 64 << 10, bytes };
    load::run(&Load::new(bootstrap.clone(), vec![cluster.weir.process().pid()], work))?;
    // The cluster must forget the load that filled it.
    thread::sleep(Duration::from_secs(31));
    cluster.scaling.wait_for(PATIENCE, |_| cluster.weir.metric("weir_bucket_pending_bytes").unwrap_or(0.0) == 0.0)?;
    cluster.scaling.set("serverless.broker.bytes.in", CAPACITY_BYTES_PER_S)?;
    cluster.scaling.set("serverless.brokers.max", FACTOR)?;

    let mut config = weir_tests::load::client(&bootstrap);
    config.set("enable.idempotence", "true").set("linger.ms", "5");
    let start = Instant::now();
    let context = Acknowledged { start, latencies: Mutex::default(), refused: AtomicU64::new(0) };
    let producer: ThreadedProducer<_> = config.create_with_context(context).map_err(io::Error::other)?;
    let (shared, sent) = thread::scope(|scope| {
        let sender = scope.spawn(|| send(&producer, start));
        let is_shared = |status: &_| has_settled(status) && leads_evenly(&bootstrap);
        let shared = cluster.scaling.wait_for(PATIENCE, is_shared);
        (shared.map(|_| (start.elapsed(), added_bytes(&cluster.scaling))), sender.join())
    });
    sent.map_err(|_| io::Error::other("the sender died"))?.map_err(io::Error::other)?;
    producer.flush(PATIENCE).map_err(io::Error::other)?;

    let p99 = |from_s, to_s| {
        let mut latencies = Latencies::new()?;
        let all = producer.context().latencies.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().filter(|(second, _)| (from_s..to_s).contains(second)).for_each(|(_, it)| latencies.record(*it));
        io::Result::Ok(latencies.percentiles().p99)
    };
    let (end_s, (shared, copied_bytes)) = (BEFORE_S + AFTER_S, shared?);
    let outcome = Outcome {
        shared_s: shared.as_secs_f64() - BEFORE_S as f64,
        copied_s: copied_bytes as f64 / (RATE * (FACTOR - 1) * VALUE_BYTES as u64) as f64,
        refused: producer.context().refused.load(Ordering::Relaxed),
        p99s: [p99(BEFORE_S, end_s - WINDOW_S)?, p99(1, BEFORE_S)?, p99(end_s - WINDOW_S, end_s)?],
    };
    cluster.stop().map(|()| outcome)
}

/// The bytes of the topic's segments on the added brokers.
fn added_bytes(scaling: &Scaling) -> u64 {
    let entries = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().flatten();
    let logs = scaling.folders().into_values().flat_map(|folder| entries(folder.join("data")));
    let files =
        logs.filter(|log| log.file_name().to_string_lossy().starts_with(TOPIC)).flat_map(|log| entries(log.path()));
    let segments = files.filter(|file| file.path().extension().is_some_and(|extension| extension == "log"));
    segments.filter_map(|segment| segment.metadata().ok()).map(|metadata| metadata.len()).sum()
}

/// Whether each of the eight brokers leads its share of the partitions, give or take one.
fn leads_evenly(bootstrap: &str) -> bool {
    let Ok(metadata) = Wire::connect(bootstrap).and_then(|mut wire| wire.metadata()) else { return false };
    let topics = metadata.topics.iter().filter(|topic| topic.name.as_ref().is_some_and(|name| name.as_str() == TOPIC));
    let mut led = BTreeMap::new();
    topics.flat_map(|topic| &topic.partitions).for_each(|it| *led.entry(it.leader_id).or_insert(0_u64) += 1);
    led.len() as u64 == FACTOR && led.values().all(|led| led.abs_diff(u64::from(PARTITIONS) / FACTOR) <= 1)
}

/// Sends to each partition in turn, at the one rate and then at the other, and makes up for delays.
fn send(producer: &ThreadedProducer<Acknowledged>, start: Instant) -> Result<(), KafkaError> {
    let value = vec![b'.'; VALUE_BYTES];
    let times = |from_s: u64, seconds: u64, rate: u64| {
        (0..seconds * rate)
            .map(move |record| Duration::from_secs(from_s) + Duration::from_micros(record * 1_000_000 / rate))
    };
    let times = times(0, BEFORE_S, RATE).chain(times(BEFORE_S, AFTER_S, RATE * FACTOR));
    for (due, partition) in times.zip((0..PARTITIONS as i32).cycle()) {
        thread::sleep(due.saturating_sub(start.elapsed()));
        let record = BaseRecord::<(), [u8], _>::with_opaque_to(TOPIC, Box::new(due));
        producer.send(record.partition(partition).payload(&value)).map_err(|(error, _)| error)?;
    }
    Ok(())
}
