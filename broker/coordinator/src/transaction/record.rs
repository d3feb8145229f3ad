//! The records of `__transaction_state`, in Kafka's format (`TransactionLogKey` v0, `TransactionLogValue` v0 and v1).
//!
//! Each record holds the whole state of one transactional id. Weir adds two tagged fields, which Kafka's tools skip.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use weir_protocol::codec::{ReadError, Reader, Writer};
use weir_protocol::ids::{PartitionIndex, ProducerEpoch, ProducerId};
use weir_protocol::messages::StrBytes;

use crate::{LogRecord, Producer};

const KEY_TYPE: i16 = 0;
/// The version that is written, and the first flexible one.
const VALUE_VERSION: i16 = 1;

const PREVIOUS_ID_TAG: u32 = 0;
const NEXT_ID_TAG: u32 = 1;
const VERSION_TAG: u32 = 2;
/// Weir's own. Kafka keeps the last epoch in memory, and fences a producer that retries after a failover.
const LAST_EPOCH_TAG: u32 = 10_000;
/// Weir's own.
const CLIENT_TAG: u32 = 10_001;

/// An upper bound of the bytes of key and value apart from names and partitions.
const FIXED_BYTES: usize = 96;
/// An upper bound of the bytes of a topic apart from its name and its partitions.
const TOPIC_BYTES: usize = 9;

/// The phase of a transactional id. The numbers are those in the records.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TransactionState {
    /// The producer has begun no transaction yet.
    Empty = 0,
    /// A transaction is open.
    Ongoing = 1,
    /// It is committed, and its markers are on their way.
    PrepareCommit = 2,
    /// It is aborted, and its markers are on their way.
    PrepareAbort = 3,
    /// It is committed in all its partitions.
    CompleteCommit = 4,
    /// It is aborted in all its partitions.
    CompleteAbort = 5,
}

impl TransactionState {
    const ALL: [Self; 6] = [
        Self::Empty,
        Self::Ongoing,
        Self::PrepareCommit,
        Self::PrepareAbort,
        Self::CompleteCommit,
        Self::CompleteAbort,
    ];

    /// Kafka's name.
    pub fn name(self) -> &'static str {
        match self {
            Self::Empty => "Empty",
            Self::Ongoing => "Ongoing",
            Self::PrepareCommit => "PrepareCommit",
            Self::PrepareAbort => "PrepareAbort",
            Self::CompleteCommit => "CompleteCommit",
            Self::CompleteAbort => "CompleteAbort",
        }
    }

    /// Whether Kafka has a state of this name. Two of its states are never stored.
    pub fn is_name(name: &str) -> bool {
        Self::ALL.iter().any(|state| state.name() == name) || matches!(name, "Dead" | "PrepareEpochFence")
    }

    /// Whether the transaction keeps readers of committed records waiting.
    pub fn is_unfinished(self) -> bool {
        self == Self::Ongoing || self.is_ending()
    }

    /// Whether the transaction is decided, and may lack markers.
    pub fn is_ending(self) -> bool {
        matches!(self, Self::PrepareCommit | Self::PrepareAbort)
    }
}

/// The protocol of a transaction.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum TransactionVersion {
    /// The producer adds partitions itself, and keeps its epoch from one transaction to the next.
    One,
    /// Leaders add their partitions, and the end of each transaction raises the epoch (KIP-890).
    Two,
}

impl TransactionVersion {
    /// The version that a request stands for, whose API speaks version 2 from `first_of_two` on.
    pub fn of_request(api_version: i16, first_of_two: i16) -> Self {
        if api_version >= first_of_two { Self::Two } else { Self::One }
    }
}

/// A set of partitions, by the names of their topics. Clones share it until one of them changes.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Partitions(Option<Arc<Topics>>);

type Topics = BTreeMap<StrBytes, BTreeSet<i32>>;

impl Partitions {
    /// Adds a partition. The name is copied, so that it keeps no request alive.
    pub fn insert(&mut self, topic: &str, index: PartitionIndex) {
        let topics = Arc::make_mut(self.0.get_or_insert_default());
        match topics.get_mut(topic.as_bytes()) {
            Some(indexes) => drop(indexes.insert(index.get())),
            None => drop(topics.insert(StrBytes::from_string(topic.to_owned()), BTreeSet::from([index.get()]))),
        }
    }

    /// Whether the partition is in the set.
    pub fn contains(&self, topic: &str, index: PartitionIndex) -> bool {
        self.by_topic().get(topic.as_bytes()).is_some_and(|indexes| indexes.contains(&index.get()))
    }

    /// Whether the set is empty.
    pub fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    /// Each topic with its partitions.
    pub fn topics(&self) -> impl ExactSizeIterator<Item = (&StrBytes, &BTreeSet<i32>)> {
        self.by_topic().iter()
    }

    /// Each partition.
    pub fn iter(&self) -> impl Iterator<Item = (&str, PartitionIndex)> {
        self.topics().flat_map(|(topic, indexes)| indexes.iter().map(|index| (topic.as_str(), PartitionIndex(*index))))
    }

    /// The partitions that are not in `other`.
    pub fn without(&self, other: &Partitions) -> Partitions {
        self.iter().filter(|(topic, index)| !other.contains(topic, *index)).collect()
    }

    fn by_topic(&self) -> &Topics {
        static NONE: Topics = Topics::new();
        self.0.as_deref().unwrap_or(&NONE)
    }
}

impl<'a> Extend<(&'a str, PartitionIndex)> for Partitions {
    fn extend<I: IntoIterator<Item = (&'a str, PartitionIndex)>>(&mut self, partitions: I) {
        partitions.into_iter().for_each(|(topic, index)| self.insert(topic, index));
    }
}

impl<'a> FromIterator<(&'a str, PartitionIndex)> for Partitions {
    fn from_iter<I: IntoIterator<Item = (&'a str, PartitionIndex)>>(partitions: I) -> Self {
        let mut set = Partitions::default();
        set.extend(partitions);
        set
    }
}

/// The state of one transactional id.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Transaction {
    /// The one producer that may use the id.
    pub producer: Producer,
    /// The producer's id before its epochs ran out, while it may not have learnt the new one.
    pub previous_id: Option<ProducerId>,
    /// The producer's id once this transaction is complete, if its epochs have run out.
    pub next_id: Option<ProducerId>,
    /// The epoch before the last raise, if the producer that had it may go on with the new one.
    pub last_epoch: Option<ProducerEpoch>,
    /// Time after its start at which a transaction is aborted.
    pub timeout_ms: i32,
    /// The phase.
    pub state: TransactionState,
    /// The partitions that need a marker.
    pub partitions: Partitions,
    /// Time of the last change, on the wall clock.
    pub updated_ms: i64,
    /// Time when the last transaction began, on the wall clock; -1 if the producer has begun none.
    pub started_ms: i64,
    /// The protocol of the last change.
    pub version: TransactionVersion,
    /// Client id and host of the producer, for operators.
    pub client: Option<StrBytes>,
}

/// One record of `__transaction_state`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum TransactionRecord {
    /// The state of a transactional id, or its removal (`None`).
    State(StrBytes, Option<Transaction>),
    /// A record with a key of this type, which this broker does not know.
    Unknown(i16),
}

impl LogRecord for TransactionRecord {
    type Error = ReadError;

    fn encode_key(&self) -> Option<Bytes> {
        let TransactionRecord::State(id, _) = self else { return None };
        let mut key = Writer::classic(Vec::with_capacity(4 + id.len()));
        key.i16(KEY_TYPE);
        key.string(id);
        Some(key.freeze())
    }

    fn encode_value(&self) -> Option<Bytes> {
        let TransactionRecord::State(_, Some(transaction)) = self else { return None };
        let mut value = Writer::flexible(Vec::with_capacity(self.size_bound_bytes()));
        transaction.put(&mut value);
        Some(value.freeze())
    }

    fn size_bound_bytes(&self) -> usize {
        let TransactionRecord::State(id, transaction) = self else { return 0 };
        let named = transaction.iter().map(|transaction| {
            let topics = transaction.partitions.topics();
            let topics = topics.map(|(name, indexes)| TOPIC_BYTES + name.len() + indexes.len() * size_of::<i32>());
            topics.sum::<usize>() + transaction.client.as_ref().map_or(0, |client| client.len())
        });
        FIXED_BYTES + id.len() + named.sum::<usize>()
    }

    fn decode(key: Option<Bytes>, value: Option<Bytes>) -> Result<Self, ReadError> {
        let key = key.ok_or(ReadError::Null { field: "the key" })?;
        let mut key = Reader::classic(&key);
        match key.i16()? {
            KEY_TYPE => {
                let id = key.str_bytes("a transactional id")?;
                let transaction = value.map(|value| Transaction::read(&mut Reader::classic(&value))).transpose()?;
                Ok(TransactionRecord::State(id, transaction))
            }
            other => Ok(TransactionRecord::Unknown(other)),
        }
    }

    fn unknown_type(&self) -> Option<i16> {
        match self {
            TransactionRecord::State(..) => None,
            TransactionRecord::Unknown(key_type) => Some(*key_type),
        }
    }
}

impl Transaction {
    fn put(&self, out: &mut Writer) {
        out.i16(VALUE_VERSION);
        out.i64(self.producer.id.get());
        out.i16(self.producer.epoch.get());
        out.i32(self.timeout_ms);
        out.i8(self.state as i8);
        if self.state == TransactionState::Empty {
            // Null, as Kafka writes it.
            out.length(None);
        } else {
            out.array(self.partitions.topics(), |out, (name, indexes)| {
                out.string(name);
                out.array(indexes, |out, index| out.i32(*index));
                out.no_tags();
            });
        }
        out.i64(self.updated_ms);
        out.i64(self.started_ms);
        out.tags()
            .with(PREVIOUS_ID_TAG, self.previous_id, |out, id| out.i64(id.get()))
            .with(NEXT_ID_TAG, self.next_id, |out, id| out.i64(id.get()))
            .with(VERSION_TAG, (self.version == TransactionVersion::Two).then_some(2), Writer::i16)
            .with(LAST_EPOCH_TAG, self.last_epoch, |out, epoch| out.i16(epoch.get()))
            .with(CLIENT_TAG, self.client.as_deref(), Writer::string);
    }

    fn read(value: &mut Reader<'_>) -> Result<Self, ReadError> {
        value.version("a transaction's state", VALUE_VERSION, VALUE_VERSION)?;
        let mut transaction = Transaction {
            producer: Producer::new(value.i64()?, value.i16()?),
            timeout_ms: value.i32()?,
            state: read_state(value)?,
            partitions: read_partitions(value)?,
            updated_ms: value.i64()?,
            started_ms: value.i64()?,
            previous_id: None,
            next_id: None,
            last_epoch: None,
            version: TransactionVersion::One,
            client: None,
        };
        let id = |field: &mut Reader<'_>| field.i64().map(|id| (id >= 0).then_some(ProducerId(id)));
        value.tags(|tag, field| {
            match tag {
                PREVIOUS_ID_TAG => transaction.previous_id = id(field)?,
                NEXT_ID_TAG => transaction.next_id = id(field)?,
                VERSION_TAG if field.i16()? >= 2 => transaction.version = TransactionVersion::Two,
                LAST_EPOCH_TAG => transaction.last_epoch = Some(ProducerEpoch(field.i16()?)),
                CLIENT_TAG => transaction.client = field.nullable_str_bytes("a client")?,
                _ => {}
            }
            Ok(())
        })?;
        Ok(transaction)
    }
}

fn read_state(value: &mut Reader<'_>) -> Result<TransactionState, ReadError> {
    let number = value.i8()?;
    let state = TransactionState::ALL.into_iter().find(|state| *state as i8 == number);
    state.ok_or(ReadError::Value { field: "a transaction's status", value: number.into() })
}

fn read_partitions(value: &mut Reader<'_>) -> Result<Partitions, ReadError> {
    let mut partitions = Partitions::default();
    value.array_or_empty(|topic| {
        let (name, indexes) = (topic.str_bytes("a topic")?, topic.array_or_empty(Reader::i32)?);
        partitions.extend(indexes.into_iter().map(|index| (name.as_str(), PartitionIndex(index))));
        topic.skip_tags()
    })?;
    Ok(partitions)
}
