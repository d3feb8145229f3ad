//! Prepared batches of orders, which are written in a circle.

use std::collections::BTreeMap;
use std::io;

use bytes::Bytes;
use weir_protocol::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::records::BatchBuilder;
use weir_schema::Format;
use weir_tests::wire::Wire;

use super::TOPIC;
use crate::scenario::web::{clients, orders};
use crate::subject::Subject;

const RECORDS_PER_BATCH: usize = 100;
/// More orders than a page of Parquet holds, so that compression gains nothing from the circle. The number is a prime, so
/// that each partition gets all batches.
const BATCHES: usize = 251;
/// The magic byte and the schema's id.
const TAG_BYTES: usize = 5;

/// The topic and its writer.
pub(super) struct Backlog {
    pub(super) values: Vec<Vec<u8>>,
    batches: Vec<Bytes>,
    wire: Wire,
    partitions: usize,
    sent_batches: usize,
    keyed_records: usize,
    /// The size of the values that were written.
    pub(super) bytes: u64,
}

impl Backlog {
    /// Creates the topic. JSON has no schema, so a table infers its columns.
    pub(super) fn new(subject: &Subject, format: Format, partitions: u32) -> io::Result<Backlog> {
        subject.create_topic(TOPIC, partitions, &[])?;
        let encoded = |id| orders::encoded(format, id, BATCHES * RECORDS_PER_BATCH);
        let values = if format == Format::Json {
            encoded(0)?.iter().map(|value| value[TAG_BYTES..].to_vec()).collect()
        } else {
            encoded(clients::register(&subject.web()?, &format!("{TOPIC}-value"), format, orders::schema(format))?)?
        };
        let times_ms = (now_ms() - values.len() as i64..).step_by(RECORDS_PER_BATCH);
        let batches = values.chunks(RECORDS_PER_BATCH).zip(times_ms).map(|(values, first_ms)| batch(values, first_ms));
        let batches = batches.collect::<io::Result<_>>()?;
        Ok(Backlog {
            values,
            batches,
            wire: subject.wire()?,
            partitions: partitions as usize,
            sent_batches: 0,
            keyed_records: 0,
            bytes: 0,
        })
    }

    /// Writes to all partitions in turn, until the topic has `bytes` of values.
    pub(super) fn fill_to(&mut self, bytes: u64) -> io::Result<()> {
        while self.bytes < bytes {
            let (index, partition) = (self.sent_batches % BATCHES, self.sent_batches % self.partitions);
            produce(&mut self.wire, partition as i32, self.batches[index].clone())?;
            let values = &self.values[index * RECORDS_PER_BATCH..][..RECORDS_PER_BATCH];
            self.bytes += values.iter().map(Vec::len).sum::<usize>() as u64;
            self.sent_batches += 1;
        }
        Ok(())
    }

    /// Writes the next order for each of these numbers, as its key. A key has one partition.
    pub(super) fn write_keys(&mut self, keys: impl Iterator<Item = u64>) -> io::Result<()> {
        let mut keys = keys.peekable();
        while keys.peek().is_some() {
            let mut batches = BTreeMap::new();
            let time_ms = now_ms();
            for key in keys.by_ref().take(self.partitions * RECORDS_PER_BATCH) {
                let partition = (key % self.partitions as u64) as i32;
                let batch = batches.entry(partition).or_insert_with(|| BatchBuilder::new(Codec::None));
                let value = &self.values[self.keyed_records % self.values.len()];
                batch.append(time_ms, Some(key.to_string().as_bytes()), Some(value), &[]).map_err(io::Error::other)?;
                self.keyed_records += 1;
            }
            for (partition, batch) in batches {
                produce(&mut self.wire, partition, batch.build().map_err(io::Error::other)?.freeze())?;
            }
        }
        Ok(())
    }

    pub(super) fn records(&self) -> u64 {
        (self.sent_batches * RECORDS_PER_BATCH + self.keyed_records) as u64
    }
}

/// Writes one record, and waits for its acknowledgement.
pub(super) fn produce_one(wire: &mut Wire, partition: i32, value: &str) -> io::Result<()> {
    produce(wire, partition, batch(&[value.into()], now_ms())?)
}

fn batch(values: &[Vec<u8>], first_ms: i64) -> io::Result<Bytes> {
    let mut batch = BatchBuilder::new(Codec::None);
    for (value, time_ms) in values.iter().zip(first_ms..) {
        batch.append(time_ms, None, Some(value), &[]).map_err(io::Error::other)?;
    }
    Ok(batch.build().map_err(io::Error::other)?.freeze())
}

fn produce(wire: &mut Wire, partition: i32, batch: Bytes) -> io::Result<()> {
    match wire.produce(TOPIC, partition, batch)?.error_code {
        0 => Ok(()),
        code => Err(io::Error::other(format!("a batch was refused with error {code}"))),
    }
}
