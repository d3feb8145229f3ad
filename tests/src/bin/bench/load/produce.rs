//! Produces as fast as possible.

use std::error::Error;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use rdkafka::ClientContext;
use rdkafka::error::{KafkaError, KafkaResult, RDKafkaErrorCode};
use rdkafka::producer::{BaseProducer, BaseRecord, DeliveryResult, Producer, ProducerContext};

use super::{Both, Load, LoadRun, PATIENCE, VALUE_BYTES, values};

/// How long the client gathers a batch: long enough that batches are full.
const LINGER_MS: &str = "20";
/// Records that are handed over between two polls for acknowledgements.
pub(super) const POLL_EVERY: u64 = 256;

/// Counts acknowledged and refused records.
#[derive(Debug, Default)]
pub(super) struct Acknowledged {
    done: AtomicU64,
    failed: AtomicU64,
}

impl Acknowledged {
    /// Fails unless so many records were acknowledged, and none was refused.
    pub(super) fn expect(&self, records: u64) -> Result<(), String> {
        let (done, failed) = (self.done.load(Ordering::Relaxed), self.failed.load(Ordering::Relaxed));
        if done != records || failed != 0 {
            return Err(format!("{done} of {records} records were acknowledged, {failed} refused"));
        }
        Ok(())
    }
}

impl ClientContext for Acknowledged {}

impl ProducerContext for Acknowledged {
    type DeliveryOpaque = ();

    fn delivery(&self, result: &DeliveryResult<'_>, (): ()) {
        let counter = if result.is_ok() { &self.done } else { &self.failed };
        counter.fetch_add(1, Ordering::Relaxed);
    }
}

pub(super) fn run(
    load: &Load,
    topic: &str,
    partitions: u32,
    batch_bytes: u32,
    bytes: u64,
) -> Result<LoadRun, Box<dyn Error>> {
    let producer: BaseProducer<Acknowledged> = load
        .client_config()
        .set("acks", "all")
        .set("batch.size", batch_bytes.to_string())
        .set("linger.ms", LINGER_MS)
        .set("queue.buffering.max.kbytes", "131072")
        .create_with_context(Acknowledged::default())?;
    producer.client().fetch_metadata(Some(topic), PATIENCE)?;
    let values = values();
    let records = bytes / VALUE_BYTES as u64;
    let before = Both::now(&load.broker_pids)?;
    let started = Instant::now();
    for index in 0..records {
        let partition = i32::try_from(index % u64::from(partitions))?;
        let value = &values[(index / 7) as usize % values.len()];
        send(&producer, BaseRecord::to(topic).partition(partition).payload(&value[..]))?;
        if index % POLL_EVERY == 0 {
            producer.poll(Duration::ZERO);
        }
    }
    producer.flush(PATIENCE)?;
    let seconds = started.elapsed().as_secs_f64();
    let run = before.until_now(&load.broker_pids, seconds, records * VALUE_BYTES as u64)?;
    producer.context().expect(records)?;
    Ok(run)
}

/// Hands a record to the client, and waits for room in its queue.
pub(super) fn send(producer: &BaseProducer<Acknowledged>, mut record: BaseRecord<'_, [u8], [u8]>) -> KafkaResult<()> {
    while let Err((error, again)) = producer.send(record) {
        if error != KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull) {
            return Err(error);
        }
        producer.poll(Duration::from_millis(10));
        record = again;
    }
    Ok(())
}
