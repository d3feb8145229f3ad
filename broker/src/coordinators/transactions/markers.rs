//! Appends a transaction's marker to a partition that this broker leads.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_coordinator::{Marker, Reply};
use weir_protocol::clock::now_ms;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::PartitionIndex;
use weir_storage::log::Admission;

use super::{Transactions, refuse_if_marker_is_missed};
use crate::partition::{Append, Partition, Placement, ProduceOrigin};

/// Time that a marker waits to be replicated: Kafka's default of `request.timeout.ms`.
pub(super) const MARKER_TIMEOUT: Duration = Duration::from_secs(30);

/// Appends the marker at once. The reply comes when it is replicated.
pub(crate) fn append_marker(
    node: &Transactions,
    marker: Marker,
    topic: &str,
    index: PartitionIndex,
) -> Reply<ErrorCode> {
    try_append(node, marker, topic, index).unwrap_or_else(Reply::Ready)
}

fn try_append(
    node: &Transactions,
    marker: Marker,
    topic: &str,
    index: PartitionIndex,
) -> Result<Reply<ErrorCode>, ErrorCode> {
    let image = node.image();
    let Placement::Local(partition) = node.partitions.find(&image, topic, index) else {
        return Err(ErrorCode::UnknownTopicOrPartition);
    };
    if marker.attempt.is_some_and(|attempt| attempt.topic_id != partition.topic().id) {
        return Err(ErrorCode::UnknownTopicOrPartition);
    }
    if let Some(coordinator) = node.coordinators.of_topic(topic) {
        // Its shard applies the marker before anybody is told that it is written (KAFKA-17507).
        return Ok(coordinator.end_transaction(index, marker).map(|code| match code {
            ErrorCode::NotCoordinator | ErrorCode::CoordinatorNotAvailable | ErrorCode::CoordinatorLoadInProgress => {
                ErrorCode::NotLeaderOrFollower
            }
            other => other,
        }));
    }
    if partition.is_copy() {
        // The transaction began before a link took the topic over. The source has ended it, or the promotion will.
        return Ok(Reply::Ready(ErrorCode::None));
    }
    refuse_if_marker_is_missed(&image, &partition, marker.producer.id).map_err(|error| error.code)?;
    append_admitted_marker(partition, marker, &marker.admission())
}

/// Appends a marker to a partition that is no coordinator's. The reply comes when it is replicated.
pub(crate) fn append_admitted_marker(
    partition: Arc<Partition>,
    marker: Marker,
    admission: &Admission,
) -> Result<Reply<ErrorCode>, ErrorCode> {
    let now_ms = now_ms();
    let mut batch = marker.to_batch(now_ms).map_err(|_| ErrorCode::UnknownServerError)?;
    let append = Append::new(&mut batch, ProduceOrigin::Coordinator, now_ms);
    let appended = partition.append(Append { admission, ..append });
    let appended = appended.map_err(|error| error.code)?;
    partition.local().recent_markers.note(partition.key(), marker.producer);
    if appended.info.needs_fsync {
        // The high watermark follows the flush.
        partition.flush_then(appended.required_offset, |_| {});
    }
    let required = (appended.required_offset, appended.leader_epoch);
    if matches!(partition.is_committed(required.0, required.1), Ok(true)) {
        return Ok(Reply::Ready(ErrorCode::None));
    }
    let deadline = Instant::now() + MARKER_TIMEOUT;
    Ok(Reply::Later(Box::pin(async move {
        partition.replicated(required, None, deadline).await.map_or_else(|error| error.code, |()| ErrorCode::None)
    })))
}
