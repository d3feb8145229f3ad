//! OffsetCommit (8): refuses topics that the client may not read, and topics and partitions that do not exist. Passes
//! the others to the group coordinator. Requests name topics by name up to v9 and by id from v10 on (KIP-848).

use std::cell::LazyCell;
use std::collections::BTreeMap;
use std::iter::repeat;

use weir_controller::image::{MetadataImage, Topic};
use weir_private::numbers::COPIED_OFFSETS_TAG;
use weir_protocol::error_code::ErrorCode;
use weir_protocol::ids::{PartitionIndex, TopicId};
use weir_protocol::messages::offset_commit_request::OffsetCommitRequestTopic;
use weir_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use weir_protocol::messages::{OffsetCommitRequest, OffsetCommitResponse};

use super::former_offsets::{Done, FormerOffsets};
use super::groups::{send, with_context};
use crate::api::call::Call;
use crate::api::wire::topic_name;
use crate::net::Dispatch;
use crate::security::{Operation, Resource};

/// First version in which topics have ids and no names.
const FIRST_WITH_TOPIC_IDS: i16 = 10;

/// The answer for one topic so far: the partitions that are refused, and whether the coordinator is asked for others.
pub(crate) struct Refused {
    answer: OffsetCommitResponseTopic,
    has_more: bool,
}

pub(in crate::api) fn handle(call: Call, mut request: OffsetCommitRequest) -> Dispatch {
    let authorised = call.authorise(Operation::Read, Resource::Group(&request.group_id));
    let refused = refuse_unknown(&call, authorised, call.version() >= FIRST_WITH_TOPIC_IDS, &mut request);
    if request.topics.is_empty() {
        return call.ready(&joined(refused, OffsetCommitResponse::default()));
    }
    let former = is_reset(&request).then(|| {
        let new = LazyCell::new(|| {
            let partitions = request.topics.iter().flat_map(|it| repeat(it.name.as_str()).zip(&it.partitions));
            BTreeMap::from_iter(partitions.map(|(topic, it)| ((topic, it.partition_index), it.committed_offset)))
        });
        let is_replaced =
            |topic: &str, partition, offset| (*new).get(&(topic, partition)).is_some_and(|new| *new != offset);
        FormerOffsets::read(&call, [request.group_id.as_str()], true, is_replaced)
    });
    let reply = with_context(&call, |context| call.node.groups.offset_commit(context, &request));
    let reply = reply.map(|committed| joined(refused, committed));
    let Some(former) = former else { return send(call, reply) };
    former.send(call, reply, done)
}

fn done(response: &OffsetCommitResponse) -> Done<'_> {
    let partitions = response.topics.iter().flat_map(|it| repeat(it.name.as_str()).zip(&it.partitions));
    let succeeded = partitions.filter(|(_, it)| it.error_code == 0);
    Done::Partitions(succeeded.map(|(topic, it)| (topic, it.partition_index)).collect())
}

/// Whether the commit comes from no member and from no link, and has no leader epoch.
fn is_reset(request: &OffsetCommitRequest) -> bool {
    request.generation_id_or_member_epoch < 0
        && request.topics.iter().all(|topic| !topic.unknown_tagged_fields.contains_key(&COPIED_OFFSETS_TAG))
        && request.topics.iter().flat_map(|topic| &topic.partitions).all(|it| it.committed_leader_epoch < 0)
}

/// Removes from the request what the coordinator is not asked for; everything, unless the request is `authorised`
/// and its group is within the limit.
pub(in crate::api) fn refuse_unknown(
    call: &Call,
    authorised: Result<(), ErrorCode>,
    by_id: bool,
    request: &mut OffsetCommitRequest,
) -> Vec<Refused> {
    let is_without_member = request.generation_id_or_member_epoch < 0;
    let authorised = authorised.and_then(|()| call.admit_group(&request.group_id, is_without_member));
    let image = call.image();
    let refused = request.topics.iter_mut().map(|topic| {
        let found = authorised.and_then(|()| find(call, &image, by_id, topic));
        take_refused(found, topic)
    });
    let refused = refused.collect();
    request.topics.retain(|topic| !topic.partitions.is_empty());
    refused
}

/// The topic, if it exists and the client may read it.
fn find<'a>(
    call: &Call,
    image: &'a MetadataImage,
    by_id: bool,
    topic: &OffsetCommitRequestTopic,
) -> Result<&'a Topic, ErrorCode> {
    let found = if by_id {
        Some(image.topic(TopicId::from(topic.topic_id)).ok_or(ErrorCode::UnknownTopicId)?)
    } else {
        image.topic_by_name(&topic.name)
    };
    call.authorise(Operation::Read, Resource::Topic(found.map_or(&topic.name, |found| &found.name)))?;
    found.map(|found| &**found).ok_or(ErrorCode::UnknownTopicOrPartition)
}

/// Refuses the whole `topic`, or those of its partitions that do not exist, and removes them. Fills in both name and id
/// of a topic that was `found`.
fn take_refused(found: Result<&Topic, ErrorCode>, topic: &mut OffsetCommitRequestTopic) -> Refused {
    let answer = OffsetCommitResponseTopic::default();
    let refuse = |index, code: ErrorCode| {
        OffsetCommitResponsePartition::default().with_partition_index(index).with_error_code(code.code())
    };
    let found = match found {
        Ok(found) => found,
        Err(code) => {
            let partitions = std::mem::take(&mut topic.partitions);
            let partitions = partitions.iter().map(|partition| refuse(partition.partition_index, code));
            let answer = answer.with_partitions(partitions.collect());
            return Refused { answer: identified(answer, topic), has_more: false };
        }
    };
    (topic.topic_id, topic.name) = (found.id, topic_name(&found.name));
    let exists = |index| found.partition(PartitionIndex(index)).is_some();
    let missing = topic.partitions.extract_if(.., |partition| !exists(partition.partition_index));
    let missing = missing.map(|partition| refuse(partition.partition_index, ErrorCode::UnknownTopicOrPartition));
    let answer = answer.with_partitions(missing.collect());
    Refused { answer: identified(answer, topic), has_more: !topic.partitions.is_empty() }
}

fn identified(answer: OffsetCommitResponseTopic, topic: &OffsetCommitRequestTopic) -> OffsetCommitResponseTopic {
    answer.with_name(topic.name.clone()).with_topic_id(topic.topic_id)
}

/// Merges both answers, one for each topic in the order of the request; the coordinator keeps that order for its
/// topics.
pub(in crate::api) fn joined(refused: Vec<Refused>, committed: OffsetCommitResponse) -> OffsetCommitResponse {
    let mut committed = committed.topics.into_iter();
    let join = |Refused { mut answer, has_more }: Refused| {
        let rest = if has_more { committed.next() } else { None };
        answer.partitions.extend(rest.into_iter().flat_map(|topic| topic.partitions));
        answer
    };
    OffsetCommitResponse::default().with_topics(refused.into_iter().map(join).collect())
}
