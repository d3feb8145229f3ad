//! Writes keyed records and tombstones, in transactions and between their batches, and notes each in the model.
//!
//! Most keys are never written again after their tombstone. Otherwise a new value would hide an old one that came back.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

use kafka_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::{BatchBuilder, Record};

use super::model::{Fate, Model, Write};
use super::{held, now_ms};
use crate::bucket::RECORD_TEXT;
use crate::cluster::{Cluster, PartitionState, Watch};
use crate::transactions::history::Partition;
use crate::transactions::producer::{Producer, Version};
use crate::transactions::router::{Router, Target, first_error};
use crate::wire::{PRODUCE, produce_request};

/// Keys of a partition that are written at any one time.
const KEYS: u32 = 8;
/// Batches in a transaction, and records in a batch, at most.
const BATCHES_MAX: usize = 5;
const RECORDS_MAX: usize = 4;
/// Pause before each batch, at most.
const PAUSE_MAX_MS: u64 = 30;
const VALUE_BYTES: usize = 100;
const CODECS: [Codec; 3] = [Codec::None, Codec::Lz4, Codec::Zstd];
/// How long a request is repeated. The other partitions wait meanwhile.
const RETRY_PATIENCE: Duration = Duration::from_secs(2);
const INIT_PRODUCER_ID: i16 = 4;

/// The last write to a partition before it goes idle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LastWrite {
    /// A tombstone.
    Tombstone,
    /// The marker of a committed transaction.
    Commit,
    /// The marker of an aborted transaction.
    Abort,
}

/// A key, and whether its record is a tombstone.
type Change = (String, bool);

/// An idempotent producer without transactions.
struct Idempotent {
    identity: InitProducerIdResponse,
    /// The next sequence of each partition.
    sequences: HashMap<i32, i32>,
}

/// The two producers of a topic.
pub struct Writer {
    topic: &'static str,
    model: Arc<Mutex<Model>>,
    random: StdRng,
    watch: Watch,
    router: Router,
    /// `None` after an error: the outcome of its last batch is unknown.
    idempotent: Option<Idempotent>,
    transactional: Producer,
    needs_init: bool,
    /// How often each of the [`KEYS`] of each partition was given up for a new one.
    generations: HashMap<(i32, u32), u32>,
}

impl Writer {
    pub(super) fn new(cluster: &Cluster, topic: &'static str, model: Arc<Mutex<Model>>, seed: u64) -> Writer {
        Writer {
            topic,
            model,
            random: StdRng::seed_from_u64(seed),
            watch: cluster.watch(),
            router: Router::with_patience(&cluster.bootstrap(), RETRY_PATIENCE),
            idempotent: None,
            transactional: Producer::new(format!("keyed-{topic}"), Version::TWO),
            needs_init: true,
            generations: HashMap::new(),
        }
    }

    /// Runs one transaction, with batches of the idempotent producer between its own. The model has any failure.
    pub(super) fn step(&mut self) {
        let mut open = self.watch.partitions(self.topic).unwrap_or_default();
        open.retain(|state| state.leader >= 0 && state.in_sync.len() >= state.replicas.len().min(2));
        if open.is_empty() {
            return;
        }
        // One batch does not depend on the transaction's coordinator.
        let (partition, changes) = self.draw(&open);
        let _ = self.send(partition, &changes);
        let commits = self.random.random_ratio(3, 4);
        let _ = self.transact(commits, |writer, numbers| {
            for _ in 0..writer.random.random_range(1..=BATCHES_MAX) {
                let (partition, changes) = writer.draw(&open);
                numbers.extend(writer.send_in_transaction(partition, &changes)?);
                thread::sleep(Duration::from_millis(writer.random.random_range(0..PAUSE_MAX_MS)));
                let (partition, changes) = writer.draw(&open);
                writer.send(partition, &changes)?;
            }
            Ok(())
        });
    }

    /// Ends a partition with batches that lose all their records, a tombstone, and `last`. Returns the offset of that
    /// tombstone: once it is gone, the cleaner has had its chance at `last` too.
    pub fn conclude(&mut self, partition: i32, last: LastWrite) -> Result<i64, ErrorCode> {
        let change = |key: &str, is_tombstone| [(key.to_owned(), is_tombstone)];
        for _ in 0..3 {
            self.send(partition, &change("overwritten", false))?;
        }
        let tombstone = self.send(partition, &change("overwritten", true))?;
        if last == LastWrite::Tombstone {
            self.send(partition, &change("last", true))?;
        } else {
            self.transact(last == LastWrite::Commit, |writer, numbers| {
                numbers.extend(writer.send_in_transaction(partition, &change("last", false))?);
                Ok(())
            })?;
        }
        Ok(tombstone)
    }

    /// Draws one of the partitions, and a batch for it.
    fn draw(&mut self, partitions: &[PartitionState]) -> (i32, Vec<Change>) {
        let partition = partitions[self.random.random_range(0..partitions.len())].partition;
        let changes = (0..self.random.random_range(1..=RECORDS_MAX)).map(|_| {
            let (key, is_tombstone) = (self.random.random_range(0..KEYS), self.random.random_ratio(1, 4));
            let generation = self.generations.entry((partition, key)).or_default();
            let key = format!("{partition}.{key}.{generation}");
            *generation += u32::from(is_tombstone && self.random.random_ratio(3, 4));
            (key, is_tombstone)
        });
        (partition, changes.collect())
    }

    /// Runs a transaction. `work` sends its records, and adds their numbers to the list.
    fn transact(
        &mut self,
        commits: bool,
        work: impl FnOnce(&mut Writer, &mut Vec<usize>) -> Result<(), ErrorCode>,
    ) -> Result<(), ErrorCode> {
        // After any error a new instance takes over, which ends the open transaction.
        if std::mem::replace(&mut self.needs_init, true) {
            self.transactional = self.transactional.successor();
            self.transactional.init(&mut self.router)?;
        }
        let mut numbers = Vec::new();
        work(self, &mut numbers)?;
        let (asked, done) =
            if commits { (Fate::Unknown, Fate::Committed) } else { (Fate::Uncommitted, Fate::Uncommitted) };
        held(&self.model).decide(&numbers, asked);
        self.transactional.end(&mut self.router, commits)?;
        held(&self.model).decide(&numbers, done);
        self.needs_init = false;
        Ok(())
    }

    fn send_in_transaction(&mut self, index: i32, changes: &[Change]) -> Result<Range<usize>, ErrorCode> {
        let (numbers, records) = self.note(index, changes, Fate::Uncommitted);
        let partition = Partition { topic: self.topic, index };
        if let Some(offset) = self.transactional.send_records(&mut self.router, partition, &records)? {
            held(&self.model).acknowledge(numbers.clone(), offset);
        }
        Ok(numbers)
    }

    /// Sends a batch of the idempotent producer, and returns its offset.
    fn send(&mut self, index: i32, changes: &[Change]) -> Result<i64, ErrorCode> {
        let leader = Target::Leader(Partition { topic: self.topic, index });
        let mut producer = self.idempotent.take().map_or_else(|| self.new_idempotent(&leader), Ok)?;
        let (numbers, records) = self.note(index, changes, Fate::Plain);
        let sequence = producer.sequences.entry(index).or_default();
        let codec = CODECS[self.random.random_range(0..CODECS.len())];
        let (id, epoch) = (producer.identity.producer_id.0, producer.identity.producer_epoch);
        let mut batch = BatchBuilder::new(codec).producer(id, epoch, *sequence);
        for Record { timestamp, key, value, headers, .. } in &records {
            batch.append(*timestamp, key.as_deref(), value.as_deref(), headers).expect("a small record fits a batch");
        }
        *sequence += batch.records_count();
        let request = produce_request(self.topic, index, batch.build().expect("the batch has records").freeze());
        let answer = self.router.call(&leader, (&request, PRODUCE), |answer| {
            first_error(answer.responses.iter().flat_map(|it| &it.partition_responses).map(|it| it.error_code))
        })?;
        let offset = answer.responses[0].partition_responses[0].base_offset;
        held(&self.model).acknowledge(numbers, offset);
        self.idempotent = Some(producer);
        Ok(offset)
    }

    fn new_idempotent(&mut self, broker: &Target) -> Result<Idempotent, ErrorCode> {
        let request = InitProducerIdRequest::default().with_transactional_id(None);
        let identity = self.router.call(broker, (&request, INIT_PRODUCER_ID), |answer| answer.error_code)?;
        Ok(Idempotent { identity, sequences: HashMap::new() })
    }

    /// Notes a batch in the model. Returns the numbers of its writes, and records that carry them.
    fn note(&self, partition: i32, changes: &[Change], fate: Fate) -> (Range<usize>, Vec<Record>) {
        let timestamp_ms = now_ms();
        let write =
            |(key, is_tombstone): Change| Write { partition, key, is_tombstone, timestamp_ms, fate, offset: None };
        let writes: Vec<Write> = changes.iter().cloned().map(write).collect();
        let numbers = held(&self.model).send(&writes);
        let records = writes.into_iter().zip(numbers.clone()).map(|(write, number)| Record {
            offset: 0,
            timestamp: timestamp_ms,
            key: Some(write.key.into()),
            value: (!write.is_tombstone).then(|| RECORD_TEXT.bytes().cycle().take(VALUE_BYTES).collect()),
            headers: vec![("number".into(), Some(number.to_string().into()))],
        });
        (numbers, records.collect())
    }
}
