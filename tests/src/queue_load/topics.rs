//! The queue's two topics: creates them with the group's settings, writes jobs, and reads jobs and dead letters back.

use std::io;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt;
use rand::rngs::StdRng;
use tokio::time::sleep;
use weir_client::{Admin, Client, ConfigChange, ConfigResource, NewRecord, NewTopic, Producer, ProducerConfig};
use weir_protocol::ids::PartitionIndex;
use weir_protocol::records::Record;
use weir_protocol::share::dead_letter;

use super::history::{Job, Letter};
use super::{DEAD_LETTERS, LOCK, PARTITIONS, QUEUE, Shared};
use crate::bucket::RECORD_TEXT;
use crate::ledger::Place;
use crate::load::AnyError;

/// The group's settings, beside its lock.
const GROUP_CONFIGS: [(&str, &str); 7] = [
    ("share.auto.offset.reset", "earliest"),
    ("share.delivery.count.limit", "4"),
    ("share.backoff.ms", "20"),
    ("share.backoff.max.ms", "100"),
    ("share.order.by.key", "true"),
    ("errors.deadletterqueue.topic.name", DEAD_LETTERS),
    ("errors.deadletterqueue.copy.record.enable", "true"),
];
/// The writer sends a batch to each partition, and pauses.
const BATCH_RECORDS: i32 = 3;
const PAUSE: Duration = Duration::from_millis(150);
/// With so few keys, many records wait for another.
const KEYS: u8 = 6;
/// The cause in the letter of a rejected record.
const REJECTED: &str = "Offset rejected by client.";

/// Creates the queue's topic last, so that a broker that knows it has the group's settings too.
pub(super) async fn create(admin: &Admin, replicas: i16) -> Result<(), AnyError> {
    let create_topic = async |name: &str, partitions, configs| {
        let (name, partitions, replication_factor) = (name.to_owned(), Some(partitions), Some(replicas));
        let topic = NewTopic { name, partitions, replication_factor, configs, assignments: Vec::new() };
        admin.create_topics(&[topic], false).await?.into_iter().try_for_each(|(_, created)| created.map(drop))
    };
    create_topic(DEAD_LETTERS, 1, vec![("errors.deadletterqueue.group.enable".to_owned(), "true".to_owned())]).await?;
    let lock_ms = LOCK.as_millis().to_string();
    let configs = GROUP_CONFIGS.into_iter().chain([("share.record.lock.duration.ms", lock_ms.as_str())]);
    let changes: Vec<_> = configs.map(|(key, value)| (key.to_owned(), ConfigChange::Set(value.to_owned()))).collect();
    admin.alter_configs(&ConfigResource::Group(QUEUE.to_owned()), &changes, false).await?;
    Ok(create_topic(QUEUE, PARTITIONS, Vec::new()).await?)
}

/// Writes jobs until the load winds down.
pub(super) async fn write(client: Client, shared: Arc<Shared>, mut random: StdRng) {
    let acks_timeout = client.config().request_timeout;
    let mut producer =
        Producer::new(client, ProducerConfig { acks_timeout, create_topics: false, ..ProducerConfig::default() });
    for round in (0_u64..).take_while(|_| !shared.is_winding_down()) {
        let record = |number| NewRecord {
            partition: Some(PartitionIndex(number % PARTITIONS)),
            key: Some(random.random_range(0..KEYS).to_string().into()),
            value: Some(format!("{round}.{number}{RECORD_TEXT}").into()),
            ..NewRecord::default()
        };
        let records: Vec<_> = (0..PARTITIONS * BATCH_RECORDS).map(record).collect();
        // The rules are about the records that the topic has in the end.
        producer.send(QUEUE, &records).await;
        sleep(PAUSE).await;
    }
}

pub(super) fn job_in(record: &Record) -> Job {
    Job { key: record.key.clone().unwrap_or_default(), value: record.value.clone().unwrap_or_default() }
}

pub(super) fn letter_in(record: &Record) -> io::Result<Letter> {
    Ok(Letter {
        offset: record.offset,
        origin: origin_of(record)?,
        job: job_in(record),
        is_rejected: header::<String>(record, dead_letter::MESSAGE)? == REJECTED,
    })
}

/// The place of the record that a dead letter stands for.
pub fn origin_of(record: &Record) -> io::Result<Place> {
    Ok((header(record, dead_letter::PARTITION)?, header(record, dead_letter::OFFSET)?))
}

fn header<T: FromStr>(record: &Record, name: &str) -> io::Result<T> {
    let value = record.headers.iter().find(|(found, _)| found == name).and_then(|(_, value)| value.as_deref());
    let value = value.and_then(|value| str::from_utf8(value).ok()?.parse().ok());
    value.ok_or_else(|| io::Error::other(format!("a dead letter has no proper {name}: {record:?}")))
}
