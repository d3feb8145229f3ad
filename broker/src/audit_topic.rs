//! Writes a broker's audit events to `audit.log.topic`, on the thread `weir-audit`.
//!
//! The topic is created when the first event comes. A broker writes to one partition, with acks=all, and repeats a batch
//! until it is acknowledged, so an event may be there twice. Meanwhile events wait in their bounded queue.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::sync::mpsc::Receiver;
use tokio::time::{Instant, sleep};
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::messages::produce_request::{PartitionProduceData, TopicProduceData};
use weir_protocol::messages::{ProduceRequest, StrBytes, TopicName};
use weir_protocol::records::{BatchBuilder, BuildError};

use crate::broker::Broker;
use crate::clock::now_ms;
use crate::partition::{Placement, ProduceOrigin};
use crate::transaction::Peers;

/// The most events in a batch. Even the longest fit the default of `max.message.bytes`.
const MAX_BATCH_EVENTS: usize = 32;
/// Time that a batch waits to be replicated.
const WRITE_TIMEOUT: Duration = Duration::from_secs(10);
/// Pause before a batch is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Failed attempts in a row after which the log says so.
const ATTEMPTS_BEFORE_WARNING: u32 = 20;

/// Writes `events` to `topic` until the task is dropped.
pub(crate) async fn write_audit_topic(broker: Arc<Broker>, peers: Peers, topic: String, mut events: Receiver<Bytes>) {
    let mut lines = Vec::new();
    while events.recv_many(&mut lines, MAX_BATCH_EVENTS).await > 0 {
        for attempt in 1.. {
            let Err(code) = write(&broker, &peers, &topic, &lines).await else { break };
            let is_hopeless = matches!(code, ErrorCode::MessageTooLarge | ErrorCode::InvalidRecord);
            if is_hopeless || attempt == ATTEMPTS_BEFORE_WARNING {
                tracing::warn!(topic, error = code.name(), "audit events cannot be written to audit.log.topic");
            }
            if is_hopeless {
                broker.administration.security.audit.dropped.fetch_add(lines.len() as u64, Ordering::Relaxed);
                break;
            }
            sleep(RETRY_PAUSE).await;
        }
        lines.clear();
    }
}

async fn write(broker: &Broker, peers: &Peers, name: &str, lines: &[Bytes]) -> Result<(), ErrorCode> {
    if broker.image().topic_by_name(name).is_none() {
        broker.create_automatically(vec![name.to_owned()]).await;
    }
    let image = broker.image();
    let topic = image.topic_by_name(name).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let index = PartitionIndex(broker.id().get() % topic.partition_count().max(1) as i32);
    let leader = topic.partition(index).ok_or(ErrorCode::UnknownTopicOrPartition)?.leader;
    let mut batch = batch(lines).map_err(|_| ErrorCode::InvalidRecord)?;
    if leader != broker.id() {
        let data = PartitionProduceData::default().with_index(index.get()).with_records(Some(batch.freeze()));
        let data = TopicProduceData::default()
            .with_name(TopicName(StrBytes::from_string(name.to_owned())))
            .with_topic_id(topic.id)
            .with_partition_data(vec![data]);
        let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(WRITE_TIMEOUT.as_millis() as i32);
        let response =
            peers.ask(broker, (leader, (name, index)), &request.with_topic_data(vec![data]), WRITE_TIMEOUT).await?;
        let answer = response.responses.first().and_then(|topic| topic.partition_responses.first());
        return match answer.map_or(ErrorCode::UnknownServerError, |answer| ErrorCode::from_code(answer.error_code)) {
            ErrorCode::None => Ok(()),
            code => Err(code),
        };
    }
    let Placement::Local(partition) = broker.partitions.find(&image, name, index) else {
        return Err(ErrorCode::NotLeaderOrFollower);
    };
    let appended =
        partition.append(&mut batch, ProduceOrigin::Coordinator, true, now_ms()).map_err(|error| error.code)?;
    if appended.info.needs_fsync {
        // The high watermark follows the flush.
        partition.flush_then(appended.required_offset, |_| {});
    }
    let required = (appended.required_offset, appended.leader_epoch);
    broker.replicated(&partition, required, None, Instant::now() + WRITE_TIMEOUT).await.map_err(|error| error.code)
}

fn batch(lines: &[Bytes]) -> Result<BytesMut, BuildError> {
    let mut batch = BatchBuilder::new(Codec::None);
    lines.iter().try_for_each(|line| batch.append(now_ms(), None, Some(line), &[]).map(drop))?;
    batch.build()
}
