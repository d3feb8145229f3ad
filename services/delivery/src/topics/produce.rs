//! Writes one transaction's records to one partition of the target, and finds the records that the target rejects.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use weir_admin::failure::reason;
use weir_client::{Client, ClientError, Transaction};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use weir_protocol::messages::produce_response::PartitionProduceResponse;
use weir_protocol::messages::{ApiKey, ProduceRequest};
use weir_protocol::records::{BatchBuilder, BuildError, Record};
use weir_table::entry::content_bytes;

use super::REQUEST_TIMEOUT;
use super::coordinators::failed;
use super::pending::Outgoing;
use crate::halt::Halt;
use crate::job::Counts;
use crate::letters::Letter;

/// The size at which a batch takes no further record. It fits the default of `max.message.bytes`.
const BATCH_BYTES: usize = 512 << 10;
/// An estimate of a record's bytes in a batch, beside its content.
const RECORD_OVERHEAD_BYTES: usize = 16;
const ACKS_ALL: i16 = -1;

/// A partition of the target, within one transaction.
pub(super) struct Sink<'a> {
    /// It has the owner's rights.
    pub(super) client: &'a Client,
    pub(super) producer: &'a Transaction,
    pub(super) topic_id: TopicId,
    pub(super) partition: TopicPartition,
}

/// The refusal of a batch for its content. The log has none of its records.
struct Rejection {
    cause: String,
    /// The cause for each record that the leader names, by its index.
    named: BTreeMap<usize, String>,
}

impl Sink<'_> {
    /// Returns the totals of the accepted records, and the letters of the others.
    pub(super) async fn write(self, records: Vec<Outgoing>) -> Result<(Counts, Vec<Letter>), Halt> {
        let mut unsent = VecDeque::from(records);
        let mut counts = Counts::default();
        let mut letters = Vec::new();
        let mut max_records = usize::MAX;
        while !unsent.is_empty() {
            let count = batch_length(unsent.iter().take(max_records).map(|it| &it.masked));
            // Each epoch begins at sequence 0.
            let batch = self.batch(unsent.range(..count).map(|it| &it.masked), counts.records as i32);
            match self.send(batch.map_err(|error| failed(error, None))?).await? {
                None => {
                    unsent.drain(..count).for_each(|record| counts += record.counts());
                    max_records = max_records.saturating_mul(2);
                }
                Some(Rejection { named, .. }) if named.range(..count).next().is_some() => {
                    for (&index, cause) in named.range(..count).rev() {
                        letters.extend(unsent.remove(index).map(|record| record.letter(cause)));
                    }
                }
                Some(Rejection { cause, .. }) if count == 1 => {
                    letters.extend(unsent.pop_front().map(|record| record.letter(&cause)));
                }
                Some(_) => max_records = count / 2,
            }
        }
        letters.sort_by_key(Letter::offset);
        Ok((counts, letters))
    }

    fn batch<'r>(&self, records: impl Iterator<Item = &'r Record>, sequence: i32) -> Result<Bytes, BuildError> {
        let Transaction { producer_id, epoch, .. } = self.producer;
        let mut builder = BatchBuilder::new(Codec::Lz4).transactional(true).producer(producer_id.0, *epoch, sequence);
        for Record { timestamp, key, value, headers, .. } in records {
            builder.append(*timestamp, key.as_deref(), value.as_deref(), headers)?;
        }
        Ok(builder.build()?.freeze())
    }

    async fn send(&self, batch: Bytes) -> Result<Option<Rejection>, Halt> {
        let data = PartitionProduceData::default().with_index(self.partition.partition.get()).with_records(Some(batch));
        let request = ProduceRequest::default()
            .with_transactional_id(Some(self.producer.transactional_id.clone()))
            .with_acks(ACKS_ALL)
            .with_timeout_ms(REQUEST_TIMEOUT.as_millis() as i32)
            .with_topic_data(vec![
                TopicProduceData::default().with_topic_id(self.topic_id).with_partition_data(vec![data]),
            ]);
        // A repeated batch may be in the log although it is rejected now, so that fails the transaction.
        let sent = self.client.retry(|attempt| self.attempt(&request, attempt.number == 0)).await;
        sent.map_err(|error| failed(format_args!("writing {}: {}", self.partition, reason(&error)), error.code()))
    }

    async fn attempt(&self, request: &ProduceRequest, is_first: bool) -> Result<Option<Rejection>, ClientError> {
        if !is_first {
            self.client.invalidate(&self.partition.topic);
        }
        let connection = self.client.connection(self.client.leader(&self.partition).await?.0).await?;
        let response = connection.ask(request).await?;
        let address = connection.address().clone();
        let subject = self.partition.to_string();
        let Some(answer) = response.responses.iter().flat_map(|topic| &topic.partition_responses).next() else {
            return Err(ClientError::Missing { address, api: ApiKey::Produce, subject });
        };
        match ErrorCode::from_code(answer.error_code) {
            ErrorCode::None | ErrorCode::DuplicateSequenceNumber => Ok(None),
            code if is_for_content(code) => match Rejection::of(code, answer) {
                rejection if is_first => Ok(Some(rejection)),
                _ => Err(ClientError::Refused { address, api: ApiKey::Produce, subject, code, message: None }),
            },
            code => {
                let message = answer.error_message.as_deref().map(str::to_owned);
                Err(ClientError::Refused { address, api: ApiKey::Produce, subject, code, message })
            }
        }
    }
}

impl Rejection {
    fn of(code: ErrorCode, answer: &PartitionProduceResponse) -> Self {
        let cause = |message: Option<&str>| format!("{} ({})", message.unwrap_or(code.message()), code.name());
        let named = answer.record_errors.iter();
        let named = named.map(|it| (it.batch_index as usize, cause(it.batch_index_error_message.as_deref())));
        Self { cause: cause(answer.error_message.as_deref()), named: named.collect() }
    }
}

fn is_for_content(code: ErrorCode) -> bool {
    use ErrorCode::{InvalidRecord, InvalidTimestamp, MessageTooLarge, RecordListTooLarge};
    matches!(code, InvalidRecord | InvalidTimestamp | MessageTooLarge | RecordListTooLarge)
}

/// The number of leading records that fit one batch. A larger record travels alone.
fn batch_length<'r>(records: impl Iterator<Item = &'r Record>) -> usize {
    let mut size_bytes = 0;
    let fitting = records.take_while(|record| {
        size_bytes += RECORD_OVERHEAD_BYTES + content_bytes(record);
        size_bytes <= BATCH_BYTES
    });
    fitting.count().max(1)
}
