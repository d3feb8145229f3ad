//! A log that awaits the cleaner: every key written once, and every second one again.
//!
//! Values are like the JSON documents of applications: names that repeat, and values that do not.

use std::io;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rand::RngExt;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_tests::cleaned::{cleaned_to, wait_until_cleaned};
use weir_tests::wire::Wire;

use crate::subject::Subject;

/// Bytes of records in one batch, before compression.
const BATCH_BYTES: usize = 64 << 10;
/// Number of different values, which are written in turn.
const DOCUMENTS: usize = 1000;
/// Names and values of the documents.
const WORDS: [&str; 16] = [
    "id", "customer", "status", "created", "amount", "currency", "address", "city", "country", "items", "quantity",
    "price", "shipped", "comment", "email", "phone",
];
/// `segment.ms` of the topic. All records have the same timestamp, but for the last one, which begins a new segment:
/// Apache Kafka does not clean the active one.
const SEGMENT_MS: i64 = 1000;
/// How long the cleaner may take.
const PATIENCE: Duration = Duration::from_secs(1800);

/// What the records are like.
#[derive(Debug, Clone, Copy)]
pub(in crate::scenario) struct Shape {
    pub(in crate::scenario) codec: Codec,
    pub(in crate::scenario) value_bytes: usize,
    pub(in crate::scenario) keys: u64,
}

impl Shape {
    /// Records of the log: each key, and half of them again.
    pub(super) fn records(self) -> u64 {
        self.keys + self.keys.div_ceil(2)
    }

    /// Bytes of values in the log.
    pub(in crate::scenario) fn bytes(self) -> u64 {
        self.records() * self.value_bytes as u64
    }

    /// Whether a later record replaces the one at this offset.
    pub(super) fn is_replaced(self, offset: u64) -> bool {
        offset < self.keys && offset.is_multiple_of(2)
    }

    /// Makes the batches of the log, in their order.
    pub(super) fn for_each_batch(
        self,
        now_ms: i64,
        mut take: impl FnMut(BatchBuilder) -> io::Result<()>,
    ) -> io::Result<()> {
        let documents = documents(self.value_bytes);
        let new_batch = || BatchBuilder::with_capacity(self.codec, BATCH_BYTES + 2 * self.value_bytes);
        let mut batch = new_batch();
        let keys = (0..self.keys).chain((0..self.keys).step_by(2));
        for (key, document) in keys.zip(documents.iter().cycle()) {
            batch.append(now_ms, Some(&key.to_be_bytes()), Some(document), &[]).map_err(io::Error::other)?;
            if batch.uncompressed_size_bytes() >= BATCH_BYTES {
                take(std::mem::replace(&mut batch, new_batch()))?;
            }
        }
        if batch.is_empty() { Ok(()) } else { take(batch) }
    }
}

/// A topic of one partition that is not compacted yet.
#[derive(Debug)]
pub(in crate::scenario) struct DirtyLog {
    topic: String,
    /// Offset of the last record. The cleaner is done when it has come this far.
    end: i64,
}

impl DirtyLog {
    /// Creates the topic and writes its records.
    pub(in crate::scenario) fn write(subject: &Subject, topic: &str, shape: Shape) -> io::Result<DirtyLog> {
        subject.create_topic(topic, 1, &[("segment.ms", &SEGMENT_MS.to_string())])?;
        let mut wire = subject.wire()?;
        let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH).map_err(io::Error::other)?;
        let now_ms = i64::try_from(since_epoch.as_millis()).map_err(io::Error::other)?;
        shape.for_each_batch(now_ms, |batch| send(&mut wire, topic, batch))?;
        let mut last = BatchBuilder::new(Codec::None);
        last.append(now_ms + 2 * SEGMENT_MS, Some(b"last"), Some(b""), &[]).map_err(io::Error::other)?;
        send(&mut wire, topic, last)?;
        Ok(DirtyLog { topic: topic.to_owned(), end: i64::try_from(shape.records()).map_err(io::Error::other)? })
    }

    /// Makes the topic a compacted one, so that the cleaner takes it up.
    pub(super) fn release(&self, subject: &Subject) -> io::Result<()> {
        subject.wire()?.set_topic_config(&self.topic, "cleanup.policy", "compact")
    }

    /// Whether the cleaner has come to the end.
    pub(super) fn is_clean(&self, subject: &Subject) -> io::Result<bool> {
        Ok(cleaned_to(&subject.data_dir(), &self.topic, 0)? >= self.end)
    }

    /// Waits until the cleaner has come to the end.
    pub(super) fn wait_until_clean(&self, subject: &Subject) -> io::Result<()> {
        wait_until_cleaned(&subject.data_dir(), &self.topic, 0, self.end, PATIENCE)
    }
}

fn send(wire: &mut Wire, topic: &str, batch: BatchBuilder) -> io::Result<()> {
    let records = batch.build().map_err(io::Error::other)?.freeze();
    match wire.produce(topic, 0, records)?.error_code {
        0 => Ok(()),
        code => Err(io::Error::other(format!("produce was refused with error {code}"))),
    }
}

/// Values of this size.
fn documents(value_bytes: usize) -> Vec<Vec<u8>> {
    let mut random = rand::rng();
    let mut document = || {
        let mut text = String::from("{");
        while text.len() < value_bytes {
            let [name, word] = [(); 2].map(|()| WORDS[random.random_range(0..WORDS.len())]);
            let number: u32 = random.random();
            text.push_str(&format!("\"{name}\":\"{word} {number}\","));
        }
        // A search by a field needs valid JSON, so spaces replace the member that does not fit.
        text.truncate(text[..value_bytes].rfind(',').unwrap_or(1));
        text.push_str(&" ".repeat(value_bytes - 1 - text.len()));
        text.push('}');
        text.into_bytes()
    };
    (0..DOCUMENTS).map(|_| document()).collect()
}
