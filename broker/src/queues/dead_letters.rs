//! Writes the records that a group has given up to its dead-letter topic (KIP-1191).
//!
//! A record is finished only after its dead letter is acknowledged, so a letter may be written twice, but never not at all.
//! While the topic takes none, the records wait, and `weir health` tells why. Unlike Kafka's, a letter keeps the record's
//! headers, and is compressed if it fits its topic only so.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::sleep;
use weir_client::{ClientError, NewRecord, Producer, ProducerConfig};
use weir_config::in_metadata::{layers, takes_dead_letters, topic_config};
use weir_config::key;
use weir_controller::decide::{CreateTopicsRequest, NewTopic};
use weir_coordinator::share::{Cause, DyingRecord};
use weir_private::troubles::{Facts, Severity, Trouble};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{Offset, PartitionIndex};
use weir_protocol::records::{BatchHeader, Header, Record, RecordIter};
use weir_protocol::share::dead_letter;
use weir_storage::log::MAX_DECOMPRESSED_BYTES;

use super::Queue;
use super::source::{self, Found};
use crate::partition::Isolation;

/// The key by which a topic allows dead letters.
const ENABLE: &str = "errors.deadletterqueue.group.enable";

/// Limits of one request.
const MAX_LETTERS: usize = 1_000;
const MAX_BYTES: usize = 1 << 20;

/// The most bytes that a record, and each of its headers, needs in a batch beside its content.
const RECORD_OVERHEAD_BYTES: usize = 40;
const HEADER_OVERHEAD_BYTES: usize = 10;

/// Pause after a failure, and the failures in a row after which it is reported.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
const FAILURES_BEFORE_REPORT: u32 = 3;

/// Pause before a record in the bucket is asked for again, and how often that is done.
const BUCKET_PAUSE: Duration = Duration::from_millis(50);
const BUCKET_ATTEMPTS: u32 = 200;

/// Looks for letters after each write of the state. A retry waits for one too, which shows that the queue is still the owner.
pub(super) async fn keep_writing(queue: &Queue) -> Result<Infallible, ErrorCode> {
    let (mut written, mut failures) = (queue.written.subscribe(), 0_u32);
    // The first write may be over already.
    written.mark_changed();
    loop {
        written.changed().await.map_err(|_| ErrorCode::NotLeaderOrFollower)?;
        let dying = queue.with_core(|core, _| core.dying(MAX_LETTERS))?.unwrap_or_default();
        if dying.is_empty() {
            continue;
        }
        match write(queue, &dying).await {
            Ok(count) => {
                (failures, *queue.obstacle.lock()) = (0, None);
                let offsets: Vec<Offset> = dying[..count].iter().map(|record| record.offset).collect();
                queue.with_core(|core, _| core.on_dead(&offsets))?;
            }
            Err(obstacle) => {
                failures = failures.saturating_add(1);
                if failures == FAILURES_BEFORE_REPORT {
                    let (group, partition) = (&*queue.group, queue.partition.topic_partition());
                    tracing::error!(group, %partition, "dead letters cannot be written, and wait: {obstacle}");
                }
                *queue.obstacle.lock() = (failures >= FAILURES_BEFORE_REPORT).then_some(obstacle);
                sleep(RETRY_PAUSE).await;
                queue.with_core(|core, _| core.need_write())?;
            }
        }
    }
}

/// The report on the first of these queues whose dead letters wait.
pub(super) fn trouble(queues: &[Arc<Queue>]) -> Option<Trouble> {
    let stuck = queues.iter().filter_map(|queue| Some((&queue.group, queue.obstacle.lock().clone()?)));
    let (group, obstacle) = stuck.min()?;
    Some(Trouble {
        facts: Facts::default(),
        severity: Severity::Problem,
        what: format!("The dead letters of the share group {group:?} cannot be written: {obstacle}"),
        effect: "The records wait. Other records are delivered, unless they wait for the same key.".to_owned(),
        next: "`weir queue create QUEUE` makes a missing topic and lets it accept dead letters; --dead-letter-topic names another"
            .to_owned(),
    })
}

/// Writes the letters of the first of these records, and returns their number. The error is a cause in words.
async fn write(queue: &Queue, dying: &[DyingRecord]) -> Result<usize, String> {
    let settings = queue.settings();
    let Some(topic) = &settings.dead_letter_topic else { return Ok(dying.len()) };
    let (partition, max_batch_bytes) = destination(queue, topic).await?;
    let max_bytes = max_batch_bytes.saturating_sub(BatchHeader::LEN);
    let mut originals = Originals { queue, batch: None };
    let mut letters = Vec::new();
    let mut bytes = 0;
    let mut timestamp = None;
    for record in dying {
        let original = originals.get(record.offset).await?;
        if letters.is_empty() {
            timestamp = original.as_ref().map(|it| it.timestamp);
        }
        let letter = letter(queue, record, original, settings.copies_records);
        let size = size_bytes(&letter);
        if bytes + size > max_bytes.min(MAX_BYTES) && !letters.is_empty() {
            break;
        }
        bytes += size;
        letters.push(NewRecord { partition: Some(partition), ..letter });
    }
    // Only a single letter can exceed the limit.
    let is_large = bytes > max_bytes;
    let mut sent = send(queue, topic, &letters, if is_large { Codec::Zstd } else { Codec::None }).await;
    let code = sent.as_ref().err().and_then(|error| error.code());
    if is_large && matches!(code, Some(ErrorCode::MessageTooLarge | ErrorCode::RecordListTooLarge)) {
        let mut headers = origin_headers(queue, &dying[0]);
        headers.push(header(dead_letter::OMITTED, &"The record is larger than this topic's max.message.bytes."));
        headers.extend(timestamp.map(|timestamp| header(dead_letter::TIMESTAMP, &timestamp)));
        let letter = NewRecord { partition: Some(partition), headers, ..NewRecord::default() };
        sent = send(queue, topic, &[letter], Codec::None).await;
    }
    sent.map(|()| letters.len()).map_err(|error| error.to_string())
}

/// Writes letters in one batch.
async fn send(queue: &Queue, topic: &str, letters: &[NewRecord], codec: Codec) -> Result<(), Arc<ClientError>> {
    let client = queue.parts.client.clone();
    let config = ProducerConfig {
        codec,
        idempotent: false,
        batch_bytes: usize::MAX,
        acks_timeout: client.config().request_timeout,
        create_topics: false,
        ..ProducerConfig::default()
    };
    Producer::new(client, config).send(topic, letters).await.into_iter().try_for_each(|outcome| outcome.map(drop))
}

/// The partition for this queue's letters, and its largest batch. The node writes with its own rights, so the topic's name
/// and its consent keep a group's owner from writing to any topic.
async fn destination(queue: &Queue, topic: &str) -> Result<(PartitionIndex, usize), String> {
    let node = &queue.parts.node;
    let setting = |key| layers(node.id, &node.settings, &node.image()).text(key);
    let prefix = setting(key!("errors.deadletterqueue.topic.name.prefix"));
    if *topic == *queue.partition.topic().name {
        return Err(format!("the group itself reads the topic {topic:?}"));
    }
    if !topic.starts_with(&prefix) || topic.starts_with("__") {
        return Err(format!("the name {topic:?} must begin with {prefix:?}, and not with \"__\""));
    }
    let may_create = setting(key!("errors.deadletterqueue.auto.create.topics.enable")).eq_ignore_ascii_case("true");
    if may_create && node.image().topic_by_name(topic).is_none() {
        let (name, configs) = (topic.into(), vec![(ENABLE.into(), Some("true".into()))]);
        let new = NewTopic { name, num_partitions: -1, replication_factor: -1, assignments: Vec::new(), configs };
        // If it fails, the topic is missing below.
        let _ = node.submit(CreateTopicsRequest { topics: vec![new], validate_only: false }).await;
    }
    let image = node.image();
    let found = image.topic_by_name(topic).ok_or_else(|| format!("there is no topic {topic:?}"))?;
    if !image.topic_configs(topic).is_some_and(|set| takes_dead_letters(set)) {
        return Err(format!("the topic {topic:?} lacks {ENABLE}=true"));
    }
    let log = topic_config(node.id, &node.settings, &image, topic).log;
    let partition = PartitionIndex(queue.partition.index().get() % found.partition_count().max(1) as i32);
    Ok((partition, log.max_message_bytes.min(log.segment_bytes) as usize))
}

/// Finds records by ascending offsets, and holds one batch at a time.
struct Originals<'a> {
    queue: &'a Queue,
    /// The end of the batch, and its records that were not passed yet.
    batch: Option<(i64, std::iter::Peekable<RecordIter>)>,
}

impl Originals<'_> {
    /// The record at `offset`; `None` if the log no longer has it, or it cannot be read.
    async fn get(&mut self, offset: Offset) -> Result<Option<Record>, String> {
        if self.batch.as_ref().is_none_or(|(end, _)| *end <= offset.get()) {
            self.batch = None;
            let records =
                self.read(offset).await?.and_then(|bytes| RecordIter::new(bytes, MAX_DECOMPRESSED_BYTES).ok());
            self.batch = records.map(|records| (records.header().next_offset(), records.peekable()));
        }
        let Some((_, records)) = &mut self.batch else { return Ok(None) };
        while records.next_if(|record| record.as_ref().is_ok_and(|record| record.offset < offset.get())).is_some() {}
        Ok(records.next_if(|it| it.as_ref().is_ok_and(|record| record.offset == offset.get())).and_then(Result::ok))
    }

    async fn read(&self, offset: Offset) -> Result<Option<Bytes>, String> {
        for _ in 0..BUCKET_ATTEMPTS {
            match source::read(self.queue, Isolation::ReadUncommitted, offset, 1).await {
                Ok(Found::Batches(bytes, _)) => return Ok(Some(bytes)),
                Ok(Found::Before(_)) => return Ok(None),
                // A new leader's high watermark may not have come that far yet.
                Ok(Found::Nothing | Found::Later) => sleep(BUCKET_PAUSE).await,
                Err(error) => return Err(format!("the record at offset {offset} cannot be read: {}", error.code)),
            }
        }
        Err(format!("the record at offset {offset} does not come from the bucket"))
    }
}

fn header(name: &'static str, value: &dyn ToString) -> Header {
    (name.into(), Some(value.to_string().into()))
}

/// The headers that every letter has.
fn origin_headers(queue: &Queue, dying: &DyingRecord) -> Vec<Header> {
    let message = match dying.cause {
        Cause::Rejected => "Offset rejected by client.",
        Cause::DeliveryLimit => "Offset delivery count exceeded the threshold.",
    };
    vec![
        header(dead_letter::TOPIC, &queue.partition.topic().name),
        header(dead_letter::PARTITION, &queue.partition.index()),
        header(dead_letter::OFFSET, &dying.offset),
        header(dead_letter::GROUP, &queue.group),
        header(dead_letter::DELIVERY_COUNT, &dying.deliveries),
        header(dead_letter::MESSAGE, &message),
    ]
}

/// The letter for a record. It shares no memory with the record's batch.
fn letter(queue: &Queue, dying: &DyingRecord, original: Option<Record>, copies: bool) -> NewRecord {
    let mut added = origin_headers(queue, dying);
    let Some(original) = original else {
        added.push(header(dead_letter::OMITTED, &"The record is no longer in its topic, or cannot be read."));
        return NewRecord { headers: added, ..NewRecord::default() };
    };
    let copy = |bytes: Bytes| Bytes::copy_from_slice(&bytes);
    let key = original.key.filter(|_| copies).map(copy);
    let value = original.value.filter(|_| copies).map(copy);
    if key.is_none() && value.is_none() {
        added.push(header(dead_letter::TIMESTAMP, &original.timestamp));
    }
    let own = original.headers.into_iter().filter(|(name, _)| !name.starts_with(dead_letter::PREFIX.as_bytes()));
    let headers = own.map(|(name, value)| (copy(name), value.map(copy))).chain(added).collect();
    NewRecord { key, value, headers, ..NewRecord::default() }
}

/// An upper bound of a record's size in a batch.
fn size_bytes(record: &NewRecord) -> usize {
    let len = |bytes: &Option<Bytes>| bytes.as_ref().map_or(0, Bytes::len);
    let headers = record.headers.iter().map(|(name, value)| HEADER_OVERHEAD_BYTES + name.len() + len(value));
    RECORD_OVERHEAD_BYTES + len(&record.key) + len(&record.value) + headers.sum::<usize>()
}
