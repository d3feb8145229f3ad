//! The load: producers, a reader that follows them, and consumer groups that commit.
//!
//! All clients go on through a cut. Idempotent producers repeat their failed requests, the others drop them.

use std::collections::HashSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use rdkafka::client::ClientContext;
use rdkafka::config::ClientConfig;
use rdkafka::consumer::{BaseConsumer, CommitMode, Consumer, ConsumerContext};
use rdkafka::error::KafkaError;
use rdkafka::message::Message;
use rdkafka::producer::{BaseRecord, DeliveryResult, ProducerContext, ThreadedProducer};
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use rdkafka::types::RDKafkaErrorCode;

use crate::powercut::AnyError;
use crate::powercut::promises::{Promises, record_of, value_of};

/// The topic whose records are flushed before they are acknowledged.
pub(crate) const DURABLE: &str = "durable";
/// The topic that is written with `acks=1`, whose records are acknowledged without a flush.
pub(crate) const LOOSE: &str = "loose";
/// Partitions of each of these topics.
pub(crate) const PARTITIONS: i32 = 5;
/// Idempotent producers of [`DURABLE`], all of which write to every partition.
const WRITERS: u64 = 3;
/// Number of the first writer of [`LOOSE`].
const FIRST_LOOSE_WRITER: u64 = 1000;
/// Consumer groups that commit.
pub(crate) const GROUPS: usize = 3;
/// The most records that a writer sends before it pauses, and the longest pause.
const BURST_MAX: u32 = 30;
const BREATH_MAX_US: u64 = 4000;

/// A thread that returns how much it has done.
pub(crate) type Worker = JoinHandle<Result<u64, AnyError>>;

/// Settings for a client of a broker that comes and goes.
pub(crate) fn client(bootstrap: &str) -> ClientConfig {
    let mut config = ClientConfig::new();
    config.set("bootstrap.servers", bootstrap).set("reconnect.backoff.ms", "5").set("reconnect.backoff.max.ms", "40");
    config.set("socket.timeout.ms", "3000").set("topic.metadata.refresh.fast.interval.ms", "20");
    config
}

/// The first sequence of a writer, whose number is in the upper sixteen bits.
pub(crate) fn first_sequence(writer: u64) -> u64 {
    writer << 48
}

/// Passes acknowledgements on to the promises.
pub(crate) struct Acknowledgements {
    promises: Arc<Promises>,
    refused: AtomicU64,
}

impl Acknowledgements {
    pub(crate) fn to(promises: &Arc<Promises>) -> Self {
        Self { promises: Arc::clone(promises), refused: AtomicU64::new(0) }
    }
}

impl ClientContext for Acknowledgements {
    /// Lost connections are expected here. A fatal error is printed, because the producer cannot go on after it.
    fn error(&self, error: KafkaError, reason: &str) {
        if error.rdkafka_error_code() == Some(RDKafkaErrorCode::Fatal) {
            println!("powercut: a producer gave up: {reason}");
        }
    }
}

impl ProducerContext for Acknowledgements {
    type DeliveryOpaque = Box<u64>;

    fn delivery(&self, result: &DeliveryResult<'_>, sequence: Box<u64>) {
        match result {
            // The acknowledgement of a duplicate batch may have no offset.
            Ok(message) if message.offset() < 0 => {}
            Ok(message) => {
                self.promises.acknowledged(message.topic(), (message.partition(), message.offset()), *sequence);
            }
            Err(_) => drop(self.refused.fetch_add(1, Ordering::Relaxed)),
        }
    }
}

/// Client context that ignores lost connections.
pub(crate) struct Quiet;

impl ClientContext for Quiet {
    fn error(&self, _error: KafkaError, _reason: &str) {}
}

impl ConsumerContext for Quiet {}

/// A producer that drops a record at its first failure. It has one request in flight: with several, a request that was
/// only partly sent when the connection broke would be sent again after its successors.
pub(crate) fn producer_without_retries(
    bootstrap: &str,
    acks: &str,
    promises: &Arc<Promises>,
) -> Result<ThreadedProducer<Acknowledgements>, AnyError> {
    let mut config = client(bootstrap);
    config.set("acks", acks);
    config.set("retries", "0").set("message.timeout.ms", "2000").set("linger.ms", "0").set("max.in.flight", "1");
    Ok(config.create_with_context(Acknowledgements::to(promises))?)
}

/// A producer that never gives up.
fn idempotent_producer(
    bootstrap: &str,
    promises: &Arc<Promises>,
) -> Result<ThreadedProducer<Acknowledgements>, AnyError> {
    let mut config = client(bootstrap);
    config.set("enable.idempotence", "true").set("message.timeout.ms", "0").set("linger.ms", "1");
    config.set("retry.backoff.ms", "10").set("retry.backoff.max.ms", "100").set("queue.buffering.max.messages", "400");
    Ok(config.create_with_context(Acknowledgements::to(promises))?)
}

/// Threads that work until they are told to stop.
pub(crate) struct Load {
    running: Arc<AtomicBool>,
    faithful: Vec<(Arc<ThreadedProducer<Acknowledgements>>, Worker)>,
    others: Vec<Worker>,
}

impl Load {
    /// Starts the threads.
    pub(crate) fn start(bootstrap: &str, promises: &Arc<Promises>, seed: u64) -> Result<Self, AnyError> {
        let running = Arc::new(AtomicBool::new(true));
        let mut faithful = Vec::new();
        for writer in 0..WRITERS {
            let producer = Arc::new(idempotent_producer(bootstrap, promises)?);
            let thread = spawn_writer(Arc::clone(&producer), DURABLE, writer, seed, &running);
            faithful.push((producer, thread));
        }
        let mut others = vec![spawn_reader(bootstrap, promises, &running)?];
        for group in 0..GROUPS {
            others.push(spawn_committer(bootstrap, promises, &running, group)?);
        }
        Ok(Self { running, faithful, others })
    }

    /// The flag that tells the threads to go on, for threads of other modules.
    pub(crate) fn running(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.running)
    }

    /// Stops the threads, and waits until every record of the idempotent producers is acknowledged; returns the numbers
    /// of records that were sent and refused.
    pub(crate) fn finish(self, patience: Duration) -> Result<(u64, u64), AnyError> {
        use rdkafka::producer::Producer;
        self.running.store(false, Ordering::Relaxed);
        let (mut sent, mut refused) = (0, 0);
        for (producer, thread) in self.faithful {
            sent += thread.join().map_err(|_| "a writer died")??;
            producer.flush(patience)?;
            refused += producer.context().refused.load(Ordering::Relaxed);
        }
        for thread in self.others {
            thread.join().map_err(|_| "a thread of the load died")??;
        }
        Ok((sent, refused))
    }
}

/// A writer of [`LOOSE`] that ends with its broker: the end of the topic has to be read after a cut, before the topic
/// grows again.
pub(crate) struct LooseWriter {
    running: Arc<AtomicBool>,
    thread: Worker,
}

impl LooseWriter {
    /// Starts the writer for the broker's life with this number.
    pub(crate) fn start(bootstrap: &str, promises: &Arc<Promises>, seed: u64, life: u32) -> Result<Self, AnyError> {
        let running = Arc::new(AtomicBool::new(true));
        let producer = Arc::new(producer_without_retries(bootstrap, "1", promises)?);
        let thread = spawn_writer(producer, LOOSE, FIRST_LOOSE_WRITER + u64::from(life), seed, &running);
        Ok(Self { running, thread })
    }

    /// Stops the writer; records that it has not sent yet are never sent.
    pub(crate) fn stop(self) -> Result<(), AnyError> {
        self.running.store(false, Ordering::Relaxed);
        self.thread.join().map_err(|_| "the loose writer died")??;
        Ok(())
    }
}

/// Sends records in bursts, to each partition in turn; returns how many.
fn spawn_writer(
    producer: Arc<ThreadedProducer<Acknowledgements>>,
    topic: &'static str,
    writer: u64,
    seed: u64,
    running: &Arc<AtomicBool>,
) -> Worker {
    let running = Arc::clone(running);
    thread::spawn(move || {
        let mut random = StdRng::seed_from_u64(seed ^ writer);
        let first = first_sequence(writer);
        let mut sequence = first;
        while running.load(Ordering::Relaxed) {
            for _ in 0..random.random_range(1..=BURST_MAX) {
                let value = value_of(sequence);
                let record = BaseRecord::<(), [u8], Box<u64>>::with_opaque_to(topic, Box::new(sequence));
                let partition = (sequence % u64::from(PARTITIONS.unsigned_abs())) as i32;
                match producer.send(record.partition(partition).payload(&value)) {
                    Ok(()) => sequence += 1,
                    Err((KafkaError::MessageProduction(RDKafkaErrorCode::QueueFull), _)) => break,
                    Err((error, _)) => return Err(error.into()),
                }
            }
            // This is the load's pace, not a wait for a condition.
            thread::sleep(Duration::from_micros(random.random_range(0..BREATH_MAX_US)));
        }
        Ok(sequence - first)
    })
}

/// A consumer of whole topics from their beginning.
pub(crate) fn reader(bootstrap: &str, topics: &[(&str, i32)]) -> Result<BaseConsumer<Quiet>, AnyError> {
    let mut config = client(bootstrap);
    config.set("group.id", "readers").set("enable.auto.commit", "false").set("fetch.wait.max.ms", "50");
    config.set("fetch.error.backoff.ms", "10").set("check.crcs", "true").set("auto.offset.reset", "error");
    let consumer: BaseConsumer<Quiet> = config.create_with_context(Quiet)?;
    let mut partitions = TopicPartitionList::new();
    for (topic, count) in topics {
        for partition in 0..*count {
            partitions.add_partition_offset(topic, partition, Offset::Beginning)?;
        }
    }
    consumer.assign(&partitions)?;
    Ok(consumer)
}

/// Reads the durable topic until told to stop, and notes each record.
fn spawn_reader(bootstrap: &str, promises: &Arc<Promises>, running: &Arc<AtomicBool>) -> Result<Worker, AnyError> {
    let consumer = reader(bootstrap, &[(DURABLE, PARTITIONS)])?;
    let (promises, running) = (Arc::clone(promises), Arc::clone(running));
    Ok(thread::spawn(move || {
        let mut read = 0;
        while running.load(Ordering::Relaxed) {
            if let Some(Ok(message)) = consumer.poll(Duration::from_millis(50)) {
                let (place, sequence) = record_of(&message)?;
                promises.seen(DURABLE, place, sequence);
                read += 1;
            }
        }
        Ok(read)
    }))
}

/// A consumer that commits for a group.
pub(crate) fn committer(bootstrap: &str, group: usize) -> Result<BaseConsumer<Quiet>, AnyError> {
    let mut config = client(bootstrap);
    config.set("group.id", format!("group-{group}")).set("enable.auto.commit", "false");
    Ok(config.create_with_context(Quiet)?)
}

/// Commits growing offsets, one after the other.
fn spawn_committer(
    bootstrap: &str,
    promises: &Arc<Promises>,
    running: &Arc<AtomicBool>,
    group: usize,
) -> Result<Worker, AnyError> {
    let consumer = committer(bootstrap, group)?;
    let (promises, running) = (Arc::clone(promises), Arc::clone(running));
    Ok(thread::spawn(move || {
        let mut offset = 0;
        while running.load(Ordering::Relaxed) {
            offset += 1;
            let partition = (offset % i64::from(PARTITIONS)) as i32;
            let mut offsets = TopicPartitionList::new();
            offsets.add_partition_offset(DURABLE, partition, Offset::Offset(offset))?;
            if consumer.commit(&offsets, CommitMode::Sync).is_ok() {
                promises.note(|known| {
                    known.committed.insert((group, partition), offset);
                });
            }
        }
        Ok(offset.unsigned_abs())
    }))
}

/// Reads every record of these topics up to the given ends, and passes each to `take` with its topic.
pub(crate) fn read_up_to(
    bootstrap: &str,
    topics: &[(&str, i32)],
    mut left: HashSet<(String, i32, i64)>,
    patience: Duration,
    mut take: impl FnMut(&str, crate::powercut::Place, u64),
) -> Result<(), AnyError> {
    let consumer = reader(bootstrap, topics)?;
    let deadline = std::time::Instant::now() + patience;
    while !left.is_empty() {
        if std::time::Instant::now() > deadline {
            return Err(format!("the last read stopped short of {left:?}").into());
        }
        if let Some(message) = consumer.poll(Duration::from_millis(100)) {
            let message = message?;
            let (place, sequence) = record_of(&message)?;
            left.remove(&(message.topic().to_owned(), place.0, place.1 + 1));
            take(message.topic(), place, sequence);
        }
    }
    Ok(())
}
