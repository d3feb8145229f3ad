//! Transactions as an administrator sees them: ListTransactions, DescribeTransactions, DescribeProducers (KIP-664),
//! and their abort.

use futures_util::future::BoxFuture;
use weir_private::numbers::TRANSACTION_CLIENT_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, TopicPartition};
use weir_protocol::messages::describe_producers_request::TopicRequest;
use weir_protocol::messages::describe_producers_response::ProducerState;
use weir_protocol::messages::describe_transactions_response::TransactionState;
use weir_protocol::messages::{
    ApiKey, DescribeProducersRequest, DescribeTransactionsRequest, DescribeTransactionsResponse, InitProducerIdRequest,
    InitProducerIdResponse, ListTransactionsRequest, StrBytes, TransactionalId,
};

use crate::cluster::by_topic;
use crate::{Admin, ClientError, CoordinatorKind};
use bytes::Bytes;
use futures_util::future::try_join_all;

/// The states in which a transaction keeps readers of committed records waiting.
const UNFINISHED: [&str; 3] = ["Ongoing", "PrepareCommit", "PrepareAbort"];
/// Most transactional ids in one DescribeTransactions.
const IDS_PER_REQUEST: usize = 1_000;

/// A transactional id and its last transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionDescription {
    /// The transactional id.
    pub id: String,
    /// Its state by Kafka's name, such as `Ongoing`.
    pub state: String,
    /// The id of its producer.
    pub producer_id: i64,
    /// The epoch of its producer.
    pub producer_epoch: i16,
    /// Client id and host of its producer; only Weir tells them.
    pub client: Option<String>,
    /// Time when the last transaction began, in milliseconds since 1970.
    pub started_ms: Option<i64>,
    /// Time after its start at which a transaction is aborted.
    pub timeout_ms: i32,
    /// The partitions of the transaction, until it is finished.
    pub partitions: Vec<TopicPartition>,
}

impl TransactionDescription {
    /// Whether the transaction keeps readers of committed records waiting.
    pub fn is_unfinished(&self) -> bool {
        UNFINISHED.contains(&self.state.as_str())
    }

    fn new(state: TransactionState) -> Self {
        let client = state.unknown_tagged_fields.get(&TRANSACTION_CLIENT_TAG);
        let partitions = state
            .topics
            .iter()
            .flat_map(|it| it.partitions.iter().map(|index| TopicPartition::new(&**it.topic, *index)));
        TransactionDescription {
            id: state.transactional_id.to_string(),
            state: state.transaction_state.to_string(),
            producer_id: state.producer_id.0,
            producer_epoch: state.producer_epoch,
            client: client.map(|client| String::from_utf8_lossy(client).into_owned()),
            started_ms: Some(state.transaction_start_time_ms).filter(|time_ms| *time_ms >= 0),
            timeout_ms: state.transaction_timeout_ms,
            partitions: partitions.collect(),
        }
    }
}

impl Admin {
    /// The unfinished transactions of all brokers, or with `all` every transactional id, in the order of the ids. Fails
    /// unless all brokers answer.
    pub fn list_transactions(&self, all: bool) -> BoxFuture<'_, Result<Vec<TransactionDescription>, ClientError>> {
        Box::pin(async move {
            let once = async || {
                let metadata = self.client().refresh(Some(&[]), false).await?;
                try_join_all(metadata.brokers.keys().map(|broker| self.transactions_of(*broker, all))).await
            };
            let mut listed: Vec<_> = self.client().retry(|_| once()).await?.into_iter().flatten().collect();
            listed.sort_by(|one, other| one.id.cmp(&other.id));
            Ok(listed)
        })
    }

    /// The same of the ids that `broker` coordinates, in its order. Asks once.
    pub fn transactions_of(
        &self,
        broker: BrokerId,
        all: bool,
    ) -> BoxFuture<'_, Result<Vec<TransactionDescription>, ClientError>> {
        Box::pin(async move {
            let states = UNFINISHED.into_iter().filter(|_| !all).map(StrBytes::from_static_str);
            let request = ListTransactionsRequest::default().with_state_filters(states.collect());
            let listed = self.client().ask_broker(broker, &request).await?;
            self.check_code(ApiKey::ListTransactions, &format!("broker {broker}"), listed.error_code, None)?;
            let mut described = Vec::new();
            for part in listed.transaction_states.chunks(IDS_PER_REQUEST) {
                let request = describe(part.iter().map(|state| state.transactional_id.clone()).collect());
                for state in self.client().ask_broker(broker, &request).await?.transaction_states {
                    if ErrorCode::from_code(state.error_code) != ErrorCode::TransactionalIdNotFound {
                        self.check_code(ApiKey::DescribeTransactions, &state.transactional_id, state.error_code, None)?;
                        described.push(TransactionDescription::new(state));
                    }
                }
            }
            described.retain(|transaction| all || transaction.is_unfinished());
            Ok(described)
        })
    }

    /// DescribeTransactions for one id. One that is unknown is refused with [`ErrorCode::TransactionalIdNotFound`].
    pub fn describe_transaction<'a>(
        &'a self,
        id: &'a str,
    ) -> BoxFuture<'a, Result<TransactionDescription, ClientError>> {
        Box::pin(async move {
            let (api, request) = (ApiKey::DescribeTransactions, describe(vec![transactional_id(id)]));
            let code = |response: &DescribeTransactionsResponse| {
                ErrorCode::from_code(response.transaction_states.first().map_or(0, |state| state.error_code))
            };
            let response = self.client().ask_coordinator(CoordinatorKind::Transaction, id, &request, code).await?;
            let state = response.transaction_states.into_iter().next().ok_or_else(|| self.missing(api, id))?;
            self.check_code(api, id, state.error_code, None)?;
            Ok(TransactionDescription::new(state))
        })
    }

    /// DescribeProducers: the producers that `broker` knows in its replicas of these partitions. Asks once.
    pub fn describe_producers<'a>(
        &'a self,
        broker: BrokerId,
        partitions: &'a [TopicPartition],
    ) -> BoxFuture<'a, Result<Vec<(TopicPartition, ProducerState)>, ClientError>> {
        Box::pin(async move {
            let topics = by_topic(partitions.iter().map(|it| (it, it.partition.get())));
            let topics =
                topics.map(|(name, indexes)| TopicRequest::default().with_name(name).with_partition_indexes(indexes));
            let request = DescribeProducersRequest::default().with_topics(topics.collect());
            let mut producers = Vec::new();
            for topic in self.client().ask_broker(broker, &request).await?.topics {
                for answer in topic.partitions {
                    let partition = TopicPartition::new(&**topic.name, answer.partition_index);
                    let (code, message) = (answer.error_code, answer.error_message.as_ref());
                    self.check_code(ApiKey::DescribeProducers, &partition.to_string(), code, message)?;
                    producers.extend(answer.active_producers.into_iter().map(|producer| (partition.clone(), producer)));
                }
            }
            Ok(producers)
        })
    }

    /// Takes a transactional id from its producer, as a new producer would. An open transaction is aborted; one that is
    /// committed already is finished.
    pub fn fence_producer<'a>(
        &'a self,
        transaction: &'a TransactionDescription,
    ) -> BoxFuture<'a, Result<(), ClientError>> {
        Box::pin(async move {
            let id = &transaction.id;
            let request = InitProducerIdRequest::default()
                .with_transactional_id(Some(transactional_id(id)))
                .with_transaction_timeout_ms(transaction.timeout_ms);
            let code = |response: &InitProducerIdResponse| ErrorCode::from_code(response.error_code);
            let response = self.client().ask_coordinator(CoordinatorKind::Transaction, id, &request, code).await?;
            self.check_code(ApiKey::InitProducerId, id, response.error_code, None)
        })
    }
}

fn transactional_id(id: &str) -> TransactionalId {
    TransactionalId(StrBytes::from_string(id.to_owned()))
}

fn describe(ids: Vec<TransactionalId>) -> DescribeTransactionsRequest {
    DescribeTransactionsRequest::default()
        .with_transactional_ids(ids)
        .with_unknown_tagged_field(TRANSACTION_CLIENT_TAG, Bytes::new())
}
