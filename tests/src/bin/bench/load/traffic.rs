//! Producers of a [`Traffic`], and the readers that follow them.

use std::error::Error;
use std::ops::Range;
use std::sync::Barrier;
use std::thread;
use std::time::{Duration, Instant};

use rdkafka::consumer::BaseConsumer;
use rdkafka::error::KafkaResult;
use rdkafka::producer::{BaseProducer, BaseRecord, Producer};

use super::produce::{Acknowledged, POLL_EVERY, send};
use super::shapes::Traffic;
use super::values::Values;
use super::{Both, Load, LoadRun, PATIENCE, consume};
use crate::pace::Pace;

/// Number of different keys.
const KEYS: u64 = 100_000;

pub(super) fn run(load: &Load, topic: &str, traffic: &Traffic) -> Result<LoadRun, Box<dyn Error>> {
    let producers = (0..traffic.producers).map(|_| producer(load, topic, traffic)).collect::<KafkaResult<_>>()?;
    let writer = Writer { producers, topic, traffic, values: traffic.values.make() };
    let readers = (0..traffic.readers).map(|_| consume::assigned(load, topic, traffic.partitions));
    let readers: Vec<BaseConsumer> = readers.collect::<Result<_, _>>()?;
    let (warm_up, caught_up) = (traffic.warm_up_records(), Barrier::new(readers.len() + 1));
    thread::scope(|scope| {
        let read = |reader| {
            let warmed = read(reader, warm_up);
            caught_up.wait();
            warmed.and_then(|()| read(reader, traffic.records))
        };
        let reading: Vec<_> = readers.iter().map(|reader| scope.spawn(move || read(reader))).collect();
        let warmed = writer.write(0..warm_up);
        caught_up.wait();
        warmed?;
        let (before, started) = (Both::now(&load.broker_pids)?, Instant::now());
        writer.write(warm_up..warm_up + traffic.records)?;
        for reader in reading {
            reader.join().map_err(|_| "a reader panicked")??;
        }
        let bytes = traffic.records * traffic.values.size() as u64;
        Ok(before.until_now(&load.broker_pids, started.elapsed().as_secs_f64(), bytes)?)
    })
}

fn producer(load: &Load, topic: &str, traffic: &Traffic) -> KafkaResult<BaseProducer<Acknowledged>> {
    let producer: BaseProducer<Acknowledged> = load
        .client_config()
        .set("acks", "all")
        .set("linger.ms", traffic.linger_ms.to_string())
        .set("batch.size", traffic.batch_bytes.to_string())
        .set("enable.idempotence", traffic.idempotent.to_string())
        .set("compression.type", if traffic.values == Values::Json { "lz4" } else { "none" })
        .create_with_context(Acknowledged::default())?;
    producer.client().fetch_metadata(Some(topic), PATIENCE)?;
    Ok(producer)
}

fn read(reader: &BaseConsumer, records: u64) -> Result<(), String> {
    for _ in 0..records {
        reader.poll(PATIENCE).ok_or("records are missing")?.map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Hands records to the producers in turn.
struct Writer<'a> {
    producers: Vec<BaseProducer<Acknowledged>>,
    topic: &'a str,
    traffic: &'a Traffic,
    values: Vec<Vec<u8>>,
}

impl Writer<'_> {
    /// Writes the records of these numbers, and waits until all so far are acknowledged.
    fn write(&self, numbers: Range<u64>) -> Result<(), Box<dyn Error>> {
        let count = self.producers.len() as u64;
        let mut pace = self.traffic.per_second.map(Pace::new);
        for number in numbers.clone() {
            pace.iter_mut().for_each(Pace::wait);
            let (producer, turn) = (&self.producers[(number % count) as usize], number / count);
            let key = (number % KEYS).to_be_bytes();
            let record = BaseRecord::to(self.topic).payload(&self.values[number as usize % self.values.len()][..]);
            let partition = i32::try_from(turn % u64::from(self.traffic.partitions))?;
            send(producer, if self.traffic.keyed { record.key(&key[..]) } else { record.partition(partition) })?;
            if pace.is_some() || turn % POLL_EVERY == 0 {
                producer.poll(Duration::ZERO);
            }
        }
        for (index, producer) in (0..).zip(&self.producers) {
            let deadline = Instant::now() + PATIENCE;
            // `flush` would look only every 100 ms.
            while producer.in_flight_count() > 0 && Instant::now() < deadline {
                producer.poll(Duration::from_millis(1));
            }
            producer.context().expect((numbers.end + count - 1 - index) / count)?;
        }
        Ok(())
    }
}
