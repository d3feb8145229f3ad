//! The conditional append, which only Weir knows: a compare-and-set on the end of a log.
//!
//! Several writers can keep one state in a topic with it, and need no leader among themselves. Each reads the log, decides,
//! and appends on the condition that no other has appended meanwhile.

use bytes::Bytes;
use futures_util::future::BoxFuture;
use weir_private::numbers::{CONDITIONAL_ACKS, LOG_END_TAG};
use weir_protocol::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{TopicId, TopicPartition};
use weir_protocol::records::{BatchBuilder, BuildError};

use super::produce::{delivery, exchange, produce_request};
use super::{NewRecord, ProducerConfig};
use crate::{Client, ClientError};

/// The outcome of [`Client::append_at`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[must_use]
pub enum AppendOutcome {
    /// All in-sync replicas have the records.
    Appended,
    /// The leader's log ends at another offset, perhaps with records that are not committed yet. Nothing was written.
    EndsElsewhere,
}

impl Client {
    /// Appends `records` as one batch, if the topic has `topic_id` and the leader's log ends at `log_end`.
    ///
    /// Makes one attempt. After an error the records may be in the log, or still arrive there, but only at `log_end`. A
    /// leader that does not know conditions writes nothing, and answers INVALID_REQUIRED_ACKS.
    pub fn append_at<'a>(
        &'a self,
        partition: &'a TopicPartition,
        topic_id: TopicId,
        log_end: i64,
        records: &'a [NewRecord],
    ) -> BoxFuture<'a, Result<AppendOutcome, ClientError>> {
        Box::pin(async move {
            let batch = batch(records).map_err(|source| ClientError::Build { partition: partition.clone(), source })?;
            let Err(error) = self.send_at(partition, topic_id, log_end, batch).await else {
                return Ok(AppendOutcome::Appended);
            };
            if matches!(error, ClientError::Refused { code: ErrorCode::OffsetOutOfRange, .. }) {
                return Ok(AppendOutcome::EndsElsewhere);
            }
            self.invalidate(&partition.topic);
            Err(error)
        })
    }

    async fn send_at(&self, to: &TopicPartition, id: TopicId, log_end: i64, batch: Bytes) -> Result<(), ClientError> {
        let (leader, _) = self.leader(to).await?;
        let connection = self.connection(leader).await?;
        let config = ProducerConfig { acks_timeout: self.config().request_timeout, ..ProducerConfig::default() };
        let mut request = produce_request(&config, &to.topic, Some(id), vec![(to.partition, batch)]);
        request.acks = CONDITIONAL_ACKS;
        request.unknown_tagged_fields.insert(LOG_END_TAG, Bytes::copy_from_slice(&log_end.to_be_bytes()));
        let answers = exchange(&connection, &config, &request, Some(id), config.acks_timeout).await?;
        delivery(&connection, &to.topic, to.partition, answers.iter().flatten().next()).map(drop)
    }
}

fn batch(records: &[NewRecord]) -> Result<Bytes, BuildError> {
    let (mut builder, now) = (BatchBuilder::new(Codec::None), now_ms());
    for NewRecord { timestamp, key, value, headers, .. } in records {
        builder.append(timestamp.unwrap_or(now), key.as_deref(), value.as_deref(), headers)?;
    }
    Ok(builder.build()?.freeze())
}
