//! ListOffsets (2): the offset at which a partition starts, ends, or reaches a timestamp (KIP-79, KIP-734, KIP-1005,
//! KIP-1023).
//!
//! Other brokers and `weir group` also ask for the times of records, to compute the lag of consumer groups ([`NEXT_RECORD_TAG`]).

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use weir_controller::image::MetadataImage;
use weir_private::bucket_usage::BucketUsage;
use weir_private::next_record::decode_numbers;
use weir_private::numbers::{BUCKET_USAGE_TAG, NEXT_RECORD_TAG};
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{LeaderEpoch, Offset, PartitionIndex};
use weir_protocol::messages::list_offsets_request::ListOffsetsPartition;
use weir_protocol::messages::list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse};
use weir_protocol::messages::{ListOffsetsRequest, ListOffsetsResponse};

use weir_storage::log::TimestampAndOffset;

use super::by_partition;
use crate::api::call::Call;
use crate::cluster::survey::Place;
use crate::durability::tiering::{Position, Sought, WholeLog};
use crate::net::Dispatch;
use crate::partition::{Isolation, Partition, PartitionError, Placement, Reader};
use crate::security::{Operation, Resource};

/// First version whose answer has a field for the leader epoch; the codec fails if a lower version sets it.
const FIRST_WITH_LEADER_EPOCH: i16 = 4;

/// First version whose clients know OFFSET_NOT_AVAILABLE (KIP-207).
const FIRST_WITH_OFFSET_NOT_AVAILABLE: i16 = 5;

/// Timestamp that asks for the end of the readable records.
const LATEST: i64 = -1;
/// Timestamp that asks for the log start offset.
const EARLIEST: i64 = -2;
/// Timestamp that asks for the record with the greatest timestamp.
const MAX_TIMESTAMP: i64 = -3;
/// Timestamp that asks for the first offset on local disk.
const EARLIEST_LOCAL: i64 = -4;
/// Timestamp that asks for the last offset in the object store.
const LATEST_TIERED: i64 = -5;
/// Timestamp that asks for the first offset that is not in the object store yet.
const EARLIEST_PENDING_UPLOAD: i64 = -6;

/// The first version in which a negative timestamp has its meaning; `None` if it has none in any version.
fn first_version_of(timestamp: i64) -> Option<i16> {
    match timestamp {
        LATEST | EARLIEST => Some(1),
        MAX_TIMESTAMP => Some(7),
        EARLIEST_LOCAL => Some(8),
        LATEST_TIERED => Some(9),
        EARLIEST_PENDING_UPLOAD => Some(11),
        _ => None,
    }
}

/// The outcome of a look-up; every field is -1 if there is no such record.
struct Found {
    timestamp: i64,
    offset: Offset,
    leader_epoch: LeaderEpoch,
    usage: Option<BucketUsage>,
}

impl Found {
    const NOTHING: Self = Self { timestamp: -1, offset: Offset::NONE, leader_epoch: LeaderEpoch::NONE, usage: None };

    fn at(offset: Offset, leader_epoch: LeaderEpoch) -> Self {
        Self { offset, leader_epoch, ..Self::NOTHING }
    }
}

pub(in crate::api) fn handle(call: Call, request: ListOffsetsRequest) -> Dispatch {
    let image = call.image();
    let reader = match request.replica_id.0 {
        0.. => Reader::Follower,
        _ => Reader::Consumer { isolation: Isolation::from_wire(request.isolation_level), takes_followers: false },
    };
    // After this process was suspended, another broker may lead: consumers are refused until the controller has been
    // heard.
    let is_held = reader != Reader::Follower && !call.node.lifecycle.presence().is_certain();
    let asked_times = asked_times(&call, &image, &request);
    let (mut response, mut searches) = (ListOffsetsResponse::default(), Vec::new());
    for topic in request.topics {
        let authorised = call.authorise(Operation::Describe, Resource::Topic(&topic.name));
        let partitions = topic.partitions.iter().enumerate().map(|(at, asked)| {
            let index = PartitionIndex(asked.partition_index);
            let found = match call.node.partitions.find(&image, &topic.name, index) {
                _ if let Err(code) = authorised => Err(code.into()),
                Placement::Local(_) if is_held => Err(ErrorCode::NotLeaderOrFollower.into()),
                Placement::Local(partition) => look_up(&call, &partition, asked, reader).map(|found| {
                    found.unwrap_or_else(|sought| {
                        let believed = LeaderEpoch(asked.current_leader_epoch);
                        searches.push(Search { partition, sought, believed, place: (response.topics.len(), at) });
                        Found::NOTHING
                    })
                }),
                Placement::Elsewhere(_) => Err(ErrorCode::NotLeaderOrFollower.into()),
                Placement::Unknown => Err(ErrorCode::UnknownTopicOrPartition.into()),
            };
            answer(asked.partition_index, found, call.version())
        });
        let partitions = partitions.collect();
        response.topics.push(ListOffsetsTopicResponse::default().with_partitions(partitions).with_name(topic.name));
    }
    if asked_times.is_none() && searches.is_empty() {
        return call.ready(&response);
    }
    let deadline = bucket_deadline(&call, request.timeout_ms);
    call.later(async move |call| {
        let run = async |search: &Search| search.run(&call, reader, deadline).await;
        let found = by_partition::join(&mut searches, |it| it.partition.key(), run).await;
        for (Search { place: (topic, at), .. }, found) in searches.into_iter().zip(found) {
            let partition = &mut response.topics[topic].partitions[at];
            *partition = answer(partition.partition_index, found, call.version());
        }
        match asked_times {
            Some(asked) => {
                response.with_unknown_tagged_field(NEXT_RECORD_TAG, call.node.surveys.next_records(asked).await)
            }
            None => response,
        }
    })
}

/// How long the bucket is searched: as the client allows (KIP-1075), or else `remote.list.offsets.request.timeout.ms`.
fn bucket_deadline(call: &Call, timeout_ms: i32) -> Option<Instant> {
    let tiering = call.node.durability.tiering()?;
    let allowed = u64::try_from(timeout_ms).ok().filter(|ms| *ms > 0).map(Duration::from_millis);
    Instant::now().checked_add(allowed.unwrap_or_else(|| tiering.search_timeout()))
}

/// A look-up by time, which may need the disk or the bucket.
struct Search {
    partition: Arc<Partition>,
    sought: Sought,
    /// The leader epoch that the client names, or -1.
    believed: LeaderEpoch,
    /// Topic and partition index of its answer in the response.
    place: (usize, usize),
}

impl Search {
    async fn run(&self, call: &Call, reader: Reader, deadline: Option<Instant>) -> Result<Found, PartitionError> {
        let log = WholeLog::new(&self.partition, call.node.durability.tiering());
        let found = log.find(self.sought, deadline).await?;
        log.check_leader(self.believed)?;
        readable(found, self.partition.known_end(reader)?, || self.partition.readable_end(reader))
    }
}

/// The records whose times are asked for: one in each partition of the request, in the same order.
fn asked_times(call: &Call, image: &MetadataImage, request: &ListOffsetsRequest) -> Option<Vec<Place>> {
    let offsets = decode_numbers(request.unknown_tagged_fields.get(&NEXT_RECORD_TAG)?).map(Offset);
    let partitions = request.topics.iter().flat_map(|topic| {
        let is_allowed = call.authorise(Operation::Describe, Resource::Topic(&topic.name)).is_ok();
        topic.partitions.iter().map(move |asked| {
            match call.node.partitions.find(image, &topic.name, PartitionIndex(asked.partition_index)) {
                Placement::Local(partition) if is_allowed => Some(partition),
                Placement::Local(_) | Placement::Elsewhere(_) | Placement::Unknown => None,
            }
        })
    });
    let isolation = Isolation::from_wire(request.isolation_level);
    Some(partitions.zip(offsets).map(|(partition, offset)| (partition, offset, isolation)).collect())
}

/// The answer, or the search by time that it needs.
fn look_up(
    call: &Call,
    partition: &Partition,
    asked: &ListOffsetsPartition,
    reader: Reader,
) -> Result<Result<Found, Sought>, PartitionError> {
    let version = call.version();
    if asked.timestamp < 0 && first_version_of(asked.timestamp).is_none_or(|first| version < first) {
        let message = format!("The timestamp {} has no meaning in version {version} of ListOffsets.", asked.timestamp);
        return Err(PartitionError::new(ErrorCode::UnsupportedVersion, message));
    }
    if reader != Reader::Follower {
        partition.refuse_if_cut_off()?;
    }
    let log = WholeLog::new(partition, call.node.durability.tiering());
    let leader_epoch = log.check_leader(LeaderEpoch(asked.current_leader_epoch))?;
    // The next record of a copy has an epoch of the source, and clients take no position with a lower epoch than their last.
    let leader_epoch = if partition.is_copy() { log.last_epoch()?.unwrap_or(LeaderEpoch::NONE) } else { leader_epoch };
    let at = |(offset, epoch): Position| Found::at(offset, epoch.unwrap_or(leader_epoch));
    let found = match asked.timestamp {
        LATEST => Found::at(partition.readable_end(reader)?, leader_epoch),
        // The log start does not depend on the high watermark.
        EARLIEST if reader == Reader::Follower => Found::at(partition.stored_start()?, leader_epoch),
        EARLIEST => at(log.first()?),
        EARLIEST_LOCAL => at(log.first_on_disk()?),
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD if !partition.is_tiered() => Found::NOTHING,
        LATEST_TIERED => Found { usage: Some(log.usage()?), ..log.last_uploaded().map_or(Found::NOTHING, at) },
        EARLIEST_PENDING_UPLOAD => at(log.first_pending()?),
        MAX_TIMESTAMP => return Ok(Err(Sought::Newest)),
        timestamp => return Ok(Err(Sought::AtOrAfter(timestamp))),
    };
    Ok(Ok(found))
}

/// Answers a look-up by time with the found record, if the client may read that far. A new leader answers at once for a
/// record below `known_end`, which it knows to be committed. For a later record, or for none, it needs `readable_end`,
/// which fails until the followers have fetched.
fn readable(
    found: Option<TimestampAndOffset>,
    known_end: Offset,
    readable_end: impl FnOnce() -> Result<Offset, PartitionError>,
) -> Result<Found, PartitionError> {
    let end = match found {
        Some(found) if found.offset < known_end => known_end,
        _ => readable_end()?,
    };
    Ok(found.filter(|found| found.offset < end).map_or(Found::NOTHING, |found| Found {
        timestamp: found.timestamp,
        offset: found.offset,
        leader_epoch: found.leader_epoch,
        usage: None,
    }))
}

fn answer(index: i32, found: Result<Found, PartitionError>, version: i16) -> ListOffsetsPartitionResponse {
    let answer = ListOffsetsPartitionResponse::default().with_partition_index(index);
    let (code, found) = match found {
        Ok(found) => (ErrorCode::None, found),
        // Clients older than KIP-207 do not know the code.
        Err(error) if error.code == ErrorCode::OffsetNotAvailable && version < FIRST_WITH_OFFSET_NOT_AVAILABLE => {
            (ErrorCode::LeaderNotAvailable, Found::NOTHING)
        }
        Err(error) => (error.code, Found::NOTHING),
    };
    let mut answer =
        answer.with_error_code(code.code()).with_timestamp(found.timestamp).with_offset(found.offset.get());
    answer.unknown_tagged_fields.extend(found.usage.map(|usage| (BUCKET_USAGE_TAG, usage.encode())));
    if version < FIRST_WITH_LEADER_EPOCH { answer } else { answer.with_leader_epoch(found.leader_epoch.get()) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_leader_tells_what_it_knows_to_be_committed_and_else_that_it_must_learn_first() {
        let found =
            |offset| Some(TimestampAndOffset { timestamp: 1, offset: Offset(offset), leader_epoch: LeaderEpoch(0) });
        let learning = || Err(ErrorCode::OffsetNotAvailable.into());
        assert_eq!(readable(found(4), Offset(5), learning).unwrap().offset, Offset(4));
        for beyond in [found(5), None] {
            assert_eq!(
                readable(beyond, Offset(5), learning).map(drop).unwrap_err().code,
                ErrorCode::OffsetNotAvailable
            );
        }
        let offset = |found| readable(found, Offset(5), || Ok(Offset(7))).unwrap().offset;
        assert_eq!([offset(found(6)), offset(found(7)), offset(None)], [Offset(6), Offset::NONE, Offset::NONE]);
    }
}
