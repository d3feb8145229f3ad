//! DescribeLogDirs (35): the replicas in each log directory (KIP-113, KIP-827).
//!
//! Commands and other brokers also ask how far the logs are compacted ([`weir_private::log_cleaning`]). With an empty list of
//! topics, that question means the compacted logs.

use std::collections::BTreeMap;

use weir_broker::api::call::Call;
use weir_broker::net::Dispatch;
use weir_broker::security::{Operation, Resource};
use weir_private::disk_forecast::encode_full_in;
use weir_private::numbers::{FULL_IN_TAG, LOG_CLEANING_TAG};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::TopicPartition;
use weir_protocol::messages::describe_log_dirs_request::DescribableLogDirTopic;
use weir_protocol::messages::describe_log_dirs_response::{
    DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic,
};
use weir_protocol::messages::{DescribeLogDirsRequest, DescribeLogDirsResponse, StrBytes, TopicName};
use weir_storage::manager::LogDirStatus;

use super::log_cleaning::add_log_cleaning;

pub(in crate::api) fn handle(call: Call, request: DescribeLogDirsRequest) -> Dispatch {
    if let Err(code) = call.authorise(Operation::Describe, Resource::Cluster) {
        return call.ready(&DescribeLogDirsResponse::default().with_error_code(code.code()));
    }
    let asked = request.topics.as_deref();
    let image = call.image();
    let cordoned = image.broker(call.node.id()).and_then(|broker| broker.cordoned_log_dirs.as_deref());
    let is_cordoned = |dir: &LogDirStatus| cordoned.is_some_and(|cordoned| cordoned.contains(&dir.id));
    let tells_forecast = request.unknown_tagged_fields.contains_key(&FULL_IN_TAG);
    let tells_cleaning = request.unknown_tagged_fields.contains_key(&LOG_CLEANING_TAG);
    let means_compacted = tells_cleaning && asked.is_some_and(|topics| topics.is_empty());
    let asked = asked.filter(|_| !means_compacted);
    let described = |mut dir: LogDirStatus| {
        if means_compacted {
            dir.copies.clear();
        }
        let (is_cordoned, full_in) = (is_cordoned(&dir), dir.full_in.filter(|_| tells_forecast));
        let mut result = describe(&call, dir, asked);
        result.unknown_tagged_fields.extend(full_in.map(|left| (FULL_IN_TAG, encode_full_in(left.0))));
        result.with_is_cordoned(is_cordoned)
    };
    let dirs = call.node.logs.dirs_with(|log| !means_compacted || log.config().cleanup.compact);
    let mut results: Vec<_> = dirs.into_iter().map(described).collect();
    if tells_cleaning {
        add_log_cleaning(&call.node, &mut results);
    }
    call.ready(&DescribeLogDirsResponse::default().with_results(results))
}

fn describe(call: &Call, dir: LogDirStatus, asked: Option<&[DescribableLogDirTopic]>) -> DescribeLogDirsResult {
    let result = DescribeLogDirsResult::default().with_log_dir(StrBytes::from_string(absolute(&dir)));
    if dir.offline.is_some() {
        return result.with_error_code(ErrorCode::KafkaStorageError.code()).with_total_bytes(-1).with_usable_bytes(-1);
    }
    let mut topics: BTreeMap<&str, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    for (topic_partition, size_bytes) in &dir.logs {
        let index = topic_partition.partition.get();
        if is_asked(asked, &topic_partition.topic, index) {
            let partition = DescribeLogDirsPartition::default()
                .with_partition_index(index)
                .with_partition_size(*size_bytes as i64)
                .with_offset_lag(lag(call, topic_partition));
            topics.entry(&topic_partition.topic).or_default().push(partition);
        }
    }
    for copy in &dir.copies {
        let index = copy.partition.partition.get();
        if is_asked(asked, &copy.partition.topic, index) {
            let partition = DescribeLogDirsPartition::default()
                .with_partition_index(index)
                .with_partition_size(copy.size_bytes as i64)
                .with_offset_lag(copy.lag)
                .with_is_future_key(true);
            topics.entry(&copy.partition.topic).or_default().push(partition);
        }
    }
    let topics = topics.into_iter().map(|(name, mut partitions)| {
        partitions.sort_unstable_by_key(|partition| partition.partition_index);
        let name = TopicName(StrBytes::from_string(name.to_owned()));
        DescribeLogDirsTopic::default().with_name(name).with_partitions(partitions)
    });
    result.with_topics(topics.collect()).with_total_bytes(dir.total_bytes).with_usable_bytes(dir.usable_bytes)
}

/// How far a follower's log ends before the high watermark it knows.
fn lag(call: &Call, partition: &TopicPartition) -> i64 {
    let log = call.node.logs.get(partition);
    log.map_or(0, |log| (log.high_watermark() - log.log_end_offset()).max(0))
}

/// The absolute path of a directory, as Kafka shows it.
pub(super) fn absolute(dir: &LogDirStatus) -> String {
    std::path::absolute(&dir.path).unwrap_or_else(|_| dir.path.clone()).display().to_string()
}

fn is_asked(asked: Option<&[DescribableLogDirTopic]>, topic: &str, index: i32) -> bool {
    asked.is_none_or(|asked| asked.iter().any(|a| *a.topic.0 == *topic && a.partitions.contains(&index)))
}
