//! Sends one Produce request to one leader, and reads the result of each partition from its answer.

use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, PartitionIndex, TopicId, TopicPartition};
use weir_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use weir_protocol::messages::produce_response::PartitionProduceResponse;
use weir_protocol::messages::{ApiKey, ProduceRequest};
use weir_protocol::ordered::Ordered;

use crate::cluster::topic_name;
use crate::producer::{Acks, Delivery, ProducerConfig, TaggedFields};
use crate::{Client, ClientError, Connection};
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;

/// The first Produce version that names topics by id (KIP-516).
const TOPIC_ID_VERSION: i16 = 13;

/// Sends one Produce request to `leader` and returns the result of each partition.
pub(crate) async fn produce(
    client: &Client,
    config: &ProducerConfig,
    topic: &str,
    leader: BrokerId,
    batches: Vec<(PartitionIndex, Bytes)>,
) -> Vec<(PartitionIndex, Result<Delivery, ClientError>)> {
    let partitions: Vec<_> = batches.iter().map(|(partition, _)| *partition).collect();
    let all = |error: ClientError| partitions.iter().map(|&partition| (partition, Err(error.clone()))).collect();
    let connection = match client.connection(leader).await {
        Ok(connection) => connection,
        Err(error) => return all(error),
    };
    let id = client.metadata().topics.get(topic).and_then(|topic| topic.id);
    let mut request = produce_request(config, topic, id, batches);
    if let Some(TaggedFields(of_leader)) = &config.tagged_fields {
        request.unknown_tagged_fields = of_leader(leader);
    }
    let within = client.config().request_timeout.max(config.acks_timeout);
    match exchange(&connection, config, &request, id, within).await {
        Err(error) => all(error),
        Ok(None) => partitions.iter().map(|&partition| (partition, Ok(Delivery { partition, offset: None }))).collect(),
        Ok(Some(answers)) => {
            let answer = |&partition: &PartitionIndex| {
                let found = answers.iter().find(|answer| answer.index == partition.get());
                let naming = found.filter(|_| config.names_refused_records);
                (partition, delivery(&connection, topic, partition, found).map_err(|error| with_reasons(error, naming)))
            };
            partitions.iter().map(answer).collect()
        }
    }
}

pub(super) fn produce_request(
    config: &ProducerConfig,
    topic: &str,
    id: Option<TopicId>,
    batches: Vec<(PartitionIndex, Bytes)>,
) -> ProduceRequest {
    let partition = |(partition, bytes): (PartitionIndex, Bytes)| {
        PartitionProduceData::default().with_index(partition.get()).with_records(Some(bytes))
    };
    let data = TopicProduceData::default()
        .with_name(topic_name(topic))
        .with_topic_id(id.unwrap_or_default())
        .with_partition_data(batches.into_iter().map(partition).collect());
    ProduceRequest::default()
        .with_transactional_id(config.transactional_id.clone())
        .with_acks(config.acks as i16)
        .with_timeout_ms(config.acks_timeout.as_millis().min(i32::MAX as u128) as i32)
        .with_topic_data(vec![data])
}

/// Sends the request and returns the answers for its one topic; `None` with [`Acks::None`], which gets no answer.
pub(super) async fn exchange(
    connection: &Connection,
    config: &ProducerConfig,
    request: &ProduceRequest,
    id: Option<TopicId>,
    within: Duration,
) -> Result<Option<Vec<PartitionProduceResponse>>, ClientError> {
    let cap = if id.is_some() { i16::MAX } else { TOPIC_ID_VERSION - 1 };
    let version = connection.version_up_to::<ProduceRequest>(cap)?;
    let mut request = request.clone();
    for topic in &mut request.topic_data {
        // A version carries either the name or the id.
        if version >= TOPIC_ID_VERSION { topic.name = Default::default() } else { topic.topic_id = TopicId::nil() }
    }
    if config.acks == Acks::None {
        connection.send(&request, version).await?;
        return Ok(None);
    }
    let response = connection.call_within(&request, version, within).await?;
    Ok(Some(response.responses.into_iter().flat_map(|topic| topic.partition_responses).collect()))
}

pub(super) fn delivery(
    connection: &Connection,
    topic: &str,
    partition: PartitionIndex,
    answer: Option<&PartitionProduceResponse>,
) -> Result<Delivery, ClientError> {
    let (address, api) = (connection.address().clone(), ApiKey::Produce);
    let subject = TopicPartition::new(topic, partition).to_string();
    let Some(answer) = answer else {
        return Err(ClientError::Missing { address, api, subject });
    };
    let offset = Some(answer.base_offset).filter(|&offset| offset >= 0);
    match ErrorCode::from_code(answer.error_code) {
        ErrorCode::None => Ok(Delivery { partition, offset }),
        // The leader has the batch from an attempt whose answer was lost.
        ErrorCode::DuplicateSequenceNumber => Ok(Delivery { partition, offset }),
        code => {
            let message = answer.error_message.as_ref().map(|message| message.to_string());
            Err(ClientError::Refused { address, api, subject, code, message })
        }
    }
}

/// Adds the records that `answer` names to a final refusal, by their indexes in the batch.
fn with_reasons(refusal: ClientError, answer: Option<&PartitionProduceResponse>) -> ClientError {
    let Some(answer) = answer.filter(|it| !it.record_errors.is_empty() && !refusal.is_retriable()) else {
        return refusal;
    };
    let reasons = answer.record_errors.iter().map(|record| {
        (record.batch_index as usize, record.batch_index_error_message.as_deref().unwrap_or_default().to_owned())
    });
    ClientError::RefusedRecords { refusal: Arc::new(refusal), reasons: reasons.into_map() }
}
