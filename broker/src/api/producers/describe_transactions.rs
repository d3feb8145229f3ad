//! DescribeTransactions (65) and ListTransactions (66): the transactional ids that this broker coordinates (KIP-664).

use ahash::AHashSet;
use weir_coordinator::group::TopicPattern;
use weir_coordinator::transaction::{Transaction, TransactionState};
use weir_private::numbers::{OPEN_TRANSACTIONS_TAG, TRANSACTION_CLIENT_TAG};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::messages::describe_transactions_response::{self, TopicData};
use weir_protocol::messages::{
    DescribeTransactionsRequest, DescribeTransactionsResponse, ListTransactionsRequest, ListTransactionsResponse,
    ProducerId, StrBytes, TopicName, TransactionalId, list_transactions_response,
};

use crate::api::call::Call;
use crate::coordinators::transactions;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

pub(in crate::api) fn describe(call: Call, request: DescribeTransactionsRequest) -> Dispatch {
    let with_client = request.unknown_tagged_fields.contains_key(&TRANSACTION_CLIENT_TAG);
    // An id that is named many times is answered once: the answer for one can be large.
    let mut named = AHashSet::new();
    let states = request.transactional_ids.iter().filter(|id| named.insert(*id)).map(|id| {
        let authorised = call.authorise(Operation::Describe, Resource::TransactionalId(id));
        let state = match authorised.and_then(|()| call.node.transactions.coordinator.describe(id)) {
            Ok(transaction) => described(&call, transaction, with_client),
            Err(code) => describe_transactions_response::TransactionState::default().with_error_code(code.code()),
        };
        state.with_transactional_id(id.clone())
    });
    call.ready(&DescribeTransactionsResponse::default().with_transaction_states(states.collect()))
}

fn described(
    call: &Call,
    transaction: Transaction,
    with_client: bool,
) -> describe_transactions_response::TransactionState {
    let topics = transaction.partitions.topics();
    let topics = topics.filter(|(name, _)| call.may(Operation::Describe, Resource::Topic(name)));
    let topics = topics.map(|(name, indexes)| {
        TopicData::default().with_topic(TopicName(name.clone())).with_partitions(indexes.iter().copied().collect())
    });
    let mut state = describe_transactions_response::TransactionState::default()
        .with_transaction_state(StrBytes::from_static_str(transaction.state.name()))
        .with_transaction_timeout_ms(transaction.timeout_ms)
        .with_transaction_start_time_ms(transaction.started_ms)
        .with_producer_id(ProducerId(transaction.producer.id.get()))
        .with_producer_epoch(transaction.producer.epoch.get())
        .with_topics(topics.collect());
    if let Some(client) = transaction.client.filter(|_| with_client) {
        state.unknown_tagged_fields.insert(TRANSACTION_CLIENT_TAG, client.into_bytes());
    }
    state
}

pub(in crate::api) fn list(call: Call, request: ListTransactionsRequest) -> Dispatch {
    if let Some(question) = request.unknown_tagged_fields.get(&OPEN_TRANSACTIONS_TAG) {
        return claims(call, question);
    }
    let unknown = request.state_filters.iter().filter(|name| !TransactionState::is_name(name));
    let response = ListTransactionsResponse::default();
    call.ready(&match listed(&call, &request) {
        Ok(states) => response.with_transaction_states(states).with_unknown_state_filters(unknown.cloned().collect()),
        Err(code) => response.with_error_code(code.code()),
    })
}

/// Answers another broker that looks for hanging transactions.
fn claims(call: Call, question: &[u8]) -> Dispatch {
    let mut response = ListTransactionsResponse::default();
    if !call.allows(Operation::ClusterAction, Resource::Cluster) {
        return call.ready(&response.with_error_code(ErrorCode::ClusterAuthorizationFailed.code()));
    }
    let Ok(question) = serde_json::from_slice(question) else {
        return call.ready(&response.with_error_code(ErrorCode::InvalidRequest.code()));
    };
    call.later(async move |call| {
        let claims = serde_json::to_vec(&transactions::claims(&call.node.transactions, &question).await);
        response.unknown_tagged_fields.extend(claims.map(|claims| (OPEN_TRANSACTIONS_TAG, claims.into())));
        response
    })
}

fn listed(
    call: &Call,
    request: &ListTransactionsRequest,
) -> Result<Vec<list_transactions_response::TransactionState>, ErrorCode> {
    let pattern = request.transactional_id_pattern.as_deref().filter(|pattern| !pattern.is_empty());
    let pattern = pattern.map(TopicPattern::new).transpose().map_err(|_| ErrorCode::InvalidRegularExpression)?;
    let states: AHashSet<&str> = request.state_filters.iter().map(StrBytes::as_str).collect();
    let producers: AHashSet<i64> = request.producer_id_filters.iter().map(|id| id.0).collect();
    let (now_ms, mut listed) = (call.now_ms(), Vec::new());
    call.node.transactions.coordinator.for_each(|id, transaction| {
        if (states.is_empty() || states.contains(transaction.state.name()))
            && (producers.is_empty() || producers.contains(&transaction.producer.id.get()))
            && (request.duration_filter < 0 || now_ms.saturating_sub(transaction.started_ms) > request.duration_filter)
        {
            let state = list_transactions_response::TransactionState::default()
                .with_transactional_id(TransactionalId(StrBytes::from_string(id.to_owned())))
                .with_producer_id(ProducerId(transaction.producer.id.get()))
                .with_transaction_state(StrBytes::from_static_str(transaction.state.name()));
            listed.push(state);
        }
    })?;
    // No shard is locked any more.
    listed.retain(|state| {
        pattern.as_ref().is_none_or(|pattern| pattern.matches(&state.transactional_id))
            && call.may(Operation::Describe, Resource::TransactionalId(&state.transactional_id))
    });
    Ok(listed)
}
