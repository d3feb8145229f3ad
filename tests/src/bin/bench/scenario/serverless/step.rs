//! The load grows eightfold in one step, on one broker that keeps 1 GB: how soon new brokers serve their share, and what
//! the producer notices.

use std::collections::BTreeMap;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use rdkafka::client::ClientContext;
use rdkafka::error::KafkaError;
use rdkafka::producer::{BaseRecord, DeliveryResult, Producer, ProducerContext, ThreadedProducer};
use weir_tests::scaling::has_settled;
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

pub(in crate::scenario) fn measure(bench: &Bench<'_>, measured: Measured, sheet: &mut Sheet) -> io::Result<()> {
    let limits = ["partition", "cluster"].map(|it| format!("serverless.limit.{it}.bytes.in=-1"));
    let mut cluster = Serverless::start(bench, &["serverless.brokers.max=1", &limits[0], &limits[1]])?;
    let bootstrap = cluster.weir.bootstrap();
    Wire::connect(&bootstrap)?.create_topics(&[NewTopic {
        name: TOPIC.to_owned(),
        partitions: PARTITIONS,
        configs: &[],
    }])?;
    let (topic, bytes) = (TOPIC.to_owned(), bench.options.throughput_bytes());
    let work = Work::Produce { topic, partitions: PARTITIONS, batch_bytes: 64 << 10, bytes };
    load::run(&Load { bootstrap: bootstrap.clone(), broker_pids: vec![cluster.weir.process().pid()], work })?;
    // The cluster must forget the load that filled it.
    thread::sleep(Duration::from_secs(31));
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
        (cluster.scaling.wait_for(PATIENCE, is_shared).map(|_| start.elapsed()), sender.join())
    });
    sent.map_err(|_| io::Error::other("the sender died"))?.map_err(io::Error::other)?;
    producer.flush(PATIENCE).map_err(io::Error::other)?;

    let p99 = |from_s, to_s| {
        let mut latencies = Latencies::new()?;
        let all = producer.context().latencies.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().filter(|(second, _)| (from_s..to_s).contains(second)).for_each(|(_, it)| latencies.record(*it));
        io::Result::Ok(latencies.percentiles().p99)
    };
    let end_s = BEFORE_S + AFTER_S;
    sheet.add("step.shared", measured, shared?.as_secs_f64() - BEFORE_S as f64);
    sheet.add("step.refused", measured, producer.context().refused.load(Ordering::Relaxed) as f64);
    sheet.add("step.p99.during", measured, p99(BEFORE_S, end_s - WINDOW_S)?);
    sheet.add("step.p99.before", measured, p99(1, BEFORE_S)?);
    sheet.add("step.p99.after", measured, p99(end_s - WINDOW_S, end_s)?);
    cluster.stop()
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
