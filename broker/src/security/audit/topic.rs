//! Writes a broker's audit events to `audit.log.topic`, on the thread `weir-audit`.
//!
//! The topic is created when the first event comes. A broker writes to one partition, with acks=all, and repeats a batch
//! until it is acknowledged, so an event may be there twice. Meanwhile events wait in their bounded queue.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use tokio::time::sleep;
use weir_client::{Client, ClientError, NewRecord, Producer, ProducerConfig};
use weir_protocol::ids::{BrokerId, PartitionIndex};

use super::Backlog;

/// Size at which a batch takes no more events: half the default of `max.message.bytes`. Each batch may wait for a flush.
const BATCH_BYTES: usize = 512 << 10;
/// Pause before a batch is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Failed attempts in a row after which the log and `weir health` say so.
const ATTEMPTS_BEFORE_WARNING: u64 = 20;

/// The topic, as one broker writes to it.
pub struct AuditTopic {
    pub name: String,
    pub broker: BrokerId,
    /// Acts as the node itself.
    pub client: Client,
}

impl AuditTopic {
    /// Writes `events` until the task is dropped.
    pub fn write(self, events: Backlog) -> BoxFuture<'static, ()> {
        Box::pin(self.write_all(events))
    }

    async fn write_all(self, mut events: Backlog) {
        let config = ProducerConfig {
            idempotent: false,
            // The events of one attempt are one batch, so all are written or none.
            batch_bytes: usize::MAX,
            acks_timeout: self.client.config().request_timeout,
            ..ProducerConfig::default()
        };
        let (mut producer, mut lines) = (Producer::new(self.client.clone(), config), Vec::new());
        while let Some(first) = events.lines.recv().await {
            let mut bytes = first.len();
            lines.push(first);
            while bytes < BATCH_BYTES
                && let Ok(line) = events.lines.try_recv()
            {
                bytes += line.len();
                lines.push(line);
            }
            for attempt in 1_u64.. {
                let Err(error) = self.send(&mut producer, &lines).await else { break };
                if attempt == ATTEMPTS_BEFORE_WARNING {
                    events.on_failure(&error);
                }
                sleep(RETRY_PAUSE).await;
            }
            events.on_stored(&mut lines);
        }
    }

    async fn send(&self, producer: &mut Producer, lines: &[Bytes]) -> Result<(), Arc<ClientError>> {
        let metadata = match self.client.metadata_of(&self.name).await {
            Err(error) if error.is_unknown_topic() => self.client.refresh(Some(&[&self.name]), true).await?,
            known => known?,
        };
        let partitions = metadata.topics.get(&*self.name).map_or(0, |topic| topic.partitions.len());
        let partition = Some(PartitionIndex(self.broker.get() % partitions.max(1) as i32));
        let record = |line: &Bytes| NewRecord { partition, value: Some(line.clone()), ..NewRecord::default() };
        let records: Vec<_> = lines.iter().map(record).collect();
        producer.send(&self.name, &records).await.into_iter().try_for_each(|outcome| outcome.map(drop))
    }
}
