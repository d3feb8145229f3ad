//! The requests to the transaction and group coordinators, in version 2 of transactions. Each may be repeated.

use std::collections::BTreeMap;
use std::fmt::Display;

use weir_admin::failure::reason;
use weir_client::{Client, CoordinatorKind};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use weir_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use weir_protocol::messages::{
    EndTxnRequest, EndTxnResponse, GroupId, InitProducerIdRequest, InitProducerIdResponse, OffsetFetchRequest,
    OffsetFetchResponse, ProducerId, Request, StrBytes, TopicName, TransactionalId, TxnOffsetCommitRequest,
    TxnOffsetCommitResponse,
};

use super::client_with;
use crate::halt::Halt;
use crate::job::{Definition, Job};

/// Time for which an abandoned transaction blocks the target's consumers, unless another run fences it first.
const TRANSACTION_TIMEOUT_MS: i32 = 60_000;

/// The holder of a transactional id. Every end of a transaction gives it another epoch.
pub(super) struct Producer {
    pub(super) transactional_id: TransactionalId,
    pub(super) id: ProducerId,
    pub(super) epoch: i16,
}

/// The group whose offsets carry the receipts. It has no members.
pub(crate) fn receipt_group(definition: &Definition) -> String {
    format!("{}/{}", definition.group(), definition.id)
}

pub(super) struct Coordinators<'a> {
    definition: &'a Definition,
    client: Client,
    group: String,
}

impl<'a> Coordinators<'a> {
    pub(super) fn new(job: &'a Job) -> Self {
        let client = client_with(job.node.host.own_client());
        Self { definition: &job.definition, client, group: receipt_group(&job.definition) }
    }

    /// Takes the id from any earlier producer. At the return, that producer's last transaction has all its markers.
    pub(super) async fn init(&self, id: &str) -> Result<Producer, Halt> {
        let transactional_id = TransactionalId(text(id));
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(transactional_id.clone()))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT_MS);
        let code = |response: &InitProducerIdResponse| response.error_code;
        let response = self.ask(CoordinatorKind::Transaction, id, &request, code).await?;
        Ok(Producer { transactional_id, id: response.producer_id, epoch: response.producer_epoch })
    }

    /// Adds offsets of the source topic to the transaction. The first carries `receipt`.
    pub(super) async fn add_receipt(
        &self,
        producer: &Producer,
        offsets: &BTreeMap<i32, i64>,
        receipt: &str,
    ) -> Result<(), Halt> {
        let partitions = offsets.iter().enumerate().map(|(index, (&partition, &offset))| {
            TxnOffsetCommitRequestPartition::default()
                .with_partition_index(partition)
                .with_committed_offset(offset)
                .with_committed_metadata(Some(text(if index == 0 { receipt } else { "" })))
        });
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(TopicName(text(&self.definition.topic)))
            .with_topic_id(self.definition.topic_id)
            .with_partitions(partitions.collect());
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(producer.transactional_id.clone())
            .with_group_id(GroupId(text(&self.group)))
            .with_producer_id(producer.id)
            .with_producer_epoch(producer.epoch)
            .with_topics(vec![topic]);
        let code = |response: &TxnOffsetCommitResponse| {
            first_error(response.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code))
        };
        self.ask(CoordinatorKind::Group, &self.group, &request, code).await.map(drop)
    }

    /// Returns the producer of the next transaction. After an error the outcome is unknown.
    pub(super) async fn commit(&self, producer: &Producer) -> Result<Producer, Halt> {
        let transactional_id = producer.transactional_id.clone();
        let request = EndTxnRequest::default()
            .with_transactional_id(transactional_id.clone())
            .with_producer_id(producer.id)
            .with_producer_epoch(producer.epoch)
            .with_committed(true);
        let code = |response: &EndTxnResponse| response.error_code;
        let response = self.ask(CoordinatorKind::Transaction, &transactional_id, &request, code).await?;
        Ok(Producer { transactional_id, id: response.producer_id, epoch: response.producer_epoch })
    }

    /// Returns the metadata of a partition's offset, once no transaction is about to change it. `None` without an offset.
    pub(super) async fn receipt(&self, partition: i32) -> Result<Option<String>, Halt> {
        let topic = OffsetFetchRequestTopics::default()
            .with_name(TopicName(text(&self.definition.topic)))
            .with_topic_id(self.definition.topic_id)
            .with_partition_indexes(vec![partition]);
        let group =
            OffsetFetchRequestGroup::default().with_group_id(GroupId(text(&self.group))).with_topics(Some(vec![topic]));
        let request = OffsetFetchRequest::default().with_require_stable(true).with_groups(vec![group]);
        let code = |response: &OffsetFetchResponse| {
            let partitions = response.groups.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions);
            first_error(response.groups.iter().map(|it| it.error_code).chain(partitions.map(|it| it.error_code)))
        };
        let response = self.ask(CoordinatorKind::Group, &self.group, &request, code).await?;
        let found = response.groups.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions).next();
        Ok(found.filter(|it| it.committed_offset >= 0).map(|it| it.metadata.as_deref().unwrap_or_default().to_owned()))
    }

    async fn ask<R: Request>(
        &self,
        kind: CoordinatorKind,
        key: &str,
        request: &R,
        code: fn(&R::Response) -> i16,
    ) -> Result<R::Response, Halt> {
        let code = |response: &R::Response| ErrorCode::from_code(code(response));
        let response = self.client.ask_coordinator(kind, key, request, code).await;
        let response = response.map_err(|error| failed(reason(&error), error.code()))?;
        match code(&response) {
            ErrorCode::None => Ok(response),
            code => Err(failed(code.name(), Some(code))),
        }
    }
}

/// The halt after a failed request of a transaction.
pub(super) fn failed(cause: impl Display, code: Option<ErrorCode>) -> Halt {
    let next = match code {
        Some(ErrorCode::ProducerFenced | ErrorCode::InvalidProducerEpoch | ErrorCode::InvalidTxnState) => {
            "wait a moment: it was aborted by another node, an operator or its timeout".to_owned()
        }
        Some(ErrorCode::InvalidTransactionTimeout) => {
            format!("raise transaction.max.timeout.ms to {TRANSACTION_TIMEOUT_MS}")
        }
        _ => "see `weir health`".to_owned(),
    };
    Halt::wait(format_args!("a transaction has failed ({cause})"), next)
}

fn first_error(mut codes: impl Iterator<Item = i16>) -> i16 {
    codes.find(|code| *code != 0).unwrap_or(0)
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
