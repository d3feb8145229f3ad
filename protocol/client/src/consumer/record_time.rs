//! The time of the record at an offset. A ListOffsets request finds an offset by its time but not the other way round,
//! so one batch is fetched.

use futures_util::future::BoxFuture;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::ApiKey;
use weir_protocol::records::NO_TIMESTAMP;

use crate::consumer::visible::visible;
use crate::consumer::{ConsumerConfig, fetch};
use crate::{Client, ClientError, Isolation, OffsetSpec};
use std::time::Duration;

/// Most bytes of a fetch, which returns a whole batch if that is larger: the `batch.size` of Kafka's producer.
const FETCH_BYTES: i32 = 16 << 10;

/// Time that a broker may take to load the batch from its bucket. A batch on disk is sent at once.
const FETCH_WAIT: Duration = Duration::from_millis(500);

impl Client {
    /// The timestamp of the first record at or after `offset`, if it has one. If retention has deleted the record at
    /// `offset`, the first one that is left counts. `None` also if the next batches hold no record, but only the marks
    /// of transactions.
    pub fn record_time<'a>(
        &'a self,
        partition: &'a TopicPartition,
        offset: i64,
    ) -> BoxFuture<'a, Result<Option<i64>, ClientError>> {
        Box::pin(async move {
            let found = self.retry(|_| self.fetch_record_time(partition, offset)).await;
            match found {
                Err(error) if error.code() == Some(ErrorCode::OffsetOutOfRange) => {
                    let earliest = [(partition.clone(), OffsetSpec::Earliest)];
                    let listed = self.list_offsets(&earliest, Isolation::ReadUncommitted).await?;
                    let earliest = listed.values().find_map(|listed| listed.offset).unwrap_or(0);
                    self.fetch_record_time(partition, earliest).await
                }
                found => found,
            }
        })
    }

    async fn fetch_record_time(&self, partition: &TopicPartition, offset: i64) -> Result<Option<i64>, ClientError> {
        let config = ConsumerConfig {
            max_bytes: FETCH_BYTES,
            max_partition_bytes: FETCH_BYTES,
            max_wait: FETCH_WAIT,
            ..ConsumerConfig::default()
        };
        let (leader, metadata) = self.leader(partition).await?;
        let answer = fetch(self, &config, leader, &[(partition.clone(), offset, metadata.leader_epoch)]).await;
        let response = answer.inspect_err(|_| self.invalidate(&partition.topic))?.response;
        let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
        let codes = [response.error_code, data.error_code].map(ErrorCode::from_code);
        if let Some(code) = codes.into_iter().find(|code| !code.is_none()) {
            self.invalidate(&partition.topic);
            let (address, subject) = (self.address_of(leader), partition.to_string());
            return Err(ClientError::Refused { address, api: ApiKey::Fetch, subject, code, message: None });
        }
        let found = visible(&data.records.unwrap_or_default(), offset, None, config.max_decompressed_bytes)
            .map_err(|source| ClientError::CorruptRecords { partition: partition.clone(), offset, source })?;
        Ok(found.records.first().map(|record| record.timestamp).filter(|timestamp| *timestamp != NO_TIMESTAMP))
    }
}
