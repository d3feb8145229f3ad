//! The requests of a transactional producer to its coordinators, in version 2 of transactions (KIP-890). Each may be repeated.

use std::collections::BTreeMap;

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicId;
use weir_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use weir_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition, TxnOffsetCommitRequestTopic,
};
use weir_protocol::messages::{
    ApiKey, EndTxnRequest, EndTxnResponse, GroupId, InitProducerIdRequest, InitProducerIdResponse, OffsetFetchRequest,
    OffsetFetchResponse, ProducerId, Request, StrBytes, TransactionalId, TxnOffsetCommitRequest,
    TxnOffsetCommitResponse,
};

use crate::cluster::topic_name;
use crate::{Client, ClientError, CoordinatorKind};

/// Time for which an abandoned transaction blocks consumers, unless another producer fences it first.
pub const TRANSACTION_TIMEOUT_MS: i32 = 60_000;

/// Offsets with their metadata, by partition.
pub type NotedOffsets = BTreeMap<i32, (i64, String)>;

/// The offsets of one consumer group in one topic, which a transaction commits together with its records.
#[derive(Clone, Copy, Debug)]
pub struct GroupTopic<'a> {
    /// The group.
    pub group: &'a str,
    /// The topic's name.
    pub topic: &'a str,
    /// Its id.
    pub topic_id: TopicId,
}

/// The next transaction of a transactional id. Every end gives the id another epoch.
#[derive(Clone, Debug)]
pub struct Transaction {
    /// That id.
    pub transactional_id: TransactionalId,
    /// The producer id of its batches.
    pub producer_id: ProducerId,
    /// Their epoch.
    pub epoch: i16,
}

impl Transaction {
    /// Takes the id from any earlier producer. At the return, that producer's last transaction has all its markers.
    pub async fn init(client: &Client, id: &str) -> Result<Self, ClientError> {
        let transactional_id = TransactionalId(text(id));
        let request = InitProducerIdRequest::default()
            .with_transactional_id(Some(transactional_id.clone()))
            .with_transaction_timeout_ms(TRANSACTION_TIMEOUT_MS);
        let code = |response: &InitProducerIdResponse| response.error_code;
        let response = ask(client, ApiKey::InitProducerId, id, &request, code).await?;
        Ok(Self { transactional_id, producer_id: response.producer_id, epoch: response.producer_epoch })
    }

    /// Adds offsets to the transaction.
    pub async fn add_offsets(
        &self,
        client: &Client,
        of: GroupTopic<'_>,
        offsets: &NotedOffsets,
    ) -> Result<(), ClientError> {
        let partitions = offsets.iter().map(|(&partition, (offset, metadata))| {
            TxnOffsetCommitRequestPartition::default()
                .with_partition_index(partition)
                .with_committed_offset(*offset)
                .with_committed_metadata(Some(text(metadata)))
        });
        let topic = TxnOffsetCommitRequestTopic::default()
            .with_name(topic_name(of.topic))
            .with_topic_id(of.topic_id)
            .with_partitions(partitions.collect());
        let request = TxnOffsetCommitRequest::default()
            .with_transactional_id(self.transactional_id.clone())
            .with_group_id(GroupId(text(of.group)))
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
            .with_topics(vec![topic]);
        let code = |response: &TxnOffsetCommitResponse| {
            first_error(response.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code))
        };
        ask(client, ApiKey::TxnOffsetCommit, of.group, &request, code).await.map(drop)
    }

    /// Commits, and returns the next transaction. After an error the outcome is unknown.
    pub async fn commit(&self, client: &Client) -> Result<Self, ClientError> {
        let transactional_id = self.transactional_id.clone();
        let request = EndTxnRequest::default()
            .with_transactional_id(transactional_id.clone())
            .with_producer_id(self.producer_id)
            .with_producer_epoch(self.epoch)
            .with_committed(true);
        let code = |response: &EndTxnResponse| response.error_code;
        let response = ask(client, ApiKey::EndTxn, &transactional_id, &request, code).await?;
        Ok(Self { transactional_id, producer_id: response.producer_id, epoch: response.producer_epoch })
    }
}

impl GroupTopic<'_> {
    /// The committed offsets of these partitions. If they must be `stable`, it waits for transactions that would change them.
    pub async fn offsets(
        self,
        client: &Client,
        partitions: Vec<i32>,
        stable: bool,
    ) -> Result<NotedOffsets, ClientError> {
        let topic = OffsetFetchRequestTopics::default()
            .with_name(topic_name(self.topic))
            .with_topic_id(self.topic_id)
            .with_partition_indexes(partitions);
        let group =
            OffsetFetchRequestGroup::default().with_group_id(GroupId(text(self.group))).with_topics(Some(vec![topic]));
        let request = OffsetFetchRequest::default().with_require_stable(stable).with_groups(vec![group]);
        let code = |response: &OffsetFetchResponse| {
            let partitions = response.groups.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions);
            first_error(response.groups.iter().map(|it| it.error_code).chain(partitions.map(|it| it.error_code)))
        };
        let response = ask(client, ApiKey::OffsetFetch, self.group, &request, code).await?;
        let mut offsets = NotedOffsets::new();
        for it in response.groups.iter().flat_map(|it| &it.topics).flat_map(|it| &it.partitions) {
            if it.committed_offset >= 0 {
                let metadata = it.metadata.as_deref().unwrap_or_default().to_owned();
                offsets.insert(it.partition_index, (it.committed_offset, metadata));
            }
        }
        Ok(offsets)
    }
}

async fn ask<R: Request>(
    client: &Client,
    api: ApiKey,
    key: &str,
    request: &R,
    code: fn(&R::Response) -> i16,
) -> Result<R::Response, ClientError> {
    let (kind, noun) = match api {
        ApiKey::InitProducerId | ApiKey::EndTxn => (CoordinatorKind::Transaction, "transactional id"),
        _ => (CoordinatorKind::Group, "group"),
    };
    let code = |response: &R::Response| ErrorCode::from_code(code(response));
    let response = client.ask_coordinator(kind, key, request, code).await?;
    match code(&response) {
        ErrorCode::None => Ok(response),
        code => {
            let subject = format!("{noun} {key}");
            Err(ClientError::Refused { address: client.bootstrap_address(), api, subject, code, message: None })
        }
    }
}

fn first_error(mut codes: impl Iterator<Item = i16>) -> i16 {
    codes.find(|code| *code != 0).unwrap_or(0)
}

fn text(text: &str) -> StrBytes {
    StrBytes::from_string(text.to_owned())
}
