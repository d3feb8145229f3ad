//! InitProducerId (22): a new producer id, or a new epoch for a transactional id (KIP-98, KIP-360).

use weir_coordinator::Producer;
use weir_coordinator::transaction::ProducerIdSource;
use weir_coordinator::transaction::is_offered;
use weir_coordinator::transaction::shard::Init;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::{InitProducerIdRequest, InitProducerIdResponse, ProducerId};

use super::transactions::{in_order, known_to_client};
use crate::api::call::Call;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

/// First version whose clients know PRODUCER_FENCED.
const FIRST_WITH_PRODUCER_FENCED: i16 = 4;
/// Most characters of a client id that are stored with a transactional id.
const MAX_CLIENT_ID_CHARS: usize = 100;

pub(in crate::api) fn handle(call: Call, request: InitProducerIdRequest) -> Dispatch {
    let authorised = match &request.transactional_id {
        Some(id) => call.authorise(Operation::Write, Resource::TransactionalId(id)),
        // A client that may write to some topic may do so idempotently.
        None if call.may(Operation::IdempotentWrite, Resource::Cluster) => Ok(()),
        None => call.authorise(Operation::Write, Resource::AnyTopic).map_err(|_| Resource::Cluster.refusal()),
    };
    if let Err(code) = authorised {
        return call.ready(&failed(code));
    }
    if request.transactional_id.is_some() {
        return in_order(call, async move |call| {
            Some(match transactional(&call, &request).await {
                Ok(producer) => fresh(producer.id.get()).with_producer_epoch(producer.epoch.get()),
                Err(code) => failed(known_to_client(&call, FIRST_WITH_PRODUCER_FENCED, code)),
            })
        });
    }
    if let Some(id) = call.node.transactions.producer_ids.take() {
        return call.ready(&fresh(id.get()));
    }
    call.later(async move |call| match call.node.transactions.producer_ids.unused_id().await {
        Ok(id) => fresh(id.get()),
        Err(code) => failed(code),
    })
}

async fn transactional(call: &Call, request: &InitProducerIdRequest) -> Result<Producer, ErrorCode> {
    let current = match (request.producer_id.0, request.producer_epoch) {
        (-1, -1) => None,
        (-1, _) | (_, -1) => return Err(ErrorCode::InvalidRequest),
        (id, epoch) => Some(Producer::new(id, epoch)),
    };
    if !is_offered(&call.image()) {
        // Final for every client.
        return Err(ErrorCode::UnsupportedVersion);
    }
    let client_id = call.header.client_id.as_deref().unwrap_or_default();
    let client = format!("{client_id:.MAX_CLIENT_ID_CHARS$} at {}", call.connection.peer_address.ip());
    let id = request.transactional_id.as_ref().map_or("", |id| id.as_str());
    let init = Init { id, timeout_ms: request.transaction_timeout_ms, current, client: &client };
    call.node.transactions.coordinator.init(&call.node.transactions.producer_ids, init).await
}

/// Answers with a new id. An idempotent producer that asks again gets one too, whatever epoch it had, as in Kafka.
fn fresh(id: i64) -> InitProducerIdResponse {
    InitProducerIdResponse::default().with_producer_id(ProducerId(id)).with_producer_epoch(0)
}

fn failed(code: ErrorCode) -> InitProducerIdResponse {
    InitProducerIdResponse::default()
        .with_error_code(code.code())
        .with_producer_id(ProducerId(-1))
        .with_producer_epoch(-1)
}
