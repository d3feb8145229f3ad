//! A transactional producer of either version of the protocol, request by request.
//!
//! | | version 1 (KIP-98) | version 2 (KIP-890) |
//! |---|---|---|
//! | a partition or a group joins | by AddPartitionsToTxn or AddOffsetsToTxn | with its first write |
//! | the epoch rises | by InitProducerId | with every EndTxn too |

use std::collections::{HashMap, HashSet};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use kafka_protocol::messages::add_partitions_to_txn_request::AddPartitionsToTxnTopic;
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use kafka_protocol::messages::{
    AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, EndTxnRequest, GroupId, InitProducerIdRequest, ProducerId,
    TransactionalId, TxnOffsetCommitRequest,
};
use kafka_protocol::protocol::StrBytes;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::records::{BatchBuilder, Record};

use super::history::{Partition, Value};
use super::router::{Router, Target, first_error};
use crate::wire::{produce_request, topic_name};

/// The timeout of every transaction: shorter than many faults.
pub(super) const TRANSACTION_TIMEOUT: Duration = Duration::from_secs(3);
const INIT_PRODUCER_ID: i16 = 4;
const ADD_PARTITIONS_TO_TXN: i16 = 3;
const ADD_OFFSETS_TO_TXN: i16 = 3;

/// A version of the protocol of transactions, as the versions of the requests that differ.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Version {
    produce: i16,
    txn_offset_commit: i16,
    end_txn: i16,
}

impl Version {
    pub(super) const ONE: Version = Version { produce: 11, txn_offset_commit: 3, end_txn: 3 };
    pub(crate) const TWO: Version = Version { produce: 12, txn_offset_commit: 5, end_txn: 5 };
}

/// One instance of a producer.
pub(crate) struct Producer {
    transactional_id: TransactionalId,
    version: Version,
    id: ProducerId,
    epoch: i16,
    /// The next sequence of each partition in this epoch.
    sequences: HashMap<Partition, i32>,
    /// The partitions that were added to the open transaction.
    added: HashSet<Partition>,
}

impl Producer {
    /// An instance that has yet to call [`Self::init`].
    pub(crate) fn new(transactional_id: String, version: Version) -> Producer {
        let transactional_id = TransactionalId(StrBytes::from_string(transactional_id));
        let (sequences, added) = Default::default();
        Producer { transactional_id, version, id: ProducerId(-1), epoch: -1, sequences, added }
    }

    /// A new instance with the same transactional id.
    pub(crate) fn successor(&self) -> Producer {
        Producer::new(self.transactional_id.to_string(), self.version)
    }

    /// Takes the transactional id, or a new epoch if this instance has had it (KIP-360).
    pub(crate) fn init(&mut self, router: &mut Router) -> Result<(), ErrorCode> {
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(self.transactional_id.clone()))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT.as_millis() as i32)
            .with_producer_id(self.id)
            .with_producer_epoch(self.epoch);
        let answer = router.call(&self.coordinator(), (&request, INIT_PRODUCER_ID), |answer| answer.error_code)?;
        self.begin_epoch(answer.producer_id, answer.producer_epoch);
        Ok(())
    }

    /// Writes one batch, and returns its first offset if the answer has one.
    pub(super) fn send(
        &mut self,
        router: &mut Router,
        partition: Partition,
        values: &[Value],
    ) -> Result<Option<i64>, ErrorCode> {
        let timestamp = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis() as i64;
        let record = |value: &Value| Record {
            offset: 0,
            timestamp,
            key: None,
            value: Some(value.encode().into()),
            headers: Vec::new(),
        };
        self.send_records(router, partition, &values.iter().map(record).collect::<Vec<_>>())
    }

    /// The same as [`Self::send`], with any records. Their offsets are ignored.
    pub(crate) fn send_records(
        &mut self,
        router: &mut Router,
        partition: Partition,
        records: &[Record],
    ) -> Result<Option<i64>, ErrorCode> {
        if self.version == Version::ONE && self.added.insert(partition) {
            self.add(router, partition)?;
        }
        let request = produce_request(partition.topic, partition.index, self.next_batch(partition, records))
            .with_transactional_id(Some(self.transactional_id.clone()));
        let answer = router.call(&Target::Leader(partition), (&request, self.version.produce), |answer| {
            first_error(answer.responses.iter().flat_map(|it| &it.partition_responses).map(|it| it.error_code))
        })?;
        Ok(Some(answer.responses[0].partition_responses[0].base_offset).filter(|offset| *offset >= 0))
    }

    /// Adds a group's offsets to the transaction.
    pub(super) fn send_offsets(
        &self,
        router: &mut Router,
        group: &'static str,
        offsets: &[(Partition, i64)],
    ) -> Result<(), ErrorCode> {
        let group = StrBytes::from_static_str(group);
        if self.version == Version::ONE {
            let request = AddOffsetsToTxnRequest::default()
                .with_transactional_id(self.transactional_id.clone())
                .with_producer_id(self.id)
                .with_producer_epoch(self.epoch)
                .with_group_id(GroupId(group.clone()));
            router.call(&self.coordinator(), (&request, ADD_OFFSETS_TO_TXN), |answer| answer.error_code)?;
        }
        let topics = offsets.chunk_by(|(a, _), (b, _)| a.topic == b.topic).map(|offsets| {
            let partitions = offsets.iter().map(|(partition, offset)| {
                TxnOffsetCommitRequestPartition::default()
                    .with_partition_index(partition.index)
                    .with_committed_offset(*offset)
            });
            let topic = TxnOffsetCommitRequestTopic::default().with_name(topic_name(offsets[0].0.topic));
            topic.with_partitions(partitions.collect())
        });
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(self.transactional_id.clone())
            .with_producer_id(self.id)
            .with_producer_epoch(self.epoch)
            .with_group_id(GroupId(group.clone()))
            .with_topics(topics.collect());
        let answer = router.call(&Target::GroupCoordinator(group), (&request, self.version.txn_offset_commit), |it| {
            first_error(it.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code))
        });
        answer.map(drop)
    }

    /// Commits or aborts the transaction.
    pub(crate) fn end(&mut self, router: &mut Router, committed: bool) -> Result<(), ErrorCode> {
        let request = EndTxnRequest::default()
            .with_transactional_id(self.transactional_id.clone())
            .with_producer_id(self.id)
            .with_producer_epoch(self.epoch)
            .with_committed(committed);
        let answer = router.call(&self.coordinator(), (&request, self.version.end_txn), |answer| answer.error_code)?;
        self.added.clear();
        if self.version == Version::TWO {
            self.begin_epoch(answer.producer_id, answer.producer_epoch);
        }
        Ok(())
    }

    fn add(&self, router: &mut Router, partition: Partition) -> Result<(), ErrorCode> {
        let topic = AddPartitionsToTxnTopic::default().with_name(topic_name(partition.topic));
        let request = AddPartitionsToTxnRequest::default()
            .with_v3_and_below_transactional_id(self.transactional_id.clone())
            .with_v3_and_below_producer_id(self.id)
            .with_v3_and_below_producer_epoch(self.epoch)
            .with_v3_and_below_topics(vec![topic.with_partitions(vec![partition.index])]);
        let answer = router.call(&self.coordinator(), (&request, ADD_PARTITIONS_TO_TXN), |answer| {
            let results = answer.results_by_topic_v3_and_below.iter().flat_map(|it| &it.results_by_partition);
            first_error(results.map(|it| it.partition_error_code))
        });
        answer.map(drop)
    }

    fn next_batch(&mut self, partition: Partition, records: &[Record]) -> Bytes {
        let sequence = self.sequences.entry(partition).or_default();
        let mut batch = BatchBuilder::new(Codec::None).producer(self.id.0, self.epoch, *sequence).transactional(true);
        for Record { timestamp, key, value, headers, .. } in records {
            batch.append(*timestamp, key.as_deref(), value.as_deref(), headers).expect("a small record fits a batch");
        }
        *sequence += batch.records_count();
        batch.build().expect("the batch has records").freeze()
    }

    fn begin_epoch(&mut self, id: ProducerId, epoch: i16) {
        (self.id, self.epoch) = (id, epoch);
        self.sequences.clear();
        self.added.clear();
    }

    fn coordinator(&self) -> Target {
        Target::TransactionCoordinator(self.transactional_id.0.clone())
    }
}
