//! The other copies of a partition's records: its replicas, and the bucket.
//!
//! A replica is asked with a consumer's Fetch, which followers answer too (KIP-392). So a damaged leader is mended from
//! its followers, and only with committed records.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use weir_broker::durability::tiering::Tiering;
use weir_broker::partition::Partition;
use weir_broker::peers::Purpose;
use weir_client::{ClientError, SerialConnection};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{BrokerId, Offset};
use weir_protocol::messages::FetchRequest;
use weir_protocol::messages::fetch_request::{FetchPartition, FetchTopic};

use super::Scrub;
use super::chunk::read_chunk;

/// The bytes that are asked for at once. A larger batch is sent whole.
const FETCH_BYTES: i32 = 1 << 20;

/// Time that a replica may take to find the records, perhaps in the bucket, and the time for its whole answer.
const FETCH_WAIT_MS: i32 = 1_000;
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) enum OtherCopy {
    /// With the connection of the last read.
    Replica(BrokerId, Option<Box<SerialConnection>>),
    Bucket(Arc<Tiering>),
}

/// The sources, in the order in which they are tried: replicas in sync, the bucket, other replicas.
pub(super) fn of(scrub: &Scrub, partition: &Partition) -> Vec<OtherCopy> {
    let registration = partition.registration();
    let others = registration.replicas.iter().filter(|broker| **broker != scrub.node.id());
    let bucket = scrub.tiering.clone().filter(|_| partition.tiered_pointer().is_some());
    let mut sources: Vec<_> = others.map(|broker| OtherCopy::Replica(*broker, None)).collect();
    sources.extend(bucket.map(OtherCopy::Bucket));
    sources.sort_by_key(|source| !source.is_in_sync(partition));
    sources
}

impl OtherCopy {
    /// Whether it has only committed records where it answers.
    pub(super) fn is_in_sync(&self, partition: &Partition) -> bool {
        match self {
            Self::Replica(broker, _) => partition.registration().isr.contains(broker),
            Self::Bucket(_) => true,
        }
    }

    /// Batches that hold the offset `from` or follow it, perhaps after earlier ones; empty if the source has none.
    pub(super) async fn read(&mut self, scrub: &Scrub, partition: &Partition, from: Offset) -> Result<Bytes, String> {
        match self {
            Self::Replica(broker, kept) => {
                let failed = |error: ClientError| error.to_string();
                let mut connection = match kept.take() {
                    Some(connection) => connection,
                    None => Box::new(scrub.peers.connect(*broker, Purpose::Scrub).await.map_err(failed)?),
                };
                let version = connection.version_up_to::<FetchRequest>(i16::MAX).map_err(failed)?;
                let answer =
                    connection.call(&request(partition, from), version, ANSWER_TIMEOUT).await.map_err(failed)?;
                *kept = Some(connection);
                let answer = answer.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap_or_default();
                match ErrorCode::from_code(answer.error_code) {
                    ErrorCode::None => Ok(answer.records.unwrap_or_default()),
                    code => Err(format!("it answers {code}")),
                }
            }
            Self::Bucket(tiering) => {
                let Some(pointer) = partition.pointer() else { return Ok(Bytes::new()) };
                // The store's connections belong to that runtime.
                let read = tiering.runtime().spawn(read_chunk(tiering.clone(), partition.key(), pointer, from));
                read.await.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
            }
        }
    }
}

impl fmt::Display for OtherCopy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Replica(broker, _) => write!(f, "broker {broker}"),
            Self::Bucket(_) => f.write_str("the bucket"),
        }
    }
}

fn request(partition: &Partition, from: Offset) -> FetchRequest {
    let wanted = FetchPartition::default()
        .with_partition(partition.index().get())
        .with_fetch_offset(from.get())
        .with_partition_max_bytes(FETCH_BYTES);
    FetchRequest::default()
        .with_max_wait_ms(FETCH_WAIT_MS)
        .with_min_bytes(1)
        .with_max_bytes(FETCH_BYTES)
        .with_topics(vec![FetchTopic::default().with_topic_id(partition.topic().id).with_partitions(vec![wanted])])
}
