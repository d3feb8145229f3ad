//! A Kafka Streams application with state (`FollowedNumbers.java`), and the numbers that it follows.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::message::Message;
use rdkafka::producer::{BaseRecord, DefaultProducerContext, Producer, ThreadedProducer};
use rdkafka::{Offset, TopicPartitionList};
use weir_tests::apache_kafka::java;
use weir_tests::load::{AnyError, client};
use weir_tests::verdict::Verdict;

use super::PARTITIONS;
use super::application::Application;

/// Topics that the application reads and writes, and the one that keeps its state.
pub(crate) const NUMBERS: &str = "numbers";
pub(crate) const FOLLOWED: &str = "followed";
pub(crate) const CHANGELOG: &str = "followed-numbers-next-changelog";
const JVM_FLAGS: [&str; 4] = ["-Xmx256m", "-Xss512k", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"];
const KEYS: usize = 500;
/// Time between two numbers of a key.
const NUMBER_EVERY: Duration = Duration::from_millis(500);
/// How long the last numbers may take to be sent and to be followed.
const PATIENCE: Duration = Duration::from_secs(180);
const POLL: Duration = Duration::from_millis(100);

/// Starts the application.
pub(crate) fn start(bootstrap: &str, dir: &Path) -> Result<Application, AnyError> {
    let mut command = java(&JVM_FLAGS.map(str::to_owned));
    command.args(["FollowedNumbers", bootstrap]).arg(dir.join("state")).args([NUMBERS, FOLLOWED]);
    Ok(Application::start(command, dir.join("streams.log"))?)
}

/// Sends the numbers 0, 1, 2 and so on under each key until told to stop; returns how many each key got.
pub(crate) fn spawn_sender(bootstrap: &str, goes_on: Arc<AtomicBool>) -> thread::JoinHandle<Result<i64, AnyError>> {
    let mut config = client(bootstrap);
    config.set("enable.idempotence", "true").set("message.timeout.ms", "0");
    thread::spawn(move || {
        let producer: ThreadedProducer<DefaultProducerContext> = config.create()?;
        let mut number = 0_i64;
        while goes_on.load(Ordering::Relaxed) {
            for key in 0..KEYS {
                let (key, value) = (name(key), number.to_be_bytes());
                let record = BaseRecord::<str, [u8]>::to(NUMBERS).key(&key).payload(&value);
                producer.send(record).map_err(|(error, _)| error)?;
            }
            number += 1;
            thread::sleep(NUMBER_EVERY);
        }
        producer.flush(PATIENCE)?;
        Ok(number)
    })
}

/// Checks that the application has followed every key up to its last number.
pub(crate) fn check(bootstrap: &str, numbers: i64, verdict: &mut Verdict) -> Result<(), AnyError> {
    let consumer: BaseConsumer =
        client(bootstrap).set("group.id", FOLLOWED).set("enable.auto.commit", "false").create()?;
    let mut partitions = TopicPartitionList::new();
    for partition in 0..PARTITIONS {
        partitions.add_partition_offset(FOLLOWED, partition, Offset::Beginning)?;
    }
    consumer.assign(&partitions)?;
    let mut behind: BTreeMap<String, i64> = (0..KEYS).map(|key| (name(key), 0)).collect();
    let deadline = Instant::now() + PATIENCE;
    while !behind.is_empty() && Instant::now() < deadline {
        let Some(Ok(message)) = consumer.poll(POLL) else { continue };
        let key = String::from_utf8_lossy(message.key().unwrap_or_default()).into_owned();
        let next = message.payload().and_then(|value| value.first_chunk().copied()).map_or(0, i64::from_be_bytes);
        if next == numbers {
            behind.remove(&key);
        } else {
            behind.insert(key, next);
        }
    }
    println!("{}: {numbers} numbers under each of {KEYS} keys", verdict.suite());
    let behind: Vec<String> =
        behind.iter().map(|(key, next)| format!("{key} is at {next} and not at {numbers}")).collect();
    verdict.check("the state of the Streams application never goes back", &behind);
    Ok(())
}

fn name(key: usize) -> String {
    format!("key-{key}")
}
