//! Sends records: partitioned, batched by partition, retried without duplicates (KIP-98) unless told otherwise.
//!
//! There is no linger time and no background buffer: [`Producer::send`] makes batches of the records it is given, has
//! one request in flight to each leader, and returns once every record is written or has failed. A partition has at
//! most one batch in flight, so its records stay in order through retries.

pub(crate) mod conditional;
pub(crate) mod partitioner;
pub(crate) mod produce;
pub(crate) mod transaction;

use futures_util::future::BoxFuture;
use weir_protocol::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicPartition};
use weir_protocol::messages::{ApiKey, InitProducerIdRequest, TransactionalId};
use weir_protocol::records::{BatchBuilder, Header, NO_PRODUCER_EPOCH, NO_PRODUCER_ID};

use crate::cluster::metadata::TopicMetadata;
use crate::connection::retry::Failures;
use crate::producer::partitioner::{Sticky, partition_for_key};
use crate::producer::produce::produce;
use crate::producer::transaction::Transaction;
use crate::{Client, ClientError};
use bytes::Bytes;
use std::collections::{BTreeMap, HashMap, VecDeque};
use std::fmt;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// The replicas that have a record when it is acknowledged.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Acks {
    /// None: the producer waits for no answer.
    None = 0,
    /// The leader.
    Leader = 1,
    /// Every in-sync replica.
    #[default]
    All = -1,
}

/// Settings of a producer.
#[derive(Clone, Debug)]
pub struct ProducerConfig {
    /// `acks`.
    pub acks: Acks,
    /// `compression.type`.
    pub codec: Codec,
    /// `enable.idempotence`; needs [`Acks::All`].
    pub idempotent: bool,
    /// `batch.size`: a batch is closed once its uncompressed records reach this size.
    pub batch_bytes: usize,
    /// `max.request.size`: most bytes of batches in one request. A larger batch travels alone.
    pub max_request_bytes: usize,
    /// Longest time that the leader may wait for the replicas.
    pub acks_timeout: Duration,
    /// Whether the broker may create a missing topic, if its own `auto.create.topics.enable` allows that.
    pub create_topics: bool,
    /// Whether a batch that is refused for some of its records fails with [`ClientError::RefusedRecords`].
    pub names_refused_records: bool,
    /// Adds fields of Weir's own to each Produce request.
    pub tagged_fields: Option<TaggedFields>,
    /// `transactional.id`. [`Producer::continue_in`] sets it.
    pub transactional_id: Option<TransactionalId>,
}

/// Gives the tagged fields (KIP-482) of a request to a leader.
#[derive(Clone)]
pub struct TaggedFields(pub Arc<dyn Fn(BrokerId) -> BTreeMap<i32, Bytes> + Send + Sync>);

impl fmt::Debug for TaggedFields {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("TaggedFields")
    }
}

impl Default for ProducerConfig {
    fn default() -> Self {
        Self {
            acks: Acks::All,
            codec: Codec::None,
            idempotent: true,
            batch_bytes: 256 << 10,
            max_request_bytes: 1 << 20,
            acks_timeout: Duration::from_secs(30),
            create_topics: true,
            names_refused_records: false,
            tagged_fields: None,
            transactional_id: None,
        }
    }
}

/// A record to send.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewRecord {
    /// The partition to write to, in place of the one that the partitioner would choose.
    pub partition: Option<PartitionIndex>,
    /// Milliseconds since 1970; `None` means now.
    pub timestamp: Option<i64>,
    /// The key, unless null.
    pub key: Option<Bytes>,
    /// The value, unless null.
    pub value: Option<Bytes>,
    /// The headers, in order.
    pub headers: Vec<Header>,
}

/// The place where a record was written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// Its partition.
    pub partition: PartitionIndex,
    /// Its offset. Unknown with [`Acks::None`], or if the leader had the record from an earlier attempt and no longer
    /// knows where.
    pub offset: Option<i64>,
}

/// The result for one record.
type Outcome = Result<Delivery, Arc<ClientError>>;

/// A batch that is still to be acknowledged.
#[derive(Debug)]
struct Batch {
    bytes: Bytes,
    /// Indexes of its records among those given to [`Producer::send`], in order.
    records: Vec<usize>,
}

/// The batches of one partition, in order. Only the first is in flight.
#[derive(Debug)]
struct Queue {
    batches: VecDeque<Batch>,
    /// Failures of the first batch.
    failures: Failures,
}

/// The batches of each partition.
type Queues = BTreeMap<PartitionIndex, Queue>;

/// Sends records to a cluster.
#[derive(Debug)]
pub struct Producer {
    client: Client,
    config: ProducerConfig,
    sticky: Sticky,
    identity: Option<Identity>,
}

/// The producer id and the next sequence of each partition.
#[derive(Debug)]
struct Identity {
    producer_id: i64,
    producer_epoch: i16,
    sequences: HashMap<TopicPartition, i32>,
}

impl Producer {
    /// A producer on `client`'s connections. Sends no request yet.
    pub fn new(client: Client, config: ProducerConfig) -> Self {
        let start = RandomState::new().hash_one(0) as u32;
        Self { client, config, sticky: Sticky::starting_at(start), identity: None }
    }

    /// Writes in this transaction, until a record fails. A partition without a next sequence begins at 0.
    pub fn continue_in(&mut self, transaction: &Transaction, sequences: HashMap<TopicPartition, i32>) {
        self.config.transactional_id = Some(transaction.transactional_id.clone());
        self.identity =
            Some(Identity { producer_id: transaction.producer_id.0, producer_epoch: transaction.epoch, sequences });
    }

    /// Writes `records` to `topic`. Returns for each, in order, where it was written or why it was not.
    pub fn send<'a>(&'a mut self, topic: &'a str, records: &'a [NewRecord]) -> BoxFuture<'a, Vec<Outcome>> {
        Box::pin(async move {
            let prepared = match self.prepare(topic, records).await {
                Ok(queues) => queues,
                Err(error) => return vec![Err(Arc::new(error)); records.len()],
            };
            let mut outcomes = Outcomes { by_record: vec![None; records.len()] };
            let mut queues = prepared;
            while !queues.is_empty() {
                let pause = self.round(topic, &mut queues, &mut outcomes).await;
                queues.retain(|_, queue| !queue.batches.is_empty());
                if !pause.is_zero() {
                    tokio::time::sleep(pause).await;
                }
            }
            if outcomes.any_failed() {
                // A failed batch leaves a gap in its partition's sequences, so the next call begins with a new producer id.
                self.identity = None;
            }
            outcomes.finish()
        })
    }

    async fn prepare(&mut self, topic: &str, records: &[NewRecord]) -> Result<Queues, ClientError> {
        if self.config.idempotent && self.config.acks == Acks::All && self.identity.is_none() {
            self.identity = Some(self.init_producer_id().await?);
        }
        let client = self.client.clone();
        let create = self.config.create_topics;
        if let Some(known) = client.metadata().topics.get(topic)
            && records.iter().filter_map(|record| record.partition).any(|index| !known.partitions.contains_key(&index))
        {
            // The topic may have gained partitions.
            client.invalidate(topic);
        }
        let metadata = client
            .retry(|_| async {
                match client.metadata_of(topic).await {
                    Err(ClientError::UnknownTopicOrPartition { .. }) if create => {
                        client.refresh(Some(&[topic]), true).await?;
                        client.metadata_of(topic).await
                    }
                    known => known,
                }
            })
            .await?;
        let unknown = || ClientError::UnknownTopicOrPartition { subject: topic.to_owned() };
        let found = metadata.topics.get(topic).filter(|it| !it.partitions.is_empty()).ok_or_else(unknown)?;
        self.batch(topic, found, records)
    }

    async fn init_producer_id(&self) -> Result<Identity, ClientError> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(None)
            .with_transaction_timeout_ms(i32::MAX)
            .with_producer_id(NO_PRODUCER_ID.into())
            .with_producer_epoch(NO_PRODUCER_EPOCH);
        let client = &self.client;
        let request = &request;
        client
            .retry(|_| async move {
                let response = client.ask_any(request).await?;
                match ErrorCode::from_code(response.error_code) {
                    ErrorCode::None => Ok(Identity {
                        producer_id: response.producer_id.0,
                        producer_epoch: response.producer_epoch,
                        sequences: HashMap::new(),
                    }),
                    code => Err(ClientError::Refused {
                        address: client.bootstrap_address(),
                        api: ApiKey::InitProducerId,
                        subject: "an idempotent producer".to_owned(),
                        code,
                        message: None,
                    }),
                }
            })
            .await
    }

    /// Partitions the records and builds their batches.
    fn batch(&mut self, topic: &str, metadata: &TopicMetadata, records: &[NewRecord]) -> Result<Queues, ClientError> {
        let partitions = metadata.partitions.len() as u32;
        let mut chosen: BTreeMap<PartitionIndex, Vec<usize>> = BTreeMap::new();
        let mut sticky_bytes = 0;
        for (index, record) in records.iter().enumerate() {
            let partition = match (record.partition, &record.key) {
                (Some(partition), _) => partition,
                (None, Some(key)) => partition_for_key(key, partitions),
                (None, None) => {
                    let size = record.value.as_ref().map_or(0, Bytes::len);
                    if sticky_bytes > 0 && sticky_bytes + size > self.config.batch_bytes {
                        self.sticky.advance();
                        sticky_bytes = 0;
                    }
                    sticky_bytes += size.max(1);
                    self.sticky.current(partitions)
                }
            };
            if !metadata.partitions.contains_key(&partition) {
                let subject = TopicPartition::new(topic, partition).to_string();
                return Err(ClientError::UnknownTopicOrPartition { subject });
            }
            chosen.entry(partition).or_default().push(index);
        }
        if sticky_bytes > 0 {
            self.sticky.advance();
        }
        let mut queues = Queues::new();
        for (partition, indexes) in chosen {
            let built = self.build(TopicPartition::new(topic, partition), records, &indexes);
            // The batches before the one that failed have taken sequences and are never sent, so the next call begins
            // with a new producer id.
            queues.insert(partition, built.inspect_err(|_| self.identity = None)?);
        }
        Ok(queues)
    }

    fn build(
        &mut self,
        partition: TopicPartition,
        records: &[NewRecord],
        indexes: &[usize],
    ) -> Result<Queue, ClientError> {
        let now = now_ms();
        let mut queue = Queue { batches: VecDeque::new(), failures: Failures::none(Instant::now()) };
        let mut rest = indexes;
        while !rest.is_empty() {
            let room = room_for(rest.iter().map(|index| &records[*index]), self.config.batch_bytes);
            let mut builder = BatchBuilder::with_capacity(self.config.codec, room);
            if let Some(identity) = &self.identity {
                let sequence = identity.sequences.get(&partition).copied().unwrap_or(0);
                builder = builder.transactional(self.config.transactional_id.is_some());
                builder = builder.producer(identity.producer_id, identity.producer_epoch, sequence);
            }
            let mut taken = 0;
            while taken < rest.len() && (taken == 0 || builder.uncompressed_size_bytes() < self.config.batch_bytes) {
                let record = &records[rest[taken]];
                let timestamp = record.timestamp.unwrap_or(now);
                builder
                    .append(timestamp, record.key.as_deref(), record.value.as_deref(), &record.headers)
                    .map_err(|source| ClientError::Build { partition: partition.clone(), source })?;
                taken += 1;
            }
            let (batch_indexes, left) = rest.split_at(taken);
            rest = left;
            let built =
                builder.build().map_err(|source| ClientError::Build { partition: partition.clone(), source })?;
            queue.batches.push_back(Batch { bytes: built.freeze(), records: batch_indexes.to_vec() });
            if let Some(identity) = &mut self.identity {
                let sequence = identity.sequences.entry(partition.clone()).or_insert(0);
                // Sequences wrap to 0 after the greatest.
                *sequence = ((i64::from(*sequence) + taken as i64) & i64::from(i32::MAX)) as i32;
            }
        }
        Ok(queue)
    }

    /// Sends the first batch of every partition once. Returns the longest pause that a batch needs before it is sent
    /// again.
    async fn round(&mut self, topic: &str, queues: &mut Queues, outcomes: &mut Outcomes) -> Duration {
        let mut by_leader: HashMap<BrokerId, Vec<(PartitionIndex, Bytes)>> = HashMap::new();
        let mut answers: Vec<(PartitionIndex, Result<Delivery, ClientError>)> = Vec::new();
        for (&partition, queue) in queues.iter() {
            match (self.client.leader(&TopicPartition::new(topic, partition)).await, queue.batches.front()) {
                (Ok((leader, _)), Some(batch)) => {
                    let requests = by_leader.entry(leader).or_default();
                    let size: usize = requests.iter().map(|(_, bytes)| bytes.len()).sum();
                    // A batch that does not fit goes into a later round.
                    if requests.is_empty() || size + batch.bytes.len() <= self.config.max_request_bytes {
                        requests.push((partition, batch.bytes.clone()));
                    }
                }
                (Err(error), _) => answers.push((partition, Err(error))),
                (Ok(_), None) => {}
            }
        }
        let mut requests = JoinSet::new();
        for (leader, batches) in by_leader {
            let (client, config, topic) = (self.client.clone(), self.config.clone(), topic.to_owned());
            requests.spawn(async move { produce(&client, &config, &topic, leader, batches).await });
        }
        answers.extend(requests.join_all().await.into_iter().flatten());
        let mut longest_pause = Duration::ZERO;
        for (partition, answer) in answers {
            let Some(queue) = queues.get_mut(&partition) else { continue };
            match answer {
                Ok(delivery) => {
                    queue.failures = Failures::none(Instant::now());
                    if let Some(batch) = queue.batches.pop_front() {
                        outcomes.delivered(&batch, delivery);
                    }
                }
                Err(error) => {
                    self.client.invalidate(topic);
                    match queue.failures.add(self.client.config(), Instant::now(), error) {
                        Ok(pause) => longest_pause = longest_pause.max(pause),
                        // Later batches of the partition must not overtake this one.
                        Err(error) => outcomes.failed(queue.batches.drain(..), error),
                    }
                }
            }
        }
        longest_pause
    }
}

/// The results of the records so far.
#[derive(Debug)]
struct Outcomes {
    by_record: Vec<Option<Outcome>>,
}

impl Outcomes {
    fn delivered(&mut self, batch: &Batch, first: Delivery) {
        for (delta, &index) in batch.records.iter().enumerate() {
            let offset = first.offset.map(|offset| offset + delta as i64);
            self.by_record[index] = Some(Ok(Delivery { partition: first.partition, offset }));
        }
    }

    fn failed(&mut self, batches: impl Iterator<Item = Batch>, mut error: ClientError) {
        let mut batches = batches.peekable();
        if let (ClientError::RefusedRecords { reasons, .. }, Some(sent)) = (&mut error, batches.peek()) {
            let in_batch = std::mem::take(reasons).into_iter();
            reasons.extend(in_batch.filter_map(|(index, reason)| Some((*sent.records.get(index)?, reason))));
        }
        let error = Arc::new(error);
        for index in batches.flat_map(|batch| batch.records) {
            self.by_record[index] = Some(Err(error.clone()));
        }
    }

    fn any_failed(&self) -> bool {
        self.by_record.iter().any(|outcome| matches!(outcome, Some(Err(_))))
    }

    fn finish(self) -> Vec<Outcome> {
        // Every record is in one batch, and a batch leaves its queue delivered or failed.
        self.by_record.into_iter().map(|outcome| outcome.expect("each record was delivered or has failed")).collect()
    }
}

/// The bytes of the batch that begins with `records`, without their headers. A buffer that grows would be copied each time.
fn room_for<'a>(records: impl Iterator<Item = &'a NewRecord>, batch_bytes: usize) -> usize {
    /// The usual bytes of a record beside its key and value.
    const OVERHEAD_BYTES: usize = 12;
    let mut room = 0;
    for record in records {
        room += OVERHEAD_BYTES + record.key.iter().chain(&record.value).map(Bytes::len).sum::<usize>();
        if room >= batch_bytes {
            break;
        }
    }
    room
}
