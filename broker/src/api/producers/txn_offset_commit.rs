//! TxnOffsetCommit (28): stores a group's offsets as a part of a transaction. They count once it commits (KIP-447).
//! Requests name topics by name up to v5 and by id from v6 on (KIP-1319).

use weir_coordinator::group::refused_commit;
use weir_coordinator::transaction::TransactionVersion;
use weir_coordinator::{CONSUMER_OFFSETS, Producer, Reply};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use weir_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic,
};
use weir_protocol::messages::{
    OffsetCommitRequest, OffsetCommitResponse, TxnOffsetCommitRequest, TxnOffsetCommitResponse,
};

use crate::api::call::Call;
use crate::api::consumers::offset_commit::{joined, refuse_unknown};
use crate::coordinators::transactions::Enlistment;
use crate::net::Dispatch;
use crate::partition::Placement;
use crate::security::{Operation, Resource};

/// First version whose clients know COORDINATOR_LOAD_IN_PROGRESS (KAFKA-7296).
const FIRST_WITH_LOAD_IN_PROGRESS: i16 = 2;
/// First version whose clients know TRANSACTION_ABORTABLE.
const FIRST_WITH_ABORTABLE: i16 = 4;
/// First version whose clients send no AddOffsetsToTxn.
const FIRST_OF_VERSION_2: i16 = 5;
/// First version in which topics have ids and no names, and whose clients know GROUP_ID_NOT_FOUND and
/// STALE_MEMBER_EPOCH.
const FIRST_WITH_TOPIC_IDS: i16 = 6;

pub(in crate::api) fn handle(call: Call, request: TxnOffsetCommitRequest) -> Dispatch {
    let authorised = call
        .authorise(Operation::Write, Resource::TransactionalId(&request.transactional_id))
        .and_then(|()| call.authorise(Operation::Read, Resource::Group(&request.group_id)));
    let producer = Producer::new(request.producer_id.0, request.producer_epoch);
    let version = TransactionVersion::of_request(call.version(), FIRST_OF_VERSION_2);
    let enlistment = Enlistment::new(request.transactional_id.0.clone(), producer, version);
    let mut commit = as_offset_commit(request);
    let refused = refuse_unknown(&call, authorised, call.version() >= FIRST_WITH_TOPIC_IDS, &mut commit);
    if commit.topics.is_empty() {
        return call.ready(&answer(&call, joined(refused, OffsetCommitResponse::default())));
    }
    let turn = call.connection.hold_later_requests();
    call.later(async move |call| {
        let reply = append(&call, enlistment, &commit).await;
        drop(turn);
        answer(&call, joined(refused, reply.unwrap_or_else(|code| Reply::Ready(refused_commit(&commit, code))).await))
    })
}

async fn append(
    call: &Call,
    mut enlistment: Enlistment,
    commit: &OffsetCommitRequest,
) -> Result<Reply<OffsetCommitResponse>, ErrorCode> {
    let (broker, producer) = (&call.node, enlistment.producer());
    let index: PartitionIndex = broker.groups.partition_for_transaction(&commit.group_id)?;
    let Placement::Local(partition) = broker.partitions.find(&call.image(), CONSUMER_OFFSETS.name, index) else {
        return Err(ErrorCode::NotCoordinator);
    };
    let admission = enlistment.admit(&partition).map_err(|_| ErrorCode::NotCoordinator)?;
    enlistment.confirm(&broker.transactions).await.map_err(|(_, code)| match code {
        ErrorCode::TransactionAbortable if call.version() < FIRST_WITH_ABORTABLE => ErrorCode::InvalidTxnState,
        // The client is to try again here: it is not the group's coordinator that is missing.
        ErrorCode::CoordinatorNotAvailable => ErrorCode::CoordinatorLoadInProgress,
        ErrorCode::ConcurrentTransactions if call.version() < FIRST_OF_VERSION_2 => {
            ErrorCode::CoordinatorLoadInProgress
        }
        other => other,
    })?;
    Ok(broker.groups.commit_in_transaction(commit, producer, admission))
}

/// The same offsets as an OffsetCommit, whose checks and records they share.
fn as_offset_commit(request: TxnOffsetCommitRequest) -> OffsetCommitRequest {
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|partition| {
            OffsetCommitRequestPartition::default()
                .with_partition_index(partition.partition_index)
                .with_committed_offset(partition.committed_offset)
                .with_committed_leader_epoch(partition.committed_leader_epoch)
                .with_committed_metadata(partition.committed_metadata)
        });
        OffsetCommitRequestTopic::default()
            .with_name(topic.name)
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions.collect())
    });
    OffsetCommitRequest::default()
        .with_group_id(request.group_id)
        .with_generation_id_or_member_epoch(request.generation_id)
        .with_member_id(request.member_id)
        .with_group_instance_id(request.group_instance_id)
        .with_topics(topics.collect())
}

/// The answer, in the error codes that the client knows.
fn answer(call: &Call, committed: OffsetCommitResponse) -> TxnOffsetCommitResponse {
    let known = |code: i16| match ErrorCode::from_code(code) {
        ErrorCode::CoordinatorLoadInProgress if call.version() < FIRST_WITH_LOAD_IN_PROGRESS => {
            ErrorCode::CoordinatorNotAvailable.code()
        }
        ErrorCode::GroupIdNotFound | ErrorCode::StaleMemberEpoch if call.version() < FIRST_WITH_TOPIC_IDS => {
            ErrorCode::IllegalGeneration.code()
        }
        _ => code,
    };
    let topics = committed.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.iter().map(|partition| {
            TxnOffsetCommitResponsePartition::default()
                .with_partition_index(partition.partition_index)
                .with_error_code(known(partition.error_code))
        });
        TxnOffsetCommitResponseTopic::default()
            .with_name(topic.name)
            .with_topic_id(topic.topic_id)
            .with_partitions(partitions.collect())
    });
    TxnOffsetCommitResponse::default().with_topics(topics.collect())
}
