//! AddPartitionsToTxn (24), AddOffsetsToTxn (25) and EndTxn (26): the requests that change a transaction.
//!
//! A producer's requests run one at a time on their connection, so that an abort cannot overtake an addition that waits
//! for markers.

use weir_controller::decide::is_of_another_cluster;
use weir_coordinator::transaction::shard::End;
use weir_coordinator::transaction::{LATE_REQUEST, Partitions, TransactionVersion};
use weir_coordinator::{CONSUMER_OFFSETS, Producer};
use weir_protocol::answer::Answer;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::add_partitions_to_txn_request::{AddPartitionsToTxnTopic, AddPartitionsToTxnTransaction};
use weir_protocol::messages::add_partitions_to_txn_response::{
    AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
};
use weir_protocol::messages::{
    AddOffsetsToTxnRequest, AddOffsetsToTxnResponse, AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
    EndTxnRequest, EndTxnResponse, ProducerId,
};

use crate::api::call::Call;
use crate::api::topics::names::is_internal;
use crate::net::{Dispatch, Response};
use crate::security::{Operation, Resource};

/// First version of all three whose clients know PRODUCER_FENCED.
const FIRST_WITH_PRODUCER_FENCED: i16 = 2;
/// First version of AddPartitionsToTxn that brokers send, for several transactions.
const FIRST_ADDITION_BY_BROKERS: i16 = 4;
/// First version of EndTxn that raises the epoch.
const FIRST_END_OF_VERSION_2: i16 = 5;

/// Runs `answer` before any later request of the connection. It returns `None` for a [late](LATE_REQUEST) request.
pub(super) fn in_order<M, F>(call: Call, answer: impl FnOnce(Call) -> F + 'static) -> Dispatch
where
    M: Answer,
    F: Future<Output = Option<M>>,
{
    let turn = call.connection.hold_later_requests();
    Dispatch::Waiting(Box::pin(async move {
        let message = answer(call.clone()).await;
        drop(turn);
        let Some(message) = message else {
            tracing::info!(
                peer = %call.connection.peer_address, api = ?call.header.api_key,
                "a transaction's request is ignored and its connection is closed: the producer uses a newer connection"
            );
            return Response::close();
        };
        call.reply(&message)
    }))
}

pub(in crate::api) fn add_partitions(call: Call, request: AddPartitionsToTxnRequest) -> Dispatch {
    let response = AddPartitionsToTxnResponse::default();
    if call.version() < FIRST_ADDITION_BY_BROKERS {
        let transaction = AddPartitionsToTxnTransaction::default()
            .with_transactional_id(request.v3_and_below_transactional_id)
            .with_producer_id(request.v3_and_below_producer_id)
            .with_producer_epoch(request.v3_and_below_producer_epoch)
            .with_topics(request.v3_and_below_topics);
        return in_order(call, async move |call| {
            Some(response.with_results_by_topic_v3_and_below(add(&call, &transaction).await?))
        });
    }
    if let Err(code) = call.authorise(Operation::ClusterAction, Resource::Cluster) {
        return call.ready(&response.with_error_code(code.code()));
    }
    call.later(async move |call| {
        let mut results = Vec::with_capacity(request.transactions.len());
        for transaction in request.transactions {
            let topics = add(&call, &transaction).await.unwrap_or_default();
            let result = AddPartitionsToTxnResult::default().with_topic_results(topics);
            results.push(result.with_transactional_id(transaction.transactional_id));
        }
        response.with_results_by_transaction(results)
    })
}

/// Adds all partitions of one transaction or none, or verifies them. Returns `None` if a producer's request is late.
async fn add(call: &Call, request: &AddPartitionsToTxnTransaction) -> Option<Vec<AddPartitionsToTxnTopicResult>> {
    let (topics, image) = (&request.topics, call.image());
    let version = TransactionVersion::of_request(call.version(), FIRST_ADDITION_BY_BROKERS);
    // A broker that asks has checked the producer's rights.
    let is_from_producer = version == TransactionVersion::One;
    if is_from_producer
        && let Err(code) = call.authorise(Operation::Write, Resource::TransactionalId(&request.transactional_id))
    {
        return Some(results(topics, |_, _| code));
    }
    let may_write =
        |topic: &str| !is_internal(topic) && call.authorise(Operation::Write, Resource::Topic(topic)).is_ok();
    let refusal = |topic: &str, index| match image.partition_by_name(topic, index) {
        _ if is_from_producer && !may_write(topic) => Some(ErrorCode::TopicAuthorizationFailed),
        None => Some(ErrorCode::UnknownTopicOrPartition),
        Some(_) => None,
    };
    let named =
        topics.iter().flat_map(|it| it.partitions.iter().map(|index| (it.name.as_str(), PartitionIndex(*index))));
    if named.clone().any(|(topic, index)| refusal(topic, index).is_some()) {
        let code = |topic: &str, index| refusal(topic, index).unwrap_or(ErrorCode::OperationNotAttempted);
        return Some(results(topics, code));
    }
    let (broker, partitions) = (&call.node, named.collect());
    let holder = (request.transactional_id.as_str(), Producer::new(request.producer_id.0, request.producer_epoch));
    let missing = if request.verify_only {
        broker.transactions.coordinator.verify(&broker.transactions.producer_ids, holder, &partitions).await
    } else {
        broker
            .transactions
            .coordinator
            .add(&broker.transactions.producer_ids, holder, &partitions, version, Some(call.connection.id))
            .await
            .map(|()| Partitions::default())
    };
    if matches!(missing, Err(LATE_REQUEST)) {
        return None;
    }
    Some(results(topics, |topic, index| match &missing {
        Ok(missing) if missing.contains(topic, index) => ErrorCode::TransactionAbortable,
        Ok(_) => ErrorCode::None,
        Err(code) => known_to_client(call, FIRST_WITH_PRODUCER_FENCED, *code),
    }))
}

fn results(
    topics: &[AddPartitionsToTxnTopic],
    code: impl Fn(&str, PartitionIndex) -> ErrorCode,
) -> Vec<AddPartitionsToTxnTopicResult> {
    let of_topic = |topic: &AddPartitionsToTxnTopic| {
        let partitions = topic.partitions.iter().map(|index| {
            AddPartitionsToTxnPartitionResult::default()
                .with_partition_index(*index)
                .with_partition_error_code(code(&topic.name, PartitionIndex(*index)).code())
        });
        AddPartitionsToTxnTopicResult::default()
            .with_name(topic.name.clone())
            .with_results_by_partition(partitions.collect())
    };
    topics.iter().map(of_topic).collect()
}

pub(in crate::api) fn add_offsets(call: Call, request: AddOffsetsToTxnRequest) -> Dispatch {
    in_order(call, async move |call| {
        let code = add_group(&call, &request).await.err().unwrap_or(ErrorCode::None);
        let code = known_to_client(&call, FIRST_WITH_PRODUCER_FENCED, code);
        (code != LATE_REQUEST).then(|| AddOffsetsToTxnResponse::default().with_error_code(code.code()))
    })
}

/// Adds the partition that holds the group's offsets.
async fn add_group(call: &Call, request: &AddOffsetsToTxnRequest) -> Result<(), ErrorCode> {
    call.authorise(Operation::Write, Resource::TransactionalId(&request.transactional_id))?;
    call.authorise(Operation::Read, Resource::Group(&request.group_id))?;
    let (broker, topic) = (&call.node, CONSUMER_OFFSETS.name);
    // The group's partition is known only once the topic exists.
    if call.image().topic_by_name(topic).is_none() {
        broker.create_automatically(vec![topic.to_owned()]).await;
        call.image().topic_by_name(topic).ok_or(ErrorCode::CoordinatorLoadInProgress)?;
    }
    let partitions = Partitions::from_iter([(topic, broker.groups.runtime().partition_of(&request.group_id))]);
    let holder = (request.transactional_id.as_str(), Producer::new(request.producer_id.0, request.producer_epoch));
    broker
        .transactions
        .coordinator
        .add(&broker.transactions.producer_ids, holder, &partitions, TransactionVersion::One, Some(call.connection.id))
        .await
}

pub(in crate::api) fn end(call: Call, request: EndTxnRequest) -> Dispatch {
    let refused = |call: &Call, code| {
        EndTxnResponse::default().with_error_code(known_to_client(call, FIRST_WITH_PRODUCER_FENCED, code).code())
    };
    if let Err(code) = call.authorise(Operation::Write, Resource::TransactionalId(&request.transactional_id)) {
        return call.ready(&refused(&call, code));
    }
    in_order(call, async move |call| {
        let end = End {
            id: &request.transactional_id,
            producer: Producer::new(request.producer_id.0, request.producer_epoch),
            committed: request.committed,
            version: TransactionVersion::of_request(call.version(), FIRST_END_OF_VERSION_2),
        };
        let transactions = &call.node.transactions;
        Some(match transactions.coordinator.end(&transactions.producer_ids, end, Some(call.connection.id)).await {
            Err(LATE_REQUEST) => return None,
            Ok(_) if end.version == TransactionVersion::One => EndTxnResponse::default(),
            Ok(next) => EndTxnResponse::default()
                .with_producer_id(ProducerId(next.id.get()))
                .with_producer_epoch(next.epoch.get()),
            // After a move, Flink commits the transactions in its savepoint again. It goes on only if it is fenced.
            Err(ErrorCode::InvalidProducerIdMapping) if is_of_another_cluster(&call.image(), end.producer.id) => {
                refused(&call, ErrorCode::ProducerFenced)
            }
            Err(code) => refused(&call, code),
        })
    })
}

/// Replaces PRODUCER_FENCED for clients that do not know it (KIP-588).
pub(super) fn known_to_client(call: &Call, first_with_producer_fenced: i16, code: ErrorCode) -> ErrorCode {
    match code {
        ErrorCode::ProducerFenced if call.version() < first_with_producer_fenced => ErrorCode::InvalidProducerEpoch,
        other => other,
    }
}
