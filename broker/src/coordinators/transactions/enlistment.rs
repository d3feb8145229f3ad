//! Asks a transaction's coordinator before the transaction's first batch is appended to a partition (KIP-890).
//!
//! With version 2 this adds the partition to the transaction. With version 1 the producer has added it, and this checks
//! that it has.

use weir_coordinator::transaction::{MARKER_WAIT, REPLICATION_TIMEOUT};
use weir_coordinator::transaction::{Partitions, TransactionVersion};
use weir_coordinator::{Producer, TRANSACTION_STATE};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use weir_protocol::messages::{
    AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, ProducerId, StrBytes, TopicName, TransactionalId,
};
use weir_storage::log::Admission;

use super::Transactions;
use super::hanging::has_earlier;
use crate::partition::{Partition, PartitionError};

/// The partitions of one request in which a producer's transaction is not open yet.
#[derive(Debug)]
pub(crate) struct Enlistment {
    id: StrBytes,
    producer: Producer,
    version: TransactionVersion,
    partitions: Partitions,
}

impl Enlistment {
    pub(crate) fn new(id: StrBytes, producer: Producer, version: TransactionVersion) -> Self {
        Enlistment { id, producer, version, partitions: Partitions::default() }
    }

    pub(crate) fn producer(&self) -> Producer {
        self.producer
    }

    /// The admission for an append to `partition`. It counts only if [`Self::confirm`] does not refuse the partition.
    pub(crate) fn admit(&mut self, partition: &Partition) -> Result<Admission, PartitionError> {
        let admission = partition.admission(self.producer, self.version == TransactionVersion::Two)?;
        if !matches!(admission, Admission::WhileOpen) {
            self.partitions.insert(&partition.topic().name, partition.index());
        }
        Ok(admission)
    }

    /// Whether the coordinator must be asked.
    pub(crate) fn is_needed(&self) -> bool {
        !self.partitions.is_empty()
    }

    /// Asks the coordinator. Returns the partitions that it refuses, and the reason: COORDINATOR_NOT_AVAILABLE if it
    /// could not tell, or while a transaction of an earlier epoch is open in one of the partitions.
    pub(crate) async fn confirm(self, node: &Transactions) -> Result<(), (Partitions, ErrorCode)> {
        if !self.is_needed() {
            return Ok(());
        }
        let code = match self.ask(node).await {
            Ok(_) if has_earlier(node, self.producer, &self.partitions) => ErrorCode::CoordinatorNotAvailable,
            Ok(missing) if missing.is_empty() => return Ok(()),
            Ok(missing) => return Err((missing, ErrorCode::TransactionAbortable)),
            // Only coordinators say PRODUCER_FENCED.
            Err(ErrorCode::ProducerFenced) => ErrorCode::InvalidProducerEpoch,
            Err(ErrorCode::ClusterAuthorizationFailed) => ErrorCode::InvalidTxnState,
            Err(
                ErrorCode::NetworkException
                | ErrorCode::NotCoordinator
                | ErrorCode::CoordinatorLoadInProgress
                // The coordinator has yet to learn of a partition.
                | ErrorCode::UnknownTopicOrPartition
                | ErrorCode::OperationNotAttempted,
            ) => ErrorCode::CoordinatorNotAvailable,
            Err(code) => code,
        };
        Err((self.partitions, code))
    }

    /// The partitions that are not in the transaction.
    async fn ask(&self, node: &Transactions) -> Result<Partitions, ErrorCode> {
        let (transactions, holder) = (&node.coordinator, (self.id.as_str(), self.producer));
        let shard = (TRANSACTION_STATE.name, transactions.runtime().partition_of(&self.id));
        let leader = node.image().partition_by_name(shard.0, shard.1).ok_or(ErrorCode::NotCoordinator)?.leader;
        if leader != node.id {
            let (request, within) = (self.request(), MARKER_WAIT + REPLICATION_TIMEOUT);
            return self.missing(&node.ask((leader, shard), &request, within).await?);
        }
        match self.version {
            TransactionVersion::One => transactions.verify(&node.producer_ids, holder, &self.partitions).await,
            TransactionVersion::Two => transactions
                .add(&node.producer_ids, holder, &self.partitions, self.version, None)
                .await
                .map(|()| Partitions::default()),
        }
    }

    fn request(&self) -> AddPartitionsToTxnRequest {
        let topics = self.partitions.topics().map(|(name, indexes)| {
            AddPartitionsToTxnTopic::default()
                .with_name(TopicName(name.clone()))
                .with_partitions(indexes.iter().copied().collect())
        });
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(TransactionalId(self.id.clone()))
            .with_producer_id(ProducerId(self.producer.id.get()))
            .with_producer_epoch(self.producer.epoch.get())
            .with_verify_only(self.version == TransactionVersion::One)
            .with_topics(topics.collect());
        AddPartitionsToTxnRequest::default().with_transactions(vec![transaction])
    }

    fn missing(&self, response: &AddPartitionsToTxnResponse) -> Result<Partitions, ErrorCode> {
        if response.error_code != 0 {
            return Err(ErrorCode::from_code(response.error_code));
        }
        let mut confirmed = Partitions::default();
        for topic in response.results_by_transaction.iter().flat_map(|transaction| &transaction.topic_results) {
            for result in &topic.results_by_partition {
                match ErrorCode::from_code(result.partition_error_code) {
                    ErrorCode::None => confirmed.insert(&topic.name, PartitionIndex(result.partition_index)),
                    ErrorCode::TransactionAbortable => {}
                    code => return Err(code),
                }
            }
        }
        Ok(self.partitions.without(&confirmed))
    }
}
