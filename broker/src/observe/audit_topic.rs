//! Writes a broker's audit events to `audit.log.topic`, on the thread `weir-audit`.
//!
//! The topic is created when the first event comes. A broker writes to one partition, with acks=all, and repeats a batch
//! until it is acknowledged, so an event may be there twice. Meanwhile events wait in their bounded queue.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use tokio::sync::mpsc::Receiver;
use tokio::time::sleep;
use weir_coordinator::clock::now_ms;
use weir_protocol::compression::Codec;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_protocol::records::{BatchBuilder, BuildError};

use crate::broker::Broker;
use crate::observe::own_batch;
use crate::peers::Peers;

/// The most events in a batch. Even the longest fit the default of `max.message.bytes`.
const MAX_BATCH_EVENTS: usize = 32;
/// Pause before a batch is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// Failed attempts in a row after which the log says so.
const ATTEMPTS_BEFORE_WARNING: u32 = 20;

/// Writes `events` to `topic` until the task is dropped.
pub(crate) async fn write_audit_topic(
    broker: Arc<Broker>,
    peers: Arc<Peers>,
    topic: String,
    mut events: Receiver<Bytes>,
) {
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
    let batch = batch(lines).map_err(|_| ErrorCode::InvalidRecord)?;
    let choose = |partitions: usize| PartitionIndex(broker.id().get() % partitions.max(1) as i32);
    own_batch::write(broker, peers, name, choose, batch).await
}

fn batch(lines: &[Bytes]) -> Result<BytesMut, BuildError> {
    let mut batch = BatchBuilder::new(Codec::None);
    lines.iter().try_for_each(|line| batch.append(now_ms(), None, Some(line), &[]).map(drop))?;
    batch.build()
}
