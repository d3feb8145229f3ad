//! Compaction in DescribeLogDirs, which tells its state, and in AlterReplicaLogDirs, which starts it
//! ([`weir_private::log_cleaning`]).

use std::sync::Arc;

use weir_broker::broker::Broker;
use weir_broker::partition::Placement;
use weir_private::log_cleaning::{CleaningPass, LogCleaning, NextPass, UnreadableSegment};
use weir_private::numbers::LOG_CLEANING_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::alter_replica_log_dirs_response::AlterReplicaLogDirPartitionResult;
use weir_protocol::messages::describe_log_dirs_response::DescribeLogDirsResult;
use weir_storage::manager::{self, CleaningStatus};

/// Most logs in an answer whose state is told. Each takes some hundred bytes.
const MAX_LOGS: usize = 10_000;
/// Most unreadable segments of a log that are told.
const MAX_UNREADABLE_SEGMENTS: usize = 4;
/// Most letters of a reason that are told.
const MAX_REASON_LETTERS: usize = 500;

/// Has the partition of `answer` compacted as soon as a thread is free, or answers why it will not be.
pub(super) fn clean_soon(
    broker: &Broker,
    topic: &str,
    answer: AlterReplicaLogDirPartitionResult,
) -> AlterReplicaLogDirPartitionResult {
    let name = TopicPartition::new(topic, answer.partition_index);
    if let Placement::Local(partition) = broker.partitions.find(&broker.image(), topic, name.partition) {
        // A new partition gets its log at its first use. If that fails, the log manager rejects the request.
        drop(partition.log());
    }
    match broker.logs.clean_soon(&name) {
        Ok(()) => answer,
        Err(reason) => answer
            .with_error_code(ErrorCode::InvalidRequest.code())
            .with_unknown_tagged_field(LOG_CLEANING_TAG, shortened(&reason).into()),
    }
}

/// Adds the state of its compaction to each partition.
pub(super) fn add_log_cleaning(broker: &Broker, results: &mut [DescribeLogDirsResult]) {
    let topics = results.iter_mut().flat_map(|dir| &mut dir.topics);
    let partitions = topics.flat_map(|topic| {
        let name: Arc<str> = (&**topic.name).into();
        topic.partitions.iter_mut().map(move |it| (TopicPartition::new(name.clone(), it.partition_index), it))
    });
    let originals = partitions.filter(|(_, described)| !described.is_future_key);
    // Most logs are not compacted, and this is the cheapest way to learn it.
    let compacted = originals.filter(|(partition, _)| broker.logs.cleaning_status(partition).is_some());
    let compacted = compacted.filter_map(|(partition, described)| Some((cleaning(broker, &partition)?, described)));
    for (cleaning, described) in compacted.take(MAX_LOGS) {
        described.unknown_tagged_fields.insert(LOG_CLEANING_TAG, cleaning.encode());
    }
}

/// The state of a log's compaction; `None` if it is not compacted, or if this broker may have served the log by newer
/// metadata before it was restarted.
pub(super) fn cleaning(broker: &Broker, partition: &TopicPartition) -> Option<LogCleaning> {
    let topic_id = broker.image().topic_id(&partition.topic)?;
    // Until this replica has opened its log, there may still be that of a deleted topic with the same name.
    broker.partitions.get(topic_id, partition.partition)?.opened_log()?;
    let status = broker.logs.cleaning_status(partition)?;
    // Read after the state: `cleaned_by_all` relies on it.
    let image = broker.image();
    let partition_epoch = image.partition(topic_id, partition.partition)?.partition_epoch;
    let is_registered = broker.partitions.local().is_registered(&image);
    is_registered.then(|| LogCleaning {
        topic_id,
        partition_epoch,
        cleaned_to: status.cleaned_to,
        clean_bytes: status.clean_bytes,
        dirty_bytes: status.dirty_bytes,
        last_pass: status.last.as_ref().map(|last| CleaningPass {
            ended_ms: last.ended_ms,
            took_ms: last.took_ms,
            bytes_before: last.bytes_before,
            bytes_after: last.bytes_after,
        }),
        next_pass: next_pass(&status),
        unreadable_segments: unreadable_segments(&status),
    })
}

fn next_pass(status: &CleaningStatus) -> NextPass {
    match &status.next {
        manager::NextPass::Never => NextPass::Never,
        manager::NextPass::Now => NextPass::Due,
        manager::NextPass::Running => NextPass::Running,
        manager::NextPass::At(at_ms) => NextPass::At { at_ms: *at_ms },
        manager::NextPass::AfterBytes(bytes) => NextPass::AfterBytes { bytes: *bytes },
        manager::NextPass::Blocked(reason) => NextPass::Blocked { reason: shortened(reason) },
    }
}

fn unreadable_segments(status: &CleaningStatus) -> Vec<UnreadableSegment> {
    let segments = status.unreadable.iter().take(MAX_UNREADABLE_SEGMENTS);
    segments
        .map(|(base_offset, reason)| UnreadableSegment { base_offset: *base_offset, reason: shortened(reason) })
        .collect()
}

fn shortened(reason: &str) -> String {
    reason.chars().take(MAX_REASON_LETTERS).collect()
}
