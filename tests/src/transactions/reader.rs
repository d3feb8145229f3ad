//! Reads of committed records and of committed offsets.
//!
//! Workers poll request by request. [`follow`] uses librdkafka, so that two clients decide independently which records
//! are aborted.

use std::collections::{BTreeMap, HashSet};
use std::time::{Duration, Instant};

use kafka_protocol::messages::fetch_response::PartitionData;
use kafka_protocol::messages::offset_fetch_request::OffsetFetchRequestTopic;
use kafka_protocol::messages::{GroupId, OffsetFetchRequest};
use kafka_protocol::protocol::StrBytes;
use rdkafka::consumer::{BaseConsumer, Consumer};
use rdkafka::error::KafkaError;
use rdkafka::message::Message;
use rdkafka::topic_partition_list::{Offset, TopicPartitionList};
use weir_client::visible;
use weir_protocol::error_code::ErrorCode;

use super::history::{Partition, Reading, Seen, Value};
use super::router::{Router, Target, first_error};
use crate::load::{AnyError, Quiet, client};
use crate::wire::{FETCH, fetch_request, topic_name};

/// Size of a fetch: small, so that answers often begin and end inside a transaction.
const FETCH_BYTES: i32 = 4_096;
const READ_COMMITTED: i8 = 1;
const OFFSET_FETCH: i16 = 7;
const POLL_PATIENCE: Duration = Duration::from_millis(50);

/// One fetch of committed records.
pub(super) fn fetch(router: &mut Router, partition: Partition, offset: i64) -> Result<PartitionData, ErrorCode> {
    let request = fetch_request(partition.topic, partition.index, offset, FETCH_BYTES);
    let request = request.with_isolation_level(READ_COMMITTED);
    let mut answer = router.call_once(&Target::Leader(partition), (&request, FETCH), |answer| {
        let codes = answer.responses.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code);
        first_error(codes.chain([answer.error_code]))
    })?;
    answer.responses.pop().and_then(|mut topic| topic.partitions.pop()).ok_or(ErrorCode::UnknownServerError)
}

/// Polls once, and returns the records that this adds to `reading`. A failed fetch adds none.
pub(super) fn poll<'a>(router: &mut Router, reading: &'a mut Reading) -> Result<&'a [Seen], ErrorCode> {
    let Ok(answer) = fetch(router, reading.partition, reading.to) else { return Ok(&[]) };
    let (before, at) = (reading.seen.len(), Instant::now());
    let aborted = answer.aborted_transactions.unwrap_or_default();
    let found = visible(&answer.records.unwrap_or_default(), reading.to, Some(&aborted), usize::MAX);
    let found = found.map_err(|_| ErrorCode::InvalidRecord)?;
    for record in found.records {
        let value = Value::decode(record.value.as_deref()).ok_or(ErrorCode::InvalidRecord)?;
        reading.seen.push(Seen { offset: record.offset, value, at });
    }
    reading.to = found.next_offset;
    Ok(&reading.seen[before..])
}

/// A group's committed offset once no transaction has one pending; 0 if it has none.
pub(super) fn stable_offset(router: &mut Router, group: &'static str, partition: Partition) -> Result<i64, ErrorCode> {
    let group = StrBytes::from_static_str(group);
    let topic = OffsetFetchRequestTopic::default().with_name(topic_name(partition.topic));
    let request = OffsetFetchRequest::default()
        .with_group_id(GroupId(group.clone()))
        .with_topics(Some(vec![topic.with_partition_indexes(vec![partition.index])]))
        .with_require_stable(true);
    let answer = router.call(&Target::GroupCoordinator(group), (&request, OFFSET_FETCH), |answer| {
        let codes = answer.topics.iter().flat_map(|topic| &topic.partitions).map(|it| it.error_code);
        first_error([answer.error_code].into_iter().chain(codes))
    })?;
    Ok(answer.topics[0].partitions[0].committed_offset.max(0))
}

/// Reads the partitions of one topic from their beginnings while `goes_on` says so. Its argument tells whether the
/// reader has been at the end of each.
pub(super) fn follow(
    bootstrap: &str,
    partitions: &[Partition],
    mut goes_on: impl FnMut(bool) -> bool,
) -> Result<Vec<Reading>, AnyError> {
    let mut config = client(bootstrap);
    config.set("group.id", "transaction-reader").set("enable.auto.commit", "false");
    config.set("isolation.level", "read_committed").set("enable.partition.eof", "true");
    config.set("auto.offset.reset", "earliest").set("fetch.wait.max.ms", "50").set("fetch.error.backoff.ms", "10");
    let consumer: BaseConsumer<Quiet> = config.create_with_context(Quiet)?;
    let mut assignment = TopicPartitionList::new();
    for partition in partitions {
        assignment.add_partition_offset(partition.topic, partition.index, Offset::Offset(0))?;
    }
    consumer.assign(&assignment)?;
    let mut readings: BTreeMap<i32, Reading> = partitions.iter().map(|it| (it.index, Reading::new(*it, 0))).collect();
    let mut ended = HashSet::new();
    while goes_on(ended.len() == partitions.len()) {
        match consumer.poll(POLL_PATIENCE) {
            Some(Ok(message)) => {
                let reading = readings.get_mut(&message.partition()).ok_or("a partition that is not assigned")?;
                let value = Value::decode(message.payload()).ok_or("a record that no worker sent")?;
                reading.seen.push(Seen { offset: message.offset(), value, at: Instant::now() });
                reading.to = message.offset() + 1;
            }
            Some(Err(KafkaError::PartitionEOF(index))) => drop(ended.insert(index)),
            Some(Err(_)) | None => {}
        }
    }
    Ok(readings.into_values().collect())
}
