//! DeleteRecords (21): moves a partition's log start offset forward (KIP-107), and answers once every live replica has
//! done so. While deletions can be undone, it has the controller move the start that clients see instead ([`crate::undo`]).

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{Instant, timeout_at};
use weir_config::in_metadata::is_repartition;
use weir_controller::decide::{NewStart, Stamp};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex, TopicId};
use weir_protocol::messages::delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult};
use weir_protocol::messages::{DeleteRecordsRequest, DeleteRecordsResponse};

use super::by_partition;
use crate::api::call::Call;
use crate::api::topics::names::is_internal;
use crate::net::Dispatch;
use crate::partition::purgatory::Wake;
use crate::partition::{Partition, PartitionError, Placement};
use crate::security::{Operation, Resource};
use crate::undo;

/// The requested offset that stands for the high watermark.
const UP_TO_HIGH_WATERMARK: i64 = -1;

/// Minimum time that the deletion gets to reach this broker's disk, which takes milliseconds. `timeout.ms` bounds the
/// wait for followers. Kafka writes the log start to disk later and does not wait for it, and a client may ask it not
/// to wait at all.
const OWN_WRITE_PATIENCE: Duration = Duration::from_secs(5);

/// A partition of which some replica, possibly the leader, has yet to write its new log start to disk.
struct Pending {
    partition: Arc<Partition>,
    before: Offset,
    /// Topic and partition index of its answer in the response.
    place: (usize, usize),
}

/// The partitions of one topic whose records are to be hidden, each with the index of its answer.
struct Trim {
    at_topic: usize,
    topic_id: TopicId,
    stamp: Stamp,
    partitions: Vec<(usize, Arc<Partition>, NewStart)>,
}

pub(in crate::api) fn handle(call: Call, request: DeleteRecordsRequest) -> Dispatch {
    let image = call.image();
    let deadline = Instant::now() + Duration::from_millis(request.timeout_ms.max(0) as u64);
    let mut response = DeleteRecordsResponse::default();
    let mut pending = Vec::new();
    let mut trims = Vec::new();
    let stamp = call.stamp();
    for (at_topic, topic) in request.topics.into_iter().enumerate() {
        let mut results = Vec::with_capacity(topic.partitions.len());
        let authorised = call.authorise(Operation::Delete, Resource::Topic(&topic.name));
        // Kafka Streams deletes the records of these topics all the time.
        let stamp = stamp.as_ref().filter(|_| !is_repartition(&topic.name));
        let mut hidden = Vec::new();
        for (at_part, asked) in topic.partitions.iter().enumerate() {
            let index = PartitionIndex(asked.partition_index);
            let placement = call.node.partitions.find(&image, &topic.name, index);
            let allowed = authorised.map_err(PartitionError::from);
            let deleted = allowed.and_then(|()| check(placement, &topic.name, asked.offset));
            let deleted = deleted.and_then(|(partition, before)| {
                if stamp.is_some() {
                    let start = undo::new_start(&partition, before)?;
                    let low = start.offsets.start.max(before);
                    if !start.offsets.is_empty() {
                        hidden.push((at_part, partition, start));
                    }
                    return Ok(low);
                }
                let low = low_watermark(&call, &partition)?;
                if low < before {
                    pending.push(Pending { partition, before, place: (at_topic, at_part) });
                }
                Ok(low)
            });
            results.push(answer(asked.partition_index, deleted));
        }
        if let Some((stamp, (_, partition, _))) = stamp.zip(hidden.first()) {
            trims.push(Trim { at_topic, topic_id: partition.topic().id, stamp: stamp.clone(), partitions: hidden });
        }
        response.topics.push(DeleteRecordsTopicResult::default().with_partitions(results).with_name(topic.name));
    }
    if pending.is_empty() && trims.is_empty() {
        return call.ready(&response);
    }
    // Shared by all partitions: a full disk delays the answer no longer than for one of them.
    let own_deadline = deadline.max(Instant::now() + OWN_WRITE_PATIENCE);
    call.later(async move |call| {
        let outcomes = join_all(trims.iter().map(|trim| hide(&call, trim, own_deadline))).await;
        for (trim, code) in trims.iter().zip(outcomes).filter_map(|(trim, outcome)| Some((trim, outcome.err()?))) {
            for (at_part, ..) in &trim.partitions {
                let result = &mut response.topics[trim.at_topic].partitions[*at_part];
                *result = answer(result.partition_index, Err(code.into()));
            }
        }
        let remove_one = async |pending: &Pending| remove(&call, pending, own_deadline).await;
        let removed = by_partition::join(&mut pending, |it| it.partition.key(), remove_one).await;
        for (Pending { partition, before, place: (topic, part) }, removed) in pending.into_iter().zip(removed) {
            let result = &mut response.topics[topic].partitions[part];
            let deleted = match removed {
                Ok(()) => deleted_for_good(&call, &partition, before, own_deadline, deadline).await,
                Err(error) => Err(error),
            };
            *result = answer(result.partition_index, deleted);
        }
        response
    })
}

async fn hide(call: &Call, trim: &Trim, deadline: Instant) -> Result<(), ErrorCode> {
    let starts = trim.partitions.iter().map(|(.., start)| start.clone()).collect();
    let hidden = undo::hide(&call.node, trim.stamp.clone(), (trim.topic_id, None), starts);
    timeout_at(deadline, hidden).await.map_err(|_| ErrorCode::RequestTimedOut)??;
    trim.partitions.iter().for_each(|(_, partition, start)| call.node.queues.on_trim(partition, start.offsets.end));
    Ok(())
}

async fn remove(call: &Call, pending: &Pending, deadline: Instant) -> Result<(), PartitionError> {
    let removed = undo::remove_records(&call.node, &pending.partition, pending.before);
    timeout_at(deadline, removed).await.map_err(|_| ErrorCode::RequestTimedOut)?
}

/// Returns the partition, and the offset that all replicas have to reach.
fn check(placement: Placement, topic: &str, before: i64) -> Result<(Arc<Partition>, Offset), PartitionError> {
    let partition = match placement {
        // The coordinator would miss these records at its next load.
        Placement::Local(_) | Placement::Elsewhere(_) if is_internal(topic) => {
            return Err(ErrorCode::InvalidTopicException.into());
        }
        Placement::Local(partition) => partition,
        Placement::Elsewhere(_) => return Err(ErrorCode::NotLeaderOrFollower.into()),
        Placement::Unknown => return Err(ErrorCode::UnknownTopicOrPartition.into()),
    };
    partition.check_leadership(LeaderEpoch::NONE)?;
    partition.refuse_if_copy()?;
    let cleanup = partition.topic().config.load().log.cleanup;
    if cleanup.compact && !cleanup.delete {
        let message = format!("The records of {} are compacted, never deleted.", partition.topic_partition());
        return Err(PartitionError::new(ErrorCode::PolicyViolation, message));
    }
    let high_watermark = partition.log()?.high_watermark();
    let before = if before == UP_TO_HIGH_WATERMARK { high_watermark } else { Offset(before) };
    if before < Offset(0) || before > high_watermark {
        return Err(ErrorCode::OffsetOutOfRange.into());
    }
    Ok((partition, before))
}

/// The smallest log start offset of the live replicas, which the protocol calls the low watermark.
fn low_watermark(call: &Call, partition: &Partition) -> Result<Offset, PartitionError> {
    let image = call.image();
    partition.low_watermark(|broker| image.broker(broker).is_some_and(|broker| !broker.fenced))
}

/// Waits until no crash can bring the records back, here first and then on the followers, each with its own deadline.
async fn deleted_for_good(
    call: &Call,
    partition: &Partition,
    before: Offset,
    own_deadline: Instant,
    deadline: Instant,
) -> Result<Offset, PartitionError> {
    reached(call, partition, before, own_deadline, || partition.low_watermark(|_| false)).await?;
    reached(call, partition, before, deadline, || low_watermark(call, partition)).await
}

/// Waits until `low_watermark` is at `before` or above, and returns it.
async fn reached(
    call: &Call,
    partition: &Partition,
    before: Offset,
    deadline: Instant,
    low_watermark: impl Fn() -> Result<Offset, PartitionError>,
) -> Result<Offset, PartitionError> {
    let mut watch = call.node.partitions.local().committed().watch([partition.key()], Some(deadline));
    loop {
        let low = low_watermark()?;
        if low >= before {
            return Ok(low);
        }
        partition.refuse_if_cut_off()?;
        match watch.wake().await {
            Wake::Notified => {}
            Wake::Deadline | Wake::Closed | Wake::Full => return Err(ErrorCode::RequestTimedOut.into()),
        }
    }
}

fn answer(index: i32, deleted: Result<Offset, PartitionError>) -> DeleteRecordsPartitionResult {
    let answer = DeleteRecordsPartitionResult::default().with_partition_index(index);
    match deleted {
        Ok(start) => answer.with_low_watermark(start.get()),
        Err(error) => answer.with_low_watermark(-1).with_error_code(error.code.code()),
    }
}
